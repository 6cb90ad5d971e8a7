"""The node passes the commands of one topic through the guard."""

import json
from contextlib import closing
from math import nan
from pathlib import Path

import pytest

from dgorl import ConfigurationError
from dgorl.live.ros2 import command_guard
from dgorl.live.ros2.bridge import Bridge
from dgorl.live.ros2.command_guard import CommandGuard
from tests.support.ros2.fake_node import TYPES, FakeNode
from tests.unit.guard.test_guard import estimate_of, tracked
from tests.unit.live.ros2.test_localizer import settings_of


def twist(vx: float, vy: float = 0.0, vz: float = 0.0, omega: float = 0.0) -> object:
    vector = TYPES.types["geometry_msgs/msg/Vector3"]
    return TYPES.types["geometry_msgs/msg/Twist"](vector(vx, vy, vz), vector(0.0, 0.0, omega))


def line(stamp: float, x: float) -> bytes:
    return json.dumps(estimate_of(stamp, {"r2": tracked(x, 0.0)}).to_dict()).encode()


def last(node: FakeNode) -> tuple[float, ...]:
    sent = node.published["/cmd_vel"][-1]
    return *sent["linear"].values(), sent["angular"]["z"]


@pytest.fixture
def guarded(tmp_path: Path) -> tuple[FakeNode, CommandGuard]:
    settings, node = settings_of(tmp_path, guard="wanted"), FakeNode({})
    return node, CommandGuard(settings, settings.guard, node, "/why")


def test_a_command_passes_until_a_peer_is_in_the_way(guarded) -> None:
    node, guard = guarded
    node.deliver("/wanted", twist(0.5, vz=0.2, omega=0.1))
    assert last(node) == (0, 0, 0, 0)
    assert node.published["/why"][-1]["data"].startswith("stale_estimate: ")
    guard.take_update(line(0.0, 9.0))
    guard.check()
    assert last(node) == (0.5, 0, 0.2, 0.1)
    guard.take_prediction(line(0.1, 0.7))
    guard.check()
    assert last(node)[0] < 0.1
    assert node.published["/why"][-1]["data"] == "peer: r2 is 0.70 m away"


def test_a_sideways_command_is_guarded_and_nan_stops(guarded) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 0.7))
    node.deliver("/wanted", twist(0.5, 0.1, omega=0.3))
    assert last(node)[0] < 0.1
    assert last(node)[3] == 0.3
    node.deliver("/wanted", twist(-0.5, vz=nan))
    assert last(node) == (0, 0, 0, 0)


def test_a_command_that_is_not_repeated_ends_with_one_stop(guarded, monkeypatch) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    node.deliver("/wanted", twist(0.5))
    monkeypatch.setattr(command_guard, "COMMAND_TIMEOUT_S", -1.0)
    for _ in range(3):
        guard.check()
    assert [sent["linear"]["x"] for sent in node.published["/cmd_vel"]] == [0.5, 0.0]


def test_the_bridge_offers_the_topics(tmp_path: Path) -> None:
    node = FakeNode({})
    settings = settings_of(tmp_path, guard="wanted", guard_stamped=True, robot_radius=0.3, namespace="/r1")
    with closing(Bridge(settings, node, lambda _: None, subscribe_early=True)):
        assert "/r1/wanted" in node.callbacks
        assert node.advertised["/r1/cmd_vel"] == "geometry_msgs/msg/TwistStamped"
        assert node.advertised["/r1/dgorl/r1/guard"] == "std_msgs/msg/String"


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"guard": "cmd_vel"}, "must be two topics"),
        ({"guard": "wanted", "deceleration": 0.0}, "must be a positive number"),
        ({"deceleration": 2.0}, "must come with --guard"),
    ],
)
def test_options_that_would_guard_nothing_are_refused(tmp_path: Path, options: dict, error: str) -> None:
    with pytest.raises(ConfigurationError, match=error):
        settings_of(tmp_path, **options)
