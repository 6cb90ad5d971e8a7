"""Simulated shifts have errands, a break in the docks, robots that are switched off, and rows of racks."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import ConfigurationError, Odometry, Range, Scenario, simulate
from dgorl.measurements import known_at
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.racks import obstruction, place_racks
from dgorl.simulation.shifts import off_times
from dgorl.simulation.world import move

SHIFT = Scenario(route="shift", robots=3, area=24.0, steps=400, period=1.0, speed=1.0, sensors=("range",))
BREAK = replace(SHIFT, break_time=60.0)


@pytest.mark.parametrize("racks", [0.0, 1.0])
def test_robots_work_before_and_after_a_break_in_their_docks(racks):
    positions = move(replace(BREAK, racks=racks)).poses[:, :, :2]
    from_dock = np.linalg.norm(positions - positions[0], axis=2)
    assert from_dock[170:231].max() < 1e-6
    assert from_dock[:170].max(axis=0).min() > 3.0
    assert from_dock[231:].max(axis=0).min() > 3.0
    assert 0.0 < positions.min() < positions.max() < BREAK.area


def test_a_robot_that_is_switched_off_rests_and_is_in_no_measurement():
    awake = replace(BREAK, gyro=True, gyro_rate=2.0, beacons=1, parked=7.5, wheel_lag=0.4)
    scenario = replace(awake, switched_off=1)
    ((off, on),) = off_times(scenario)["r3"]
    log = simulate(scenario)
    assert on - off > 29.0
    assert np.ptp(log.truth["r3"][int(off) : int(on) + 2, 1:], axis=0).max() < 1e-9
    assert not [m for m in log.measurements if "r3" in robots_of(m) and off < known_at(m) < on]
    lost = set(simulate(awake).measurements) - set(log.measurements)
    assert all("r3" in robots_of(m) and off < known_at(m) < on + 1.0 for m in lost)
    assert {m.epoch for m in log.measurements if isinstance(m, Odometry)} == {0}


def test_rows_of_racks_block_most_links_and_no_robot():
    scenario = replace(SHIFT, racks=1.0, steps=4000)
    positions = move(scenario).poses[:, :, :2]
    assert np.mean(obstruction(scenario, positions[:, :2]) > 0) > 0.5
    for rack in place_racks(scenario):
        assert not np.all((positions > rack.low) & (positions < rack.high), axis=2).any()


def test_racks_shorten_the_reach_of_blocked_links_only():
    scenario = replace(SHIFT, robots=2, racks=1.0, rack_reach=0.0)
    is_clear = obstruction(scenario, move(scenario).poses[1:, :, :2]) == 0
    stamps = [m.stamp for m in simulate(scenario).measurements if isinstance(m, Range)]
    assert stamps == (np.flatnonzero(is_clear) + 1).tolist()


def test_range_errors_change_only_with_motion():
    log = simulate(replace(BREAK, robots=2, racks=1.0, range_sigma=1e-6, range_slow_sigma=0.1, range_slow_distance=1.0))
    apart = (log.truth["r1"] - log.truth["r2"])[1:, 1:3]
    changes = np.abs(np.diff([m.range for m in log.measurements if isinstance(m, Range)] - np.hypot(*apart.T)))
    moved = sum(np.abs(np.diff(truth[1:, 1:3], axis=0)).sum(axis=1) for truth in log.truth.values())
    assert changes[moved < 1e-12].max() < 1e-5
    assert np.median(changes[moved > 0.5]) > 0.03


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"route": "convoy"}, "Set route to shift"),
        ({"break_time": 400.0}, "break_time must be"),
        ({"switched_off": 4}, "switched_off must be"),
        ({"switched_off": 1, "break_time": 0.0}, "without break_time"),
        ({"robots": 37}, "a dock"),
        ({"rack_reach": 0.5}, "without racks"),
        ({"range_slow_sigma": 0.1, "range_slow_time": 3.0, "range_slow_distance": 1.0}, "only one"),
    ],
)
def test_impossible_shifts_are_refused(changes, message):
    with pytest.raises(ConfigurationError, match=message):
        replace(BREAK, **changes)


def test_robots_stand_in_their_docks_whenever_they_are_off():
    scenario = Scenario(route="shift", robots=2, area=20, speed=1, steps=1600, break_time=40, breaks=4, switched_off=1)
    truth = simulate(scenario).truth["r2"]
    spans = off_times(scenario)["r2"]
    assert len(spans) == 4
    for off, on in spans:
        assert np.allclose(truth[(off <= truth[:, 0]) & (truth[:, 0] <= on), 1:3], truth[0, 1:3])
