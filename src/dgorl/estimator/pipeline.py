"""Algorithm 3 of the paper, which computes each checkpoint from the previous one.

A checkpoint depends only on the previous one and on the measurements up to its own time. It can therefore be dropped
and computed again with the same result. Tracking comes before expansion, because expansion searches for the poses of
new robots relative to those that are already localized.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace

from dgorl import _core
from dgorl.errors import Undetermined
from dgorl.estimator.calibration.update import calibrate
from dgorl.estimator.challenges import run_challenges
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.formation.formation import form_graph
from dgorl.estimator.graph.component import Component, Step
from dgorl.estimator.health.disowned import find_disowned, without_disowned
from dgorl.estimator.health.exclusion import locate
from dgorl.estimator.health.state import HealthState
from dgorl.estimator.jumps import add_jumps, add_tag_jumps, count_jumps
from dgorl.estimator.neighborhood import restrict_to_neighborhood
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.follow import left_out_of, merge_linked
from dgorl.estimator.tracking.handover import hand_over
from dgorl.estimator.tracking.tags import find_tagged_robots, follow_alone
from dgorl.estimator.tracking.track import Run, Track
from dgorl.runtime.resources import EXPANSION, FORMATION, stage


def advance(previous: Checkpoint, store: MeasurementStore, ego: str | None = None) -> Checkpoint:
    """Compute the next checkpoint from the previous one, by the paper's Algorithm 3.

    In a large team, only the robots near the robot ``ego`` are estimated. After an internal error that no step has
    caught, the whole team is searched for again.
    """
    g, failures = previous.stamp + CHECKPOINT_INTERVAL, Failures()
    new = Checkpoint(g, members=previous.members, jumps=previous.jumps)
    with failures.guard(segment.key for segment in store.segments):
        if ego is not None and store.exceeds_neighborhood:
            previous, store = restrict_to_neighborhood(previous, store, ego, g)
        new = _advance(previous, store, failures)
    return replace(new, failed=frozenset(failures.segments)) if failures.segments else new


def _advance(previous: Checkpoint, store: MeasurementStore, failures: Failures) -> Checkpoint:
    g, configuration = previous.stamp + CHECKPOINT_INTERVAL, store.configuration
    disowned, searched = find_disowned(store, g), previous.best_components[len(previous.tracks) :]
    previous = without_disowned(previous, disowned)
    store = store.with_calibration(previous.sensors(configuration))
    step = Step(store, store.segments_by_key(), g)

    with stage(FORMATION):  # stage 1: Algorithms 1 and 2
        formation = form_graph(store, step.low, g)
    follower = previous.follower(configuration)
    runs, alone = follower.run(step, failures), follower.run_alone(step, failures)
    new, followed = _conclude(replace(previous, stamp=g, formation=formation, failed=frozenset()), runs, step)
    new = replace(new, jumps=add_tag_jumps(new.jumps, [*runs, *alone], store.configuration))
    new = calibrate(new, store, searches=False)
    store = store.with_calibration(new.sensors(configuration))
    with stage(EXPANSION):  # stages 2 and 3 for the robots that are not merged yet, or not rightly
        new = run_challenges(new, runs, store, failures)
        new = _search(new, store.with_calibration(new.sensors(configuration)), disowned, failures)
    jumps = count_jumps(new.jumps, [*followed, *searched], new.best_components, configuration.status)
    new = replace(
        new,
        jumps=jumps,
        tagged_robots=find_tagged_robots(store, previous.tagged_robots, [*runs, *alone], new.tracks, g),
    )
    return replace(new, alone=tuple(follow_alone(store, configuration.tags | new.tagged_robots, alone, new.tracks, g)))


def _conclude(checkpoint: Checkpoint, runs: list[Run], step: Step) -> tuple[Checkpoint, list[Component]]:
    """Return the checkpoint with the results of the tracker, and the tracked poses before any robot was removed."""
    g, suspects = checkpoint.stamp, checkpoint.health.in_state(HealthState.SUSPECTED)
    health = checkpoint.health.after_tracking({k: t for run in runs for k, t in run.aside.items()}, step.segments, g)
    # A robot is relocalized from its newer data alone.
    removed, tracks = health.valid_from.keys() & suspects.keys(), [run.conclude() for run in runs]
    kept = filter(None, (track.without(removed) for track in tracks))
    loaded = {track: run.loaded for track, run in zip(tracks, runs, strict=True)}
    shortened = filter(None, (_finish(track, step, loaded.get(track)) for track in kept))
    # Hypotheses that rest on data from before a fault are dropped.
    restarted = {key for key, since in health.valid_from.items() if since >= g - 2 * CHECKPOINT_INTERVAL}
    new = replace(
        checkpoint,
        tracks=tuple(shortened),
        hypothesis_sets=tuple(each for each in checkpoint.hypothesis_sets if restarted.isdisjoint(each.segments)),
        health=health,
        jumps=add_jumps(checkpoint, runs, step.store.configuration.status),
        displaced=frozenset(),
    )
    new = new.with_accidents_of(tracks, step.store.horizon(g)).without_accidents_of(removed)
    return new, [track.component for track in tracks]


def _search(
    checkpoint: Checkpoint, store: MeasurementStore, disowned: Collection[SegmentKey], failures: Failures
) -> Checkpoint:
    """Return the checkpoint after the search, with a track for each component that it has merged."""
    g, health, formation = checkpoint.stamp, checkpoint.health, checkpoint.formation
    assert formation is not None
    step = Step(store, {}, g)
    tracks, singles = merge_linked(store, checkpoint.tracks, step.low, g, health.valid_from)
    singles = [each for each in singles if each.segments[0] not in disowned]
    components = sorted([*(track.component for track in tracks), *singles], key=lambda each: each.segments)
    store, sets = store.leaving_out(left_out_of(tracks)), []
    with failures.guard(key for each in singles for key in each.segments):
        found = locate(store, components, checkpoint.hypothesis_sets, health, formation)
        # A merge loses the segments that have ended before the sliding window, which may leave nothing to track.
        merged = (each for each in found.components if len(each.sequences) > 1)
        new = [each for each in merged if all(each is not old for old in components)]
        for component in new:
            with suppress(Undetermined):  # The parts then stay apart.
                started = hand_over(found.store, component, g, tracks)
                tracks = [*(each for each in tracks if component.sequences.keys().isdisjoint(each.members)), started]
        sets = found.hypothesis_sets
    finished = filter(None, (track if track in checkpoint.tracks else _finish(track, step) for track in tracks))
    tracks = sorted(finished, key=lambda track: track.members)
    health = health.after_search(sets, {key for track in tracks for key in track.members}, g)
    checkpoint = replace(checkpoint, tracks=tuple(tracks), hypothesis_sets=tuple(sets), health=health)
    return calibrate(checkpoint.with_accidents_of(tracks, store.horizon(g)), store)


def _finish(track: Track, step: Step, loaded: _core.Component | None = None) -> Track | None:
    """Give a track its snapshot, and shorten its window. ``loaded`` saves loading its members into the core."""
    return track.with_snapshot(loaded or track.load(step.store, ())).with_window_from(step.boundary)
