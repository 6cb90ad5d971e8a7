"""Builds bags of three robots with exact odometry and ranges, in the message formats of real drivers."""

from collections.abc import Callable, Iterable, Mapping
from functools import cache
from math import cos, sin
from pathlib import Path
from typing import Any

import numpy as np
from rosbags.typesys.store import Typestore
from scipy.spatial.transform import Rotation

from dgorl import se2
from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Range
from tests.support.bags.recorder import Format, Recorded, message, store, write_bag

START, PERIOD, COUNT = 1_700_000_000_000_000_000, 100_000_000, 61
ROBOTS = ("ugv1", "ugv2", "ugv3")
SPEED, TURN_RATE = 0.6, 0.5
UWB, NODE = "uwb_msgs/msg/RangeStamped", "nlink_parser/msg/LinktrackNode2"
NOOPLOOP, PX4 = "nlink_parser/msg/LinktrackNodeframe3", "px4_msgs/msg/VehicleOdometry"
DEFINITIONS = {
    UWB: "std_msgs/Header header\nfloat32 range\nuint8 from_id\nuint8 to_id\nfloat32 covariance",
    NODE: "uint8 role\nuint8 id\nfloat32 dis",
    NOOPLOOP: "uint8 role\nuint8 id\nLinktrackNode2[] nodes",
    PX4: "uint64 timestamp\nfloat32[3] position\nfloat32[4] q\nuint8 reset_counter",
}
Values = Mapping[str, Any]


@cache
def types() -> Typestore:
    return store(2, DEFINITIONS)


def stamp(k: int) -> int:
    """Return the timestamp of step ``k``, in nanoseconds."""
    return START + k * PERIOD


def pose(k: float) -> tuple[float, float, float]:
    """Return the pose at step ``k``. Every robot drives the same left-hand circle in its own odometry frame."""
    yaw = TURN_RATE * k * PERIOD * 1e-9
    return SPEED / TURN_RATE * sin(yaw), SPEED / TURN_RATE * (1 - cos(yaw)), yaw


def spatial(planar: Iterable[float], world: Any = None, body: Any = None, names: str = "pose.pose") -> dict[str, float]:
    """Return the fields of a pose. The columns of ``world`` and ``body`` are those frames' axes in REP 103 axes."""
    x, y, yaw = planar
    world, body = (np.eye(3) if axes is None else np.array(axes, dtype=float) for axes in (world, body))
    rotation = Rotation.from_matrix(world.T @ Rotation.from_euler("z", yaw).as_matrix() @ body)
    position, orientation = ("translation", "rotation") if names == "transform" else ("position", "orientation")
    values = dict(zip((f"{names}.{position}.{axis}" for axis in "xyz"), world.T @ [x, y, 0.0], strict=True))
    return values | dict(zip((f"{names}.{orientation}.{axis}" for axis in "xyzw"), rotation.as_quat(), strict=True))


def record(topic: str, kind: str, k: int, values: Values) -> Recorded:
    """Return a message that is stamped and recorded at step ``k``."""
    return Recorded(topic, stamp(k), message(types(), kind, {"header.stamp": stamp(k), **values}))


def odometry(
    robots: Iterable[str] = ROBOTS,
    values: Callable[[int], Values | None] = lambda k: spatial(pose(k)),
    topic: str = "/{robot}/odom",
    frames: tuple[str, str] = ("odom", "base_link"),
) -> list[Recorded]:
    """Return odometry messages. Steps for which ``values`` returns None have no message."""
    result, steps = [], {k: fields for k in range(COUNT) if (fields := values(k)) is not None}
    for robot in robots:
        name, frame, child = (text.format(robot=robot) for text in (topic, *frames))
        names = {"header.frame_id": frame, "child_frame_id": child}
        result += [record(name, "nav_msgs/msg/Odometry", k, {**names, **fields}) for k, fields in steps.items()]
    return result


def transform(topic: str, k: int, frame: str, child: str, values: Values) -> Recorded:
    """Return a TF message with one transform from ``frame`` to ``child`` at step ``k``."""
    names = {"header.frame_id": frame, "child_frame_id": child}
    link = record("", "geometry_msgs/msg/TransformStamped", k, {**names, **values}).message
    return Recorded(topic, stamp(k), message(types(), "tf2_msgs/msg/TFMessage", {"transforms": [link]}))


def ranges(robots: Iterable[str] = ROBOTS, topic: str = "/{robot}/uwb") -> list[Recorded]:
    """Return ranges from each robot to the next one."""
    return [
        record(topic.format(robot=robot), UWB, k, {"range": 3 + k / 64, "from_id": tag, "to_id": tag % 3 + 1})
        for robot, tag in ((robot, int(robot[-1])) for robot in robots)
        for k in range(COUNT)
    ]


def write(path: Path, messages: Iterable[Recorded], bag_format: Format = "mcap") -> Path:
    return write_bag(path, types(), sorted(messages, key=lambda one: one.log), bag_format)


def read(folder: Path, messages: Iterable[Recorded], bag_map: str | None = None) -> Log:
    """Write messages as a new bag in a folder, and read it with an inferred or a given map."""
    path = write(folder / f"bag{len(list(folder.iterdir()))}", messages)
    if bag_map is None:
        return formats.read(path)
    (folder / "map.yaml").write_text(bag_map)
    return formats.read(path, bag=BagOptions(map=folder / "map.yaml"))


def steps(log: Log, robot: str) -> list[Displacement]:
    """Return the odometry increments of one robot in a log."""
    return [m for m in log.measurements if isinstance(m, Displacement) and m.robot == robot]


def assert_true_steps(log: Log, robot: str = "ugv1", count: int = COUNT - 1) -> None:
    """Assert that a robot has ``count`` steps, and that each is the true motion of one period."""
    result = [(m.end - m.start, m.dx, m.dy, m.dtheta) for m in steps(log, robot)]
    np.testing.assert_allclose(result, [(PERIOD * 1e-9, *se2.between(pose(0), pose(1)))] * count, atol=1e-4)


def assert_whole_team(log: Log, start: float = START * 1e-9) -> None:
    """Assert that a log holds all odometry and ranges exactly once, on a clock that begins at ``start``."""
    assert log.robots == ROBOTS
    for robot, peer in zip(ROBOTS, (*ROBOTS[1:], ROBOTS[0]), strict=True):
        assert_true_steps(log, robot)
        measured = [m for m in log.measurements if isinstance(m, Range) and m.robot == robot]
        assert [(m.peer, m.range) for m in measured] == [(peer, 3 + k / 64) for k in range(COUNT)]
        np.testing.assert_allclose([measured[0].stamp - start, steps(log, robot)[0].start - start], 0.0, atol=0.02)
