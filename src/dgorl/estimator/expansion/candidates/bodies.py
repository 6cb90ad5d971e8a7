"""A reduced model of the team for the search, in which each robot's or merged group's trajectory is a rigid body.

The measurements are averaged in time bins, and the odometry noise is added to their σ. This leaves a few dozen
measurements between bodies with three unknowns each, which can be solved thousands of times. The solutions are initial
guesses for the full factor graph, which uses every measurement and can deform every trajectory.
"""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.native import add_measurements
from dgorl.estimator.optimization.problem import Indices, Loss, Problem, Scalars
from dgorl.estimator.optimization.residuals import distances, measures_distance, slopes
from dgorl.se2 import Array


@dataclass(frozen=True)
class BinnedMeasurements:
    """M time-averaged measurements of one kind between the rigid trajectories with the indices ``i`` and ``j`` (M,).

    The end points (M, 3) are in the frames of their trajectories. ``value`` and ``sigma`` are in the unit of the
    measurement, and ``sigma`` includes the odometry noise. ``distance`` is the corresponding range in meters, or NaN
    for bearings. ``slope`` is |d value / d distance| at that range, per meter.
    """

    kind: str
    i: Indices
    j: Indices
    point_i: Array
    point_j: Array
    height: Array
    value: Array
    sigma: Array
    distance: Array
    slope: Array
    loss: Loss

    def around(self, body: int, arrangement: Array, is_placed: NDArray[np.bool_]) -> BinnedMeasurements:
        """Return the measurements between one body, which gets the index 1, and the placed ones, which become body 0.

        ``arrangement`` (m, 3) has the poses of these, and zero for that body.
        """
        ends_there = self.j == body
        rows = np.flatnonzero((ends_there & is_placed[self.i]) | ((self.i == body) & is_placed[self.j]))
        j = ends_there[rows].astype(np.int64)
        point_i = se2.compose(arrangement[self.i[rows]], self.point_i[rows])
        point_j = se2.compose(arrangement[self.j[rows]], self.point_j[rows])
        values = (each[rows] for each in (self.height, self.value, self.sigma, self.distance, self.slope))
        height, value, sigma, distance, slope = values
        return BinnedMeasurements(
            self.kind, 1 - j, j, point_i, point_j, height, value, sigma, distance, slope, self.loss
        )


@dataclass(frozen=True)
class Drift:
    """The position and heading variance that odometry has accumulated up to each pose of a factor graph."""

    position: Array
    heading: Array
    middle: Indices
    """For each pose, the index of the pose in the middle of its segment."""


def drift(problem: Problem, segments: list[tuple[int, int]]) -> Drift:
    """Accumulate the odometry variance along trajectories, each given by its first pose index and number of poses."""
    i, _, _, information = problem.odometry
    size = len(problem.initial)
    position, heading, middle = np.zeros(size), np.zeros(size), np.zeros(size, np.int64)
    if len(i):
        diagonal = np.diagonal(_core.invert_3x3(information), axis1=1, axis2=2)
        position[i + 1], heading[i + 1] = diagonal[:, :2].mean(axis=1), diagonal[:, 2]
    for first, count in segments:
        part = slice(first, first + count)
        position[part], heading[part] = np.cumsum(position[part]), np.cumsum(heading[part])
        middle[part] = first + count // 2
    return Drift(position, heading, middle)


@dataclass(frozen=True)
class Bins:
    """A grouping of M measurements: their sort order, the start of each bin in that order, and the size of each bin."""

    order: Indices
    starts: Indices
    count: Indices

    def mean(self, values: Array) -> Array:
        """Return the mean of the values (M, n) in each bin."""
        return np.asarray(np.add.reduceat(values[self.order], self.starts) / self.count[:, None])

    def sigma(self, sigma: Array) -> Array:
        """Return the σ of each bin's mean, for independent measurements with the standard deviations ``sigma`` (M,)."""
        return np.asarray(np.sqrt(np.add.reduceat(sigma[self.order] ** 2, self.starts)) / self.count)


def binned(code: Indices) -> Bins:
    """Group measurements into bins by their non-negative ``code`` (M,)."""
    order = np.argsort(code, kind="stable")
    starts = np.flatnonzero(np.diff(code[order], prepend=-1))
    return Bins(order, starts, np.diff(starts, append=len(order)))


def bin_measurements(
    problem: Problem, stamps: tuple[Array, ...], body: Indices, poses: Array, noise: Drift
) -> list[BinnedMeasurements]:
    """Return the measurements between bodies, averaged in time bins.

    ``body`` (N,) is the body index of each pose, and ``poses`` (N, 3) are in their bodies' frames. ``stamps`` holds the
    timestamps in seconds for each entry of ``problem.scalars``. Measurements within one body, or with body −1, are
    ignored.
    """
    span = max((float(np.ptp(t)) for t in stamps if len(t)), default=0.0)
    width = max(span / SEARCH.time_bins, SEARCH.min_bin_width_s)
    # Accumulate odometry noise from the middle of each segment. Heading noise grows with the distance from there.
    lever = np.sum((poses[:, :2] - poses[noise.middle, :2]) ** 2, axis=1)
    variance = np.abs(noise.position - noise.position[noise.middle])
    variance += np.abs(noise.heading - noise.heading[noise.middle]) * lever / 2
    variance *= SEARCH.odometry_variance_factor
    found = []
    for s, stamp in zip(problem.scalars, stamps, strict=True):
        rows = np.flatnonzero((body[s.i] != body[s.j]) & (body[s.i] >= 0) & (body[s.j] >= 0))
        if not len(rows):
            continue
        directions = not measures_distance(s.kind)
        i, j = s.i[rows], s.j[rows]
        # A range is symmetric, so both directions share a bin. A bearing depends on its observer.
        swap = np.zeros(len(rows), bool) if directions else body[i] > body[j]
        a, b = np.where(swap, j, i), np.where(swap, i, j)
        at_i, at_j = s.at_i[rows], s.at_j[rows]
        at_a, at_b = np.where(swap[:, None], at_j, at_i), np.where(swap[:, None], at_i, at_j)
        points = np.concatenate(
            [
                se2.compose(poses[a], at_a), se2.compose(poses[b], at_b),
                np.where(swap, -s.height[rows], s.height[rows])[:, None], s.value[rows, None],
                variance[a, None] + variance[b, None],
            ],
            axis=1,
        )  # fmt: skip
        segment = noise.middle  # This index identifies the segment.
        # Each pair of segments and time bin gets one code. Distances in a bin are averaged, and one bearing is kept.
        code = (segment[a] * len(poses) + segment[b]) * 100000 + np.floor(stamp[rows] / width).astype(np.int64) % 100000
        if s.antennas is not None:  # Averaging over different antennas would lose the heading information.
            code = np.unique(np.column_stack([code, s.antennas[rows], swap]), axis=0, return_inverse=True)[1].ravel()
        bins = binned(code)
        head = bins.order[bins.starts + bins.count // 2]
        if directions:
            mean, sigma = points[head], s.sigma[rows][head]
        else:
            mean, sigma = bins.mean(points), bins.sigma(s.sigma[rows])
        found.append(_summarize(problem, s.kind, body[a[head]], body[b[head]], mean, sigma, s.loss.convex))
    return found


def _summarize(
    problem: Problem, kind: str, i: Indices, j: Indices, mean: Array, sigma: Array, loss: Loss
) -> BinnedMeasurements:
    value, variance = mean[:, 7], mean[:, 8]
    distance = distances(kind, value, problem.radio)
    slope = slopes(kind, distance, problem.radio)
    whole = np.sqrt(sigma**2 + slope**2 * variance)
    return BinnedMeasurements(kind, i, j, mean[:, :3], mean[:, 3:6], mean[:, 6], value, whole, distance, slope, loss)


def body_graph(
    found: list[BinnedMeasurements], bodies: int, radio: tuple[float, float], inflate: Array | None = None
) -> _core.Graph:
    """Build a factor graph with one pose for each of ``bodies`` rigid trajectories, of which the first is fixed.

    ``radio`` holds the RSSI at 1 m in dBm and the path-loss exponent. ``inflate`` is an additional range variance in m²
    for each measurement.
    """
    fixed = np.zeros(bodies, bool)
    fixed[0] = True
    graph = _core.Graph(np.zeros(bodies, np.int64), fixed)
    at = 0
    for s in found:
        count = len(s.value)
        more = 0.0 if inflate is None else inflate[at : at + count]
        at += count
        sigma = np.sqrt(s.sigma**2 + s.slope**2 * more)
        scalars = Scalars(s.kind, s.i, s.j, s.point_i, s.point_j, s.height, s.value, sigma, s.loss)
        add_measurements(graph, scalars, radio)
    return graph
