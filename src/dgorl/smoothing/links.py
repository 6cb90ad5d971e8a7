"""Judges ranges against given trajectories, with a hidden Markov model of line of sight and NLOS on each link."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.optimization.problem import Indices
from dgorl.se2 import Array
from dgorl.smoothing.tuning import SMOOTHING


class Judgment(NamedTuple):
    """Which of M ranges are NLOS, and the log likelihood of all of them in nats."""

    is_blocked: NDArray[np.bool_]
    log_likelihood: float


def judge_ranges(link: Indices, stamp: Array, excess: Array, sigma: Array) -> Judgment:
    """Decide for each of M ranges whether it is NLOS, from the ranges before and after it on the same link.

    ``link`` numbers the links, and ``stamp`` is in seconds. ``excess`` is the measured minus the expected range, and
    ``sigma`` is its standard deviation with line of sight, both in meters.
    """
    order = np.lexsort((stamp, link))
    emission = _densities(excess[order], sigma[order])
    elapsed = np.where(np.diff(link[order], prepend=-1) == 0, np.diff(stamp[order], prepend=0.0), np.inf)
    before = _predict(emission, elapsed)
    after = _predict(emission[:, ::-1], np.append(np.inf, elapsed[:0:-1]))[:, ::-1]
    # The chain is reversible, so the backward message is a prediction divided by the stationary distribution.
    clear, blocked = before * emission * after / _stationary()[:, None]
    is_blocked = np.empty(len(order), bool)
    is_blocked[order] = blocked > clear
    return Judgment(is_blocked, float(np.log((before * emission).sum(axis=0)).sum()))


def _stationary() -> Array:
    durations = np.array([SMOOTHING.clear_duration_s, SMOOTHING.blocked_duration_s])
    return np.asarray(durations / durations.sum())


def _densities(excess: Array, sigma: Array) -> Array:
    """Return the probability densities (2, M) of the range errors with line of sight and with NLOS."""
    scale, z = np.maximum(SMOOTHING.excess_m, 5.0 * sigma), excess / sigma
    outlier = SMOOTHING.outlier_share / (np.pi * scale * (1.0 + (excess / scale) ** 2))
    onset = (1.0 + np.tanh(z - SMOOTHING.least_excess_sigmas)) / 2
    blocked = onset / (scale * (1.0 + np.maximum(excess, 0.0) / (2 * scale)) ** 3)
    return np.array([np.exp(-(z**2) / 2) / (np.sqrt(2 * np.pi) * sigma) + outlier, blocked + outlier])


def _predict(emission: Array, elapsed: Array) -> Array:
    """Return the probabilities (2, M) of both states at each range, given the ranges before it.

    ``elapsed`` (M,) is the time since the previous range, and is infinite at the start of a link. The products of the
    2×2 matrices of successive ranges are formed by repeated doubling, which needs no loop over the ranges.
    """
    stationary = _stationary()
    kept = np.exp(-elapsed * (1 / SMOOTHING.clear_duration_s + 1 / SMOOTHING.blocked_duration_s))
    product = stationary[None, :, None] * (1.0 - kept) + np.eye(2)[:, :, None] * kept
    product[:, :, 1:] *= emission[:, None, :-1]
    span = 1
    while span < min(SMOOTHING.link_context, len(elapsed)):
        earlier, later = product[:, :, :-span], product[:, :, span:]
        product[:, :, span:] = earlier[:, :1] * later[None, 0] + earlier[:, 1:] * later[None, 1]
        product /= product.sum(axis=(0, 1))
        span *= 2
    predicted = stationary[0] * product[0] + stationary[1] * product[1]
    return np.asarray(predicted / predicted.sum(axis=0))
