"""The margin is the least gap to a wall, in units of the σ toward that wall."""

from math import inf

import numpy as np
import pytest

from dgorl import se2
from dgorl.occupancy.grid import OccupancyMap
from dgorl.occupancy.margin import HOLD_S, LEAST_MARGIN, Margins, MarginWatch
from tests.support.site_maps import map_of
from tests.unit.simulation.floors.test_planner import measure_gaps

WALL = (12, 0, 12.1, 10)


@pytest.mark.parametrize("yaw", [0.0, 0.7])
@pytest.mark.parametrize(("variances", "margin"), [((0.01, 4.0), 3.0), ((0.09, 1e-4), 1.0)])
def test_only_the_sigma_toward_the_wall_counts(yaw, variances, margin):
    origin = (5.0, -3.0, yaw)
    covariance = se2.rotation(yaw) @ np.diag(variances) @ se2.rotation(-yaw)
    margins = Margins(map_of(WALL, origin=origin), 0.2)
    assert margins.measure(se2.transform(origin, (11.5, 5.0)), covariance) == pytest.approx(margin)


def test_the_gap_is_that_to_any_cell_that_is_not_free_or_to_the_maps_border():
    random = np.random.default_rng(0)
    cells = random.choice(3, (61, 83), p=[0.998, 0.001, 0.001]).astype(np.uint8)
    site_map = OccupancyMap.from_cells(cells, 0.1, (3.0, 4.0, -1.0))
    positions = se2.transform(site_map.origin, random.uniform(0, (8.3, 6.1), (100, 2)))
    margins = Margins(site_map, 0.15)
    expected = np.maximum(measure_gaps(site_map, positions) - 0.15, 0.0)
    np.testing.assert_allclose([margins.measure(each, np.eye(2)) for each in positions], expected, atol=1e-9)


@pytest.mark.parametrize(
    ("x", "margin"), [(12.05, 0.0), (11.9, 0.0), (-1.0, 0.0), (1e30, 0.0), (np.nan, 0.0), (6.0, inf)]
)
def test_a_robot_in_a_wall_or_off_the_map_has_no_margin(x, margin):
    assert Margins(map_of(WALL), 0.2).measure(np.array([x, 5.0]), np.eye(2)) == margin


def test_a_margin_is_small_before_the_robot_reaches_a_wall_and_for_a_while_afterward():
    watch = MarginWatch(Margins(map_of(WALL), 0.2))
    covariance = 0.1**2 * np.eye(3)
    watch.update(0.0, np.array([11.4, 5.0, 0.0]), covariance)
    assert watch.is_small
    away = np.array([11.4, 5.0, np.pi])
    watch.update(HOLD_S / 2, away, covariance)
    assert watch.is_small
    assert watch.margin > LEAST_MARGIN
    watch.update(HOLD_S, away, covariance)
    assert not watch.is_small
    watch.update(5.0, None, None)
    assert watch.is_small


@pytest.mark.parametrize(("to_end", "margin"), [(1.1, 1.5), (3.2, 5.0), (9.0, 8.0)])
@pytest.mark.parametrize("yaw", [0.0, 0.6])
def test_the_end_of_a_corridor_counts_although_its_sides_are_nearer(to_end: float, margin: float, yaw: float) -> None:
    corridor = map_of((0, 0, 20, 1.4), (0, 2.6, 20, 10), (15, 0, 20, 10), origin=(0.0, 0.0, yaw))
    turn = se2.rotation(yaw)
    covariance = turn @ np.diag([0.6**2, 0.05**2]) @ turn.T
    assert Margins(corridor, 0.2).measure(turn @ [15 - to_end, 2.0], covariance) == pytest.approx(margin)


@pytest.mark.parametrize("seed", range(5))
def test_the_margin_is_the_least_mahalanobis_distance_to_a_contact(seed: int) -> None:
    random = np.random.default_rng(seed)
    root = se2.rotation(random.uniform(0.0, np.pi)) * random.uniform(0.1, 0.6, 2)
    position = np.array([10.0, 5.0]) + random.uniform(-0.3, 0.3, 2)
    boxes = (11, 5.5, 11.2, 5.7), (8.5, 4, 9, 4.2), (10, 6.5, 10.1, 7)
    angles = np.linspace(0.0, 2 * np.pi, 360)
    outline = 0.2 * np.column_stack([np.cos(angles), np.sin(angles)])
    edges = [np.meshgrid(np.linspace(x0, x1, 26), np.linspace(y0, y1, 26)) for x0, y0, x1, y1 in boxes]
    contacts = np.concatenate([np.stack(each, axis=-1).reshape(-1, 1, 2) + outline for each in edges])
    expected = np.linalg.norm((contacts - position) @ np.linalg.inv(root).T, axis=-1).min()
    assert Margins(map_of(*boxes), 0.2).measure(position, root @ root.T) == pytest.approx(expected, rel=0.01)
