"""Radios that measure one instant at a time have the errors of the simulator's logs."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Scenario
from dgorl.simulation.floors.walls import Walls
from dgorl.simulation.links import range_noise
from dgorl.simulation.radios import RadioModel, SimulatedRadios
from tests.support.site_maps import map_of

EXACT = RadioModel(sigma=1e-6, bias=0.0, outlier_share=0.0)
ANCHORS = {f"a{k}": (0.0, 0.0, 0.0) for k in range(200)}


def measure(radios, xs):
    return np.array([[m.range for m in radios.measure(0.25 * k, np.array([[x, 5.0, 0.0]]))] for k, x in enumerate(xs)])


def test_multipath_has_the_size_and_the_memory_of_that_in_a_log():
    xs = 10 + 0.1 * np.arange(100)
    errors = measure(SimulatedRadios(["r1"], ANCHORS, None, EXACT, np.random.default_rng(0)), xs)
    errors -= np.hypot(xs, 5.0)[:, None]
    scenario = Scenario(sensors=("range",), multipath=True, range_sigma=1e-9, period=0.25)
    ends = np.broadcast_to(xs[:, None, None], (100, 2, 3))
    in_log = np.transpose([range_noise(scenario, name, ends) for name in ANCHORS])
    assert errors.std() == pytest.approx(in_log.std(), rel=0.1)
    for lag in (1, 8):
        assert np.std(errors[lag:] - errors[:-lag]) == pytest.approx(np.std(in_log[lag:] - in_log[:-lag]), rel=0.1)


def test_multipath_pauses_while_both_ends_stand():
    ranges = measure(SimulatedRadios(["r1"], ANCHORS, None, EXACT, np.random.default_rng(0)), [10.0] * 5)
    assert np.ptp(ranges, axis=0).max() < 1e-4


def test_walls_lengthen_a_range_and_shorten_the_reach():
    walls = Walls(map_of(*((x, 0, x + 0.15, 10) for x in range(2, 18, 2))), "heavy", np.random.default_rng(0))
    anchors = {"a1": (1.0, 5.0, 0.0)}
    far_reaching = SimulatedRadios(["r1"], anchors, walls, replace(EXACT, reach=1e30), np.random.default_rng(0))
    assert measure(far_reaching, [19.0]) > 18.3
    assert not measure(
        SimulatedRadios(["r1"], anchors, walls, replace(EXACT, reach=19), np.random.default_rng(0)), [19]
    ).size


def test_robots_take_turns_and_one_without_a_position_is_silent():
    radios = SimulatedRadios(["r1", "r2", "r3"], {"a1": (0, 0, 2)}, None, EXACT, np.random.default_rng(0))
    positions = np.array([[1.0, 0, 0], [5.0, 0, 0], [np.nan] * 3])
    links = [{(m.robot, m.peer) for m in radios.measure(stamp, positions)} for stamp in (0.0, 1.0)]
    assert links == [{("r1", "r2"), ("r1", "a1"), ("r2", "a1")}, {("r2", "r1"), ("r1", "a1"), ("r2", "a1")}]
