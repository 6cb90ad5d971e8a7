"""Infers which topics of a bag hold which measurements, from topic names, message types and a sample of messages."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import Any

from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.guess.motion import MOTION_TYPES, guess_robots
from dgorl.logs.bags.guess.ranges import guess_ranges
from dgorl.logs.bags.guess.shapes import rule_for_type
from dgorl.logs.bags.mapping import BagMap


@dataclass(frozen=True)
class Guess:
    """A topic map (which topics of a bag hold which measurements) that was inferred automatically.

    ``open`` lists the ambiguities that only the user can settle. ``passed_over`` gives the reason why a topic that
    looks usable is not in the topic map.
    """

    map: BagMap
    open: tuple[str, ...]
    passed_over: dict[str, str] = field(default_factory=dict)


def guess(bag: Bag, beacons: Mapping[str, Any] = MappingProxyType({})) -> Guess:
    """Infer which topics of a bag hold which measurements. Only topics of types that DGORL can use are decoded."""
    defined = [topic for topic in bag.topics.values() if topic.count and topic.type in bag.definitions]
    shapes = {topic.name: shape for topic in defined if (shape := rule_for_type(bag.definitions, topic.type))}
    motion = [topic for topic in defined if topic.type in MOTION_TYPES]
    bag.sample([*shapes, *(topic.name for topic in motion)])
    questions, passed_over = list(bag.questions), dict[str, str]()
    robots = guess_robots(bag, motion, questions, passed_over)
    rules, tags = guess_ranges(bag, shapes, list(robots), beacons, questions, passed_over)
    robots = {name: replace(robot, tags=dict.fromkeys(tags[name])) for name, robot in robots.items()}
    return Guess(BagMap(bag.path, robots, tuple(rules), beacons=beacons), tuple(questions), passed_over)
