"""Solves a graph with GTSAM from Python. GTSAM has no RSSI factor, so that factor is written in Python."""

import time
from math import cos, hypot, log, sin
from typing import Any

import numpy as np

from dgorl.errors import MissingExtraError, pip_install
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.research.comparison.solvers.run import FactorArrays, SolverRun, factor_arrays
from dgorl.sensing.radio import MINIMUM_DISTANCE


def optimize(problem: Problem, newest: Indices, iterations: int) -> SolverRun:
    """Run GTSAM's Levenberg-Marquardt, and compute the joint marginals of the newest poses.

    Raises MissingExtraError if gtsam is not installed, and ValueError if a fixed pose is not at the origin.
    """
    try:
        import gtsam
    except ImportError as error:
        raise MissingExtraError(f"GTSAM from Python needs gtsam: {pip_install('gtsam')}") from error
    if problem.initial[problem.fixed].any():
        raise ValueError("solvers are compared with the world fixed at the origin")
    graph = factor_arrays(problem)
    began = time.process_time()
    factors, values = gtsam.NonlinearFactorGraph(), gtsam.Values()
    for k in np.flatnonzero(~problem.fixed).tolist():
        values.insert(k, gtsam.Pose2(*problem.initial[k].tolist()))
    for i, j, delta, information in zip(
        graph.start.tolist(), graph.end.tolist(), graph.delta.tolist(), graph.information, strict=True
    ):
        noise, measured = gtsam.noiseModel.Gaussian.Information(information), gtsam.Pose2(*delta)
        if problem.fixed[i]:
            factors.add(gtsam.PriorFactorPose2(j, measured, noise))
        else:
            factors.add(gtsam.BetweenFactorPose2(i, j, measured, noise))
    _add_measurements(gtsam, factors, graph, problem.radio)
    parameters = gtsam.LevenbergMarquardtParams()
    parameters.setlambdaInitial(1e-6)
    parameters.setMaxIterations(iterations)
    parameters.setRelativeErrorTol(0.0)
    parameters.setAbsoluteErrorTol(0.0)
    optimizer = gtsam.LevenbergMarquardtOptimizer(factors, values, parameters)
    built = time.process_time()
    found = optimizer.optimize()
    optimized = time.process_time()
    marginals = gtsam.Marginals(factors, found)
    covariance = marginals.jointMarginalCovariance(newest.tolist()).fullMatrix()
    ended = time.process_time()
    poses = np.array(problem.initial)
    for k in np.flatnonzero(~problem.fixed).tolist():
        pose = found.atPose2(k)
        poses[k] = pose.x(), pose.y(), pose.theta()
    times = 1e3 * (built - began), 1e3 * (optimized - built), 1e3 * (ended - optimized)
    return SolverRun(poses, *times, optimizer.iterations(), covariance)


def _add_measurements(gtsam: Any, factors: Any, graph: FactorArrays, radio: tuple[float, float]) -> None:
    at_1m, loss = radio[0], 10 * radio[1] / log(10)
    for i, j, value, sigma in zip(
        graph.i.tolist(), graph.j.tolist(), graph.value.tolist(), graph.sigma.tolist(), strict=True
    ):
        noise = gtsam.noiseModel.Isotropic.Sigma(1, sigma)
        if graph.kind == "range":
            factors.add(gtsam.RangeFactorPose2(i, j, value, noise))
            continue

        def error(factor: Any, values: Any, jacobians: Any, value: float = value) -> Any:
            a, b = (values.atPose2(key) for key in factor.keys())  # noqa: SIM118
            x, y = a.x() - b.x(), a.y() - b.y()
            distance = max(hypot(x, y), MINIMUM_DISTANCE)
            if jacobians is not None:
                scale = loss / distance**2 if distance > MINIMUM_DISTANCE else 0.0
                for place, sign, pose in ((0, scale, a), (1, -scale, b)):
                    # GTSAM perturbs poses in the body frame.
                    c, s = cos(pose.theta()), sin(pose.theta())
                    jacobians[place] = np.array([[sign * (c * x + s * y), sign * (c * y - s * x), 0.0]], order="F")
            return np.array([value - at_1m + loss * log(distance)])

        factors.add(gtsam.CustomFactor(noise, [i, j], error))
