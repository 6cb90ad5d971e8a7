"""What the fixes of each second do to the tracks between two checkpoints, apart from correcting them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace

from dgorl.errors import Undetermined
from dgorl.estimator.admission.admit import readmit_restarted
from dgorl.estimator.fixes.merging import merge_by_fixes
from dgorl.estimator.fixes.relocation import Relocation, find_correction, find_operator_pose, relocate
from dgorl.estimator.fixes.tuning import FIXES
from dgorl.estimator.graph.component import Link, Step
from dgorl.estimator.life_cycle.robots import Robots, State
from dgorl.estimator.life_cycle.sources import Sources
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.track import Run, Track
from dgorl.measurements import WORLD
from dgorl.sensing.faults import SensorFault, ignored_pose


@dataclass(frozen=True)
class FixOutcome:
    """The ``tracks`` and the ``coasting`` ones after the fixes up to a whole second."""

    tracks: Sequence[Track]
    coasting: Sequence[Track] = ()
    relocated: frozenset[SegmentKey] = frozenset()
    """The segments whose world pose has been replaced since the checkpoint."""
    jumps: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """How often each robot has entered the world frame since then, and the jumps within the tracks that have ended."""
    ignored_poses: Mapping[str, float] = field(default_factory=dict)
    """The timestamp of each robot's last pose from an operator, if that has had no effect."""


def apply_fixes(step: Step, before: FixOutcome, links: Sequence[Link], robots: Robots, sources: Sources) -> FixOutcome:
    """Return the tracks after the fixes of the second up to the time of ``step`` have relocated and merged robots."""
    view = step.view
    now = step.now
    runs: dict[Track, Run] = {}

    def follow(track: Track) -> Track:
        if readmit_restarted(view, track, now) is not track:
            raise Undetermined("the track is about to lose a member")
        if track.stamp == now:
            return track
        if track not in runs:
            runs[track] = track.run(view, links, now)
        return runs[track].conclude()

    current = [key for key, each in step.segments.items() if each.core.covered_until(now) >= now]
    found = Relocation(before.tracks, before.coasting, set())
    ignored = {**before.ignored_poses, **_find_operator_stamps(view, now)}
    for key in (key for key in current if key.robot in view.fixes):
        with suppress(Undetermined):
            fix = find_operator_pose(step, key)
            fix = fix or find_correction(step, found.tracks, key, sources, follow)
            if fix is None:
                continue
            found = relocate(step, found, key, fix, robots.in_state(State.PROVEN).keys(), follow)
            if fix.by_operator:
                ignored.pop(key.robot, None)
    skipped = select_in_world(found.tracks) | robots.excluded
    waiting = [key for key in current if key not in skipped and view.fixes_on(key, now - 1.0, now)]
    tracks = merge_by_fixes(step, found.tracks, waiting, sources.distrusted, follow)
    if tracks is before.tracks:
        return replace(before, ignored_poses=ignored)
    entered = (select_in_world(tracks) - select_in_world(before.tracks)) | found.moved
    jumps = Counter(before.jumps)
    jumps.update((min(WORLD, key.robot), max(WORLD, key.robot)) for key in entered)
    for run in (run for track, run in runs.items() if track not in tracks):
        jumps.update(run.jumps)
    return FixOutcome(tracks, found.coasting, before.relocated.union(found.moved), jumps, ignored)


def _find_operator_stamps(view: MeasurementView, now: float) -> dict[str, float]:
    """Return the timestamp of the last pose that an operator has set on each robot in the second up to ``now``."""
    recent = (fix for fixes in view.fixes.values() for fix in fixes.between(now - 1.0, now))
    return {fix.robot: fix.stamp for fix in recent if fix.by_operator and fix.stamp > now - 1.0}


def find_ignored_poses(outcome: FixOutcome, members: Set[str] | None, now: float) -> list[SensorFault]:
    """Return a fault for each recent pose from an operator that has had no effect on one of the estimated robots."""
    return [
        ignored_pose(robot, stamp, STORE.start_delay_s)
        for robot, stamp in sorted(outcome.ignored_poses.items())
        if FIXES.ignored_after_s <= now - stamp <= FIXES.ignored_until_s and (members is None or robot in members)
    ]


def select_in_world(tracks: Sequence[Track]) -> set[SegmentKey]:
    """Return the segments that are tracked in the world frame."""
    return {key for track in tracks if track.component.has_world for key in track.component.segments}
