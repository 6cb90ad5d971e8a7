"""Runs the challenges that are due at a checkpoint."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from random import Random

from dgorl.errors import Undetermined
from dgorl.estimator.challenges.outcome import apply_contradiction, displace
from dgorl.estimator.challenges.schedule import Trust
from dgorl.estimator.challenges.signs import find_given, find_stranded, update_trust
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.challenge import Contradiction, challenge
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Step, nearest_segments
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.track import Track


def run_challenges(checkpoint: Checkpoint, view: MeasurementView, failures: Failures) -> Checkpoint:
    """Update the trust in the robots of a new checkpoint, and challenge those that are due."""
    step = Step.at(view, checkpoint.stamp)
    given = find_given(step)
    trust: dict[SegmentKey, Trust] = {}
    for track in checkpoint.tracks:
        own = update_trust(checkpoint, track, given, step)
        due = [key for key, each in own.items() if each.is_due]
        if stranded := find_stranded(track, own, step):
            checkpoint = displace(checkpoint, track, stranded)
        elif due and not given.issuperset(own):  # The known poses of all robots would restore the same solution.
            chosen = choose_robots(track.component, due, step.index)
            is_given_up = any(each.is_given_up for each in own.values())
            if found := _challenge_track(step, track, chosen, failures, is_given_up=is_given_up):
                proven = {key for key, each in own.items() if each.is_proven}
                checkpoint = apply_contradiction(checkpoint, track, found, proven)
            own |= {key: own[key].after_passing() for key in chosen}
        trust |= own
    return replace(checkpoint, trust={key: each for key, each in trust.items() if key in checkpoint.tracked})


def _challenge_track(
    step: Step, track: Track, chosen: Sequence[SegmentKey], failures: Failures, *, is_given_up: bool
) -> Contradiction | None:
    with failures.guard(()), suppress(Undetermined):  # The recent data then contradict nothing.
        _, covariance = track.graph_state(step.view)
        return challenge(step, Component(track.paths, covariance=covariance), chosen, is_given_up=is_given_up)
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
