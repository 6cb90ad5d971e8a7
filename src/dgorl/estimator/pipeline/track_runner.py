"""Runs the tracks of a checkpoint to a later time, and merges the components that relative poses link."""

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from math import floor, inf, nextafter

from dgorl.errors import Undetermined
from dgorl.estimator.events import Event, collect_events, report_again
from dgorl.estimator.integrity.life_cycle.losses import Poses, UrgentEvidence, remove_poses
from dgorl.estimator.integrity.life_cycle.robots import Robots
from dgorl.estimator.optimization.graph.component import Component, Link, Step, find_links
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.optimization.graph.marginalization import optimize_and_marginalize
from dgorl.estimator.optimization.graph.stretches import leave_out_blocked
from dgorl.estimator.recovery import Failures
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.initiation.proposals import (
    Origin,
    Proposal,
    find_driven,
    initiate_track,
    refusing_undetermined,
)
from dgorl.estimator.tracking.model import judge_sensors
from dgorl.estimator.tracking.track import Run, Track
from dgorl.estimator.world.fixes.outcome import FixOutcome, apply_fixes
from dgorl.estimator.world.frame_record import WorldFrame


@dataclass
class TrackRunner:
    """Runs the ``tracks`` of the checkpoint at ``stamp`` seconds. Its updates and the next checkpoint share it.

    The sliding window begins at ``low`` seconds.
    """

    stamp: float
    tracks: Sequence[Track]
    low: float
    robots: Robots
    world: WorldFrame
    alone: Sequence[Track] = ()
    """The tracks with one member, which serve only to locate tags."""
    coasting: Sequence[Track] = ()
    _outcomes: dict[int, FixOutcome] = field(default_factory=dict, init=False)
    """What the fixes up to each whole second have made of the tracks."""
    _started: tuple[object, float, Sequence[Track], Sequence[Event]] | None = field(default=None, init=False)
    """What the tracks after the last known initial pose depend on, the time of that pose, those tracks and events."""

    def invalidate(self, since: float = -inf) -> None:
        """Drop the tracks that have started from data that changed at or after ``since`` seconds."""
        if self._started is not None and since <= self._started[1]:
            self._started = None
        self._outcomes = {second: outcome for second, outcome in self._outcomes.items() if second < since}

    def free(self) -> None:
        """Free the caches, which only speed up further runs."""
        self.invalidate()
        for track in (*self.tracks, *self.alone, *self.coasting):
            track.free()

    def run_alone(self, step: Step, failures: Failures) -> list[Run]:
        """Return each track with one member at the time of ``step``."""
        return _run_each(step.view, self.alone, (), step.now, failures)

    def run_coasting(self, step: Step, failures: Failures) -> list[Run]:
        """Return each coasting track at the time of ``step``. Call ``run`` first."""
        return _run_each(step.view, self.outcome_at(step.now).coasting, (), step.now, failures)

    def outcome_at(self, now: float) -> FixOutcome:
        """Return what the fixes have done up to the time in seconds of the last ``run``."""
        return self._outcomes.get(floor(now)) or self._begin_outcome(self.tracks)

    def _begin_outcome(self, tracks: Sequence[Track]) -> FixOutcome:
        return FixOutcome(tracks, self.coasting, self.world.begin_interval())

    def run(self, step: Step, failures: Failures) -> list[Run]:
        """Return each track at the time of ``step``. Initial poses and fixes start tracks at their own time."""
        view = step.view
        now = step.now
        tracks = self.tracks
        links = find_links(view, step.segments, self.stamp, now)
        if known := [link for link in links if link.pose.prior and not _is_within(link, tracks)]:
            inputs = (known, judge_sensors(view, now))
            stamp = max(link.stamp_robot for link in known)
            if self._started is None or self._started[0] != inputs:
                started = tracks
                with collect_events(stamp) as events, failures.guard(link.robot for link in known):
                    started = self._start(view, links, stamp, now, failures)
                self._started = inputs, stamp, started, events
                self._outcomes.clear()
            tracks = self._started[2]
            report_again(self._started[3])
            links = [link for link in links if link not in known]
        if view.fixes:
            begin = max((link.stamp_robot for link in known), default=self.stamp)
            outcome = self._begin_outcome(tracks)
            for second in range(floor(begin) + 1, floor(now) + 1):
                if second not in self._outcomes:
                    then = replace(step, now=float(second))
                    self._outcomes[second] = self._apply_fixes(then, outcome, links, failures)
                outcome = self._outcomes[second]
                report_again(outcome.events)
            tracks = outcome.tracks
        return _run_each(view, tracks, links, now, failures)

    def _apply_fixes(self, step: Step, outcome: FixOutcome, links: Sequence[Link], failures: Failures) -> FixOutcome:
        with (
            collect_events(step.now) as events,
            failures.guard(key for key in step.segments if key.robot in step.view.fixes),
        ):
            step = replace(step, valid_from=self.robots.valid_from)
            outcome = apply_fixes(step, outcome, links, self.robots)
        return replace(outcome, events=tuple(events))

    def _start(
        self, view: MeasurementView, links: Sequence[Link], stamp: float, now: float, failures: Failures
    ) -> Sequence[Track]:
        """Return the tracks with the robots whose initial poses are known by ``stamp`` seconds."""
        after = nextafter(stamp, inf)  # Odometry covers a time only once it has begun before it.
        components = grow(view, [track.component for track in self.tracks], self.low, after, self.robots.valid_from)
        tracks = list(self.tracks)
        for component in _select_new(components, self.tracks):
            parts = [track for track in self.tracks if not component.sequences.keys().isdisjoint(track.members)]
            with refusing_undetermined(Origin.LINKS, component.segments, stamp):  # The search then finds these robots.
                if all(key.beacon for track in parts for key in track.component.segments):
                    # The tracker judges even the first ranges, so the graph gets none.
                    found = optimize_and_marginalize(view, component, inf, after, -inf).component
                    started = initiate_track(view, Proposal(Origin.LINKS, found, nextafter(stamp, -inf), judged_at=now))
                    new = [started] if isinstance(started, Track) else parts
                else:
                    ended = [run.conclude() for run in _run_each(view, parts, links, stamp, failures)]
                    new = merge_linked(
                        view, ended, self.low, after, self.robots.valid_from, component.sequences.keys()
                    )[0]
                tracks = [*(track for track in tracks if track not in parts), *new]
        return tracks

    def may_merge(self, step: Step, runs: Sequence[Run]) -> bool:
        """Return whether relative poses or beacons merge any components by the time of ``step``."""
        view = step.view
        tracks = [run.track for run in runs]
        if _is_complete(view, tracks, step.segments.keys()):
            return False
        is_open = view.configuration.beacons and not any(t.paths.keys() >= step.segments.keys() for t in tracks)
        if not is_open and all(
            _is_within(each, tracks) for each in find_links(view, step.segments, self.low, step.now)
        ):
            return False
        components = grow(view, [track.component for track in tracks], self.low, step.now, self.robots.valid_from)
        return bool(_select_new(components, tracks))


def merge_linked(
    view: MeasurementView,
    tracks: Sequence[Track],
    low: float,
    now: float,
    valid_from: Mapping[SegmentKey, float],
    among: Iterable[SegmentKey] | None = None,
) -> tuple[list[Track], list[Component]]:
    """Merge the tracks and single robots that relative poses or beacons link from ``low`` to ``now`` seconds.

    Returns all tracks, and the robots that remain single. If given, only components with a segment ``among`` merge,
    which known poses have just linked.
    """
    if _is_complete(view, tracks, view.segments_within(low, now).keys()):
        return list(tracks), []
    view = view.leaving_out(left_out_of(tracks))
    components = grow(view, [track.component for track in tracks], low, now, valid_from)
    merged = list(tracks)
    wanted = None if among is None else set(among)
    for component in _select_new(components, tracks):
        if wanted is None or not wanted.isdisjoint(component.segments):
            with refusing_undetermined(Origin.LINKS, component.segments, now):
                judged = leave_out_blocked(view, component, component.start, now)
                found = optimize_and_marginalize(judged, component, component.start, now, -inf).component
                before = [track for track in tracks if not _is_reshaped(track, component.links)]
                optimistic = found.covariance if wanted is None else None  # Known poses keep their covariance.
                new = initiate_track(judged, Proposal(Origin.LINKS, found, now, before, optimistic))
                if isinstance(new, Track):
                    merged = [*(track for track in merged if component.sequences.keys().isdisjoint(track.members)), new]
    return merged, [each for each in components if len(each.sequences) == 1]


def left_out_of(tracks: Iterable[Track]) -> LeftOut:
    """Return the measurements that any of the tracks has left out."""
    return LeftOut().adding(*(track.left_out.rows for track in tracks))


def _run_each(
    view: MeasurementView, tracks: Iterable[Track], links: Sequence[Link], now: float, failures: Failures
) -> list[Run]:
    runs = []
    for track in tracks:
        with failures.guard(track.component.segments):
            rest = Poses([track])
            try:
                if driven := find_driven(view, track, now):
                    rest = remove_poses(rest, driven, UrgentEvidence.HAS_DRIVEN)
                runs += [each.run(view, links, now) for each in rest.tracks]
            except Undetermined:  # No member remains, and the search initializes them again.
                remove_poses(rest, set(track.component.segments), UrgentEvidence.UNDETERMINED)
    return runs


def _is_complete(view: MeasurementView, tracks: Iterable[Track], keys: Set[SegmentKey]) -> bool:
    """Return whether one track holds all the segments, and the world too if anything could link them to it."""
    needs_world = len(keys) < 2 or view.poses or view.configuration.beacons
    return any(track.paths.keys() >= keys and (WORLD_KEY in track.paths or not needs_world) for track in tracks)


def _is_reshaped(track: Track, links: Iterable[Link]) -> bool:
    """Return whether new known poses tie several members of a track. Only the graph has what they say about those."""
    new = (link for link in links if link.pose.prior and not _is_within(link, [track]))
    return len({end for link in new for end in (link.reference, link.robot) if end in track.paths}) > 1


def _is_within(link: Link, tracks: Iterable[Track]) -> bool:
    return any(link.reference in track.paths and link.robot in track.paths for track in tracks)


def _select_new(components: Iterable[Component], tracks: Sequence[Track]) -> list[Component]:
    """Return the components of several members that no track covers."""
    merged = (each for each in components if len(each.sequences) > 1)
    return [each for each in merged if not any(each.sequences.keys() <= track.paths.keys() for track in tracks)]
