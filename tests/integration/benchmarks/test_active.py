"""The benchmark of active localization compares what its rows say."""

from dataclasses import replace

import pytest
from benchmarks.active import WithoutWeaves, is_tracked
from examples.formation import Formation

from dgorl import ClosedLoop, Configuration, Maneuver

TRIANGLE = {"r1": (0.0, 0.0, 0.0), "r2": (-2.0, 3.0, 0.0), "r3": (-2.0, -3.0, 0.0)}


@pytest.mark.parametrize("robot", TRIANGLE)
def test_no_robot_of_the_row_without_weaves_follows_one(robot):
    loop = ClosedLoop(TRIANGLE, Configuration(), perfect=True)
    step = next(filter(is_tracked, loop.run(lambda _: (0.0, 0.0), 5.0)))
    plain = replace(step.estimates[robot], maneuvers={})
    weaving = replace(plain, maneuvers={robot: Maneuver(0.3, 0.5, 1.0)})
    usual = Formation().command(plain)
    assert Formation().command(weaving) != usual
    assert WithoutWeaves().command(weaving) == usual
