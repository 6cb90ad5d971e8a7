"""The population of random teams, and how a team is judged. ``make gate`` measures them."""

from dataclasses import replace

import numpy as np
import pytest
from benchmarks import population
from benchmarks.population import Team, draw_team

from dgorl import Odometry, Scenario, Status, localize, simulate
from dgorl.tools.evaluation.records import PairRecord, collect
from tests.support.sweeps import slow


def pair_with(errors_m: list[float]) -> PairRecord:
    """Return a peer that is tracked at 2 Hz with a standard deviation of 0.2 m and these errors."""
    count = len(errors_m)
    pose, covariance = np.outer(errors_m, [1.0, 0.0, 0.0]), np.tile(0.04 * np.eye(3), (count, 1, 1))
    zeros, texts, status = np.zeros(count), ("",) * count, (Status.TRACKED,) * count
    return PairRecord("a", "b", np.arange(count) / 2, pose, covariance, status, zeros, zeros, texts, texts, 0 * pose)


def test_a_team_is_misled_while_any_of_its_pairs_is_wrong() -> None:
    misled = population.judge([pair_with([3.0, 3.0, 3.0, 0.0, 1.9]), pair_with([0.0, 0.0, 3.0, 7.0, 0.0])])
    assert misled.misled_s == 2.0
    briefly = population.judge([pair_with([3.0] * 3 + [0.0] * 27)])
    summary = population.summarize({7: misled, 9: briefly})
    assert summary.misled == (7,)
    assert (summary.longest_misled_s, summary.largest_wrong_m) == (2.0, 7.0)


def test_a_team_depends_only_on_its_number_and_its_sensors_are_sound() -> None:
    teams = [draw_team(number) for number in range(300)]
    assert teams[::-1] == [draw_team(number) for number in reversed(range(300))]
    assert {team.scenario.robots for team in teams} == set(range(2, 9))
    assert not any(team.scenario.teleport for team in teams)
    kinds = {(bool(team.scenario.nlos), bool(team.scenario.racks)) for team in teams}
    assert kinds == {(False, False), (True, False), (False, True)}
    assert {team.scenario.route for team in teams} == set(population.ROUTES)


def test_a_robot_that_starts_late_is_stationary_in_truth_and_odometry() -> None:
    scenario = replace(draw_team(20).scenario, robots=2, odometry_type="differential", parked=0.0, steps=100)
    log = population.Team(scenario, late_start_s=40 * scenario.period, states_sigma=True).simulate()
    for robot, first_step in (("r1", 0), ("r2", 40)):
        reported = [bool(m.v or m.omega) for m in log.measurements if isinstance(m, Odometry) and m.robot == robot]
        moved = np.abs(np.diff(log.truth[robot][:, 1:], axis=0)).max(axis=1) > 1e-9
        assert reported == moved.tolist()
        assert reported.index(True) == first_step


@pytest.mark.slow
@pytest.mark.parametrize("changes", [{}, *slow({"range_sigma": 0.03, "gyro": True, "period": 0.1, "steps": 800})])
def test_the_heading_of_a_parked_robot_stays_unknown(changes):
    """No range observes it, whatever the tracker does to the others. A uniform angle has a σ of 1.81 rad."""
    scenario = Scenario(robots=4, route="warehouse", area=15.0, period=0.25, steps=320, sensors=("range",), seed=2)
    scenario = replace(scenario, **changes)
    log = Team(scenario, late_start_s=90.0, states_sigma=True).simulate()
    parked = collect(localize(log, egos=["r1"]), log.truth).between_robots()[-1]
    assert parked.located.any()
    assert np.sqrt(parked.covariance[parked.located, 2, 2]).min() > 1.8


@pytest.mark.slow
def test_a_formation_that_turns_without_relative_motion_is_never_located():
    """All robots of this mowing team have equal displacements, so any bearing between them fits."""
    log = simulate(Scenario(robots=3, route="mowing", area=20.0, steps=240, sensors=("range",), parked=3.0))
    assert not any(pair.located.any() for pair in collect(localize(log, {"period": 2.0}), log.truth).between_robots())
