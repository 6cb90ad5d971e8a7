"""How many obstacles a map shows on a line."""

from math import pi

import numpy as np
import pytest

from dgorl import _core
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.occupancy.grid import OCCUPIED, OccupancyMap
from dgorl.simulation.racks import Rack
from tests.support.site_maps import map_of

WALLS = (3, 0, 3.05, 8), (6, 2, 8, 6), (12, 1, 12.5, 10)


@pytest.mark.parametrize(
    ("line", "count"),
    [
        ((1, 4, 2, 9), 0),
        ((1, 4, 15, 4), 3),
        ((7, 0.5, 7, 9), 1),
        ((7, 4, 15, 4), 1),  # One end lies inside a rack.
        ((7, 3, 7, 5), 0),
        ((7, 3, 7, 3), 0),
        ((-1e6, 4, 1e6, 4), 3),
        ((3.02, -5, 3.02, 9), 1),
        ((-5, 11, 30, 11), 0),
        ((1e300, 1e300, -1e300, 1e299), 0),
    ],
)
def test_both_directions_count_the_obstacles_between_the_ends(line, count):
    assert map_of(*WALLS).obstacles.count([line, (*line[2:], *line[:2])]).tolist() == [count, count]


def test_counts_agree_with_exact_geometry():
    ends = np.random.default_rng(0).uniform([[-3, -5], [14, -5]], [[2, 15], [25, 15]], (500, 2, 2))
    exact = sum(Rack(np.array(box[:2]), np.array(box[2:]), 1.0).crossed_length(ends) > 0 for box in WALLS)
    np.testing.assert_array_equal(map_of(*WALLS).obstacles.count(ends.reshape(-1, 4)), exact)


def test_the_origin_moves_and_turns_the_map():
    grid = map_of(*WALLS, origin=(100.0, 50.0, pi / 2)).obstacles
    assert grid.count([(96, 51, 96, 60), (1, 4, 15, 4)]).tolist() == [2, 0]


def test_no_line_slips_through_a_thin_diagonal_wall():
    grid = _core.ObstacleGrid(np.eye(200, dtype=np.uint8), 0.05, (0.0, 0.0, 0.0))
    assert set(grid.count([(x, 1, 1, x) for x in np.linspace(3, 9, 241)])) == {1}


def test_specks_and_legs_are_no_obstacles_and_a_double_wall_is_one():
    small = (2, 4, 2.05, 4.05), (4, 3.9, 4.2, 4.1)
    double = (8, 0, 8.05, 9), (8.2, 0, 8.25, 9)
    assert map_of(*small, *double).obstacles.count([(1, 4.02, 7, 4.02), (1, 4.02, 9, 4.02)]).tolist() == [0, 1]


def count_by_length(site_map, length):
    return _core.Site(STATISTICS.obstacles, site_map.obstacles).count_along(length)


def test_a_link_without_world_poses_meets_nothing_in_an_empty_hall():
    assert [count_by_length(map_of(), length) for length in (0.0, 4.0, 15.0, 1e9)] == [0.0] * 4


def test_a_link_without_world_poses_has_the_mean_count_of_the_map():
    """As for Buffon's needle, a link of length L crosses 2 L / (π d) parallel walls that are d apart."""
    cells = np.zeros((2000, 2000), np.uint8)
    cells[:, ::200] = OCCUPIED
    rows = OccupancyMap.from_cells(cells, 0.1, (0.0, 0.0, 0.0))
    for length in (7.5, 15.0):
        assert count_by_length(rows, length) == pytest.approx(2 * length / (pi * 20.0), abs=0.08)


def test_links_that_no_radio_hears_do_not_count():
    walls = map_of(*((x, 0, x + 0.1, 10) for x in range(1, 20)))
    assert count_by_length(walls, 18.0) == STATISTICS.obstacles.largest_count
