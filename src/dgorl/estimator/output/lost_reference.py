"""Propagates the team frame while its reference robot is silent, and until it is located again after its return.

The estimate at the end of the reference's odometry gives every robot that it tracked a pose in the frame. From this
*failover* on, the odometry of the first of them by name takes the place of the reference's. A failover is computed
from a cached checkpoint when it is first needed, so it does not depend on the times of earlier updates.
"""

from collections.abc import Callable, Mapping
from functools import partial
from math import floor, inf
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.configuration import Configuration, StatusLimits
from dgorl.estimate import Estimate, Status, TeamFrameStatus, TeamPose
from dgorl.estimator.optimization.graph.propagation import move_covariance
from dgorl.estimator.output.chain import UncertainPose, compose_steps
from dgorl.estimator.output.status import is_tracked
from dgorl.estimator.output.team_frame import (
    TeamFrame,
    cancelling_noise,
    compose_team_pose,
    count_relocalizations,
    current_segment,
    located_by_odometry,
    step_from,
)
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.output.view import RobotView
from dgorl.estimator.sensors.models import NOMINAL_ODOMETRY, ODOMETRY_PARAMETERS, Parameter, Sensors
from dgorl.estimator.store.segments import Segment, SegmentKey, is_missing
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array

_ORIGIN = np.zeros((1, 3))
_CERTAIN = np.zeros((3, 3))

PastUpdate = Callable[[float], tuple[MeasurementView, TeamNow, Sensors]]
"""Returns the estimated robots' measurements, their state and their calibration at an earlier time in seconds."""


class _Path(NamedTuple):
    """A robot's odometry from a failover, at which its pose relative to the reference was ``start``, to ``keyframe``.

    ``calibrations`` (K, 13) holds the estimated calibration, followed by one for each direction of its uncertainty.
    ``poses`` (K, 3) are the motions that they give. ``noise`` (3, 3) is the covariance of the first as a left
    perturbation, to which each step adds its own, scaled by ``factors`` (3, 3).
    """

    start: UncertainPose
    calibrations: Array
    factors: Array
    keyframe: int
    poses: Array
    noise: Array

    def advance(self, core: _core.Segment, keyframe: int) -> _Path:
        """Return the path up to a later keyframe."""
        if keyframe <= self.keyframe:
            return self
        count = len(self.poses)
        spans = [core] * count, [self.keyframe] * count, [keyframe] * count
        deltas, information = _core.odometry(*spans, self.calibrations)
        chains = list(map(_core.chain, self.poses, np.split(deltas, count), strict=True))
        steps = self.factors * np.linalg.inv(information[: keyframe - self.keyframe])
        # A running sum has the same rounding wherever a path is split.
        noise = np.cumsum([self.noise, *move_covariance(steps, se2.inverse(chains[0][1:]))], axis=0)[-1]
        return self._replace(keyframe=keyframe, poses=np.array([chain[-1] for chain in chains]), noise=noise)

    def step_to(self, core: _core.Segment, now: float, motion: Array) -> UncertainPose:
        """Return the motion from the failover to ``now`` seconds, without the noise of missing odometry."""
        path = self.advance(core, core.newest(now))
        pose = _core.propagate([core], now, motion, path.poses[:1], _CERTAIN, self.calibrations[:1])[0][0]
        errors = se2.log(se2.compose(path.poses[1:], se2.inverse(path.poses[0])))
        return UncertainPose(pose, move_covariance(path.noise + errors.T @ errors, pose))


class _Failover(NamedTuple):
    """The reference's ``pose`` (3,) in the team frame at ``stamp`` seconds, with the counters of that time."""

    reference: str
    stamp: float
    pose: Array
    paths: Mapping[SegmentKey, _Path]
    frame_jumps: int
    jumps: Mapping[tuple[str, str], int]


class Failovers:
    """The failovers of one estimator's team frame."""

    def __init__(self, view: MeasurementView, past_update: PastUpdate) -> None:
        self._view = view
        self._past_update = past_update
        self._cached: dict[float, _Failover | None] = {}
        self._settled: _Failover | None = None
        """The failover that applied at ``_settled_at`` seconds. No later data can change it."""
        self._settled_at = -inf

    def invalidate(self, since: float) -> None:
        """Discard the failovers that depend on data that changed at or after ``since`` seconds."""
        if self._cached:
            self._cached = {stamp: each for stamp, each in self._cached.items() if stamp < since}

    def settle(self, frame: TeamFrame, settled: float, before: float) -> None:
        """Keep the failover that applies at ``settled`` seconds, because the data up to ``before`` is dropped."""
        found = self._find(frame, settled)
        self._settled_at = settled
        oldest = settled - STORE.missing_odometry_s
        self._cached = {stamp: each for stamp, each in self._cached.items() if stamp >= oldest}
        if found is not None:
            cores = {segment.key: segment.core for segment in self._view.segments}
            last = floor(max(before, found.stamp) * KEYFRAMES_PER_SECOND)
            paths = {k: p.advance(cores[k], min(last, cores[k].last)) for k, p in found.paths.items() if k in cores}
            found = found._replace(paths=paths)
        self._settled = found

    def locate(
        self, frame: TeamFrame, team: TeamNow, estimate: Estimate
    ) -> Callable[[], TeamPose | TeamFrameStatus] | None:
        """Return a function that gives the ego's pose in the propagated frame, or None if nobody propagates it."""
        view = self._view
        ego = estimate.robot
        now = estimate.stamp
        if (failover := self._in_force(frame, team, now)) is None or ego == failover.reference:
            return None
        located = located_by_odometry(estimate)
        for key, path in failover.paths.items():
            segment = current_segment(view, key.robot, now)
            name = key.robot
            if segment is None or segment.key != key or is_missing(segment, now) or name not in {ego, *located}:
                continue
            if name == ego:
                last = UncertainPose(_ORIGIN[0], segment.core.prediction_covariance(now, view.motion))
            else:
                last = step_from(estimate[name], cancelling_noise(view, team, segment, now))
            jumps = failover.frame_jumps + count_relocalizations(failover.jumps, ego, failover.reference)
            jumps += count_relocalizations(team.jumps, ego, name) - count_relocalizations(failover.jumps, ego, name)
            steps = [path.start, path.step_to(segment.core, now, view.motion), last]
            is_shared = bool(located - {failover.reference} - view.configuration.beacons.keys())
            return partial(_propagated_pose, failover, name, jumps, steps, view.configuration.status, is_shared)
        return None

    def excludes(self, frame: TeamFrame, team: TeamNow, estimate: Estimate) -> bool:
        """Return whether the ego is a returned reference whose frame may differ from the one that the others use."""
        if estimate.robot != frame.reference(self._view) or not (found := self._in_force(frame, team, estimate.stamp)):
            return False
        # A robot that seems silent counts too, because its backlog takes a few seconds to arrive.
        segments = (each.at(estimate.stamp) for each in self._view.trajectories.values())
        others = {each.key.robot for each in segments if each is not None and each.key in found.paths}
        return bool(others) and others.isdisjoint(located_by_odometry(estimate))

    def _in_force(self, frame: TeamFrame, team: TeamNow, now: float) -> _Failover | None:
        """Return the failover that applies at ``now`` seconds, unless the reference has returned and is merged."""
        if (failover := self._find(frame, now)) is None:
            return None
        returned = current_segment(self._view, failover.reference, now)
        if returned and not is_missing(returned, now) and any(returned.key in each.members for each in team.merged):
            return None
        return failover

    def _find(self, frame: TeamFrame, now: float) -> _Failover | None:
        """Return the newest failover before ``now`` seconds, unless the reference has since been back for long."""
        reference = frame.reference(self._view)
        if frame.is_world(self._view, now) or reference is None or reference not in self._view.trajectories:
            return None
        segments = [each for each in self._view.trajectories[reference].segments if each.key.begin <= now]
        for segment in reversed(segments):
            end = segment.core.reported_until(now)
            if end < self._settled_at - STORE.missing_odometry_s:
                break
            if segment is not segments[-1] or is_missing(segment, now):
                if end not in self._cached:
                    self._cached[end] = self._fail_over(frame, segment, end)
                if (found := self._cached[end]) is not None:
                    return found
            if end - segment.key.begin > OUTPUT.reference_return_s:
                return None
        return self._settled

    def _fail_over(self, frame: TeamFrame, reference: Segment, stamp: float) -> _Failover | None:
        """Return the failover at the end of one of the reference's segments, or None if it tracked nobody."""
        view, team, sensors = self._past_update(stamp)
        name = reference.key.robot
        paths = {}
        estimate = RobotView(view, team, name, stamp).estimate()
        carrier = frame.carrier(view, team, reference, stamp)
        if carrier is None or current_segment(view, name, stamp) != reference:
            return None
        for robot, peer in sorted(estimate.items()):
            segment = current_segment(view, robot, stamp)
            if peer.status is Status.TRACKED and segment is not None and not segment.key.beacon:
                assert peer.pose is not None
                assert peer.tangent_covariance is not None
                start = UncertainPose(peer.pose, peer.tangent_covariance + move_covariance(carrier.tangent, peer.pose))
                calibrations = _sample_calibrations(sensors, robot, view.configuration)
                ahead = _core.propagate([segment.core], stamp, view.motion, _ORIGIN, _CERTAIN, calibrations[:1])[0]
                poses = se2.inverse(ahead).repeat(len(calibrations), 0)
                factors = np.sqrt(sensors.odometry_noise(robot))
                keyframe = segment.core.newest(stamp)
                paths[segment.key] = _Path(start, calibrations, np.outer(factors, factors), keyframe, poses, _CERTAIN)
        jumps = frame.count_jumps(self._view, team, estimate)
        return _Failover(name, stamp, carrier.pose, paths, jumps, team.jumps) if paths else None


def _sample_calibrations(sensors: Sensors, robot: str, configuration: Configuration) -> Array:
    """Return a robot's odometry calibration, followed by those that are 1σ from it in each direction, as (K, 13)."""
    root = sensors.calibration.root_of(tuple(Parameter(name, (robot,)) for name in ODOMETRY_PARAMETERS), configuration)
    own = sensors.calibration.of_odometry.get(robot, NOMINAL_ODOMETRY)
    return np.asarray(own + np.vstack([NOMINAL_ODOMETRY, root.T]))


def _propagated_pose(
    failover: _Failover, robot: str, jumps: int, steps: list[UncertainPose], limits: StatusLimits, is_shared: bool
) -> TeamPose | TeamFrameStatus:
    """Compose the steps from the reference to the ego through the odometry of ``robot``.

    Robots that locate each other share that odometry's drift, so the limits then apply only to the last step.
    """
    if not is_tracked(*compose_steps(steps[-1:] if is_shared else steps)[:2], limits):
        return TeamFrameStatus.UNCERTAIN
    return compose_team_pose(f"{failover.reference}/odom", jumps, None, failover.pose, steps, robot)
