"""The team frame, in which every robot reports its own pose.

It is the world frame if the team has one, and otherwise the odometry frame of the reference robot. A robot's pose in it
is the reference's pose in its own odometry frame, composed with the estimated relative pose of the two. The first is
exact by definition, so the frame needs no place in the factor graph, and it drifts as that odometry does.

A live robot that joins late lacks the odometry since the origin, and the known initial poses. Bundles therefore carry a
``FramePose``: the reference's pose in its odometry frame, or the world pose of any robot that knows its own.
"""

from __future__ import annotations

from bisect import insort
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from math import floor, inf
from operator import attrgetter
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.configuration import Configuration, StatusLimits
from dgorl.estimate import Estimate, PeerEstimate, Status, TeamPose
from dgorl.estimator.graph.propagation import rotate_covariance
from dgorl.estimator.output.chain import Step, compose_steps
from dgorl.estimator.output.dead_reckoning import is_missing, move_covariance
from dgorl.estimator.output.status import is_tracked
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import Segment, SegmentKey, odometry
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.measurements import WORLD, Covariance, FramePose
from dgorl.se2 import Array

_ORIGIN, _CERTAIN = np.zeros(3), np.zeros((3, 3))
_ROUNDING_S = 1e-3


def has_surveyed_world(configuration: Configuration) -> bool:
    """Return whether enough beacons have known positions to fix the world frame."""
    return sum(place is not None for place in configuration.beacons.values()) >= 2


class _Carrier(NamedTuple):
    """A robot whose present ``pose`` (3,) in the team frame is known, and through which others find theirs.

    ``tangent`` (3, 3) is the covariance of that pose. ``predicted`` (3, 3) is the noise of the robot's predicted motion
    that cancels, because the same prediction is part of both this pose and its relative pose.
    """

    pose: Array
    tangent: Array
    predicted: Array


class TeamFrame:
    """Finds the robots' poses in the team frame. ``robots`` holds the team's names, as far as they are known."""

    def __init__(self) -> None:
        self.robots: set[str] = set()
        self.world_since = inf
        """The time of the earliest known initial pose, in seconds."""
        self._is_live = False
        self._announced: dict[str, dict[int, list[FramePose]]] = {}
        self._origins: dict[SegmentKey, tuple[int, Array]] = {}
        """The reference's odometry pose at a keyframe, which replaces the odometry that the store has dropped."""
        self._old_segments: defaultdict[str, set[SegmentKey]] = defaultdict(set)

    def add_bundle(self, announced: FramePose | None) -> None:
        """Note a bundle of a live robot, with the pose that it announces, if any.

        Live robots have each received the odometry from a different time on, so only announced poses count from now on.
        """
        self._is_live = True
        if announced is None:
            return
        epochs = self._announced.setdefault(announced.robot, {})
        if announced not in (known := epochs.setdefault(announced.epoch, [])):
            insort(known, announced, key=attrgetter("stamp"))
            del known[: -OUTPUT.kept_frame_poses]
        if len(epochs) > OUTPUT.kept_frame_poses:
            del epochs[next(iter(epochs))]

    def forget(self, store: MeasurementStore, before: float) -> None:
        """Keep what the frame needs of the odometry before this time in seconds, which the store is about to drop."""
        reference, origins = self._reference(store), {}
        for robot, trajectory in store.trajectories.items():
            for segment in trajectory.segments:
                if segment.key.begin < before:
                    self._old_segments[robot].add(segment.key)
                if robot == reference and not self._is_live:
                    first, pose = self._origin(segment)
                    last = max(min(floor(before * KEYFRAMES_PER_SECOND), segment.core.last), first)
                    origins[segment.key] = last, _drive(segment, first, last, pose)
        self._origins = origins

    def locate(self, store: MeasurementStore, team: TeamNow, estimate: Estimate) -> Callable[[], TeamPose | None]:
        """Return a function that gives the ego's pose in the team frame, or None. It does not read ``store`` later."""
        ego, now, limits = estimate.robot, estimate.stamp, store.configuration.status
        own, reference = _current(store, ego, now), self._reference(store)
        is_world = self.world_since <= now or has_surveyed_world(store.configuration)
        if own is None or (not is_world and reference is None):
            return _no_pose
        frame = WORLD if is_world else f"{reference}/odom"
        finish = partial(_team_pose, frame, self._count_jumps(store, team, estimate, reference, is_world), limits)
        if not is_world and reference == ego:
            carrier = self._carrier(store, team, own, now)
            if carrier is None:
                return _no_pose
            return partial(finish, carrier.pose, [Step(_ORIGIN, own.core.prediction_covariance(now, store.motion))])
        if own.key in team.suspects or own.key in team.excluded:
            return _no_pose
        if is_world and WORLD in estimate:
            return partial(_through, finish, _Carrier(_ORIGIN, _CERTAIN, _CERTAIN), estimate[WORLD])
        for name in sorted(self._announced) if is_world else [str(reference)]:
            if name in estimate and estimate[name].status in (Status.TRACKED, Status.POSITION):
                segment = _current(store, name, now)
                # Ranges correct the prediction of missing odometry, so that prediction would not cancel.
                if segment and not is_missing(segment, now) and (carrier := self._carrier(store, team, segment, now)):
                    return partial(_through, finish, carrier, estimate[name])
        return _no_pose

    def _reference(self, store: MeasurementStore) -> str | None:
        """Return the configured reference robot, or else the first by name. In a live team, only it announces poses."""
        names = self._announced if self._is_live else self.robots | store.driven.keys()
        return store.configuration.reference or min(names, default=None)

    def _origin(self, segment: Segment) -> tuple[int, Array]:
        return self._origins.get(segment.key) or (segment.core.first, _ORIGIN)

    def _carrier(self, store: MeasurementStore, team: TeamNow, segment: Segment, now: float) -> _Carrier | None:
        """Return a robot's pose in the team frame at ``now`` seconds by its odometry, or None if it has no origin."""
        core, robot = segment.core, segment.key.robot
        known = list(self._announced_on(store, team, segment, now))[-2:]
        if self._is_live and not known:
            return None
        first, start = (known[-1].keyframe, known[-1].pose) if known else self._origin(segment)
        newest = max(core.newest(now), first)
        pose = _core.propagate([core], now, store.motion, _drive(segment, first, newest, start)[None], _CERTAIN)[0][0]
        turn = "gyro_scale" if core.uses_gyro(now) else "turn_scale"
        error = max(OUTPUT.least_odometry_error, *(abs(team.parameters.value(p, robot)) for p in ("speed_scale", turn)))
        predicted = core.prediction_covariance(now - max(team.parameters.value("lag", robot), 0.0), store.motion)
        tangent = _CERTAIN
        if known and known[-1].covariance is not None:  # The robot has driven on since it knew its world pose.
            motion = se2.between(known[-1].announced, pose)
            noise = np.linalg.inv(odometry([segment], [first], [newest])[1]).sum(axis=0)
            tangent = move_covariance(_matrix(known[-1].covariance), motion) + noise + np.diag((error * motion) ** 2)
        elif len(known) == 2 and known[0].stamp < known[1].stamp:
            # A driver's odometry frame drifts against the estimator's odometry, for example if only that has a gyro.
            old, new = known
            expected = se2.compose(_drive(segment, old.keyframe, new.keyframe, old.pose), new.offset)
            drift = se2.between(expected, new.announced) * (now - new.stamp) / (new.stamp - old.stamp)
            tangent = np.diag(drift**2)
        return _Carrier(pose, tangent, (1.0 - min(error, 1.0) ** 2) * predicted)

    def _announced_on(self, store: MeasurementStore, team: TeamNow, segment: Segment, now: float) -> Iterator[_Known]:
        """Yield the newest two announced poses within the odometry that a segment has at ``now``, the older first."""
        core, robot = segment.core, segment.key.robot
        since, until = max(core.begin, core.first / KEYFRAMES_PER_SECOND), core.covered_until(now)
        offset = team.clocks[robot].offset if robot in team.clocks else 0.0
        usable = []
        for each in self._announced.get(robot, {}).get(segment.key.epoch, ()):
            # The store shifts odometry by the configured lag, whereas a world pose is that of the robot itself.
            stamp = each.stamp + offset + (store.configuration.motion.lag if each.covariance is None else 0.0)
            if since - _ROUNDING_S <= stamp <= until + _ROUNDING_S:
                usable.append((min(max(stamp, since), until), each))
        for stamp, each in usable[-2:]:
            yield _Known(stamp, np.array([each.x, each.y, each.theta]), each.covariance, *core.locate(stamp))

    def _count_jumps(
        self, store: MeasurementStore, team: TeamNow, estimate: Estimate, reference: str | None, is_world: bool
    ) -> int:
        """Count the restarts of the frame, its changes to another one, and the ego's relocalizations in it."""
        ego, now, driven = estimate.robot, estimate.stamp, store.driven

        def relocalizations(other: str) -> int:
            return team.jumps.get((min(ego, other), max(ego, other)), 0)

        def runs(robot: str) -> int:
            segments = store.trajectories[robot].segments if robot in store.trajectories else ()
            return len({each.key for each in segments if each.key.begin <= now} | self._old_segments[robot])

        frames = []
        if (
            reference in driven
            and not has_surveyed_world(store.configuration)
            and driven[reference][0] < self.world_since
        ):
            frames = [reference]
            if store.configuration.reference is None and (self._is_live or not self.robots):
                earlier = (name for name in driven if driven[name][0] < driven[reference][0])
                frames += [name for name in earlier if name in self._announced or not self._is_live]
        count = sum(runs(name) + relocalizations(name) for name in frames)
        if is_world:
            count += 1 + relocalizations(WORLD) + (0 if WORLD in estimate else sum(map(relocalizations, estimate)))
        return max(count - 1, 0)


class _Known(NamedTuple):
    """A pose (3,) that was ``announced`` for ``stamp`` seconds. ``offset`` (3,) leads there from ``keyframe``."""

    stamp: float
    announced: Array
    covariance: Covariance | None
    keyframe: int
    offset: Array

    @property
    def pose(self) -> Array:
        """The pose (3,) of the keyframe in the team frame."""
        return se2.compose(self.announced, se2.inverse(self.offset))


def _no_pose() -> None:
    return None


def _current(store: MeasurementStore, robot: str, now: float) -> Segment | None:
    """Return a robot's trajectory segment at ``now`` seconds, unless its odometry has timed out."""
    segment = store.trajectories[robot].at(now) if robot in store.trajectories else None
    is_current = segment is not None and segment.core.covered_until(now) >= now - store.configuration.status.age
    return segment if is_current else None


def _drive(segment: Segment, first: int, last: int, pose: Array) -> Array:
    """Return the pose (3,) at keyframe ``last``, from that at ``first`` and the odometry without online calibration."""
    return _core.chain(pose, _core.odometry([segment.core], [first], [last])[0])[-1] if first < last else pose


def _matrix(upper: Covariance) -> Array:
    return np.array(upper)[[[0, 1, 2], [1, 3, 4], [2, 4, 5]]]


def _through(
    finish: Callable[[Array, list[Step]], TeamPose | None], carrier: _Carrier, seen: PeerEstimate
) -> TeamPose | None:
    """Return the ego's pose in the team frame from its estimate ``seen`` of a robot, or the world, that has one."""
    if seen.status not in (Status.TRACKED, Status.POSITION) or seen.pose is None or seen.tangent_covariance is None:
        return None
    tangent = seen.tangent_covariance - carrier.predicted
    if not np.linalg.eigvalsh(tangent)[0] > 0.0:  # A capped covariance does not contain all of that noise.
        tangent = seen.tangent_covariance
    uncertain_start = [Step(_ORIGIN, carrier.tangent)] if np.abs(carrier.tangent).max() > 1e-12 else []
    return finish(carrier.pose, [*uncertain_start, Step(seen.pose, tangent).inverted()])


def _team_pose(frame: str, jumps: int, limits: StatusLimits, start: Array, steps: list[Step]) -> TeamPose | None:
    """Compose uncertain steps from an exact pose (3,) in the team frame. Return None if the result is not tracked."""
    pose, covariance, tangent = compose_steps(steps)
    if not is_tracked(pose, covariance, limits):
        return None
    return TeamPose(frame, se2.compose(start, pose), rotate_covariance(start[2], covariance), tangent, jumps)
