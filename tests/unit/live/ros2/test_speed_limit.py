"""With a site map, a localizer publishes its margin, and slows or stops Nav2 while that is small."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from dgorl.cli.commands import ros2
from dgorl.errors import ConfigurationError
from dgorl.live.ros2 import messages
from dgorl.live.ros2.decoding import store_of
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.ros2.speed_limit import DEFINITIONS, NO_LIMIT, SPEED_LIMIT
from dgorl.occupancy.files import MAP_FILE, write_map
from tests.support.bags.recorder import message
from tests.support.outputs import own_pose
from tests.support.site_maps import map_of
from tests.unit.live.ros2.test_bridge import FakeNode, live_map
from tests.unit.live.ros2.test_drive_permit import verdict
from tests.unit.live.ros2.test_localizer import Robot, located

DOOR = map_of((6, 0, 6.1, 1.6), (6, 2.4, 6.1, 10))
"""It leaves a gap of 0.2 m on each side of a robot that drives along y = 2."""
UPPER = (0.01, 0.0, 0.0, 0.01, 0.0, 1e-4)


def settings_of(folder: Path, site_map: str | None = MAP_FILE, **changes: Any) -> BridgeSettings:
    write_map(DOOR, folder)
    live_map(folder, {"r1": {"odometry": "/odom"}})
    (folder / "team.yaml").write_text(f"{{team: lab, robots: [r1], insecure: true, site_map: {site_map or 'null'}}}")
    options = ros2.Options(robot="r1", team=folder / "team.yaml", map=folder / "map.yaml")
    return ros2._bridge_settings(replace(options, **{"localizer": True, "robot_radius": 0.2, **changes}))


def stand_at(robot: Robot, x: float) -> None:
    for _ in range(4):
        robot.estimate(**located(x) | {"team_pose": own_pose("world", (x, 2.0, 0.0), UPPER, UPPER, 0)})
        robot.drive(0.5, 0.0)
    robot.estimate(**located(x) | {"team_pose": own_pose("world", (x, 2.0, 0.0), UPPER, UPPER, 0)})


def margin_entry(robot: Robot) -> dict[str, Any]:
    entries = robot.node.published["/dgorl/r1/status"][-1]["status"]
    return next(each for each in entries if each["name"] == "dgorl/r1/localizer/margin")


def test_the_robot_is_slow_in_a_door_and_without_a_pose(tmp_path: Path) -> None:
    robot = Robot(settings_of(tmp_path, max_sigma=0.7, harmless_speed=0.1))
    limits = robot.node.published["/speed_limit"]
    assert (limits[-1]["speed_limit"], limits[-1]["percentage"]) == (0.1, False)
    for x, limit, level in [(3.0, NO_LIMIT, messages.OK), (6.0, 0.1, messages.WARN), (9.0, NO_LIMIT, messages.OK)]:
        stand_at(robot, x)
        assert (limits[-1]["speed_limit"], margin_entry(robot)["level"], verdict(robot)) == (limit, level, "none")


def test_odometry_carries_the_margin_between_estimates(tmp_path: Path) -> None:
    robot = Robot(settings_of(tmp_path, namespace="/a"))
    stand_at(robot, 5.0)
    assert robot.node.published["/a/speed_limit"][-1]["speed_limit"] == NO_LIMIT
    robot.drive(1.6)
    assert robot.node.published["/a/speed_limit"][-1]["speed_limit"] == 0.15


@pytest.mark.parametrize(("response", "reason"), [("stop", "small_margin"), ("ignore", "none")])
def test_the_user_may_ask_for_a_stop_or_only_for_the_margin(tmp_path: Path, response: str, reason: str) -> None:
    robot = Robot(settings_of(tmp_path, max_sigma=0.7, small_margin=response))
    stand_at(robot, 6.0)
    assert robot.node.published["/dgorl/r1/margin"][-1]["data"] == pytest.approx(2.0)
    assert verdict(robot) == reason
    assert not robot.node.published["/speed_limit"]  # Even "no limit" would lift that of somebody else.
    stand_at(robot, 9.0)
    assert verdict(robot) == "none"


def test_a_localizer_slows_the_robot_without_any_option(tmp_path: Path) -> None:
    robot = Robot(settings_of(tmp_path, robot_radius=None))
    stand_at(robot, 6.0)
    assert robot.node.published["/speed_limit"][-1]["speed_limit"] == 0.15


@pytest.mark.parametrize("topic", ["speed_limit", "own_limit"])
@pytest.mark.parametrize(
    ("zone", "in_door"), [((0.3, False), 0.15), ((0.1, False), 0.1), ((50.0, True), 15.0), ((10.0, True), 10.0)]
)
def test_a_speed_zone_outlasts_the_nodes_limit(
    tmp_path: Path, topic: str, zone: tuple[float, bool], in_door: float
) -> None:
    def send(value: float, is_percentage: bool, frame: str = "map") -> None:
        types = store_of(DEFINITIONS)
        sent = message(
            types, SPEED_LIMIT, {"header.frame_id": frame, "percentage": is_percentage, "speed_limit": value}
        )
        robot.node.callbacks["/speed_limit"](bytes(types.serialize_cdr(sent, SPEED_LIMIT)))

    def limit_at(x: float) -> tuple[float, bool]:
        stand_at(robot, x)
        last = robot.node.published[f"/{topic}"][-1]
        send(last["speed_limit"], last["percentage"], last["header"]["frame_id"])  # A node receives its own messages.
        return last["speed_limit"], last["percentage"]

    robot = Robot(settings_of(tmp_path, speed_limit_topic=topic))
    send(*zone)
    assert [limit_at(x) for x in (3.0, 6.0, 9.0)] == [zone, (in_door, zone[1]), zone]
    send(NO_LIMIT, False)
    assert [limit_at(x) for x in (6.0, 9.0)] == [(0.15, False), (NO_LIMIT, False)]


@pytest.mark.parametrize("zone", [0.3, 0.1, NO_LIMIT])
def test_a_restarted_node_lifts_its_own_limit_and_no_other(tmp_path: Path, zone: float) -> None:
    robot, types = Robot(settings_of(tmp_path)), store_of(DEFINITIONS)
    sent = message(types, SPEED_LIMIT, {"header.frame_id": "map", "speed_limit": zone})
    robot.node.callbacks["/speed_limit"](bytes(types.serialize_cdr(sent, SPEED_LIMIT)))
    stand_at(robot, 6.0)
    restarted = Robot(settings_of(tmp_path))
    stand_at(restarted, 9.0)
    limits = [each["speed_limit"] for each in restarted.node.published["/speed_limit"]]
    assert set(limits) == {min(zone or 0.15, 0.15), zone}
    assert limits[-1] == zone


def test_a_node_that_ends_revokes_the_permit(tmp_path: Path) -> None:
    robot = Robot(settings_of(tmp_path))
    stand_at(robot, 3.0)
    robot.outputs.close()
    before, last = (each["header"]["stamp"]["sec"] for each in robot.node.published["/dgorl/r1/drive_permit"][-2:])
    assert before > last == 0


def test_a_node_without_nav2s_messages_says_that_it_slows_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    advertise = FakeNode.advertise

    def refuse(node: FakeNode, topic: str, kind: str, latched: bool = False) -> None:
        if kind == SPEED_LIMIT:
            raise RuntimeError("not installed")
        advertise(node, topic, kind, latched)

    monkeypatch.setattr(FakeNode, "advertise", refuse)
    robot = Robot(settings_of(tmp_path))
    stand_at(robot, 6.0)
    assert "may touch a wall" in margin_entry(robot)["message"]


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"site_map": None, "small_margin": "stop"}, "team.yaml: .*Add `site_map`"),
        ({"localizer": False}, "must come with --localizer"),
        ({"robot_radius": float("nan")}, "--robot-radius must be"),
        ({"harmless_speed": 0.0}, "--small-margin stop"),
        ({"speed_limit_topic": "speed limit"}, "must be a topic name"),
    ],
)
def test_options_that_would_protect_nothing_are_refused(tmp_path: Path, changes: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigurationError, match=message):
        settings_of(tmp_path, **changes)


@pytest.mark.long
def test_the_margin_needs_no_scipy() -> None:
    program = (
        "import sys; sys.modules['scipy'] = None; import numpy as np, dgorl.live.ros2.bridge;"
        "from dgorl.occupancy.margin import Margins, OccupancyMap;"
        "site = OccupancyMap.from_cells(np.zeros((9, 9), np.uint8), 1.0, (0, 0, 0));"
        "assert Margins(site, 0.5).measure(np.array([2.0, 4.0]), np.eye(2)) == 1.5"
    )
    subprocess.run([sys.executable, "-c", program], check=True)
