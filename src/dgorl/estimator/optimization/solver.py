"""The common entry point of the solvers that optimize a pose graph (stage 3 of the paper).

The input is a ``Problem``, which holds the initial guess, odometry, measurements and priors as flat arrays. The output
is a ``Solution`` with the optimal poses and the joint covariance of selected poses. The cost is half the sum of the
squared residuals under their robust kernels, plus the priors. The paper uses g2o. Here three solvers minimize the same
cost, and robots use the C++ core.

The core (``native``) runs Levenberg–Marquardt:

1. It linearizes all factors and accumulates the gradient and the Hessian. Near the optimum it uses exact second
   derivatives (Newton), as long as the Hessian is positive definite and the steps lower the cost. Otherwise it uses
   Gauss–Newton, which always gives a descent direction.
2. It solves the damped system by eliminating the poses in time order. A factor connects only poses of the same or
   successive keyframes, so the work grows linearly with the length of the sliding window.
3. It applies the step with the exponential map and accepts it if the cost does not rise. As in the paper, the damping
   falls when the cost decreases as predicted, and rises after a rejected step.
4. It stops when an undamped step is below the tolerance. The covariance comes from the same elimination, applied to
   the Fisher information.

``g2o`` and ``gtsam`` serve for comparison, and receive the same factors as whitened residuals e √(ρ/s). The core
computes their cost and covariance, so that the results are comparable. Every solver finds a stationary point near the
initial guess, which need not be the global optimum. Finding good initial guesses is the task of stage 2 (expansion).

This module does not handle limits on distances and speeds. ``lagrangian`` enforces them by calling ``solve``
repeatedly, with an additional one-sided range factor for each nearly active constraint.

The Hessian is block tridiagonal, so a step of the core costs O(K n³) for K keyframes of n robots.
"""

from dgorl.configuration import Solver
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices, Problem, Solution
from dgorl.estimator.optimization.tuning import OPTIMIZATION


def solve(problem: Problem, select: Indices, tolerance: float, solver: Solver = "native") -> Solution:
    """Optimize from the initial guess, and compute the joint covariance of the selected poses' right perturbations.

    ``tolerance`` bounds the last step, in meters or radians. All solvers minimize the same cost. Raises Undetermined if
    the graph does not constrain every pose, and MissingExtraError if the solver is not installed.
    """
    if solver == "native" or problem.fixed.all():
        return native.solve(problem, select, tolerance)
    from dgorl.estimator.optimization import g2o, gtsam  # Robots do not need these, so they are imported on demand.

    optimize = g2o.optimize if solver == "g2o" else gtsam.optimize
    poses, iterations, reason = optimize(
        problem, max(OPTIMIZATION.external_tolerance_factor * tolerance, OPTIMIZATION.min_external_tolerance)
    )
    # The core computes the cost and the covariance. g2opy offers no marginals, and both solvers would weight robust
    # factors by the slope of √ρ, while all other covariances use the weight ρ'.
    covariance = native.covariance(problem, poses, select)
    return Solution(poses, native.graph(problem).cost(poses), iterations, reason, covariance)
