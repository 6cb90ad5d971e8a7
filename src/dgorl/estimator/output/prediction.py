"""Relative velocities, and the cheap prediction of an estimate to a later time."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from math import cos, exp, sin
from typing import NamedTuple, TypeVar

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, Motion
from dgorl.estimate import Estimate, PeerEstimate, PeerHypothesis, ReasonCode, Status, remaining_maneuvers
from dgorl.estimator.graph.propagation import Relative, first_order, with_second_order
from dgorl.estimator.output.reasons import because
from dgorl.estimator.output.status import classify, without_own_noise
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.store.segments import Segment
from dgorl.measurements import WORLD
from dgorl.se2 import Array

Twist = tuple[float, float, float]
"""A velocity (vx, vy, omega) in the robot's own frame, in m/s and rad/s."""

T = TypeVar("T")

_RANK = {Status.TRACKED: 0, Status.POSITION: 1, Status.UNOBSERVABLE: 2}


def calibrated_twist(segment: Segment, calibration: Calibration, now: float) -> Twist:
    """Return a robot's latest twist, corrected by the estimated scales of its odometry."""
    (vx, vy, omega), robot = segment.core.twist(now), segment.key.robot
    speed = exp(calibration.value("speed_scale", robot))
    turn = exp(calibration.value("gyro_scale" if segment.core.uses_gyro(now) else "turn_scale", robot))
    return speed * vx, speed * vy, turn * omega


def relative_velocity(pose: Array, own: Twist, peer: Twist) -> Array:
    """Return the time derivative (3,) of a peer's relative pose (3,), given the twists of both robots."""
    x, y, theta = pose.tolist()
    c, s = cos(theta), sin(theta)
    vx, vy = c * peer[0] - s * peer[1], s * peer[0] + c * peer[1]
    return np.array([vx - own[0] + own[2] * y, vy - own[1] - own[2] * x, peer[2] - own[2]])


def predict(estimate: Estimate, now: float, configuration: Configuration | None = None) -> Estimate:
    """Propagate an estimate to the time ``now`` in seconds, assuming that every robot keeps its twist.

    Covariances grow with the elapsed time, and a status can only become worse. No new measurement is used. An estimate
    that is not older than ``now`` is returned unchanged.
    """
    elapsed, configuration = now - estimate.stamp, configuration or Configuration()
    if not elapsed > 0:
        return estimate
    peers, moving = dict(estimate.peers), {}
    for name, peer in estimate.peers.items():
        age, is_fixed = peer.age + elapsed, name in configuration.beacons or name == WORLD
        if peer.pose is None or peer.velocity is None or peer.tangent_covariance is None:
            peers[name] = _with(peer, age=age)
        elif age > configuration.status.age and not is_fixed:
            peers[name] = _timed_out(name, peer, age)
        else:
            poses = [(peer.pose, peer.tangent_covariance)]
            poses += [(h.pose, h.tangent_covariance) for h in peer.hypotheses if h.tangent_covariance is not None]
            moving[name] = _Moving(poses, _twist_of(peer.pose, peer.velocity, estimate.twist), is_fixed)
    if moving:
        moved = _propagate(list(moving.values()), estimate.twist, elapsed, configuration.motion)
        for name, (_, twist, _) in moving.items():
            peers[name] = _moved_peer(estimate, peers[name], moved, twist, elapsed, configuration)
    return _with(estimate, stamp=now, peers=peers, maneuvers=remaining_maneuvers(estimate.maneuvers, elapsed))


class _Moving(NamedTuple):
    """The inputs for predicting one peer's pose.

    ``poses`` holds its best pose (3,) and then those of its hypotheses, each with its tangent covariance (3, 3).
    ``is_fixed`` is true for a beacon or the world frame.
    """

    poses: list[tuple[Array, Array]]
    twist: Twist
    is_fixed: bool


def _with(frozen: T, **changes: object) -> T:
    """Return a changed copy of a frozen dataclass. ``dataclasses.replace`` would take a third of a prediction."""
    copy = object.__new__(type(frozen))
    vars(copy).update(vars(frozen), **changes)
    return copy


def _timed_out(name: str, peer: PeerEstimate, age: float) -> PeerEstimate:
    reason = because(ReasonCode.ODOMETRY_TIMEOUT, robot=name, seconds=age)
    return PeerEstimate(
        None, None, Status.ISOLATED, 0.0, age, reason.text, reason.remedy, reason_code=reason.code, jumps=peer.jumps
    )


def _twist_of(pose: Array, velocity: Array, own: Twist) -> Twist:
    """Return a peer's twist in its own frame, from its relative pose (3,), its rate (3,) and the ego's twist."""
    (x, y, theta), (dx, dy, dtheta) = pose.tolist(), velocity.tolist()
    c, s = cos(theta), sin(theta)
    vx, vy = dx + own[0] - own[2] * y, dy + own[1] + own[2] * x
    return c * vx + s * vy, c * vy - s * vx, dtheta + own[2]


def _motion_noise(motion: Motion, elapsed: float) -> Array:
    """Return the covariance (3, 3) of one robot's predicted motion over ``elapsed`` seconds."""
    speed, turn = (motion.predicted_speed_sigma * elapsed) ** 2, (motion.predicted_turn_rate_sigma * elapsed) ** 2
    return np.array([[speed, 0.0, 0.0], [0.0, speed, 0.0], [0.0, 0.0, turn]])


def _propagate(peers: Sequence[_Moving], own: Twist, elapsed: float, motion: Motion) -> Iterator[Relative]:
    """Predict the relative poses of all peers and their hypotheses ``elapsed`` seconds ahead, in the given order.

    ``own`` is the twist of the observing robot. Its motion, and that of each peer that is not fixed, adds noise that
    grows with time.
    """
    poses, tangents = map(np.array, zip(*(row for peer in peers for row in peer.poses), strict=True))
    steps = np.array([step for peer in peers for step in [se2.arc(peer.twist, elapsed)] * len(peer.poses)])
    is_moving = np.array([not peer.is_fixed for peer in peers for _ in peer.poses])
    noise = _motion_noise(motion, elapsed)
    moved = se2.between(np.array(se2.arc(own, elapsed)), se2.compose(poses, steps))
    by_peer, by_ego = se2.adjoint(se2.inverse(steps)), se2.adjoint(se2.inverse(moved))
    grown = by_peer @ tangents @ by_peer.swapaxes(1, 2) + by_ego @ noise @ by_ego.swapaxes(1, 2)
    grown += is_moving[:, None, None] * noise
    return map(Relative, moved, with_second_order(moved, first_order(moved, grown)), grown)


def _moved_peer(
    estimate: Estimate,
    peer: PeerEstimate,
    moved: Iterator[Relative],
    twist: Twist,
    elapsed: float,
    configuration: Configuration,
) -> PeerEstimate:
    """Return a peer's estimate ``elapsed`` seconds later, with a lower status if it has become too uncertain.

    The predicted pose of the peer, and then those of its hypotheses, are taken from the iterator ``moved``.
    """
    pose, covariance, tangent = seen = next(moved)
    peer = _with(
        peer,
        pose=pose,
        covariance=covariance,
        tangent_covariance=tangent,
        hypotheses=tuple(
            PeerHypothesis(h.probability, *next(moved)) for h in peer.hypotheses if h.tangent_covariance is not None
        ),
        velocity=relative_velocity(pose, estimate.twist, twist),
        age=peer.age + elapsed,
    )
    if peer.status not in (Status.TRACKED, Status.POSITION):
        return peer
    status, reason = classify(estimate.robot, pose, covariance, configuration)
    if _RANK[status] > _RANK[peer.status] and elapsed <= OUTPUT.own_odometry_delay_s:
        # As in an update, a short prediction of the ego's own motion does not lower the status of its peers.
        linear = without_own_noise(seen, _motion_noise(configuration.motion, elapsed))
        status, reason = classify(estimate.robot, pose, with_second_order(pose, linear), configuration, linear)
    if _RANK[status] <= _RANK[peer.status]:
        return peer
    return _with(peer, status=status, reason=reason.text, reason_code=reason.code, resolve_by="wait for an update")
