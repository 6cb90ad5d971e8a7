"""Decides from repeated rounds which setup is the smallest that is about as good as the best.

A setup's score in a round is the share of the route on which the permit slows or stops the robots. Every update is a
sample of it, whereas a round has only a few wall contacts. The setups of one round have the same errands and walls, so
they are compared round by round.

A setup drops out once its 90 % interval shows it more than the tolerance behind the best. The result is stable when all
smaller setups have dropped out, and no larger one can be ahead by the tolerance.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf, sqrt

import numpy as np

from dgorl.runtime.lazy_scipy import load_scipy

TOLERANCE = 0.02
"""A setup is about as good as another if it restricts at most this much more of the route.

At the default speed, that makes a drive 5 % longer.
"""
CONFIDENCE = 0.9
LEAST_ROUNDS = 3
"""Fewer rounds say too little about the scatter to drop a setup, or to end the comparison."""


@dataclass(frozen=True)
class Mean:
    """A mean over rounds, with its confidence interval. That is infinite after a single round."""

    value: float
    low: float
    high: float


@dataclass(frozen=True)
class Recommendation:
    """The indices of the recommended ``setup`` and of the ``best`` one.

    The ``contenders`` are not clearly worse than the best. If the recommendation ``is_stable``, the intervals confirm
    that it is about as good as each of them, and that no smaller one is.
    """

    setup: int
    best: int
    contenders: tuple[int, ...]
    is_stable: bool


def estimate_mean(samples: Sequence[float]) -> Mean:
    """Return the mean of independent samples, with the interval of Student's t."""
    mean = float(np.mean(samples))
    if len(samples) < 2:
        return Mean(mean, -inf, inf)
    quantile = load_scipy("special").stdtrit(len(samples) - 1, (1 + CONFIDENCE) / 2)
    reach = float(quantile * np.std(samples, ddof=1) / sqrt(len(samples)))
    return Mean(mean, mean - reach, mean + reach)


def recommend(scores: Mapping[int, Sequence[float]]) -> Recommendation:
    """Compare setups by their scores in the same rounds. A smaller setup has a smaller index."""
    setups = sorted(scores)
    best = min(setups, key=lambda setup: sum(scores[setup]))

    def estimate_excess(setup: int, rival: int) -> Mean:
        return estimate_mean(np.subtract(scores[setup], scores[rival]).tolist())

    chosen = next(setup for setup in setups if estimate_excess(setup, best).value <= TOLERANCE)
    if len(scores[best]) < LEAST_ROUNDS:
        return Recommendation(chosen, best, tuple(setups), is_stable=False)
    contenders = tuple(setup for setup in setups if estimate_excess(setup, best).low <= TOLERANCE)
    is_confirmed = all(estimate_excess(chosen, rival).high <= TOLERANCE for rival in contenders)
    return Recommendation(chosen, best, contenders, is_stable=is_confirmed and chosen == contenders[0])
