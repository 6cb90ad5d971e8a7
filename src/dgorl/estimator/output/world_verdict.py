"""The verdict on a robot's world pose. Every output that says whether that pose may be driven on reads it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from math import inf, sqrt
from types import MappingProxyType
from typing import NamedTuple

from dgorl._core import rotate_covariance
from dgorl.estimate import (
    Estimate,
    PeerEstimate,
    ReasonCode,
    TeamPose,
    Witness,
    WorldCandidate,
    WorldStatus,
    WorldVerdict,
)
from dgorl.estimator.events import Event, EventKind
from dgorl.estimator.output.chain import Step
from dgorl.estimator.output.reasons import CAUSED_BY_MISSING_ODOMETRY, Reason, because, explain_world_status
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import LinkSupport
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import defer
from dgorl.se2 import Array
from dgorl.sensing.faults import FIX

_REASONS = {
    WorldStatus.FIX_DISPUTED: ReasonCode.FIX_DISPUTED,
    WorldStatus.POSE_DISPUTED: ReasonCode.POSE_DISPUTED,
}
_WITHOUT_POSE = (WorldStatus.NO_POSE, WorldStatus.INCONSISTENT)


class Testimony(NamedTuple):
    """What speaks for and against a world pose, apart from its covariance."""

    status: WorldStatus
    culprit: str
    """The robot whose fixes or pose have to be checked."""
    support: Mapping[Witness, float] = MappingProxyType({})
    objections: tuple[Witness, ...] = ()
    is_odometry_missing: bool = False

    @property
    def reason(self) -> Reason | None:
        """Why the world frame counts as not located, if it is disputed."""
        code = _REASONS.get(self.status)
        return None if code is None else because(code, robot=self.culprit)


def hear_witnesses(team: TeamNow, robot: str, key: SegmentKey | None, now: float) -> Testimony:
    """Return the testimony on the world pose of a robot's segment at ``now`` seconds. The gravest objection decides."""
    if key is None:
        return Testimony(WorldStatus.NO_POSE, robot)
    tests = team.fix_tests
    links = tests.links.get(key, LinkSupport())
    pose = team.world.operator_poses.get(key)
    ranges = Witness.ANCHORS if tests.is_surveyed else Witness.PEERS
    walls = team.world.walls.get(key)
    is_awaited = any(key in state.unconfirmed for state in team.merged)
    has_wrong_fixes = any(fault.sensor == FIX and fault.robot == robot for fault in team.faults)
    if key in tests.vouched_for:  # An operator's word counts, unless the ranges object to it.
        is_doubted = links.object_at(now) and not (pose is not None and pose.is_repeated)
    else:  # Without any link, nothing will ever be known beyond the saved pose.
        is_doubted = links.is_measured_at(now)
    objections = [
        (key in team.suspects or key in team.excluded, WorldStatus.INCONSISTENT, ranges),
        (tests.disputes(key), WorldStatus.FIX_DISPUTED, Witness.FIXES),
        (pose is not None and pose.is_disputed, WorldStatus.POSE_DISPUTED, Witness.OPERATOR),
        (key in team.world.off_map, WorldStatus.MAP_DISPUTED, Witness.WALLS),
        (is_awaited and is_doubted, WorldStatus.UNCONFIRMED, ranges if links.object_at(now) else None),
        (has_wrong_fixes or key in tests.rejected, WorldStatus.USABLE, Witness.FIXES),
        (walls is not None and walls.is_doubted, WorldStatus.USABLE, Witness.WALLS),
    ]
    status = next((status for applies, status, _ in objections if applies), WorldStatus.USABLE)
    witnesses = dict.fromkeys(witness for applies, _, witness in objections if applies and witness is not None)
    culprit = tests.objecting[0].key if status is WorldStatus.FIX_DISPUTED and tests.is_world_disputed else key
    return Testimony(status, culprit.robot, _find_support(team, key, links), tuple(witnesses))


def _find_support(team: TeamNow, key: SegmentKey, links: LinkSupport) -> dict[Witness, float]:
    pose = team.world.operator_poses.get(key)
    walls = team.world.walls.get(key)
    stamps = {
        Witness.FIXES: max((each.stamp for each in team.fix_tests.accepted if each.key == key), default=-inf),
        Witness.OPERATOR: pose.fix.stamp if pose is not None and not pose.is_disputed else -inf,
        Witness.ANCHORS: links.anchor_at,
        Witness.PEERS: links.peer_at,
        Witness.WALLS: walls.confirmed_at if walls is not None and walls.is_confirmed else -inf,
    }
    return {witness: stamp for witness, stamp in stamps.items() if stamp > -inf}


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
    if status in _WITHOUT_POSE:
        return defer(WorldVerdict(status, None, jumps, {}, testimony.objections, *texts), candidates=find_candidates)
    return WorldVerdict(status, pose, jumps, dict(testimony.support), testimony.objections, *texts)


def verdict_without_pose(status: WorldStatus, robot: str, jumps: int) -> WorldVerdict:
    """Return the verdict on a robot that has no world pose."""
    return WorldVerdict(status, None, jumps, {}, (), *explain_world_status(status, robot))


def _find_best_pose(team_pose: TeamPose | None, world: PeerEstimate | None, jumps: int) -> TeamPose | None:
    if team_pose is not None and team_pose.frame == WORLD:
        return team_pose
    if world is None or world.pose is None or world.tangent_covariance is None:
        return None
    pose, tangent = Step(world.pose, world.tangent_covariance).inverted()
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
