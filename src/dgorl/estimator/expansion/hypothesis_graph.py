"""The factor graph that all hypotheses of a set share. They use the same measurements but different initial guesses.

A hypothesis set covers components that are linked by measurements, but whose relative poses are not accepted yet.
Its graph holds every measurement since its first keyframe, and each hypothesis is one local optimum of that graph. A
weak prior Π between the groups keeps the probability mass of each optimum finite.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from math import pi
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.expansion.candidates.bodies import Drift, drift
from dgorl.estimator.expansion.dead_reckoned import Tie, weigh_ties
from dgorl.estimator.expansion.own_calibration import OwnCalibration, can_calibrate, find_own_calibration
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.stretches import with_stretches, without_redundant_rssi
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.residuals import distances, measures_distance
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array


class Reached(NamedTuple):
    """The poses (B, N, 3), the calibration (B, p) and the cost (B,) that B initial guesses have reached."""

    poses: Array
    values: Array
    cost: Array


@dataclass(frozen=True)
class Optima:
    """B local optima, with their poses (B, N, 3), costs (B,) and log probability masses (B,).

    The log mass is the Laplace approximation −cost − ½ log det(H + Π). ``relative`` (B, n, 3) holds the newest pose of
    every robot relative to the graph's fixed pose. ``covariance`` (B, 3n, 3n) is the covariance of their right
    perturbations, which is zero for a fixed pose. ``values`` (B, p) holds each optimum's own calibration, and
    ``considered`` is the part of ``covariance`` that it causes.
    """

    poses: Array
    cost: Array
    mass: Array
    relative: Array
    covariance: Array
    values: Array
    considered: Array
    pivots: Array | None = None
    """The pivots (n, 2) of the graph's window, if it has any."""

    @property
    def fields(self) -> tuple[Array, ...]:
        """The arrays with a row for each optimum, in the order of the constructor's arguments."""
        return self.poses, self.cost, self.mass, self.relative, self.covariance, self.values, self.considered

    def __getitem__(self, rows: Sequence[int]) -> Optima:
        pick = np.array(rows, dtype=np.int64)
        return self.with_fields(field[pick] for field in self.fields)

    def with_fields(self, fields: Iterable[Array]) -> Optima:
        """Return other optima of the same graph."""
        poses, cost, mass, relative, covariance, values, considered = fields
        return Optima(poses, cost, mass, relative, covariance, values, considered, self.pivots)

    def at_pivots(self) -> Optima:
        """Return the optima with the ``relative`` poses and the ``covariance`` of the pivots, for a comparison.

        The origin of a parked robot lies anywhere on a circle around its antenna, and all that is one optimum.
        """
        if self.pivots is None:
            return self
        T_robot_pivot = np.pad(self.pivots, ((0, 0), (0, 1)))
        blocks = se2.adjoint(se2.inverse(T_robot_pivot))
        jacobian = np.einsum("ab,aij->aibj", np.eye(len(blocks)), blocks).reshape(self.covariance.shape[1:])
        covariance = jacobian @ self.covariance @ jacobian.T
        return replace(self, relative=se2.compose(self.relative, T_robot_pivot), covariance=covariance, pivots=None)


@dataclass(frozen=True)
class HypothesisGraph:
    """The factor graph of robots whose relative poses are not known yet.

    Each of its local optima is one hypothesis. A body is a component with known relative poses, or a single
    robot, which the search moves rigidly. ``bodies`` lists the trajectory segments of each body, and ``body`` (N,)
    gives the index of the body of each pose. A weak prior Π between the bodies makes the probabilities of the optima
    comparable.
    """

    window: Window
    bodies: tuple[tuple[SegmentKey, ...], ...]
    body: Indices
    newest: Indices
    """The index of the newest pose of every segment."""
    soft: Indices
    """The poses that carry the weak prior Π, which are the newest pose of each body except the reference body."""
    pi: Array
    """The diagonal (3,) of the weak prior's information matrix Π."""
    calibration: OwnCalibration | None = None
    ties: tuple[Tie, ...] = ()
    """The dead-reckoned poses between bodies that have split, which weigh the optima."""

    @cached_property
    def _border(self) -> _core.Border | None:
        own = self.calibration
        return None if own is None else own.border(self.window.problem, own.values_of(own.expected), own.information)

    @cached_property
    def graph(self) -> _core.Graph:
        """The window's problem in the C++ core. It is built on first use."""
        return native.graph(self.window.problem)

    @property
    def keys(self) -> tuple[SegmentKey, ...]:
        """The keys of the trajectory segments, in the order of their poses in the graph."""
        return tuple(self.window.layout)

    def start(self, component: Component) -> Array:
        """Return the poses (N, 3) of a component in the order of this graph, for use as an initial guess."""
        parts = [component.sequences[key].poses for key in self.window.layout]
        if self.window.world is not None:
            parts.append(np.zeros((1, 3)))
        return np.concatenate(parts)

    def values_of(self, calibration: Calibration | None = None) -> Array:
        """Return the values (p,) of the graph's own parameters in a calibration, by default in the shared one."""
        own = self.calibration
        return np.zeros(0) if own is None else own.values_of(calibration or own.shared)

    def with_prior(self, prior: Calibration) -> HypothesisGraph:
        """Return the graph whose own calibration has another prior."""
        assert self.calibration is not None
        information = np.asarray(np.linalg.inv(prior.covariance), float)
        return replace(self, calibration=replace(self.calibration, expected=prior, information=information))

    def window_at(self, values: Array) -> Window:
        """Return the window with the calibration ``values`` (p,) of one optimum applied."""
        if self.calibration is None:
            return self.window
        return replace(self.window, problem=self.calibration.apply(self.window.problem, values))

    def optimize(
        self,
        starts: Array,
        values: Array | None = None,
        tolerance: float = SEARCH.hypothesis_tolerance,
        iterations: int = SEARCH.hypothesis_iterations,
    ) -> Optima:
        """Return the weighed optima that :meth:`descend` reaches. Raises Undetermined if a pose is undetermined."""
        return self.weigh(self.descend(starts, values, tolerance, iterations))

    def descend(
        self, starts: Array, values: Array | None, tolerance: float, iterations: int, *, calibrates: bool = True
    ) -> Reached:
        """Optimize the graph from each of the initial guesses (B, N, 3).

        The calibration starts at ``values`` (B, p) or (p,), and stays there unless ``calibrates``. ``tolerance`` is the
        step tolerance in meters and radians, and ``iterations`` limits the linear solves for each guess.
        """
        values = self.values_of() if values is None else values
        values = np.broadcast_to(values, (len(starts), values.shape[-1]))
        if self._border is not None:
            return Reached(*self._border.optimize(starts, values, calibrates, iterations, tolerance))
        found = self.graph.optimize(starts, max_iterations=iterations, step_tolerance=tolerance)
        return Reached(np.asarray(found.poses), values, np.asarray(found.cost))

    def weigh(self, reached: Reached) -> Optima:
        """Return optima with their covariances and masses. Raises Undetermined if a pose is undetermined."""
        poses, values, cost = reached
        weak = self.newest, self.soft, self.pi[None].repeat(len(self.soft), axis=0)
        if self._border is None:
            logdet, covariance = self.graph.evidence(poses, *weak)
            considered = np.zeros_like(covariance)
        else:
            logdet, covariance, considered = self._border.evidence(poses, values, *weak)
        relative = se2.between(poses[:, self._gauge], poses[:, self.newest])
        mass = -cost - logdet / 2
        if self.ties:
            mass += weigh_ties(self.ties, relative, covariance, self.pi[0] ** -0.5)
        pivots = self.window.pivots_of(self.window.layout)
        return Optima(poses, cost, mass, relative, covariance, values, considered, pivots)

    @cached_property
    def _gauge(self) -> Indices:
        """The index of the fixed pose, once for each segment."""
        return self.window.problem.fixed.nonzero()[0].repeat(len(self.newest))

    @cached_property
    def drift(self) -> Drift:
        """The accumulated odometry uncertainty at every pose of the graph."""
        return drift(self.window.problem, [(first, count) for first, _, count in self.window.layout.values()])


def hypothesis_graph_of(
    view: MeasurementView,
    component: Component,
    groups: Sequence[tuple[SegmentKey, ...]],
    limit: float,
    *,
    is_merged: bool = False,
    calibrates: bool = False,
) -> HypothesisGraph:
    """Build the factor graph in which the relative poses of components are searched, up to ``limit`` seconds.

    ``groups`` lists the trajectory segments of each group. The graph includes every measurement for which it has poses,
    even from before the groups first measured each other. Only these measurements constrain a group between its last
    marginalization and that time. Unless the component ``is_merged``, each optimum decides which links are blocked.
    If the graph ``calibrates``, each optimum also has its own calibration.
    """
    window = assemble(view, component, component.start, limit, None)
    if not is_merged:
        window = with_stretches(
            view, without_redundant_rssi(window), is_calibrated=can_calibrate(view, len(window.layout))
        )
    body = np.zeros(len(window.problem.initial), np.int64)
    newest: list[int] = []
    soft: dict[int, tuple[int, int]] = {}
    for key, (offset, begin, count) in window.layout.items():
        b = next(k for k, group in enumerate(groups) if key in group)
        body[offset : offset + count] = b
        newest.append(offset + count - 1)
        soft[b] = max(soft.get(b, (0, 0)), (begin + count, -newest[-1]))  # Ties go to the first by name.
    if (gauge := window.world) is not None:
        body[gauge] = next((k for k, g in enumerate(groups) if any(key.robot == "world" for key in g)), 0)
    # Fix a moving robot. Each possible heading of a stationary one would look like a different arrangement of the
    # others.
    else:
        gauge = next(
            (pose for pose, key in zip(newest, window.layout, strict=True) if window.has_moved(key)), newest[0]
        )
        window = replace(window, problem=replace(window.problem, fixed=np.arange(len(body)) == gauge))
    # Only relative poses matter, so every body except the reference carries the weak prior Π.
    reference = int(body[gauge])
    weak = [-index for b, (_, index) in soft.items() if b != reference]
    sigma = _find_largest_range(window)
    return HypothesisGraph(
        window,
        tuple(groups),
        body,
        np.array(newest, np.int64),
        np.array(weak, np.int64),
        np.array([sigma**-2, sigma**-2, pi**-2]),
        find_own_calibration(view, window, limit) if calibrates else None,
    )


def _find_largest_range(window: Window) -> float:
    """Return the largest measured range in meters, which serves as the position σ of the weak prior."""
    farthest = GRAPH.min_weak_prior_sigma_m
    for s in window.problem.scalars:
        if measures_distance(s.kind) and len(s.value):
            farthest = max(farthest, float(distances(s.kind, s.value, window.problem.radio).max()))
    return farthest
