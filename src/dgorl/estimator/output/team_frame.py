"""The team frame, in which every robot reports its own pose.

It is the world frame if the team has one, and otherwise the odometry frame of the reference robot. A robot's pose in it
is the reference's pose in its own odometry frame, composed with the estimated relative pose of the two. The first is
exact by definition, so the frame needs no place in the factor graph, and it drifts as that odometry does.

A live robot that joins late lacks the odometry since the origin, and the known initial poses. Bundles therefore carry a
``FramePose``: the reference's pose in its odometry frame, or the world pose of any robot that knows its own.
"""

from bisect import insort
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from math import floor, inf
from operator import attrgetter
from typing import NamedTuple
from weakref import ref

import numpy as np

from dgorl import _core, se2
from dgorl._core import rotate_covariance
from dgorl.configuration import Configuration, StatusLimits, has_surveyed_beacons
from dgorl.estimate import Estimate, PeerEstimate, ReasonCode, Status, TeamFrameStatus, TeamPose
from dgorl.estimator.optimization.graph.propagation import move_covariance
from dgorl.estimator.output.chain import UncertainPose, compose_steps
from dgorl.estimator.output.status import is_tracked
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.output.world_verdict import WITHHOLDINGS, Testimony
from dgorl.estimator.store.segments import Segment, SegmentKey, is_missing, odometry
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND, LATE
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.measurements import WORLD, Covariance, FramePose
from dgorl.se2 import Array

_Finish = Callable[[Array, list[UncertainPose]], TeamPose | TeamFrameStatus]
_ORIGIN = np.zeros(3)
_CERTAIN = np.zeros((3, 3))
_ROUNDING_S = 1e-3
_LOSSES = {
    ReasonCode.OWN_ODOMETRY_LATE: TeamFrameStatus.OWN_ODOMETRY_LATE,
}


def has_surveyed_world(configuration: Configuration) -> bool:
    """Return whether enough beacons have known positions to fix the world frame."""
    return has_surveyed_beacons(vars(configuration))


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
        """The time of the earliest fix or known initial pose, in seconds."""
        self.fixed_since = inf
        """That of the earliest fix."""
        self._has_missed_fixes = False
        """Whether only a peer's announced pose has shown the world frame. Its timestamp may be on another clock."""
        self._is_live = False
        self._announced: dict[str, dict[int, list[FramePose]]] = {}
        self._origins: dict[SegmentKey, tuple[int, Array]] = {}
        """The reference's odometry pose at a keyframe, which replaces the odometry that the store has dropped."""
        self._old_starts: defaultdict[str, set[float]] = defaultdict(set)
        self._carried: tuple[ref[TeamNow], tuple[SegmentKey, float], _Carrier | None] | None = None
        """The last carrier with its update, which all robots that share a team ask for in turn."""

    def add_world_pose(self, stamp: float, *, is_fix: bool) -> None:
        """Note a fix or a known initial pose at ``stamp`` seconds, from which on the team frame is the world's."""
        self.world_since = min(self.world_since, stamp)
        if is_fix:
            self.fixed_since = min(self.fixed_since, stamp)

    def add_bundle(self, announced: FramePose | None) -> None:
        """Note a bundle of a live robot, with the pose that it announces, if any.

        Live robots have each received the odometry from a different time on, so only announced poses count from now on.
        """
        self._is_live = True
        self._carried = None
        if announced is None:
            return
        if announced.covariance is not None and self.world_since == inf:
            self.world_since = announced.stamp
            self._has_missed_fixes = True
        epochs = self._announced.setdefault(announced.robot, {})
        known = epochs.setdefault(announced.epoch, [])
        if announced not in known:
            insort(known, announced, key=attrgetter("stamp"))
            del known[: -OUTPUT.kept_frame_poses]
        if len(epochs) > OUTPUT.kept_frame_poses:
            del epochs[next(iter(epochs))]

    def forget(self, view: MeasurementView, before: float) -> None:
        """Keep what the frame needs of the odometry before this time in seconds, which the store is about to drop."""
        reference = self.reference(view)
        origins = {}
        for robot, trajectory in view.trajectories.items():
            for segment in trajectory.segments:
                self._old_starts[robot].update(stamp for stamp in _starts_of(segment) if stamp <= before)
                if robot == reference and not self._is_live:
                    first, pose = self._origin(segment)
                    last = max(min(floor(before * KEYFRAMES_PER_SECOND), segment.core.last), first)
                    origins[segment.key] = last, _drive(segment, first, last, pose)
        self._origins = origins

    def locate(
        self, view: MeasurementView, team: TeamNow, estimate: Estimate, testimony: Testimony
    ) -> Callable[[], TeamPose | TeamFrameStatus] | TeamFrameStatus:
        """Return a function that gives the ego's pose in the team frame, or else the reason why it has none.

        The function does not read ``view``.
        """
        ego = estimate.robot
        now = estimate.stamp
        limits = view.configuration.status
        own = current_segment(view, ego, now)
        reference = self.reference(view)
        is_world = self.is_world(view, now)
        if own is None:
            return TeamFrameStatus.OWN_ODOMETRY_LATE
        if not is_world and reference is None:
            return TeamFrameStatus.NO_REFERENCE
        frame = WORLD if is_world else f"{reference}/odom"
        jumps = self.count_jumps(view, team, estimate)
        finish = partial(compose_team_pose, frame, jumps, limits)
        if not is_world and reference == ego:
            if (carrier := self.carrier(view, team, own, now)) is None:
                return TeamFrameStatus.NO_REFERENCE
            return partial(
                finish, carrier.pose, [UncertainPose(_ORIGIN, own.core.prediction_covariance(now, view.motion))]
            )
        if withheld := WITHHOLDINGS.get(testimony.status):
            return withheld.team_frame_status
        has_any_origin = self.fixed_since <= now or view.configuration.site_map is not None
        if is_world and WORLD in estimate and has_any_origin:
            return partial(find_site_pose, estimate[WORLD], jumps, limits)
        if is_world and WORLD in estimate:
            return partial(_through, finish, _Carrier(_ORIGIN, _CERTAIN, _CERTAIN), estimate[WORLD])
        return self._locate_through_peer(view, team, estimate, own, finish)

    def _locate_through_peer(
        self, view: MeasurementView, team: TeamNow, estimate: Estimate, own: Segment, finish: _Finish
    ) -> Callable[[], TeamPose | TeamFrameStatus] | TeamFrameStatus:
        """Return the result of ``locate`` for an ego that needs the reference, or a peer's announced world pose."""
        now = estimate.stamp
        status = TeamFrameStatus.NO_REFERENCE
        for name in sorted(self._announced) if self.is_world(view, now) else [str(self.reference(view))]:
            segment = current_segment(view, name, now)
            # Ranges correct the prediction of missing odometry, so that prediction would not cancel.
            if segment is None or is_missing(segment, now):
                continue
            if name not in located_by_odometry(estimate):
                status = TeamFrameStatus.OWN_ODOMETRY_LATE if is_missing(own, now) else TeamFrameStatus.NOT_LOCATED
            elif carrier := self.carrier(view, team, segment, now):
                return partial(_through, finish, carrier, estimate[name])
        return status

    def is_world(self, view: MeasurementView, now: float) -> bool:
        """Return whether the team frame is the world frame at ``now`` seconds."""
        return self.world_since <= now or self._has_missed_fixes or has_surveyed_world(view.configuration)

    def reference(self, view: MeasurementView) -> str | None:
        """Return the configured reference robot, or else the first by name. In a live team, only it announces poses."""
        names = self._announced if self._is_live else self.robots | view.driven.keys()
        return view.configuration.reference or min(names, default=None)

    def _origin(self, segment: Segment) -> tuple[int, Array]:
        return self._origins.get(segment.key) or (segment.core.first, _ORIGIN)

    def carrier(self, view: MeasurementView, team: TeamNow, segment: Segment, now: float) -> _Carrier | None:
        """Return a robot's pose in the team frame at ``now`` seconds by its odometry, or None if it has no origin."""
        if self._carried is None or self._carried[0]() is not team or self._carried[1] != (segment.key, now):
            self._carried = ref(team), (segment.key, now), self._find_carrier(view, team, segment, now)
        return self._carried[2]

    def _find_carrier(self, view: MeasurementView, team: TeamNow, segment: Segment, now: float) -> _Carrier | None:
        core = segment.core
        known = list(self._announced_on(view, team, segment, now))[-2:]
        if self._is_live and not known:
            return None
        first, start = (known[-1].keyframe, known[-1].pose) if known else self._origin(segment)
        newest = max(core.newest(now), first)
        pose = _core.propagate([core], now, view.motion, _drive(segment, first, newest, start)[None], _CERTAIN)[0][0]
        error = _odometry_error(team, segment, now)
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
        return _Carrier(pose, tangent, cancelling_noise(view, team, segment, now))

    def _announced_on(self, view: MeasurementView, team: TeamNow, segment: Segment, now: float) -> Iterator[_Known]:
        """Yield the newest two announced poses within the odometry that a segment has at ``now``, the older first."""
        core = segment.core
        robot = segment.key.robot
        since = max(core.begin, core.first / KEYFRAMES_PER_SECOND)
        until = core.covered_until(now)
        offset = team.clocks[robot].offset if robot in team.clocks else 0.0
        usable = []
        for each in self._announced.get(robot, {}).get(segment.key.epoch, ()):
            # The store shifts odometry by the configured lag, whereas a world pose is that of the robot itself.
            stamp = each.stamp + offset + (view.configuration.motion.lag if each.covariance is None else 0.0)
            is_of_frame = (each.covariance is not None) == self.is_world(view, now)
            # A peer announces poses in a discarded world until it has received the reason too.
            is_discarded = each.covariance is not None and stamp <= team.world.replaced_at + LATE
            if is_of_frame and not is_discarded and since - _ROUNDING_S <= stamp <= until + _ROUNDING_S:
                usable.append((min(max(stamp, since), until), each))
        for stamp, each in usable[-2:]:
            yield _Known(stamp, np.array([each.x, each.y, each.theta]), each.covariance, *core.locate(stamp))

    def count_jumps(self, view: MeasurementView, team: TeamNow, estimate: Estimate) -> int:
        """Count the restarts of the frame, its changes to another one, and the ego's relocalizations in it."""
        ego = estimate.robot
        now = estimate.stamp
        driven = view.driven
        reference = self.reference(view)
        relocalizations = partial(count_relocalizations, team.jumps, ego)

        def runs(robot: str) -> int:
            segments = view.trajectories[robot].segments if robot in view.trajectories else ()
            return sum(stamp <= now for stamp in self._old_starts[robot].union(*map(_starts_of, segments)))

        frames = []
        was_first = reference is not None and reference in driven and driven[reference][0] < self.world_since
        if reference is not None and was_first and not has_surveyed_world(view.configuration):
            frames = [reference]
            if view.configuration.reference is None and (self._is_live or not self.robots):
                earlier = (name for name in driven if driven[name][0] < driven[reference][0])
                frames += [name for name in earlier if name in self._announced or not self._is_live]
        count = sum(map(runs, frames))
        if not self.is_world(view, now):
            return max(count + sum(map(relocalizations, frames)) - 1, 0)
        return count + relocalizations(WORLD) + (0 if WORLD in estimate else sum(map(relocalizations, estimate)))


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


def current_segment(view: MeasurementView, robot: str, now: float) -> Segment | None:
    """Return a robot's trajectory segment at ``now`` seconds, unless its odometry has timed out."""
    return view.segment_at(robot, now, view.configuration.status.age)


def _starts_of(segment: Segment) -> list[float]:
    """Return the times in seconds at which a segment's odometry began, or resumed after its robot was switched off."""
    return [segment.key.begin, *segment.core.restarts]


def _drive(segment: Segment, first: int, last: int, pose: Array) -> Array:
    """Return the pose (3,) at keyframe ``last``, from that at ``first`` and the odometry without online calibration."""
    return _core.chain(pose, _core.odometry([segment.core], [first], [last])[0])[-1] if first < last else pose


def _matrix(upper: Covariance) -> Array:
    return np.array(upper)[[[0, 1, 2], [1, 3, 4], [2, 4, 5]]]


def count_relocalizations(jumps: Mapping[tuple[str, str], int], a: str, b: str) -> int:
    """Return the counter of a pair of robots, whose names may be in either order."""
    return jumps.get((min(a, b), max(a, b)), 0)


def _odometry_error(team: TeamNow, segment: Segment, now: float) -> float:
    """Return the share by which a robot's reported motion may differ from its estimated motion."""
    turn = "gyro_scale" if segment.core.uses_gyro(now) else "turn_scale"
    scales = (abs(team.parameters.value(name, segment.key.robot)) for name in ("speed_scale", turn))
    return max(TRACKING.least_odometry_error, *scales)


def cancelling_noise(view: MeasurementView, team: TeamNow, segment: Segment, now: float) -> Array:
    """Return the noise (3, 3) of a robot's predicted motion that is in both its relative pose and its odometry pose."""
    lag = max(team.parameters.value("lag", segment.key.robot), 0.0)
    share = 1.0 - min(_odometry_error(team, segment, now), 1.0) ** 2
    return share * segment.core.prediction_covariance(now - lag, view.motion)


def step_from(seen: PeerEstimate, cancelling: Array) -> UncertainPose:
    """Return the step from a located peer to the ego, without the part ``cancelling`` (3, 3) of its covariance."""
    assert seen.pose is not None
    assert seen.tangent_covariance is not None
    tangent = seen.tangent_covariance - cancelling
    if cancelling.any() and not np.linalg.eigvalsh(tangent)[0] > 0.0:  # A capped covariance lacks some of that noise.
        tangent = seen.tangent_covariance
    return UncertainPose(seen.pose, tangent).inverted()


def _through(finish: _Finish, carrier: _Carrier, seen: PeerEstimate) -> TeamPose | TeamFrameStatus:
    """Return the ego's pose in the team frame from its estimate ``seen`` of a robot, or the world, that has one."""
    if seen.status not in (Status.TRACKED, Status.POSITION):
        return _LOSSES.get(seen.reason_code, TeamFrameStatus.NOT_LOCATED)
    uncertain_start = [UncertainPose(_ORIGIN, carrier.tangent)] if np.abs(carrier.tangent).max() > 1e-12 else []
    return finish(carrier.pose, [*uncertain_start, step_from(seen, carrier.predicted)])


def find_site_pose(world: PeerEstimate, jumps: int, limits: StatusLimits) -> TeamPose | TeamFrameStatus:
    """Return the ego's pose in the frame of fixes or of a map. Its origin may be anywhere, so no distance counts."""
    if world.status is Status.UNOBSERVABLE and world.reason_code is not ReasonCode.POSITION_UNCERTAIN:
        return _LOSSES.get(world.reason_code, TeamFrameStatus.NOT_LOCATED)
    pose, tangent = step_from(world, _CERTAIN)
    if not is_tracked(_ORIGIN, tangent, limits):
        return _LOSSES.get(world.reason_code, TeamFrameStatus.UNCERTAIN)
    return TeamPose(WORLD, pose, rotate_covariance(pose[2], tangent), tangent, jumps)


def located_by_odometry(estimate: Estimate) -> set[str]:
    """Return the located peers, without the tags. A tag has no heading, so it cannot pass on a frame."""
    located = (Status.TRACKED, Status.POSITION)
    peers = estimate.peers.items()
    return {name for name, peer in peers if peer.status in located and peer.reason_code is not ReasonCode.TAG}


def compose_team_pose(
    frame: str,
    jumps: int,
    limits: StatusLimits | None,
    start: Array,
    steps: list[UncertainPose],
    robot: str | None = None,
) -> TeamPose | TeamFrameStatus:
    """Compose uncertain steps from an exact pose (3,) in the team frame, unless the result exceeds ``limits``.

    ``robot`` is the one that propagates the frame, if any.
    """
    pose, covariance, tangent = compose_steps(steps)
    if limits is not None and not is_tracked(pose, covariance, limits):
        return TeamFrameStatus.UNCERTAIN
    return TeamPose(frame, se2.compose(start, pose), rotate_covariance(start[2], covariance), tangent, jumps, robot)
