"""Online estimation of the two parts of RSSI noise: fast fading and spatially correlated shadowing.

Fading is new in every measurement. Shadowing comes from walls and changes over meters (M. Gudmundson, "Correlation
model for shadow fading in mobile radio systems", 1991). The poses absorb slow errors, so the size of the residuals does
not reveal shadowing, but their variation from second to second does. The residuals of each pair are therefore averaged
over two seconds, and the likelihood of these series is computed on a grid of both variances.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration, supplied_names
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.se2 import Array

FADING = 2.0 ** np.arange(-2.0, 8.0, 0.25)
"""The grid of fading variances, in dB²."""

SHADOWING = np.array([0.0, *2.0 ** np.arange(-2.0, 7.5, 0.5)])
"""The grid of shadowing variances, in dB²."""


class Shadowing(NamedTuple):
    """The log likelihood of RSSI residuals over a grid of fading and shadowing variances, and its degrees of freedom.

    Old data is gradually forgotten.
    """

    likelihood: Array
    freedom: float


class RssiNoise(NamedTuple):
    """The variances of fast fading and of correlated shadowing, in dB²."""

    fading: float
    shadowing: float


def rssi_noise(configuration: Configuration, known: Shadowing | None) -> RssiNoise:
    """Return cautious estimates of the fading and shadowing variances: an upper quantile of each posterior.

    If ``radio.sigma_db`` was supplied, the prior is scaled to that total noise.
    """
    typical = np.array([CALIBRATION.typical_fading_db, CALIBRATION.typical_shadowing_db]) ** 2
    if "radio.sigma_db" in supplied_names(configuration):
        typical *= configuration.radio.sigma_db**2 / typical.sum()
    if known is None:
        return RssiNoise(*typical.tolist())
    fading, shadowing = (
        np.exp(-((np.log(grid / middle) / (2 * CALIBRATION.rssi_noise_log_sigma)) ** 2) / 2)
        for grid, middle in zip((FADING, SHADOWING[1:]), typical, strict=True)
    )
    prior = np.outer(
        fading,
        np.append(
            CALIBRATION.no_shadowing_probability,
            (1 - CALIBRATION.no_shadowing_probability) * shadowing / shadowing.sum(),
        ),
    )
    posterior = prior * np.exp(known.likelihood - known.likelihood.max()) + 1e-300
    return RssiNoise(_quantile(FADING, posterior.sum(axis=1)), _quantile(SHADOWING, posterior.sum(axis=0)))


def _quantile(grid: Array, weights: Array) -> float:
    return float(grid[np.searchsorted(weights.cumsum(), CALIBRATION.rssi_variance_quantile * weights.sum())])


def estimate_shadowing(windows: Iterable[Window], g: float, before: Shadowing | None) -> Shadowing | None:
    """Update the likelihood ``before`` of the RSSI fading and shadowing variances with new RSSI residuals.

    The residuals come from the sliding ``windows`` that end at ``g`` seconds. Each window's initial poses must already
    be its optimum.
    """
    found = [each for window in windows for each in _pair_likelihoods(window, window.problem.initial, g)]
    if not found:
        return before
    if before is not None:
        fade = float(np.exp(-CHECKPOINT_INTERVAL / CALIBRATION.noise_memory_s))
        found.append(Shadowing(fade * before.likelihood, fade * before.freedom))
    likelihood, freedom = zip(*found, strict=True)
    return Shadowing(np.sum(likelihood, axis=0), sum(freedom))


def _pair_likelihoods(window: Window, poses: Array, g: float) -> Iterator[Shadowing]:
    """Yield each robot pair's log likelihood of the RSSI noise variances, weighted by its fraction of new data."""
    problem, owner = window.problem, window.owner
    _, ends, steps, _ = problem.odometry
    driven = np.bincount(ends, np.hypot(steps[:, 0], steps[:, 1]), len(owner)).cumsum()
    for number, (s, stamps) in enumerate(zip(problem.scalars, window.stamps, strict=True)):
        if s.kind != "rssi":
            continue
        residual = native.measurement_residuals(problem, poses, number)[0] * s.sigma
        columns = np.stack([residual, s.value - residual, driven[s.i] + driven[s.j]])
        pair = np.minimum(owner[s.i], owner[s.j]) * len(window.layout) + np.maximum(owner[s.i], owner[s.j])
        for code in sorted(set(pair[stamps > g - CHECKPOINT_INTERVAL].tolist()))[: CALIBRATION.max_shadowing_pairs]:
            rows = (pair == code) & (stamps > g - CALIBRATION.shadowing_span_s)
            _, block, counts = np.unique(
                (g - stamps[rows]) // CALIBRATION.shadowing_block_s, return_inverse=True, return_counts=True
            )
            if len(counts) < 3:
                continue
            error, expected, traveled = (np.bincount(block, column) / counts for column in columns[:, rows])
            new = float(np.mean(stamps[rows] > g - CHECKPOINT_INTERVAL))
            freedom = new * (len(counts) - 2)
            yield Shadowing(new * _likelihood(error, expected, traveled, counts), freedom)


def _likelihood(error: Array, expected: Array, traveled: Array, counts: Indices) -> Array:
    """Return the log likelihood of one robot pair's RSSI residuals over a grid of fading and shadowing variances.

    ``error`` (B,) holds mean residuals, each of ``counts`` measurements. ``expected`` is the expected RSSI and
    ``traveled`` is the path length of both robots. The part that another path-loss model would explain is projected
    out.
    """
    root = np.sqrt(counts)
    basis = np.linalg.qr(np.column_stack([root, root * expected]), mode="complete")[0][:, 2:] * root[:, None]
    # In this basis both parts are independent, and fading has the same variance on every axis.
    spread, axes = np.linalg.eigh(
        basis.T @ np.exp(-np.abs(traveled[:, None] - traveled) / CALIBRATION.shadowing_distance_m) @ basis
    )
    variance = FADING[:, None, None] + SHADOWING[:, None] * np.maximum(spread, 0.0)
    return np.asarray(-((error @ basis @ axes) ** 2 / variance + np.log(variance)).sum(axis=-1) / 2)
