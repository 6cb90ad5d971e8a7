"""The position of a parked robot from the circles around surveyed beacons."""

from math import dist, pi

import numpy as np
import pytest

from dgorl import Localizer, Range
from dgorl.configuration import Configuration, merge
from dgorl.estimator.output.world_position import _find_initial_guesses
from tests.support.steps import driving

BEACONS = {"a1": [0.0, 0.0], "a2": [12.0, 0.0], "a3": [12.0, 8.0], "a4": [0.0, 8.0]}


def world_position(speed, since=0.0, now=4.0):
    """Return the position of a robot whose odometry begins at ``since`` seconds, before any track has it."""
    localizer = Localizer("r1", merge(Configuration(), {"beacons": BEACONS}, "the test"))
    for odometry in driving("r1", since, now, speed):
        localizer.add(odometry)
        for name, place in BEACONS.items():
            ripple = 0.01 * np.sin(4.8 * odometry.end)
            localizer.add(Range("r1", name, odometry.end, dist(place, (3.0 + speed * odometry.end, 5.0)) + ripple))
    return localizer.update(now).world_position


def test_the_initial_guesses_are_the_intersections_of_two_circles():
    """The sides of both triangles are 3, 4 and 5 m long."""
    guesses = _find_initial_guesses(np.array([[1.0, 2.0, 3.0, 0.1], [1.0, 7.0, 4.0, 0.1]]))
    assert np.array(sorted(guesses.tolist())) == pytest.approx(np.array([[1.0 - 2.4, 3.8], [1.0 + 2.4, 3.8]]))


def test_a_parked_robot_has_a_position_with_an_unknown_heading():
    found = world_position(0.0)
    assert found.pose[:2] == pytest.approx((3.0, 5.0), abs=0.1)
    assert found.covariance[2] == pytest.approx((0.0, 0.0, pi**2 / 3))


def test_the_circles_give_no_position_while_the_robot_drives():
    assert world_position(0.1) is None
