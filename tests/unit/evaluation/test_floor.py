"""A floor is assessed by the errors of the world poses, or by their σ."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Fix
from dgorl.estimate import TeamPose
from dgorl.tools.evaluation.floor import assess_floor, describe_floor
from dgorl.tools.evaluation.records import Records
from dgorl.tools.plotting.floor import COLORS, paint_levels
from tests.support.site_maps import map_of

SITE = map_of((12, 0, 12.1, 4.5), (12, 5.5, 12.1, 10))
"""Its door of 1 m leaves a gap of 0.28 m on each side of a robot."""
T = np.arange(0.0, 36.0, 0.5)
PATH = np.column_stack([1 + 0.5 * T, np.full(len(T), 5.1), np.zeros(len(T))])


def record(errors, sigma=0.05, lost=lambda x: False):
    """Return the records of robots that drive through the door, each with its own error along the path."""
    covariance = sigma**2 * np.eye(3)
    poses = {
        robot: {
            stamp: TeamPose("world", np.add(pose, (error, 0, 0)), covariance, covariance, 0)
            for stamp, pose in zip(T.tolist(), PATH, strict=True)
            if not lost(pose[0])
        }
        for robot, error in errors.items()
    }
    truth = dict.fromkeys(errors, np.column_stack([T, PATH]))
    return Records(tuple(errors), T, {}, {}, truth, team_poses=poses)


@pytest.mark.parametrize(
    ("error", "sigma", "radius", "margins"),
    [(0.4, 0.05, 0.22, []), (0.0, 0.13, 0.22, [2.0]), (0.2, 0.05, 0.4, [1.8])],
)
def test_a_door_is_too_narrow_by_its_margin_whatever_the_errors_were(error, sigma, radius, margins):
    floor = assess_floor(record({"r1": error}, sigma), SITE, (), radius)
    assert floor.summarize()["median_m"] == pytest.approx(error)
    found = [(each.x, each.y, each.gap_m) for each in floor.passages]
    assert found == [pytest.approx((12.0, 5.0, 0.5 - radius), abs=0.06)] * len(margins)
    assert [each.margin for each in floor.passages] == pytest.approx(margins, abs=0.15)


def test_uncertainty_along_a_corridor_does_not_make_it_narrow():
    corridor = map_of((0, 4.5, 20, 4.6), (0, 5.6, 20, 5.7))
    assert not assess_floor(record({"r1": 0.0}, np.array([0.3, 0.05, 0.05])), corridor, ()).passages
    assert assess_floor(record({"r1": 0.0}, np.array([0.05, 0.3, 0.05])), corridor, ()).passages


def test_without_ground_truth_the_sigma_counts_and_a_pose_is_missed_where_it_was_lost():
    floor = assess_floor(replace(record({"r1": 0.0}, 0.2, lambda x: x > 15), truth={}), SITE, ())
    assert (floor.summarize()["measure"], floor.summarize()["median_m"]) == ("sigma", pytest.approx(0.2))
    assert [each.error_m for each in floor.passages] == [0.4]
    np.testing.assert_allclose(np.unique(floor.unlocated, axis=0), [(15, 5.1)])


def test_ground_truth_shows_where_a_robot_had_no_pose():
    floor = assess_floor(record({"r1": 0.1}, lost=lambda x: x < 1.5 or 6 <= x <= 8), SITE, ())
    assert (floor.unlocated[:, 0].min(), floor.unlocated[:, 0].max()) == (6, 8)
    assert floor.located_share == pytest.approx(1 - 11 / len(T))


def test_a_team_that_never_has_a_pose_is_assessed_only_with_ground_truth():
    records = record({"r1": 0.0}, lost=lambda x: True)
    assert list(describe_floor(assess_floor(records, SITE, ()).summarize())) == [
        "On the map, r1 never had a world pose."
    ]
    assert assess_floor(replace(records, truth={}), SITE, ()) is None


def test_a_robot_with_a_lidar_is_left_out_but_one_with_a_dock_is_not():
    lidar = [Fix("r1", stamp, *pose) for stamp, pose in zip(T.tolist(), PATH.tolist(), strict=True)]
    dock = [Fix("r2", stamp, 1.0, 5.1) for stamp in T.tolist()]
    assert assess_floor(record({"r1": 0.0, "r2": 0.3}), SITE, lidar + dock).robots == ("r2",)
    assert assess_floor(record({"r1": 0.0}), SITE, lidar).robots == ("r1",)


def test_the_color_does_not_spread_through_a_wall():
    corridor = map_of((0, 5.5, 20, 5.6))
    levels = paint_levels(assess_floor(record({"r1": 3.0}), corridor, ()), corridor.cells() == 0, 1)
    assert levels[[50, 90, 108, 114], 200].tolist() == [0, len(COLORS), len(COLORS), 0]
