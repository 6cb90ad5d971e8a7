"""A fixed calculation that measures the current speed of the machine, to make CPU times comparable."""

import time
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

_FACTORS = np.random.default_rng(0).normal(size=(200, 12, 12))
_SQUARES = _FACTORS @ _FACTORS.transpose(0, 2, 1) + 12 * np.eye(12)
"""Small positive definite matrices, like the estimator's covariances."""


@dataclass(frozen=True)
class Figure:
    """The median of repeated measurements, and their robust standard deviation relative to that median."""

    value: float
    spread: float

    @classmethod
    def of(cls, values: Sequence[float]) -> Figure:
        """Return the median and the relative spread of one or more positive measurements."""
        middle = float(np.median(values))
        return cls(middle, 1.4826 * float(np.median(np.abs(np.array(values) - middle))) / middle)


def reference_ms() -> float:
    """Run a few milliseconds of Python and NumPy work, and return its CPU time in milliseconds."""
    began = time.process_time()
    kept: dict[int, float] = {}
    for k in range(10_000):
        kept[k % 1000] = kept.get(k % 1000, 0.0) * 0.5 + k
    for _ in range(3):
        np.linalg.solve(_SQUARES, _FACTORS)
        np.linalg.cholesky(_SQUARES)
        np.sqrt(_SQUARES**2 + 1.0).sum(axis=0)
    return 1e3 * (time.process_time() - began)
