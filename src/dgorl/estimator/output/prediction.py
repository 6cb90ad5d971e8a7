"""Relative velocities, and the cheap prediction of an estimate to a later time."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import cos, hypot, sin
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.estimate import (
    Estimate,
    PeerEstimate,
    PeerHypothesis,
    ReasonCode,
    Status,
    TeamFrameStatus,
    TeamPose,
    remaining_maneuvers,
)
from dgorl.estimator.optimization.graph.propagation import Relative, first_order, move_covariance, with_second_order
from dgorl.estimator.output.beacons import without_heading
from dgorl.estimator.output.dead_reckoning import DeadReckoning, ReckonedMotion, Twist
from dgorl.estimator.output.fresh_data import FreshDataReader
from dgorl.estimator.output.reasons import Reason, because
from dgorl.estimator.output.status import blame_own_odometry, classify, is_tracked
from dgorl.estimator.sensors.odometry import top_speed
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed, defer
from dgorl.se2 import Array

_RANK = {Status.TRACKED: 0, Status.POSITION: 1, Status.UNOBSERVABLE: 2}
_AT_REST = ReckonedMotion(np.zeros(3), (0.0, 0.0, 0.0), np.zeros((3, 3)), np.zeros((3, 3)))


def relative_velocity(pose: Array, own: Twist, peer: Twist) -> Array:
    """Return the time derivative (3,) of a peer's relative pose (3,), given the twists of both robots."""
    x, y, theta = pose.tolist()
    c = cos(theta)
    s = sin(theta)
    vx = c * peer[0] - s * peer[1]
    vy = s * peer[0] + c * peer[1]
    return np.array([vx - own[0] + own[2] * y, vy - own[1] - own[2] * x, peer[2] - own[2]])


class Predictor(NamedTuple):
    """Propagates the ``estimate`` of one update to later times. Any thread may use it, without a lock."""

    estimate: Estimate
    configuration: Configuration
    dead_reckoning: DeadReckoning
    fresh_data: FreshDataReader

    def predict(self, now: float) -> Estimate:
        """Return the estimate at ``now`` seconds, or the unchanged estimate if it is not older than that.

        Each robot follows its odometry as far as that is known, and its motion is unknown after that. A status can only
        become worse.
        """
        estimate = self.estimate
        configuration = self.configuration
        elapsed = now - estimate.stamp
        if not elapsed > 0:
            return estimate
        own: ReckonedMotion | None = _AT_REST
        if estimate.robot != WORLD:
            own = self.dead_reckoning.step(estimate.robot, now, estimate.twist, is_stalled=estimate.stalled)
        peers = dict(estimate.peers)
        moving = []
        for name, peer in estimate.peers.items():
            found = self._follow(name, peer, own, now)
            if isinstance(found, _Moving):
                moving.append(found)
            else:
                peers[name] = changed(found, range_bounds=self._bound_without_pose(name, now, own))
        if own is not None and moving:
            moved = _propagate(moving, own)
            own_m = _length_of(own)
            for each in moving:
                seen = next(moved)
                peer = _moved_peer(each, seen, moved, own.twist, own_m)
                peers[each.name] = self._lower_status(each.name, peer, seen, own, elapsed)
        predicted = changed(estimate, stamp=now, peers=peers, twist=estimate.twist if own is None else own.twist)
        arrived = self.fresh_data.take(estimate, now)
        return defer(
            predicted,
            fresh=lambda: self.fresh_data.renew(estimate, arrived, own, now),
            maneuvers=lambda: remaining_maneuvers(estimate.maneuvers, elapsed),
            world_position=lambda: None,
            world_verdict=lambda: None,
            team_pose=lambda: _moved_team_pose(estimate.team_pose, own, configuration),
            _frame_loss=lambda: TeamFrameStatus.OWN_ODOMETRY_LATE if estimate.team_pose else estimate.team_frame_status,
        )

    def _follow(self, name: str, peer: PeerEstimate, own: ReckonedMotion | None, now: float) -> _Moving | PeerEstimate:
        """Return how a peer moves until ``now`` seconds, or else its estimate without a pose."""
        configuration = self.configuration
        elapsed = now - self.estimate.stamp
        age = peer.age + elapsed
        if peer.measurement_age is not None:
            peer = changed(peer, measurement_age=peer.measurement_age + elapsed)
        if peer.pose is None or peer.velocity is None or peer.tangent_covariance is None:
            return changed(peer, age=age)
        twist = twist_of(peer.pose, peer.velocity, self.estimate.twist)
        is_fixed = name == WORLD or name in configuration.beacons
        step: ReckonedMotion | None = _AT_REST
        if is_tag := peer.reason_code is ReasonCode.TAG or configuration.odometry.get(name) == "none":
            step = _step_of_tag(twist, elapsed, top_speed(configuration, name))
        elif not is_fixed:
            step = self.dead_reckoning.step(name, now, twist, is_stalled=peer.stalled)
        age = age if step is None or step.age is None else step.age
        if own is None or step is None:
            return _without_pose(peer, Status.AMBIGUOUS, Reason(ReasonCode.TOO_FEW_MEASUREMENTS), age)
        silent_s = age if peer.measurement_age is None else peer.measurement_age
        if silent_s > configuration.status.age and not is_fixed:
            code = ReasonCode.NOT_MEASURED if is_tag else ReasonCode.ODOMETRY_TIMEOUT
            return _without_pose(peer, Status.ISOLATED, because(code, robot=name, seconds=silent_s), age)
        poses = [(peer.pose, peer.tangent_covariance)]
        if peer.hypotheses:
            poses += [(h.pose, h.tangent_covariance) for h in peer.hypotheses if h.tangent_covariance is not None]
        return _Moving(name, peer, poses, step, age, is_tag)

    def _bound_without_pose(self, name: str, now: float, own: ReckonedMotion | None) -> tuple[float, float] | None:
        """Return the range bounds at ``now`` seconds of a peer without a pose. It may have moved at its top speed."""
        estimate = self.estimate
        configuration = self.configuration
        if (bounds := estimate.peers[name].range_bounds) is None:
            return None
        elapsed = now - estimate.stamp
        travel = elapsed * top_speed(configuration, estimate.robot) if own is None else _length_of(own)
        if name not in configuration.beacons:
            travel += elapsed * top_speed(configuration, name)
        return _widen(bounds, travel)

    def _lower_status(
        self, name: str, peer: PeerEstimate, seen: Relative, own: ReckonedMotion, elapsed: float
    ) -> PeerEstimate:
        """Return a peer at the predicted pose ``seen`` with a lower status if it has become too uncertain."""
        if peer.status is not Status.TRACKED and peer.status is not Status.POSITION:
            return peer
        pose, covariance, _ = seen
        ego = self.estimate.robot
        configuration = self.configuration
        if ego != WORLD and is_tracked(pose, covariance, configuration.status, is_peer=name != WORLD):
            return peer
        status, reason = classify(ego, pose, covariance, configuration, is_world=name == WORLD)
        if _RANK[status] <= _RANK[peer.status]:
            return peer
        if ego != WORLD:
            age = self.dead_reckoning.odometry_age(ego, self.estimate.stamp + elapsed) if own.age is None else own.age
            noise = own.predicted_noise
            reason = blame_own_odometry(ego, seen, status, noise, age, configuration, is_world=name == WORLD) or reason
        return changed(
            peer, status=status, reason=reason.text, reason_code=reason.code, resolve_by=reason.remedy or _WAIT
        )


_WAIT = "wait for an update"


class _Moving(Struct, frozen=True):
    """The inputs for predicting one peer's pose.

    ``poses`` holds its best pose (3,) and then those of its hypotheses, each with its tangent covariance (3, 3).
    """

    name: str
    peer: PeerEstimate
    poses: list[tuple[Array, Array]]
    step: ReckonedMotion
    age: float
    is_tag: bool


def _step_of_tag(twist: Twist, elapsed: float, speed: float) -> ReckonedMotion:
    """Return the step of a tag that keeps its velocity. Half of its top ``speed`` is the σ of that velocity."""
    noise = np.diag([1.0, 1.0, 0.0]) * (speed * elapsed / 2) ** 2
    return ReckonedMotion(np.array([twist[0], twist[1], 0.0]) * elapsed, (twist[0], twist[1], 0.0), noise, noise)


def _length_of(step: ReckonedMotion) -> float:
    x, y, _ = step.motion.tolist()
    return hypot(x, y)


def _widen(bounds: tuple[float, float], travel: float) -> tuple[float, float]:
    return max(bounds[0] - travel, 0.0), bounds[1] + travel


def _without_pose(peer: PeerEstimate, status: Status, reason: Reason, age: float) -> PeerEstimate:
    remedy = reason.remedy or _WAIT
    lost = PeerEstimate(None, None, status, 0.0, age, reason.text, remedy, reason_code=reason.code)
    return changed(lost, jumps=peer.jumps, measurement_age=peer.measurement_age)


def _moved_team_pose(
    known: TeamPose | None, own: ReckonedMotion | None, configuration: Configuration
) -> TeamPose | None:
    """Return the ego's pose in the team frame after its own step, or None if that step is too uncertain."""
    if known is None or own is None or not is_tracked(own.motion, own.noise, configuration.status):
        return None
    pose = se2.compose(known.pose, own.motion)
    tangent = move_covariance(known.tangent_covariance, own.motion) + own.noise
    second_order = known.covariance - first_order(known.pose, known.tangent_covariance)
    return replace(known, pose=pose, covariance=first_order(pose, tangent) + second_order, tangent_covariance=tangent)


def twist_of(pose: Array, velocity: Array, own: Twist) -> Twist:
    """Return a peer's twist in its own frame, from its relative pose (3,), its rate (3,) and the ego's twist."""
    x, y, theta = pose.tolist()
    dx, dy, dtheta = velocity.tolist()
    c = cos(theta)
    s = sin(theta)
    vx = dx + own[0] - own[2] * y
    vy = dy + own[1] + own[2] * x
    return c * vx + s * vy, c * vy - s * vx, dtheta + own[2]


def _propagate(peers: Sequence[_Moving], own: ReckonedMotion) -> Iterator[Relative]:
    """Move the relative poses of all peers and their hypotheses by their steps and the ego's, in the given order."""
    poses, tangents = map(np.array, zip(*(row for peer in peers for row in peer.poses), strict=True))
    steps = [peer.step for peer in peers for _ in peer.poses]
    if any(step.replaced_noise is not None for step in (own, *steps)):
        tangents = _without_replaced_noise(poses, tangents, own, steps)
    motions = np.array([step.motion for step in steps])
    noises = np.array([step.noise for step in steps])
    moved = se2.between(own.motion, se2.compose(poses, motions))
    grown = move_covariance(tangents, motions) + move_covariance(own.noise, moved) + noises
    return map(Relative, moved, with_second_order(moved, first_order(moved, grown)), grown, strict=True)


def _without_replaced_noise(
    poses: Array, tangents: Array, own: ReckonedMotion, steps: Sequence[ReckonedMotion]
) -> Array:
    """Remove from tangent covariances (K, 3, 3) the noise of the update's predictions that odometry has replaced."""
    rest = tangents - [_AT_REST.noise if step.replaced_noise is None else step.replaced_noise for step in steps]
    if own.replaced_noise is not None:
        rest -= move_covariance(own.replaced_noise, poses)
    # An update caps very large covariances, which then no longer contain all of that noise.
    return np.where(np.linalg.eigvalsh(rest)[:, :1, None] > 0.0, rest, tangents)


def _moved_peer(moving: _Moving, seen: Relative, rest: Iterator[Relative], twist: Twist, own_m: float) -> PeerEstimate:
    """Return a peer at its predicted pose ``seen``. Those of its hypotheses are the next in ``rest``.

    The ego has this ``twist``, and has traveled ``own_m`` meters.
    """
    peer = moving.peer
    pose, covariance, tangent = seen
    if hypotheses := peer.hypotheses:
        known = (each for each in hypotheses if each.tangent_covariance is not None)
        hypotheses = tuple(PeerHypothesis(each.probability, *next(rest)) for each in known)
    if (bounds := peer.range_bounds) is not None:
        bounds = _widen(bounds, own_m + _length_of(moving.step))
    peer = changed(
        peer,
        pose=pose,
        covariance=covariance,
        tangent_covariance=tangent,
        hypotheses=hypotheses,
        velocity=relative_velocity(pose, twist, moving.step.twist),
        age=moving.age,
        range_bounds=bounds,
    )
    return without_heading(peer) if moving.is_tag else peer
