"""Owns the world frame: what is recorded about it, and which world poses each piece of evidence costs.

``fixes`` and the ``pipeline.steps`` only report evidence. New world poses come through ``tracking.initiation``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from math import inf
from typing import NamedTuple

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.integrity.life_cycle.losses import Poses, UrgentEvidence, remove_poses, without_members
from dgorl.estimator.integrity.life_cycle.sources import SourceEvidence, Sources
from dgorl.estimator.integrity.record import PoseRecords
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import FixTests
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.walls.path import CheckedPath
from dgorl.measurements import Fix


class WorldEvidence(Enum):
    """What can speak against world poses.

    A *pose* is an operator's, or a source's correction of its first one. An operator's pose that agrees with the
    estimate is no such evidence, and is fused like any measurement.
    """

    POSE_MOVES_ROBOT = auto()
    """A pose says nothing about the robot's peers."""
    POSE_MOVES_COMPONENT = auto()
    """The ranges tie the peers to the robot that has a pose."""
    DRIFTED = auto()
    """The world poses are too uncertain to be merged with a component that has far better fixes."""
    SOURCES_OBJECT = auto()
    """Most sources have contradicted the world poses for ``fix_patience`` seconds."""
    DOCKS_MISLED = auto()
    """The ranges have contradicted most robots just as they left their docks."""


class Scope(Enum):
    """The robots that lose their world poses."""

    ROBOT = auto()
    """One robot, which leaves its component."""
    COMPONENT = auto()
    """The component of one robot. If that has the world frame, all dead-reckoned poses lose it too."""
    TRACKED = auto()
    """All robots, but their dead-reckoned poses stay."""
    EVERYBODY = auto()


SCOPES: Mapping[WorldEvidence, Scope] = {
    WorldEvidence.POSE_MOVES_ROBOT: Scope.ROBOT,
    WorldEvidence.POSE_MOVES_COMPONENT: Scope.COMPONENT,
    WorldEvidence.DRIFTED: Scope.TRACKED,
    WorldEvidence.SOURCES_OBJECT: Scope.EVERYBODY,
    WorldEvidence.DOCKS_MISLED: Scope.EVERYBODY,
}


@dataclass(frozen=True)
class WorldFrame:
    """The record of the world frame. Times are in seconds."""

    sources: Sources = field(default_factory=Sources)
    """How far the fixes of each robot are trusted."""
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
        sources = self.sources.after(SourceEvidence.WORLD_MOVED, (key.robot for key in self.relocated), now)
        return replace(self, sources=sources, replaced_at=now)

    def after_dispute(self, tests: FixTests, now: float) -> WorldFrame:
        """Return the record after a lost dispute. The sources that supported the old world frame are distrusted."""
        sources = self.sources.after(SourceEvidence.WORLD_MOVED, self.sources.records, now)
        sources = sources.after(SourceEvidence.OUTVOTED, (each.key.robot for each in tests.accepted), now)
        moved_by = tuple(sorted({each.key.robot for each in tests.objecting}))
        return replace(self, sources=sources, replaced_at=now, moved_by=moved_by)


class WorldPoses(NamedTuple):
    """The ``tracks`` and the ``coasting`` ones, which hold all world poses."""

    tracks: Sequence[Track]
    coasting: Sequence[Track] = ()
    relocated: frozenset[SegmentKey] = frozenset()
    """The segments that have given up theirs for a pose."""


def give_up(
    before: WorldPoses, evidence: WorldEvidence, key: SegmentKey | None = None, /, **numbers: float
) -> WorldPoses:
    """Return the tracks without the world poses that some evidence costs. ``key`` is the segment that has a pose."""
    scope = SCOPES[evidence]
    after = _without_poses(before, scope, key)
    lost = select_in_world(before.tracks) - select_in_world(after.tracks)
    report(EventKind.WORLD, lost, evidence, scope, **numbers)
    return after


def _without_poses(before: WorldPoses, scope: Scope, key: SegmentKey | None) -> WorldPoses:
    if scope is Scope.TRACKED:
        return before._replace(tracks=_without_world(before.tracks))
    if scope is Scope.EVERYBODY:
        return before._replace(tracks=_without_world(before.tracks), coasting=_without_world(before.coasting))
    assert key is not None
    own = find_track_of(before.tracks, key)
    if scope is Scope.ROBOT or own is None:
        located = {key} if find_track_of([*before.tracks, *before.coasting], key) else set()
        rest = remove_poses(Poses(before.tracks, before.coasting), located, UrgentEvidence.RELOCATED)
        return WorldPoses(rest.tracks, rest.coasting, before.relocated | {key})
    moved = set(own.component.segments)
    if own.component.has_world:
        return WorldPoses(_without_world(before.tracks), _without_world(before.coasting), before.relocated | moved)
    return WorldPoses(before.tracks, without_members(before.coasting, moved), before.relocated | moved)


def find_track_of(tracks: Iterable[Track], key: SegmentKey) -> Track | None:
    """Return the track of a segment, or that of the world frame for its key."""
    return next((track for track in tracks if key in track.paths), None)


def select_in_world(tracks: Sequence[Track]) -> set[SegmentKey]:
    """Return the segments that are tracked in the world frame."""
    return {key for track in tracks if track.component.has_world for key in track.component.segments}


def _without_world(tracks: Iterable[Track]) -> tuple[Track, ...]:
    relative = (track.without_world() if track.component.has_world else track for track in tracks)
    return tuple(filter(None, relative))
