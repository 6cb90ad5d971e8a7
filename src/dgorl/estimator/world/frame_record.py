"""The record of the world frame, and of the trust in each robot's fixes."""

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from math import inf

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.integrity.event_codes import SourceEvidence, SourceState
from dgorl.estimator.integrity.record import PoseRecords
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import Source
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.walls.path import CheckedPath
from dgorl.measurements import Fix


@dataclass(frozen=True)
class WorldFrame:
    """The record of the world frame. Times are in seconds."""

    distrusted: Mapping[str, float] = field(default_factory=dict)
    """Since when the fixes of some robots are known to be wrong. They merge no robots, and win no dispute alone."""
    disputed: frozenset[str] = frozenset()
    """The other robots whose fixes are rejected, although nothing shows which side is wrong."""
    replaced_at: float = -inf
    """When any world pose was last given up or replaced."""
    ignored_poses: Mapping[str, float] = field(default_factory=dict)
    """The timestamp of each robot's last pose from an operator, if that has had no effect."""
    records: PoseRecords = field(default_factory=PoseRecords)
    """The evidence on each robot's world pose."""
    paths: Mapping[SegmentKey, CheckedPath] = field(default_factory=dict)
    """What the test against the walls remembers about each robot."""
    fused_poses: tuple[tuple[SegmentKey, Fix], ...] = ()
    """The poses from an operator that have agreed with the estimate since the previous checkpoint."""
    relocated: frozenset[SegmentKey] = frozenset()
    """The segments whose world pose an operator or a correction has replaced since then."""
    moved_by: tuple[str, ...] = ()
    """If the world frame has been given up since then, the robots whose fixes show another one."""

    def begin_interval(self) -> WorldFrame:
        """Return the record of a checkpoint without the events that led up to it."""
        if not (self.fused_poses or self.relocated or self.moved_by):
            return self
        return replace(self, fused_poses=(), relocated=frozenset(), moved_by=())

    def conclude(self, now: float) -> WorldFrame:
        """Return the record of a checkpoint or an update, in which the relocations have outdated the earlier world."""
        if not self.relocated:
            return self
        trusted = self.trusting((key.robot for key in self.relocated), SourceEvidence.WORLD_MOVED)
        return replace(trusted, replaced_at=now)

    def relocating(self, keys: Set[SegmentKey]) -> WorldFrame:
        """Return the record in which these segments have given up their world poses for new ones."""
        return replace(self, relocated=self.relocated | keys)

    def trusting(self, robots: Iterable[str], cause: SourceEvidence) -> WorldFrame:
        """Return the record in which the fixes of these robots are trusted."""
        changed = {robot for robot in robots if robot in self.distrusted or robot in self.disputed}
        for robot in sorted(changed):
            report(EventKind.SOURCE, [robot], cause, SourceState.TRUSTED)
        distrusted = {robot: since for robot, since in self.distrusted.items() if robot not in changed}
        return replace(self, distrusted=distrusted, disputed=self.disputed - changed)

    def distrusting(self, robots: Iterable[str], since: float, /, **numbers: float) -> WorldFrame:
        """Return the record in which the fixes of these robots are distrusted, from ``since`` seconds at the latest."""
        changed = {robot: since for robot in robots if robot not in self.distrusted}
        for robot in changed:
            report(EventKind.SOURCE, [robot], SourceEvidence.OUTVOTED, SourceState.DISTRUSTED, **numbers)
        return replace(self, distrusted={**self.distrusted, **changed}, disputed=self.disputed.difference(changed))

    def disputing(self, sources: Iterable[Source], rejected: Set[str], /, **numbers: float) -> WorldFrame:
        """Return the record in which these sources are disputed. A dispute ends once its robot is not ``rejected``."""
        rest = self.trusting(self.disputed - rejected, SourceEvidence.SETTLED)
        known = rest.disputed.union(rest.distrusted)
        new = {each.key.robot: each.wrong_s for each in sources if each.key.robot not in known}
        for robot, wrong_s in new.items():
            report(
                EventKind.SOURCE, [robot], SourceEvidence.CONTESTED, SourceState.DISPUTED, lasted_s=wrong_s, **numbers
            )
        return replace(rest, disputed=rest.disputed.union(new))


def find_track_of(tracks: Iterable[Track], key: SegmentKey) -> Track | None:
    """Return the track of a segment, or that of the world frame for its key."""
    return next((track for track in tracks if key in track.paths), None)


def select_in_world(tracks: Sequence[Track]) -> set[SegmentKey]:
    """Return the segments that are tracked in the world frame."""
    return {key for track in tracks if track.component.has_world for key in track.component.segments}
