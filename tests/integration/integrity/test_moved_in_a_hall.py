"""Long ranges on links that the site map leaves clear mean that a robot was moved."""

from math import sin

import pytest

from dgorl import ClosedLoop, Configuration, Kidnapping
from tests.support.site_maps import map_of

STARTS = {"r1": (0.0, 0.0, 0.0), "r2": (6.0, 0.0, 2.0)}


def run(obstacles, troubles, seconds=14.0, drives_until=99.0, **settings):
    configuration = Configuration(site_map=map_of(*obstacles, origin=(-6.0, -5.0, 0.0)), **settings)
    loop = ClosedLoop(STARTS, configuration, gyros=True, known_starts=True, troubles=troubles)

    def drive(estimate):
        return (0.1, 0.3 * sin(estimate.stamp)) if estimate.stamp < drives_until else (0.0, 0.0)

    return [step.estimates["r1"].world_verdict.status for step in loop.run(drive, seconds) if step.is_update]


MOVE = [Kidnapping("r1", 6.0, (-1.6, 0.0, 0.0))]
CORNER = [(0, 0, 1, 1)]


def test_a_robot_that_is_put_elsewhere_in_an_empty_hall_must_stop():
    statuses = run(CORNER, MOVE, 22.0)
    assert set(statuses[4:12]) == {"usable"}
    assert "usable" not in statuses[18:]


@pytest.mark.parametrize(("obstacles", "troubles"), [(CORNER, []), ([(8, 3, 9, 7)], MOVE)])
def test_ranges_that_fit_or_that_a_mapped_obstacle_explains_stop_nobody(obstacles, troubles):
    assert set(run(obstacles, troubles)[4:]) == {"usable"}


def test_the_stop_of_a_standing_robot_ends_because_a_new_obstacle_may_explain_its_ranges():
    statuses = run(CORNER, MOVE, 22.0, drives_until=5.0, fix_patience=10.0)
    assert (statuses[22], statuses[-1]) == ("inconsistent", "usable")
