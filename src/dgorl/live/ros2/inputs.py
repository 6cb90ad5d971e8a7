"""Subscribe to a robot's sensor topics, and pass their measurements to its agent as JSON lines."""

import logging
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from math import dist, inf
from statistics import median

from dgorl.errors import DgorlError, LogError
from dgorl.findings import Code
from dgorl.live.agent.json_logs import log_faults
from dgorl.live.agent.sensor_lines import FirstPose, line_of
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage, decode
from dgorl.live.ros2.lifts import LiveLifts
from dgorl.live.ros2.live_map import TRANSFORMS, expected_topics, is_own_topic, likely_odometry_type
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.odometry import LiveOdometry
from dgorl.live.ros2.odometry_frames import OdometryHistory, Travel
from dgorl.live.ros2.sensors import DELAY_SAMPLES, TopicSensor
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.logs.bags.antennas import antenna_in
from dgorl.logs.bags.initial_poses import InitialPoseReader
from dgorl.logs.bags.lift_messages import flag_reader
from dgorl.logs.bags.mapping import MAP_FRAME, BagMap
from dgorl.logs.bags.message_types import NAV_SAT_FIX, WHEEL_DROPS
from dgorl.logs.bags.tf_fixes import TfFixReader
from dgorl.logs.bags.transforms import TransformTree
from dgorl.se2 import Array
from dgorl.sensing.faults import FaultKind, SensorFault
from dgorl.sensing.lifts import Sway

MISSING_AFTER_S = 10.0
"""Topics that still have no publisher after this time are reported once."""
LARGEST_ODOMETRY_DELAY_S, LARGEST_DELAY_S = 0.05, 1.0
"""A longer delay between a timestamp and the message's arrival suggests that the driver uses another clock."""
ANTENNA_TOLERANCE_M = 0.05
"""An antenna may be this far from its position in the team file, which is well within the noise of a range."""
POSE_INTERVAL_S = 0.05
"""The reference robot passes its odometry pose to the agent at most this often."""
RARE_POSE_INTERVAL_S = 0.25
"""The other robots need their poses only after a restart, so they pass fewer."""
MOST_REASONS = 50
"""The largest number of distinct reasons for skipped input that are counted per topic.

A limit is needed because a reason can contain an ID from a message.
"""

Handler = Callable[[bytes, int], None]
"""Takes a CDR message and its arrival time in nanoseconds."""

log = logging.getLogger("dgorl.ros2")


@dataclass
class _Subscription:
    """The state of one subscribed topic.

    ``is_published`` is False while no publisher has been seen, so that the type is only a guess from the topic map.
    """

    message_type: str
    is_published: bool = False
    handlers: list[Handler] = field(default_factory=list)
    skipped: Counter[str] = field(default_factory=Counter)


class Inputs:
    """A robot's subscriptions.

    ``send_line`` receives each measurement, possibly from several threads. With ``subscribe_early``, the topics in the
    topic map are subscribed before any publisher is known. This is necessary behind a discovery server, which reveals a
    topic only to the nodes that already use it. A type that was guessed wrongly is corrected when the publisher
    appears.
    """

    def __init__(
        self, settings: BridgeSettings, node: Node, send_line: Callable[[bytes], None], *, subscribe_early: bool
    ) -> None:
        self._settings, self._node, self._send_line = settings, node, send_line
        self._subscribe_early = subscribe_early
        self.on_reset: Callable[[float, float], None] = lambda before, after: None
        """Receives the timestamps in seconds between which the robot's odometry pose was reset."""
        self.pose_set_at = -inf
        """The time in seconds at which an operator's pose last arrived."""
        self.lifts = LiveLifts(settings, send_line)
        self._types = MessageTypes(settings.msgs)
        self._static_transforms = TransformTree(settings.robot)
        self._subscriptions: dict[str, _Subscription] = {}
        self._sensors: dict[str, TopicSensor] = {}
        self._logged_faults: set[FaultKind] = set()
        self._histories: dict[str, OdometryHistory] = {}
        self._pose_sent_at = -inf
        self._reported: Counter[str] = Counter()
        self._report_missing_at: float | None = time.monotonic() + MISSING_AFTER_S
        self._map, self._expected = settings.bag_map, self._expected_topics(settings.bag_map)

    def use_map(self, bag_map: BagMap) -> None:
        """Switch to a new assignment of topics to robots and sensors at the next :meth:`poll`.

        The robot's own odometry, gyro and fixes continue without a gap.
        """
        if bag_map != self._map:
            self._map, self._expected = bag_map, self._expected_topics(bag_map)
            kept = bag_map.robots[self._settings.robot].own_topics
            self._subscriptions = {topic: entry for topic, entry in self._subscriptions.items() if topic in kept}

    def is_needed(self, topic: str) -> bool:
        """Return whether the robot has to subscribe to a topic."""
        return topic in self._expected or is_own_topic(self._map, self._settings.robot, topic)

    def poll(self) -> None:
        """Subscribe to new topics and log problems. Call this regularly, always from the same thread."""
        topics = {*self._expected, *filter(self.is_needed, self._node.topic_names())}
        pending = {t for t in topics if t not in self._subscriptions or not self._subscriptions[t].is_published}
        published = self._node.published_types(pending)
        for topic in sorted(pending):
            subscription = self._subscriptions.get(topic)
            if topic in published:
                log.info("found a topic", extra={"fields": {"topic": topic, "type": published[topic]}})
                if subscription is None or subscription.message_type != published[topic] or not subscription.handlers:
                    subscription = self._subscribe(topic, published[topic], logging.ERROR)
                subscription.is_published = True
            elif subscription is None and topic == self._operator_topic:  # Its publisher may send only once.
                self._subscribe(topic, self._expected[topic], logging.ERROR)
            elif subscription is None and self._subscribe_early and topic in self._expected:
                self._subscribe(topic, self._expected[topic], logging.DEBUG)
        self.lifts.add_sway(Sway.NONE)
        self._report_skipped()
        log_faults(log, self.faults(), self._logged_faults)
        if self._report_missing_at is not None and time.monotonic() > self._report_missing_at:
            self._report_missing_at = None
            self._report_missing()

    def skipped(self) -> Counter[str]:
        """Return the number of skipped messages and values by reason."""
        return sum((entry.skipped.copy() for entry in list(self._subscriptions.values())), Counter())

    def faults(self) -> list[SensorFault]:
        """Return the faults of the robot's odometry, its late topics, and the antennas that TF places elsewhere."""
        robot, sensors = self._settings.robot, list(self._sensors.values())
        faults = [*(fault for sensor in sensors for fault in sensor.faults), *self._team_transform_faults()]
        faults += (
            fault
            for sensor in sensors
            if sensor.odometry_frames
            for fault in self._prefix_faults(*sensor.odometry_frames)
        )
        frames = {frame: since for sensor in sensors for frame, since in list(sensor.antenna_frames.items())}
        for frame, since in sorted(frames.items()):
            place = antenna_in(self._static_transforms, frame)
            if place and all(dist(place, known) > ANTENNA_TOLERANCE_M for known in self._settings.antennas):
                symptom, action = f"is at {list(place)} m according to TF ({frame})", "the team file's position is used"
                advice = f"add `antennas: {{{robot}: {list(place)}}}` to the team file of all robots"
                faults.append(SensorFault(robot, "antenna", since, symptom, action, advice, Code.ANTENNA_DIFFERS))
        return faults

    @property
    def has_other_localizer(self) -> bool:
        """Whether the source of the robot's fixes publishes the transform to ``odom``, which can have one parent."""
        # A subscription can outlive its entry in the topic map, and must never get the node's own transform.
        if any(isinstance(sensor.fixes, TfFixReader) for sensor in list(self._sensors.values())):
            return True
        source = self._map.robots[self._settings.robot].fix
        if source is None:
            return False
        if source.owns_tf is not None:
            return source.owns_tf
        subscription = self._subscriptions.get(source.topic)
        return subscription is None or subscription.message_type != NAV_SAT_FIX

    def odometry_pose(self, robot: str, stamp: float) -> Array | None:
        """Return a robot's pose in its ``odom`` frame at a time in seconds. It is known only if TF is published."""
        history = self._histories.get(robot)
        return None if history is None else history.pose_at(stamp)

    @property
    def own_z(self) -> float | None:
        """The newest z of this robot's odometry in meters, or None if it has no poses."""
        return next((each.odometry.heights.z for each in list(self._sensors.values()) if each.odometry), None)

    def odometry_height(self, robot: str, stamp: float) -> float:
        """Return the z in meters that belongs to :meth:`odometry_pose`, or 0 if it is unknown."""
        history = self._histories.get(robot)
        return 0.0 if history is None else history.height_at(stamp)

    @property
    def odometry_since(self) -> float:
        """The time in seconds at which the agent got its first odometry from this node, or infinity before that."""
        return min((each.odometry.since for each in list(self._sensors.values()) if each.odometry), default=inf)

    def own_travel(self, since: float) -> Travel | None:
        """Return how this robot has moved in its ``odom`` frame since a time in seconds, or None without odometry."""
        history = self._histories.get(self._settings.robot)
        return None if history is None else history.travel_since(since)

    @property
    def _operator_topic(self) -> str | None:
        source = self._map.robots[self._settings.robot].initial_pose
        return None if source is None else source.topic

    def _prefix_faults(self, since: float, frame: str, child_frame: str) -> Iterator[SensorFault]:
        """Yield a fault for each frame that the odometry names, and that the node publishes with a prefix."""
        settings, robot = self._settings, self._settings.robot
        used = [("body frame", child_frame.lstrip("/"), settings.frames.base_of(robot), "--base-frame")]
        if settings.tf and not settings.team_tf:  # The transform from the team frame has its own check.
            used.append(("odometry frame", frame.lstrip("/"), settings.frames.odom_of(robot), "--odom-frame"))
        for sensor, name, published, option in used:
            if name and published.endswith(f"/{name}"):
                action = f"the outputs name it {published}, which other nodes may not find in TF"
                advice = f"pass {option} {name}, unless TF has the name {published} too"
                yield SensorFault(robot, sensor, since, f"is named {name}", action, advice, Code.FRAME_MISMATCH)

    def _team_transform_faults(self) -> Iterator[SensorFault]:
        """Yield what in the robot's odometry keeps the transform from the team frame out of its TF tree."""
        robot, history = self._settings.robot, self._histories.get(self._settings.robot)
        if not self._settings.team_tf or history is None or history.since is None:
            return
        if history.frame is None:
            advice = "use an odometry topic with poses, or leave out --team-tf"
            symptom = "is unknown"
            action = "no transform is published"
            yield SensorFault(robot, "odometry frame", history.since, symptom, action, advice, Code.FRAME_MISMATCH)
        elif history.frame not in ("", odom := self._settings.frames.odom_of(robot)):
            symptom, action = f"is named {history.frame}", f"the transform from the team frame leads to {odom}"
            advice = f"if TF has that name too, pass --odom-frame {history.frame}, and check --base-frame"
            yield SensorFault(robot, "odometry frame", history.since, symptom, action, advice, Code.FRAME_MISMATCH)

    def _expected_topics(self, bag_map: BagMap) -> dict[str, str]:
        settings, topics = self._settings, expected_topics(bag_map, self._settings.robot)
        topics[settings.static_tf_topic] = TRANSFORMS
        if settings.tf:
            sources = (entry.odometry for entry in bag_map.robots.values())
            topics = {source.topic: likely_odometry_type(source) for source in sources if source} | topics
        return topics

    def _subscribe(self, topic: str, message_type: str, failure_level: int) -> _Subscription:
        subscription = self._subscriptions[topic] = _Subscription(message_type)
        try:
            subscription.handlers = self._handlers(topic, message_type, subscription.skipped)
            is_latched = topic == self._settings.static_tf_topic
            if topic in self._sensors and self._map.stamps != "log":  # An old fix must not get its arrival time.
                is_latched = self._sensors[topic].reader.is_latched
            receive = partial(self._receive, topic, subscription)
            is_sent_once = topic == self._operator_topic or message_type in WHEEL_DROPS
            self._node.subscribe(topic, message_type, receive, is_latched, reliable=is_sent_once)
        except (DgorlError, RuntimeError) as error:
            subscription.handlers = []
            fields = {"topic": topic, "why": str(error)}
            log.log(failure_level, "cannot subscribe to a topic", extra={"fields": fields, "kind": topic})
        return subscription

    def _handlers(self, topic: str, message_type: str, skipped: Counter[str]) -> list[Handler]:
        layouts = self._types.layouts(message_type, self._node.definitions(message_type))
        if not layouts:
            raise DgorlError(
                f"the definition of {message_type} is unknown. "
                "Source the workspace that defines it, or give its .msg files with --msgs DIR."
            )
        if topic == self._settings.static_tf_topic:
            return [lambda raw, _: self._static_transforms.add(decode(layouts[0], message_type, raw))]
        robot, handlers = self._settings.robot, list[Handler]()
        if topic == self._operator_topic:
            frame = self._settings.frames.team if self._settings.team_tf else MAP_FRAME
            reader = InitialPoseReader(self._map, robot, message_type, skipped, frame)
            return [lambda raw, arrival_ns: self._set_pose(reader, decode(layouts[0], message_type, raw), arrival_ns)]
        if (lift := self._map.robots[robot].lift) and lift.topic == topic:
            read_flag = flag_reader(self._map, robot, layouts[0].fielddefs, message_type)
            handlers.append(lambda raw, _: self.lifts.set_flag(read_flag(decode(layouts[0], message_type, raw))))
        if is_own_topic(self._map, robot, topic):
            flight = self.lifts.flight if self._settings.detects_lifts else None
            mountings = self._static_transforms
            has_heights = self._settings.has_odometry_heights
            sensor = TopicSensor(
                robot,
                self._map,
                topic,
                message_type,
                layouts,
                skipped,
                mountings,
                flight,
                has_odometry_heights=has_heights,
            )
            self._sensors[topic] = sensor
            handlers.append(lambda raw, arrival_ns: self._forward(topic, sensor, raw, arrival_ns))
        settings = self._settings
        for name, entry in self._map.robots.items():
            is_needed = settings.tf or (name == robot and settings.team_tf)
            if is_needed and entry.odometry and entry.odometry.topic == topic and entry.odometry.v is None:
                tree = self._static_transforms if name == robot else TransformTree(name)
                self._histories[name] = OdometryHistory(self._map, name, topic, message_type, layouts, tree)
                handlers.append(partial(self._add_pose, name))
        return handlers

    def _set_pose(self, reader: InitialPoseReader, message: object, arrival_ns: int) -> None:
        if (pose := reader.read(message, arrival_ns)) is not None:
            log.info("an operator has set the pose", extra={"fields": {"x": pose.x, "y": pose.y, "theta": pose.theta}})
            self.pose_set_at = arrival_ns * 1e-9
            self._send_line(line_of(pose))

    def _add_pose(self, robot: str, raw: bytes, arrival_ns: int) -> None:
        settings = self._settings
        reset = self._histories[robot].add(raw, arrival_ns, settings.motion)
        if robot == settings.robot and reset is not None:
            self.on_reset(*reset)

    def _send_odometry_pose(self, odometry: LiveOdometry) -> None:
        """Pass the robot's newest pose in ``odom`` to the agent, for the team frame and to bridge a restart."""
        interval = POSE_INTERVAL_S if self._settings.is_reference else RARE_POSE_INTERVAL_S
        if (pose := odometry.pose_after(self._pose_sent_at, interval)) is None:
            return
        if self._pose_sent_at == -inf:
            pose = FirstPose(pose.robot, pose.stamp, pose.x, pose.y, pose.theta)
        self._pose_sent_at = pose.stamp
        self._send_line(line_of(pose))

    def _receive(self, topic: str, subscription: _Subscription, raw: bytes) -> None:
        """Handle one message. Its content must never end the thread that delivers messages."""
        skipped, arrival_ns = subscription.skipped, round(self._settings.now() * 1e9)
        for handler in subscription.handlers:
            try:
                handler(raw, arrival_ns)
            except UndecodableMessage as error:
                skipped[f"undecodable message on {topic}"] += 1
                log.debug("cannot decode a message", extra={"fields": {"topic": topic, "why": str(error)}})
                break
            except LogError as error:
                subscription.handlers = [other for other in subscription.handlers if other is not handler]
                fields = {"topic": topic, "why": str(error)}
                log.error(
                    "a topic is ignored because it does not fit the topic map", extra={"fields": fields, "kind": topic}
                )
            except Exception:
                skipped[f"message on {topic} that caused an internal error"] += 1
                log.exception("a message caused an internal error; please report it", extra={"kind": topic})
        if len(skipped) > MOST_REASONS:
            total = skipped.total()
            skipped.clear()
            skipped[f"various problems on {topic}"] = total

    def _forward(self, topic: str, sensor: TopicSensor, raw: bytes, arrival_ns: int) -> None:
        source = self._map.robots[self._settings.robot].odometry
        if source is not None and (odometry := self._sensors.get(source.topic)) and odometry is not sensor:
            sensor.reader.odometry_shift_ns = odometry.reader.clock.shift_ns
        known_others, known_delays = len(sensor.other_robots), len(sensor.reader.delays)
        lines = list(sensor.lines(raw, arrival_ns))
        self.lifts.add_sway(sensor.sway)
        if sensor.odometry is not None:
            self._send_odometry_pose(sensor.odometry)
        for line in lines:
            self._send_line(line)
        if len(sensor.other_robots) > known_others:
            fields = {"topic": topic, "robots": sorted(sensor.other_robots)}
            log.info("measurements of other robots are left to their own agents", extra={"fields": fields})
        if known_delays < len(sensor.reader.delays) == DELAY_SAMPLES:
            self._check_delay(topic, median(sensor.reader.delays))

    def _check_delay(self, topic: str, delay_s: float) -> None:
        source = self._map.robots[self._settings.robot].odometry
        largest = LARGEST_ODOMETRY_DELAY_S if source and source.topic == topic else LARGEST_DELAY_S
        if abs(delay_s) > largest + self._settings.resolution():
            log.warning(
                "timestamps differ from arrival times, and are shifted only if steadily by more than 2 s; "
                "if the driver uses another clock, set `stamps: log` in the topic map",
                extra={"fields": {"topic": topic, "arrives_after_s": round(delay_s, 3)}, "kind": topic},
            )

    def _report_skipped(self) -> None:
        skipped = self.skipped()
        for reason in skipped - self._reported:
            log.warning("input was skipped", extra={"fields": {"why": reason}, "kind": reason})
        self._reported = skipped

    def _report_missing(self) -> None:
        published = [topic for topic, entry in self._subscriptions.items() if entry.is_published]
        own = self._map.robots[self._settings.robot]
        missing = [topic for topic in own.own_topics if topic not in published]
        silent = (rule.topic for rule in self._map.readings if not rule.topics(published))
        missing += [topic for topic in silent if "{" in topic or self.is_needed(topic)]
        if missing:
            log.warning(
                "topics in the topic map have no publisher yet; check their names and ROS_DOMAIN_ID",
                extra={"fields": {"topics": missing}},
            )
