"""Finds the positions of the antennas that a topic map does not give, in the settings or in TF."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from dgorl.configuration import Configuration
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.mapping import SECTIONS, Antenna, BagMap
from dgorl.logs.bags.naming import robot_in_topic
from dgorl.logs.bags.readings import RadioNames, id_sources, plain_id, rows
from dgorl.logs.bags.transforms import TransformTree
from dgorl.sensing.radio import antennas_of

RADIO_SECTIONS = ("ranges", "rssi")


def antenna_in(tree: TransformTree, frame: str) -> Antenna | None:
    """Return the position of a frame in the robot's base frame in meters, or None if TF does not give it."""
    pose = tree.pose_in_base(frame) if frame.lstrip("/") in tree else None
    x, y, z = (0.0, 0.0, 0.0) if pose is None else pose[:3, 3].round(6).tolist()
    return None if pose is None else (x, y, z)


def frame_of(message: Any) -> str:
    """Return the frame in a message's header, or an empty string."""
    return str(getattr(getattr(message, "header", None), "frame_id", ""))


def with_configured_antennas(bag_map: BagMap, configuration: Configuration) -> BagMap:
    """Return the topic map in which each radio ID that is the name of one of its robot's `antennas` is that antenna."""
    robots = dict(bag_map.robots)
    for name, robot in bag_map.robots.items():
        named = {plain_id(key): (key, place) for key, place in antennas_of(configuration, name).items() if key}
        robots[name] = replace(robot, tags=dict(named.get(plain_id(tag), (tag, at)) for tag, at in robot.tags.items()))
    return replace(bag_map, robots=robots)


def with_antennas_from_tf(bag: Bag, bag_map: BagMap, trees: Mapping[str, TransformTree], notes: list[str]) -> BagMap:
    """Return the topic map with the antenna positions that it lacks and TF has, and add a note for each.

    A robot that only answers publishes no measurements. Its antenna has the frame that those of the others have.
    """
    frames: dict[str, dict[str, str]] = {name: {} for name in bag_map.robots}
    for rule in (rule for rule in bag_map.readings if rule.section in RADIO_SECTIONS):
        for topic, samples in bag.sample(
            t for t in rule.topics(bag.topics) if bag.topics[t].type in bag.definitions
        ).items():
            ends = rows(id_sources(bag.definitions, bag.topics[topic].type, topic, rule, bag_map))
            names, sender = RadioNames(bag_map, Counter(), topic), robot_in_topic(topic, bag_map.robots)
            for message, _, _ in samples:
                for tag in (pair[SECTIONS[rule.section].author] for pair in ends(message)):
                    if (owner := names.robot(tag)) in frames and sender in (None, owner):
                        frames[str(owner)].setdefault(plain_id(tag), frame_of(message))
    templates = dict.fromkeys(frame.replace(name, "{}") for name, own in frames.items() for frame in own.values())
    robots = dict(bag_map.robots)
    for name, robot in bag_map.robots.items():
        spelled = {plain_id(tag): tag for tag in robot.tags}
        own = frames[name] or {next(iter(spelled), name): frame.replace("{}", name) for frame in templates}
        others = bag_map.robots.keys() - {name}
        places = {tag: antenna_in(trees[name], f) for tag, f in own.items() if others.isdisjoint(f.split("/"))}
        found = {spelled.get(tag, tag): place for tag, place in places.items() if place is not None}
        if robot.odometry and not robot.antennas and any(map(any, found.values())):
            robots[name] = replace(robot, tags={**robot.tags, **found})
            notes += (f"TF has an antenna of {name} at {list(place)} m." for place in found.values())
    return replace(bag_map, robots=robots)
