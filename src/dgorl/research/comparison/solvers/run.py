"""The input and output format that all compared solvers share."""

from dataclasses import dataclass

import numpy as np

from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.se2 import Array


@dataclass(frozen=True)
class SolverRun:
    """The optimized poses (N, 3), the CPU times, and the newest poses' covariance in the solver's own convention.

    ``marginals_ms`` is None if the solver cannot compute marginals.
    """

    poses: Array
    build_ms: float
    optimise_ms: float
    marginals_ms: float | None
    iterations: int
    covariance: Array | None = None

    @property
    def total_ms(self) -> float:
        """The CPU time of the whole run, in milliseconds."""
        return self.build_ms + self.optimise_ms + (self.marginals_ms or 0.0)


@dataclass(frozen=True)
class FactorArrays:
    """The factors of a graph as C-contiguous arrays, for passing them to g2o or GTSAM.

    Relative poses run from ``start`` to ``end``, with odometry first. Scalar measurements connect ``i`` and ``j``.
    """

    start: Indices
    end: Indices
    delta: Array
    information: Array
    kind: str
    i: Indices
    j: Indices
    value: Array
    sigma: Array


def factor_arrays(problem: Problem) -> FactorArrays:
    """Extract the factors of a problem. Raises ValueError if it has sensor offsets, robust kernels or dense priors."""
    relative = problem.relative_poses
    if problem.priors or relative is None or relative.at_i.any() or relative.at_j.any() or len(problem.scalars) != 1:
        raise ValueError("a solver comparison needs a graph with known initial poses, one sensor and no dense prior")
    readings = problem.scalars[0]
    if readings.at_i.any() or readings.at_j.any() or readings.height.any() or readings.loss.kernel != "none":
        raise ValueError("a solver comparison needs measurements at keyframes, without offsets, heights or kernels")
    i, j, delta, information = problem.odometry
    return FactorArrays(
        start=_flat(np.concatenate([i, relative.i])),
        end=_flat(np.concatenate([j, relative.j])),
        delta=np.concatenate([delta, relative.delta]),
        information=np.concatenate([information, relative.information]),
        kind=readings.kind,
        i=_flat(readings.i),
        j=_flat(readings.j),
        value=np.ascontiguousarray(readings.value, dtype=float),
        sigma=np.ascontiguousarray(readings.sigma, dtype=float),
    )


def _flat(indices: Indices) -> Indices:
    return np.ascontiguousarray(indices, dtype=np.int64)
