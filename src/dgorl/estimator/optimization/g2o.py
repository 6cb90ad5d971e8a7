"""Adapter for g2o, the solver that the paper uses. Each factor becomes a g2opy edge that is evaluated in Python."""

from functools import cache
from typing import Any

import numpy as np

from dgorl import se2
from dgorl.errors import MissingExtraError, pip_install
from dgorl.estimator.optimization.linearization import Linearization
from dgorl.estimator.optimization.problem import Problem
from dgorl.se2 import Array

BATCHES = (5, 10, 20, 40, 80, 160)
"""The numbers of g2o iterations between successive convergence checks.

The batches grow because each one restarts with g2o's initial damping, which is too large for weakly constrained poses.
"""


def optimize(problem: Problem, tolerance: float) -> tuple[Array, int, str]:
    """Optimize the problem with g2o, and return the poses (N, 3), the iteration count and the termination reason.

    The solver stops when a batch of iterations moves no pose by more than ``tolerance`` (meters or radians). Raises
    MissingExtraError if g2opy is not installed.
    """
    try:
        import g2opy
    except ImportError as error:
        raise MissingExtraError(f"the solver g2o needs g2opy: {pip_install('g2opy')}") from error
    optimizer = g2opy.SparseOptimizer()
    optimizer.set_algorithm(g2opy.OptimizationAlgorithmLevenberg(g2opy.BlockSolverX(g2opy.LinearSolverEigenX())))
    vertices = []
    for k, pose in enumerate(problem.initial):
        vertex = g2opy.VertexSE2()
        vertex.set_id(k)
        vertex.set_estimate(g2opy.SE2(*map(float, pose)))
        vertex.set_fixed(bool(problem.fixed[k]))
        optimizer.add_vertex(vertex)
        vertices.append(vertex)

    def read() -> Array:
        return np.array([vertex.estimate().to_vector() for vertex in vertices])

    factors = Linearization(problem, read)
    edges = [_edge_type()(factors, number, vertices) for number in range(len(factors.factors))]
    for edge in edges:
        optimizer.add_edge(edge)
    # g2o cannot terminate on step length, so we run it in batches and compare the poses after each.
    done, poses = 0, read()
    for batch in BATCHES:
        optimizer.initialize_optimization()  # g2o needs this call to continue after a batch that ended early.
        ran = optimizer.optimize(batch)
        done += ran
        before, poses = poses, read()
        moved = float(np.abs(poses - before).max())
        if moved < tolerance:
            return poses, done, "converged" if moved > 0 else "stalled"
    return poses, done, "stalled" if ran < batch else "max_iterations"  # type: ignore[possibly-undefined]


@cache
def _edge_type() -> Any:
    """Create the g2o edge class. Its residuals are already whitened, so its information matrix is the identity."""
    import g2opy

    class Edge(g2opy.VariableVectorXEdge):  # type: ignore[misc]
        def __init__(self, factors: Linearization, number: int, vertices: list[Any]) -> None:
            super().__init__()
            _, _, ends, dimension = factors.factors[number]
            self.factors, self.number, self.ends = factors, number, [vertices[k] for k in ends]
            self.set_dimension(dimension)
            self.resize(len(ends))
            for k_end, vertex in enumerate(self.ends):
                self.set_vertex(k_end, vertex)
            self.set_information(np.eye(dimension))

        def evaluated(self) -> tuple[list[Any], Array, Array]:
            poses = [vertex.estimate().to_vector().tolist() for vertex in self.ends]
            return poses, *self.factors.at(self.number, [tuple(pose) for pose in poses])

        def compute_error(self) -> None:
            self.error = self.evaluated()[1]

        def linearize_oplus(self) -> None:
            poses, _, jacobian = self.evaluated()
            for k_end, (_, _, theta) in enumerate(poses):
                # g2opy requires column-major strides, which np.asfortranarray does not set for a single row.
                block = np.empty((len(jacobian), 3), order="F")
                # g2o applies the step in x and y in the world frame, while our Jacobians use the body frame.
                block[:, :2] = jacobian[:, 3 * k_end : 3 * k_end + 2] @ se2.rotation(-theta)
                block[:, 2] = jacobian[:, 3 * k_end + 2]
                self.set_jacobian(k_end, block)

    return Edge
