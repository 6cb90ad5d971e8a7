"""The search step of a checkpoint: locate the components relative to each other, and track those that merge."""

from collections.abc import Sequence, Set
from dataclasses import replace
from math import inf

from dgorl.estimator.expansion.expansion import Expanded, expand_linked
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.rivals.table import Fit
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.optimization.graph.component import Component, DeadReckonedPose, Step, single_component
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.steps.calibrate import calibrate
from dgorl.estimator.pipeline.steps.judge_searched import report_fit
from dgorl.estimator.pipeline.steps.judge_tracked import report_members
from dgorl.estimator.pipeline.steps.split import find_dead_reckoned_poses
from dgorl.estimator.pipeline.steps.weigh_rivals import adopt_rival, weigh_searched_rivals
from dgorl.estimator.pipeline.track_runner import left_out_of, merge_linked
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.initiation.proposals import Origin, Proposal, Refusal, initiate_track, refuse
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.frame_record import select_in_world
from dgorl.estimator.world.monte_carlo.placing import passes_map


def search_and_merge(
    checkpoint: Checkpoint, given: Set[SegmentKey], view: MeasurementView, failures: Failures
) -> Checkpoint:
    """Return the checkpoint after the search, with a track for each component that it has merged.

    A search that finds other levels of the robots, or other offsets of the radios, is repeated with these.
    """
    searched, other = _search_once(checkpoint, view, failures)
    if other is not None:
        adopted = adopt_rival(checkpoint, other)
        searched, _ = _search_once(adopted, adopted.applied_to(view), failures)
    return report_members(searched, given)


def _search_once(checkpoint: Checkpoint, view: MeasurementView, failures: Failures) -> tuple[Checkpoint, Fit | None]:
    step = Step(view, {}, checkpoint.stamp)
    tracks, singles = merge_linked(view, checkpoint.tracks, step.low, step.now, checkpoint.robots.valid_from)
    hubs = _find_hubs(Step.at(view, step.now), tracks)
    of_tracks = (hubs.get(track.members[0], track.component) for track in tracks)
    components = sorted([*of_tracks, *singles], key=lambda each: each.segments)
    continued = tuple(each for each in checkpoint.hypothesis_sets if _has_same_frame(each, components))
    checkpoint = replace(checkpoint, hypothesis_sets=continued)
    held = checkpoint.robots.excluded.union(hubs)
    unblocked = view.leaving_out(left_out_of(tracks))
    sets = []
    other: Fit | None = None
    with failures.guard(key for each in singles for key in each.segments):
        dead_reckoned = find_dead_reckoned_poses(checkpoint, view)
        found = _expand_trusted_first(checkpoint, unblocked, components, dead_reckoned, held)
        weighed = Step.at(unblocked, step.now)
        doubts, may_merge, other = weigh_searched_rivals(checkpoint, found.hypothesis_sets, weighed)
        checkpoint = replace(checkpoint, offset_doubts=doubts)
        if not may_merge:
            found = found._replace(components=components)
        for component in _select_merged(found, components):
            if lost := _find_lost(component, tracks, step.now):
                refuse(Origin.SEARCH, lost, step.now, Refusal.UNDETERMINED)
                continue
            if not passes_map(checkpoint.particle_filters, component, step):
                continue
            started = initiate_track(
                found.view, Proposal(Origin.SEARCH, component, step.now, tracks, dead_reckoned=dead_reckoned)
            )
            if isinstance(started, Track):
                tracks = [*(each for each in tracks if component.sequences.keys().isdisjoint(each.members)), started]
        sets = [_withdraw_refused(each, tracks, held) for each in _select_open(found, [t.component for t in tracks])]
    kept = _slide_new_windows(tracks, checkpoint.tracks, step)
    robots = report_fit(checkpoint.robots, sets, step.now)
    on_map = {key: each for key, each in checkpoint.particle_filters.items() if key not in select_in_world(kept)}
    searched = replace(checkpoint, tracks=kept, hypothesis_sets=tuple(sets), robots=robots, particle_filters=on_map)
    calibrated = calibrate(searched.with_odometry_faults_of(kept, view.horizon(step.now)), unblocked)
    return calibrated, other


def _find_hubs(step: Step, tracks: Sequence[Track]) -> dict[SegmentKey, Component]:
    """Return the parked robot that is alone in the world frame of its fixes, as a component without that frame.

    Its peers can locate it, but they may be anywhere around it in the world. It must not merge until it drives.
    """
    alone = (track for track in tracks if len(track.component.segments) == 1 and _rests_on_fixes(track))
    segments = (step.segments[track.members[0]] for track in alone)
    parked = (each for each in segments if is_stationary(each, step.low, step.now))
    return {each.key: single_component(each, step.low, step.now) for each in parked}


def _rests_on_fixes(track: Track) -> bool:
    return bool(track.fix_tests.accepted or track.fix_tests.pose_origins)


def _has_same_frame(hypothesis_set: HypothesisSet, components: Sequence[Component]) -> bool:
    """Return whether earlier hypotheses have the world frame exactly if one of their components has it now."""
    has_world = any(each.has_world for each in components if not hypothesis_set.segments.isdisjoint(each.segments))
    return hypothesis_set.hypotheses[0].component.has_world == has_world


def _expand_trusted_first(
    checkpoint: Checkpoint,
    view: MeasurementView,
    components: Sequence[Component],
    dead_reckoned: Sequence[DeadReckonedPose],
    held: frozenset[SegmentKey],
) -> Expanded:
    """Search for the relative poses of components, and merge those that are confirmed.

    Excluded robots are searched for only if no trusted robot is ambiguous, so that they influence nobody.
    """
    valid_from = dict(checkpoint.robots.valid_from)
    for key, record in checkpoint.robots.records.items():
        if record.split_at > -inf:  # Older measurements would merge again what has split.
            oldest = max(record.split_at - OBSERVABILITY.contact_s, view.horizon(record.split_at))
            valid_from[key] = max(valid_from.get(key, -inf), oldest)
    step = Step(view, {}, checkpoint.stamp, valid_from, checkpoint.formation, dead_reckoned)
    excluded = checkpoint.robots.excluded
    trusted = [each for each in components if excluded.isdisjoint(each.segments)]
    of_trusted = [each for each in checkpoint.hypothesis_sets if excluded.isdisjoint(each.segments)]
    found = expand_linked(step, of_trusted, trusted, held)
    everyone = [*found.components, *(each for each in components if not excluded.isdisjoint(each.segments))]
    if len(everyone) == len(found.components) or _select_open(found, found.components):
        return found._replace(components=everyone)
    of_excluded = [each for each in checkpoint.hypothesis_sets if not excluded.isdisjoint(each.segments)]
    all_keys = frozenset(key for each in everyone for key in each.segments)
    return expand_linked(replace(step, view=found.view), of_excluded, everyone, all_keys)


def _select_open(found: Expanded, components: Sequence[Component]) -> list[HypothesisSet]:
    """Return the hypothesis sets whose remaining segments do not all lie in one of the ``components``."""
    remaining = {key for each in found.components for key in each.segments}

    def is_merged(each: HypothesisSet) -> bool:
        return any(component.sequences.keys() >= each.segments & remaining for component in components)

    return [each for each in found.hypothesis_sets if len(each.segments & remaining) > 1 and not is_merged(each)]


def _withdraw_refused(hypothesis_set: HypothesisSet, tracks: Sequence[Track], held: Set[SegmentKey]) -> HypothesisSet:
    """Take back one confirmation of each pair whose merge has failed, so that it is not reported as located."""
    tried = (pair for pair in hypothesis_set.accepted_pairs if held.isdisjoint(pair))
    refused = [pair for pair in tried if not any(track.paths.keys() >= set(pair) for track in tracks)]
    agreed = {**hypothesis_set.agreed, **dict.fromkeys(refused, hypothesis_set.needed - 1)}
    return replace(hypothesis_set, agreed=agreed)


def _select_merged(found: Expanded, before: Sequence[Component]) -> list[Component]:
    """Return the components that a search has formed."""
    # A merge loses the segments that have ended before the sliding window, which may leave nothing to track.
    several = (each for each in found.components if len(each.sequences) > 1)
    return [each for each in several if all(each is not old for old in before)]


def _find_lost(component: Component, tracks: Sequence[Track], now: float) -> list[SegmentKey]:
    """Return the present members that a merged component lacks, of the tracks that it would replace.

    Its hypotheses may be older than a member that has only just got its pose, as from an operator.
    """
    replaced = (track for track in tracks if not component.sequences.keys().isdisjoint(track.members))
    paths = (each for track in replaced for each in track.paths.items())
    return [key for key, path in paths if key not in component.sequences and path.last >= now * KEYFRAMES_PER_SECOND]


def _slide_new_windows(tracks: Sequence[Track], old: Sequence[Track], step: Step) -> tuple[Track, ...]:
    """Return the tracks in their canonical order, all with the sliding window of this checkpoint."""
    current = (track if track in old else track.slide_window(step) for track in tracks)
    return tuple(sorted(filter(None, current), key=lambda track: track.members))
