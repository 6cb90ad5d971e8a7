"""Accounts for errors that are correlated in time, which the estimator would otherwise treat as independent."""

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.tools.calibration.comparison import Comparison

THINNING_S = 1.0 / KEYFRAMES_PER_SECOND
"""If successive errors are correlated, only one measurement per link is used in this many seconds."""
BLOCK_S = 5.0
"""Correlation is measured over blocks of this many seconds. Errors that last longer act as a bias."""
CORRELATION_THRESHOLD = 0.5
"""Consecutive errors count as correlated above this correlation coefficient."""
MIN_EVIDENCE_BLOCKS, MIN_BLOCK_TRAVEL_M = 40, 0.25
"""Independence is tested only with this many time blocks in which a pair's distance changes by this many meters."""
MAX_INDEPENDENT_FACTOR = 1.12
"""Errors count as independent if correlation would inflate their σ by at most this factor.

This corresponds to a correlation of 0.25 between the two directions of a link.
"""


def are_errors_correlated(c: Comparison, error: Array) -> bool:
    """Return whether measurements between the same two robots in quick succession have correlated errors.

    Only measurements that are closer in time than two consecutive keyframes are compared.
    """
    order = np.lexsort([c.stamp, c.link])
    size = 3.0 * 1.4826 * np.median(np.abs(error))
    e = np.clip(error[order], -size, size)
    near = (np.diff(c.link[order]) == 0) & (np.diff(c.stamp[order]) < 0.9 * THINNING_S)
    return bool(near.sum() >= 20 and (e[1:] * e[:-1])[near].mean() > CORRELATION_THRESHOLD * (e**2).mean())


def is_independence_shown(c: Comparison, error: Array) -> bool:
    """Return whether the errors (N,) of a robot pair are independent over time and between A to B and B to A.

    Only periods in which a pair measured both directions while its distance changed are evidence. Without motion,
    shadowing stays constant and cannot be told from the pair's offset.
    """
    block = blocks_of(c, 0.0)
    order = np.argsort(block, kind="stable")
    is_evidence = np.array(
        [
            np.ptp(c.link[rows]) > 0 and np.ptp(c.distance[rows]) > MIN_BLOCK_TRAVEL_M
            for rows in np.split(order, np.flatnonzero(np.diff(block[order])) + 1)
        ]
    )
    sigma = 1.4826 * float(np.median(np.abs(error)))
    if is_evidence.sum() < MIN_EVIDENCE_BLOCKS or not sigma:
        return False
    return correlation_factor(error / sigma, np.where(is_evidence[block], block, -1)) <= MAX_INDEPENDENT_FACTOR


def blocks_of(c: Comparison, thinning: float) -> NDArray[np.int64]:
    """Group the measurements by robot pair and 5 s period, and return each measurement's group index (N,).

    If ``thinning`` is not 0, each link keeps only one measurement per ``thinning`` seconds, and the others get -1.
    """
    block = np.unique(_slot_numbers(c.pair, c.stamp / BLOCK_S), return_inverse=True)[1]
    if thinning:
        _, first = np.unique(_slot_numbers(c.link, c.stamp / thinning), return_index=True)
        block[~np.isin(np.arange(len(block)), first)] = -1
    return block


def _slot_numbers(link: NDArray[np.int64], time: Array) -> NDArray[np.int64]:
    """Return one integer per measurement, which is equal for those with the same ``link`` and ``ceil(time)``."""
    slot = (np.ceil(time) - np.ceil(time.min())).astype(np.int64)
    return np.asarray(link * (slot.max() + 1) + slot)


def correlation_factor(error: Array, block: NDArray[np.int64]) -> float:
    """Return the factor, at least 1, by which σ must grow so that correlated errors can count as independent.

    ``error`` (N,) is in units of σ, and ``block`` (N,) groups the errors that may be correlated, with -1 for those to
    ignore. The factor compares the sum of the errors in each group with the sum that independent errors would have.
    """
    e = np.clip(error[block >= 0], -3.0, 3.0)
    sums = np.bincount(block[block >= 0], e)
    return float(np.sqrt(max((sums**2).sum() / (e**2).sum(), 1.0)))
