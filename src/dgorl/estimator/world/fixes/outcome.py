"""What the fixes of each second do to the tracks between two checkpoints, apart from correcting them."""

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from dgorl.errors import Undetermined
from dgorl.estimate import Witness
from dgorl.estimator.events import Event
from dgorl.estimator.integrity.life_cycle.robots import Robots, State
from dgorl.estimator.integrity.record import PoseRecords
from dgorl.estimator.optimization.graph.component import Link, Step
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.initiation.proposals import Initiation, Origin, find_driven, refusing_undetermined
from dgorl.estimator.tracking.track import Run, Track
from dgorl.estimator.world.enforcement import WorldPoses
from dgorl.estimator.world.fixes.alignment import link_to_world
from dgorl.estimator.world.fixes.merging import merge_by_fixes
from dgorl.estimator.world.fixes.operator_poses import (
    Ruling,
    find_operator_pose,
    note_pose,
    note_ruling,
    rule_on_pose,
    settle_dispute,
)
from dgorl.estimator.world.fixes.relocation import find_correction, relocate
from dgorl.estimator.world.frame_record import WorldFrame, find_track_of, select_in_world
from dgorl.measurements import WORLD, Fix

_WITHOUT_EFFECT = (Initiation.DISPUTED, Initiation.DISMISSED)


@dataclass(frozen=True)
class FixOutcome:
    """The ``tracks`` and the ``coasting`` ones after the fixes up to a whole second."""

    tracks: Sequence[Track]
    coasting: Sequence[Track] = ()
    world: WorldFrame = field(default_factory=WorldFrame)
    jumps: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """How often each robot has got a new world pose since the checkpoint, and the jumps within the ended tracks."""
    events: tuple[Event, ...] = ()
    """The decisions of that second alone."""


@dataclass
class _Second:
    """Follows tracks to the whole second of ``step``, and keeps their ``runs``."""

    step: Step
    links: Sequence[Link]
    runs: dict[Track, Run] = field(default_factory=dict)

    def follow(self, track: Track) -> Track:
        if find_driven(self.step.view, track, self.step.now):
            raise Undetermined("the track is about to lose a member")
        if track.stamp == self.step.now:
            return track
        if track not in self.runs:
            self.runs[track] = track.run(self.step.view, self.links, self.step.now)
        return self.runs[track].conclude()

    def fuse(self, track: Track, poses: Mapping[SegmentKey, Fix]) -> Track:
        links = [*self.links, *(link_to_world(fix, key, 0.0) for key, fix in poses.items())]
        self.runs[track] = track.run(self.step.view, links, self.step.now)
        return self.runs[track].conclude()


def apply_fixes(step: Step, before: FixOutcome, links: Sequence[Link], robots: Robots) -> FixOutcome:
    """Return the tracks after the fixes of the second up to the time of ``step`` have relocated and merged robots."""
    view = step.view
    now = step.now
    second = _Second(step, links)
    distrusted = before.world.distrusted
    confirmed = robots.in_state(State.CONFIRMED).keys()
    current = [key for key, each in step.segments.items() if each.core.covered_until(now) >= now]
    with_fixes = [key for key in current if key.robot in view.fixes]
    new = {key: fix for key in with_fixes if (fix := find_operator_pose(step, key))}
    records, rulings = _rule_on_poses(second, before, new, current)

    tracks, fused = _fuse_agreeing(second, before.tracks, rulings)
    found = WorldPoses(tracks, before.coasting)
    effective = set(fused)
    for key in (key for key in with_fixes if key not in fused):
        ruling = rulings.get(key)
        is_replaced = ruling is not None and ruling.initiation not in _WITHOUT_EFFECT
        with refusing_undetermined(Origin.OPERATOR if is_replaced else Origin.FIXES, [key], now):
            if ruling is not None and is_replaced:
                found = relocate(
                    step, found, key, ruling.fix, confirmed, second.follow, spares_peers=ruling.spares_peers
                )
                effective.add(key)
            elif fix := find_correction(step, found.tracks, key, distrusted, second.follow):
                found = relocate(step, found, key, fix, confirmed, second.follow)
                effective.add(key)

    skipped = select_in_world(found.tracks) | robots.excluded
    waiting = [key for key in current if key not in skipped and view.fixes_on(key, now - 1.0, now)]
    tracks = merge_by_fixes(step, found.tracks, waiting, distrusted, second.follow)

    ignored = {**before.world.ignored_poses, **_find_operator_stamps(view, now)}
    for key in (key for key in new if key in effective or rulings[key].initiation is Initiation.DISPUTED):
        ignored.pop(key.robot, None)
    entered = select_in_world(tracks) - select_in_world(before.tracks)
    jumped = entered | found.world.relocated | effective
    world = replace(
        before.world,
        ignored_poses=ignored,
        records=records.updated({key: records[key].without(Witness.WALLS) for key in jumped}),
        fused_poses=(*before.world.fused_poses, *fused.items()),
        relocated=before.world.relocated | found.world.relocated,
    )
    jumps = Counter(before.jumps)
    jumps.update((min(WORLD, key.robot), max(WORLD, key.robot)) for key in jumped)
    for run in (run for track, run in second.runs.items() if track not in tracks):
        jumps.update(run.jumps)
    return FixOutcome(tracks, found.coasting, world, jumps)


def _rule_on_poses(
    second: _Second, before: FixOutcome, new: Mapping[SegmentKey, Fix], current: Sequence[SegmentKey]
) -> tuple[PoseRecords, dict[SegmentKey, Ruling]]:
    """Return the records with the ``new`` poses of an operator, and the rulings on these and on the disputed ones."""
    step = second.step
    records = before.world.records
    waiting = [key for key in current if key not in new and records[key].is_doubted_by(Witness.OPERATOR)]
    if not new and not waiting:
        return records, {}
    records = records.updated({key: note_pose(records[key], fix) for key, fix in new.items()})
    started = find_track_of(before.tracks, WORLD_KEY)
    world = None
    with suppress(Undetermined):  # The poses then replace the estimate, which reports a further failure.
        world = started and second.follow(started)
    located = set() if world is None else world.paths.keys()
    rulings = {}
    for key, fix in new.items():
        was_located = started is not None and started.stamp < fix.stamp and key in located
        rulings[key] = rule_on_pose(step, world if was_located else None, key, records)
    for key in waiting:
        rulings[key] = settle_dispute(step, world if key in located else None, key, records)
    return records.updated({key: note_ruling(records[key], each) for key, each in rulings.items()}), rulings


def _fuse_agreeing(
    second: _Second, tracks: Sequence[Track], rulings: Mapping[SegmentKey, Ruling]
) -> tuple[Sequence[Track], Mapping[SegmentKey, Fix]]:
    """Return the tracks with those of an operator's poses that agree with the estimate, and these poses."""
    if fused := {key: each.fix for key, each in rulings.items() if each.initiation is Initiation.FUSED}:
        with suppress(Undetermined):  # They then replace the estimate.
            return [second.fuse(track, fused) if track.component.has_world else track for track in tracks], fused
    return tracks, {}


def _find_operator_stamps(view: MeasurementView, now: float) -> dict[str, float]:
    """Return the timestamp of the last pose that an operator has set on each robot in the second up to ``now``."""
    recent = (fix for fixes in view.fixes.values() for fix in fixes.between(now - 1.0, now))
    return {fix.robot: fix.stamp for fix in recent if fix.by_operator and fix.stamp > now - 1.0}
