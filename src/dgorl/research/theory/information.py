"""The information-based observability test, which accounts for odometry noise.

S is the Fisher information about the newest poses, without any prior. Odometry noise bends the estimated trajectories
as if the robots had really turned, which makes S too large. Adding freshly sampled odometry noise increases S by about
the same amount again, so that increase is subtracted. Lengths are measured in median ranges, so that small and large
teams are comparable.

With noisy measurements such as RSSI, slow odometry drift dominates S. The ``margin`` therefore repeats the test as if
the measurements were as precise as one odometry step, which emphasizes quick, real turns.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices, Loss, Problem, RelativePoses
from dgorl.research.theory.geometry import Bars, bars, median
from dgorl.se2 import Array

RESAMPLES = 6
"""The number of times that the odometry noise is sampled."""

FLOOR = 1e-4
"""Information below this counts as zero. It corresponds to a standard deviation of 100 median ranges."""

ROUNDING = 1e-10
"""Information below this fraction of the largest eigenvalue is rounding error."""

STIFF = 1e6
"""The information of the factors that copy a pose to the end of the window, in 1/m² and 1/rad²."""


@dataclass(frozen=True)
class UnobservableMotion:
    """A motion of the team that its measurements cannot detect.

    ``information`` is the debiased information along that motion. ``motion`` gives each robot's twist (3,) in its body
    frame, with lengths in median ranges. The twists have unit norm together, and the reference robot is fixed.
    """

    information: float
    motion: Mapping[str, Array]

    @property
    def robots(self) -> tuple[str, ...]:
        """The robots that take part in the undetectable motion, starting with the one that moves most."""
        size = {name: float(np.linalg.norm(v)) for name, v in self.motion.items()}
        taking = [name for name in size if size[name] >= 0.3 * max(size.values())]
        return tuple(sorted(taking, key=lambda name: (-round(size[name], 6), name)))


@dataclass(frozen=True)
class Excitation:
    """How well the measurements of a window determine the relative poses.

    ``information`` is the Fisher information, corrected for odometry noise, about all robots relative to ``names[0]``,
    for right perturbations and with lengths in units of ``scale`` meters. ``smallest`` is its smallest eigenvalue.
    ``margin`` is the fraction of the information in the least observable direction that comes from real motion rather
    than odometry noise, if the measurements were as precise as odometry. ``smallest`` and ``margin`` can differ in
    sign.
    """

    names: tuple[str, ...]
    information: Array
    scale: float
    smallest: float
    margin: float
    weak: tuple[UnobservableMotion, ...]

    @property
    def excited(self) -> bool:
        """Whether the measurements determine all relative poses."""
        return self.smallest > FLOOR


def excited(
    problem: Problem,
    poses: Array,
    current: Indices,
    names: Sequence[str],
    *,
    seed: int | Sequence[int] = 0,
    resamples: int = RESAMPLES,
) -> Excitation:
    """Test whether a factor graph's measurements determine the relative poses, allowing for odometry noise.

    ``poses`` (N, 3) is the solution X. ``current`` (n,) indexes each robot's newest pose, and the first robot is the
    reference. ``seed`` makes the resampling reproducible. Priors, factors on the world frame and robust kernels are
    ignored.
    """
    current = np.asarray(current, dtype=np.int64)
    free = measured(problem)
    count = 3 * (len(current) - 1)
    if count <= 0:
        return Excitation(tuple(names), np.zeros((0, 0)), 1.0, np.inf, 1.0, ())
    ranges = bars(free, poses, current)
    units = np.tile([ranges.scale, ranges.scale, 1.0], len(current) - 1)
    heads = NewestPoseInformation(free, current), NewestPoseInformation(free, current, sharper(free, ranges))
    chains = TrajectorySampler(free, poses, current, np.random.default_rng(seed))
    drawn = [chains.draw() for _ in range(resamples)]
    (debiased, _), (sharp, noisy) = (_debiased(head, poses, drawn, np.outer(units, units)) for head in heads)
    values, vectors = np.linalg.eigh(debiased)
    total, axes = np.linalg.eigh(noisy)
    unit = axes / np.sqrt(np.maximum(total, 0.0) + FLOOR + ROUNDING * total[-1])
    margin = float(np.linalg.eigvalsh(unit.T @ sharp @ unit)[0])
    weak = tuple(
        UnobservableMotion(float(values[k]), dict(zip(names[1:], vectors[:, k].reshape(-1, 3), strict=True)))
        for k in range(count)
        if values[k] <= FLOOR
    )
    return Excitation(tuple(names), debiased, ranges.scale, float(values[0]), margin, weak)


def _debiased(head: NewestPoseInformation, poses: Array, drawn: Sequence[Array], units: Array) -> tuple[Array, Array]:
    """Return the Fisher information corrected for odometry noise, and the uncorrected mean over noisy trajectories.

    Noise makes straight trajectories look curved, which inflates the information. The correction takes twice the
    information at ``poses`` and subtracts its mean over the sampled trajectories ``drawn``.
    """
    mean = np.mean([head.information(x) for x in drawn], axis=0)
    return (2 * head.information(poses) - mean) * units, mean * units


def sharper(problem: Problem, ranges: Bars) -> float:
    """Return how much more precise one odometry step is than a typical range: a ratio of variances, at least 1."""
    if not len(ranges.i) or not len(problem.odometry[0]):
        return 1.0
    steps = np.linalg.inv(problem.odometry[3])[:, :2, :2].trace(axis1=1, axis2=2) / 2
    sharp = min(1.0 / median(steps), STIFF)
    return max(1.0, sharp / median(ranges.weight))


def measured(problem: Problem) -> Problem:
    """Return the problem with only odometry and measurements between robots, and without robust kernels."""
    poses = problem.relative_poses
    if poses is not None:
        on = (problem.slots[poses.i] >= 0) & (problem.slots[poses.j] >= 0)
        at_i, at_j = poses.at_i[on], poses.at_j[on]
        poses = RelativePoses(poses.i[on], poses.j[on], at_i, at_j, poses.delta[on], poses.information[on])
    scalars = tuple(replace(s, loss=Loss()) for s in problem.scalars if len(s.i))
    return replace(problem, scalars=scalars, relative_poses=poses, priors=())


class NewestPoseInformation:
    """Computes the Fisher information about each robot's newest pose by marginalizing all earlier poses.

    The newest poses are copied to a common final time. ``sharper`` multiplies the information of the measurements
    between robots. This is done by weakening the odometry and scaling the result, which works for every sensor.
    """

    def __init__(self, problem: Problem, current: Indices, sharper: float = 1.0) -> None:
        i, j, _, information = problem.odometry
        self._sharper = sharper
        slot = problem.slots[current]
        end = int(slot.max()) + 1
        self._problem, size = problem, len(problem.slots)
        slots, links = [problem.slots], []
        copied: list[int] = []
        last = np.array(current)
        # Poses are numbered by time slot, so the copies come last.
        for step in range(int(slot.min()) + 1, end + 1):
            late = np.flatnonzero(slot < step)
            fresh = size + len(copied) + np.arange(len(late))
            links.append(np.stack([last[late], fresh]))
            slots.append(np.full(len(late), step))
            copied.extend(current[late].tolist())
            last[late] = fresh
        self._copied, self._end = np.array(copied), end
        extra = np.concatenate(links, axis=1)
        self._slots, self._fixed = np.concatenate(slots), np.zeros(size + len(copied), dtype=bool)
        self._fixed[:size] = problem.slots < 0
        self._i, self._j = np.concatenate([i, extra[0]]), np.concatenate([j, extra[1]])
        stiff = np.broadcast_to(STIFF * np.eye(3), (extra.shape[1], 3, 3))
        self._information = np.concatenate([information, stiff]) / sharper

    def information(self, poses: Array) -> Array:
        """Return the information about all robots except the first, which is held fixed, at ``poses`` (N, 3)."""
        at = np.concatenate([poses, poses[self._copied]])
        # Linearize where the odometry residuals are zero.
        delta = se2.between(at[self._i], at[self._j])
        problem = replace(
            self._problem,
            slots=self._slots,
            fixed=self._fixed,
            odometry=(self._i, self._j, delta, self._information),
        )
        _, information, _ = native.graph(problem).marginalize(at, self._end)
        information = self._sharper * np.asarray(information)[3:, 3:]
        return (information + information.T) / 2


class TrajectorySampler:
    """Samples trajectories around a solution from the odometry noise. The newest poses stay fixed."""

    def __init__(self, problem: Problem, poses: Array, current: Indices, rng: np.random.Generator) -> None:
        i, j, _, information = problem.odometry
        self._poses, self._rng = poses, rng
        self._back = se2.between(poses[j], poses[i])
        self._root = np.linalg.cholesky(np.linalg.inv(information))
        edge_to = np.full(len(poses), -1)
        edge_to[j] = np.arange(len(j))
        self._walks = []
        for newest in np.asarray(current).tolist():
            walk, at = [], newest
            while edge_to[at] >= 0:
                walk.append(edge_to[at])
                at = i[edge_to[at]]
            edges = np.array(walk, dtype=np.int64)
            self._walks.append((newest, edges, i[edges]))

    def draw(self) -> Array:
        """Return sampled poses (N, 3), integrated backward from each robot's newest pose."""
        noise = np.einsum("kij,kj->ki", self._root, self._rng.normal(size=(len(self._root), 3)))
        back = se2.compose(se2.exp(-noise), self._back)
        drawn = self._poses.copy()
        for newest, edges, earlier in self._walks:
            if len(edges):
                drawn[earlier] = _core.chain(self._poses[newest], back[edges])[1:]
        return drawn
