"""The two ends of a link show a difference of their clocks, and a recording is corrected by it."""

from dataclasses import replace
from functools import cache

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, Range, Scenario, simulate
from dgorl.findings import Code
from dgorl.logs.log import in_order
from dgorl.logs.writer import write_folder
from dgorl.sensing.clock_skew import correct_clock, find_clock_skews
from dgorl.sensing.corrections import Corrector


@cache
def team(robots=3):
    return simulate(Scenario(robots=robots, sensors=("range",), area=12, period=0.25, steps=240, seed=3))


def ahead(log, skews, **changes):
    entries = [correct_clock(robot, -skew) | changes for robot, skew in skews.items()]
    return in_order(Corrector(Configuration(corrections=entries)).apply_all(log.measurements))


@pytest.mark.parametrize(
    ("robots", "skews"), [(3, {"r2": 3.0}), (3, {"r1": -1.1}), (2, {"r2": 12.0}), (5, {"r2": 3.0, "r4": -2.0})]
)
def test_the_skews_from_the_majority_are_found(robots, skews):
    assert find_clock_skews(ahead(team(robots), skews)) == pytest.approx(skews, abs=0.15)


def test_equal_clocks_need_no_correction():
    assert find_clock_skews(team().measurements) == {}


def test_a_late_radio_is_no_skewed_clock():
    assert find_clock_skews(ahead(team(), {"r2": 3.0}, sensors=["range"])) == {}


def test_links_that_only_one_end_measures_show_nothing():
    one_way = [m for m in ahead(team(), {"r2": 3.0}) if not isinstance(m, Range) or m.robot < m.peer]
    assert find_clock_skews(one_way) == {}


@pytest.mark.long
def test_a_skewed_log_is_located_like_the_right_one(tmp_path):
    write_folder(replace(team(), measurements=ahead(team(), {"r2": 3.0})), tmp_path)
    log = dgorl.open(tmp_path)
    assert [(fault.robot, fault.code) for fault in log.faults] == [("r2", Code.CLOCK_SKEWED)]
    found, right = (list(dgorl.localize(each, egos=["r1"]))[-1].estimates["r1"]["r2"] for each in (log, team()))
    assert found.status is right.status
    assert np.hypot(*(found.pose - right.pose)[:2]) < 0.3
