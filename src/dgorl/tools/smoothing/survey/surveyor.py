"""The entry point of the survey."""

from collections import defaultdict
from dataclasses import replace

import numpy as np

from dgorl.configuration import Configuration
from dgorl.errors import Undetermined
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.log import Log
from dgorl.runtime.blas import one_blas_thread
from dgorl.se2 import Array
from dgorl.tools.smoothing.survey import verdict
from dgorl.tools.smoothing.survey.frame import Contradictions, Frame, adopt_heights, adopt_positions, choose_frame
from dgorl.tools.smoothing.survey.graph import find_cost, optimize
from dgorl.tools.smoothing.survey.initial_guess import find_initial_guesses
from dgorl.tools.smoothing.survey.model import Prediction, State, add_slow_errors, create_state, predict, select_usable
from dgorl.tools.smoothing.survey.placement import Optimum, find_ends, find_optima
from dgorl.tools.smoothing.survey.recording import Recording, arrange
from dgorl.tools.smoothing.survey.result import Anchor, Survey, SurveyError
from dgorl.tools.smoothing.survey.tuning import SURVEY
from dgorl.tools.smoothing.survey.uncertainty import cover_rivals, find_covariances, find_joint_covariance
from dgorl.tools.smoothing.whole_log import accept_log


def survey_log(log: Log, configuration: Configuration, *, is_mirrored: bool = False) -> Survey:
    """Survey the anchors that ``beacons`` names. Raises SurveyError, which names the log, if that fails."""
    try:
        if log.live is not None and configuration.clock == "estimated":
            raise SurveyError("it needs one clock; synchronize the clocks, and record with `clock: shared`")
        return survey(accept_log(*apply_corrections(log, configuration)), is_mirrored=is_mirrored)
    except SurveyError as error:
        raise SurveyError(f"{log.path}: the survey has failed: {error}") from None


@one_blas_thread
def survey(view: MeasurementView, *, is_mirrored: bool = False) -> Survey:
    """Survey the anchors from a store that holds a whole log. Raises SurveyError if that fails.

    ``is_mirrored`` selects the other mirror image, if nothing tells the two apart.
    """
    recording = arrange(view)
    if not recording.anchors:
        raise SurveyError("no range has an anchor at one end; name the anchors as in `beacons: {a1: null, a2: null}`")
    try:
        return _survey(recording, is_mirrored=is_mirrored)
    except Undetermined, np.linalg.LinAlgError:
        raise SurveyError("the ranges do not determine the anchors; drive a wide loop among them") from None


def _survey(recording: Recording, *, is_mirrored: bool) -> Survey:
    state = _choose_initial_guess(recording)
    verdict.check_coverage(recording, state, _predict_all(recording, state))
    optimize(recording, state)
    add_slow_errors(recording, state)
    optimize(recording, state)
    if _adopt_better_optima(recording, state):
        optimize(recording, state)
    seen = _predict_all(recording, state)
    verdict.check_fit(recording, seen)
    frame, contradictions = _apply_entries(recording, state, is_mirrored=is_mirrored)
    seen = _predict_all(recording, state)
    covariances = find_covariances(recording, state, seen)
    optima = _find_all_optima(recording, state, seen)
    doubts = verdict.check_sides(recording, optima, covariances)
    anchors = {
        recording.names[anchor]: Anchor(
            state.values[state.layout.coordinates[anchor]],
            covariances[anchor] + cover_rivals(own),
            _find_range_offset(recording, state, seen, anchor),
            len(find_ends(seen, anchor)[0]),
            verdict.find_misfit_share(seen, anchor),
            bool(contradictions.positions[anchor] or contradictions.heights[anchor]),
        )
        for anchor, own in optima.items()
    }
    verdict.check_precision(recording, seen, anchors)
    findings = (*doubts, *verdict.list_doubts(recording, state, anchors, contradictions))
    return Survey(anchors, frame, _list_paths(recording, state), verdict.find_misfit_share(seen), findings)


def _apply_entries(recording: Recording, state: State, *, is_mirrored: bool) -> tuple[Frame, Contradictions]:
    """Move a survey into its frame, and refine it with the entries that it does not contradict.

    The heights come first, because an uncertain height can hide a wrong position.
    """

    def assess() -> Array:
        return find_covariances(recording, state, _predict_all(recording, state))

    raised = moved = np.zeros(recording.anchors, bool)
    if np.isfinite(recording.stated_heights).any():
        raised = adopt_heights(recording, state, assess())
        optimize(recording, state)
        if _adopt_better_optima(recording, state):
            optimize(recording, state)
    frame = choose_frame(recording, state, assess(), is_mirrored=is_mirrored)
    if frame is Frame.ENTRIES:
        verdict.check_entries(recording, state)
    if frame in (Frame.FIXES, Frame.ENTRIES) and np.isfinite(recording.stated_positions).any():
        joint = find_joint_covariance(recording, state, _predict_all(recording, state))
        moved = adopt_positions(recording, state, joint)
        optimize(recording, state)
    return frame, Contradictions(moved, raised)


def _predict_all(recording: Recording, state: State) -> Prediction:
    return predict(recording, state, select_usable(recording, state))


def _choose_initial_guess(recording: Recording) -> State:
    """Return the first initial guess, unless another is clearly better at the same noise levels."""
    guesses = [each for each in find_initial_guesses(recording) if len(select_usable(recording, each))]
    if not guesses:
        return create_state(recording)
    noise = np.min([each.noise for each in guesses], axis=0)
    costs = [find_cost(recording, replace(each, noise=noise)) for each in guesses]
    limit = (1.0 + SURVEY.better_guess_share) * min(costs) + SURVEY.rival_cost
    return next(each for each, cost in zip(guesses, costs, strict=True) if not cost > limit)


def _find_all_optima(recording: Recording, state: State, seen: Prediction) -> dict[int, list[Optimum]]:
    """Return the optima of each anchor, without those that its entry rules out and the ranges do not demand."""
    found = {}
    for anchor in np.unique(seen.ranges.radio[seen.ranges.radio < recording.anchors]).tolist():
        present, *others = find_optima(recording, state, seen, anchor)
        entry = recording.stated_positions[anchor]
        reach = abs(complex(*present.position[:2]) - entry) + SURVEY.rival_distance_m
        found[anchor] = [present] + [
            each
            for each in others
            if not abs(complex(*each.position[:2]) - entry) > reach or each.cost < present.cost - SURVEY.rival_cost
        ]
    return found


def _adopt_better_optima(recording: Recording, state: State) -> bool:
    """Move the anchors that fit better across the path or its height, or nearer to their entries. Say if any moved."""
    has_moved = False
    for anchor, optima in _find_all_optima(recording, state, _predict_all(recording, state)).items():
        best, entry = min(optima, key=lambda each: each.cost), recording.stated_positions[anchor]
        if np.isfinite(entry):
            plausible = (each for each in optima if each.cost < best.cost + SURVEY.rival_cost)
            best = min(plausible, key=lambda each: abs(complex(*each.position[:2]) - entry))
        is_across = np.hypot(*(best.position - optima[0].position)[:2]) > SURVEY.rival_distance_m
        if best.cost < optima[0].cost - 1.0 or (is_across and np.isfinite(entry)):
            state.values[state.layout.coordinates[anchor]] = best.position
            has_moved = True
    return has_moved


def _find_range_offset(recording: Recording, state: State, seen: Prediction, anchor: int) -> float:
    """Return the offset that corrects an anchor's typical range. It includes the effect of the scale."""
    rows, other = find_ends(seen, anchor)
    if (is_moving := seen.ranges.radio[rows, other] >= recording.anchors).any():
        excesses = (seen.ranges.meters - seen.distance)[rows[is_moving]]
        misses = np.abs(excesses - state.values[state.layout.shared[0]])
        is_clear = misses <= max(SURVEY.clear_sigmas * state.noise[anchor] + 3.0 * SURVEY.own_offset_m, misses.min())
        excess = np.median(excesses[is_clear])
    else:  # The offsets of the other anchors do not apply to a robot.
        excess = np.median(seen.bias[rows] - state.values[state.layout.offset[seen.ranges.radio[rows, other]]])
    configured = recording.configuration.devices.get(recording.names[anchor], {}).get("range_offset", 0.0)
    return float(configured - excess)


def _list_paths(recording: Recording, state: State) -> dict[str, list[Array]]:
    paths = defaultdict(list)
    for track in recording.tracks:
        if state.is_located[track.poses[0]]:
            times = (track.first + np.arange(len(track.poses))) / KEYFRAMES_PER_SECOND
            paths[recording.names[track.radio]].append(np.column_stack([times, state.poses[track.poses, :2]]))
    return dict(paths)
