"""Converts the ROS messages of a bag or a live system to measurements between robots, as a topic map directs."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from dgorl.io.text import nearest
from dgorl.logs.bags.bag import Source
from dgorl.logs.bags.fields import FieldError, fields_of
from dgorl.logs.bags.mapping import POSES, BagMap, MeasurementRule
from dgorl.logs.bags.readings import measurement_converter
from dgorl.logs.bags.relative import relative_pose_converter
from dgorl.logs.bags.stamps import seconds
from dgorl.logs.log import attribute_to_robot
from dgorl.measurements import Measurement, Range, Rssi

MessageCallback = Callable[[Any, int], None]
"""A callback that receives a ROS message and its timestamp in nanoseconds."""


@dataclass
class ExtractedData:
    """Collects the measurements that were extracted from ROS messages, and counts what was left out."""

    readings: list[Measurement] = field(default_factory=list)
    skipped: Counter[str] = field(default_factory=Counter)


def measurement_callbacks(bag: Source, bag_map: BagMap, harvest: ExtractedData) -> dict[str, list[MessageCallback]]:
    """Return, for each topic, the callbacks that add its measurements, but no odometry, to ``harvest``."""
    found: dict[str, list[MessageCallback]] = {}
    for rule in bag_map.readings:
        for topic in rule.topics(bag.topics) or [rule.topic]:
            require_topic(bag, bag_map, f"{rule.section}.{rule.topic}", topic)
            found.setdefault(topic, []).append(_measurement_callback(bag, topic, rule, bag_map, harvest))
    return found


def require_topic(bag: Source, bag_map: BagMap, key: str, topic: str) -> None:
    """Raise LogError unless a topic exists and its message type is defined.

    The error points to ``key``, the entry of the topic map file that names the topic.
    """
    if topic not in bag.topics:
        hint = nearest(topic, bag.topics) or "; `dgorl inspect` lists its topics"
        raise bag_map.error(key, f"the bag has no topic {topic}{hint}")
    try:
        fields_of(bag.definitions, bag.topics[topic].type)
    except FieldError as error:
        raise bag_map.error(key, str(error)) from error


def _measurement_callback(
    bag: Source, topic: str, rule: MeasurementRule, bag_map: BagMap, harvest: ExtractedData
) -> MessageCallback:
    taker_of = relative_pose_converter if rule.section == POSES else measurement_converter
    convert = taker_of(bag.definitions, bag.topics[topic].type, topic, rule, bag_map, harvest.skipped)
    readings, passive = harvest.readings, bag_map.passive

    def take(message: Any, stamp: int) -> None:
        for m in convert(message, seconds(stamp)):
            readings.append(attribute_to_robot(m, passive) if isinstance(m, Range | Rssi) else m)

    return take
