"""The geometric observability test: do the ranges in a window determine the relative poses?

Odometry makes each robot's trajectory a rigid body, and each range is a bar between two bodies.
"""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.optimization.problem import Indices, Problem, Scalars
from dgorl.estimator.optimization.residuals import measures_distance, slopes
from dgorl.se2 import Array, quarter_turn

EXACT = 1e-9
"""Singular values below this fraction of the largest one count as zero. This assumes noise-free trajectories."""


def median(values: Array) -> float:
    """Return the median. ``numpy.median`` would import masked arrays, which cost 2 MB of memory."""
    ordered = np.sort(values)
    return float(ordered[(len(ordered) - 1) // 2] + ordered[len(ordered) // 2]) / 2


@dataclass(frozen=True)
class Bars:
    """K ranges between n robots, modeled as in rigidity theory: each range is a bar between two rigid trajectories.

    ``i`` and ``j`` (K,) are the robots, and ``a`` and ``b`` (K, 2) are the ends of the bars in a common frame.
    ``weight`` is the inverse variance, and ``height`` is the height difference of the ends. ``origin`` (n, 2) holds the
    current positions, about which the bodies rotate. Lengths are in meters.
    """

    i: Indices
    j: Indices
    a: Array
    b: Array
    weight: Array
    origin: Array
    height: Array

    @property
    def distance(self) -> Array:
        """The length (K,) of each range between the two trajectories, in meters."""
        return np.asarray(np.sqrt(((self.a - self.b) ** 2).sum(axis=1) + self.height**2))

    @property
    def scale(self) -> float:
        """The median range in meters. Headings are multiplied by it, to make them comparable with positions."""
        return median(self.distance) if len(self.i) else 1.0

    def rows(self) -> tuple[Array, Array]:
        """Return the Jacobians (K, 3) of the ranges with respect to the rigid motion of the trajectories ``i`` and
        ``j``.

        Headings are multiplied by ``scale``.
        """
        u = (self.a - self.b) / np.maximum(self.distance, 1e-9)[:, None]
        scale = self.scale
        arm_i, arm_j = quarter_turn(self.a - self.origin[self.i]), quarter_turn(self.b - self.origin[self.j])
        row_i = np.column_stack([u, (u * arm_i).sum(axis=1) / scale])
        row_j = -np.column_stack([u, (u * arm_j).sum(axis=1) / scale])
        return row_i, row_j


def bars(problem: Problem, poses: Array, current: Indices) -> Bars:
    """Return the range and RSSI factors of a graph as bars between rigid trajectories, evaluated at ``poses`` (N, 3).

    ``current`` holds the index of each robot's newest pose.
    """
    body = bodies(problem, current)
    parts = [
        (body[s.i], body[s.j], *_ends(s, poses), _weight(s, poses, problem), s.height)
        for s in problem.scalars
        if measures_distance(s.kind)
    ]
    none = np.zeros(0)
    parts.append((none.astype(int), none.astype(int), none.reshape(0, 2), none.reshape(0, 2), none, none))
    i, j, a, b, weight, height = (np.concatenate(column) for column in zip(*parts, strict=True))
    on = (i >= 0) & (j >= 0)
    return Bars(i[on], j[on], a[on], b[on], weight[on], poses[current, :2], height[on])


def bodies(problem: Problem, current: Indices) -> NDArray[np.int64]:
    """Return the robot (N,) that owns each pose, as an index into ``current``, or -1 for the world frame."""
    before = np.full(len(problem.slots), -1)
    before[problem.odometry[1]] = problem.odometry[0]
    body = np.full(len(problem.slots), -1)
    at, robot = np.asarray(current), np.arange(len(current))
    while len(at):
        body[at] = robot
        at = before[at]
        on = at >= 0
        at, robot = at[on], robot[on]
    return body


def _ends(s: Scalars, poses: Array) -> tuple[Array, Array]:
    return se2.transform(poses[s.i], s.at_i[:, :2]), se2.transform(poses[s.j], s.at_j[:, :2])


def _weight(s: Scalars, poses: Array, problem: Problem) -> Array:
    a, b = _ends(s, poses)
    distance = np.sqrt(((a - b) ** 2).sum(axis=1) + s.height**2)
    return np.asarray((slopes(s.kind, distance, problem.radio) / s.sigma) ** 2)


def edge_information(b: Bars, pair: tuple[int, int]) -> Array:
    """Return the Fisher information (3, 3) that the ranges between two robots give about their relative pose."""
    return _edge_information(b, pair, *b.rows())


def _edge_information(b: Bars, pair: tuple[int, int], row_i: Array, row_j: Array) -> Array:
    i, j = pair
    ahead, back = (b.i == i) & (b.j == j), (b.i == j) & (b.j == i)
    rows = np.concatenate([row_j[ahead], row_i[back]])
    weight = np.concatenate([b.weight[ahead], b.weight[back]])
    return np.asarray((weight[:, None] * rows).T @ rows)


def rank_of(information: Array, tolerance: float = EXACT) -> int:
    """Count the eigenvalues of a positive semidefinite matrix that exceed ``tolerance`` times their sum.

    Trajectory errors of σ at distance d create false eigenvalues of about (σ/d)², so choose a few times that.
    """
    values = np.linalg.eigvalsh(information)
    total = float(values.sum())
    return int((values > tolerance * total).sum()) if total > 0 else 0


def edge_ranks(b: Bars, tolerance: float = EXACT) -> dict[tuple[int, int], int]:
    """Return the rank, from 0 to 3, of the range information between every pair of robots (i < j) that has a range."""
    pairs = sorted({(min(i, j), max(i, j)) for i, j in zip(b.i.tolist(), b.j.tolist(), strict=True)})
    rows = b.rows()
    return {pair: rank_of(_edge_information(b, pair, *rows), tolerance) for pair in pairs}


@dataclass(frozen=True)
class Geometry:
    """The rank of the ranges' Jacobian (the rigidity matrix), and the team motions that the ranges cannot detect.

    ``null`` (k, n, 3) holds k orthonormal motions, each as a twist of every robot about its current position, along the
    axes of the common frame. Headings are multiplied by ``scale``. The reference robot's twist is zero.
    """

    rank: int
    full: int
    null: Array
    scale: float

    @property
    def observable(self) -> bool:
        """Whether the ranges locally determine every pose relative to the reference robot."""
        return self.rank == self.full


def geometry(b: Bars, reference: int = 0, tolerance: float = 1e-6) -> Geometry:
    """Compute the rank and null space of the rigidity matrix while the reference robot is held fixed.

    Singular values below ``tolerance`` times the largest one count as zero.
    """
    n, count = len(b.origin), len(b.i)
    matrix = np.zeros((count, n, 3))
    matrix[np.arange(count), b.i], matrix[np.arange(count), b.j] = b.rows()
    others = [k for k in range(n) if k != reference]
    free = np.linalg.qr(matrix[:, others].reshape(count, 3 * len(others)), mode="r")
    _, singular, rows = np.linalg.svd(free, full_matrices=True)
    rank = int((singular > tolerance * max(float(singular.max(initial=0.0)), 1e-12)).sum())
    null = np.zeros((len(rows) - rank, n, 3))
    null[:, others] = rows[rank:].reshape(-1, len(others), 3)
    return Geometry(rank, 3 * len(others), null, b.scale)
