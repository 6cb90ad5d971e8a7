"""The messages of common UWB drivers are read without a map, and each range connects the right robots.

The definitions follow the drivers' packages, and include some fields that DGORL does not use.
"""

from collections.abc import Mapping
from math import inf, nan, sqrt
from pathlib import Path
from typing import Any

import pytest

from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.measurements import Range
from tests.support.bags.recorder import Format, Recorded, message, odometry, store, write_bag

START = 1_700_000_000_000_000_000
NODE = "uint8 role\nuint8 id\nfloat32 dis\nfloat32 fpRssi\nfloat32 rxRssi\n"
FRAME3 = "uint8 role\nuint8 id\nuint32 local_time\nfloat32 voltage\nnlink_parser/LinktrackNode2[] nodes\n"
MILUV = (
    "std_msgs/Header header\nfloat32 range\nuint8 from_id\nuint8 to_id\nfloat32 covariance\nuint64 tx1\nfloat32 skew1\n"
)
AAU = (
    "std_msgs/Header header\nfloat64 range_raw\nfloat64 range_corr\nfloat32 {rr}\nuint32 {a}\nuint32 {b}\n"
    "char type_id1\nchar type_id2\nbool los\n"
)
GTEC = "int16 anchorId\nint16 tagId\nint32 range\nint32 seq\nfloat64 errorEstimation\n"
ELIKO = "std_msgs/Header header\neliko_messages/Distances[10] anchor_distances\n"
DISTANCES = "string anchor_sn\nstring tag_sn\nfloat32 distance\n"
MRS = "std_msgs/Header header\nmrs_msgs/RangeWithCovarianceIdentified[] ranges\n"
IDENTIFIED = "uint64 id\nsensor_msgs/Range range\nfloat64 variance\nfloat64 power_a\nfloat64 power_b\n"


def read(
    folder: Path,
    measurements: list[tuple[str, str, Mapping[str, Any]]],
    definitions: Mapping[str, str],
    robots: tuple[str, ...] = ("uav1", "uav2"),
    bag_format: Format = "sqlite3",
) -> Log:
    """Read a bag of moving robots with one measurement (topic, type and values) every 0.1 s."""
    types = store(1 if bag_format == "ros1" else 2, definitions)
    messages = []
    for k in range(30):
        stamp = START + k * 100_000_000
        messages += [Recorded(f"/{robot}/odom", stamp, odometry(types, stamp, 0.1 * k, 0.0, 0.0)) for robot in robots]
    for k, (topic, kind, values) in enumerate(measurements):
        messages.append(Recorded(topic, START + k * 100_000_000 + 5_000_000, message(types, kind, values)))
    return formats.read(write_bag(folder / "bag", types, messages, bag_format))


def ranges(log: Log) -> list[tuple[str, str, float, float | None]]:
    return [(m.robot, m.peer, m.range, m.sigma) for m in log.measurements if isinstance(m, Range)]


@pytest.mark.parametrize("bag_format", ["sqlite3", "ros1"])
def test_nooploop(tmp_path: Path, bag_format: Format) -> None:
    """There is no header, only the sender reveals the IDs, and a node that was not received has distance 0."""
    kinds = {"nlink_parser/msg/LinktrackNode2": NODE, "nlink_parser/msg/LinktrackNodeframe3": FRAME3}
    types = store(1 if bag_format == "ros1" else 2, kinds)

    def node(tag: int, distance: float) -> Any:
        return message(types, "nlink_parser/msg/LinktrackNode2", {"id": tag, "dis": distance})

    frame = "nlink_parser/msg/LinktrackNodeframe3"
    messages = [
        ("/uav1/nodeframe3", frame, {"id": 7, "nodes": [node(4, 2.77), node(9, 5.0)]}),
        ("/uav2/nodeframe3", frame, {"id": 4, "nodes": [node(7, 2.75), node(9, 0.0)]}),
    ]
    log = read(tmp_path, messages, kinds, bag_format=bag_format)
    assert ranges(log) == [("uav1", "uav2", 2.77, None), ("uav2", "uav1", 2.75, None)]
    assert log.skipped == {
        "ID 9, which belongs to no robot, on /uav1/nodeframe3 (list an anchor under `beacons`)": 1,
        "zero range on /uav2/nodeframe3": 1,
    }
    assert any("topics without timestamps: /uav1/nodeframe3, /uav2/nodeframe3" in note for note in log.notes)
    assert [m.stamp for m in log.measurements if isinstance(m, Range)] == [1_700_000_000.005, 1_700_000_000.105]


def test_miluv(tmp_path: Path) -> None:
    """Each robot has two tags whose IDs are unrelated to its name. A variance of 0 means unknown."""
    kind = "uwb_ros/msg/RangeStamped"
    rows = [
        ("ifo001", {"range": 3.5, "from_id": 10, "to_id": 20, "covariance": 0.01}),
        ("ifo001", {"range": 3.6, "from_id": 11, "to_id": 21}),
        ("ifo002", {"range": 3.7, "from_id": 20, "to_id": 11}),
        ("ifo002", {"range": 0.3, "from_id": 21, "to_id": 20}),
    ]
    messages = [(f"/{robot}/uwb/range", kind, {"header.stamp": START + k} | row) for k, (robot, row) in enumerate(rows)]
    log = read(tmp_path, messages, {kind: MILUV}, ("ifo001", "ifo002"))
    one, two = "ifo001", "ifo002"
    assert ranges(log) == [(one, two, 3.5, pytest.approx(0.1)), (one, two, 3.6, None), (two, one, 3.7, None)]
    assert log.skipped == {"measurement between two tags of the same robot on /ifo002/uwb/range": 1}


@pytest.mark.parametrize(("a", "b", "rr"), [("UWB_ID1", "UWB_ID2", "R"), ("uwb_id1", "uwb_id2", "rr")])
def test_aau(tmp_path: Path, a: str, b: str, rr: str) -> None:
    """All robots share one topic, the IDs are their numbers, and ROS 1 and ROS 2 spell the fields differently."""
    kind = "uwb_msgs/msg/TwoWayRangeStamped"
    values = [{a: 1, b: 2, "range_raw": 4.25, rr: 0.04}, {a: 2, b: 1, "range_raw": inf}, {a: 2, b: 1, "range_raw": nan}]
    messages = [("/uwb/ranges", kind, {"header.stamp": START} | value) for value in values]
    log = read(tmp_path, messages, {kind: AAU.format(a=a, b=b, rr=rr)})
    assert ranges(log) == [("uav1", "uav2", 4.25, pytest.approx(sqrt(0.04)))]
    assert sorted(log.skipped.values()) == [1, 1]
    assert any("infinite" in reason for reason in log.skipped)


def test_gtec(tmp_path: Path) -> None:
    """There is no header, and the range is an integer in millimeters."""
    kind = "gtec_msgs/msg/Ranging"
    messages = [("/gtec/toa/ranging", kind, {"anchorId": 2, "tagId": 1, "range": 2345, "errorEstimation": 0.004})]
    assert ranges(read(tmp_path, messages, {kind: GTEC})) == [("uav1", "uav2", 2.345, None)]


def test_eliko(tmp_path: Path) -> None:
    """Most of the ten slots are empty, serial numbers are text, and distances are in centimeters."""
    kinds = {"eliko_messages/msg/Distances": DISTANCES, "eliko_messages/msg/DistancesList": ELIKO}
    types = store(2, kinds)
    full = {"anchor_sn": "0x0009D6", "tag_sn": "0x001155", "distance": 412.0}
    entries = [message(types, "eliko_messages/msg/Distances", full if k == 0 else {}) for k in range(10)]
    values = {"header.stamp": START, "anchor_distances": entries}
    messages = [("/eliko/Distances", "eliko_messages/msg/DistancesList", values)]
    (result,) = ranges(read(tmp_path, messages, kinds))
    assert set(result[:2]) == {"uav1", "uav2"}  # With two robots, the direction does not matter.
    assert result[2:] == (pytest.approx(4.12), None)


def test_mrs(tmp_path: Path) -> None:
    """The message names only the peer. The topic's namespace names the measuring robot."""
    one, array = "mrs_msgs/msg/RangeWithCovarianceIdentified", "mrs_msgs/msg/RangeWithCovarianceArrayStamped"
    kinds = {one: IDENTIFIED, array: MRS}
    item = message(store(2, kinds), one, {"id": 2, "range.range": 6.5, "variance": 0.09})
    messages = [("/uav1/uwb/ranges", array, {"header.stamp": START, "ranges": [item]})]
    assert ranges(read(tmp_path, messages, kinds)) == [("uav1", "uav2", 6.5, pytest.approx(0.3))]


def test_ros_ranges(tmp_path: Path) -> None:
    """The topic names both ends. Infinite values and those outside the sensor's limits are left out."""
    kind, topic = "sensor_msgs/msg/Range", "/uwb/tof/n_1/n_2/distance"
    messages = [
        (topic, kind, {"header.stamp": START, "range": 2.0}),
        (topic, kind, {"header.stamp": START, "range": 3.0, "min_range": 0.5, "max_range": 20.0}),
        (topic, kind, {"header.stamp": START, "range": inf}),
        (topic, kind, {"header.stamp": START, "range": -inf}),
        (topic, kind, {"header.stamp": START, "range": 21.0, "min_range": 0.5, "max_range": 20.0}),
        ("/uav1/sonar", kind, {"header.stamp": START, "range": 0.4}),
    ]
    log = read(tmp_path, messages, {})
    assert ranges(log) == [("uav1", "uav2", 2.0, None), ("uav1", "uav2", 3.0, None)]
    assert sorted(log.skipped.values()) == [1, 2]
