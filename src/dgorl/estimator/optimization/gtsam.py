"""Adapter for GTSAM. Each factor becomes a custom factor that is evaluated in Python.

GTSAM's built-in between and range factors would give a different optimum. They use another error function, and they do
not support offsets, heights or one-sided kernels.
"""

from typing import Any

import numpy as np

from dgorl.errors import MissingExtraError, pip_install
from dgorl.estimator.optimization.linearization import Linearization
from dgorl.estimator.optimization.problem import Problem
from dgorl.se2 import Array

ITERATIONS = 500
"""The maximum number of Levenberg–Marquardt iterations."""


def optimize(problem: Problem, tolerance: float) -> tuple[Array, int, str]:
    """Optimize the problem with GTSAM, and return the poses (N, 3), the iteration count and the termination reason.

    The solver stops when an iteration moves no pose by more than ``tolerance`` (meters or radians). Raises
    MissingExtraError if gtsam is not installed.
    """
    try:
        import gtsam
    except ImportError as error:
        raise MissingExtraError(f"the solver gtsam needs gtsam: {pip_install('gtsam')}") from error
    at = _Poses(problem)
    factors = Linearization(problem, at)
    graph, start = gtsam.NonlinearFactorGraph(), gtsam.Values()
    for k in at.free:
        start.insert(k, gtsam.Pose2(*at.start[k]))
    for number in range(len(factors.factors)):
        factor = _Factor(factors, number, at, problem.fixed.tolist())
        if factor.moving:
            unit = gtsam.noiseModel.Unit.Create(factor.dimension)
            graph.add(gtsam.CustomFactor(unit, [k for _, k in factor.moving], factor))
    optimizer = gtsam.LevenbergMarquardtOptimizer(graph, start, _parameters(gtsam))
    poses = np.array(problem.initial)
    # GTSAM cannot terminate on step length, so we compare the poses after each iteration.
    for done in range(1, ITERATIONS + 1):
        optimizer.iterate()
        at.values, before = optimizer.values(), poses
        poses = at()
        moved = float(np.abs(poses - before).max())
        if moved < tolerance:
            return poses, done, "converged" if moved > 0 else "stalled"
    return poses, ITERATIONS, "max_iterations"


def _parameters(gtsam: Any) -> Any:
    """Return optimizer parameters with diagonal damping and without GTSAM's cost-based termination.

    Gauss–Newton keeps overshooting where residuals are large, so damping is needed. Uniform damping would be too weak
    in one direction and too strong in another, because the information of odometry and relative poses differs by 10⁸.
    """
    parameters = gtsam.LevenbergMarquardtParams()
    parameters.setDiagonalDamping(True)
    parameters.setlambdaInitial(1e-6)
    parameters.setlambdaUpperBound(1e15)
    parameters.setRelativeErrorTol(0.0)
    parameters.setAbsoluteErrorTol(0.0)
    return parameters


class _Poses:
    """Reads the poses (N, 3) from GTSAM's current values. Fixed poses are not GTSAM variables and stay constant."""

    def __init__(self, problem: Problem) -> None:
        self._problem = problem
        self.free = np.flatnonzero(~problem.fixed).tolist()
        self.start = [tuple(pose) for pose in problem.initial.tolist()]
        self.values: Any = None

    def __call__(self) -> Array:
        poses = np.array(self._problem.initial)
        for k in self.free:
            poses[k] = self.of(k)
        return poses

    def of(self, k: int) -> tuple[float, ...]:
        pose = self.values.atPose2(k)
        return pose.x(), pose.y(), pose.theta()


class _Factor:
    """The callback through which GTSAM evaluates the whitened residual and the Jacobians of one factor."""

    def __init__(self, factors: Linearization, number: int, poses: _Poses, fixed: list[bool]) -> None:
        self._factors, self._number, self._poses = factors, number, poses
        _, _, self._ends, self.dimension = factors.factors[number]
        self.moving = [(k_end, k) for k_end, k in enumerate(self._ends) if not fixed[k]]

    def __call__(self, _: Any, values: Any, jacobians: Any) -> Array:
        poses = self._poses
        poses.values = values
        own = [poses.start[k] for k in self._ends]
        for k_end, k in self.moving:
            own[k_end] = poses.of(k)
        residual, jacobian = self._factors.at(self._number, own)
        if jacobians is not None:
            for column, (k_end, _) in enumerate(self.moving):
                jacobians[column] = np.asfortranarray(jacobian[:, 3 * k_end : 3 * k_end + 3])
        return residual
