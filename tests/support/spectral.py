"""Algorithm 2 as the paper states it, which tests the rank of the spectral matrix.

The estimator never builds this matrix. If every edge satisfies the motion constraint, the rank follows from the graph,
and ``formation.form`` computes it that way. Tests compare the two results.
"""

import numpy as np

from dgorl.estimator.optimization.problem import Indices
from dgorl.research.theory.geometry import EXACT
from dgorl.se2 import Array


def spectral_matrix(edges: Indices, positions: Array, velocities: Array) -> Array:
    """Return the spectral matrix of Algorithm 2 for measured relative positions.

    The matrix is C(G_E) = [[A⊗I_p, *], [0, W(A⊗1_p)]], of shape (2mp, np + n). Its columns are the n positions followed
    by the n headings. ``edges`` (m, 2) holds the observer i and the observed robot j. ``positions`` and ``velocities``
    (n, p) share one frame, with p = 2, or p = 3 with yaw as the only rotation. Each robot has d = p + 1 degrees of
    freedom.

    Robot i measures z = R_iᵀ(p_j − p_i) and knows its own twist, ṗ = R V. Apart from R_i, which does not change the
    rank, the gradient of z is δp_j − δp_i − J(p_j − p_i) δθ_i. This gives the rows [A⊗I_p, *], where A is the signed
    incidence matrix and * is −J(p_j − p_i) in the column of θ_i.

    The time derivative of z adds R_iᵀR_jV_j and known terms, with the gradient J R_jV_j (δθ_j − δθ_i). This gives the
    rows [0, W(A⊗1_p)], where W is the diagonal matrix of the entries of J R_jV_j. J has rank 2 in three dimensions too,
    because vertical motion does not observe the heading.
    """
    n, p = positions.shape
    i, j = edges.T
    m, row = len(edges), np.arange(len(edges))
    incidence = np.zeros((m, n))
    incidence[row, i], incidence[row, j] = -1.0, 1.0
    turn = np.zeros((p, p))
    turn[:2, :2] = [[0.0, -1.0], [1.0, 0.0]]
    star = np.zeros((m, p, n))
    star[row, :, i] = -(positions[j] - positions[i]) @ turn.T
    below = (velocities[j] @ turn.T)[:, :, None] * incidence[:, None, :]
    top = np.hstack([np.kron(incidence, np.eye(p)), star.reshape(m * p, n)])
    return np.vstack([top, np.hstack([np.zeros((m * p, n * p)), below.reshape(m * p, n)])])


def spectrally_observable(edges: Indices, positions: Array, velocities: Array, components: int = 1) -> bool:
    """Test observability by the paper's Algorithm 2: return whether :func:`spectral_matrix` has the highest rank.

    For n robots with d degrees of freedom each, the required rank is d (n − components). This is the highest possible
    rank, because a rigid motion of a whole component is never observable. The test passes if the observed robot of
    every edge moves. Both diagonal blocks then have the rank of the incidence matrix, and the off-diagonal block can
    only add to it. That condition is not necessary: two stationary robots that see each other are observable through
    the off-diagonal block alone.
    """
    n, p = positions.shape
    if not len(edges):
        return bool(n == components)
    matrix = spectral_matrix(edges, positions, velocities)
    # The columns mix meters and radians. Scaling them reduces rounding errors and does not change the rank.
    scale = np.linalg.norm(matrix, axis=0)
    singular = np.linalg.svd(matrix / np.where(scale > 0, scale, 1.0), compute_uv=False)
    rank = int((singular > EXACT * singular[0]).sum())
    return bool(rank == (p + 1) * (n - components))
