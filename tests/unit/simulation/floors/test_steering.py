"""Robots on a floor steer by the poses that they are given, and are counted when they touch a wall."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Fix, Range
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.drive_permit import HARMLESS_SPEED
from dgorl.estimate import TeamPose, WorldStatus, WorldVerdict
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.simulation.floors.floor import NAV2_PADDING_M, Floor
from dgorl.tools.evaluation.trials import FloorRehearsal
from tests.support.site_maps import map_of


@pytest.fixture
def scenario(tmp_path):
    """Two robots drive through a door of 1 m, which leaves a gap of 0.28 m on each side."""
    write_map(map_of((10, 0, 10.1, 4.5), (10, 5.5, 10.1, 10)), tmp_path)
    places = {"docks": [(8.5, 5, 0), (8, 4, 1)], "goals": [(13, 5)]}
    return replace(FLOOR_TEAM, floor=tmp_path / MAP_FILE, robots=2, steps=60, parked=0.0, fixes=("docks",), **places)


def drive(scenario, error=0.0, sigma=0.02, status=WorldStatus.USABLE, **options):
    """Return a team that was given poses with an error across the door."""
    team = FloorRehearsal(scenario, Floor(scenario, NAV2_PADDING_M), **options)
    covariance = sigma**2 * np.eye(3)
    for now in np.arange(0.0, scenario.duration + 0.1, 0.5):
        team.advance(now)
        estimates = {}
        for name, truth in team.truth.items():
            is_before_door = not team.drives[name].contacts if name in team.steered else True
            pose = TeamPose("world", truth + np.array([0, error * is_before_door, 0]), covariance, covariance, 0)
            alone = {"peers": {}, "twist": (0.0, 0.0, 0.0), "team_frame_status": None, "bodies": {}}
            estimates[name] = SimpleNamespace(stamp=now, world_verdict=WorldVerdict(status, pose, 0, {}), **alone)
        team.steer_by(estimates)
    return team


@pytest.mark.parametrize("speed", [0.5, 1.5])
def test_exact_poses_lead_through_a_door_without_a_contact(scenario, speed):
    team = drive(replace(scenario, speed=speed))
    assert [(each.contacts, each.slowed_s, each.without_permit_s) for each in team.drives.values()] == [([], 0, 0)] * 2
    assert team.to_log().truth["r1"][:, 1].max() > 12.7


@pytest.mark.parametrize(("sigma", "speed"), [(0.02, 0.5), (0.2, HARMLESS_SPEED)])
def test_a_wrong_pose_leads_into_the_door_post_and_an_honest_one_does_so_slowly(scenario, sigma, speed):
    team = drive(scenario, error=0.4, sigma=sigma)
    (contact,) = team.drives["r1"].contacts
    assert (contact.x, contact.y, contact.speed_m_s) == pytest.approx((9.9, 4.6, speed), abs=0.12)
    path = team.to_log().truth["r1"][:, 1:3]
    assert team.floor.planner.clearance.at(path).min() >= scenario.robot_radius
    assert path[-1, 0] > 10.2


@pytest.mark.parametrize("changes", [{"sigma": 0.8}, {"status": WorldStatus.UNCONFIRMED}])
def test_a_robot_stands_without_a_permit_unless_it_has_a_lidar(scenario, changes):
    team = drive(replace(scenario, steps=20, fixes=("docks", "map")), **changes)
    assert team.drives.keys() == {"r2"}
    assert team.drives["r2"].without_permit_s == team.drives["r2"].working_s == 5.0
    truth = team.to_log().truth
    assert not np.ptp(truth["r2"][:, 1:], axis=0).any()
    assert np.ptp(truth["r1"][:, 1]) > 1.0


def test_an_operator_drives_a_robot_that_has_no_first_pose_and_that_does_not_count(scenario):
    team = drive(replace(scenario, steps=20, fixes=()), status=WorldStatus.NO_POSE)
    assert np.ptp(team.to_log().truth["r1"][:, 1]) > 1.0
    assert (team.drives["r1"].driven_m, team.drives["r1"].without_permit_s) == (0.0, 5.0)


def test_a_team_without_radios_learns_nothing_of_the_truth_outside_its_docks(scenario):
    log = drive(scenario, error=0.4, have_radios=False).to_log()
    assert not [m for m in log.measurements if isinstance(m, Range) or (isinstance(m, Fix) and m.stamp > 0)]


def test_paths_keep_nav2s_padding_unless_that_closes_the_only_door(scenario):
    near_wall = replace(scenario, docks=[(9.72, 3.0)], steps=2)
    assert Floor(near_wall, NAV2_PADDING_M).planner.padding == NAV2_PADDING_M
    floor = Floor(replace(scenario, robot_radius=0.4, steps=2), NAV2_PADDING_M)
    assert floor.planner.padding == 0.0
    assert "Nav2 would not reach" in next(floor.list_warnings())
