"""Checks whether the ranges fit robots on one plane, or at their reported heights.

For four robots, the matrix −½ J D² J of classical scaling has three positive eigenvalues if they form a tetrahedron,
and two if they lie in a plane (W. S. Torgerson, "Multidimensional scaling: I", Psychometrika 17, 1952). The third
eigenvalue is (uᵀz)², where z holds the heights and u is its eigenvector.

A common range bias b also raises that eigenvalue, by −b uᵀDu. Heights are therefore reported only if the eigenvalue is
raised and varies more than the best bias and the range noise can explain. The test needs four robots, and no odometry.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import combinations, islice
from math import sqrt

import numpy as np

from dgorl.calibration.statistics import FEWEST, jackknife
from dgorl.configuration import Configuration
from dgorl.diagnostics.findings import Finding, note, warning
from dgorl.estimator.sensors.height import Heights, heights_of
from dgorl.logs.log import Log
from dgorl.logs.stamps import active_spans
from dgorl.measurements import Range, Rssi
from dgorl.se2 import Array
from dgorl.sensing.radio import antennas_of

AREA = "log"
_SAMPLE_PERIOD_S, _NEAREST_RANGE_S = 1.0, 1.0
"""Ranges are interpolated every ``_SAMPLE_PERIOD_S``, where one lies within ``_NEAREST_RANGE_S`` on each side."""
_MOST_QUADRUPLES = 35
"""At most this many sets of four robots are tested, which is all sets in a team of seven."""
_MOST_CANDIDATES = 100_000
"""At most this many sets of four robots are checked for ranges between all pairs.

This bounds the search in a large team with few links.
"""
_RANGE_ERROR_M = 0.15
"""The smallest range error that is assumed, including the biases of individual links."""
_LEAST_SCATTER = 1.5
"""A height error is reported only if the deviation from a plane varies this many times more than noise explains."""

Pair = tuple[str, str]


def check_heights(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Report height data that the estimator cannot use, and ranges that do not fit the robots' assumed heights."""
    heights = heights_of(log.measurements)
    used = any(isinstance(m, Range | Rssi) for m in log.measurements)
    if heights and not used:
        yield note(AREA, "the heights are not used, because the log has no ranges or RSSI", "record ranges or RSSI")
    if log.altitudes and not heights:
        what = "altitude.csv holds terrain heights, which only the baseline `trn` uses"
        yield note(AREA, what, "put the heights of flying robots in heights.csv (t,robot,z,sigma)")
    error = _height_error(log, configuration, heights) if used else 0.0
    if error > 0.0 and heights:
        what = f"the ranges do not fit the reported heights, which are off by about {error:.1f} m"
        yield warning(AREA, what, "give z in meters above the ground plane; a robot without heights is on that plane")
    elif error > 0.0:
        what = f"the ranges do not fit robots on one plane: some are about {error:.1f} m higher than others"
        yield warning(AREA, what, "record heights (heights.csv: t,robot,z,sigma), or set `antennas` if they are fixed")


def _height_error(log: Log, configuration: Configuration, heights: Mapping[str, Heights]) -> float:
    """Return by how many meters the ranges suggest that the robots' assumed heights are wrong, or 0 if they do not."""
    planar = _planar_distances(log, configuration, heights)
    table = np.concatenate([np.zeros((0, 4)), *_third_eigenvalues(log, planar)])
    if len(table) < FEWEST:
        return 0.0
    stamps, raised, by_bias, sigma = table.T
    found, half = jackknife(lambda keep: _bias(raised[keep] / sigma[keep], by_bias[keep] / sigma[keep]), stamps)
    scatter = 1.4826 * float(np.median(np.abs(raised - found * by_bias) / sigma))
    return sqrt(max(float(raised.mean()), 0.0)) if found > half and scatter > _LEAST_SCATTER else 0.0


def _bias(raised: Array, by_bias: Array) -> Array:
    """Return the constant range bias (1,) in meters that best explains why the robots do not seem to lie in a plane.

    ``raised`` holds the third eigenvalues from multidimensional scaling of the ranges, which are zero on a plane.
    ``by_bias`` holds their derivatives with respect to the bias.
    """
    return np.atleast_1d(by_bias @ raised / (by_bias @ by_bias))


def _planar_distances(
    log: Log, configuration: Configuration, heights: Mapping[str, Heights]
) -> dict[Pair, tuple[Array, Array]]:
    """Return each pair's timestamps and squared horizontal distances, given the known heights and antennas."""
    pairs: dict[Pair, list[tuple[float, float]]] = defaultdict(list)
    ranging = configuration.ranging
    for m in log.measurements:
        if isinstance(m, Range):
            a, b = sorted((m.robot, m.peer))
            pairs[a, b].append((m.stamp, ranging.scale * m.range + ranging.offset))
    found = {}
    for pair, rows in pairs.items():
        stamps, meters = np.array(sorted(rows)).T
        z = [np.full(len(stamps), antennas_of(configuration, robot)[""][2]) for robot in pair]
        for k, robot in enumerate(pair):
            if robot in heights:
                z[k] = z[k] + heights[robot].at(stamps, np.inf)[0]
        found[pair] = stamps, meters**2 - (z[0] - z[1]) ** 2
    return found


def _third_eigenvalues(log: Log, planar: Mapping[Pair, tuple[Array, Array]]) -> Iterator[Array]:
    """Yield an array (N, 4) for each set of four robots, which shows over time how far they are from lying in a plane.

    The columns are the time, the third eigenvalue of classical multidimensional scaling in m² (zero on a plane), its
    derivative by a range bias in m, and its standard deviation in m².
    """
    if not planar:
        return
    spans = active_spans(np.concatenate([stamps for stamps, _ in planar.values()]))
    grid = np.concatenate([np.arange(first, last, _SAMPLE_PERIOD_S) for first, last in spans])
    at = {pair: _interpolated(grid, *series) for pair, series in planar.items()}
    centered = np.eye(4) - 0.25
    ranged = sorted({robot for pair in planar for robot in pair}.intersection(log.robots))
    candidates = islice(combinations(ranged, 4), _MOST_CANDIDATES)
    whole = (f for f in candidates if all(pair in at for pair in combinations(f, 2)))
    for four in islice(whole, _MOST_QUADRUPLES):
        squares = np.zeros((len(grid), 4, 4))
        for (i, a), (j, b) in combinations(enumerate(four), 2):
            squares[:, i, j] = squares[:, j, i] = at[a, b]
        known = np.isfinite(squares).all(axis=(1, 2))
        values, vectors = np.linalg.eigh(-centered @ squares[known] @ centered / 2)
        # The vector of ones always has the eigenvalue 0, so take the smallest of the other three.
        of_ones = np.abs(vectors.sum(axis=1)).argmax(axis=1)
        values[np.arange(len(values)), of_ones] = np.inf
        third = values.argmin(axis=1)
        rows = np.arange(len(values))
        u = vectors[rows, :, third]
        distance = np.sqrt(np.maximum(squares[known], 0.0))
        by_each = u[:, :, None] * distance * u[:, None]  # The derivative by the range d_ij is −2 d_ij u_i u_j.
        sigma = _RANGE_ERROR_M * np.sqrt(2 * (by_each**2).sum(axis=(1, 2)))
        yield np.column_stack([grid[known], values[rows, third], -by_each.sum(axis=(1, 2)), sigma])[sigma > 0]


def _interpolated(grid: Array, stamps: Array, values: Array) -> Array:
    """Interpolate values at the times of a grid. The result is NaN where no measurement is near."""
    after = np.searchsorted(stamps, grid).clip(1, len(stamps) - 1) if len(stamps) > 1 else np.zeros(len(grid), int)
    near = (np.abs(stamps[after] - grid) <= _NEAREST_RANGE_S) & (np.abs(grid - stamps[after - 1]) <= _NEAREST_RANGE_S)
    return np.where(near, np.interp(grid, stamps, values), np.nan)
