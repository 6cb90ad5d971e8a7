"""The start of MRCLAM 6 gives the same log and estimates as a folder and as a bag of each format."""

import dataclasses
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Bearing, Displacement, Odometry, Range
from dgorl.replay import replay
from tests.support.bags.recorder import Format, Recorded, message, odometry, store, write_bag
from tests.support.recordings import recording

SECONDS = 20.0
SIGHTING = "cameras/msg/Sighting"
DEFINITION = "std_msgs/Header header\nint32 barcode\nfloat64 range\nfloat64 bearing\n"
MAP = """
robots:
""" + "".join(f"  r{k}: {{odometry: /r{k}/odom, tags: [{50 + k}]}}\n" for k in range(1, 6)) + """
ranges:
  /{from}/sightings: {value: range, to: barcode}
bearings:
  /{from}/sightings: {value: bearing, to: barcode}
"""  # fmt: skip


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Log:
    """Return the first seconds of the recording."""
    source, part = recording("mrclam6"), tmp_path_factory.mktemp("mrclam")
    begin = 1248444187.0
    for file in source.iterdir():
        lines = file.read_text().splitlines(keepends=True)
        if file.name.startswith("Robot"):
            lines = [line for line in lines if line.startswith("#") or float(line.split()[0]) < begin + SECONDS]
        (part / file.name).write_text("".join(lines))
    log = formats.read(part)
    measurements = (
        dataclasses.replace(m, start=round(m.start, 6), end=round(m.end, 6)) if isinstance(m, Odometry) else m
        for m in log.measurements
    )  # A long twist is split into parts, whose ends carry the rounding error of Unix time.
    return dataclasses.replace(log, measurements=in_order(measurements))


def bag_messages(log: Log, ros: int) -> Iterator[Recorded]:
    """Yield the messages that the robots would have recorded: odometry poses and camera measurements."""
    types = store(1 if ros == 1 else 2, {SIGHTING: DEFINITION})
    pose = {robot: np.zeros(3) for robot in log.robots}
    ranges: dict[tuple[str, str, float], float] = {}
    started = set()
    for m in log.measurements:
        if isinstance(m, Odometry):
            if m.robot not in started:
                started.add(m.robot)
                yield Recorded(f"/{m.robot}/odom", ns(m.start), odometry(types, ns(m.start), 0.0, 0.0, 0.0))
            dt = m.end - m.start
            pose[m.robot] = se2.compose(pose[m.robot], se2.exp([m.v * dt, 0.0, m.omega * dt]))
            yield Recorded(f"/{m.robot}/odom", ns(m.end), odometry(types, ns(m.end), *pose[m.robot]))
        elif isinstance(m, Range):
            ranges[m.robot, m.peer, m.stamp] = m.range
        elif isinstance(m, Bearing):
            values = {"header.stamp": ns(m.stamp), "barcode": 50 + int(m.target[1:]), "bearing": m.bearing}
            values["range"] = ranges[m.observer, m.target, m.stamp]
            yield Recorded(f"/{m.observer}/sightings", ns(m.stamp), message(types, SIGHTING, values))


def ns(stamp: float) -> int:
    return round(stamp * 1000) * 1_000_000


def bag(log: Log, folder: Path, bag_format: Format, robots: str = MAP) -> Log:
    """Write the log as a bag, and read it back."""
    (folder / "map.yaml").write_text(robots)
    ros = 1 if bag_format == "ros1" else 2
    path = write_bag(folder / bag_format, store(ros, {SIGHTING: DEFINITION}), bag_messages(log, ros), bag_format)
    return formats.read(path, bag=BagOptions(map=folder / "map.yaml"))


@pytest.fixture(scope="module")
def recorded(folder: Log, tmp_path_factory: pytest.TempPathFactory) -> Log:
    return bag(folder, tmp_path_factory.mktemp("bag"), "sqlite3")


@pytest.mark.slow
@pytest.mark.parametrize("bag_format", ["ros1", "mcap", "sqlite3-messages", "sqlite3-file", "mcap-chunks"])
def test_every_bag_format_gives_the_same_log(folder: Log, recorded: Log, tmp_path: Path, bag_format: Format) -> None:
    other = bag(folder, tmp_path, bag_format)
    assert other.measurements == recorded.measurements
    assert other.robots == folder.robots
    assert other.skipped == {}


@pytest.mark.slow
def test_estimates_are_those_of_the_folder(folder: Log, recorded: Log) -> None:
    assert sum(isinstance(m, Displacement) for m in recorded.measurements) > 3000
    recorded = dataclasses.replace(recorded, starts=folder.starts)
    ticks = [replay(log, Configuration(), initial="known") for log in (folder, recorded)]
    compared = 0
    for a, b in zip(*ticks, strict=True):
        for ego in folder.robots:
            for peer, estimate in a.estimates[ego].peers.items():
                other = b.estimates[ego][peer]
                assert other.status == estimate.status
                if estimate.pose is not None:
                    np.testing.assert_allclose(other.pose, estimate.pose, rtol=0, atol=1e-6)
                    compared += 1
    assert compared > 400


def test_twists_can_replace_poses(folder: Log, tmp_path: Path) -> None:
    """MRCLAM's odometry consists of commanded twists, which give exactly the same odometry as the folder."""
    types = store()
    rows = [m for m in folder.measurements if isinstance(m, Odometry) and m.robot == "r1"]
    bag_rows = [
        Recorded("/r1/cmd", ns(m.start), message(types, "geometry_msgs/msg/TwistStamped", twist_of(m))) for m in rows
    ]
    path = write_bag(tmp_path / "bag", types, [bag_rows[0], *bag_rows])  # One message is duplicated.
    (tmp_path / "map.yaml").write_text(
        "robots: {r1: {odometry: {topic: /r1/cmd, v: twist.linear.x, omega: twist.angular.z}}}"
    )
    log = formats.read(path, bag=BagOptions(map=tmp_path / "map.yaml"))
    assert [dataclasses.replace(m, start=round(m.start, 6), end=round(m.end, 6)) for m in log.measurements] == rows[:-1]


def twist_of(m: Odometry) -> dict[str, float]:
    return {"header.stamp": ns(m.start), "twist.linear.x": m.v, "twist.angular.z": m.omega}
