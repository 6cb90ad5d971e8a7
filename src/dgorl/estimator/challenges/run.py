"""Runs the challenges that are due at a checkpoint."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from random import Random

from dgorl.errors import Undetermined
from dgorl.estimator.challenges.outcome import replace_solution
from dgorl.estimator.challenges.schedule import Signs, plan_challenge
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.challenge import Contradiction, challenge
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Step, find_links, nearest_segments
from dgorl.estimator.graph.stretches import RANGES
from dgorl.estimator.health.state import HealthState
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.track import Run, Track


def run_challenges(
    checkpoint: Checkpoint, runs: Sequence[Run], view: MeasurementView, failures: Failures
) -> Checkpoint:
    """Challenge the tracks of a new checkpoint that are due. ``runs`` have led to these tracks."""
    step = Step.at(view, checkpoint.stamp)
    given = _find_given(step)
    run_of = {key: run for run in runs for key in run.track.component.segments}
    schedule = {}
    for track in checkpoint.tracks:
        keys = track.component.segments
        if len(keys) < 2:
            continue
        run = run_of[keys[0]]
        suspects = [key for key in keys if key in checkpoint.health.in_state(HealthState.SUSPECTED)]
        signs = Signs(
            has_world=track.component.has_world,
            is_given=given.issuperset(keys),
            has_doubts=_has_doubts(track, run),
            is_mismatch=run.widening > OUTPUT.reported_widening,
            has_suspects=bool(suspects),
            is_obstructed=_is_obstructed(run),
        )
        is_due, record = plan_challenge(checkpoint.challenges.get(keys), signs, step.now)
        is_given_up = step.now - record.fitted >= SEARCH.longest_mismatch_s
        found = _challenge_track(step, track, suspects, failures, is_given_up=is_given_up) if is_due else None
        if found:
            checkpoint = replace_solution(checkpoint, track, found)
        else:
            schedule[keys] = record
    return replace(checkpoint, challenges=schedule)


def _find_given(step: Step) -> set[SegmentKey]:
    """Return the segments whose known poses the sliding window still holds."""
    known = [link for link in find_links(step.view, step.segments, step.low, step.now) if link.pose.prior]
    robots = {link.robot for link in known}
    references = {link.reference for link in known}
    return robots | references if len(references) == 1 else robots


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


def _challenge_track(
    step: Step, track: Track, suspects: Sequence[SegmentKey], failures: Failures, *, is_given_up: bool
) -> Contradiction | None:
    with failures.guard(()), suppress(Undetermined):  # The recent data then contradict nothing.
        _, covariance = track.graph_state(step.view)
        component = Component(track.paths, covariance=covariance)
        chosen = choose_robots(component, suspects, step.index)
        return challenge(step, component, chosen, is_given_up=is_given_up)
    return None


def choose_robots(component: Component, preferred: Sequence[SegmentKey], seed: int) -> list[SegmentKey]:
    """Return the robots to challenge: those with current odometry near a random one, ``preferred`` if possible."""
    robots = {key: path for key, path in component.sequences.items() if key in component.segments and not key.beacon}
    newest = max((path.last for path in robots.values()), default=0)
    current = Component({key: path for key, path in robots.items() if path.last == newest})
    centers = [key for key in preferred if key in current.sequences] or current.segments
    if not centers:
        return []
    center = Random(seed).choice(centers)  # The intervals are regular, so taking turns could skip robots.
    return list(nearest_segments(current, [center])[: SEARCH.max_challenged_segments])
