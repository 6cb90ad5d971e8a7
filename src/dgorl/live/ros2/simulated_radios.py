"""UWB radios for another simulator: they read the robots' true poses, and publish ranges as drivers do."""

import threading
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from math import atan2, floor, inf
from typing import Any

import numpy as np

from dgorl.configuration import Configuration
from dgorl.errors import LogError
from dgorl.live.ros2 import messages
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage, decode
from dgorl.live.ros2.live_map import ABSOLUTE_NAME, resolve
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import Frames
from dgorl.live.ros2.simulated_team import FARTHEST_RANGE_M, RANGE
from dgorl.logs.bags.fields import FieldError
from dgorl.logs.bags.mapping import BagMap, PoseSource
from dgorl.logs.bags.pose_messages import PoseReader, is_selected, source_reader
from dgorl.simulation.added_radios import LONGEST_GAP_S, equip_team, locate_antenna
from dgorl.simulation.floors.walls import WallKind

KEPT_POSES = 2000
"""These cover two seconds of a simulator that publishes at each step of 1 ms."""
RANGES_EXAMPLE = 'ranges: {"/{from}/uwb/{to}": {value: range}}'


class RadioNode:
    """Publishes ``rate`` ranges per simulated second on each link. Methods raise RuntimeError if the node does.

    The topic map names the robots' ``truth`` and the topics of the ranges, and the settings give the anchors, the
    antennas and the site map. ``now`` dates a pose that has no timestamp. Raises LogError for an unfit topic map.
    """

    def __init__(
        self,
        node: Node,
        bag_map: BagMap,
        configuration: Configuration,
        *,
        rate: float,
        walls: WallKind,
        seed: int,
        now: Callable[[], float],
        anchors_only: bool = False,
    ) -> None:
        self._node = node
        self._bag_map = bag_map
        self._configuration = configuration
        self._rate = rate
        self._now = now
        self.sources = find_truth(bag_map)
        self._radios = equip_team(list(self.sources), configuration, walls, seed, anchors_only=anchors_only)
        anchors = [name for name, at in configuration.beacons.items() if at is not None]
        topics = name_topics(bag_map, list(self.sources), anchors)
        self._topics = {link: topic for link, topic in topics.items() if link[1] in anchors or not anchors_only}
        self._types = MessageTypes()
        self._subscribed: set[str] = set()
        self._lock = threading.Lock()
        self._poses = {name: deque[tuple[float, float, float, float]](maxlen=KEPT_POSES) for name in self.sources}
        self._last_round: int | None = None
        for topic in self._topics.values():
            node.advertise(topic, RANGE)

    def list_silent(self) -> list[str]:
        """Return the robots whose true pose has not arrived, or is outdated."""
        with self._lock:
            return sorted(self.sources.keys() - self._find_current().keys())

    def discover(self) -> None:
        """Subscribe to the true poses that have got a publisher. Raises LogError if their type holds no pose."""
        wanted = {source.topic for source in self.sources.values()}
        for topic, kind in self._node.published_types(wanted - self._subscribed).items():
            layouts = self._types.layouts(kind, self._node.definitions(kind))
            readers = {
                name: self._make_reader(name, layouts, kind)
                for name, source in self.sources.items()
                if source.topic == topic
            }
            self._node.subscribe(topic, kind, partial(self._take, layouts[0], kind, readers), False)
            self._subscribed.add(topic)
        self._node.repair_discovery(wanted.__contains__)

    def publish_due(self) -> int:
        """Publish the ranges up to the time for which all current robots have a pose, and return their number."""
        with self._lock:
            current = self._find_current()
            if not current:
                return 0
            newest = floor(min(current.values()) * self._rate)
            first = newest if self._last_round is None else max(self._last_round + 1, newest - floor(self._rate))
            if first > newest:
                return 0
            self._last_round = newest
            truths = {name: np.array(self._poses[name]) for name in current}
        stamps = np.arange(first, newest + 1) / self._rate
        antennas = np.full((len(stamps), len(self.sources), 3), np.nan)
        for number, name in enumerate(self.sources):
            if name in truths:
                antennas[:, number] = locate_antenna(self._configuration, name, truths[name], stamps)
        ranges = [each for step in zip(stamps.tolist(), antennas, strict=True) for each in self._radios.measure(*step)]
        for each in ranges:
            header = messages.header(each.stamp, Frames().base_of(each.robot))
            message = {"header": header, "range": each.range, "max_range": FARTHEST_RANGE_M}
            self._node.publish(self._topics[each.robot, each.peer], message)
        return len(ranges)

    def _find_current(self) -> dict[str, float]:
        """Return the newest timestamp of each robot that keeps up with the others."""
        newest = {name: poses[-1][0] for name, poses in self._poses.items() if poses}
        latest = max(newest.values(), default=-inf)
        return {name: stamp for name, stamp in newest.items() if latest - stamp <= LONGEST_GAP_S}

    def _make_reader(self, robot: str, layouts: list[Any], kind: str) -> PoseReader:
        key = f"robots.{robot}.truth"
        if not layouts:
            raise self._bag_map.error(key, f"has the unknown type {kind}; source the workspace that defines it")
        try:
            return source_reader(layouts[0].fielddefs, kind, self.sources[robot])
        except FieldError as error:
            raise self._bag_map.error(key, f"does not fit its topic: {error}") from error

    def _take(self, layout: Any, kind: str, readers: Mapping[str, PoseReader], raw: bytes) -> None:
        with suppress(UndecodableMessage):
            message = decode(layout, kind, raw)
            for name, read in readers.items():
                for sample in read(message):
                    if sample.pose is not None and is_selected(self.sources[name], sample):
                        x, y, _, qx, qy, qz, qw = sample.pose
                        yaw = atan2(2 * (qw * qz + qx * qy), qw * qw + qx * qx - qy * qy - qz * qz)
                        self._add_pose(name, (sample.stamp / 1e9 or self._now(), x, y, yaw))

    def _add_pose(self, robot: str, row: tuple[float, float, float, float]) -> None:
        with self._lock:
            poses = self._poses[robot]
            if poses and row[0] < poses[-1][0] - LONGEST_GAP_S:  # The simulation was reset.
                for each in self._poses.values():
                    each.clear()
                self._last_round = None
            if not poses or row[0] > poses[-1][0]:
                poses.append(row)


def find_truth(bag_map: BagMap) -> dict[str, PoseSource]:
    """Return the source of each robot's true pose. Raises LogError if no robot has one."""
    sources = {name: robot.truth for name, robot in bag_map.robots.items() if robot.truth is not None}
    if not sources:
        problem = "no robot has a true pose; add `truth: /r1/ground_truth` to each robot"
        raise LogError(bag_map.path, bag_map.lines.get("robots"), problem)
    for name, source in sources.items():
        if not ABSOLUTE_NAME.fullmatch(source.topic):
            raise bag_map.error(f"robots.{name}.truth", "must be a full topic name, such as /r1/ground_truth")
    return sources


def name_topics(bag_map: BagMap, robots: list[str], anchors: list[str]) -> dict[tuple[str, str], str]:
    """Return the topic of the ranges that each robot measures to each other radio. Raises LogError."""
    for rule in bag_map.readings:
        has_both_ends = "{from}" in rule.topic and "{to}" in rule.topic
        if rule.section == "ranges" and has_both_ends and rule.value == "range" and rule.unit in (None, "m"):
            return dict(_fill_pattern(bag_map, resolve(rule.topic, "/"), robots, anchors))
    problem = f"no entry of `ranges` names a topic of sensor_msgs/Range for each link; add `{RANGES_EXAMPLE}`"
    raise LogError(bag_map.path, bag_map.lines.get("ranges"), problem)


def _fill_pattern(
    bag_map: BagMap, pattern: str, robots: list[str], anchors: list[str]
) -> Iterator[tuple[tuple[str, str], str]]:
    for robot in robots:
        for peer in (each for each in (*robots, *anchors) if each != robot):
            topic = pattern.replace("{from}", robot).replace("{to}", peer)
            if not ABSOLUTE_NAME.fullmatch(topic):
                problem = f"`{topic}` is no valid topic; name robots and anchors with letters, digits and `_`"
                raise LogError(bag_map.path, bag_map.lines.get("ranges"), problem)
            yield (robot, peer), topic
