"""Notices two robots whose fixes are in different frames, as when each has built its own map."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from math import tau

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from dgorl.configuration import Configuration
from dgorl.findings import Finding, warning
from dgorl.logs.log import Log
from dgorl.measurements import Fix, Range
from dgorl.se2 import Array
from dgorl.sensing.faults import FIX

Points = NDArray[np.complex128]


@dataclass(frozen=True)
class _Tuning:
    longest_gap_s: float = 2.5
    """Fixes are not interpolated across a longer gap."""
    least_ranges: int = 30
    most_ranges: int = 300
    """More ranges of a pair would only take time."""
    least_misfit_m: float = 0.5
    """Antenna positions and range biases can explain a smaller median error."""
    least_gain: float = 3.0
    """Moving one map must fit this many times better than a bias of the ranges."""
    stretch_ranges: int = 10
    """If this many ranges in a row fit only without that move, the frames agree, and a localizer has jumped."""
    kernel_width_m: float = 0.3
    iterations: int = 25


_TUNING = _Tuning()


def check_maps(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Warn of each pair of robots whose ranges fit their fixes only after one robot's fixes are moved as a whole."""
    fixes: dict[str, list[Fix]] = defaultdict(list)
    for m in log.measurements:
        if isinstance(m, Fix) and not m.by_operator:
            fixes[m.robot].append(m)
    if len(fixes) < 2:
        return
    ranges: dict[tuple[str, ...], list[tuple[float, float]]] = defaultdict(list)
    for m in log.measurements:
        if isinstance(m, Range) and m.robot in fixes and m.peer in fixes:
            ranges[tuple(sorted((m.robot, m.peer)))].append((m.stamp, configuration.ranging.scale * m.range))
    for (a, b), rows in sorted(ranges.items()):
        if misfits := _compare(fixes[a], fixes[b], np.array(rows)):
            before, after = misfits
            what = (
                f"the maps of {a} and {b} differ: their fixes miss the ranges between them by {before:.1f} m, "
                f"but only by {after:.2f} m once one map is shifted and turned"
            )
            yield warning(FIX, what, "give both robots the same map and origin, or use the fixes of only one")


def _compare(own: Sequence[Fix], other: Sequence[Fix], rows: Array) -> tuple[float, float] | None:
    """Return the median errors of ranges (t, meters) before and after an alignment, if that explains them."""
    stamps, distances = rows.T
    first = _interpolate(own, stamps)
    second = _interpolate(other, stamps)
    known = np.flatnonzero(np.isfinite(first + second))
    if len(known) < _TUNING.least_ranges:
        return None
    known = known[:: 1 + len(known) // _TUNING.most_ranges]
    errors = np.abs(first - second)[known] - distances[known]
    before = float(np.median(np.abs(errors)))
    variance = sum(np.median([fix.full_covariance[0] for fix in each]) for each in (own, other))
    if before < max(_TUNING.least_misfit_m, 3 * np.sqrt(variance)):
        return None
    aligned = min(_align(first[known], second[known], distances[known]), key=np.median)
    after = float(np.median(aligned))
    with_bias = np.median(np.abs(errors - np.median(errors)))
    is_explained = _TUNING.least_gain * after < with_bias
    return (before, after) if is_explained and not _has_jumped(np.abs(errors), aligned) else None


def _has_jumped(given: Array, aligned: Array) -> bool:
    """Return whether the alignment spoils a stretch that fits. The sizes (N,) of the errors are in time order."""
    before, after = (np.median(sliding_window_view(each, _TUNING.stretch_ranges), axis=1) for each in (given, aligned))
    return bool((after > _TUNING.least_gain * np.maximum(before, _TUNING.kernel_width_m)).any())


def _interpolate(fixes: Sequence[Fix], stamps: Array) -> Points:
    """Return the positions at some times, with NaN where there were no fixes."""
    t, x, y = np.array(sorted((fix.stamp, fix.x, fix.y) for fix in fixes)).T
    gaps = np.diff(t, prepend=-np.inf, append=np.inf)[np.searchsorted(t, stamps)]
    return np.asarray(np.where(gaps <= _TUNING.longest_gap_s, np.interp(stamps, t, x + 1j * y), np.nan))


def _align(first: Points, second: Points, distances: Array) -> Iterator[Array]:
    """Move ``second`` rigidly to fit the distances, and yield the sizes (N,) of the errors for each initial guess."""
    angles = np.linspace(0.0, tau, 6, endpoint=False)
    for turn, direction in product(angles, angles):
        arms = (second - second.mean()) * np.exp(1j * turn)
        center = first.mean() + np.median(distances) * np.exp(1j * direction)
        for _ in range(_TUNING.iterations):
            offsets = center + arms - first
            errors = np.abs(offsets) - distances
            along = np.exp(1j * np.angle(offsets))
            jacobian = np.column_stack([along.real, along.imag, (1j * arms * along.conj()).real])
            weights = np.maximum(np.abs(errors), _TUNING.kernel_width_m) ** -0.5
            dx, dy, dtheta = np.linalg.lstsq(weights[:, None] * jacobian, -weights * errors, rcond=None)[0]
            center += complex(dx, dy)
            arms *= np.exp(1j * dtheta)
        yield np.abs(errors)  # type: ignore[possibly-undefined]
