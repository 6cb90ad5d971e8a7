"""What the fixes of each second do to the tracks between two checkpoints, apart from correcting them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace

from dgorl.errors import Undetermined
from dgorl.estimator.admission.admit import find_driven
from dgorl.estimator.events import Event
from dgorl.estimator.fixes.alignment import link_to_world
from dgorl.estimator.fixes.merging import merge_by_fixes
from dgorl.estimator.fixes.relocation import agrees_with, find_correction, find_operator_pose, relocate
from dgorl.estimator.fixes.tuning import FIXES
from dgorl.estimator.graph.component import Link, Step
from dgorl.estimator.life_cycle.robots import Robots, State
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.track import Run, Track
from dgorl.estimator.world_frame import WorldFrame, WorldPoses, find_track_of, select_in_world
from dgorl.measurements import WORLD, Fix
from dgorl.sensing.faults import SensorFault, ignored_pose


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
    sources = before.world.sources
    proven = robots.in_state(State.PROVEN).keys()
    current = [key for key, each in step.segments.items() if each.core.covered_until(now) >= now]
    with_fixes = [key for key in current if key.robot in view.fixes]
    poses = {key: pose for key in with_fixes if (pose := find_operator_pose(step, key))}

    tracks, fused = _fuse_agreeing(second, before.tracks, poses)
    found = WorldPoses(tracks, before.coasting)
    effective = set(fused)
    for key in (key for key in with_fixes if key not in fused):
        with suppress(Undetermined):
            if fix := poses.get(key) or find_correction(step, found.tracks, key, sources, second.follow):
                found = relocate(step, found, key, fix, proven, second.follow)
                effective.add(key)

    skipped = select_in_world(found.tracks) | robots.excluded
    waiting = [key for key in current if key not in skipped and view.fixes_on(key, now - 1.0, now)]
    tracks = merge_by_fixes(step, found.tracks, waiting, sources.distrusted, second.follow)

    ignored = {**before.world.ignored_poses, **_find_operator_stamps(view, now)}
    for key in effective & poses.keys():
        ignored.pop(key.robot, None)
    world = replace(
        before.world,
        ignored_poses=ignored,
        fused_poses=(*before.world.fused_poses, *fused.items()),
        relocated=before.world.relocated | found.relocated,
    )
    entered = select_in_world(tracks) - select_in_world(before.tracks)
    jumps = Counter(before.jumps)
    jumps.update((min(WORLD, key.robot), max(WORLD, key.robot)) for key in entered | found.relocated | effective)
    for run in (run for track, run in second.runs.items() if track not in tracks):
        jumps.update(run.jumps)
    return FixOutcome(tracks, found.coasting, world, jumps)


def _fuse_agreeing(
    second: _Second, tracks: Sequence[Track], poses: Mapping[SegmentKey, Fix]
) -> tuple[Sequence[Track], Mapping[SegmentKey, Fix]]:
    """Return the tracks with those of an operator's poses that agree with the estimate, and these poses."""
    world = find_track_of(tracks, WORLD_KEY)
    if world is None:
        return tracks, {}
    with suppress(Undetermined):
        new = ((key, fix) for key, fix in poses.items() if key in world.paths and world.stamp < fix.stamp)
        if fused := {key: fix for key, fix in new if agrees_with(second.step, second.follow(world), key, fix)}:
            return [second.fuse(track, fused) if track is world else track for track in tracks], fused
    return tracks, {}


def _find_operator_stamps(view: MeasurementView, now: float) -> dict[str, float]:
    """Return the timestamp of the last pose that an operator has set on each robot in the second up to ``now``."""
    recent = (fix for fixes in view.fixes.values() for fix in fixes.between(now - 1.0, now))
    return {fix.robot: fix.stamp for fix in recent if fix.by_operator and fix.stamp > now - 1.0}


def find_ignored_poses(world: WorldFrame, members: Set[str] | None, now: float) -> list[SensorFault]:
    """Return a fault for each recent pose from an operator that has had no effect on one of the estimated robots."""
    return [
        ignored_pose(robot, stamp, STORE.start_delay_s)
        for robot, stamp in sorted(world.ignored_poses.items())
        if FIXES.ignored_after_s <= now - stamp <= FIXES.ignored_until_s and (members is None or robot in members)
    ]
