"""Collects what the tracker has shown about each robot since the previous checkpoint, and updates its trust."""

from __future__ import annotations

from collections.abc import Mapping, Set
from math import dist

from dgorl.estimator.challenges.schedule import PROVEN, Signs, Trust
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.formation.contacts import contacts
from dgorl.estimator.formation.stationary import is_stationary
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.graph.component import Step, find_links
from dgorl.estimator.health.state import HealthState
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.track import Track, clip, excess_of


def find_given(step: Step) -> set[SegmentKey]:
    """Return the segments whose known poses the sliding window still holds."""
    known = [link for link in find_links(step.view, step.segments, step.low, step.now) if link.pose.prior]
    robots = {link.robot for link in known}
    references = {link.reference for link in known}
    return robots | references if len(references) == 1 else robots


def update_trust(checkpoint: Checkpoint, track: Track, given: Set[SegmentKey], step: Step) -> dict[SegmentKey, Trust]:
    """Return the trust in each robot of a track, before the challenges of this checkpoint."""
    robots = [key for key in track.component.segments if not key.beacon]
    before = {key: checkpoint.trust.get(key, PROVEN if key in given else Trust()) for key in robots}
    before |= {key: Trust() for key in robots if _has_restarted(step, key)}  # They may have been moved.
    tested = set() if all(each.is_proven for each in before.values()) else _find_tested(track, step)
    suspects = checkpoint.health.in_state(HealthState.SUSPECTED)
    doubted = {key for key in robots if key in suspects or checkpoint.has_new_accident(key.robot)}
    if len(track.left_out.rows):  # A wrong known pose makes ranges look blocked from the start.
        doubted |= given
    is_mismatch = excess_of(track.misfit) > OUTPUT.reported_widening
    return {key: each.after_tracking(Signs(key in tested, key in doubted, is_mismatch)) for key, each in before.items()}


def find_stranded(track: Track, trust: Mapping[SegmentKey, Trust], step: Step) -> set[SegmentKey]:
    """Return the restarted robots that drive, but whose pose is still unconfirmed after their second challenge."""
    overdue = (key for key in track.unconfirmed if trust[key].passed_s > CHECKPOINT_INTERVAL)
    return {key for key in overdue if not is_stationary(step.segments[key], step.now - CHECKPOINT_INTERVAL, step.now)}


def _has_restarted(step: Step, key: SegmentKey) -> bool:
    core = step.segments[key].core
    return any(0.0 < step.now - stamp <= CHECKPOINT_INTERVAL for stamp in core.restarts)


def _find_tested(track: Track, step: Step) -> set[SegmentKey]:
    since = step.now - CHECKPOINT_INTERVAL
    recent = clip(track.paths, round(since * KEYFRAMES_PER_SECOND))
    moves = {key: (path.poses[-1, :2] - path.poses[0, :2]).tolist() for key, path in recent.items()}
    pairs = (pair for pair in contacts(step.view, since, step.now) if moves.keys() >= set(pair))
    return {key for a, b in pairs if dist(moves[a], moves[b]) > OBSERVABILITY.negligible_motion_m for key in (a, b)}
