"""Fits the range offsets of one robot's antennas to a tag that walks around it. This needs no ground truth.

Three ranges leave one equation beyond the tag's position. It shows the differences of the offsets along the line of
sight, so a full circle shows them all. Their mean only moves the tag away, and is set to zero.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from dgorl.configuration import ANTENNA_MARK, Configuration
from dgorl.logs.log import Log, attribute_to_robot
from dgorl.measurements import Range
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME
from dgorl.sensing.radio import antennas_of
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.statistics import Mask, interval, jackknife

SECTORS, LEAST_SECTORS, LEAST_SAMPLES = 12, 10, 3
"""The directions are divided into sectors. The tag must be seen in most of them, at least this often in each."""
PERIOD_S, LONGEST_GAP_S = 0.1, 0.6
"""The ranges of a robot's antennas are interpolated at this interval, except across longer gaps."""
NEAREST_ARMS, NARROWEST_M = 3.0, 0.05
"""The least distance of the tag in lengths of the longest arm, and the least spread of the antennas across a line."""
ITERATIONS, OUTLIER_SIGMAS = 12, 2.0


def fit_antenna_offsets(log: Log, configuration: Configuration) -> Iterator[Fit]:
    """Yield the entries of ``devices`` for the antennas of each robot that measures a tag with three or more.

    If the tags have not been on all sides of a robot, a fit without values says so.
    """
    tags, calibrated = configuration.tags, BY_NAME["range"].calibrated
    links = defaultdict[str, dict[str, dict[str, list[tuple[float, float]]]]](lambda: defaultdict(dict))
    for given in log.measurements if tags else ():
        m = attribute_to_robot(given, tags) if isinstance(given, Range) else None
        if isinstance(m, Range) and m.peer in tags and m.from_antenna and m.robot in log.robots:
            links[m.robot][m.peer].setdefault(m.from_antenna, []).append((m.stamp, calibrated(m, configuration)[0]))
    for robot, by_tag in sorted(links.items()):
        mounted = antennas_of(configuration, robot)
        names = sorted({name for own in by_tag.values() for name in own}.intersection(mounted))
        places = np.array([mounted[name] for name in names]).reshape(-1, 3)
        if len(names) < 3 or np.linalg.eigvalsh(np.cov(places[:, :2].T))[0] < NARROWEST_M**2:
            continue
        tables = [_simultaneous(own, names, antennas_of(configuration, tag)[""][2]) for tag, own in by_tag.items()]
        table = np.concatenate(tables)
        if (found := _fit(table[table[:, 0].argsort()], places)) is None:
            note = f"To fit the range offsets of the antennas of {robot}, walk slowly around it with the tag."
            yield Fit("ranging", len(table), {}, notes=(note,))
            continue
        for name, offset, half in zip(names, *found, strict=True):
            device = f"{robot}{ANTENNA_MARK}{name}"
            setting = configuration.devices.get(device, {}).get("range_offset", 0.0) - offset
            yield Fit("devices", len(table), {"range_offset": interval(setting, half)}, of=device)


def _simultaneous(links: Mapping[str, Sequence[tuple[float, float]]], names: Sequence[str], height: float) -> Array:
    """Return rows (N, 2 + K) of a time, the tag's ``height`` and its ranges to the K antennas ``names``."""
    if not links.keys() >= set(names):
        return np.zeros((0, 2 + len(names)))
    series = [np.array(sorted(links[name])).T for name in names]
    grid = np.unique(np.round(series[0][0] / PERIOD_S)) * PERIOD_S
    for stamps, _ in series:
        gaps = np.diff(stamps, prepend=-np.inf, append=np.inf)
        grid = grid[gaps[stamps.searchsorted(grid)] <= LONGEST_GAP_S]
    return np.column_stack([grid, np.full(len(grid), height), *(np.interp(grid, *each) for each in series)])


def _fit(table: Array, places: Array) -> tuple[Array, Array] | None:
    """Return how much each antenna's ranges are too long, and half of each 95 % interval, or None if undetermined."""
    arms = places[:, :2] - places[:, :2].mean(axis=0)
    heights = table[:, 1:2] - places[:, 2]
    is_far = (table[:, 2:] ** 2 - heights**2).min(axis=1) > (NEAREST_ARMS * np.hypot(*arms.T).max()) ** 2
    stamps, ranges, heights = table[is_far, 0], table[is_far, 2:], heights[is_far]
    offsets = np.zeros(len(arms))
    if len(stamps) < LEAST_SECTORS * LEAST_SAMPLES:
        return None
    for _ in range(ITERATIONS):
        angles, residuals, projections = _locate(ranges - offsets, heights, arms)
        sectors = (angles % (2 * np.pi) / (2 * np.pi) * SECTORS).astype(int) % SECTORS
        counts, size = np.bincount(sectors, minlength=SECTORS), np.linalg.norm(residuals, axis=1)
        # All directions weigh the same, so that a wrong height or a long stop does not pull the result.
        weights = 1.0 / np.maximum(counts, LEAST_SAMPLES)[sectors]
        weights /= 1.0 + (size / (OUTLIER_SIGMAS * 1.4826 * np.median(size) + 1e-3)) ** 2
        normal, right = weights[:, None, None] * projections, weights[:, None] * residuals
        before, offsets = offsets, offsets + _solve(normal, right)
    if (counts >= LEAST_SAMPLES).sum() < LEAST_SECTORS:  # type: ignore[possibly-undefined]
        return None

    def estimate(keep: Mask) -> Array:
        return before + _solve(normal[keep], right[keep])

    return jackknife(estimate, stamps)


def _locate(ranges: Array, heights: Array, arms: Array) -> tuple[Array, Array, Array]:
    """Fit a position to each row of ranges (N, K).

    Returns its direction (N,), the residuals (N, K), and the projections (N, K, K) onto what no position explains.
    """
    planar = np.sqrt(np.maximum(ranges**2 - heights**2, 1e-6))
    squares = (arms**2).sum(axis=1) - planar**2
    angles = np.arctan2(*(np.linalg.pinv(arms) @ squares.T)[::-1])
    position = planar.mean(axis=1, keepdims=True) * np.column_stack([np.cos(angles), np.sin(angles)])
    apart = position[:, None] - arms
    distance = np.sqrt((apart**2).sum(axis=2) + heights**2)
    jacobian = apart / distance[..., None]
    projections = np.eye(len(arms)) - jacobian @ np.linalg.pinv(jacobian)
    return angles, np.einsum("nij,nj->ni", projections, ranges - distance), projections


def _solve(normal: Array, right: Array) -> Array:
    """Solve the sums of normal equations (N, K, K) and (N, K) for a step whose mean is zero."""
    centering = np.eye(right.shape[1]) - 1.0 / right.shape[1]
    matrix = centering @ normal.sum(axis=0) @ centering
    return np.asarray(np.linalg.pinv(matrix, rcond=1e-6) @ centering @ right.sum(axis=0))
