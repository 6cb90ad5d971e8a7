"""Recognizes the range messages of common UWB drivers by their fields, whatever package defines them.

A driver may spell a field differently in ROS 1 and ROS 2 (``UWB_ID1``, ``uwb_id1``), so case and underscores are
ignored.
"""

from dataclasses import replace
from typing import Any

from dgorl.logs.bags.fields import Definitions, FieldError, field, fields_of
from dgorl.logs.bags.mapping import MeasurementRule
from dgorl.logs.bags.message_types import RANGE

DRIVER_RULES = (
    # Nooploop LinktrackNodeframe2 and 3: a node and the nodes that it receives
    MeasurementRule("ranges", "", "nodes[].dis", "id", "nodes[].id", from_role="role", to_role="nodes[].role"),
    MeasurementRule("ranges", "", "nodes[].dis", "id", "nodes[].id"),
    # MILUV RangeStamped
    MeasurementRule("ranges", "", "range", "from_id", "to_id", variance="covariance"),
    # aau-cns TwoWayRangeStamped; its corrected range is 0 until the radios are calibrated
    MeasurementRule("ranges", "", "range_raw", "uwb_id1", "uwb_id2", variance="rr"),
    MeasurementRule("ranges", "", "range_raw", "uwb_id1", "uwb_id2", variance="r"),
    # eliko DistancesList
    MeasurementRule(
        "ranges", "", "anchor_distances[].distance", "anchor_distances[].tag_sn", "anchor_distances[].anchor_sn", "cm"
    ),
    # GTEC Ranging
    MeasurementRule("ranges", "", "range", "tag_id", "anchor_id"),
    # mrs_msgs RangeWithCovarianceArrayStamped: the topic's namespace names the measuring robot
    MeasurementRule("ranges", "", "ranges[].range.range", None, "ranges[].id", variance="ranges[].variance"),
)
"""The rule that reads the range messages of each known UWB driver. The topic is filled in later."""


def rule_for_type(definitions: Definitions, kind: str) -> MeasurementRule | None:
    """Return the rule that reads ranges from a message type, or None if the type is not recognized."""
    if kind == RANGE:
        variance = "variance" if "variance" in fields_of(definitions, kind) else None  # Added after ROS 2 Humble.
        return MeasurementRule("ranges", "", "range", variance=variance, valid={"range": ("min_range", "max_range")})
    for shape in DRIVER_RULES:
        names = ("value", "of", "to", "variance", "from_role", "to_role")
        paths = {name: path for name in names if (path := getattr(shape, name)) is not None}
        spelled: dict[str, Any] = {name: _spelled(definitions, kind, path) for name, path in paths.items()}
        if all(spelled.values()):
            value = field(definitions, kind, spelled["value"])
            # Whole meters would be useless, so an integer range is in millimeters.
            unit = shape.unit or ("mm" if "int" in value.type else None)
            return replace(shape, unit=unit, **spelled)
    return None


def _spelled(definitions: Definitions, kind: str, path: str) -> str | None:
    """Return a field path as the message type spells it, or None if the type has no such field."""
    found: list[str] = []
    for part in path.split("."):
        name, bracket, index = part.partition("[")
        try:
            at = field(definitions, kind, ".".join(found)).type if found else kind
            names = {_plain(known): known for known in fields_of(definitions, at)}
            found.append(f"{names[_plain(name)]}{bracket}{index}")
            field(definitions, kind, ".".join(found))
        except FieldError, KeyError:
            return None
    return ".".join(found)


def _plain(name: str) -> str:
    return name.replace("_", "").lower()
