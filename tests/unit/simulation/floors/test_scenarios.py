"""A scenario with a floor gives a log whose robots, anchors and ranges fit its map."""

import pickle
from dataclasses import replace
from itertools import combinations

import numpy as np
import pytest

from dgorl import DgorlError, Range, Scenario, se2, simulate
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.simulation.floors.anchors import spread_anchors
from dgorl.simulation.floors.files import read_floor
from dgorl.simulation.floors.planner import RoutePlanner
from dgorl.simulation.paths import SPOT_TURN_RATE
from dgorl.simulation.world import move
from tests.support.site_maps import map_of
from tests.unit.simulation.floors.test_planner import measure_gaps

OFFICE = Scenario(floor="office", robots=2, steps=400, sensors=("range",))


def test_robots_drive_like_wheeled_ones_and_touch_no_wall():
    scenario = replace(OFFICE, robot_radius=0.4, speed=1.0, period=0.25)
    team = move(scenario)
    forward, lateral, turn_rate = np.moveaxis(team.twists, -1, 0)
    assert measure_gaps(team.floor.site_map, team.poses[..., :2].reshape(-1, 2)).min() >= 0.4
    assert (forward.sum(axis=0) * scenario.period > 20).all()
    assert 0 <= forward.min() <= forward.max() <= 1.001
    assert np.abs(lateral).max() < 0.02
    assert np.abs(turn_rate).max() <= SPOT_TURN_RATE + 1e-6


def test_robots_start_in_their_docks_and_visit_the_goals():
    scenario = replace(OFFICE, docks=[[22, 12, 1.0], [25, 12]], goals=[(22, 16), (28, 16)])
    poses = move(scenario).poses
    np.testing.assert_allclose(poses[0].ravel()[:5], [22, 12, 1, 25, 12])
    for goal in scenario.goals:
        assert (np.linalg.norm(poses[..., :2] - goal, axis=-1).min(axis=0) < 0.15).all()
    assert hash(pickle.loads(pickle.dumps(scenario))) == hash(scenario)


@pytest.mark.parametrize("goals", [[(22, 12)], [(22, 12), (22, 12)], [(22.02, 12)]])
def test_a_goal_may_be_a_dock(goals):
    assert np.isfinite(move(replace(OFFICE, steps=60, docks=[(22, 12)], goals=goals)).twists).all()


def test_heavy_walls_lengthen_and_lose_more_ranges_than_light_ones():
    counts = []
    nlos_biases = []
    for walls in ("light", "heavy"):
        log = simulate(replace(OFFICE, walls=walls, anchors=[(-0.2, 1.0), (29.0, 17.0)]))
        assert log.settings().beacons == {"a1": (-0.2, 1.0), "a2": (29.0, 17.0)}
        assert log.settings().site_map == read_floor("office")
        ranges = [m for m in log.measurements if isinstance(m, Range) and m.peer in ("a1", "a2")]
        offsets = [log.truth[m.robot][round(m.stamp / 0.5), 1:3] - log.truth[m.peer][0, 1:3] for m in ranges]
        counts.append(len(ranges))
        nlos_biases.append(np.mean([m.range for m in ranges] - np.hypot(*np.transpose(offsets))))
    assert counts[1] < counts[0]
    assert 0.02 < nlos_biases[0] < nlos_biases[1]


def test_the_same_scenario_gives_the_same_log(tmp_path):
    write_map(map_of((9, 0, 10, 8)), tmp_path)
    scenario = replace(OFFICE, floor=tmp_path / MAP_FILE, steps=40, anchors=2, sensors=("range", "rssi"))
    assert simulate(scenario).measurements == simulate(scenario).measurements


def test_anchors_hang_far_apart_at_walls_and_not_at_specks():
    origin = (5.0, -3.0, 0.4)
    site_map = map_of(
        (0, 0, 20, 0.1), (0, 9.9, 20, 10), (0, 0, 0.1, 10), (19.9, 0, 20, 10), (10, 5, 10.1, 5.1), origin=origin
    )
    anchors = se2.transform(se2.inverse(origin), spread_anchors(RoutePlanner(site_map, 0.2), 8))
    np.testing.assert_allclose(np.minimum(anchors, (20, 10) - anchors).min(axis=1), 0.2, atol=0.05)
    assert min(np.hypot(*(a - b)) for a, b in combinations(anchors, 2)) > 4


def test_a_map_without_walls_gets_anchors_at_its_edge():
    assert map_of().contains(spread_anchors(RoutePlanner(map_of(), 0.2), 3)).all()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"anchors": [(40, 1)]}, r"anchors: \(40, 1\) lies outside the map, which has x from -0.5 to 30.5"),
        ({"docks": [(3, 3), (5, 9)]}, r"docks: .*\(5, 9\).*unexplored"),
        ({"docks": [(25, 12)], "goals": [(10, 9)], "robot_radius": 0.5}, "goals: .*wide enough"),
        ({"robot_radius": 6.0}, "office: the map has no room"),
        ({"floor": "missing.yaml"}, "missing.yaml: cannot be read"),
        ({"floor": None, "anchors": 4}, "anchors has no effect without floor"),
        ({"anchors": -1}, "anchors must be 0 or more"),
        ({"anchors": [(1, 2, 3)]}, "`anchors` must be"),
        ({"docks": [(3, 3)] * 3}, "one for each robot"),
        ({"route": "shift"}, "route cannot be combined with floor"),
        ({"beacons": 3}, "has anchors instead"),
    ],
)
def test_what_cannot_be_simulated_is_explained(changes, message):
    with pytest.raises(DgorlError, match=message):
        simulate(replace(OFFICE, **changes))
