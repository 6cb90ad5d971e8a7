"""Relative velocities, and the cheap prediction of an estimate to a later time."""

from dataclasses import dataclass, replace
from functools import cached_property
from math import cos, hypot, sin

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
from dgorl.estimator.optimization.graph.propagation import Relative, first_order, move_covariance
from dgorl.estimator.output.beacons import without_heading
from dgorl.estimator.output.dead_reckoning import DeadReckoning, ReckonedMotion, Twist
from dgorl.estimator.output.fresh_data import FreshDataReader
from dgorl.estimator.output.pose_stack import PoseStack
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
    return np.array(_find_rates(pose.tolist(), own, peer))


def _find_rates(pose: list[float], own: Twist, peer: Twist) -> Twist:
    x, y, theta = pose
    c = cos(theta)
    s = sin(theta)
    vx = c * peer[0] - s * peer[1]
    vy = s * peer[0] + c * peer[1]
    return vx - own[0] + own[2] * y, vy - own[1] - own[2] * x, peer[2] - own[2]


class _Posed(Struct, frozen=True):
    """A peer that has a pose in the update. That is in the ``row`` of a stack, followed by its ``hypotheses``."""

    name: str
    peer: PeerEstimate
    twist: Twist
    is_tag: bool
    is_fixed: bool
    row: int
    hypotheses: list[PeerHypothesis]


class _Peers(Struct, frozen=True):
    """What all predictions from one update share."""

    posed: list[_Posed]
    stack: PoseStack
    unposed: list[tuple[str, PeerEstimate, float]]
    """The name, the estimate and the top speed in m/s of each other peer."""


@dataclass(frozen=True)
class Predictor:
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
        peers = self._move_peers(own, now)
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

    @cached_property
    def _peers(self) -> _Peers:
        estimate = self.estimate
        configuration = self.configuration
        posed: list[_Posed] = []
        unposed = []
        poses: list[Array] = []
        tangents: list[Array] = []
        owners: list[int] = []
        for name, peer in estimate.peers.items():
            if peer.pose is None or peer.velocity is None or peer.tangent_covariance is None:
                unposed.append((name, peer, self._find_top_speed(name)))
                continue
            twist = twist_of(peer.pose, peer.velocity, estimate.twist)
            is_tag = peer.reason_code is ReasonCode.TAG or configuration.odometry.get(name) == "none"
            is_fixed = name == WORLD or name in configuration.beacons
            hypotheses = [each for each in peer.hypotheses if each.tangent_covariance is not None]
            owners += [len(posed)] * (1 + len(hypotheses))
            posed.append(_Posed(name, peer, twist, is_tag, is_fixed, len(poses), hypotheses))
            modes: list[PeerEstimate | PeerHypothesis] = [peer, *hypotheses]
            for each in modes:
                assert each.pose is not None
                assert each.tangent_covariance is not None
                poses.append(each.pose)
                tangents.append(each.tangent_covariance)
        return _Peers(posed, PoseStack(poses, tangents, owners), unposed)

    def _find_top_speed(self, name: str) -> float:
        """Return how fast in m/s the range bounds of a peer without a pose widen by its own motion."""
        is_still = self.estimate.peers[name].range_bounds is None or name in self.configuration.beacons
        return 0.0 if is_still else top_speed(self.configuration, name)

    def _move_peers(self, own: ReckonedMotion | None, now: float) -> dict[str, PeerEstimate]:
        """Return all peers at ``now`` seconds, after the ego's ``own`` step."""
        estimate = self.estimate
        known = self._peers
        elapsed = now - estimate.stamp
        own_m = elapsed * top_speed(self.configuration, estimate.robot) if own is None else _length_of(own)
        peers = dict(estimate.peers)
        for name, peer, speed in known.unposed:
            peers[name] = changed(
                peer,
                age=peer.age + elapsed,
                measurement_age=_age_measurement(peer, elapsed),
                range_bounds=_widen(peer.range_bounds, own_m + elapsed * speed),
            )
        steps = [self._find_step(each, now) for each in known.posed]
        if own is None or not steps:
            for each, step in zip(known.posed, steps, strict=True):
                peers[each.name] = self._lose(each, own, step, own_m, elapsed)
            return peers
        usable = [step or _AT_REST for step in steps]
        poses, covariances, tangents = known.stack.move(own, usable)
        rows = poses.tolist()
        rates = [_find_rates(rows[each.row], own.twist, usable[k].twist) for k, each in enumerate(known.posed)]
        for each, step, velocity in zip(known.posed, steps, np.array(rates), strict=True):
            peer = each.peer
            row = each.row
            if step is None or self._is_silent(each, step, elapsed):
                peers[each.name] = self._lose(each, own, step, own_m, elapsed)
                continue
            peer = changed(
                peer,
                pose=poses[row],
                covariance=covariances[row],
                tangent_covariance=tangents[row],
                hypotheses=_move_hypotheses(each, poses, covariances, tangents) if peer.hypotheses else (),
                velocity=velocity,
                age=peer.age + elapsed if step.age is None else step.age,
                measurement_age=_age_measurement(peer, elapsed),
                range_bounds=_widen(peer.range_bounds, own_m + _length_of(step)),
            )
            if peer.status is Status.TRACKED or peer.status is Status.POSITION:
                peer = self._lower_status(each.name, peer, own, elapsed)
            peers[each.name] = without_heading(peer) if each.is_tag else peer
        return peers

    def _find_step(self, posed: _Posed, now: float) -> ReckonedMotion | None:
        """Return how a peer moves until ``now`` seconds, or None if its odometry has a discontinuity."""
        if posed.is_tag:
            return _step_of_tag(posed.twist, now - self.estimate.stamp, top_speed(self.configuration, posed.name))
        if posed.is_fixed:
            return _AT_REST
        return self.dead_reckoning.step(posed.name, now, posed.twist, is_stalled=posed.peer.stalled)

    def _is_silent(self, posed: _Posed, step: ReckonedMotion, elapsed: float) -> bool:
        return _find_silence(posed.peer, step, elapsed) > self.configuration.status.age and not posed.is_fixed

    def _lose(
        self, posed: _Posed, own: ReckonedMotion | None, step: ReckonedMotion | None, own_m: float, elapsed: float
    ) -> PeerEstimate:
        """Return a peer without its pose, because it has fallen silent or the step of either robot is unknown."""
        peer = posed.peer
        status = Status.AMBIGUOUS
        reason = Reason(ReasonCode.TOO_FEW_MEASUREMENTS)
        if own is not None and step is not None:
            status = Status.ISOLATED
            code = ReasonCode.NOT_MEASURED if posed.is_tag else ReasonCode.ODOMETRY_TIMEOUT
            reason = because(code, robot=posed.name, seconds=_find_silence(peer, step, elapsed))
        age = peer.age + elapsed if step is None or step.age is None else step.age
        lost = PeerEstimate(None, None, status, 0.0, age, reason.text, reason.remedy or _WAIT, reason_code=reason.code)
        bounds = _widen(peer.range_bounds, own_m + elapsed * self._find_top_speed(posed.name))
        return changed(lost, jumps=peer.jumps, measurement_age=_age_measurement(peer, elapsed), range_bounds=bounds)

    def _lower_status(self, name: str, peer: PeerEstimate, own: ReckonedMotion, elapsed: float) -> PeerEstimate:
        """Return a located peer at its predicted pose, with a lower status if that has become too uncertain."""
        pose = peer.pose
        covariance = peer.covariance
        assert pose is not None
        assert covariance is not None
        ego = self.estimate.robot
        configuration = self.configuration
        if ego != WORLD and is_tracked(pose, covariance, configuration.status, is_peer=name != WORLD):
            return peer
        status, reason = classify(ego, pose, covariance, configuration, is_world=name == WORLD)
        if _RANK[status] <= _RANK[peer.status]:
            return peer
        if ego != WORLD:
            age = self.dead_reckoning.odometry_age(ego, self.estimate.stamp + elapsed) if own.age is None else own.age
            assert peer.tangent_covariance is not None
            seen = Relative(pose, covariance, peer.tangent_covariance)
            noise = own.predicted_noise
            reason = blame_own_odometry(ego, seen, status, noise, age, configuration, is_world=name == WORLD) or reason
        return changed(
            peer, status=status, reason=reason.text, reason_code=reason.code, resolve_by=reason.remedy or _WAIT
        )


_WAIT = "wait for an update"


def _step_of_tag(twist: Twist, elapsed: float, speed: float) -> ReckonedMotion:
    """Return the step of a tag that keeps its velocity. Half of its top ``speed`` is the σ of that velocity."""
    noise = np.diag([1.0, 1.0, 0.0]) * (speed * elapsed / 2) ** 2
    return ReckonedMotion(np.array([twist[0], twist[1], 0.0]) * elapsed, (twist[0], twist[1], 0.0), noise, noise)


def _length_of(step: ReckonedMotion) -> float:
    x, y, _ = step.motion.tolist()
    return hypot(x, y)


def _widen(bounds: tuple[float, float] | None, travel: float) -> tuple[float, float] | None:
    return bounds and (max(bounds[0] - travel, 0.0), bounds[1] + travel)


def _age_measurement(peer: PeerEstimate, elapsed: float) -> float | None:
    return None if peer.measurement_age is None else peer.measurement_age + elapsed


def _find_silence(peer: PeerEstimate, step: ReckonedMotion, elapsed: float) -> float:
    """Return the age in seconds of the data that has moved a peer by a step, ``elapsed`` seconds after its update."""
    if peer.measurement_age is not None:
        return peer.measurement_age + elapsed
    return peer.age + elapsed if step.age is None else step.age


def _move_hypotheses(posed: _Posed, poses: Array, covariances: Array, tangents: Array) -> tuple[PeerHypothesis, ...]:
    """Return the hypotheses of a peer at their rows of the moved stack."""
    rows = enumerate(posed.hypotheses, posed.row + 1)
    return tuple([PeerHypothesis(each.probability, poses[k], covariances[k], tangents[k]) for k, each in rows])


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
