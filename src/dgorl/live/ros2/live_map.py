"""Adapt a topic map to a live robot, and find the topics that the robot has to subscribe to.

A topic map assigns ROS topics to robots and sensors. It has the same format as for bags.
"""

import logging
import re
from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path

from dgorl.errors import ConfigurationError, LogError
from dgorl.io.text import nearest, quoted
from dgorl.logs.bags.initial_poses import INITIAL_POSE
from dgorl.logs.bags.map_file import read_map
from dgorl.logs.bags.mapping import HEIGHTS, SECTIONS, BagMap, InitialPoseSource, MeasurementRule, PoseSource, Robot
from dgorl.logs.bags.message_types import BOOL, FIXES, KIDNAP_STATUS, WHEEL_DROPS
from dgorl.logs.bags.readings import RadioNames
from dgorl.measurements import WORLD

ABSOLUTE_NAME = re.compile(r"(/[A-Za-z_]\w*)+", re.ASCII)

MOST_EXPECTED_TOPICS = 1000

INITIAL_POSE_TOPIC = "initialpose"
IMU = "sensor_msgs/msg/Imu"
TRANSFORMS = "tf2_msgs/msg/TFMessage"
FLAG_TOPICS = {"kidnap_status": KIDNAP_STATUS, "wheel_drop": WHEEL_DROPS[0]}
"""The likely type of a lift flag, by the last part of its topic's name."""

log = logging.getLogger("dgorl.ros2")


def check_namespace(namespace: str) -> None:
    """Raise ConfigurationError unless the text is a valid ROS 2 namespace."""
    if namespace != "/" and not ABSOLUTE_NAME.fullmatch(namespace):
        raise ConfigurationError(f"{quoted(namespace)} is not a ROS 2 namespace. Use a name such as /fleet/r1.")


def resolve(topic: str, namespace: str) -> str:
    """Return the absolute name of a topic. A name without a leading slash is relative to the namespace."""
    return topic if topic.startswith("/") else f"{namespace.rstrip('/')}/{topic}"


def read_live_map(
    path: Path,
    robot: str,
    team: Collection[str],
    namespace: str,
    beacons: Collection[str] = (),
    tags: Collection[str] = (),
) -> BagMap:
    """Read a topic map, resolve its topics in a namespace, and add the names in ``team`` that it does not list.

    ``team`` includes the ``beacons`` and ``tags``. Other names, such as retired robots, are ignored with a warning.
    Raises LogError if the topic map is invalid, or has no odometry for a ``robot`` that is neither a tag nor the
    gateway.
    """
    check_namespace(namespace)
    bag_map = read_map(path)
    for name in bag_map.robots:
        if name not in team:
            remedy = nearest(name, team) or "; remove it from the topic map if it was retired"
            why = str(bag_map.error(f"robots.{name}", f"is not in the team file{remedy}"))
            log.warning("a robot of the topic map is ignored", extra={"fields": {"why": why}, "kind": why})
    needs_odometry = robot != WORLD and robot not in tags
    if needs_odometry and (robot not in bag_map.robots or bag_map.robots[robot].odometry is None):
        problem = f"the topic map has no odometry topic for {robot}. Add `{robot}: {{odometry: /odom}}` under `robots`."
        raise LogError(path, bag_map.lines.get("robots"), problem)

    def resolved(entry: Robot) -> Robot:
        odometry = entry.odometry and replace(entry.odometry, topic=resolve(entry.odometry.topic, namespace))
        imu = entry.imu and replace(entry.imu, topic=resolve(entry.imu.topic, namespace))
        fix = entry.fix and replace(entry.fix, topic=resolve(entry.fix.topic, namespace))
        initial = entry.initial_pose and replace(entry.initial_pose, topic=resolve(entry.initial_pose.topic, namespace))
        lift = entry.lift and replace(entry.lift, topic=resolve(entry.lift.topic, namespace))
        return replace(entry, odometry=odometry, imu=imu, fix=fix, initial_pose=initial, lift=lift, truth=None)

    robots = {name: replace(resolved(bag_map.robots.get(name, Robot())), is_tag=name in tags) for name in team}
    readings = tuple(replace(rule, topic=resolve(rule.topic, namespace)) for rule in bag_map.readings)
    return replace(bag_map, robots=robots, readings=readings, beacons=dict.fromkeys(beacons))


def with_initial_pose(bag_map: BagMap, robot: str, namespace: str) -> BagMap:
    """Return the topic map in which a robot reads AMCL's topic of initial poses, unless it names another one."""
    entry = bag_map.robots[robot]
    source = entry.initial_pose or InitialPoseSource(resolve(INITIAL_POSE_TOPIC, namespace))
    return replace(bag_map, robots={**bag_map.robots, robot: replace(entry, initial_pose=source)})


def has_height_topic(bag_map: BagMap, robot: str) -> bool:
    """Return whether a rule of the topic map may read a robot's height. The z of its odometry is then not used."""
    rules = (rule for rule in bag_map.readings if rule.section == HEIGHTS)
    return any(_measuring_robot(bag_map, rule, rule.topic.replace("{from}", robot)) in (None, robot) for rule in rules)


def is_own_topic(bag_map: BagMap, robot: str, topic: str) -> bool:
    """Return whether a topic may carry measurements that ``robot`` made itself."""
    if topic in bag_map.robots[robot].own_topics:
        return True
    return any(
        _measuring_robot(bag_map, rule, topic) in (None, robot, *bag_map.passive) for rule in _rules_of(bag_map, topic)
    )


def expected_topics(bag_map: BagMap, robot: str) -> dict[str, str]:
    """Return the robot's own topics that follow from the topic map alone, with the most likely type of each.

    The placeholders ``{from}`` and ``{to}`` are replaced by the robots' names and by the sensor IDs that the topic map
    lists for them.
    """
    ids = {text: name for name, entry in bag_map.robots.items() for text in (name, *entry.tags)}
    # The gateway finds the topics of a large site by discovery, because most pairs are never measured.
    tags = {name for name, entry in bag_map.robots.items() if entry.is_tag}
    topics, senders = {}, {robot} if robot != WORLD else tags if len(tags) * len(ids) <= MOST_EXPECTED_TOPICS else set()
    for rule in bag_map.readings:
        own, other = ("{to}", "{from}") if _measuring_end(rule) else ("{from}", "{to}")
        for own_id in (text for text, name in ids.items() if name in senders):
            others = (text for text, name in ids.items() if name not in (*senders, WORLD) or other not in rule.topic)
            for other_id in others:
                topic = rule.topic.replace(own, own_id).replace(other, other_id)
                if ABSOLUTE_NAME.fullmatch(topic) and is_own_topic(bag_map, robot, topic):
                    topics[topic] = "sensor_msgs/msg/Range" if rule.value == "range" else "std_msgs/msg/Float32"
    entry = bag_map.robots[robot]
    if entry.odometry is not None:
        topics[entry.odometry.topic] = likely_odometry_type(entry.odometry)
    if entry.imu is not None:
        topics[entry.imu.topic] = IMU
    if entry.fix is not None:
        is_tf = entry.fix.looks_like_tf or bool(entry.fix.frame and entry.fix.child_frame)
        topics.setdefault(entry.fix.topic, TRANSFORMS if is_tf else FIXES[0])
    if entry.initial_pose is not None:
        topics[entry.initial_pose.topic] = INITIAL_POSE
    if entry.lift is not None:
        topics.setdefault(entry.lift.topic, FLAG_TOPICS.get(entry.lift.topic.rpartition("/")[2], BOOL))
    return topics


def likely_odometry_type(source: PoseSource) -> str:
    """Return the message type that an odometry topic most likely has."""
    return TRANSFORMS if source.topic.endswith("/tf") else "nav_msgs/msg/Odometry"


def _rules_of(bag_map: BagMap, topic: str) -> list[MeasurementRule]:
    return [rule for rule in bag_map.readings if rule.pattern.fullmatch(topic)]


def _measuring_end(rule: MeasurementRule) -> int:
    """Return which robot of a topic rule takes the measurement: 0 for ``from``, or 1 for ``to``, as with RSSI."""
    return SECTIONS[rule.section].author if rule.section in SECTIONS else 0


def _measuring_robot(bag_map: BagMap, rule: MeasurementRule, topic: str) -> str | None:
    """Return the robot that makes a topic's measurements, or None if only the messages reveal it."""
    match = rule.pattern.fullmatch(topic)
    groups = match.groupdict() if match else {}
    ends = groups.get("of") or rule.of, groups.get("to") or rule.to
    return RadioNames(bag_map, Counter(), topic).robot(ends[_measuring_end(rule)])
