"""The last test of a solution: where do the measurements contradict it?

The replay can miss a fault or accept a wrong pose, and the solution inherits both. Its covariance says nothing then.
"""

import numpy as np

from dgorl.estimator.optimization import native
from dgorl.tools.smoothing.batch import Solution
from dgorl.tools.smoothing.causal import BLOCK
from dgorl.tools.smoothing.graph import Mask
from dgorl.tools.smoothing.tuning import SMOOTHING


def find_misfits(solution: Solution) -> Mask:
    """Mark the poses (N,) of each robot in each 5 s in which its odometry or many of its measurements do not fit."""
    window, poses = solution.fit.window, solution.fit.poses
    problem, count = window.problem, len(window.owner)
    _, block = np.unique(
        (problem.slots[:count] + window.base) // BLOCK * len(window.layout) + window.owner, return_inverse=True
    )
    size = block.max() + 1
    used, unfit = np.zeros((2, size))
    for k, (s, is_used) in enumerate(zip(problem.scalars, solution.fit.is_used, strict=True)):
        is_unfit = np.abs(native.measurement_residuals(problem, poses, k)[0]) > SMOOTHING.misfit_sigmas
        for end in (s.i, s.j):
            used += np.bincount(block[end], is_used, size)
            unfit += np.bincount(block[end], is_unfit, size)
    squares = np.bincount(
        block[problem.robot_odometry[0]], (native.odometry_residuals(problem, poses)[0] ** 2).sum(axis=1), size
    )
    is_misfit = (unfit >= SMOOTHING.min_misfits) & (unfit > SMOOTHING.misfit_share * used)
    is_misfit |= squares > SMOOTHING.misfit_odometry_square
    is_robot = np.array([not key.beacon for key in window.layout])[window.owner]
    return np.append(is_misfit[block] & is_robot, False)
