"""Checks whether the ranges fit robots on one plane, or at their reported heights.

For four robots, the matrix −½ J D² J of classical scaling has three positive eigenvalues if they form a tetrahedron,
and two if they lie in a plane (W. S. Torgerson, "Multidimensional scaling: I", Psychometrika 17, 1952). The third
eigenvalue is (uᵀz)², where z holds the heights and u is its eigenvector.

A common range bias b also raises that eigenvalue, by −b uᵀDu. Heights are therefore reported only if the eigenvalue is
raised and varies more than the best bias and the range noise can explain. The test needs four robots, and no odometry.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, islice
from math import sqrt

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimator.store.heights import Heights, heights_of
from dgorl.findings import Finding, note, warning
from dgorl.logs.log import Log
from dgorl.logs.stamps import active_spans
from dgorl.measurements import Height, Range, Rssi
from dgorl.se2 import Array
from dgorl.sensing.height_direction import CLIMB_M
from dgorl.sensing.height_offsets import configured_offset
from dgorl.sensing.radio import antennas_of
from dgorl.tools.calibration.heights import find_jumping, is_estimating_offsets
from dgorl.tools.calibration.statistics import FEWEST, jackknife
from dgorl.tools.diagnostics.repairs.streams import Link, interpolate_ranges, split_into_links

AREA = "log"
_SAMPLE_PERIOD_S = 1.0
"""The ranges are interpolated at this interval."""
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
_LARGEST_OFFSET_M = 5.0
"""A larger height offset needs a search of its own."""
_ENDED_S = 10.0
"""A robot's heights have ended if its ranges go on for this much longer."""

Pair = tuple[str, str]


def check_heights(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Report height data that the estimator cannot use, and ranges that do not fit the robots' assumed heights."""
    heights = heights_of(log.measurements)
    used = any(isinstance(m, Range | Rssi) for m in log.measurements)
    if heights and not used:
        yield note(AREA, "the heights are not used, because the log has no ranges or RSSI", "record ranges or RSSI")
    if used and (jumping := find_jumping(log)):
        what = f"the heights of {', '.join(jumping)} jump, as those of a rangefinder do over furniture"
        yield warning(AREA, what, "use the z of the odometry instead; height offsets cannot follow such jumps")
    if inverted := _find_inverted(log):
        what = f"the heights of {', '.join(inverted)} fall while their ground truth rises"
        yield warning(AREA, what, "change the sign of z, which must point up and not down as in NED")
    if heights:
        yield from _check_ends(heights, split_into_links(log.measurements, configuration))
    if log.altitudes and not heights:
        what = "altitude.csv holds terrain heights, which only the baseline `trn` uses"
        yield note(AREA, what, "put the heights of flying robots in heights.csv (t,robot,z,sigma)")
    error = (
        _height_error(log, configuration, heights) if used and not is_estimating_offsets(log, configuration) else 0.0
    )
    if error > 0.0 and heights:
        what = f"the ranges do not fit the reported heights, which are off by about {error:.1f} m"
        yield warning(AREA, what, "give z in meters above the ground plane; a robot without heights is on that plane")
    elif error > 0.0:
        what = f"the ranges do not fit robots on one plane: some are about {error:.1f} m higher than others"
        advice = "record heights in heights.csv, or set `antennas` or `priors.height_offset`"
        yield warning(AREA, what, f"{advice}; on a level floor, suspect NLOS")


def find_distant_level(log: Log, configuration: Configuration) -> Finding | None:
    """Return a note if some heights differ by far more than the ranges allow, as when one counts from sea level."""
    if not (heights := heights_of(log.measurements)):
        return None

    def height_of(robot: str, stamps: Array) -> Array:
        reported = heights[robot].at(stamps, np.inf)[0] if robot in heights else np.zeros(len(stamps))
        return reported + configured_offset(configuration, robot)

    links = split_into_links(log.measurements, configuration)
    rises = [(height_of(link.ends[0], link.stamp) - height_of(link.ends[1], link.stamp), link) for link in links]
    excesses = [(float(np.median(np.abs(rise) - link.meters)), link.ends) for rise, link in rises]
    excess, ends = max(excesses, default=(0.0, ()))
    if excess <= _LARGEST_OFFSET_M:
        return None
    what = f"the heights of {' and '.join(ends)} differ by {excess:.0f} m more than their ranges allow"
    remedy = "count all heights from the ground, or set `height_offset` under `devices`"
    return note(AREA, f"{what}, so the start is slower and the installation is not tested", remedy)


def _check_ends(heights: Mapping[str, Heights], links: Sequence[Link]) -> Iterator[Finding]:
    """Report heights that end before the ranges do."""
    for robot, own in sorted(heights.items()):
        last_s = float(own.since(np.inf)[-1, 0])
        ranged_until_s = max((float(link.stamp.max()) for link in links if robot in link.ends), default=last_s)
        if ranged_until_s > last_s + _ENDED_S:
            what = f"the heights of {robot} end at t = {last_s:.12g} s, so its later heights are unknown"
            yield warning(AREA, what, "record heights for the whole flight")


def _height_error(log: Log, configuration: Configuration, heights: Mapping[str, Heights]) -> float:
    """Return by how many meters the ranges suggest that the robots' assumed heights are wrong, or 0 if they do not."""
    if not (links := split_into_links(log.measurements, configuration)):
        return 0.0
    spans = active_spans(np.concatenate([link.stamp for link in links]))
    grid = np.concatenate([np.arange(first, last, _SAMPLE_PERIOD_S) for first, last in spans])
    z = {robot: np.full(len(grid), antennas_of(configuration, robot)[""][2]) for robot in log.robots}
    z |= {robot: z[robot] + heights[robot].at(grid, np.inf)[0] for robot in z.keys() & heights.keys()}
    by_pair = defaultdict[Pair, list[Link]](list)
    for link in (link for link in links if z.keys() >= {*link.ends}):
        by_pair[min(link.ends), max(link.ends)].append(link)
    planar = {(a, b): interpolate_ranges(grid, own) ** 2 - (z[a] - z[b]) ** 2 for (a, b), own in by_pair.items()}
    table = np.concatenate([np.zeros((0, 4)), *_third_eigenvalues(grid, planar)])
    if len(table) < FEWEST:
        return 0.0
    stamps, raised, by_bias, sigma = table.T
    y, x = raised / sigma, by_bias / sigma
    bias, half = jackknife(lambda keep: np.atleast_1d(x[keep] @ y[keep] / (x[keep] @ x[keep])), stamps)
    scatter = 1.4826 * float(np.median(np.abs(y - bias * x)))
    return sqrt(max(float(raised.mean()), 0.0)) if bias > half and scatter > _LEAST_SCATTER else 0.0


def _third_eigenvalues(grid: Array, planar: Mapping[Pair, Array]) -> Iterator[Array]:
    """Yield an array (N, 4) for each set of four robots, from the squared horizontal distances at the times ``grid``.

    The columns are the time, the third eigenvalue in m², its derivative by a range bias in m, and its σ in m².
    """
    basis = np.linalg.eigh(np.eye(4) - 0.25)[1][:, 1:]  # It omits the vector of ones, whose eigenvalue is always 0.
    candidates = islice(combinations(sorted({robot for pair in planar for robot in pair}), 4), _MOST_CANDIDATES)
    whole = (four for four in candidates if all(pair in planar for pair in combinations(four, 2)))
    for four in islice(whole, _MOST_QUADRUPLES):
        squares = np.zeros((len(grid), 4, 4))
        for (i, a), (j, b) in combinations(enumerate(four), 2):
            squares[:, i, j] = squares[:, j, i] = planar[a, b]
        known = np.isfinite(squares).all(axis=(1, 2))
        values, vectors = np.linalg.eigh(-basis.T @ squares[known] @ basis / 2)
        u, distance = vectors[:, :, 0] @ basis.T, np.sqrt(np.maximum(squares[known], 0.0))
        by_each = u[:, :, None] * distance * u[:, None]  # The derivative by the range d_ij is −2 d_ij u_i u_j.
        sigma = _RANGE_ERROR_M * np.sqrt(2 * (by_each**2).sum(axis=(1, 2)))
        yield np.column_stack([grid[known], values[:, 0], -by_each.sum(axis=(1, 2)), sigma])[sigma > 0]


def _find_inverted(log: Log) -> list[str]:
    """Return the robots that climb, and whose heights change against their true ones."""
    rows = defaultdict(list)
    for each in log.measurements:
        if isinstance(each, Height) and each.robot in log.true_heights:
            rows[each.robot].append((each.stamp, each.z))
    inverted = []
    for robot, own in sorted(rows.items()):
        stamps, reported = np.transpose(own)
        true = np.interp(stamps, *log.true_heights[robot].T)
        if np.ptp(true) > CLIMB_M and np.std(true + reported) < np.std(true - reported) / 2:
            inverted.append(robot)
    return inverted
