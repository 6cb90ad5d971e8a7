"""Algorithm 3 of the paper, which computes each checkpoint from the previous one.

A checkpoint depends only on the previous one and on the measurements up to its own time. It can therefore be dropped
and computed again with the same result. Tracking comes before expansion, because expansion searches for the poses of
new robots relative to those that are already localized.
"""

from dataclasses import replace

from dgorl.estimator.events import collect_events
from dgorl.estimator.formation.formation import form_graph
from dgorl.estimator.integrity.silence.radios import watch_radios
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.jumps import add_search_jumps
from dgorl.estimator.pipeline.steps.calibrate import calibrate, remember_calibration
from dgorl.estimator.pipeline.steps.check_fixes import check_blamed_source, check_fixes
from dgorl.estimator.pipeline.steps.check_walls import check_walls
from dgorl.estimator.pipeline.steps.expand import search_and_merge
from dgorl.estimator.pipeline.steps.judge_poses import find_jumped, renew_records
from dgorl.estimator.pipeline.steps.judge_tracked import (
    find_given,
    report_discontinuities,
    report_doubts,
    report_faults,
)
from dgorl.estimator.pipeline.steps.localize_on_map import localize_on_map, place_on_map
from dgorl.estimator.pipeline.steps.restore_survey import restore_survey
from dgorl.estimator.pipeline.steps.restrict import restrict_to_neighborhood
from dgorl.estimator.pipeline.steps.split import continue_coasting, split_components
from dgorl.estimator.pipeline.steps.track import conclude_tracking, continue_tags, follow_tracks
from dgorl.estimator.pipeline.steps.verify import run_verifications
from dgorl.estimator.pipeline.steps.weigh_rivals import weigh_tracked_rivals
from dgorl.estimator.pipeline.trace import extend_trace
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.track import find_fix_tests
from dgorl.runtime.resources import EXPANSION, FORMATION, stage


def advance(previous: Checkpoint, view: MeasurementView, ego: str | None = None) -> Checkpoint:
    """Compute the next checkpoint from the previous one, by the paper's Algorithm 3.

    In a large team, only the robots near the robot ``ego`` are estimated. After an internal error that no step has
    caught, the whole team is searched for again.
    """
    now = previous.stamp + CHECKPOINT_INTERVAL
    failures = Failures()
    radios = previous.radios
    result = Checkpoint(
        now, members=previous.members, jumps=previous.jumps, wide_offsets=previous.wide_offsets, levels=previous.levels
    )
    with collect_events(now) as events, failures.guard(segment.key for segment in view.segments):
        if ego is not None and view.exceeds_neighborhood:
            previous, view = restrict_to_neighborhood(previous, view, ego, now)
        result = _run_stages(previous, view, now, failures)
    with failures.guard(()):
        radios = watch_radios(radios, result.applied_to(view), (*result.tracks, *result.coasting), result.members, now)
    earlier = (each for each in previous.events if each.stamp >= view.horizon(now) - view.given.period)
    failed = frozenset(failures.segments) or result.failed
    return replace(result, radios=radios, failed=failed, events=(*earlier, *dict.fromkeys(events)))


def _run_stages(previous: Checkpoint, view: MeasurementView, now: float, failures: Failures) -> Checkpoint:
    """Run the steps of one checkpoint. ``applied_to`` shows with whose sensor models each reads the measurements."""
    step = Step.at(previous.applied_to(view), now)
    given = find_given(step)
    report_discontinuities(step)

    with stage(FORMATION):  # Stage 1 consists of Algorithms 1 and 2.
        formation = form_graph(step.view, step.low, now)

    followed = follow_tracks(previous, step, failures)
    tracked = conclude_tracking(previous, followed, formation, given, step)
    blamed = report_faults(tracked, followed.onsets, followed.evidence_nats)
    judged = check_blamed_source(blamed, followed.onsets, step)
    coasted = continue_coasting(judged, followed.coasting, view)
    calibrated = calibrate(coasted, step.view, searches=False)
    step = Step.at(calibrated.applied_to(view), now)

    with stage(EXPANSION):  # Stages 2 and 3 locate the robots that are not merged yet, or not rightly.
        questioned = weigh_tracked_rivals(report_doubts(calibrated, given, step), step)
        step = Step.at(questioned.applied_to(view), now)
        verified = run_verifications(questioned, given, step, failures)
        settled = check_fixes(verified, find_fix_tests(followed.runs), step)
        remembered = remember_calibration(settled)
        split = split_components(remembered, given, step.view)
        surveyed = restore_survey(split, given, step)
        mapped = localize_on_map(surveyed, Step.at(surveyed.applied_to(view), now), failures)
        merged = search_and_merge(mapped, given, mapped.applied_to(view), failures)
        placed = place_on_map(merged, previous, given, Step.at(merged.applied_to(view), now), failures)

    counted = add_search_jumps(placed, followed.tracks, previous, view.given.status)
    jumped = find_jumped(counted, previous)
    concluded = check_walls(renew_records(counted, jumped, step), jumped, step)
    extend_trace(concluded, followed.runs)
    return continue_tags(concluded, followed, step.view)
