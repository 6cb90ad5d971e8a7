"""The residuals of a window's measurements, which are the evidence of all fault tests, and their thresholds."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache, cached_property
from math import sqrt
from statistics import NormalDist

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.graph.stretches import without_blocked
from dgorl.estimator.graph.window import Window
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.residuals import measures_distance, weights
from dgorl.se2 import Array


@dataclass(frozen=True)
class Residuals:
    """The M measurements of a window, of all kinds, evaluated at the ``poses`` (N, 3).

    ``value`` (M,) is in standard deviations. For a distance, it is positive if the measured distance is too short.
    ``weight`` (M,) is the robust weight, and ``i`` and ``j`` (M,) index the two measured robots in ``window.layout``.
    """

    window: Window
    poses: Array
    stamp: Array
    value: Array
    weight: Array
    i: Indices
    j: Indices
    is_distance: NDArray[np.bool_]

    @classmethod
    def of(cls, window: Window, poses: Array) -> Residuals:
        """Evaluate the measurements of a window at the poses (N, 3). Blocked ranges count as fitting."""
        window, none = without_blocked(window, poses), np.zeros(0, np.int64)
        columns = [(np.zeros(0), np.zeros(0), np.zeros(0), none, none, np.zeros(0, bool))]
        for number, (s, stamps) in enumerate(zip(window.problem.scalars, window.stamps, strict=True)):
            value, _ = native.measurement_residuals(window.problem, poses, number)
            is_distance = np.full(len(value), measures_distance(s.kind))
            columns.append((stamps, value, weights(value, s.loss), window.owner[s.i], window.owner[s.j], is_distance))
        return cls(window, poses, *map(np.concatenate, zip(*columns, strict=True)))

    @cached_property
    def clipped_square(self) -> Array:
        """The squared residuals (M,), in which no outlier counts for more than the threshold of an outlier."""
        return np.minimum(self.value**2, HEALTH.outlier_sigmas**2)

    @cached_property
    def outlier_inflation(self) -> float:
        """Huber's factor E[ψ²] / E[w]², by which outliers inflate the test statistics of the odometry.

        Here w is a measurement's robust weight, and ψ is w times its residual. A downweighted outlier still pulls on
        the estimate, and odometry that many outliers distort is not evidence of a fault.
        """
        if not (self.weight < 1).any():
            return 1.0
        return max(float(np.mean((self.weight * self.value) ** 2) / np.mean(self.weight) ** 2), 1.0)


@cache
def chi2_limit(dof: float, tail: float = HEALTH.false_alarm_probability) -> float:
    """Return the value that χ² with ``dof`` degrees of freedom exceeds with the probability ``tail``.

    This uses the Wilson–Hilferty approximation.
    """
    spread = 2.0 / (9.0 * dof)
    return dof * (1.0 - spread + NormalDist().inv_cdf(1.0 - tail) * sqrt(spread)) ** 3
