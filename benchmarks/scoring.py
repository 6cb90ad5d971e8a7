"""The scores of accuracy and consistency that all benchmarks share."""

from collections.abc import Sequence
from dataclasses import dataclass
from math import inf, nan

import numpy as np

from benchmarks.tables import median_time, number
from dgorl import Log, Status
from dgorl.replay import replay
from dgorl.research.comparison.baselines.estimators import choose_estimator
from dgorl.runtime.resources import gc_frozen
from dgorl.se2 import Array
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF, WRONG_SIGMAS, height_error, is_wrong, position_nees
from dgorl.tools.evaluation.records import PairRecord, Records, collect

WRONG_DISTANCE_M = 1.5
"""A distance is wrong if its error exceeds both this and ``WRONG_SIGMAS`` standard deviations, whatever the status."""
SCORE_FREEDOM = 6.0
"""The log score is that of Student's distribution with these degrees of freedom, so that no pose dominates it."""
NEAR_M = 10.0
SCORE_COLUMNS = ("RMSE (m)", "Located (%)", "Wrong (%)", "Coverage (%)", "RMSE, all (m)")


@dataclass(frozen=True)
class Score:
    """Accuracy and consistency over all updates of a set of robot pairs. A value without any samples is NaN."""

    rmse_m: float
    located: float
    wrong: float
    coverage: float
    all_rmse_m: float

    def cells(self) -> list[str]:
        """Return the scores as formatted table cells, in the order of ``SCORE_COLUMNS``."""
        shares = (number(100 * share, 1) for share in (self.located, self.wrong, self.coverage))
        return [number(self.rmse_m), *shares, number(self.all_rmse_m)]


def run(
    log: Log, initial: str, estimator: str = "dgorl", egos: Sequence[str] | None = None, **settings: object
) -> Records:
    """Replay a log as ``dgorl run`` does, and pair the estimates with the ground truth."""
    with gc_frozen():
        ticks = replay(log, log.settings(settings), initial=initial, estimator=choose_estimator(estimator), egos=egos)
        return collect(ticks, log.truth, log.true_heights)


def score(pairs: Sequence[PairRecord], since: float = -inf) -> Score:
    """Score all updates from time ``since`` on for which the true position is known."""
    if not pairs:
        return Score(nan, nan, nan, nan, nan)
    is_scored = np.concatenate([(pair.t >= since) & np.isfinite(pair.truth[:, 0]) for pair in pairs])
    squared, nees, is_located, wrong = (
        np.concatenate([column(pair) for pair in pairs])[is_scored]
        for column in (squared_errors, position_nees, lambda pair: pair.located, is_wrong)
    )
    return Score(
        rmse_m=_mean(squared[is_located]) ** 0.5,
        located=_mean(is_located),
        wrong=_mean(wrong[is_located]),
        coverage=_mean(nees[is_located] <= CHI2_95_2DOF),
        all_rmse_m=_mean(squared[np.isfinite(squared)]) ** 0.5,
    )


def squared_errors(pair: PairRecord) -> Array:
    """Return the squared position error of each update. An update without a pose is scored with the previous pose."""
    latest = np.maximum.accumulate(np.where(np.isfinite(pair.pose[:, 0]), np.arange(len(pair.t)), 0))
    return np.sum((pair.pose[latest, :2] - pair.truth[:, :2]) ** 2, axis=1)


def is_wrong_and_near(pair: PairRecord) -> Array:
    """Return for each update whether the pose is wrong, while the peer is near or is estimated to be."""
    distances = np.fmin(np.hypot(*pair.truth[:, :2].T), np.hypot(*pair.pose[:, :2].T))
    return is_wrong(pair) & (distances < NEAR_M)


def has_wrong_distance(pair: PairRecord) -> Array:
    """Return for each update whether the peer's published distance is wrong."""
    if pair.polar is None:
        return np.zeros(len(pair.t), bool)
    distance, sigma = pair.polar[:, :2].T
    return np.abs(distance - np.hypot(*pair.truth[:, :2].T)) > np.maximum(WRONG_SIGMAS * sigma, WRONG_DISTANCE_M)


def typical_error(pairs: Sequence[PairRecord]) -> float:
    """Return the median position error since each pair's initialization in meters, whatever the status, or NaN.

    Unlike the RMSE of the located positions, it does not rise if more of them are located.
    """
    squared = np.concatenate([squared_errors(pair)[np.logical_or.accumulate(pair.located)] for pair in pairs])
    squared = squared[np.isfinite(squared)]
    return float(np.median(squared)) ** 0.5 if len(squared) else nan


def log_losses(nees: Array, covariance: Array) -> Array:
    """Return the negative log density in nats of position errors, from their NEES and their covariances (..., 2, 2)."""
    log_area = np.log(2 * np.pi) + 0.5 * np.linalg.slogdet(covariance)[1]
    return log_area + (SCORE_FREEDOM / 2 + 1) * np.log1p(nees / SCORE_FREEDOM)


def log_score(pairs: Sequence[PairRecord]) -> float:
    """Return the mean of :func:`log_losses` since each pair's initialization, or NaN. Lower is better.

    It punishes a covariance that is too small or too large. An ambiguous peer has no single pose, and is left out.
    """
    losses = []
    for pair in pairs:
        nees = position_nees(pair)
        is_scored = np.logical_or.accumulate(pair.located) & ~pair.having(Status.AMBIGUOUS) & np.isfinite(nees)
        losses.append(log_losses(nees[is_scored], pair.covariance[is_scored, :2, :2]))
    return _mean(np.concatenate(losses))


def height_score(pairs: Sequence[PairRecord]) -> float:
    """Return the mean negative log density of the true heights of located peers, up to a constant, or NaN.

    It has Student's distribution with four degrees of freedom, so that a few seconds do not outweigh all others.
    """
    losses = [np.zeros(0)]
    for pair in pairs:
        if pair.height is not None and pair.true_height is not None:
            sigma = pair.height[pair.located, 1]
            losses.append(np.log(sigma) + 2.5 * np.log1p((height_error(pair)[pair.located] / sigma) ** 2 / 4))
    return _mean(np.concatenate(losses))


def median_initialization_time(pairs: Sequence[PairRecord]) -> str:
    """Return the median time until a pair is first located, as a table cell."""
    return median_time(pair.t[pair.located].min(initial=inf) - pair.t[0] for pair in pairs)


def _mean(values: Array) -> float:
    return float(np.mean(values)) if len(values) else nan
