"""Robust regression and 95 % confidence intervals.

Consecutive errors are correlated, so the covariance of a least-squares fit would be far too small. Intervals come from
a block jackknife instead: the log is cut into ``BLOCKS`` intervals of time, and the fit is repeated with each one left
out. This is much cheaper than a block bootstrap, and it is deterministic.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import inf

import numpy as np
from numpy.typing import NDArray

from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array

Mask = NDArray[np.bool_]

Z_95 = 1.96
"""Half the width of a 95 % interval, in standard deviations."""

BLOCKS = 20
FEWEST = 2 * BLOCKS
"""The smallest number of measurements or odometry intervals from which a setting is fitted."""


@dataclass(frozen=True)
class Value:
    """A fitted number and the ends of its 95 % confidence interval."""

    value: float
    low: float
    high: float


def interval(value: float, half: float, least: float = -inf) -> Value:
    """Return a value with the interval ``value ± half``, whose lower end is at least ``least``."""
    return Value(float(value), float(max(value - half, least)), float(value + half))


def do_differ(values: Sequence[Value]) -> bool:
    """Return whether some fits of one quantity scatter more than their intervals explain, by a χ² test at about 1 %."""
    if (dof := len(values) - 1) < 1:
        return False
    value, weight = np.array([(each.value, (2 * Z_95 / max(each.high - each.low, 1e-9)) ** 2) for each in values]).T
    return bool(weight @ (value - np.average(value, weights=weight)) ** 2 > dof + 2 * np.sqrt(2 * dof) + 3)


def student(dof: int) -> float:
    """Return the 97.5 % quantile of Student's t distribution."""
    return float(load_scipy("special").stdtrit(dof, 0.975))


def jackknife(estimate: Callable[[Mask], Array], stamps: Array) -> tuple[Array, Array]:
    """Return a fit's parameters (P,) and the half-widths (P,) of their 95 % intervals, from a block jackknife.

    ``estimate`` receives a mask (N,) of the rows to use. ``stamps`` (N,) are the times of the rows.
    """
    block = np.empty(len(stamps), dtype=np.int64)
    block[np.argsort(stamps, kind="stable")] = np.arange(len(stamps)) * BLOCKS // len(stamps)
    parts = np.array([estimate(block != k) for k in range(BLOCKS)])
    spread = np.sqrt((BLOCKS - 1) / BLOCKS * ((parts - parts.mean(axis=0)) ** 2).sum(axis=0))
    return estimate(np.ones(len(stamps), dtype=bool)), student(BLOCKS - 1) * spread


def robust(design: Array, target: Array) -> Array:
    """Return the coefficients (P,) of a linear regression that tolerates up to a third of outliers.

    A least-absolute-deviation fit initializes Tukey's biweight, which ignores residuals above 4.7σ.
    """
    coefficients: Array = np.zeros(design.shape[1])
    weight, before = np.ones(len(target)), coefficients
    for step in range(60):
        normal = design.T * weight
        before, coefficients = (
            coefficients,
            np.asarray(np.linalg.lstsq(normal @ design, normal @ target, rcond=None)[0]),
        )
        error = np.abs(target - design @ coefficients)
        scale = max(1.4826 * _median(error), 1e-9)
        if step < 15:
            weight = 1.0 / np.maximum(error, 0.1 * scale)
        else:
            weight = np.maximum(1.0 - (error / (4.685 * scale)) ** 2, 0.0) ** 2
            if (np.abs(coefficients - before) <= 1e-9 + 1e-6 * np.abs(before)).all():
                break
    return coefficients


def _median(values: Array) -> float:
    """Return the median of finite values (N,). NumPy's also looks for NaN, and takes several times as long."""
    middle = len(values) // 2
    ordered = np.partition(values, middle)
    return float(ordered[middle] if len(values) % 2 else (ordered[:middle].max() + ordered[middle]) / 2)


def observable_coefficients(
    design: Array, target: Array, stamps: Array, defaults: Array, max_half_widths: Array
) -> Mask:
    """Return a mask (P,) of the regression coefficients that the data determines well enough.

    A coefficient qualifies if half its confidence interval is within ``max_half_widths``. The others are fixed at their
    ``defaults`` one at a time, worst first, because fixing one narrows the intervals of the rest.
    """
    free = np.asarray(design.any(axis=0))
    while free.any():
        _, half = jackknife(lambda keep: fit_free_coefficients(design[keep], target[keep], defaults, free), stamps)
        relative_width = np.where(free, half / max_half_widths, 0.0)
        if relative_width.max() <= 1.0:
            break
        free[relative_width.argmax()] = False
    return free


def fit_free_coefficients(design: Array, target: Array, defaults: Array, free: Mask) -> Array:
    """Fit the coefficients that ``free`` marks by robust linear regression, with the others fixed at ``defaults``."""
    coefficients = defaults.astype(float)
    coefficients[free] = robust(design[:, free], target - design[:, ~free] @ defaults[~free])
    return coefficients


def spread(error: Array, distance: Array, grows: bool) -> Array:
    """Fit σ(d) = s₀ + s₁d to errors (N,) at distances (N,), ignoring outliers. s₁ is 0 unless ``grows`` is set."""
    design = np.column_stack([np.ones(len(error)), distance])[:, : 1 + grows]
    size = np.abs(error)
    coefficients = np.array([1.4826 * np.median(size), 0.0])[: 1 + grows]
    is_inlier = np.zeros(len(error), dtype=bool)
    for _ in range(20):
        before, is_inlier = is_inlier, size <= 3.0 * (design @ coefficients)
        if (is_inlier == before).all():
            break
        coefficients = nonnegative(design[is_inlier], size[is_inlier] / MEAN_ABSOLUTE_ERROR)
    return np.asarray(np.maximum(np.append(coefficients, 0.0)[:2], (MIN_SIGMA, 0.0)))


MIN_SIGMA = 1e-3
"""The smallest σ that is ever fitted, in meters, radians or dB."""
MEAN_ABSOLUTE_ERROR = 0.7912
"""The mean absolute value of a standard normal variable that is truncated at 3σ."""


def nonnegative(design: Array, target: Array) -> Array:
    """Return the coefficients (P,) of a least-squares fit in which none is negative."""
    return np.asarray(load_scipy("optimize").nnls(design, target)[0])
