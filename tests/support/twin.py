"""Builds the same factor graph in the C++ core and in the NumPy reference."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from dgorl import _core, se2
from tests.support.reference import (
    CAUCHY,
    CAUCHY_NEGATIVE,
    HUBER,
    HUBER_NEGATIVE,
    NONE,
    Array,
    Factor,
    ReferenceGraph,
    bearing,
    displacement,
    metric_range,
    relative_pose,
    retract,
    rssi,
    slant_range,
)


@dataclass
class Twin:
    """A factor graph of the C++ core and its NumPy reference. Each ``add_`` method adds the same factors to both."""

    core: _core.Graph
    reference: ReferenceGraph
    poses: Array
    slots: Array

    @classmethod
    def of(cls, poses: Array, slots: Array, fixed: Array) -> Twin:
        return cls(_core.Graph(slots, fixed), ReferenceGraph(np.asarray(fixed)), poses, np.asarray(slots))

    def add_relative_poses(self, i, j, at_i, at_j, delta, information, kernel=NONE, width=1.0) -> None:
        self.core.add_relative_poses(i, j, at_i, at_j, delta, information, kernel, width)
        for k in range(len(i)):
            e = relative_pose(i[k], j[k], at_i[k], at_j[k], delta[k])
            self.reference.factors.append(Factor([i[k], j[k]], e, information[k], kernel, width))

    def add_odometry(self, i, j, delta, information) -> None:
        self.core.add_odometry(i, j, delta, information)
        for k in range(len(i)):
            e = relative_pose(i[k], j[k], np.zeros(3), np.zeros(3), delta[k])
            self.reference.factors.append(Factor([i[k], j[k]], e, information[k]))

    def add_ranges(self, i, j, at_i, at_j, height, measured, sigma, kernel=NONE, width=1.0) -> None:
        self.core.add_ranges(i, j, at_i, at_j, height, measured, sigma, kernel, width)
        for k in range(len(i)):
            e = metric_range(i[k], j[k], at_i[k], at_j[k], height[k], measured[k])
            self._scalar([i[k], j[k]], e, sigma[k], kernel, width)

    def add_rssi(self, i, j, at_i, at_j, height, measured, at_1m, exponent, sigma, kernel=NONE, width=1.0) -> None:
        self.core.add_rssi(i, j, at_i, at_j, height, measured, at_1m, exponent, sigma, kernel, width)
        for k in range(len(i)):
            e = rssi(i[k], j[k], at_i[k], at_j[k], height[k], measured[k], at_1m[k], exponent[k])
            self._scalar([i[k], j[k]], e, sigma[k], kernel, width)

    def add_bearings(self, i, j, at_i, at_j, measured, sigma, kernel=NONE, width=1.0) -> None:
        self.core.add_bearings(i, j, at_i, at_j, measured, sigma, kernel, width)
        for k in range(len(i)):
            e = bearing(i[k], j[k], at_i[k], at_j[k], measured[k])
            self._scalar([i[k], j[k]], e, sigma[k], kernel, width)

    def add_prior(self, reference, members, relative, information, gradient, pivots=None) -> None:
        self.core.add_prior(reference, members, relative, information, gradient, pivots)
        e = displacement(reference, members, relative, pivots)
        poses = [k for k in (reference, *members) if k >= 0]
        self.reference.factors.append(Factor(poses, e, information, gradient=gradient))

    def _scalar(self, poses: list[int], residual: Callable, sigma: float, kernel: int, width: float) -> None:
        self.reference.factors.append(Factor(poses, residual, np.array([[sigma**-2]]), kernel, width))


def random_information(rng: np.random.Generator, count: int, size: int = 3) -> Array:
    root = rng.normal(size=(count, size, size)) + 3 * np.eye(size)
    return root @ root.transpose(0, 2, 1)


def team(
    rng: np.random.Generator,
    *,
    robots: int = 3,
    steps: int = 5,
    gauge: str = "pose",
    kernels: bool = True,
    permute: bool = True,
    noise: float = 1.0,
) -> Twin:
    """Return a small team's factor graph with every kind of factor.

    ``poses`` is the slightly perturbed ground truth. The ``gauge`` value ``pose`` fixes the first robot's first
    keyframe, ``world`` adds a fixed pose with relative poses to it, ``prior`` adds an absolute prior, and ``none``
    leaves the gauge free. One robot has no keyframe at the middle time step.
    """
    index = {}
    slots, truth = [], []
    start = np.column_stack([rng.uniform(-6, 6, (robots, 2)), rng.uniform(-3, 3, robots)])
    for r in range(robots):
        x = start[r]
        for t in range(steps):
            if not (r == robots - 1 and t == steps // 2 and steps > 3):
                index[r, t] = len(truth)
                truth.append(x)
                slots.append(7 + 2 * t)
            x = se2.compose(x, [0.6, 0.0, rng.uniform(-0.5, 0.5)])
    world = len(truth) if gauge == "world" else None
    if world is not None:
        truth.append(np.array([1.0, -2.0, 0.4]))
        slots.append(-1)
    order = rng.permutation(len(truth)) if permute else np.arange(len(truth))
    rank = np.argsort(order)
    index = {key: int(rank[k]) for key, k in index.items()}
    poses, slot = np.array(truth)[order], np.array(slots)[order]
    fixed = np.zeros(len(poses), dtype=bool)
    if gauge == "pose":
        fixed[index[0, 0]] = True
    if world is not None:
        world = int(rank[world])
        fixed[world] = True
    twin = Twin.of(poses, slot, fixed)

    def pairs(count: int) -> tuple[Array, Array]:
        """Return indices i and j of poses that belong to different robots and to the same or adjacent time steps."""
        keys = sorted(index)
        out = []
        while len(out) < count:
            a, b = (keys[k] for k in rng.integers(len(keys), size=2))
            if a[0] != b[0] and abs(a[1] - b[1]) <= 1 and not (fixed[index[a]] and fixed[index[b]]):
                out.append((index[a], index[b]))
        return np.array(out)[:, 0], np.array(out)[:, 1]

    def kernel(*options: int) -> tuple[int, float]:
        return (int(rng.choice(options)), float(rng.uniform(0.5, 2.0))) if kernels else (NONE, 1.0)

    odometry = [(index[key], index[key[0], key[1] + 1]) for key in sorted(index) if (key[0], key[1] + 1) in index]
    i, j = np.array(odometry).T
    sigma = np.array([0.05, 0.03, 0.04]) * noise
    delta = se2.compose(se2.between(poses[i], poses[j]), rng.normal(size=(len(i), 3)) * sigma)
    twin.add_odometry(i, j, delta, random_information(rng, len(i)) / 10 / np.outer(sigma, sigma))

    i, j = pairs(4 * robots)
    at_i, at_j = rng.normal(size=(2, len(i), 3)) * 0.2
    seen = se2.between(se2.compose(poses[i], at_i), se2.compose(poses[j], at_j))
    delta = se2.compose(seen, 0.2 * noise * rng.normal(size=(len(i), 3)))
    twin.add_relative_poses(i, j, at_i, at_j, delta, random_information(rng, len(i)), *kernel(NONE, HUBER, CAUCHY))

    all_kernels = (NONE, HUBER, CAUCHY, HUBER_NEGATIVE, CAUCHY_NEGATIVE)
    i, j = pairs(8 * robots)
    at_i, at_j = rng.normal(size=(2, len(i), 2)) * 0.2
    height, sigma = rng.normal(size=len(i)), rng.uniform(0.1, 0.3, len(i))
    d = np.array([slant_range(poses, *row) for row in zip(i, j, at_i, at_j, height, strict=True)])
    twin.add_ranges(i, j, at_i, at_j, height, d + noise * sigma * rng.normal(size=len(i)), sigma, *kernel(*all_kernels))

    at_1m, exponent = rng.uniform(-50, -30, len(i)), rng.uniform(2, 4, len(i))
    measured = at_1m - 10 * exponent * np.log10(d) + noise * 2 * rng.normal(size=len(i))
    twin.add_rssi(j, i, at_j, at_i, -height, measured, at_1m, exponent, np.full(len(i), 2.0), *kernel(*all_kernels))

    i, j = pairs(4 * robots)
    at_i, at_j = rng.normal(size=(len(i), 3)) * 0.2, rng.normal(size=(len(i), 2)) * 0.2
    truth_bearing = [bearing(*row, 0.0)(poses)[0] for row in zip(i, j, at_i, at_j, strict=True)]
    sigma = rng.uniform(0.05, 0.2, len(i))
    measured = truth_bearing + noise * sigma * rng.normal(size=len(i)) + 2 * np.pi
    twin.add_bearings(i, j, at_i, at_j, measured, sigma, *kernel(*all_kernels))

    first, second = (np.array([index[r, t] for r in range(robots)]) for t in (0, 1))
    members = np.concatenate([first[1:], second[:1]])
    relative = se2.compose(
        se2.between(poses[first[0]], poses[members]), 0.1 * noise * rng.normal(size=(len(members), 3))
    )
    information = random_information(rng, 1, 3 * len(members))[0]
    twin.add_prior(first[0], members, relative, information, noise * rng.normal(size=3 * len(members)))
    if gauge == "prior":
        information = random_information(rng, 1, 3)[0]
        twin.add_prior(-1, first[:1], poses[first[:1]], information, 0.1 * rng.normal(size=3))
    if world is not None:
        i = np.full(3, world)
        j = np.array([index[0, 0], index[1, 1], index[0, steps - 1]])
        delta = se2.compose(se2.between(poses[i], poses[j]), 0.1 * noise * rng.normal(size=(3, 3)))
        twin.add_relative_poses(i, j, np.zeros((3, 3)), np.zeros((3, 3)), delta, random_information(rng, 3))
    perturbation = 0.05 * noise * rng.normal(size=poses.shape)
    twin.poses = np.where(fixed[:, None], poses, retract(poses, perturbation))
    return twin
