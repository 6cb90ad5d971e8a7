"""What the store does with the measurements of tags. Each of them is either used or counted as rejected."""

from collections.abc import Collection, Iterable, Iterator, Set

import numpy as np

from dgorl import se2
from dgorl.errors import MeasurementError
from dgorl.estimator.store.selection import Order, ScalarMeasurement
from dgorl.measurements import Bearing, Range, RelativePose
from dgorl.se2 import Array
from dgorl.sensing.kinds import relative_position


def explain_unused(
    kind: str, rows: Iterable[ScalarMeasurement], tags: Set[str], beacons: Collection[str]
) -> Iterator[str]:
    """Yield the reason for each measurement of one kind that involves a tag, but cannot locate it."""
    for row in rows:
        if row.a not in tags and row.b not in tags:
            continue
        if kind == "rssi":
            yield "RSSI of a tag, which only ranges and bearings locate"
        elif kind == "bearing" and (row.a in tags or row.a in beacons):
            yield "bearing from a tag or a beacon, which has no heading"
        elif row.a in tags and row.b in tags:
            yield f"{kind} between two tags"


def sight_tag(pose: RelativePose, tags: Set[str], beacons: Collection[str]) -> tuple[Range, Bearing] | str:
    """Return a relative pose that involves a tag as a position, or else the reason why it cannot be used."""
    if pose.prior:
        return "known pose of a tag, which only measurements locate"
    if pose.reference in tags or pose.reference in beacons:
        return "pose from a tag or a beacon, which has no heading"
    (xx, xy, _, yy, _, _), rotation = pose.covariance, se2.rotation(pose.theta)
    (xx, xy), (_, yy) = (rotation @ np.array([[xx, xy], [xy, yy]]) @ rotation.T).tolist()
    try:
        return relative_position(pose.reference, pose.robot, pose.stamp, pose.x, pose.y, (xx, xy, yy))
    except MeasurementError:
        return "pose of a tag that gives no direction"


def find_named_antennas(
    ranges: Iterable[ScalarMeasurement], tags: Set[str], beacons: Collection[str]
) -> Iterator[tuple[str, str, int, Order]]:
    """Yield the robot, the tag, the robot's antenna and the sort key of each range that names that antenna."""
    for row in ranges:
        robot, tag, antenna = (row.a, row.b, row.antenna_a) if row.b in tags else (row.b, row.a, row.antenna_b)
        if antenna and tag in tags and robot not in tags and robot not in beacons:
            yield robot, tag, antenna, row.order


def find_beacon_times(rows: Iterable[Order | ScalarMeasurement], tags: Set[str], beacons: Collection[str]) -> Array:
    """Return the times of the ranges between a tag and a beacon, as spans (N, 2) in seconds."""
    stamps = [t for t, a, b, *_ in rows if (a in tags and b in beacons) or (b in tags and a in beacons)]
    return np.column_stack([stamps, stamps])
