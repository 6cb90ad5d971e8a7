"""Decides when each component is challenged, and replaces the solutions that the recent data contradict."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from random import Random

from dgorl.errors import Undetermined
from dgorl.estimator.checkpoint import Challenged, Checkpoint
from dgorl.estimator.expansion.challenge import Contradiction, challenge
from dgorl.estimator.expansion.own_calibration import without_own
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Step, find_links, nearest_segments
from dgorl.estimator.graph.stretches import RANGES
from dgorl.estimator.health.state import Health, HealthState
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.recovery import Failures
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.track import Run, Track


def run_challenges(
    checkpoint: Checkpoint, runs: Sequence[Run], store: MeasurementStore, failures: Failures
) -> Checkpoint:
    """Challenge the tracks of a new checkpoint that are due. ``runs`` have led to these tracks."""
    now, before, schedule = checkpoint.stamp, checkpoint.stamp - CHECKPOINT_INTERVAL, {}
    step, longest = Step(store, store.segments_by_key(), now), SEARCH.max_challenge_interval_s
    known = [link for link in find_links(store, step.segments, step.low, now) if link.pose.prior]
    given, references = {link.robot for link in known}, {link.reference for link in known}
    given |= references if len(references) == 1 else set()
    run_of = {key: run for run in runs for key in run.track.component.segments}
    for track in checkpoint.tracks:
        keys = track.component.segments
        if len(keys) < 2:
            continue
        # Known poses need no early challenge, because no search has chosen them.
        wait = SEARCH.challenge_window_s if track.component.has_world else CHECKPOINT_INTERVAL
        record = checkpoint.challenges.get(keys) or Challenged(before, wait, before, not given.issuperset(keys))
        run = run_of[keys[0]]
        record = record._replace(has_doubted=record.has_doubted or _has_doubts(track, run))
        # While the window holds the known poses of all robots, these would restore the same solution.
        if given.issuperset(keys):
            schedule[keys] = Challenged(now, wait, now, record.has_doubted)
            continue
        is_mismatch = run.widening > OUTPUT.reported_widening
        record = record if is_mismatch else record._replace(fitted=now)
        suspects = [key for key in keys if key in checkpoint.health.in_state(HealthState.SUSPECTED)]
        wait = 0.0 if is_mismatch or suspects else record.wait
        if _is_obstructed(run):
            wait = min(wait, SEARCH.obstructed_interval_s)
        if now - record.stamp < wait:
            schedule[keys] = record
            continue
        is_given_up, found = now - record.fitted >= SEARCH.longest_mismatch_s, None
        # The early challenges check the search, and the later ones check the tracker.
        if record.has_doubted or wait < (SEARCH.challenge_window_s if track.component.has_world else longest):
            with failures.guard(()), suppress(Undetermined):  # The recent data then contradict nothing.
                component = Component(track.paths, covariance=track.graph_state(store)[1])
                chosen = _choose_robots(step, component, suspects)
                found = challenge(step, component, chosen, is_given_up=is_given_up)
        if found:
            checkpoint = _replace_solution(checkpoint, track, found)
        else:
            schedule[keys] = Challenged(now, min(2 * record.wait, longest), record.fitted)
    return replace(checkpoint, challenges=schedule)


def _has_doubts(track: Track, run: Run) -> bool:
    """Return whether the tracker has used one of the means by which it can reach a wrong solution, or hide one.

    These are a choice between distinct modes, leaving out measurements, and more odometry noise than usual.
    """
    if run.widening > 1.0 or len(run.core.left_out()) or track.core.start().doubts_odometry():
        return True
    return sum(share for share, _ in run.core.publish(run.loaded)[1][1:]) > SEARCH.doubted_share


def _is_obstructed(run: Run) -> bool:
    recent = run.window.discarded(RANGES, run.track.stamp)
    return len(recent) > SEARCH.obstructed_share * run.window.count_nlos(RANGES)[1]


def _choose_robots(step: Step, component: Component, suspects: list[SegmentKey]) -> list[SegmentKey]:
    """Return the robots to challenge: a neighborhood of those whose odometry is up to date."""
    robots = {key: s for key, s in component.sequences.items() if key in component.segments and not key.beacon}
    newest = max((s.last for s in robots.values()), default=0)
    current = Component({key: s for key, s in robots.items() if s.last == newest})
    centers = [key for key in suspects if key in current.sequences] or current.segments
    if not centers:
        return []
    center = Random(step.index).choice(centers)  # The intervals are regular, so taking turns could skip robots.
    return list(nearest_segments(current, [center])[: SEARCH.max_challenged_segments])


def _replace_solution(checkpoint: Checkpoint, track: Track, found: Contradiction) -> Checkpoint:
    """Return the checkpoint in which a track has given way to the result of its challenge.

    If the search has covered all of it, the hypotheses take its place. Otherwise it loses only the displaced robots,
    so that the world frame stays with those on which both solutions agree.
    """
    is_whole = found.hypothesis_set.segments == track.paths.keys()
    apart = frozenset(track.component.segments) if is_whole else found.displaced
    if not apart:
        return checkpoint
    # The radios share a part of their offset, so a wrong distance has distorted all of them.
    kept, known = track.without_parameters(OFFSET.name).without(apart), checkpoint.calibration
    known = known.marginal([each for each in known.parameters if each.name != OFFSET.name])
    tracks = tuple(filter(None, (kept if each is track else each for each in checkpoint.tracks)))
    outdated = [each for each in checkpoint.hypothesis_sets if not apart.isdisjoint(each.segments)]
    sets = [each for each in checkpoint.hypothesis_sets if apart.isdisjoint(each.segments)]
    # The wrong solution has blamed robots and distorted the sensor models.
    cleared, robots = apart.union(*(each.segments for each in outdated if is_whole)), {key.robot for key in apart}
    return replace(
        checkpoint.without_accidents_of(apart),
        tracks=tracks,
        hypothesis_sets=tuple(sets if kept else [*sets, found.hypothesis_set]),
        health=Health({key: each for key, each in checkpoint.health.conditions.items() if key not in cleared}),
        displaced=checkpoint.displaced | found.displaced,
        odometry={robot: noise for robot, noise in checkpoint.odometry.items() if robot not in robots},
        calibration=known if tracks else without_own(known),
    )
