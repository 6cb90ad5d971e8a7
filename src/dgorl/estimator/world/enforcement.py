"""Applies the rows of the table of verdicts. Nothing else takes a world pose away, or distrusts a source."""

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import replace
from typing import NamedTuple

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.integrity.event_codes import Scope, SourceEvidence
from dgorl.estimator.integrity.life_cycle.losses import Poses, UrgentEvidence, remove_poses, without_members
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.integrity.record import PoseFinding, PoseRecord
from dgorl.estimator.integrity.verdicts import TABLE, Row
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.frame_record import WorldFrame, find_track_of, select_in_world


class WorldPoses(NamedTuple):
    """The ``tracks`` and the ``coasting`` ones, which hold all world poses, and the record of their frame."""

    tracks: Sequence[Track]
    coasting: Sequence[Track] = ()
    world: WorldFrame = WorldFrame()
    removed: tuple[tuple[Evidence, Set[SegmentKey]], ...] = ()
    """The robots whose poses were wrong, which the life cycle still has to learn."""


def enforce(poses: WorldPoses, records: Mapping[SegmentKey, PoseRecord], step: Step, /, **numbers: float) -> WorldPoses:
    """Return what remains once each row has given up its scope. The ``numbers`` of the test go into the events."""
    for row in (row for row in TABLE if row.scope is not None):
        patience = step.view.given.fix_patience if row.is_patient else 0.0
        found = {key: record.gravest(*row.witnesses) for key, record in records.items() if row.applies_to(record)}
        due = {key: finding for key, finding in found.items() if finding.lasted_s >= patience}
        if not due:
            continue
        if row.scope is Scope.SOURCE:
            poses = poses._replace(world=_distrust(poses.world, due, numbers))
            continue
        waited = {"lasted_s": max(each.lasted_s for each in due.values()), "needed_s": patience}
        reported = {**waited, **numbers} if row.is_patient else numbers
        rest = _give_up(poses, row, due, step.now, reported)
        if row.cause is not None:
            lost = select_in_world(poses.tracks) - select_in_world(rest.tracks)
            report(EventKind.WORLD, lost, row.cause, row.scope, **reported)
        poses = rest
    return poses


def _distrust(
    world: WorldFrame, findings: Mapping[SegmentKey, PoseFinding], numbers: Mapping[str, float]
) -> WorldFrame:
    for key, each in findings.items():
        world = world.distrusting([key.robot], each.stamp, lasted_s=each.lasted_s, **numbers)
    return world


def _give_up(
    poses: WorldPoses, row: Row, findings: Mapping[SegmentKey, PoseFinding], now: float, numbers: Mapping[str, float]
) -> WorldPoses:
    keys = set(findings)
    if row.scope is Scope.TRACKED:
        return poses._replace(tracks=_without_world(poses.tracks))
    if row.scope is Scope.EVERYBODY:
        return _give_up_frame(poses, findings.values(), now)
    if row.scope is Scope.COMPONENT:
        return _give_up_component(poses, keys)
    assert row.evidence is not None
    located = {key for key in keys if find_track_of([*poses.tracks, *poses.coasting], key)}
    rest = remove_poses(Poses(poses.tracks, poses.coasting), located, row.evidence, **numbers)
    if isinstance(row.evidence, UrgentEvidence):
        return WorldPoses(*rest, poses.world.relocating(keys), poses.removed)
    # A known or an announced pose would bring a refuted one back.
    return WorldPoses(*rest, replace(poses.world, replaced_at=now), (*poses.removed, (row.evidence, keys)))


def _give_up_component(poses: WorldPoses, keys: Set[SegmentKey]) -> WorldPoses:
    (track,) = (each for each in poses.tracks if not keys.isdisjoint(each.paths))
    moved = set(track.component.segments)
    poses = poses._replace(world=poses.world.relocating(moved))
    if track.component.has_world:
        return poses._replace(tracks=_without_world(poses.tracks), coasting=_without_world(poses.coasting))
    return poses._replace(coasting=without_members(poses.coasting, moved))


def _give_up_frame(poses: WorldPoses, findings: Iterable[PoseFinding], now: float) -> WorldPoses:
    """The sources that have supported the old frame are distrusted, and the others give the next one."""
    track = find_track_of(poses.tracks, WORLD_KEY)
    if track is None:
        return poses
    judged_earlier = (robot for robot, since in poses.world.distrusted.items() if since < now)
    world = poses.world.trusting([*judged_earlier, *poses.world.disputed], SourceEvidence.WORLD_MOVED)
    world = world.distrusting((each.key.robot for each in track.fix_tests.accepted), now)
    culprits = {robot for each in findings for robot in each.culprits}
    world = replace(world, replaced_at=now, moved_by=tuple(sorted(culprits)))
    return WorldPoses(_without_world(poses.tracks), _without_world(poses.coasting), world, poses.removed)


def _without_world(tracks: Iterable[Track]) -> tuple[Track, ...]:
    relative = (track.without_world() if track.component.has_world else track for track in tracks)
    return tuple(filter(None, relative))
