"""Fits the calibration and noise of ranges, bearings and RSSI to the ground truth."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from math import inf
from typing import Any

import numpy as np

from dgorl import se2
from dgorl.configuration import Radio
from dgorl.se2 import Array
from dgorl.sensing.radio import MINIMUM_DISTANCE
from dgorl.tools.calibration.blocked_links import find_blocked
from dgorl.tools.calibration.comparison import MIN_SOURCE_MEASUREMENTS, Comparison, remove_source_offsets
from dgorl.tools.calibration.correlation import (
    THINNING_S,
    are_errors_correlated,
    blocks_of,
    correlation_factor,
    is_independence_shown,
)
from dgorl.tools.calibration.fit import Fit, Panel
from dgorl.tools.calibration.statistics import (
    FEWEST,
    Mask,
    Value,
    fit_free_coefficients,
    interval,
    jackknife,
    observable_coefficients,
    robust,
    spread,
)

OUTLIER_FRACTION = 0.01
"""A robust kernel is selected if more than this fraction of the errors exceeds 4σ."""


@dataclass(frozen=True)
class Calibrated:
    """A fitted sensor model: its P parameters, and the expected value and the residual of each of N measurements."""

    settings: Array
    expected: Array
    error: Array


DISTANCE_LABEL = "true distance [m]"
LABELS = {"ranging": ("ranges", "m", "m"), "radio": ("RSSI", "dBm", "dB"), "bearings": ("bearings", "°", "°")}
"""The plot title, the measurement unit and the error unit of each sensor, by its configuration section."""

Calibration = Callable[[Mask], Calibrated]


def fit_ranges(c: Comparison) -> tuple[Fit, ...]:
    """Fit ``true range = scale * reported + offset`` and the noise, and then each radio's offset if the radios differ.

    Only ranges with line of sight are fitted, because the estimator leaves out the others too.
    """
    is_blocked = find_blocked(c)
    if len(c.stamp) - is_blocked.sum() < FEWEST:
        is_blocked[:] = False
    clear = c.select(~is_blocked)
    team, do_pairs_differ = _fit_clear_ranges(clear)
    if is_blocked.any():
        note = f"{100 * is_blocked.mean():.0f} % of the ranges are too long, as behind obstacles, and are not fitted."
        team = replace(team, others={**team.others, "kernel": "cauchy"}, notes=(note, *team.notes))
    return (team, *(_fit_radio_offsets(clear, team.values) if do_pairs_differ else ()))


def _fit_radio_offsets(c: Comparison, team: Mapping[str, Value]) -> Iterator[Fit]:
    """Split what the team's scale and offset leave of each pair's bias among the radios. That takes three radios."""
    pairs: list[int] = np.flatnonzero(np.bincount(c.pair) >= MIN_SOURCE_MEASUREMENTS).tolist()
    radios = sorted({name for pair in pairs for name in c.names[pair]})
    if len(radios) < 3:
        return
    scale, offset = (
        team[name].value if name in team else default for name, default in (("scale", 1.0), ("offset", 0.0))
    )
    missing = c.distance - scale * c.measured - offset
    belongs = np.array([[radio in c.names[pair] for radio in radios] for pair in pairs], dtype=float)
    # A mean keeps the jackknife valid, which a median would not. Clipping protects it from outliers.
    for rows in (c.pair == pair for pair in pairs):
        middle = np.median(missing[rows])
        limit = 3.0 * 1.4826 * np.median(np.abs(missing[rows] - middle))
        missing[rows] = np.clip(missing[rows], middle - limit, middle + limit)

    def estimate(keep: Mask) -> Array:
        counts, sums = (np.bincount(c.pair[keep], each, len(c.names))[pairs] for each in (None, missing[keep]))
        return np.asarray(np.linalg.pinv(belongs[counts > 0]) @ (sums[counts > 0] / counts[counts > 0]))

    counts = np.bincount(c.pair)[pairs] @ belongs
    for radio, count, value, half in zip(radios, counts, *jackknife(estimate, c.stamp), strict=True):
        yield Fit("devices", int(count), {"range_offset": interval(value, half)}, of=radio)


def _fit_clear_ranges(c: Comparison) -> tuple[Fit, bool]:
    """Return the team's range settings, and whether the pairs differ significantly in their biases.

    The reported range is regressed on the true range, because only the reported range is noisy.
    """
    design, defaults = np.column_stack([np.ones(len(c.stamp)), c.distance]), np.array([0.0, 1.0])
    c, offsets = remove_source_offsets(c, design)
    free = observable_coefficients(design, c.measured, c.stamp, defaults, np.array([np.inf, 0.1]))

    def calibration(keep: Mask) -> Calibrated:
        bias, slope = fit_free_coefficients(design[keep], c.measured[keep], defaults, free)
        expected = design @ (bias, slope)
        return Calibrated(np.array([1.0 / slope, -bias / slope]), expected, (c.measured - expected) / slope)

    notes = () if free[1] else ("The distances vary too little to separate scale from offset, so the scale stays 1.",)
    fit = _fit(c, calibration, "ranging", ("scale", "offset"), ("sigma", "sigma_per_metre"), notes, offsets)
    return fit, len(offsets) > 1


def fit_rssi(c: Comparison) -> Fit:
    """Fit ``RSSI = A - 10 η log10(d)`` and the standard deviation of the shadowing."""
    defaults = np.array([Radio().rssi_at_1m_dbm, Radio().path_loss_exponent])
    design = path_loss_design(c.distance)
    c, offsets = remove_source_offsets(c, design)
    free = observable_coefficients(design, c.measured, c.stamp, defaults, np.array([np.inf, 1.0]))

    def calibration(keep: Mask) -> Calibrated:
        model = fit_free_coefficients(design[keep], c.measured[keep], defaults, free)
        return Calibrated(model, design @ model, c.measured - design @ model)

    notes = () if free[1] else (f"The distances vary too little to fit the exponent, so it stays {defaults[1]:g}.",)
    return _fit(c, calibration, "radio", ("rssi_at_1m_dbm", "path_loss_exponent"), ("sigma_db",), notes, offsets)


def fit_bearings(c: Comparison) -> Fit:
    """Fit ``true bearing = reported + offset`` and the noise."""
    difference = c.bearing - c.measured
    mean_offset = float(np.angle(np.exp(1j * difference).sum()))
    difference = se2.wrap(difference - mean_offset)
    even, offsets = remove_source_offsets(replace(c, measured=-difference), np.ones((len(difference), 1)))
    difference, c = se2.wrap(-even.measured), replace(c, measured=c.measured + even.measured + difference)

    def calibration(keep: Mask) -> Calibrated:
        rest = robust(np.ones((int(keep.sum()), 1)), difference[keep])
        return Calibrated(se2.wrap(rest + mean_offset), c.bearing - rest - mean_offset, rest - difference)

    return _fit(c, calibration, "bearings", ("offset",), ("sigma",), (), offsets)


def path_loss_design(distance: Array) -> Array:
    """Return the design matrix (N, 2) that maps (A, η) to the RSSI at distances (N,) in meters."""
    return np.column_stack([np.ones(len(distance)), -10.0 * np.log10(np.maximum(distance, MINIMUM_DISTANCE))])


def _fit(
    c: Comparison,
    calibration: Calibration,
    section: str,
    settings: tuple[str, ...],
    sigmas: tuple[str, ...],
    notes: tuple[str, ...],
    offsets: Array,
) -> Fit:
    """Fit a sensor's calibration parameters and its noise σ, with confidence intervals.

    For ranges and bearings, σ is inflated if the errors are correlated in time. For RSSI, ``reciprocity`` is set to 0
    only if the data shows independent errors, because that setting turns off the estimator's shadowing model.
    ``offsets`` are the offsets of the pairs or observers, which have already been removed from ``c``.
    """
    overall = calibration(np.ones(len(c.stamp), dtype=bool))
    grows = len(sigmas) == 2 and _grows_with_distance(c, overall.error)
    thinning = THINNING_S if are_errors_correlated(c, overall.error) else 0.0
    block = blocks_of(c, thinning)
    # Unless `radio.reciprocity` is set, the estimator models correlated RSSI itself and needs the σ of one value.
    is_inflated = section != "radio" or (not thinning and is_independence_shown(c, overall.error))

    def estimate(keep: Mask) -> Array:
        found = calibration(keep)
        single_sigma = spread(found.error[keep], c.distance[keep], grows)
        factor = correlation_factor((found.error / (single_sigma[0] + single_sigma[1] * c.distance))[keep], block[keep])
        return np.concatenate([found.settings, (factor if is_inflated else 1.0) * single_sigma, single_sigma])

    value, half = jackknife(estimate, c.stamp)
    names = (*settings, *sigmas[: 1 + grows])
    least = [0.0 if name in sigmas else -inf for name in names]
    values = {name: interval(value[k], half[k], least[k]) for k, name in enumerate(names) if half[k] > 0}
    single_sigma = value[-2] + value[-1] * c.distance
    others: dict[str, Any] = {"reciprocity": 0.0} if section == "radio" and is_inflated else {}
    if thinning:
        others["thinning"] = thinning
    if thinning and is_inflated:
        notes += (
            f"One measurement has σ = {_format_range(single_sigma)}. The setting is larger because successive errors "
            "are correlated.",
        )
    if np.ptp(offsets) > np.median(single_sigma):
        notes += (_offset_note(section, offsets),)
    outliers = float((np.abs(overall.error) > 4.0 * single_sigma).mean())
    if outliers > OUTLIER_FRACTION:
        others["kernel"] = "cauchy"
        notes += (f"{100 * outliers:.0f} % of the errors exceed 4σ, so a robust kernel is selected.",)
    return Fit(section, len(c.stamp), values, others, notes, _panels(c, section, overall, single_sigma))


def _grows_with_distance(c: Comparison, error: Array) -> bool:
    """Return whether the standard deviation of the measurement errors (N,) grows significantly with distance."""
    value, half = jackknife(lambda keep: spread(error[keep], c.distance[keep], True), c.stamp)
    return bool(value[1] > 2.0 * half[1])


def _offset_note(section: str, offsets: Array) -> str:
    """Return a sentence for the user on how much the bias differs between robot pairs (for bearings, observers)."""
    is_angle = section == "bearings"
    difference = float(np.degrees(np.ptp(offsets)) if is_angle else np.ptp(offsets))
    sources, unit = "observers" if is_angle else "pairs", LABELS[section][2]
    return f"The {sources} differ by up to {difference:.2g} {unit}. σ excludes this, as it is estimated online."


def _format_range(sigma: Array) -> str:
    low, high = float(sigma.min()), float(sigma.max())
    return f"{low:.2g}" if high - low < 0.01 * high else f"{low:.2g} to {high:.2g}"


def _panels(c: Comparison, section: str, overall: Calibrated, sigma: Array) -> tuple[Panel, ...]:
    """Return plots of the measurements and their residuals. Angles are shown in degrees."""
    title, unit, error_unit = LABELS[section]
    is_angle = section == "bearings"
    scale = float(np.degrees(1.0)) if is_angle else 1.0
    x, x_label = (scale * c.bearing, "true bearing [°]") if is_angle else (c.distance, DISTANCE_LABEL)
    y, expected, sigma = scale * c.measured, scale * overall.expected, scale * sigma
    return (
        Panel(title, x_label, f"measured [{unit}]", x, y, expected, sigma),
        Panel(
            f"{title}: residuals",
            DISTANCE_LABEL,
            f"error [{error_unit}]",
            c.distance,
            scale * overall.error,
            0 * sigma,
            sigma,
        ),
    )
