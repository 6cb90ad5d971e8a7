"""Reads a bag as a log, by applying the user's topic map or an inferred one."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from dgorl.configuration import Configuration, has_surveyed_beacons, load_members
from dgorl.errors import LogError
from dgorl.io import size_limits
from dgorl.logs.bags import message_types
from dgorl.logs.bags.antennas import with_antennas_from_tf, with_configured_antennas
from dgorl.logs.bags.bag import Bag, open_bag
from dgorl.logs.bags.clocks import Clocks, Pairs, RecorderClockError, StreamTimes, align_clocks
from dgorl.logs.bags.guess import guess
from dgorl.logs.bags.harvest import ExtractedData, MessageCallback, measurement_callbacks
from dgorl.logs.bags.map_file import read_map
from dgorl.logs.bags.mapping import Antenna, BagMap, uses
from dgorl.logs.bags.naming import robot_in_topic
from dgorl.logs.bags.options import GUESSED, BagOptions, Watch
from dgorl.logs.bags.robot_fixes import OperatorPoses, RobotFixes
from dgorl.logs.bags.robot_lifts import RobotLifts, apply_lifts
from dgorl.logs.bags.robot_motion import WRITE_A_MAP, Account, RobotMotion, Stream, whole_messages
from dgorl.logs.checks import with_checked_sensors
from dgorl.logs.convert.recorded import is_exported_log, read_exported_log
from dgorl.logs.log import Log, in_order
from dgorl.logs.odometry_heights import choose_heights
from dgorl.logs.truth import first_odometry, split_truth, starts_from
from dgorl.measurements import Height, Measurement
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.lifts import Lift
from dgorl.sensing.screening import screen

_MAY_BE_A_RADIO = re.compile(
    r"uwb|ranging|rssi|linktrack|dwm\d|pozyx|beacon|anchor|decawave|qorvo|nooploop", re.IGNORECASE
)
LISTED_TOPICS = 12
"""The largest number of unused topics that the note to the user lists by name."""


def read_bag(path: Path, options: BagOptions = GUESSED) -> Log:
    """Read a bag file or a folder of bags. The log's notes say what was inferred.

    Raises LogError if the bag is unreadable or ambiguous, or if the topic map does not fit it.
    """
    bag_map = None if options.map is None else read_map(options.map)
    with open_bag(path, options.msgs, options.more) as bag:
        if bag_map is None and is_exported_log(bag):
            return read_exported_log(bag, options.watch)
        account = Account(unread=dict(bag.unread), notes=list(bag.notes))
        members = load_members(options.config)
        beacons = members.get("beacons", {})
        if bag_map is None:
            guessed = guess(bag, members, for_survey=options.for_survey)
            if guessed.open:
                raise LogError(path, None, f"{guessed.open[0]}. {WRITE_A_MAP}")
            bag_map = guessed.map
            account.notes += _inferences(bag, bag_map)
            account.unread |= _unknown_radios(bag, bag_map) | guessed.passed_over
        size_limits.ROBOTS.check(len(bag_map.robots), bag_map.path, "name fewer robots in a topic map")
        if options.config is not None:
            bag_map = with_configured_antennas(bag_map, Configuration(**members))
        return apply_map(bag, replace(bag_map, beacons={**bag_map.beacons, **beacons}), account, options)[0]


def apply_map(bag: Bag, bag_map: BagMap, account: Account, options: BagOptions) -> tuple[Log, BagMap]:
    """Read an open bag. Also return the topic map with all that the whole recording revealed. Raises LogError."""
    used = uses(bag_map, bag.topics)
    wanted = (t for t in bag.topics.values() if t.name in used or t.type in message_types.TF)
    bag.sample(topic.name for topic in wanted if topic.type in bag.definitions)
    robots = {name: RobotMotion(bag, bag_map, name, account) for name in bag_map.robots}
    bag_map = with_antennas_from_tf(bag, bag_map, {name: robot.tree for name, robot in robots.items()}, account.notes)
    harvest = ExtractedData(skipped=account.skipped)
    streams = [stream for robot in robots.values() for stream in robot.streams]
    for topic, takers in measurement_callbacks(bag, bag_map, harvest).items():
        sender = robot_in_topic(topic, bag_map.robots)
        streams.append(Stream(topic, topic, sender, whole_messages(bag, topic), _all_of(takers)))
    fixes = {n: RobotFixes(bag, bag_map, n, r.tree, account) for n, r in robots.items() if bag_map.robots[n].fix}
    followers = [each.stream for each in fixes.values() if each.has_odometry_clock]
    streams += [each.stream for each in fixes.values() if not each.has_odometry_clock]
    clocks = _clocks(bag, bag_map, streams, account)
    for stream in followers:
        clocks.add_latched(
            stream.name, next((s.name for s in streams if s.is_odometry and s.robot == stream.robot), "")
        )
    operators = {n: OperatorPoses(bag, bag_map, n, account) for n in robots if bag_map.robots[n].initial_pose}
    lift_finders = {name: RobotLifts(bag, bag_map, name, account) for name in robots}
    readers: list[OperatorPoses | RobotLifts] = [*operators.values(), *lift_finders.values()]
    by_arrival = [stream for each in readers for stream in each.streams]
    _feed(bag, [*streams, *followers, *by_arrival], clocks, account, options.watch)
    measurements = _with_time_offsets(harvest.readings, bag_map)
    _note_heights(measurements, robots)
    configuration = Configuration(**load_members(options.config))
    lifts: list[Lift] = []
    for name, robot in robots.items():
        has_jitter = any(s.is_odometry and s.name not in clocks.shifts for s in robot.streams)
        own_lifts = lift_finders[name].find(robot, configuration)
        lifts += own_lifts
        odometry, rates = apply_lifts(own_lifts, robot.odometry(has_jitter=has_jitter), robot.yaw_rates(), account)
        measurements += (*odometry, *rates)
        poses = operators[name].poses(odometry) if name in operators else []
        measurements += poses
        if name in fixes:
            measurements += fixes[name].fixes(odometry, configuration, poses)
    measurements += _odometry_heights(bag, measurements, robots, configuration, account)
    first = first_odometry(measurements)
    if not first and not (_has_only_tags(bag_map, options) and measurements):
        raise LogError(bag.path, None, "the bag contains no valid odometry, so the robots' motion is unknown")
    truth, true_heights = split_truth({n: rows for n, robot in robots.items() if (rows := robot.truth()) is not None})
    if unused := [name for name, topic in bag.topics.items() if topic.count and name not in {*used, *account.unread}]:
        account.notes.append(_unused_note(bag, unused))
    ordered = in_order(screen(measurements, account.skipped))
    names = tuple(
        sorted(name for name, robot in bag_map.robots.items() if robot.odometry or name not in bag_map.beacons)
    )
    log = Log(
        bag.path, names, ordered, truth, starts_from(truth, first), _settings(bag_map), dict(account.skipped),
        notes=tuple(dict.fromkeys(account.notes)), unread=account.unread, faults=tuple(account.faults),
        lifts=tuple(lifts), true_heights=true_heights,
    )  # fmt: skip
    assumed = [name for name, robot in robots.items() if robot.gyro is not None and robot.gyro.mounting is None]
    log, scales = with_checked_sensors(log, log.settings(options.config), assumed)
    return log, _with_inferences(bag_map, robots, scales)


def _has_only_tags(bag_map: BagMap, options: BagOptions) -> bool:
    has_anchors = options.for_survey or has_surveyed_beacons({"beacons": bag_map.beacons})
    return bag_map.passive >= bag_map.robots.keys() and has_anchors


def _with_time_offsets(readings: list[Any], bag_map: BagMap) -> list[Any]:
    if offsets := {name: robot.time_offset for name, robot in bag_map.robots.items() if robot.time_offset}:
        return [replace(m, stamp=m.stamp + offsets.get(robots_of(m)[0], 0.0)) for m in readings]
    return readings


def _note_heights(measurements: Iterable[Measurement], robots: Mapping[str, RobotMotion]) -> None:
    for m in measurements:
        if isinstance(m, Height) and m.robot in robots:
            robots[m.robot].flight.add_height(m.z)


def _odometry_heights(
    bag: Bag,
    measurements: Iterable[Measurement],
    robots: Mapping[str, RobotMotion],
    configuration: Configuration,
    account: Account,
) -> list[Height]:
    """Return the heights from the z of the odometry, for the robots that have none among the measurements."""
    measured = {m.robot for m in measurements if isinstance(m, Height)}
    positions = {name: robot.positions for name, robot in robots.items()}
    heights, notes = choose_heights(positions, measured, bag.path, is_used=configuration.heights_from_odometry)
    account.notes += notes
    return heights


def _with_inferences(bag_map: BagMap, robots: Mapping[str, RobotMotion], scales: Mapping[str, float]) -> BagMap:
    """Return the topic map with the axes and forms of the robots' odometry, and the ``scales`` of their gyros."""
    inferred = {}
    for name, entry in bag_map.robots.items():
        imu, scale = entry.imu, scales.get(name, 1.0)
        if imu is not None and scale != 1.0:
            imu = replace(imu, scale=scale * (imu.scale or 1.0)) if scale else None
        inferred[name] = replace(entry, odometry=robots[name].robot.odometry, imu=imu)
    return replace(bag_map, robots=inferred)


def _all_of(takers: Sequence[MessageCallback]) -> MessageCallback:
    def take(message: Any, stamp: int) -> None:
        for one in takers:
            one(message, stamp)

    return take


def _clocks(bag: Bag, bag_map: BagMap, streams: Sequence[Stream], account: Account) -> Clocks:
    """Decide for each sensor whether to use header timestamps, shifted header timestamps or recording times."""
    if bag_map.stamps == "log":
        return Clocks()
    by_name = {stream.name: stream for stream in streams}

    def pairs(stream: Stream, samples: Iterable[tuple[Any, int, str]]) -> Pairs:
        return [(h, time) for message, time, sender in samples for h, _ in stream.select(message, sender) if h]

    def all_pairs(name: str) -> Pairs:
        records = bag.records([by_name[name].topic])
        return pairs(by_name[name], ((bag.decode(c, data), time, c.publisher) for c, time, data in records))

    times = {s.name: StreamTimes(pairs(s, bag.sample([s.topic])[s.topic]), s.robot, s.is_odometry) for s in streams}
    recorded = {s.name: times[s.name] for s in streams if bag.topics[s.topic].count}
    try:
        clocks = align_clocks(recorded, all_pairs, trust=bag_map.stamps == "header")
    except RecorderClockError as error:
        raise LogError(bag.path, None, str(error)) from error
    account.notes += clocks.notes
    if unstamped := dict.fromkeys(s.topic for s in streams if not times[s.name].pairs and bag.topics[s.topic].count):
        account.notes.append(f"Recording times are used for topics without timestamps: {', '.join(unstamped)}.")
    return clocks


def _feed(bag: Bag, streams: Sequence[Stream], clocks: Clocks, account: Account, watch: Watch) -> None:
    """Decode each relevant message of the bag once, and pass it with its timestamp to the streams that select it."""
    by_topic: dict[str, list[Stream]] = defaultdict(list)
    for stream in streams:
        by_topic[stream.topic].append(stream)
    for channel, time, data in watch(bag.records(by_topic), sum(bag.topics[topic].count for topic in by_topic)):
        message, is_used = bag.decode(channel, data), channel.type in message_types.TF
        for stream in by_topic[channel.topic]:
            for header, item in stream.select(message, channel.publisher):
                stream.take(item, clocks.stamp(stream.name, header, time))
                is_used = True
        if not is_used:
            account.skipped[f"message from another frame or publisher on {channel.topic}"] += 1
    if clocks.strays:
        account.notes.append(
            f"Recording times replace {clocks.strays} header timestamps that are empty or implausible."
        )


def _settings(bag_map: BagMap) -> dict[str, Any]:
    """Return the antenna positions, odometry types and beacons that the topic map declares."""
    antennas: dict[str, Antenna | dict[str, Antenna]] = {}
    for name, robot in bag_map.robots.items():
        if places := list(robot.antennas.values()):
            antennas[name] = dict(robot.antennas) if len(set(places)) > 1 else places[0]
    types: dict[str, str] = {n: r.odometry.type for n, r in bag_map.robots.items() if r.odometry and r.odometry.type}
    types |= {name: "none" for name, robot in bag_map.robots.items() if robot.is_tag}
    beacons = dict(bag_map.beacons)
    return {key: value for key, value in (("antennas", antennas), ("odometry", types), ("beacons", beacons)) if value}


def _inferences(bag: Bag, bag_map: BagMap) -> list[str]:
    """Return notes that tell the user which topics and radio IDs an inferred topic map uses."""
    notes = [f"guessed: {what} from {topic}" for topic, what in uses(bag_map, bag.topics).items()]
    if tags := [name for name, robot in bag_map.robots.items() if robot.is_tag]:
        notes.append(f"guessed: tags without odometry: {', '.join(tags)}")
    tags = [f"{name} has {', '.join(robot.tags)}" for name, robot in bag_map.robots.items() if robot.tags]
    return [*notes, f"guessed: radio IDs: {'; '.join(tags)}"] if tags else notes


def _unknown_radios(bag: Bag, bag_map: BagMap) -> dict[str, str]:
    """Return the unused topics that are named like radio measurements, with the reason why they were not read."""
    used, reasons = uses(bag_map, bag.topics), {}
    for name, topic in bag.topics.items():
        if topic.count and name not in used and _MAY_BE_A_RADIO.search(f"{name} {topic.type}"):
            if topic.type not in bag.definitions:
                reasons[name] = f"the bag does not define {topic.type}; give its .msg files with --msgs DIR"
            elif not bag_map.readings:
                reasons[name] = f"{topic.type} is not a known range message; name its fields in a topic map"
    return reasons


def _unused_note(bag: Bag, topics: Sequence[str]) -> str:
    """Return a note that lists the unused topics. Range and IMU topics come first, because users expect their use."""
    reasons = {
        message_types.RANGE: " (obstacle sensor, or not in the topic map)",
        message_types.NAV_SAT_FIX: " (GNSS is used only if a topic map names it as a robot's `fix`)",
        message_types.IMU: " (the odometry is already fused, another IMU is used, or not in the topic map)",
    }
    ordered = sorted(topics, key=lambda name: bag.topics[name].type not in reasons)
    groups: dict[str, list[str]] = defaultdict(list)
    for name in ordered[:LISTED_TOPICS]:
        groups[reasons.get(bag.topics[name].type, "")].append(name)
    listed = "; ".join(", ".join(names) + reason for reason, names in groups.items())
    more = f"; and {len(topics) - LISTED_TOPICS} more (see `dgorl inspect`)" if len(topics) > LISTED_TOPICS else ""
    return f"Topics that were not used as measurements: {listed}{more}."
