"""A node gives another simulator's robots ranges, from their true poses."""

from math import hypot, pi
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import yaml

from dgorl import Configuration, DgorlError
from dgorl.cli.commands import ros2radios
from dgorl.live.ros2 import messages
from dgorl.live.ros2.simulated_radios import RadioNode
from dgorl.logs.bags.map_file import read_map
from tests.support.bags.recorder import odometry
from tests.support.ros2.fake_node import TYPES, FakeNode
from tests.unit.live.ros2.test_localizer import seconds

TOPICS = {
    "robots": {name: {"odometry": f"/{name}/odom", "truth": f"/{name}/truth"} for name in ("r1", "r2")},
    "ranges": {"/{from}/uwb/{to}": {"value": "range"}},
}
SETTINGS = Configuration(beacons={"a1": (0.0, 0.0, 3.0)}, antennas={"r2": (2.0, 0.0, 0.0)})
ERROR_M = 0.6
"""This is five times the standard deviation of a range."""


def start(folder: Path, kind: str = messages.ODOMETRY, **options: bool) -> tuple[FakeNode, RadioNode]:
    (folder / "topics.yaml").write_text(yaml.safe_dump(TOPICS))
    node = FakeNode({"/r1/truth": kind, "/r2/truth": kind})
    bag_map = read_map(folder / "topics.yaml")
    radios = RadioNode(node, bag_map, SETTINGS, rate=5.0, walls="light", seed=0, now=lambda: 0.0, **options)
    radios.discover()
    return node, radios


def drive(node: FakeNode, radios: RadioNode, begin: float, end: float, robots: Any = ("r1", "r2")) -> None:
    """Move r1 along x at 1 m/s, and let r2 stand with its antenna at (0, 10). Their poses have other timestamps."""
    for stamp in np.arange(begin, end, 0.07).tolist():
        poses = {"r1": (stamp, stamp, 0.0, 0.0), "r2": (stamp + 0.03, 0.0, 8.0, pi / 2)}
        for name in robots:
            node.deliver(f"/{name}/truth", odometry(TYPES, round(poses[name][0] * 1e9), *poses[name][1:]))
        radios.publish_due()


def test_each_link_gets_its_ranges_between_the_antennas_at_the_rate(tmp_path: Path) -> None:
    node, radios = start(tmp_path)
    drive(node, radios, 1.0, 9.1)
    for topics, across in [(["/r1/uwb/a1"], 3.0), (["/r1/uwb/r2", "/r2/uwb/r1"], 10.0)]:
        ranges = sorted((seconds(each), each["range"]) for topic in topics for each in node.published[topic])[-39:]
        stamps, values = np.transpose(ranges)
        np.testing.assert_allclose(stamps, np.arange(1.4, 9.1, 0.2))
        np.testing.assert_allclose(values, np.hypot(stamps, across), atol=ERROR_M)
    assert node.published["/r2/uwb/a1"][-1]["range"] == pytest.approx(hypot(10, 3), abs=ERROR_M)


def test_a_robot_that_falls_silent_stops_only_its_own_ranges(tmp_path: Path) -> None:
    node, radios = start(tmp_path)
    assert radios.list_silent() == ["r1", "r2"]
    drive(node, radios, 1.0, 2.0)
    drive(node, radios, 2.0, 5.0, ["r1"])
    assert radios.list_silent() == ["r2"]
    assert seconds(node.published["/r2/uwb/a1"][-1]) <= 2.05 < 4.5 < seconds(node.published["/r1/uwb/a1"][-1])


def test_ranges_resume_after_a_reset_of_the_simulation(tmp_path: Path) -> None:
    node, radios = start(tmp_path)
    drive(node, radios, 8.0, 9.0)
    drive(node, radios, 0.1, 1.1)
    assert seconds(node.published["/r1/uwb/a1"][-1]) == pytest.approx(1.0)


def test_a_topic_without_poses_is_named(tmp_path: Path) -> None:
    with pytest.raises(DgorlError, match=r"topics\.yaml.*truth.*contains no pose"):
        start(tmp_path, "sensor_msgs/msg/Range")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"robots": {"r1": {"odometry": "/odom"}}}, "no robot has a true pose"),
        ({"robots": {"r9": {"odometry": "/odom", "truth": "/truth"}}}, "is not in the team file"),
        ({"robots": {"r1": {"odometry": "odom", "truth": "truth"}}}, "must be a full topic name"),
        ({"ranges": {"/uwb/{to}": {"from": "r1", "value": "range"}}}, "a topic of sensor_msgs/Range for each link"),
    ],
)
def test_an_unfit_topic_map_is_refused_before_the_node_starts(tmp_path: Path, changes: dict, message: str) -> None:
    (tmp_path / "topics.yaml").write_text(yaml.safe_dump(TOPICS | changes))
    (tmp_path / "team.yaml").write_text("{team: lab, robots: [r1, r2], insecure: true}")
    with pytest.raises(DgorlError, match=message):
        ros2radios.main(ros2radios.Options(tmp_path / "team.yaml", tmp_path / "topics.yaml", domain=-1))


def test_radios_that_measure_only_anchors_have_no_other_topic(tmp_path: Path) -> None:
    node, radios = start(tmp_path, anchors_only=True)
    drive(node, radios, 1.0, 2.0)
    assert node.published.keys() == node.advertised.keys() == {"/r1/uwb/a1", "/r2/uwb/a1"}


def test_such_radios_are_refused_without_anchors_before_the_node_starts(tmp_path: Path) -> None:
    (tmp_path / "team.yaml").write_text("{team: lab, robots: [r1, r2], insecure: true}")
    with pytest.raises(DgorlError, match=r"no range at all.*`beacons` in .*team\.yaml"):
        ros2radios.main(ros2radios.Options(tmp_path / "team.yaml", tmp_path / "map.yaml", domain=-1, anchors_only=True))
