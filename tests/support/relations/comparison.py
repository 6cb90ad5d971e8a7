"""Scores a team and its variants, and says which relations fail."""

from collections.abc import Collection, Iterator
from math import hypot
from typing import NamedTuple

import numpy as np

from dgorl import WORLD, Estimate, Log, localize, se2
from dgorl.se2 import Array
from tests.support.driven import LOCATED
from tests.support.relations.teams import Team
from tests.support.relations.variants import REMOVALS, SYMMETRIES

VARIANTS = SYMMETRIES | REMOVALS
PERIOD_S = 1.0
USEFUL_M = 1.0
WRONG_SIGMAS = 5.0
LARGEST_LOSS = 0.25
LONGEST_WRONG_S = 5.0


class Score(NamedTuple):
    """The shares of the relative and of the world poses that are located within ``USEFUL_M``, and the time misled."""

    peers: float
    world: float
    wrong_s: float

    def is_worse_than(self, other: Score) -> bool:
        loss = max(other.peers - self.peers, other.world - self.world)
        return loss > LARGEST_LOSS or self.wrong_s - other.wrong_s > LONGEST_WRONG_S


class Comparison(NamedTuple):
    variant: str
    of_team: Score
    of_variant: Score

    @property
    def fails(self) -> bool:
        is_changed = self.variant in SYMMETRIES and self.of_variant.is_worse_than(self.of_team)
        return is_changed or self.of_team.is_worse_than(self.of_variant)


def compare(team: Team, names: Collection[str] = VARIANTS.keys()) -> list[Comparison]:
    """Compare a team with those of the named variants that apply to it."""
    of_team = score(team)
    variants = {name: VARIANTS[name](team) for name in names}
    return [Comparison(name, of_team, score(variant)) for name, variant in variants.items() if variant is not None]


def score(team: Team) -> Score:
    log = team.log
    useful = {False: 0, True: 0}
    estimates = 0
    wrong_s = 0.0
    for tick in localize(log, {"period": PERIOD_S}, initial=team.initial):
        errors = [each for estimate in tick.estimates.values() for each in _find_errors(log, estimate)]
        estimates += len(tick.estimates)
        for is_world, error, _ in errors:
            useful[is_world] += hypot(*error) < USEFUL_M
        wrong_s += PERIOD_S * any(_is_wrong(error, covariance) for _, error, covariance in errors)
    return Score(useful[False] / estimates / (len(log.robots) - 1), useful[True] / estimates, wrong_s)


def _find_errors(log: Log, estimate: Estimate) -> Iterator[tuple[bool, Array, Array]]:
    """Yield for each located pose whether it is the world pose, the error of its position, and its covariance."""

    def true_pose(robot: str) -> Array:
        rows = log.truth[robot]
        return rows[np.abs(rows[:, 0] - estimate.stamp).argmin(), 1:]

    ego = true_pose(estimate.robot)
    if (own := estimate.team_pose) is not None and own.frame == WORLD:
        yield True, (own.pose - ego)[:2], own.covariance[:2, :2]
    for name in set(log.robots).intersection(estimate):
        if (peer := estimate[name]).status in LOCATED:
            yield False, (peer.pose - se2.between(ego, true_pose(name)))[:2], peer.covariance[:2, :2]


def _is_wrong(error: Array, covariance: Array) -> bool:
    return hypot(*error) >= USEFUL_M and error @ np.linalg.solve(covariance, error) > WRONG_SIGMAS**2
