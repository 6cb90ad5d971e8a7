"""Anchors are planned for the passages that the robots use."""

from dataclasses import replace

import numpy as np
import pytest
from scipy.spatial.distance import pdist

from dgorl import Range, Scenario, simulate
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.occupancy.grid import OCCUPIED, OccupancyMap
from dgorl.simulation.floors.anchor_plan import plan_anchors
from dgorl.simulation.floors.anchors import is_in_explored_space, spread_anchors
from dgorl.simulation.floors.files import read_floor
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.floors.planner import RoutePlanner
from dgorl.simulation.floors.walls import TypicalWalls
from dgorl.simulation.racks import map_racks
from tests.support.site_maps import map_of

OUTER = (0, 0, 20, 0.1), (0, 9.9, 20, 10), (0, 0, 0.1, 10), (19.9, 0, 20, 10)
THREE_ROOMS = map_of(*OUTER, (5, 0, 5.2, 4.5), (5, 5.5, 5.2, 10), (15, 0, 15.2, 4.5), (15, 5.5, 15.2, 10))
TEAM = Scenario(floor="office", robots=2, steps=4, sensors=("range",), walls="heavy", anchors=2)


@pytest.mark.parametrize(("goals", "door"), [([(2, 5), (8, 5)], 5), ([(12, 5), (18, 5)], 15)])
def test_anchors_serve_the_door_between_the_goals_from_its_side(goals, door):
    anchors = plan_anchors(RoutePlanner(THREE_ROOMS, 0.22), replace(TEAM, goals=goals))
    assert (np.abs(anchors[:, 0] - door) < 5).all()
    assert np.abs(anchors[:, 1] - 5).max() > 1  # An anchor on the route would show nothing across it.


@pytest.mark.long
def test_fewer_anchors_are_the_first_of_more_whatever_the_seed():
    few = Floor(TEAM).anchors
    more = Floor(replace(TEAM, anchors=5, seed=1)).anchors
    assert few.items() < more.items()
    assert len(set(more.values())) == 5


def test_planned_anchors_keep_two_meters_apart_although_one_door_needs_them_all():
    anchors = plan_anchors(RoutePlanner(THREE_ROOMS, 0.22), replace(TEAM, goals=[(4, 5), (6, 5)], anchors=16))
    assert pdist(anchors).min() >= 2


@pytest.mark.long
def test_a_floor_with_another_seed_equals_a_new_one():
    floor = Floor(TEAM)
    times = np.arange(5.0)
    before = floor.poses(times)
    np.testing.assert_array_equal(floor.with_seed(1).poses(times), Floor(replace(TEAM, seed=1)).poses(times))
    np.testing.assert_array_equal(floor.poses(times), before)


def test_spread_anchors_remain_available():
    planner = RoutePlanner(read_floor("office"), TEAM.robot_radius)
    anchors = Floor(replace(TEAM, anchor_placement="spread")).anchors
    np.testing.assert_array_equal(list(anchors.values()), spread_anchors(planner, 2))


def test_high_anchors_give_slant_ranges(tmp_path):
    write_map(map_of(), tmp_path)
    places = {"anchors": [(5, 5)], "docks": [(9, 5), (2, 2)], "anchor_height": 3.0, "parked": 2.0}
    log = simulate(replace(TEAM, floor=tmp_path / MAP_FILE, range_sigma=0.001, **places))
    ranges = [m.range for m in log.measurements if isinstance(m, Range) and (m.robot, m.peer) == ("r1", "a1")]
    assert ranges == pytest.approx([5.0] * 4, abs=0.01)
    assert log.configuration["beacons"] == {"a1": [5, 5, 3]}


def test_typical_walls_are_counted_by_their_thickness():
    walls = TypicalWalls(map_of((5, 0, 5.15, 10), (8, 0, 8.3, 10)))
    counts = walls.count_around(np.array([2.0, 5.0]), np.array([(4.0, 9.0), (7.0, 5.0), (19.0, 5.0), (2.0, 5.0)]))
    np.testing.assert_allclose(counts, [0, 1, 3, 0], atol=0.01)


def ring_of_corridors(*, is_closed):
    """Return corridors of 2 m around a larger courtyard, in the middle of a free map of 60 by 60 m."""
    cells = np.zeros((300, 300), np.uint8)
    for low, high in [(100, 200), (110, 190)]:
        cells[[low, high], low : high + 1] = OCCUPIED
        cells[low : high + 1, [low, high]] = OCCUPIED
    if not is_closed:
        cells[100, 140:148] = 0
    return OccupancyMap.from_cells(cells, 0.2, (-30.0, -30.0, 0.0))


@pytest.mark.long
@pytest.mark.parametrize("is_closed", [False, True])
def test_robots_keep_to_the_corridors_of_a_building_in_free_surroundings(is_closed):
    planner = RoutePlanner(ring_of_corridors(is_closed=is_closed), 0.22)
    from_center = np.abs(planner.reachable - 0.1).max(axis=1)
    assert planner.is_confined
    assert 8 < from_center.min() < from_center.max() < 10


@pytest.mark.long
@pytest.mark.parametrize(("route", "spacing"), [("warehouse", 5.0), ("shift", 4.0)])
def test_racks_in_a_hall_without_outer_walls_are_no_building(route, spacing):
    site_map = map_racks(Scenario(route=route, area=40.0, spacing=spacing, racks=1.0))
    assert not RoutePlanner(site_map, 0.22).is_confined


@pytest.mark.long
def test_a_dock_outside_the_building_gets_a_warning(tmp_path):
    write_map(ring_of_corridors(is_closed=False), tmp_path)
    floor = Floor(replace(TEAM, floor=tmp_path / MAP_FILE, anchors=0, docks=[(20, 20)]))
    assert "may drive outside the building" in next(floor.list_warnings())


def test_an_anchor_on_a_wall_is_in_explored_space_and_one_within_a_block_is_not():
    site_map = map_of(*OUTER, (8, 3, 12, 7))
    assert is_in_explored_space(site_map, (8.05, 5))
    assert not is_in_explored_space(site_map, (10, 5))
