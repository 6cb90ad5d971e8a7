"""Propagation of the newest window solution to the current time, and the poses of peers relative to one robot.

The joint covariance of a team refers to right perturbations and is a first-order approximation. To first order, a
bearing error δ moves a peer at distance d along a straight line. The true motion is an arc that lies d δ²/2 inside this
tangent. That offset can exceed the σ of a good range measurement: it is 0.15 m for a peer at 30 m whose bearing is
known to 0.1 rad. A peer's pose therefore has two covariances. One is in the tangent space. The other is the published
covariance of (x, y, theta), which includes a second-order term.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.configuration import Configuration
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.marginalization import optimize_window
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import Indices, Solution
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array

MIRROR_WIDENING = 2.0
"""Above and below both fit while the team's mirror image in height widens the σ of a height by this factor."""


class Relative(NamedTuple):
    """The pose T_ego_peer (3,) of a peer, with two covariances (3, 3).

    ``covariance`` is the published one. It describes (x, y, theta) in the ego's frame and includes the second-order
    term. ``tangent`` is the first-order covariance of the right perturbation ξ in T_ego_peer · Exp(ξ).
    """

    pose: Array
    covariance: Array
    tangent: Array


def relative_to(poses: Array, covariance: Array, ego: int) -> list[Relative]:
    """Return each of N poses and its covariances relative to the pose with the index ``ego``.

    ``poses`` (N, 3) share one frame, and ``covariance`` (3N, 3N) is the joint covariance of their right perturbations.
    """
    return list(map(Relative, *_core.relative(poses, covariance, ego, GRAPH.second_order_inflation), strict=True))


def first_order(pose: Array, tangent: Array) -> Array:
    """Convert tangent-space covariances (..., 3, 3) to first-order covariances of (x, y, theta) in the ego's frame."""
    return _core.rotate_covariance(pose[..., 2], tangent)


def with_second_order(poses: Array, covariance: Array) -> Array:
    """Add the second-order term to first-order covariances (..., 3, 3) of peers at ``poses`` (..., 3).

    Both are in the ego's frame. The term is E[d² (1 − cos δ)²] along the line of sight, where the range d and the
    bearing error δ are assumed to be Gaussian.
    """
    return _core.with_second_order(poses, covariance, GRAPH.second_order_inflation)


class TagState(NamedTuple):
    """What the tracker knows of a tag, which was last ``measured`` at that time in seconds.

    ``modes`` holds the probability and the velocity (m/s) of all its hypotheses together, followed by those of each
    distinct mode if there are several. It is empty if the tag is not found. ``observers`` counts the antennas and
    cameras that have just measured it, and it ``can_flip`` if a mirror image fits their measurements too.
    """

    name: str
    measured: float
    observers: int
    is_confirmed: bool
    is_contradicted: bool
    can_flip: bool
    modes: Sequence[tuple[float, float, float]]
    is_too_fast: bool = False
    has_anchor_misfit: bool = False


class Tags(NamedTuple):
    """The tags of a track. ``poses`` (N, 3) covers its ``members``, and then the modes of each tag.

    Their errors are independent, and their right perturbations have the ``covariances`` (N, 3, 3).
    """

    members: tuple[SegmentKey, ...]
    states: tuple[TagState, ...]
    poses: Array
    covariances: Array

    def relative(self, ego: SegmentKey) -> dict[str, tuple[TagState, list[Relative]]]:
        """Return each tag that has been found, with its modes in the frame of a member."""
        own, first = self.members.index(ego), len(self.members)
        poses = se2.between(self.poses[own], self.poses[first:])
        back = se2.adjoint(se2.inverse(poses))
        tangents = self.covariances[first:] + back @ self.covariances[own] @ back.swapaxes(1, 2)
        tangents = (tangents + tangents.swapaxes(1, 2)) / 2  # Only the upper triangle is written.
        linear = first_order(poses, tangents)
        # No range is measured from the origin of the world, so errors are no arcs around it.
        covariances = linear if ego == WORLD_KEY else with_second_order(poses, linear)
        seen = map(Relative, poses, covariances, tangents, strict=True)
        return {tag.name: (tag, list(islice(seen, len(tag.modes)))) for tag in self.states if tag.modes}


class HeightOffsets(NamedTuple):
    """The estimated height offsets (n,) of the ``robots`` of a component in meters, and their covariance (n, n)."""

    robots: Sequence[str]
    values: Array
    covariance: Array
    of_one_side: Array
    """The covariance if the team's mirror image in height were ruled out."""

    @property
    def has_two_sides(self) -> bool:
        """Whether that mirror image fits too, for any two robots."""
        whole, of_one_side = (_variances_of_differences(each) for each in (self.covariance, self.of_one_side))
        return bool((whole > MIRROR_WIDENING**2 * of_one_side + 1e-9).any())


def _variances_of_differences(covariance: Array) -> Array:
    variances = covariance.diagonal()
    return np.asarray(variances + variances[:, None] - 2.0 * covariance)


@dataclass(frozen=True)
class TeamState:
    """The poses (n, 3) of jointly optimized robots at ``stamp`` seconds, with their joint covariance (3n, 3n).

    The covariance refers to right perturbations. The world, if known, is the last pose and has no uncertainty. ``core``
    is the sliding window in the C++ core, and ``solution`` is its optimum.
    """

    stamp: float
    members: tuple[SegmentKey, ...]
    poses: Array
    covariance: Array
    core: _core.Window
    solution: Solution
    make_window: Callable[[], Window]
    widening: float = 1.0
    """The factor by which the covariance was widened, because the innovations contradicted it."""
    modes: tuple[tuple[float, TeamState], ...] = ()
    """The probability and the state of each distinct mode of the tracker, or none if its hypotheses agree."""
    contradicted: frozenset[str] = frozenset()
    """The robots whose odometry is missing, and whose predicted position the ranges rule out."""
    tags: Tags | None = None
    stalled: frozenset[SegmentKey] = frozenset()
    """The members that more likely stand than move as their wheels report."""
    unverified: frozenset[SegmentKey] = frozenset()
    """The members that are switched off, or whose pose no measurements have confirmed since then."""
    height_offsets: HeightOffsets | None = None

    @cached_property
    def window(self) -> Window:
        """The sliding window's factor graph as NumPy arrays.

        It is built on demand, because most updates do not need it.
        """
        return self.make_window()

    def relative(self, ego: SegmentKey) -> Mapping[SegmentKey, Relative]:
        """Return the pose and covariances of every other trajectory segment, and of a known world, in the ego frame."""
        seen = relative_to(self.poses, self.covariance, self.members.index(ego))
        return {key: one for key, one in zip(self.members, seen, strict=True) if key != ego}


def team_state(view: MeasurementView, component: Component, low: float, now: float) -> TeamState:
    """Optimize a component's sliding window from ``low`` to ``now`` seconds, and propagate every robot to ``now``.

    Raises Undetermined if the graph leaves a pose undetermined.
    """
    window = assemble(view, component, low, now, None, is_located=component.has_world)
    solution = _optimize_for_update(view.configuration, window, window.newest)
    return propagate_team(window, now, solution)


def _optimize_for_update(configuration: Configuration, window: Window, select: Indices) -> Solution:
    """Optimize a window locally or, if configured, with a distributed solver in which each robot holds its part."""
    if configuration.distribution == "gossip":
        # The initial guess is the tracker's path, which no earlier optimization has refined.
        return optimize_window(configuration, window, select, GRAPH.checkpoint_tolerance)
    # This is loaded only for distributed solvers.
    from dgorl.estimator.optimization.distributed.solver import solve_distributed

    return solve_distributed(window.problem, window.robots[1], select, configuration)


class ConsiderCovariance(NamedTuple):
    """The covariance (3n, 3n) that uncertain calibration adds to n segments, each at one of the ``keyframes``."""

    keyframes: Indices
    covariance: Array


def propagate_team(
    window: Window, now: float, solution: Solution, considered: ConsiderCovariance | None = None
) -> TeamState:
    """Propagate every robot from its newest keyframe to ``now`` seconds, by odometry and then by prediction.

    ``solution`` is the optimum of the window, with the joint covariance (3n, 3n) of its newest poses.
    """
    assert window.core is not None
    poses, covariance = window.core.propagate(solution.poses, solution.covariance, considered, now)
    members = tuple(window.layout) + (WORLD_KEY,) * (window.world is not None)
    return TeamState(now, members, poses, covariance, window.core, solution, lambda: window)


def move_covariance(covariance: Array, motion: Array) -> Array:
    """Express covariances (..., 3, 3) of right perturbations at the poses that follow after ``motion`` (..., 3)."""
    back = _core.adjoint(_core.inverse(motion))
    moved: Array = back @ covariance @ back.mT
    return moved
