"""Fits the height offsets: from the z of the ground truth, or else from the ranges of a replay."""

from collections.abc import Callable, Iterator, Mapping
from math import inf, sqrt

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimate import TeamCalibration
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.store.heights import Heights, heights_of
from dgorl.logs.log import Log
from dgorl.measurements import Height
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import configured_offset, offset_sigma, stated_sigma
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.statistics import FEWEST, Z_95, Value, interval, jackknife

_LEAST_STEP_M = 0.4
"""Levels that differ by less are not worth their offsets. Drift and range offsets cause as much where all are level."""
_SIGNIFICANT_SIGMAS = 3.0
_SEPARATE_FLOORS_M = 1.0
"""Robots whose ground truth differs by more in z are on separate floors. Less may be due to their markers."""
_FASTEST_CLIMB_M_S = 2.0
"""A drone reaches no higher vertical speed from one height to the next."""
_RARE_JUMP_S = 30.0
"""Jumps of a height that come less often are outliers."""


def has_spatial_truth(log: Log) -> bool:
    """Return whether a log's ground truth has a z that matters, because its robots fly or are on separate floors."""
    if not log.robots or not log.true_heights.keys() >= set(log.robots):
        return False
    levels = [np.median(log.true_heights[robot][:, 1]) for robot in log.robots]
    return bool(np.ptp(levels) > _SEPARATE_FLOORS_M) or any(isinstance(m, Height) for m in log.measurements)


def fit_true_offsets(log: Log) -> Iterator[Fit]:
    """Yield each robot's height offset, which is the median of its true minus its reported height."""
    heights = heights_of(log.measurements)
    for robot in log.robots if has_spatial_truth(log) else ():
        stamps, z = log.true_heights[robot].T
        if len(stamps) >= FEWEST:
            offset = _fit_median(z - _report_at(heights, robot, stamps), stamps)
            yield Fit("devices", len(stamps), {HEIGHT_OFFSET: offset}, of=robot)


def find_best_heights(log: Log, configuration: Configuration) -> Callable[[str, Array], Array]:
    """Return a function that gives a member's heights (T,) at some times, without its configured offset.

    They are the true ones where those matter, and else the reported ones.
    """
    heights = heights_of(log.measurements)
    with_truth = log.robots if has_spatial_truth(log) else ()

    def height_at(name: str, stamps: Array) -> Array:
        if name not in with_truth:
            return _report_at(heights, name, stamps)
        return np.asarray(np.interp(stamps, *log.true_heights[name].T) - configured_offset(configuration, name))

    return height_at


def _report_at(heights: Mapping[str, Heights], robot: str, stamps: Array) -> Array:
    return heights[robot].at(stamps, inf)[0] if robot in heights else np.zeros(len(stamps))


def _fit_median(values: Array, stamps: Array) -> Value:
    median, half = jackknife(lambda keep: np.atleast_1d(np.median(values[keep])), stamps)
    return interval(float(median[0]), float(half[0]))


def is_estimating_offsets(log: Log, configuration: Configuration) -> bool:
    """Return whether the settings let the estimator find the height offset of any robot."""
    with_heights = {m.robot for m in log.measurements if isinstance(m, Height)}
    return any(offset_sigma(configuration, robot, has_heights=robot in with_heights) for robot in log.robots)


def find_jumping(log: Log) -> list[str]:
    """Return the robots whose heights keep jumping, as those of a rangefinder do at the edges of furniture."""
    found = []
    for robot, heights in sorted(heights_of(log.measurements).items()):
        stamps, z, sigma = heights.since(-inf).T
        noise = _SIGNIFICANT_SIGMAS * np.hypot(sigma[1:], sigma[:-1])
        possible = np.maximum(_FASTEST_CLIMB_M_S * np.diff(stamps), np.maximum(noise, _LEAST_STEP_M))
        steps = np.abs(np.diff(z))
        jumps = np.count_nonzero((steps > possible) & (steps > _SIGNIFICANT_SIGMAS * _beside(steps)))
        if jumps > 1 + np.ptp(stamps) / _RARE_JUMP_S:
            found.append(robot)
    return found


def _beside(steps: Array) -> Array:
    """Return the larger neighbor of each value (N,). A fast climb has no single large step."""
    padded = np.pad(steps, 1)
    return np.asarray(np.maximum(padded[:-2], padded[2:]))


def _rows_of_offsets(calibration: TeamCalibration) -> dict[str, int]:
    return {each.robots[0]: k for k, each in enumerate(calibration.parameters) if each.name == HEIGHT_OFFSET}


def find_learned_offsets(log: Log, calibration: TeamCalibration, configuration: Configuration) -> dict[str, Value]:
    """Return the settings of the height offsets that a calibration determines, by robot.

    Ranges show only their differences. So the lowest is zero, unless a member without an offset gives the level.
    """
    rows = _rows_of_offsets(calibration)
    if not rows or calibration.covariance is None:
        return {}
    values = np.array([each.value for each in calibration.parameters])
    has_level = any(name not in rows for name in (*log.robots, *configuration.beacons))
    lowest = min(rows.values(), key=lambda row: values[row])
    spread = np.ptp([*values[list(rows.values())], *([0.0] if has_level else [])])
    if spread < _LEAST_STEP_M and not any(stated_sigma(configuration, robot) for robot in rows):
        return {}
    found = {}
    for robot, row in rows.items():
        weights = np.zeros(len(values))
        weights[row] += 1.0
        weights[lowest] -= 0.0 if has_level else 1.0
        sigma = sqrt(max(float(weights @ calibration.covariance @ weights), 0.0))
        if sigma < offset_sigma(configuration, robot, has_heights=True) / 2:
            found[robot] = interval(configured_offset(configuration, robot) + float(weights @ values), Z_95 * sigma)
    return found if len(found) > (not has_level) else {}
