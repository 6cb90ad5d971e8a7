"""No robot is falsely excluded because many odometry steps are tested, or because of NLOS ranges."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Range, Team
from dgorl.estimator.times import checkpoint_due
from dgorl.measurements import known_at
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support import clean_teams
from tests.support.driven import estimates_of, random_walk_log
from tests.support.teams import all_measurements, settings

pytestmark = pytest.mark.long


def excluded_robots(log, **changes):
    """Return the robots that are excluded at any checkpoint, with known initial poses."""
    team = Team(settings(log, **changes))
    waiting = iter(all_measurements(log))
    next_measurement = next(waiting, None)
    excluded = set()
    for now in np.arange(6.0, known_at(log.measurements[-1]) + 2, 5.0):
        while next_measurement is not None and known_at(next_measurement) <= now:
            team.add(next_measurement)
            next_measurement = next(waiting, None)
        team.update(float(now))
        excluded |= {key.robot for key in team._cache.checkpoint(checkpoint_due(float(now))).robots.valid_from}
    return excluded


@pytest.mark.parametrize(("seed", "sensor", "steps"), [(10052, "rssi", 150), (10008, "range", 220)])
def test_random_noise_excludes_no_robot(seed, sensor, steps):
    """In both cases, the largest step residual exceeds the threshold for a single test."""
    assert excluded_robots(simulate(Scenario(seed=seed, sensors=(sensor,), steps=steps))) == set()


def test_nlos_ranges_exclude_no_robot():
    """A fifth of the ranges are NLOS, 1.5 m too long on average, and the robust kernel downweights them."""
    seed = 10008
    log = simulate(Scenario(robots=3, seed=seed, steps=200, area=30.0, sensors=("range",), nlos=0.2))
    assert excluded_robots(log, ranging={"kernel": "cauchy_negative"}) == set()


@pytest.mark.slow
@pytest.mark.parametrize("teams", [1, pytest.param(12, marks=pytest.mark.slow)])
def test_false_alarms_at_checkpoints_are_rare(teams):
    """Each of the varied fault-free teams has 22 checkpoints. The nominal false alarm rate is one in 10⁴."""
    reported = [robots for seed in range(teams) for _, robots in clean_teams.trial(1000 + seed, 115.0)]
    assert len(reported) == teams * 22
    assert sum(map(bool, reported)) <= 1


def test_high_rate_odometry_with_precise_ranges_causes_no_false_alarm():
    """Ranges barely constrain such short steps, so a test that divides by their redundancy raises false alarms."""
    team = clean_teams.CleanTeam(0, 3, 60.0, "range", odometry_hz=20.0, link_hz=5.0, sigma=0.1, area=10.0, speed=0.4)
    assert [robots for _, robots in clean_teams.fault_reports(team.log())] == [[]] * 11


def test_single_nlos_link_is_not_reported_as_a_faulty_robot() -> None:
    """The biased link holds all ranges that r1, or any other robot, measures to r2."""
    log = random_walk_log([(0, 0), (9, 0), (0, 9), (9, 9), (4, 4)], 50.0)
    ranges = [m for m in log.measurements if isinstance(m, Range)]
    repeated = [replace(m, stamp=m.stamp - 0.01 * k) for m in ranges for k in range(3)]
    obstructed = (replace(m, range=m.range + 4.0) if m.peer == "r2" and m.stamp > 30.0 else m for m in repeated)
    log = replace(log, measurements=(*(m for m in log.measurements if not isinstance(m, Range)), *obstructed))
    assert not any("inconsistent" in peer.reason for e in estimates_of(log, [36.0, 41.0, 46.0]) for peer in e.values())
