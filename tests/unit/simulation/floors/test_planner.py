"""Paths keep a robot's radius from every cell that is not free, and places can be reached."""

import numpy as np
import pytest
from scipy.spatial import KDTree

from dgorl import ConfigurationError, se2
from dgorl.occupancy import clearance
from dgorl.occupancy.grid import FREE, OCCUPIED, UNKNOWN, OccupancyMap
from dgorl.simulation.floors.files import OFFICE, read_floor
from dgorl.simulation.floors.planner import STEP_M, RoutePlanner
from tests.support.site_maps import map_of

TWO_ROOMS = map_of((12, 0, 12.1, 6), (12, 6.8, 12.1, 10))
"""The door between them is 0.8 m wide."""


def measure_gaps(site_map, positions):
    """Return the exact distance from each position to the nearest square that is not free."""
    rows, columns = np.nonzero(np.pad(site_map.cells() != FREE, 1, constant_values=True))
    centers = np.column_stack([columns, rows]) - 0.5
    at = site_map.to_grid(positions)
    _, nearest = KDTree(centers).query(at, 8)
    offsets = np.maximum(np.abs(centers[nearest] - at[:, None]) - 0.5, 0.0)
    return site_map.resolution * np.linalg.norm(offsets, axis=-1).min(axis=1)


@pytest.mark.parametrize(("resolution", "radius"), [(0.03, 0.1), (0.05, 0.22), (0.1, 0.4), (0.5, 0.15)])
def test_no_path_touches_the_clutter_of_a_turned_map(resolution, radius):
    random = np.random.default_rng(0)
    side = round(10 / resolution)
    cells = np.zeros((side, side), np.uint8)
    for row, column, height, width in random.integers([side, side, side // 6, 3], size=(25, 4)):
        cells[row : row + height + 1, column : column + width + 1] = random.choice([UNKNOWN, OCCUPIED])
    site_map = OccupancyMap.from_cells(cells, resolution, (500.0, -30.0, 0.7))
    planner = RoutePlanner(site_map, radius)
    for _ in range(5):
        ends = planner.draw_place(random), planner.find_nearest(se2.transform(site_map.origin, random.uniform(0, 9, 2)))
        path = planner.plan(*ends)
        np.testing.assert_allclose(path[[0, -1]], ends)
        assert np.hypot(*np.diff(path, axis=0).T).max() <= STEP_M + 1e-9
        assert measure_gaps(site_map, np.vstack([path, (path[1:] + path[:-1]) / 2])).min() >= radius


def test_a_path_leads_smoothly_through_the_middle_of_a_door():
    path = RoutePlanner(TWO_ROOMS, 0.22).plan((10.03, 1.01), (14.0, 1.0))
    assert path[np.abs(path[:, 0] - 12.05).argmin(), 1] == pytest.approx(6.4, abs=0.1)
    headings = np.unwrap(np.arctan2(*np.diff(path, axis=0).T))
    assert np.abs(np.diff(headings)).max() < STEP_M / 0.3


def test_a_robot_that_is_wider_than_the_door_stays_in_its_room():
    assert RoutePlanner(TWO_ROOMS, 0.45).reachable[:, 0].max() < 12
    assert RoutePlanner(TWO_ROOMS, 0.45, home=(15, 5)).reachable[:, 0].min() > 12


def test_a_building_is_preferred_to_the_free_space_around_it():
    building = map_of((4, 1, 4.1, 9), (14, 1, 14.1, 9), (4, 1, 14, 1.1), (4, 9, 14.1, 9.1))
    assert np.abs(RoutePlanner(building, 0.2).reachable - (9, 5)).max() < 5


@pytest.mark.parametrize(
    ("goal", "cause"),
    [((15, 5), "wide enough"), ((12.05, 1), "in a wall"), ((11.8, 1), "only 0.19 m"), ((-1, 1), "outside the map")],
)
def test_an_unreachable_goal_is_explained(goal, cause):
    with pytest.raises(ConfigurationError, match=cause):
        RoutePlanner(TWO_ROOMS, 0.45).plan((2, 2), goal)


@pytest.mark.parametrize("radius", [4.9, 6.0])
def test_a_map_without_room_is_refused(radius):
    with pytest.raises(ConfigurationError, match="no room"):
        RoutePlanner(map_of((10, 0, 20, 10)), radius)


def test_a_map_with_a_tiny_resolution_is_refused():
    with pytest.raises(ConfigurationError, match="`resolution`"):
        RoutePlanner(OccupancyMap.from_cells(np.zeros((30, 30), np.uint8), 1e-6, (0.0, 0.0, 0.0)), 0.2)


def test_coarser_cells_and_bands_never_overstate_the_clearance(monkeypatch):
    monkeypatch.setattr(clearance, "MOST_CELLS", 10_000)
    monkeypatch.setattr(clearance, "BAND_ROWS", 7)
    coarse = clearance.Clearance(TWO_ROOMS)
    centers = coarse.centers(*np.nonzero(coarse.is_free))
    np.testing.assert_allclose(coarse.of_cells(1.0)[coarse.is_free], np.minimum(coarse.at(centers), 1.0), atol=1e-6)
    assert (coarse.at(centers) <= measure_gaps(TWO_ROOMS, centers) + 1e-9).all()


def test_every_room_of_the_office_can_be_reached():
    planner = RoutePlanner(read_floor(OFFICE), 0.3)
    for room in [(x, y) for x in (3, 8, 13, 18) for y in (3, 14.5)] + [(10, 9), (15, 9), (25, 16)]:
        np.testing.assert_allclose(planner.find_nearest(room), room, atol=0.15)
