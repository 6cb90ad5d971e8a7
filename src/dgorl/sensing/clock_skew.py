"""Finds the robots whose clocks differ in a recording, by the ranges that both ends of a link measure.

Both ends see the same distance, each on its own clock. The shift that aligns the two series is therefore the
difference of their clocks. A link that only one end measures shows nothing, and neither does a constant distance.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from statistics import median_low
from typing import Any, get_args

import numpy as np

from dgorl.configuration import SensorName
from dgorl.findings import Code
from dgorl.measurements import Displacement, Measurement, Odometry, Range
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault

_LEAST_SKEW_S = 0.4
"""The estimator learns a smaller delay, which the filters of radios cause too."""
_LARGEST_SKEW_S = 60.0
_LEAST_RANGES = 40
_MOST_RANGES = 300
"""Two series are compared at this many times."""
_CONTRAST = 2.0
"""A shift is evident if it divides the difference between two series by this, compared with its rivals."""

Series = tuple[Array, Array]
"""The timestamps in seconds and the values in meters of the ranges that one end has measured."""


def find_clock_skews(measurements: Iterable[Measurement]) -> dict[str, float]:
    """Return by how many seconds the clock of each robot is ahead of that of the majority, if any is."""
    rows = defaultdict[tuple[str, str], list[tuple[float, float]]](list)
    driven_until: dict[str, float] = {}
    for m in measurements:
        if isinstance(m, Range):
            rows[m.robot, m.peer].append((m.stamp, m.range))
        elif isinstance(m, (Odometry, Displacement)):
            driven_until[m.robot] = m.end
    series = {link: _as_series(own) for link, own in rows.items() if len(own) >= _LEAST_RANGES}
    pairs = [(a, b) for a, b in sorted(series) if a < b and (b, a) in series and driven_until.keys() >= {a, b}]
    if not any(_is_shifted(series[a, b], series[b, a]) for a, b in pairs):
        return {}
    shifts = {(a, b): shift for a, b in pairs if (shift := _align(series[a, b], series[b, a])) is not None}
    skews = _solve(shifts)
    # A radio that is only late also ends later than its robot's odometry, whereas a clock moves both.
    measured_until = {a: max(stamps[-1] for (end, _), (stamps, _) in series.items() if end == a) for a in skews}
    lags = {name: measured_until[name] - driven_until[name] for name in skews}
    usual = min(lags.values(), key=abs, default=0.0)
    return {
        name: round(skew, 2)
        for name, skew in skews.items()
        if abs(skew) >= _LEAST_SKEW_S and max(abs(lag - usual) for lag in lags.values()) < abs(skew) / 2
    }


def correct_clock(robot: str, skew: float) -> dict[str, Any]:
    """Return the entry of the setting ``corrections`` that sets a robot's clock back by ``skew`` seconds."""
    return {"robot": robot, "sensors": list(get_args(SensorName)), "time_offset": -skew}


def skewed_clock(robot: str, skew: float, since: float, others: str = "the others") -> SensorFault:
    """Return the fault of a robot whose clock is ``skew`` seconds ahead of that of ``others``."""
    symptom = f"is {abs(skew):.2f} s {'ahead of' if skew > 0 else 'behind'} that of {others}"
    advice = "synchronize the clocks, as with chrony"
    return SensorFault(robot, "clock", since, symptom, "its timestamps are corrected", advice, Code.CLOCK_SKEWED)


def _as_series(rows: list[tuple[float, float]]) -> Series:
    stamps, values = np.array(sorted(rows)).T
    return stamps, values


def _differ(first: Series, second: Series, shifts: Array) -> Array:
    """Return the typical difference (K,) in meters of two series, if the second clock is ahead by each of K shifts."""
    stride = -(-len(first[0]) // _MOST_RANGES)
    stamps = first[0][::stride] + shifts[:, None]
    differences = np.interp(stamps, *second, left=np.nan, right=np.nan) - first[1][::stride]
    overlaps = np.isfinite(differences).mean(axis=1) >= 0.5
    found = np.full(len(shifts), np.inf)
    if overlaps.any():
        rows = differences[overlaps]
        medians = np.nanmedian(rows, axis=1)
        deviations = np.abs(rows - medians[:, None])
        found[overlaps] = np.nanquantile(deviations, 0.75, axis=1)
    return found


def _is_shifted(first: Series, second: Series) -> bool:
    """Return whether two series differ by more than the noise of either. Most recordings need no further test."""
    noise = max(np.quantile(np.abs(np.diff(values, 2)), 0.75) for _, values in (first, second)) / 3**0.5
    return bool(_differ(first, second, np.zeros(1))[0] > _CONTRAST * noise)


def _align(first: Series, second: Series) -> float | None:
    """Return by how many seconds the clock of the second series is ahead, or None if several shifts fit."""
    step = _LEAST_SKEW_S / 2
    coarse = np.arange(-_LARGEST_SKEW_S, _LARGEST_SKEW_S, step)
    differences = _differ(first, second, coarse)
    fine = coarse[differences.argmin()] + np.linspace(-step, step, 21)
    refined = _differ(first, second, fine)
    best = float(fine[refined.argmin()])
    rivals = differences[np.abs(coarse - best) > 5 * _LEAST_SKEW_S]
    return best if _CONTRAST * refined.min() < rivals.min() else None


def _solve(shifts: Mapping[tuple[str, str], float]) -> dict[str, float]:
    """Return the skew of each clock from the median one, or none if the shifts of the pairs contradict each other."""
    names = sorted({name for pair in shifts for name in pair})
    if not names:
        return {}
    signs = np.array([[(name == b) - (name == a) for name in names] for a, b in shifts], float)
    measured = np.array(list(shifts.values()))
    skews, _, rank, _ = np.linalg.lstsq(signs, measured, rcond=None)
    if rank < len(names) - 1 or np.abs(signs @ skews - measured).max() > _LEAST_SKEW_S:
        return {}
    reference = skews[0] if len(names) == 2 else median_low(skews.tolist())
    return dict(zip(names, (skews - reference).tolist(), strict=True))
