"""Infers the robots of a bag, with the odometry, gyro and ground truth of each."""

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import combinations
from typing import Any, NamedTuple

from dgorl.logs.bags import message_types as types
from dgorl.logs.bags.bag import Bag, Topic
from dgorl.logs.bags.lift_messages import FLAG_FIELDS
from dgorl.logs.bags.mapping import ImuSource, LiftSource, PoseSource, Robot
from dgorl.logs.bags.naming import (
    UNNAMED,
    robot_in_topic,
    robot_name,
    robot_of_frame,
    robots_by_number,
    robots_of_topics,
)
from dgorl.logs.bags.pose_messages import pose_reader
from dgorl.logs.bags.transforms import is_base_frame, is_odometry_frame

MOTION_TYPES = frozenset(
    {types.ODOMETRY, types.PX4_ODOMETRY, types.PX4_LOCAL_POSITION, types.IMU, *types.TF, *types.POSES, *types.TWISTS}
)
TRUTH = re.compile(r"truth|mocap|motion_capture|vicon|vrpn|optitrack|qualisys|(?:^|[/_])gt(?:$|[/_])", re.IGNORECASE)
"""Words in the names of ground truth topics."""
COMMAND = re.compile(r"goal|target|setpoint|command|cmd|desired|initialpose|reference|teleop|joy", re.IGNORECASE)
"""Words in the names of topics that hold commands instead of measurements."""
FUSED = re.compile(
    r"filtered|fused|ekf|ukf|vins|t265|zed|slam|mavros|fmu|visual|camera|rtabmap|(?<![a-z])(vio|lio|vo)(?![a-z])",
    re.IGNORECASE,
)
"""Words in the names of odometry topics whose heading is already better than a raw gyro's."""
OWN_OUTPUT = re.compile(
    r"/dgorl/[^/]+/(?:(?:team|autopilot)_odometry|maneuver|[^/]+/(?:pose|predicted_pose|velocity))$"
)
"""The topics on which ``dgorl ros2`` publishes poses and twists. They are estimates, and no robot's measurements."""
CAMERA_OR_LIDAR = re.compile(r"cam|zed|oak|t265|realsense|lidar|livox|ouster|gimbal", re.IGNORECASE)


class _Stream(NamedTuple):
    """Identifies the messages of a topic that have the same frames and the same publisher."""

    frame: str
    child_frame: str
    publisher: str


_Sources = dict[str, list[PoseSource]]
"""The candidate sources of odometry or ground truth, by robot name."""


def guess_robots(
    bag: Bag, topics: Sequence[Topic], questions: list[str], passed_over: dict[str, str]
) -> dict[str, Robot]:
    """Return the robots of a bag with their odometry, gyro and ground truth topics, but without radio IDs.

    Ambiguities that the user must settle are added to ``questions``. Topics that look usable but are not chosen are
    added to ``passed_over`` with the reason.
    """

    def named(kinds: Collection[str]) -> list[str]:
        return [t.name for t in topics if t.type in kinds and not COMMAND.search(t.name.rpartition("/")[2])]

    truths = truth_topics(topics)
    poses = [name for name in named(types.POSES) if name not in truths and not COMMAND.search(name)]
    poses = [name for name in poses if "/dgorl/" not in name]  # These topics hold DGORL's own estimates of peers.
    px4 = [t for t in topics if types.is_px4_odometry(t.type, t.name) and not TRUTH.search(t.name)]
    twists = [name for name in named(types.TWISTS) if not TRUTH.search(name) and not COMMAND.search(name)]
    odometry: _Sources = {}
    for candidates, is_surely_odometry in (
        (_by_robot(bag, [name for name in named({types.ODOMETRY}) if name not in truths]), True),
        (_by_robot(bag, [t.name for t in px4 if t.type == types.PX4_ODOMETRY]), True),
        (_by_robot(bag, [t.name for t in px4 if t.type == types.PX4_LOCAL_POSITION]), True),
        (_in_tf(bag, [name for name in named(types.TF) if not name.endswith("static")]), True),
        (_by_robot(bag, poses), False),
        (_by_robot(bag, twists), False),
    ):
        # Robots of one team may use different kinds of sources. Poses and twists may also describe other objects.
        stems = {re.sub(r"\d+", "", name) for name in odometry}
        odometry |= {
            name: sources
            for name, sources in candidates.items()
            if not odometry
            or (
                _is_further_robot(bag, name, sources[0], odometry)
                and (is_surely_odometry or re.sub(r"\d+", "", name) in stems)
            )
        }
    used = {source.topic for sources in odometry.values() for source in sources}
    shared_truth = _by_robot(bag, truths)
    robots = {}
    for name, sources in sorted(odometry.items()):
        _ask_if_ambiguous(name, sources, questions)
        own = [PoseSource(topic) for topic in truths if _is_about(topic, name, odometry)]
        own = own or [source for source in shared_truth.get(name, ()) if source != PoseSource(source.topic)]
        own = own or [PoseSource(topic) for topic in poses if topic not in used and name in topic.split("/")]
        if len(own) > 1:
            passed_over |= {s.topic: f"{name} has several ground truth topics; choose one in a topic map" for s in own}
        imu = _imu(bag, named({types.IMU}), name, odometry)
        if imu is not None and FUSED.search(sources[0].topic.replace(f"/{name}/", "/")):
            imu = None
        robots[name] = Robot(sources[0], own[0] if len(own) == 1 else None, imu=imu, lift=_lift(bag, name, odometry))
    return robots


def truth_topics(topics: Sequence[Topic]) -> list[str]:
    """Return the names of the topics that hold ground truth."""
    poses = (t.name for t in topics if t.type == types.ODOMETRY or t.type in types.POSES)
    return [name for name in poses if TRUTH.search(name) and not COMMAND.search(name.rpartition("/")[2])]


def _is_further_robot(bag: Bag, name: str, source: PoseSource, known: _Sources) -> bool:
    """Return whether a pose topic belongs to a new robot, rather than to a known robot under another name."""
    if name in known or UNNAMED in (name, *known) or robot_in_topic(source.topic, known):
        return False
    streams = [stream for sources in known.values() for stream in _streams(bag, sources[0].topic)]
    return name not in {robot_of_frame(frame) for stream in streams for frame in (stream.frame, stream.child_frame)}


def _ask_if_ambiguous(robot: str, sources: Sequence[PoseSource], questions: list[str]) -> None:
    topics = sorted({source.topic for source in sources})
    if len(topics) > 1:
        questions.append(f"{robot} has several odometry topics ({', '.join(topics)}); choose one")
    elif len(sources) > 1:
        keys = [key for key in ("publisher", "child_frame", "frame") if len({getattr(s, key) for s in sources}) > 1]
        names = ", ".join(str(getattr(source, keys[0])) for source in sources)
        questions.append(f"{topics[0]} has several publishers at once ({names}); choose one with `{keys[0]}`")


def _streams(bag: Bag, topic: str) -> dict[_Stream, list[int]]:
    """Return the recording times of a topic's sampled messages by frames and publisher, the largest group first."""
    read, times = pose_reader(bag.definitions, bag.topics[topic].type), defaultdict(list)
    for message, time, publisher in bag.sample([topic])[topic]:
        for sample in read(message):
            times[_Stream(sample.frame, sample.child_frame, publisher)].append(time)
    return dict(sorted(times.items(), key=lambda item: -len(item[1])))


def _by_robot(bag: Bag, topics: Collection[str]) -> _Sources:
    """Assign pose topics to robots by namespace. A topic that several robots share is split by frame or publisher."""
    found: _Sources = defaultdict(list)
    for topic, robot in robots_of_topics(topics).items():
        streams = _streams(bag, topic)
        are_concurrent = any(a[0] < b[-1] and b[0] < a[-1] for a, b in combinations(streams.values(), 2))
        for key in ("child_frame", "frame", "publisher"):
            values = list(dict.fromkeys(getattr(stream, key) for stream in streams))
            if key != "publisher":
                names = [robot_of_frame(value) for value in values]
            else:
                names = [robot_name(v.split("/")[1]) if v.count("/") > 1 and robot == UNNAMED else "" for v in values]
            if all(names) and len(set(names)) > 1:
                for name, value in zip(names, values, strict=True):
                    found[name].append(replace(PoseSource(topic), **{key: value}))
                break
        else:
            if not are_concurrent:
                found[robot].append(PoseSource(topic))
                continue
            keys = [key for key in _Stream._fields if len({getattr(stream, key) for stream in streams}) > 1]
            for stream in streams:
                selection: dict[str, Any] = {key: getattr(stream, key) or None for key in keys}
                found[robot].append(PoseSource(topic, **selection))
    return found


def _in_tf(bag: Bag, topics: Collection[str]) -> _Sources:
    """Return, by robot, the TF transforms from an odometry frame to that robot's body, as sources of odometry."""
    found: _Sources = defaultdict(list)
    for topic, namespace in robots_of_topics(topics).items():
        links = dict.fromkeys(stream[:2] for stream, times in _streams(bag, topic).items() if len(times) > 1)
        for frame, child in links:
            if is_odometry_frame(frame) and not is_odometry_frame(child):
                is_named = "/" in child or is_base_frame(child) or re.search(r"\d", child)
                name = (robot_of_frame(child) if is_named else "") or robot_of_frame(frame) or namespace
                found[name].append(PoseSource(topic, frame=frame, child_frame=child))
    for name, sources in found.items():
        sources = [source for source in sources if is_base_frame(source.child_frame or "")] or sources
        found[name] = [source for source in sources if name in source.topic.split("/")] or sources
    return found


def _imu(bag: Bag, topics: Collection[str], robot: str, robots: Mapping[str, object]) -> ImuSource | None:
    """Choose a robot's IMU. One on the chassis is preferred to one in a camera, and filtered data to raw data."""
    own = [topic for topic in topics if robot_in_topic(topic, robots) == robot]
    if own:
        return ImuSource(min(own, key=lambda topic: (bool(CAMERA_OR_LIDAR.search(topic)), len(topic), topic)))
    for topic, samples in bag.sample(topics).items():
        for frame in dict.fromkeys(sample.message.header.frame_id for sample in samples):
            if robot_of_frame(frame) == robot:
                return ImuSource(topic, frame=frame)
    return None


def _lift(bag: Bag, robot: str, robots: Collection[str]) -> LiftSource | None:
    """Choose the topic on which a robot's base reports lifts. It may be empty, because a Kobuki sends only changes."""
    flags = (topic for topic in bag.topics.values() if topic.type in FLAG_FIELDS and topic.type in bag.definitions)
    own = (topic for topic in flags if robot_in_topic(topic.name, robots) == robot)
    return next((LiftSource(topic.name, FLAG_FIELDS[topic.type]) for topic in own), None)


def _is_about(topic: str, robot: str, robots: Collection[str]) -> bool:
    """Return whether a topic belongs to ``robot``: it contains the robot's name, or its only number is the robot's."""
    parts = topic.split("/")
    if any(other in parts for other in robots):
        return robot in parts
    numbers = [int(number) for number in re.findall(r"\d+", topic)]
    return len(numbers) == 1 and robots_by_number(robots).get(str(numbers[0])) == robot
