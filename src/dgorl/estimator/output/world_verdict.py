"""The verdict on a robot's world pose. Every output that says whether that pose may be driven on reads it."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from math import sqrt
from typing import NamedTuple

from dgorl._core import rotate_covariance
from dgorl.estimate import (
    Estimate,
    PeerEstimate,
    ReasonCode,
    TeamFrameStatus,
    TeamPose,
    Witness,
    WorldCandidate,
    WorldStatus,
    WorldVerdict,
)
from dgorl.estimator.events import Event, EventKind
from dgorl.estimator.integrity.record import PoseRecord, Stance
from dgorl.estimator.integrity.verdicts import judge, list_objections
from dgorl.estimator.integrity.witnesses import TrackerTests, hear_tracker
from dgorl.estimator.output.chain import UncertainPose
from dgorl.estimator.output.reasons import (
    CAUSED_BY_MISSING_ODOMETRY,
    describe_candidates,
    explain_map_alone,
    explain_world_status,
)
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.output.unexplained_ranges import has_unexplained_ranges
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import defer
from dgorl.se2 import Array

_WITHOUT_POSE = (WorldStatus.NO_POSE, WorldStatus.INCONSISTENT)


class Withholding(NamedTuple):
    """What the team pose and the peer ``world`` report while the verdict stops a robot."""

    team_frame_status: TeamFrameStatus
    reason_code: ReasonCode


WITHHOLDINGS: Mapping[WorldStatus, Withholding] = {
    WorldStatus.INCONSISTENT: Withholding(TeamFrameStatus.INCONSISTENT, ReasonCode.INCONSISTENT),
    WorldStatus.FIX_DISPUTED: Withholding(TeamFrameStatus.FIX_DISPUTED, ReasonCode.FIX_DISPUTED),
    WorldStatus.POSE_DISPUTED: Withholding(TeamFrameStatus.POSE_DISPUTED, ReasonCode.POSE_DISPUTED),
    WorldStatus.MAP_DISPUTED: Withholding(TeamFrameStatus.MAP_DISPUTED, ReasonCode.MAP_DISPUTED),
    WorldStatus.UNCONFIRMED: Withholding(TeamFrameStatus.NOT_LOCATED, ReasonCode.FIX_UNCONFIRMED),
    WorldStatus.NO_POSE: Withholding(TeamFrameStatus.NOT_LOCATED, ReasonCode.MAP_DISPUTED),
}


class Testimony(NamedTuple):
    """The ``status`` of the world pose of a ``robot`` by its ``record``, apart from its covariance."""

    status: WorldStatus
    robot: str
    record: PoseRecord = PoseRecord()
    is_odometry_missing: bool = False

    @property
    def culprit(self) -> str:
        """The robot whose fixes or pose have to be checked."""
        named = (robot for each in self.record.findings for robot in each.culprits)
        return next(named, self.robot) if self.status is WorldStatus.FIX_DISPUTED else self.robot


def hear_witnesses(view: MeasurementView, team: TeamNow, robot: str, key: SegmentKey | None, now: float) -> Testimony:
    """Return the testimony on the world pose of a robot's segment at ``now`` seconds."""
    if key is None:
        return Testimony(WorldStatus.NO_POSE, robot)
    unverified = {each for state in team.merged for each in state.unverified}
    tests = TrackerTests(now, team.fix_tests, team.suspects | team.excluded, unverified)
    record = hear_tracker(team.world.records, key, tests)
    if view.given.site_map is not None and has_unexplained_ranges(view, team, key, record, now):
        record = hear_tracker(team.world.records, key, tests._replace(inconsistent={key}))
    return Testimony(judge(record), robot, record)


def conclude_verdict(
    testimony: Testimony,
    team_pose: TeamPose | None,
    world: PeerEstimate | None,
    jumps: int,
    find_candidates: Callable[[], tuple[WorldCandidate, ...]] = tuple,
) -> WorldVerdict:
    """Return the verdict on a robot's world pose, given its team pose and its estimate of the ``world``, if any."""
    pose = _find_best_pose(team_pose, world, jumps)
    status = testimony.status
    if pose is None and status is not WorldStatus.INCONSISTENT:
        status = WorldStatus.NO_POSE
    elif pose is not None and status is WorldStatus.USABLE and not has_heading(pose.covariance):
        status = WorldStatus.NO_HEADING
    is_odometry_to_blame = testimony.is_odometry_missing and status in CAUSED_BY_MISSING_ODOMETRY
    texts = explain_world_status(status, testimony.culprit, is_odometry_missing=is_odometry_to_blame)
    objections = list_objections(testimony.record)
    if status in _WITHOUT_POSE:
        verdict = WorldVerdict(status, None, jumps, {}, objections, *texts)
        if status is WorldStatus.NO_POSE and not is_odometry_to_blame:
            return _add_candidates(verdict, find_candidates)
        return defer(verdict, candidates=find_candidates)
    supporting = (each for each in testimony.record.findings if each.stance is Stance.SUPPORTS)
    support = {each.witness: each.stamp for each in supporting if each.witness not in objections}
    return WorldVerdict(status, pose, jumps, support, objections, *texts)


def verdict_without_frame(robot: str, find_candidates: Callable[[], tuple[WorldCandidate, ...]]) -> WorldVerdict:
    """Return the verdict on a robot whose team has a site map, but no world frame."""
    verdict = WorldVerdict(WorldStatus.NO_POSE, None, 0, {}, (), *explain_map_alone(robot), has_world_frame=False)
    return _add_candidates(verdict, find_candidates)


def _add_candidates(verdict: WorldVerdict, find: Callable[[], tuple[WorldCandidate, ...]]) -> WorldVerdict:
    candidates = cache(find)
    reason = verdict.reason
    return defer(verdict, candidates=candidates, reason=lambda: reason + describe_candidates(candidates()))


def verdict_without_pose(status: WorldStatus, robot: str, jumps: int) -> WorldVerdict:
    """Return the verdict on a robot that has no world pose."""
    return WorldVerdict(status, None, jumps, {}, (), *explain_world_status(status, robot))


def _find_best_pose(team_pose: TeamPose | None, world: PeerEstimate | None, jumps: int) -> TeamPose | None:
    if team_pose is not None and team_pose.frame == WORLD:
        return team_pose
    if world is None or world.pose is None or world.tangent_covariance is None:
        return None
    pose, tangent = UncertainPose(world.pose, world.tangent_covariance).inverted()
    return TeamPose(WORLD, pose, rotate_covariance(pose[2], tangent), tangent, jumps)


def has_heading(covariance: Array) -> bool:
    """Return whether a robot can set off with the heading of a pose that has this covariance (3, 3)."""
    return sqrt(abs(covariance[2, 2])) <= OUTPUT.drivable_heading_sigma_rad


class VerdictChanges:
    """Turns each change of the verdicts in successive estimates into an event."""

    def __init__(self) -> None:
        self._last: dict[str, tuple[WorldStatus, tuple[Witness, ...], int | None]] = {}

    def among(self, estimates: Iterable[Estimate]) -> Iterator[Event]:
        """Yield the changes since the last call. A robot begins without a pose."""
        for estimate in estimates:
            if (verdict := estimate.world_verdict) is None:
                continue
            state = verdict.status, verdict.objections, None if verdict.pose is None else verdict.jumps
            if state != self._last.get(estimate.robot, (WorldStatus.NO_POSE, (), None)):
                witness = next(iter(verdict.objections), None)
                numbers = (("jumps", float(verdict.jumps)),)
                yield Event(estimate.stamp, EventKind.VERDICT, (estimate.robot,), verdict.status, witness, numbers)
            self._last[estimate.robot] = state
