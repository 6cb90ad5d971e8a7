"""Pairs each measurement with the value that an error-free sensor would have reported."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.configuration import Configuration, merge
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.estimator.sensors.models import OFFSETS
from dgorl.logs.log import Log
from dgorl.measurements import BODY_ORIGIN
from dgorl.se2 import Array
from dgorl.sensing.kinds import Kind, values_of
from dgorl.sensing.radio import antennas_of
from dgorl.tools.calibration.heights import find_best_heights
from dgorl.tools.calibration.statistics import Mask, robust
from dgorl.tools.evaluation.records import truth_at

MIN_SOURCE_MEASUREMENTS = 10
"""The number of measurements needed to estimate the offset of one robot pair or, for bearings, of one observer."""
ROUNDS = 10
"""The number of alternations between fitting the team's sensor model and the offset of each pair or observer."""
SIGNIFICANT_SPREAD = 2.0
"""The offsets of the pairs or observers count as different if they spread by more than this many standard errors."""


@dataclass(frozen=True)
class Comparison:
    """N measurements of one kind, in time order, each with the true distance and direction.

    Three arrays of indices group the measurements. ``pair`` identifies the two robots, in either order. ``link`` is the
    same, but separates directions and antennas for sensors that measure each direction separately. ``source`` groups
    the measurements that share a constant bias: those of one pair or, for bearings, of one observer. ``measured`` is in
    meters, radians or dBm. ``distance`` is the true distance between the antennas, and ``bearing`` is the true
    direction of the second robot in the body frame of the first. ``names`` holds the two robots of each ``pair``.
    """

    stamp: Array
    pair: NDArray[np.int64]
    link: NDArray[np.int64]
    source: NDArray[np.int64]
    measured: Array
    distance: Array
    bearing: Array
    names: Sequence[tuple[str, ...]] = ()

    def select(self, keep: Mask) -> Comparison:
        """Return the measurements that a mask (N,) marks."""
        return replace(self, **{name: rows[keep] for name, rows in vars(self).items() if name != "names"})


def compare(log: Log, kind: Kind) -> Comparison:
    """Pair each measurement of one kind with the true distance and direction, where both robots have ground truth."""
    rows = defaultdict(list)
    for m in log.measurements:
        if isinstance(m, kind.measurement):
            values = values_of(m)
            antennas = values.from_antenna or "", values.to_antenna or ""
            rows[(values.first, values.second), antennas].append((values.stamp, values.value))
    configuration = merge(Configuration(), log.configuration, str(log.path))
    height_at = find_best_heights(log, configuration)
    pairs = sorted({tuple(sorted(robots)) for robots, _ in rows})
    observers = sorted({observer for (observer, _), _ in rows})
    blocks = [np.empty((0, 7))]
    for link, ((robots, antennas), samples) in enumerate(sorted(rows.items())):
        stamp, measured = np.array(samples).T
        pose_a, pose_b = (truth_at(log.truth, robot, stamp) for robot in robots)
        at_a, at_b = np.zeros(3), np.zeros(3)
        is_planar = antennas == (BODY_ORIGIN, BODY_ORIGIN)
        if measures_distance(kind.name) and not is_planar:
            at_a, at_b = (np.array(antennas_of(configuration, r)[n]) for r, n in zip(robots, antennas, strict=True))
        elif kind.name == "bearing" and robots[1] in configuration.tags:
            at_a = np.array(antennas_of(configuration, robots[0])[""])
        horizontal = se2.transform(pose_b, at_b[:2]) - se2.transform(pose_a, at_a[:2])
        z_a, z_b = (0.0 if is_planar else height_at(robot, stamp) for robot in robots)
        distance = np.hypot(np.hypot(horizontal[:, 0], horizontal[:, 1]), at_b[2] + z_b - at_a[2] - z_a)
        T_a_b = se2.between(pose_a, pose_b)
        pair = pairs.index(tuple(sorted(robots)))
        source = pair if OFFSETS[kind.name][1] else observers.index(robots[0])
        numbers = np.tile([pair, link if kind.directed else pair, source], (len(stamp), 1))
        blocks.append(
            np.column_stack(
                [stamp, numbers, measured, distance, np.arctan2(T_a_b[:, 1] - at_a[1], T_a_b[:, 0] - at_a[0])]
            )
        )
    table = np.concatenate(blocks)
    table = table[np.isfinite(table).all(axis=1)]
    columns = table[np.lexsort(table.T[::-1])].T
    return replace(Comparison(columns[0], *columns[1:4].astype(np.int64), *columns[4:]), names=pairs)


def remove_source_offsets(c: Comparison, design: Array) -> tuple[Comparison, Array]:
    """Subtract the constant bias of each robot pair (for bearings, each observer) from the measurements.

    Returns the corrected measurements and the biases. ``design`` (N, P) is the design matrix of the sensor model that
    all robots share. Without this step, a distant pair with a large bias would look like a scale error. If the biases
    do not differ significantly, the measurements are returned unchanged.
    """
    source_rows = [
        rows for rows in (c.source == k for k in np.unique(c.source)) if rows.sum() >= MIN_SOURCE_MEASUREMENTS
    ]
    row_offsets, offsets = np.zeros(len(c.stamp)), np.zeros(1)
    for _ in range(ROUNDS if len(source_rows) > 1 else 0):
        error = c.measured - design @ robust(design, c.measured - row_offsets)
        offsets = np.array([robust(np.ones((int(rows.sum()), 1)), error[rows])[0] for rows in source_rows])
        for rows, offset in zip(source_rows, offsets, strict=True):
            row_offsets[rows] = offset
        noise = 1.4826 * np.median(np.abs(error - row_offsets)) / np.sqrt([rows.sum() for rows in source_rows])
        if (((offsets - offsets.mean()) / noise) ** 2).mean() <= SIGNIFICANT_SPREAD**2:
            return c, np.zeros(1)
    return replace(c, measured=c.measured - row_offsets), offsets
