"""The ranges confirm a dock although one link is wrong, unless that link is the only one along its axis."""

from math import cos, dist, radians, sin

import numpy as np
import pytest

from dgorl import Configuration, Fix, Localizer, Odometry, Range, WorldStatus


def status_in_dock(directions_deg, short_link_m=0.0, moved=(0.0, 0.0)):
    """Return the status of a robot among anchors after 10 s in its dock. Its first link is too short."""
    anchors = {f"a{k}": (6.0 * cos(radians(each)), 6.0 * sin(radians(each))) for k, each in enumerate(directions_deg)}
    localizer = Localizer("r1", Configuration(beacons=anchors))
    noise = np.random.default_rng(0)
    localizer.add(Fix("r1", 0.0, 0.0, 0.0, 0.0, sigma=0.03, heading_sigma=0.03))
    for k in range(40):
        localizer.add(Odometry("r1", k / 4, (k + 1) / 4, 0.0, 0.0))
        for name, place in anchors.items():
            distance = dist(place, moved) - (short_link_m if name == "a0" else 0.0)
            localizer.add(Range("r1", name, (k + 1) / 4, noise.normal(distance, 0.03), 0.05))
    return localizer.update(10.0).world_verdict.status


AROUND = (0, 30, 90, 150, 180, 210, 270, 330)


def test_clear_links_along_the_same_axis_outvote_a_short_one():
    assert status_in_dock(AROUND, short_link_m=1.0) is WorldStatus.USABLE


def test_clear_links_across_its_axis_do_not():
    assert status_in_dock((0, 80, 90, 100, 260, 270, 280), short_link_m=1.0) is not WorldStatus.USABLE


@pytest.mark.parametrize("moved", [(1.5, 0.0), (-1.0, 1.0)])
def test_a_robot_beside_its_dock_is_not_confirmed(moved):
    assert status_in_dock(AROUND, moved=moved) is not WorldStatus.USABLE
