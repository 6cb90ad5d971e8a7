"""Compares the results of the same teams, and tells a loss from chance.

Any change can flip a close decision of the estimator, which makes a team better or worse with equal probability. A
paired permutation test asks how often random signs of the teams' changes add up to as much loss as the real ones.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

import numpy as np

from benchmarks.gate.recorded import RECORDED
from benchmarks.gate.results import Result
from dgorl.se2 import Array

ALL = "all"
LEVEL, FAMILY_LEVEL = 0.005, 0.001
"""The significance levels for all teams and for one family. There are many families, so theirs is lower."""
PERMUTATIONS = 20_000
NOMINAL_COVERAGE = 0.95
LEAST_RECORDED_LOSS = {"score": 0.3, "located": 0.05, "coverage": 0.05}
"""There are too few real teams for the permutation test, so each must stay within these losses."""

Results = Mapping[str, Result]


class Figure(NamedTuple):
    """How one field of the results is judged."""

    field: str
    title: str
    loss: Callable[[Array], Array]
    """Maps its values to a scale on which more is worse, and on which no single team outweighs all others."""
    least_loss: float
    """A smaller mean change on that scale does not matter, however certain it is."""
    pool: Callable[[Array], float]
    """Summarizes its values in the unit of the title."""


FIGURES = (
    Figure("score", "score (nats)", np.positive, 0.04, np.mean),  # Errors that are 2 % larger cost this much.
    Figure("error_m", "error (m)", np.log, 0.02, lambda values: np.exp(np.mean(np.log(values)))),
    Figure("located", "located (%)", np.negative, 0.005, lambda values: 100 * np.mean(values)),
    Figure(
        "coverage",
        "coverage (%)",
        lambda values: -np.minimum(values, NOMINAL_COVERAGE),  # A 95 % ellipse that holds more is no better.
        0.005,
        lambda values: 100 * np.mean(values),
    ),
    Figure("misled_s", "misled (s)", np.log1p, 0.02, np.mean),
    Figure("wrong_distance_s", "wrong distance (s)", np.log1p, 0.02, np.mean),
)


class Change(NamedTuple):
    """The change of one figure in one family, or in ``ALL`` teams."""

    family: str
    figure: Figure
    before: float
    after: float
    p_value: float
    is_loss: bool


def compare(before: Results, after: Results) -> Iterator[Change]:
    """Yield the change of every figure in each family of ``after``, and then in all of its teams."""
    for family, names in _group_by_family(after).items():
        for figure in FIGURES:
            old, new = (_column(results, names, figure) for results in (before, after))
            is_known = np.isfinite(old + new)
            if not is_known.any():
                yield Change(family, figure, np.nan, np.nan, 1.0, False)
                continue
            old, new = old[is_known], new[is_known]
            losses = figure.loss(new) - figure.loss(old)
            p_value = permutation_test(losses)
            is_loss = bool(p_value <= (LEVEL if family == ALL else FAMILY_LEVEL) and losses.mean() >= figure.least_loss)
            yield Change(family, figure, float(figure.pool(old)), float(figure.pool(new)), p_value, is_loss)


def compare_recordings(before: Results, after: Results) -> Iterator[Change]:
    """Yield the large losses of single real teams. The family of each is the team's name."""
    for name in (team.name for team in RECORDED if team.name in after):
        for figure in (each for each in FIGURES if each.field in LEAST_RECORDED_LOSS):
            old, new = (_column(results, [name], figure) for results in (before, after))
            if (figure.loss(new) - figure.loss(old))[0] >= LEAST_RECORDED_LOSS[figure.field]:
                yield Change(name, figure, float(figure.pool(old)), float(figure.pool(new)), np.nan, True)


def score_changes(before: Results, after: Results) -> dict[str, tuple[float, float]]:
    """Return the mean change of the score and its standard error in nats, for each family and for ``ALL`` teams."""
    found = {}
    for family, names in _group_by_family(after).items():
        changes = np.array([after[name].score - before[name].score for name in names])
        changes = changes[np.isfinite(changes)]
        if len(changes) > 1:
            found[family] = float(changes.mean()), float(changes.std(ddof=1) / np.sqrt(len(changes)))
    return found


def _group_by_family(results: Results) -> dict[str, list[str]]:
    families: dict[str, list[str]] = {}
    for name in results:
        families.setdefault(name.partition("/")[0], []).append(name)
    return {**families, ALL: list(results)}


def permutation_test(losses: Array) -> float:
    """Return the probability that losses (N,) with random signs add up to at least as much as these."""
    signs = np.random.default_rng(0).choice((-1.0, 1.0), (PERMUTATIONS, len(losses)))
    return float(np.mean(signs @ losses >= losses.sum() - 1e-12))


def most_changed(before: Results, after: Results) -> list[str]:
    """Return the names of the teams that have changed, for better or worse, with the largest change first."""
    names = list(after)
    sizes = np.zeros(len(names))
    for figure in FIGURES:
        old, new = (figure.loss(_column(results, names, figure)) for results in (before, after))
        sizes += np.nan_to_num(np.abs(new - old)) / figure.least_loss
    return [names[k] for k in np.argsort(-sizes, kind="stable") if sizes[k] > 0]


def _column(results: Results, names: list[str], figure: Figure) -> Array:
    return np.array([getattr(results[name], figure.field) for name in names])
