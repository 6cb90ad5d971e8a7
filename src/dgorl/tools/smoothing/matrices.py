"""Operations on the matrices of calibration parameters, of which a team of 20 robots has about 400."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from dgorl.se2 import Array

_SMALL = 48
"""Triangular matrices up to this size are inverted directly."""


class BlockDiagonal(NamedTuple):
    """A matrix (p, p) that is zero outside of some square blocks, which are given with their rows."""

    blocks: Sequence[tuple[slice, Array]]

    def transposed(self) -> BlockDiagonal:
        """Return the transpose."""
        return BlockDiagonal([(rows, block.T) for rows, block in self.blocks])

    def times(self, right: Array) -> Array:
        """Return the product with a vector (p,) or a matrix (p, k)."""
        product = np.empty(right.shape)
        for rows, block in self.blocks:
            np.matmul(block, right[rows], out=product[rows])
        return product

    def transform(self, symmetric: Array) -> Array:
        """Return B M Bᵀ for this matrix B and a symmetric matrix M (p, p)."""
        return self.times(self.times(symmetric).T)

    def transform_diagonal(self, symmetric: Array) -> Array:
        """Return the diagonal (p,) of :meth:`transform`."""
        return np.concatenate([(block @ symmetric[rows, rows] * block).sum(axis=1) for rows, block in self.blocks])


def invert_definite(matrix: Array) -> Array:
    """Invert a positive definite matrix through its Cholesky factor. Raises LinAlgError for any other."""
    root = _invert_triangular(np.asarray(np.linalg.cholesky(matrix), float))
    return np.asarray(root.T @ root)


def _invert_triangular(lower: Array) -> Array:
    if len(lower) <= _SMALL:
        return np.asarray(np.linalg.inv(lower), float)
    half, inverse = len(lower) // 2, np.zeros_like(lower)
    first = inverse[:half, :half] = _invert_triangular(lower[:half, :half])
    second = inverse[half:, half:] = _invert_triangular(lower[half:, half:])
    inverse[half:, :half] = -second @ (lower[half:, :half] @ first)
    return inverse
