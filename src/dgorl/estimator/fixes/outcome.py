"""What the fixes of each second do to the tracks between two checkpoints, apart from correcting them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from dgorl.errors import Undetermined
from dgorl.estimator.admission.admit import readmit_restarted
from dgorl.estimator.fixes.merging import merge_by_fixes
from dgorl.estimator.fixes.relocation import Relocation, find_correction, relocate
from dgorl.estimator.graph.component import Link, Step
from dgorl.estimator.life_cycle.robots import Robots, State
from dgorl.estimator.life_cycle.sources import Sources
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.track import Run, Track
from dgorl.measurements import WORLD


@dataclass(frozen=True)
class FixOutcome:
    """The ``tracks`` and the ``coasting`` ones after the fixes up to a whole second."""

    tracks: Sequence[Track]
    coasting: Sequence[Track] = ()
    relocated: frozenset[SegmentKey] = frozenset()
    """The segments whose world pose has been replaced since the checkpoint."""
    jumps: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """How often each robot has entered the world frame since then, and the jumps within the tracks that have ended."""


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
    for key in (key for key in current if key.robot in view.fixes):
        with suppress(Undetermined):
            fix = view.operator_pose_on(key, now - 1.0, now)
            fix = fix or find_correction(step, found.tracks, key, sources, follow)
            if fix is not None:
                found = relocate(step, found, key, fix, robots.in_state(State.PROVEN).keys(), follow)
    skipped = select_in_world(found.tracks) | robots.excluded
    waiting = [key for key in current if key not in skipped and view.fixes_on(key, now - 1.0, now)]
    tracks = merge_by_fixes(step, found.tracks, waiting, sources.distrusted, follow)
    if tracks is before.tracks:
        return before
    entered = (select_in_world(tracks) - select_in_world(before.tracks)) | found.moved
    jumps = Counter(before.jumps)
    jumps.update((min(WORLD, key.robot), max(WORLD, key.robot)) for key in entered)
    for run in (run for track, run in runs.items() if track not in tracks):
        jumps.update(run.jumps)
    return FixOutcome(tracks, found.coasting, before.relocated.union(found.moved), jumps)


def select_in_world(tracks: Sequence[Track]) -> set[SegmentKey]:
    """Return the segments that are tracked in the world frame."""
    return {key for track in tracks if track.component.has_world for key in track.component.segments}
