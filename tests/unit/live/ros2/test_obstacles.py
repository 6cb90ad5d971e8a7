"""Peers become point clouds that mark and clear a costmap as Nav2's obstacle layer does."""

from dataclasses import replace

import numpy as np
import pytest
import yaml

from dgorl import Configuration, PeerEstimate, PeerHypothesis, Status, se2
from dgorl.estimate import NO_DATA_ESTIMATE
from dgorl.guard.peer_list import PeerList
from dgorl.live.ros2 import obstacles
from tests.docs.pages import BLOCK, ROOT
from tests.support.guard_estimates import estimate_of

CELL_M = 0.05


def tracked(x: float, y: float, sigma_x: float, sigma_y: float) -> PeerEstimate:
    return PeerEstimate(np.array([x, y, 0.0]), np.diag([sigma_x**2, sigma_y**2, 0.01]), Status.TRACKED, 1.0, 0.0)


def nearest(points: np.ndarray, x: float, y: float) -> float:
    return float(np.hypot(*(points - [x, y]).T).min())


def test_a_peer_is_widened_by_its_radius_and_its_uncertainty() -> None:
    points = obstacles.obstacle_points([tracked(3.0, -1.0, 0.4, 0.0), NO_DATA_ESTIMATE], 0.3)
    assert np.abs(points - [3.0, -1.0]).max(axis=0) == pytest.approx([0.3 + 2.45 * 0.4, 0.3], abs=0.1)
    assert len(obstacles.obstacle_points([tracked(1.05, 1.05, 0.0, 0.0)], 0.0))
    assert not len(obstacles.obstacle_points([tracked(30.0, 0.0, 0.1, 0.1)], 0.3))


def test_every_hypothesis_is_an_arc_that_leaves_the_robot_free() -> None:
    tangent = np.diag([0.01, 1.0, 0.01])
    modes = [PeerHypothesis(p, np.array([x, 0.0, 0.0]), 9 * np.eye(3), tangent) for p, x in ((0.999, 3), (0.001, -3))]
    peer = replace(tracked(3.0, 0.0, 3.0, 3.0), status=Status.AMBIGUOUS, hypotheses=tuple(modes))
    points = obstacles.obstacle_points([peer], 0.3)
    assert all(nearest(points, 3 * np.cos(a), 3 * np.sin(a)) < 0.1 for a in (0.0, 0.7, np.pi - 0.7, -np.pi + 0.7))
    assert nearest(points, 0.0, 0.0) > 2.3
    assert nearest(points, 0.0, 3.0) > 1.0


@pytest.mark.parametrize("status", [Status.POSITION, Status.UNOBSERVABLE])
@pytest.mark.parametrize("distance", [0.5, 2.0])
def test_a_region_never_covers_the_robot(status: Status, distance: float) -> None:
    peer = replace(tracked(distance, 0.0, 3.0, 3.0), status=status)
    points = obstacles.obstacle_points([peer], 0.3)
    assert nearest(points, 0.0, 0.0) > 0.3
    assert nearest(points, distance, 0.0) < 0.1
    assert points[:, 0].min() > 0.0


def test_a_cloud_that_would_be_too_large_keeps_its_outlines() -> None:
    points = obstacles.obstacle_points(
        [tracked(4 * x, 4 * y, 1.0, 1.0) for x, y in ((1, 0), (0, 1), (-1, 0), (0, -1))], 0.3
    )
    assert len(points) == obstacles.MOST_POINTS == 5000
    assert all(nearest(points, 4 + 2.7 * np.cos(a), 2.7 * np.sin(a)) < 0.15 for a in np.linspace(-1.5, 1.5, 20))


def place(known: PeerList, stamp: float, x: float, peer: PeerEstimate) -> list[PeerEstimate]:
    known.take(estimate_of(stamp, {"r2": peer}), (x, 0.0, 0.0))
    return [each for _, each in obstacles.place_peers(known, {"r2": peer})]


def test_a_silent_peer_keeps_a_bounded_region_at_its_last_place_until_it_returns() -> None:
    known = PeerList(lambda *_: 0.5)

    def points_at(stamp: float, peer: PeerEstimate, x: float = 0.0) -> np.ndarray:
        return obstacles.obstacle_points(place(known, stamp, x, peer), 0.3) + np.array([x, 0.0])

    points_at(10.0, tracked(3.0, 0.0, 0.1, 0.1))
    predicted = replace(tracked(6.0, 0.0, 4.0, 4.0), status=Status.UNOBSERVABLE, age=8.0)
    restarted = replace(NO_DATA_ESTIMATE, status=Status.AMBIGUOUS, age=0.5)
    points_at(17.0, replace(predicted, age=7.0), -500.0)
    for stamp, peer in ((18.0, predicted), (900.0, replace(NO_DATA_ESTIMATE, age=890.0)), (901.0, restarted)):
        assert 1.1 < np.hypot(*(points_at(stamp, peer, 1.0) - [3.0, 0.0]).T).max() < 1.35
    assert nearest(points_at(902.0, tracked(-3.0, 0.0, 0.1, 0.1)), 3.0, 0.0) > 5.0


def test_a_robot_without_odometry_is_not_lost_while_its_ranges_locate_it() -> None:
    known = PeerList(lambda *_: 0.5)
    for k in range(10):
        peer = PeerEstimate(np.array([3.0, k, 0.0]), 0.01 * np.eye(3), Status.POSITION, 1.0, k, measurement_age=0.1)
        assert place(known, 100.0 + k, 0.0, peer) == [peer]


@pytest.mark.parametrize(("pitch_deg", "z"), [(0.5, 0.0), (-30.0, 0.0), (30.0, -3.0)])
def test_the_documented_layer_keeps_the_clouds_of_a_tilted_robot(pitch_deg: float, z: float) -> None:
    """Nav2 filters by height in the costmap's frame, once for each source and once for the layer."""
    blocks = BLOCK.finditer((ROOT / "docs/how-to/own-bringup.md").read_text("utf-8"))
    (layer,) = yaml.safe_load(next(block["body"] for block in blocks if "ObstacleLayer" in block["body"])).values()
    heights = z + obstacles.HEIGHT_M - obstacles.clearing_points()[:, 0] * np.sin(np.radians(pitch_deg))
    for settings in (layer, layer["peers"], layer["ring"]):
        assert settings["min_obstacle_height"] < heights.min() < heights.max() < settings["max_obstacle_height"]
    assert layer["peers"]["expected_update_rate"] > 2 * Configuration().period


@pytest.mark.parametrize("half_width", [1.5, 8.0, 10.0, 15.0, 200.0])
def test_the_ring_clears_every_cell_that_can_have_been_marked(half_width: float) -> None:
    """Like the layer, this traces a Bresenham line from the robot's cell to each point, clipped to the costmap."""
    T_map_robot = np.array([0.013, -0.021, 0.4])
    start = np.floor(T_map_robot[:2] / CELL_M)
    points = se2.transform(T_map_robot, obstacles.clearing_points())
    points *= np.minimum(half_width / np.abs(points).max(axis=1, keepdims=True), 1.0)
    ends = np.floor(points / CELL_M) - start
    lengths = np.abs(ends).max(axis=1)[:, None, None]
    shares = np.minimum(np.arange(200)[:, None] / lengths, 1.0)
    cells = (np.sign(ends)[:, None] * np.floor(np.abs(ends)[:, None] * shares + 0.5)).astype(int)
    is_cleared = np.zeros((401, 401), bool)
    is_cleared[cells[..., 0] + 200, cells[..., 1] + 200] = True
    assert is_cleared[
        np.hypot(*np.mgrid[-200:201, -200:201]) * CELL_M < min(obstacles.REACH_M + 0.5, half_width - 0.1)
    ].all()


@pytest.mark.parametrize("count", [0, 2])
def test_a_cloud_has_the_layout_that_the_layer_reads(count: int) -> None:
    cloud = obstacles.cloud({}, np.ones((count, 2)))
    assert [(each["name"], each["offset"], each["datatype"]) for each in cloud["fields"]] == [
        ("x", 0, 7),
        ("y", 4, 7),
        ("z", 8, 7),
    ]
    assert cloud["row_step"] == cloud["width"] * cloud["point_step"] == len(cloud["data"])
    assert np.frombuffer(cloud["data"], "<f4") == pytest.approx([1.0, 1.0, 0.2] * count)
