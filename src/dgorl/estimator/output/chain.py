"""Locates peers outside a robot's neighborhood by composing the relative poses that other robots publish.

If r1 tracks r9, r9 tracks r23 and r23 tracks r40, the composition of these three poses locates r40 relative to r1.

The path is the shortest one over tracked robots, where the length of a step is its uncertainty. A published pose can
also be used in reverse. If initial poses are known, the path can lead through the world frame.

To first order, the error of the result is ξ = Σ Ad(T_i⁻¹) ξ_i, where T_i is the rest of the path after step i.

The steps were estimated from shared measurements, so their errors have unknown correlations. Adding their covariances
as if they were independent would be overconfident. For any correlations and any weights that sum to 1, the
Cauchy–Schwarz inequality gives (Σ ξ_i)(Σ ξ_i)ᵀ ≤ Σ ξ_i ξ_iᵀ / w_i. The covariance Σ P_i / w_i is therefore
conservative. This is the bound of covariance intersection (Hanebeck, Briechle and Horn, "A tight bound for the joint
covariance of two random vectors with unknown but constrained cross-correlation", MFI 2001). Each weight is proportional
to the position error that its step causes at the peer, so standard deviations add up instead of variances.
"""

from collections.abc import Iterator, Mapping
from heapq import heappop, heappush
from itertools import count
from math import inf, sqrt
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.configuration import Configuration
from dgorl.errors import expect
from dgorl.estimate import Estimate, PeerEstimate, ReasonCode, Status
from dgorl.estimator.optimization.graph.propagation import first_order, with_second_order
from dgorl.estimator.output.status import classify
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.measurements import WORLD
from dgorl.se2 import Array


class UncertainPose(NamedTuple):
    """A published pose T_a_b (3,) with the covariance (3, 3) of its right perturbation."""

    pose: Array
    tangent: Array

    @property
    def length(self) -> float:
        """The uncertainty of this step in meters, which serves as its length in the path search."""
        return sqrt(self.tangent[0, 0] + self.tangent[1, 1]) + OUTPUT.chain_lever_arm_m * sqrt(self.tangent[2, 2])

    def inverted(self) -> UncertainPose:
        """Return the inverse step T_b_a with its covariance."""
        turned = se2.adjoint(self.pose)
        return UncertainPose(se2.inverse(self.pose), turned @ self.tangent @ turned.T)


def chain(
    estimates: Mapping[str, Mapping[str, PeerEstimate]], ego: str, peer: str, configuration: Configuration | None = None
) -> PeerEstimate:
    """Locate ``peer`` relative to ``ego`` by composing the estimates of the robots between them.

    ``estimates`` maps each robot's name to its :class:`~dgorl.Estimate`, or to a mapping of its peer estimates. All
    must refer to the same time. The status limits of ``configuration``, or the default ones, decide whether the peer
    counts as located.

    The result has a pose (3,) in the ego's frame, in meters and radians, and conservative covariances (3, 3). If the
    ego has already located the peer, its own estimate is returned. If no path leads to the peer, the status is
    ``isolated``.

    Raises ValueError if two estimates are more than 1 ms apart, and TypeError if ``estimates`` is not such a mapping.
    """
    by_robot = "chain takes the estimates of several robots by name, as {'r1': estimate_of_r1, 'r2': estimate_of_r2}"
    expect(estimates, Mapping, by_robot)
    if isinstance(estimates, Estimate):
        raise TypeError(f"{by_robot}, not {estimates.robot}'s alone")
    for known in estimates.values():
        expect(known, Mapping, by_robot)
    stamps = {name: known.stamp for name, known in estimates.items() if isinstance(known, Estimate)}
    if stamps and max(stamps.values()) - min(stamps.values()) > 1e-3:
        first = min(stamps, key=stamps.__getitem__)
        last = max(stamps, key=stamps.__getitem__)
        raise ValueError(
            f"estimates must share one timestamp: {first} is at {stamps[first]:g} s and {last} at {stamps[last]:g} s"
        )
    own = estimates.get(ego, {}).get(peer)
    if own is not None and own.status in (Status.TRACKED, Status.POSITION):
        return own
    steps = _shortest_path(estimates, ego, peer)
    if not steps:
        text = f"no chain of tracked robots leads from {ego} to {peer}"
        age = inf if own is None else own.age
        return PeerEstimate(
            None,
            None,
            Status.ISOLATED,
            0.0,
            age,
            text,
            "add the estimates of the robots between them",
            reason_code=ReasonCode.NOT_LINKED,
        )
    pose, covariance, tangent = compose_steps(steps)
    linear = first_order(pose, tangent)
    status, reason = classify(ego, pose, covariance, configuration or Configuration(), linear, is_world=peer == WORLD)
    age = min((known[peer].age for known in estimates.values() if peer in known), default=inf)
    return PeerEstimate(pose, covariance, status, 1.0, age, reason.text, "", (), tangent, reason_code=reason.code)


def _steps(estimates: Mapping[str, Mapping[str, PeerEstimate]], peer: str) -> Iterator[tuple[str, str, UncertainPose]]:
    """Yield every published relative pose that a path to ``peer`` may use, with the names of its two robots.

    A pose whose heading is unknown can only end a path.
    """
    for observer, known in estimates.items():
        for name, seen in known.items():
            if seen.pose is None or seen.tangent_covariance is None:
                continue
            step = UncertainPose(seen.pose, seen.tangent_covariance)
            if seen.status is Status.TRACKED:
                yield observer, name, step
                yield name, observer, step.inverted()
            elif seen.status is Status.POSITION and name == peer:
                yield observer, name, step


def _shortest_path(estimates: Mapping[str, Mapping[str, PeerEstimate]], ego: str, peer: str) -> list[UncertainPose]:
    """Return the relative poses that lead from ``ego`` to ``peer`` with the least total uncertainty.

    The search uses Dijkstra's algorithm. The list is empty if there is no path.
    """
    outgoing: dict[str, list[tuple[str, UncertainPose]]] = {}
    for a, b, step in _steps(estimates, peer):
        outgoing.setdefault(a, []).append((b, step))
    order = count()  # It decides between equal lengths, because steps cannot be compared.
    queue = [(0.0, ego, next(order), list[UncertainPose]())]
    while queue:
        length, name, _, path = heappop(queue)
        if name == peer:
            return path
        for other, step in outgoing.pop(name, ()):
            heappush(queue, (length + step.length, other, next(order), [*path, step]))
    return []


def compose_steps(steps: list[UncertainPose]) -> tuple[Array, Array, Array]:
    """Compose consecutive relative poses, and return the pose (3,) with two conservative covariances (3, 3).

    The first covariance describes (x, y, theta) and includes the second-order term. The second describes the right
    perturbation.
    """
    rest = np.zeros(3)
    parts: list[tuple[Array, Array]] = []
    for step in reversed(steps):  # `rest` is the pose of the peer relative to the end of this step.
        tangent = step.tangent
        if parts:
            back = se2.adjoint(se2.inverse(rest))
            tangent = back @ tangent @ back.T
        here = se2.compose(step.pose, rest)
        linear = first_order(here, tangent)
        # A bearing error moves the peer on an arc around the step's first robot, and a heading error moves it on an arc
        # around the second, unless that is the peer.
        second_order = with_second_order(here, linear) - linear
        if parts:
            second_order += rotate_covariance(step.pose[2], _arc(rest, step.tangent[2, 2]))
        # Express both terms in the peer's frame, which is common to all steps.
        parts.append((tangent, rotate_covariance(-here[2], second_order)))
        rest = here
    tangent, second_order = _bound_sum(parts) if len(parts) > 1 else parts[0]
    return rest, first_order(rest, tangent) + rotate_covariance(rest[2], second_order), tangent


def _bound_sum(parts: list[tuple[Array, Array]]) -> tuple[Array, Array]:
    """Return the first-order and second-order covariances (3, 3) of a sum of errors with unknown correlations."""
    sigma = np.array([sqrt(float(np.trace((tangent + second_order)[:2, :2]))) for tangent, second_order in parts])
    weight = np.maximum(sigma, OUTPUT.min_chain_weight * sigma.max()) if sigma.any() else np.ones(len(parts))
    weight /= weight.sum()
    tangent = np.sum([part / w for (part, _), w in zip(parts, weight, strict=True)], axis=0)
    second_order = np.sum([part / w for (_, part), w in zip(parts, weight, strict=True)], axis=0)
    return tangent, second_order


def _arc(rest: Array, variance: float) -> Array:
    """Return the second-order covariance term (3, 3) that an observer's heading ``variance`` adds to a peer's pose.

    ``rest`` (3,) is the peer's pose relative to the observer.
    """
    turn = np.array([-rest[1], rest[0], 1.0])
    linear: Array = variance * np.outer(turn, turn)
    return with_second_order(rest, linear) - linear
