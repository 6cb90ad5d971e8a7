"""A lone robot drives along y = 5 m from a vague pose. Only the walls of its map can correct it."""

import numpy as np
import pytest

from dgorl import Configuration, Fix, Localizer, Odometry
from tests.support.site_maps import map_of

CORRIDOR = (0, 4.2, 20, 4.25), (0, 5.75, 20, 5.8)
DOORS = [box for x in (6, 10) for box in ((x, 0, x + 0.05, 4.5), (x, 5.5, x + 0.05, 10))]


def drive(site_map, y=5.0, heading=0.0, sigmas=(0.5, 0.1), now=26.0, **settings):
    """Return the robot's world pose and its covariance, or None."""
    status = {"accuracy": 10.0, "heading": 45.0}
    localizer = Localizer("r1", Configuration(site_map=site_map, status=status, odometry="gyro_aided", **settings))
    localizer.add(Fix("r1", 0.5, 1.0, y, heading, *sigmas, by_operator=True))
    for end in np.arange(0.5, 27.0, 0.5).tolist():
        speed = 0.0 if end <= 1.0 else 0.5 + 0.001 * np.sin(7.0 * end)
        localizer.add(Odometry("r1", end - 0.5, end, speed, 0.0))
    found = localizer.update(now).team_pose
    return found and (found.pose, found.covariance)


@pytest.mark.parametrize("settings", [{}, {"calibration": "priors"}])
def test_a_corridor_corrects_a_heading_that_leads_through_its_wall(settings):
    assert drive(None, heading=0.12, **settings)[0][1] > 6.4
    pose, covariance = drive(map_of(*CORRIDOR), heading=0.12, **settings)
    assert abs(pose[1] - 5.0) < min(0.7, 2.5 * covariance[1, 1] ** 0.5)


def test_doors_correct_a_position_beside_them():
    assert drive(map_of(*DOORS), y=5.7, sigmas=(0.5, 0.01))[0][1] == pytest.approx(5.0, abs=0.4)


def test_a_map_in_another_orientation_gives_the_same_correction():
    turned = map_of(*CORRIDOR, origin=(20.0, 10.0, np.pi))
    assert drive(turned, heading=0.12)[0] == pytest.approx(drive(map_of(*CORRIDOR), heading=0.12)[0], abs=0.02)


@pytest.mark.parametrize("boxes", [(), [(8, 4.9, 8.2, 5.1)]], ids=["empty", "speck"])
def test_a_map_that_favors_no_pose_changes_nothing(boxes):
    pose, covariance = drive(map_of(*boxes), sigmas=(0.1, 0.01))
    without = drive(None, sigmas=(0.1, 0.01))
    assert pose == pytest.approx(without[0], abs=0.01)
    assert covariance[0, 0] == pytest.approx(without[1][0, 0], rel=0.05)


def test_a_solid_map_does_not_move_a_pose_but_withdraws_it():
    """A path that fits nowhere is evidence against its pose, so that pose cannot last for the whole drive."""
    solid = map_of((0, 0, 20, 10))
    pose, covariance = drive(solid, sigmas=(0.1, 0.01), now=9.5)
    without = drive(None, sigmas=(0.1, 0.01), now=9.5)
    assert pose == pytest.approx(without[0], abs=0.01)
    assert covariance[0, 0] == pytest.approx(without[1][0, 0], rel=0.05)
    assert drive(solid, sigmas=(0.1, 0.01)) is None


@pytest.mark.parametrize("x", [6.0, 6.6, 7.3, 8.0])
def test_a_robot_passes_a_door_that_was_closed_when_the_map_was_made(x):
    """That must not depend on where the door lies between two matches."""
    pose, _ = drive(map_of((x, 0, x + 0.1, 10)), sigmas=(0.1, 0.01))
    assert pose[:2] == pytest.approx([13.5, 5.0], abs=0.25)
