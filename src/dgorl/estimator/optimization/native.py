"""The default solver, which passes the arrays of a problem to the C++ core."""

from functools import lru_cache
from typing import get_args

import numpy as np

from dgorl import _core
from dgorl.configuration import Kernel
from dgorl.estimator.optimization.problem import OUTLIERS, Indices, Loss, Problem, Scalars, Solution, select_factors
from dgorl.estimator.optimization.residuals import MODELS
from dgorl.estimator.optimization.tuning import OPTIMIZATION
from dgorl.se2 import Array

KERNELS = {name: getattr(_core, name.upper()) for name in get_args(Kernel)}


@lru_cache(maxsize=3)
def graph(problem: Problem) -> _core.Graph:
    """Return a problem's factor graph in the C++ core. It is shared, so callers must not add factors to it.

    The latest graphs are cached because the estimator queries the same problem many times in a row.
    """
    return build(problem)


def build(problem: Problem) -> _core.Graph:
    """Build a problem's factor graph in the C++ core. Raises ValueError, naming the array, if one is invalid."""
    g = _core.Graph(problem.slots, problem.fixed, problem.first_beacon_pose, linked(problem))
    g.add_odometry(*problem.odometry)
    for scalars in problem.scalars:
        add_measurements(g, scalars, problem.radio)
    poses = problem.relative_poses
    if poses is not None:
        parts = [(Loss(), poses)]
        if poses.measured is not None and poses.measured.any():
            parts = [
                (Loss(), select_factors(poses, ~poses.measured)),
                (OUTLIERS, select_factors(poses, poses.measured)),
            ]
        for loss, p in parts:
            g.add_relative_poses(p.i, p.j, p.at_i, p.at_j, p.delta, p.information, KERNELS[loss.kernel], loss.width)
    for prior in problem.priors:
        g.add_prior(prior.reference, prior.members, prior.relative, prior.information, prior.gradient, prior.pivots)
    return g


def linked(problem: Problem) -> Indices:
    """Return the index pairs of the poses that share a factor, flattened to shape (2M,)."""
    poses = problem.relative_poses
    first = [problem.odometry[0], *(scalars.i for scalars in problem.scalars)]
    second = [problem.odometry[1], *(scalars.j for scalars in problem.scalars)]
    if poses is not None:
        first.append(poses.i)
        second.append(poses.j)
    for prior in problem.priors:  # A prior connects all of its free poses. A reference of −1 means the origin.
        named = prior.members if prior.reference < 0 else np.concatenate([prior.members, [prior.reference]])
        free = named[~problem.fixed[named]]
        first.append(free[:-1])
        second.append(free[1:])
    return np.concatenate(first + second).reshape(2, -1).T.ravel()


def solve(
    problem: Problem, select: Indices, tolerance: float, iterations: int = OPTIMIZATION.max_iterations
) -> Solution:
    """Optimize from the initial guess, and compute the joint covariance of the selected poses' right perturbations.

    ``tolerance`` bounds the last step, in meters or radians. ``iterations`` limits the number of linear systems solved.
    Raises Undetermined if the graph does not constrain every pose.
    """
    found = graph(problem).solve(problem.initial, select, max_iterations=iterations, step_tolerance=tolerance)
    return Solution(
        found.poses[0],
        float(found.cost[0]),
        int(found.iterations[0]),
        found.reason[0],
        np.asarray(found.covariance),
    )


def covariance(problem: Problem, poses: Array, select: Indices) -> Array:
    """Return the joint covariance (3m, 3m) of the right perturbations of the m selected poses.

    All factors are linearized at ``poses`` (N, 3). Raises Undetermined if the graph does not constrain every pose.
    """
    return graph(problem).covariance(poses, select)


def log_determinant(problem: Problem, poses: Array) -> float:
    """Return the log determinant of the Hessian at ``poses`` (N, 3). Raises Undetermined if it is singular."""
    none = np.zeros(0, np.int64)
    return float(graph(problem).evidence(poses[None], none, none, np.zeros((0, 3)))[0][0])


def odometry_residuals(problem: Problem, poses: Array) -> tuple[Array, Array]:
    """Return the whitened residuals (M, 3) of the robots' odometry factors and their Jacobians (M, 3, 6).

    The first two residuals are the position error conditioned on the heading error. The third is the heading error. The
    zero-motion factors of beacons are omitted.
    """
    return graph(problem).derivatives(poses, 0)


def measurement_residuals(problem: Problem, poses: Array, number: int) -> tuple[Array, Array]:
    """Return the whitened residuals (M,) of ``problem.scalars[number]`` and their Jacobians (M, 6), with no kernel."""
    residual, jacobian = graph(problem).derivatives(poses, 1 + number)
    return residual[:, 0], jacobian[:, 0]


def add_measurements(g: _core.Graph, s: Scalars, radio: tuple[float, float]) -> None:
    """Add the range, RSSI or bearing measurements ``s`` to a factor graph of the C++ core.

    ``radio`` is the path-loss model: the RSSI at 1 m in dBm, and the exponent.
    """
    robust, model = (KERNELS[s.loss.kernel], s.loss.width), MODELS[s.kind]
    point_i, point_j = np.ascontiguousarray(s.at_i[:, :2]), np.ascontiguousarray(s.at_j[:, :2])
    if model is None:
        g.add_bearings(s.i, s.j, s.at_i, point_j, s.value, s.sigma, *robust)
        return
    ends, value, sigma = (s.i, s.j, point_i, point_j, s.height), model.unit * s.value, model.unit * s.sigma
    if model.factor == "range":
        g.add_ranges(*ends, value, sigma, *robust)
        if s.stretches is not None and s.loss.kernel == "cauchy":
            g.judge_stretches(s.stretches)
    else:
        g.add_rssi(*ends, value, np.full(len(value), radio[0]), np.full(len(value), radio[1]), sigma, *robust)
