"""Fits the scales, lag and noise of odometry to the ground truth."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

import numpy as np

from dgorl.configuration import Motion
from dgorl.io.text import brief
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, YawRate
from dgorl.se2 import Array
from dgorl.tools.calibration.fit import Fit, Panel
from dgorl.tools.calibration.gyro_fusion import TeamGyroFusion
from dgorl.tools.calibration.odometry_noise import RATES, fit_noise
from dgorl.tools.calibration.spans import Rows, Spans, odometry_of, spans
from dgorl.tools.calibration.statistics import (
    FEWEST,
    Value,
    do_differ,
    fit_free_coefficients,
    interval,
    jackknife,
    observable_coefficients,
)

SHORT_INTERVAL_S, LONG_INTERVAL_S = 2.0, 10.0
"""Interval lengths in seconds.

Short intervals determine the scales and the lag. Long intervals determine the noise, because real odometry drifts
slowly and a short interval would underestimate it.
"""
OWN_INTERVALS_S = (SHORT_INTERVAL_S, 1.0, 0.5)
"""The scales of a single robot are fitted with the first of these lengths that gives enough intervals."""
PARAMETERS = ("linear_scale", "angular_scale", "lag")
DEFAULTS, MAX_HALF_WIDTHS = np.array([1.0, 1.0, 0.0]), np.array([0.1, 0.1, 0.2])
"""The default of each odometry parameter, and the confidence half-width above which the default is kept."""
REFUTING_HALF_WIDTHS = 2.0
"""A less precise value still replaces a default that is this many confidence half-widths away."""
TURN_SETTINGS = ("angular_", "heading_")
"""The prefixes of the settings that do not apply while a gyro measures the turn."""
DERIVATIVE_STEPS = np.array([0.01, 0.01, 0.05])
"""Step sizes for the numerical derivatives by the linear scale, the angular scale and the lag."""
GUESS_INTERVAL_S, MIN_TURN_RAD, MIN_TURNS = 1.0, 0.1, 3
"""The initial guess of the turn scale needs this many intervals with a turn that clearly exceeds the noise."""
MIN_SENSITIVITY = 0.1
"""A time interval is used only if its pose error depends on some odometry parameter by more than this derivative."""


def fit_motion(log: Log) -> tuple[Fit, ...]:
    """Fit the team's odometry model, and then the scales of each robot if the robots differ.

    A short log gives only the scales and lag, or only a note. The turn settings describe the wheels, which take over
    when a gyro drops out, so they are fitted without the gyro. The other settings are fitted with the gyro fused in,
    because heading errors would otherwise distort them.
    """
    rows = odometry_of(log)
    team, own = _fit_odometry(rows, log.truth)
    if any(isinstance(m, YawRate) for m in log.measurements):
        fused_log = replace(log, measurements=tuple(TeamGyroFusion().fuse(log.measurements)))
        fused, fused_own = _fit_odometry(odometry_of(fused_log), log.truth)
        note = "The turn scale and heading noise describe the wheels. The other settings were fitted with the gyro."
        team = replace(team, values={**team.values, **_translation(fused.values)}, notes=(*team.notes, note))
        own = {robot: {**values, **_translation(fused_own.get(robot, {}))} for robot, values in own.items()}
    if RATES[0] in team.values and any(isinstance(m, Displacement) and m.covariance for m in log.measurements):
        note = "The fitted noise replaces the covariance that the odometry reports."
        team = replace(team, others={"stated_covariance": False}, notes=(*team.notes, note))
    return (team, *(Fit("devices", len(rows[robot]), values, of=robot) for robot, values in own.items() if values))


def _translation(values: Mapping[str, Value]) -> dict[str, Value]:
    return {name: value for name, value in values.items() if not name.startswith(TURN_SETTINGS)}


def _fit_odometry(rows: Rows, truth: Mapping[str, Array]) -> tuple[Fit, dict[str, dict[str, Value]]]:
    """Return the team's fit, and the scales in which each robot differs from the team.

    The noise is what remains with these scales. Otherwise the differences between the robots would count as noise.
    """
    values, motion = _fit_scales_and_lag(rows, truth)
    fitted = {robot: _fit_robot(robot, rows, truth) if len(rows) > 1 else values for robot in rows}
    own = _select_differing_scales(fitted)
    scales: dict[str, dict[str, Any]] = {robot: {k: v.value for k, v in own[robot].items()} for robot in rows}
    long = spans(rows, truth, {robot: replace(motion, **scales[robot]) for robot in rows}, LONG_INTERVAL_S)
    # If the robots differ, the team's mean does not hold for a robot whose own scale is unknown.
    partial = {name for each in own.values() for name in each if not all(name in other for other in own.values())}
    team = _with_noise({name: value for name, value in values.items() if name not in partial}, long)
    notes = [
        f"The log does not determine {name} separately for {brief(', '.join(unknown))}. Drive for longer, with turns."
        for name in PARAMETERS[:2]
        if name in values and (unknown := [robot for robot in rows if name not in fitted[robot]])
    ]
    return replace(team, notes=(*team.notes, *notes)), own


def _fit_robot(robot: str, rows: Rows, truth: Mapping[str, Array]) -> dict[str, Value]:
    """Return the scales and the lag that one robot's drive determines."""
    for interval_s in OWN_INTERVALS_S:
        if values := _fit_scales_and_lag({robot: rows[robot]}, truth, interval_s)[0]:
            return values
    return {}


def _select_differing_scales(fitted: Mapping[str, Mapping[str, Value]]) -> dict[str, dict[str, Value]]:
    """Return each robot's own speed and turn scale, but only those in which the robots differ significantly."""
    differing = [name for name in PARAMETERS[:2] if do_differ([each[name] for each in fitted.values() if name in each])]
    return {robot: {k: v for k, v in values.items() if k in differing} for robot, values in fitted.items()}


def _with_noise(values: Mapping[str, Value], long: Spans) -> Fit:
    """Return the team's fit with the noise of the intervals ``long``, or with a note if they are too few."""
    known = np.isfinite(long.error).all(axis=1)
    error = long.error[known]
    if len(error) < FEWEST:
        what = "The odometry noise was" if values else "Odometry was"
        notes = [
            f"{what} not fitted. That needs {FEWEST * LONG_INTERVAL_S / 60:.0f} min of driving, summed over all robots."
        ]
        return Fit("motion", len(error), values, notes=(*notes, *_undetermined_notes(values)))
    noise, sigma = fit_noise(error, long.steps[known], long.stamp[known])
    return Fit("motion", len(error), {**values, **noise}, {}, tuple(_undetermined_notes(values)), _panels(error, sigma))


def _undetermined_notes(values: Mapping[str, Value]) -> list[str]:
    undetermined = [name for name in PARAMETERS if name not in values]
    if not values or not undetermined:
        return []
    cause = "Either the motion does not vary enough, or the robots differ too much for one common value."
    return [f"The log does not determine {' or '.join(undetermined)}, so the default is kept. {cause}"]


def _fit_scales_and_lag(
    rows: Rows, truth: Mapping[str, Array], interval_s: float = SHORT_INTERVAL_S
) -> tuple[dict[str, Value], Motion]:
    """Fit the odometry's speed scale, turn scale and time lag to the ground truth, with the Gauss-Newton method.

    Returns the values that the data determines, with confidence intervals, and odometry settings that apply them.
    """

    def evaluate(parameters: Array) -> Spans:
        return spans(rows, truth, dict.fromkeys(rows, _motion_settings(parameters)), interval_s)

    parameters, free = np.array([1.0, _guess_angular_scale(rows, truth), 0.1]), np.ones(3, dtype=bool)
    min_sensitivity = MIN_SENSITIVITY * interval_s / SHORT_INTERVAL_S
    slopes, differentiated_at = np.empty(0), np.full(3, np.inf)
    for step in range(12):
        current = evaluate(parameters)
        if (np.abs(parameters - differentiated_at) > DERIVATIVE_STEPS).any():  # Nearer slopes are the same.
            slopes, differentiated_at = _differentiate(evaluate, parameters, current.error), parameters
        use = np.isfinite(current.error).all(axis=1) & (np.abs(slopes).max(axis=(1, 2)) > min_sensitivity)
        if use.sum() < FEWEST:
            return {}, Motion()
        sigma = 1.4826 * np.median(np.abs(current.error[use]), axis=0) + 1e-6
        design = (slopes[use] / sigma[:, None]).reshape(-1, 3)
        target = design @ parameters - (current.error[use] / sigma).reshape(-1)
        stamps = np.repeat(current.stamp[use], 3)
        if step == 0:
            # A rough value is better than a default that is several half-widths away from it.
            distance = np.abs(fit_free_coefficients(design, target, DEFAULTS, free) - DEFAULTS)
            max_half_widths = np.maximum(MAX_HALF_WIDTHS, distance / REFUTING_HALF_WIDTHS)
            free = observable_coefficients(design, target, stamps, DEFAULTS, max_half_widths)
        before, parameters = parameters, fit_free_coefficients(design, target, DEFAULTS, free)
        if np.abs(parameters - before).max() < 1e-3:
            break
    _, half = jackknife(lambda keep: fit_free_coefficients(design[keep], target[keep], DEFAULTS, free), stamps)  # type: ignore[possibly-undefined]
    parameters[2] = max(parameters[2], 0.0)
    return {
        name: interval(parameters[k], half[k], least=0.0) for k, name in enumerate(PARAMETERS) if free[k]
    }, _motion_settings(parameters)


def _differentiate(evaluate: Callable[[Array], Spans], parameters: Array, error: Array) -> Array:
    """Return the slopes (S, 3, 3) of the ``error`` (S, 3) by the parameters. It is nearly linear in the scales."""
    changes = np.diag(DERIVATIVE_STEPS)
    speed, turn, lag = (evaluate(parameters + change).error for change in changes)
    differences = speed - error, turn - error, (lag - evaluate(parameters - changes[2]).error) / 2
    return np.asarray(np.stack(differences, axis=-1) / DERIVATIVE_STEPS)


def _guess_angular_scale(rows: Rows, truth: Mapping[str, Array]) -> float:
    """Return the median ratio of true to reported turns, or 1 if there are too few or their signs differ.

    Poses are not linear in the turn scale, so a fit that starts far from it would reject the turns as outliers.
    """
    short = spans(rows, truth, dict.fromkeys(rows, Motion()), GUESS_INTERVAL_S)
    reported = short.steps[:, :, 2].sum(axis=1)
    true = reported + short.error[:, 2]
    is_turn = true * reported > MIN_TURN_RAD**2
    return float(np.median(true[is_turn] / reported[is_turn])) if is_turn.sum() >= MIN_TURNS else 1.0


def _motion_settings(parameters: Array) -> Motion:
    linear_scale, angular_scale, lag = parameters.tolist()
    return replace(Motion(), linear_scale=linear_scale, angular_scale=angular_scale, lag=lag)


def _panels(error: Array, sigma: Array) -> tuple[Panel, ...]:
    """Return plots of the odometry's heading and forward errors against the σ that the noise model predicts.

    ``error`` and ``sigma`` (S, 3) hold x, y and heading for each of S time intervals.
    """
    title, none = f"odometry after {LONG_INTERVAL_S:.0f} s", np.zeros(len(error))
    turn, turn_sigma = np.degrees(error[:, 2]), np.degrees(sigma[:, 2])
    return (
        Panel(title, "expected σ [°]", "heading error [°]", turn_sigma, turn, none, turn_sigma),
        Panel(title, "expected σ [m]", "forward error [m]", sigma[:, 0], error[:, 0], none, sigma[:, 0]),
    )
