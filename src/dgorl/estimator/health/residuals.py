"""The residuals of a window's measurements, which are the evidence of all fault tests."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.graph.stretches import without_blocked
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.se2 import Array


@dataclass(frozen=True)
class Residuals:
    """The M measurements of a window, of all kinds, evaluated at the ``poses`` (N, 3).

    ``value`` (M,) is in standard deviations. For a distance, it is positive if the measured distance is too short.
    ``i`` and ``j`` (M,) index the two measured robots in ``window.layout``.
    """

    window: Window
    poses: Array
    stamp: Array
    value: Array
    i: Indices
    j: Indices
    is_distance: NDArray[np.bool_]

    @classmethod
    def of(cls, window: Window, poses: Array) -> Residuals:
        """Evaluate the measurements of a window at the poses (N, 3). Blocked ranges count as fitting."""
        window, none = without_blocked(window, poses), np.zeros(0, np.int64)
        columns = [(np.zeros(0), np.zeros(0), none, none, np.zeros(0, bool))]
        for number, (s, stamps) in enumerate(zip(window.problem.scalars, window.stamps, strict=True)):
            value, _ = native.measurement_residuals(window.problem, poses, number)
            is_distance = np.full(len(value), measures_distance(s.kind))
            columns.append((stamps, value, window.owner[s.i], window.owner[s.j], is_distance))
        return cls(window, poses, *map(np.concatenate, zip(*columns, strict=True)))
