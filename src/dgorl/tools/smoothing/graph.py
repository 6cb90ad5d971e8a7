"""The factor graph of a group over any span of time, without the data of faulty robots and without NLOS ranges.

Data that is left out keeps its row and only loses its weight, so that the arrays stay aligned with the core's window.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from math import floor, inf, pi
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, Link, PoseSequence, Prior, find_links
from dgorl.estimator.optimization.graph.marginalization import optimize_window
from dgorl.estimator.optimization.graph.stretches import find_blocked, with_stretches
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.world.fixes.alignment import link_to_world
from dgorl.measurements import Fix
from dgorl.se2 import Array
from dgorl.tools.smoothing.causal import Group, Paths, Piece
from dgorl.tools.smoothing.tuning import SMOOTHING

Mask = NDArray[np.bool_]

_UNUSED = 1e6
"""The factor on the standard deviation of a measurement that is left out."""
_WEAK = np.diag([SMOOTHING.weak_sigma_m**-2, SMOOTHING.weak_sigma_m**-2, pi**-2])


class Fit(NamedTuple):
    """An optimum (N, 3) with the window that it minimizes.

    For each entry of the window's ``scalars``, ``is_used`` marks the measurements that count.
    """

    window: Window
    poses: Array
    is_used: tuple[Mask, ...]


@dataclass(frozen=True)
class Graph:
    """The factor graph of some poses of a group. ``rows`` indexes each piece's poses, from the keyframe ``first``."""

    view: MeasurementView
    window: Window
    rows: Mapping[Piece, slice]
    first: Mapping[Piece, int]
    spread: float = 1.0
    """The scatter of single ranges as a fraction of their σ, which correlated errors widen. NLOS is judged by it."""

    @cached_property
    def is_trusted(self) -> Mask:
        """Whether each pose (N,) lies on a piece, and not within a fault between two pieces."""
        found = np.zeros(len(self.window.problem.slots), bool)
        for rows in self.rows.values():
            found[rows] = True
        return found

    def split(self, poses: Array) -> dict[Piece, PoseSequence]:
        """Return the poses (N, 3) by piece."""
        return {piece: PoseSequence(self.first[piece], poses[rows]) for piece, rows in self.rows.items()}

    def indices(self, piece: Piece, keyframes: Indices) -> Indices:
        """Return the indices of a piece's poses at these keyframes."""
        return np.asarray(self.rows[piece].start + keyframes - self.first[piece])

    def holding(self, fixed: Mask) -> Graph:
        """Return the graph with the marked poses (N,) held constant."""
        problem = self.window.problem
        return replace(self, window=replace(self.window, problem=replace(problem, fixed=problem.fixed | fixed)))

    def fit(self, guess: Array | None = None, *, is_rough: bool = False) -> Fit:
        """Optimize from a guess (N, 3), by default the graph's own poses, and judge the ranges against the result.

        ``is_rough`` says that the guess is too inaccurate to judge ranges by their own noise. Raises Undetermined if
        the graph leaves a pose undetermined.
        """
        poses, none = self.window.problem.initial if guess is None else guess, np.zeros(0, np.int64)
        for slack_m in (SMOOTHING.dead_reckoning_sigma_m, 0.0)[not is_rough :]:
            judging = self._with_link_model(poses, slack_m)
            if is_rough and any(s.stretches is not None for s in judging.scalars):
                poses = (
                    native.graph(judging)
                    .optimize(poses[None], SEARCH.hypothesis_iterations, SEARCH.coarse_tolerance)
                    .poses[0]
                )
        is_used = list(self._is_among_pieces)
        if (found := find_blocked(judging, poses)) is not None:  # type: ignore[possibly-undefined]
            is_used[found[0]] = is_used[found[0]] & ~found[1]
        window = replace(self.window, problem=self._weighted(poses, is_used))
        solution = optimize_window(self.view.configuration, window, none, SMOOTHING.tolerance)
        return Fit(window, solution.poses, tuple(is_used))

    def score(self, fit: Fit) -> float:
        """Return the log probability of an optimum up to a constant, by Laplace's approximation.

        The ranges count with their likelihood under the link model, so that calling a range NLOS has its price.
        """
        cost = native.graph(self._with_link_model(fit.poses, 0.0)).cost(fit.poses)
        return -cost - native.log_determinant(fit.window.problem, fit.poses) / 2

    @cached_property
    def _is_among_pieces(self) -> tuple[Mask, ...]:
        return tuple(self.is_trusted[s.i] & self.is_trusted[s.j] for s in self.window.problem.scalars)

    def _with_link_model(self, poses: Array, slack_m: float) -> Problem:
        """Return the problem in which a solution decides which ranges are NLOS, with ``slack_m`` added to their σ."""
        window = replace(self.window, problem=self._weighted(poses, self._is_among_pieces))
        problem = with_stretches(self.view, window, is_calibrated=True).problem
        scalars = (
            s if s.stretches is None else replace(s, sigma=np.hypot(self.spread * s.sigma, slack_m))
            for s in problem.scalars
        )
        return replace(problem, scalars=tuple(scalars))

    def _weighted(self, poses: Array, is_used: Sequence[Mask]) -> Problem:
        problem = self.window.problem
        i, j, delta, information = problem.odometry
        information = np.where((self.is_trusted[i] & self.is_trusted[j])[:, None, None], information, _WEAK)
        scalars = tuple(
            replace(s, sigma=np.where(used, s.sigma, _UNUSED * s.sigma))
            for s, used in zip(problem.scalars, is_used, strict=True)
        )
        return replace(problem, initial=poses, odometry=(i, j, delta, information), scalars=scalars)


class GraphBuilder:
    """Builds the graphs of one group, at a cost that depends only on their own length."""

    def __init__(self, view: MeasurementView, group: Group) -> None:
        self.group = group
        segments = {segment.key: segment for segment in view.segments}
        links = (
            link for link in find_links(view, segments, -inf, inf) if group.has_world or link.reference != WORLD_KEY
        )
        self._links = sorted(links, key=_stamp)

    def build(self, view: MeasurementView, paths: Paths, *, is_held: bool = False) -> Graph:
        """Return the graph of these poses, with the calibration and noise levels that ``view`` applies.

        ``is_held`` says that the caller will fix the gauge by holding some poses.
        """
        sequences = {WORLD_KEY: WORLD_POSES}
        for piece, sequence in sorted(paths.items()):
            before = sequences.get(piece.key)
            if before is not None:  # The poses during a fault only hold the place between two pieces.
                between = np.repeat(before.poses[-1:], sequence.first - before.last - 1, axis=0)
                sequence = PoseSequence(before.first, np.concatenate([before.poses, between, sequence.poses]))
            sequences[piece.key] = sequence
        low = min(s.first for s in paths.values()) / KEYFRAMES_PER_SECOND
        limit = (max(s.last for s in paths.values()) + 1) / KEYFRAMES_PER_SECOND
        nearby = self._links[bisect_left(self._links, low, key=_stamp) : bisect_right(self._links, limit, key=_stamp)]
        links = (*(link for link in nearby if _is_covered(link, paths)), *self._link_fixes(paths))
        priors = _weak_priors(paths, is_tied=is_held or any(link.reference == WORLD_KEY for link in links))
        window = assemble(view, Component(sequences, priors, links), low, limit, None, is_located=self.group.has_world)
        starts = {piece: window.index(piece.key, s.first) for piece, s in paths.items()}
        rows = {piece: slice(start, start + len(paths[piece].poses)) for piece, start in starts.items()}
        return Graph(view, window, rows, {piece: s.first for piece, s in paths.items()})

    def _link_fixes(self, paths: Paths) -> Iterator[Link]:
        for piece, path in paths.items():
            fixes = self.group.fixes.get(piece.key, ())
            first, end = (bisect_left(fixes, k, key=_keyframe) for k in (path.first, path.last + 1))
            for fix in fixes[first:end]:
                yield link_to_world(fix, piece.key, float(path.at(_keyframe(fix))[2]))


def _keyframe(fix: Fix) -> int:
    return floor(fix.stamp * KEYFRAMES_PER_SECOND)


def _stamp(link: Link) -> float:
    return link.stamp_robot


def _is_covered(link: Link, paths: Paths) -> bool:
    def has_pose(key: SegmentKey, stamp: float) -> bool:
        keyframe = stamp * KEYFRAMES_PER_SECOND // 1
        return key == WORLD_KEY or any(p.key == key and s.first <= keyframe <= s.last for p, s in paths.items())

    return has_pose(link.reference, link.stamp_reference) and has_pose(link.robot, link.stamp_robot)


def _weak_priors(paths: Paths, *, is_tied: bool) -> tuple[Prior, ...]:
    """Return a weak prior on each piece at its current pose, so that an unobservable heading stays determined.

    Unless known poses tie the graph to the world, the robot that travels farthest gets a strong one, which fixes the
    gauge. A stationary robot would be a poor gauge, because its uncertain heading swings all others.
    """
    gauge = None if is_tied else max(paths, key=lambda piece: np.ptp(paths[piece].poses[:, :2], axis=0).max())
    priors = []
    for piece, (first, poses) in paths.items():
        middle = 0 if piece.key.beacon else len(poses) // 2
        information = 1e4 * np.eye(3) if piece == gauge else _WEAK
        priors.append(Prior(first + middle, WORLD_KEY, (piece.key,), poses[middle][None], information, np.zeros(3)))
    return tuple(priors)


def align(fixed: Array, moving: Array, lever_m: Array | float = 1.0) -> Array:
    """Return the transform (3,) that moves the poses ``moving`` (K, 3) closest to ``fixed`` (K, 3).

    Each heading counts like a point at the distance ``lever_m`` ahead of its pose.
    """
    a, b = (poses[:, 0] + 1j * poses[:, 1] for poses in (fixed, moving))
    turn = np.vdot(b - b.mean(), a - a.mean()) + np.sum(lever_m**2 * np.exp(1j * (fixed[:, 2] - moving[:, 2])))
    angle = float(np.angle(turn))
    shift = a.mean() - np.exp(1j * angle) * b.mean()
    return np.array([shift.real, shift.imag, float(se2.wrap(angle))])
