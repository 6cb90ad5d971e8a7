"""Random teams with healthy sensors are located, and are rarely misled. ``make results`` measures many more."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest
from benchmarks import population
from benchmarks.population import Team, draw_team
from benchmarks.scoring import run

from dgorl import Odometry, ReasonCode, Scenario, Status, localize
from dgorl.evaluation.records import PairRecord, collect

TEAMS = range(7, 15)
"""These teams include every route, a late start, and teams of two to seven robots."""


def pair_with(errors_m: list[float], excluded_updates: int = 0) -> PairRecord:
    """Return a peer that is tracked at 2 Hz with a standard deviation of 0.2 m and these errors."""
    count = len(errors_m)
    pose, covariance = np.outer(errors_m, [1.0, 0.0, 0.0]), np.tile(0.04 * np.eye(3), (count, 1, 1))
    zeros, texts, status = np.zeros(count), ("",) * count, (Status.TRACKED,) * count
    pair = PairRecord("a", "b", np.arange(count) / 2, pose, covariance, status, zeros, zeros, texts, texts, 0 * pose)
    codes = (ReasonCode.INCONSISTENT,) * excluded_updates + (ReasonCode.NONE,) * (count - excluded_updates)
    return replace(pair, reason_code=codes)


def test_a_team_is_misled_while_any_of_its_pairs_is_wrong() -> None:
    misled = population.judge([pair_with([3.0, 3.0, 3.0, 0.0, 1.9]), pair_with([0.0, 0.0, 3.0, 7.0, 0.0], 3)])
    assert (misled.misled_s, misled.excluded_s) == (2.0, 1.5)
    briefly = population.judge([pair_with([3.0] * 3 + [0.0] * 27, excluded_updates=20)])
    summary = population.summarize({7: misled, 9: briefly})
    assert (summary.misled, summary.excluding) == ((7,), (9,))
    assert (summary.mean_misled_s, summary.longest_misled_s, summary.largest_wrong_m) == (1.75, 2.0, 7.0)


def test_a_team_depends_only_on_its_number_and_has_healthy_sensors() -> None:
    teams = [draw_team(number) for number in range(300)]
    assert teams[::-1] == [draw_team(number) for number in reversed(range(300))]
    assert {team.scenario.robots for team in teams} == set(range(2, 9))
    assert not any(team.scenario.teleport for team in teams)
    kinds = {(bool(team.scenario.nlos), bool(team.scenario.racks)) for team in teams}
    assert kinds == {(False, False), (True, False), (False, True)}
    assert {teams[number].scenario.route for number in TEAMS} == set(population.ROUTES)


def test_a_robot_that_starts_late_is_stationary_in_truth_and_odometry() -> None:
    scenario = replace(draw_team(20).scenario, robots=2, odometry_type="differential", parked=0.0, steps=100)
    log = population.Team(scenario, late_start_s=40 * scenario.period, states_sigma=True).simulate()
    for robot, first_step in (("r1", 0), ("r2", 40)):
        reported = [bool(m.v or m.omega) for m in log.measurements if isinstance(m, Odometry) and m.robot == robot]
        moved = np.abs(np.diff(log.truth[robot][:, 1:], axis=0)).max(axis=1) > 1e-9
        assert reported == moved.tolist()
        assert reported.index(True) == first_step


@pytest.mark.long
def test_random_healthy_teams_are_located_and_rarely_misled() -> None:
    found = population.survey([draw_team(number) for number in TEAMS])
    for initial, least_located in (("unknown", 0.4), ("known", 0.85)):
        summary = found[initial]
        # If 3 % of all teams fail, one of these few fails by chance in a fifth of all versions, but two rarely do.
        assert len(summary.misled) <= 1, summary
        assert len(summary.excluding) <= 1, summary
        assert summary.longest_misled_s <= 30.0, summary
        assert summary.located >= least_located, summary
        assert summary.coverage >= 0.9, summary
        assert summary.median_rmse_m <= 0.5, summary


@pytest.mark.long
@pytest.mark.parametrize("number", [40, 42, 58])
def test_parallel_lanes_do_not_make_the_turn_scales_seem_known(number):
    """Neither the noise of a straight lane nor its accurate speeds say how far these teams turn at its end."""
    outcome = population.judge(run(draw_team(number).simulate(), "known").between_robots())
    assert outcome.misled_s < population.MISLED_S


@pytest.mark.long
@pytest.mark.parametrize(
    ("initial", "number"),
    [("known", 26), ("known", 47), ("known", 65), ("known", 74), ("unknown", 49), ("unknown", 97)],
)
def test_a_team_that_release_0_4_0_misled_is_located_rightly(initial, number):
    outcome = population.judge(run(draw_team(number).simulate(), initial).between_robots())
    assert outcome.misled_s < population.MISLED_S
    assert outcome.score.located > 0.1


@pytest.mark.parametrize("changes", [{}, {"range_sigma": 0.03, "gyro": True, "period": 0.1, "steps": 800}])
def test_the_heading_of_a_parked_robot_stays_unknown(changes):
    """No range observes it, whatever the tracker does to the others. A uniform angle has a σ of 1.81 rad."""
    scenario = Scenario(robots=4, route="warehouse", area=15.0, period=0.25, steps=320, sensors=("range",), seed=2)
    scenario = replace(scenario, **changes)
    log = Team(scenario, late_start_s=90.0, states_sigma=True).simulate()
    parked = collect(localize(log, egos=["r1"]), log.truth).between_robots()[-1]
    assert parked.located.any()
    assert np.sqrt(parked.covariance[parked.located, 2, 2]).min() > 1.8


def test_a_formation_that_turns_without_relative_motion_is_never_located():
    """All robots of this mowing team have equal displacements, so any bearing between them fits."""
    team = draw_team(7)
    assert team.scenario.route == "mowing"
    log = team.simulate()
    assert not any(pair.located.any() for pair in collect(localize(log, {"period": 2.0}), log.truth).between_robots())
