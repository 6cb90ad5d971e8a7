"""A population of random teams whose sensors are sound. It shows the failures that are too rare for fixed scenarios."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import ceil, sqrt
from typing import get_args

import numpy as np

from benchmarks.scoring import Score, has_wrong_distance, score, squared_errors
from dgorl import Log, Range, Scenario
from dgorl.configuration import MeasuredOdometry
from dgorl.se2 import Array
from dgorl.simulation.recording import record_motion
from dgorl.simulation.scenario import Route
from dgorl.simulation.world import Trajectories, move
from dgorl.tools.evaluation.metrics import is_wrong
from dgorl.tools.evaluation.records import PairRecord

DURATION_S = 120.0
MISLED_S = 2.0
"""A team counts as misled if it has a wrong located position for this long in total."""
ROUTES: Sequence[Route] = ("warehouse", "warehouse", "warehouse", "none", "convoy", "convoy", "formation", "mowing")
"""The routes that are drawn with equal probability. ``none`` is a random walk."""


@dataclass(frozen=True)
class Team:
    """One team of the population. Its number is the seed of its scenario."""

    scenario: Scenario
    late_start_s: float
    """The last robot starts moving this much later than the others."""
    states_sigma: bool
    """Whether the ranges carry their standard deviation."""

    def simulate(self) -> Log:
        """Return the team's log with ground truth."""
        delay_steps = ceil(self.late_start_s / self.scenario.period)
        log = record_motion(self.scenario, _delay_last_robot(move(self.scenario), delay_steps))
        if self.states_sigma:
            return log
        measurements = (replace(m, sigma=None) if isinstance(m, Range) else m for m in log.measurements)
        return replace(log, measurements=tuple(measurements))


@dataclass(frozen=True)
class Outcome:
    """The result of one team, over all ordered pairs of its robots."""

    misled_s: float
    """The total time for which any located position is wrong."""
    wrong_m: float
    """The largest error of a wrong located position, or 0."""
    wrong_distance_s: float
    """The total time for which any published distance is wrong."""
    score: Score


@dataclass(frozen=True)
class Summary:
    """The results of several teams, in which each team has the same weight."""

    misled: tuple[int, ...]
    """The numbers of the teams that are misled for ``MISLED_S`` or more."""
    longest_misled_s: float
    largest_wrong_m: float
    located: float
    coverage: float
    median_rmse_m: float


def draw_team(team_number: int) -> Team:
    """Return the team with this number. It depends on nothing else."""
    random = np.random.default_rng([team_number, *b"population"])

    def choose[T](choices: Sequence[T]) -> T:
        return choices[random.integers(len(choices))]

    def log_uniform(low: float, high: float) -> float:
        return float(low * (high / low) ** random.uniform())

    route, period, area = choose(ROUTES), choose((0.1, 0.2, 0.25, 0.5, 0.5)), log_uniform(10.0, 40.0)
    scenario = Scenario(
        seed=team_number,
        robots=choose((2, 2, 3, 3, 4, 4, 5, 5, 6, 7, 8)),
        route=route,
        area=area if route != "none" else area + 5.0,  # A random walk needs room to turn at the border.
        spacing=random.uniform(2.0, 5.0) if route != "none" else Scenario.spacing,
        speed=log_uniform(0.25, 1.5),
        parked=choose((0.0, 3.0, 3.0, random.uniform(10.0, 40.0))),
        period=period,
        steps=round(DURATION_S / period),
        odometry_type=choose(get_args(MeasuredOdometry)),
        odometry_noise=log_uniform(0.6, 1.6),
        declare_odometry=choose((False, True)),
        gyro=choose((False, True)),
        sensors=("range",),
        range_sigma=log_uniform(0.03, 0.2),
        range_bias=random.uniform(0.0, 0.12),
    )
    can_start_late = route in ("warehouse", "none")  # On the other routes, the team would leave the robot behind.
    late_start_s = choose((0.0, 0.0, random.uniform(20.0, 70.0))) if can_start_late else 0.0
    states_sigma, nlos = choose((False, True)), choose(("none", "none", "bursts", "racks"))
    if nlos == "racks" and route == "warehouse":
        scenario = replace(scenario, racks=random.uniform(0.1, 0.4))
    elif nlos != "none":
        scenario = replace(scenario, nlos=random.uniform(0.03, 0.15), nlos_burst=2.5, nlos_excess=0.9)
    return Team(scenario, late_start_s, states_sigma)


def judge(pairs: Sequence[PairRecord]) -> Outcome:
    """Return the outcome of one replay from the records of its pairs, which share their evenly spaced update times."""
    period = float(np.median(np.diff(pairs[0].t)))
    misled_updates = np.any([is_wrong(pair) for pair in pairs], axis=0).sum()
    wrong_m = max(sqrt(squared_errors(pair)[is_wrong(pair)].max(initial=0.0)) for pair in pairs)
    wrong_distance_s = period * int(np.any([has_wrong_distance(pair) for pair in pairs], axis=0).sum())
    return Outcome(period * int(misled_updates), wrong_m, wrong_distance_s, score(pairs))


def summarize(outcomes: dict[int, Outcome]) -> Summary:
    """Summarize outcomes by team number. A team that is never located has no coverage and no RMSE."""
    misled_s = [outcome.misled_s for outcome in outcomes.values()]
    scores = [outcome.score for outcome in outcomes.values()]
    located = [each for each in scores if each.located > 0]
    return Summary(
        misled=tuple(team for team, outcome in outcomes.items() if outcome.misled_s >= MISLED_S),
        longest_misled_s=max(misled_s),
        largest_wrong_m=max(outcome.wrong_m for outcome in outcomes.values()),
        located=float(np.mean([each.located for each in scores])),
        coverage=float(np.mean([each.coverage for each in located])) if located else np.nan,
        median_rmse_m=float(np.median([each.rmse_m for each in located])) if located else np.nan,
    )


def _delay_last_robot(team: Trajectories, steps: int) -> Trajectories:
    """Return the trajectories in which the last robot waits at its initial pose for ``steps`` more steps."""

    def delay(values: Array, waiting: Array | float) -> Array:
        delayed = values.copy()
        delayed[:, -1] = np.roll(values[:, -1], steps, axis=0)
        delayed[:steps, -1] = waiting
        return delayed

    poses = delay(team.poses, team.poses[0, -1])
    return replace(team, poses=poses, twists=delay(team.twists, 0.0), turns=delay(team.turns, 0.0))
