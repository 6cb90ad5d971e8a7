"""Infers which topics of a bag hold which measurements, from topic names, message types and a sample of messages."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import Any

from dgorl.configuration import has_surveyed_beacons, tags_in
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.guess.anchors import guess_tags
from dgorl.logs.bags.guess.motion import MOTION_TYPES, OWN_OUTPUT, guess_robots, truth_topics
from dgorl.logs.bags.guess.ranges import guess_ranges
from dgorl.logs.bags.guess.shapes import rule_for_type
from dgorl.logs.bags.mapping import BagMap, PoseSource, Robot

_NO_ODOMETRY = (
    "no topic holds odometry (nav_msgs/Odometry, PX4 odometry, TF from `odom`, poses or twists); "
    "tags among anchors need none, if --config gives the anchors' positions under `beacons`"
)


@dataclass(frozen=True)
class Guess:
    """A topic map (which topics of a bag hold which measurements) that was inferred automatically.

    ``open`` lists the ambiguities that only the user can settle. ``passed_over`` gives the reason why a topic that
    looks usable is not in the topic map.
    """

    map: BagMap
    open: tuple[str, ...]
    passed_over: dict[str, str] = field(default_factory=dict)


def guess(bag: Bag, members: Mapping[str, Any] = MappingProxyType({}), *, for_survey: bool = False) -> Guess:
    """Infer which topics of a bag hold which measurements. Only topics of types that DGORL can use are decoded.

    ``members`` are the settings that declare beacons and tags. Tags need no robot among surveyed beacons, or among any
    if the bag is read ``for_survey``.
    """
    defined = [topic for topic in bag.topics.values() if topic.count and topic.type in bag.definitions]
    shapes = {topic.name: shape for topic in defined if (shape := rule_for_type(bag.definitions, topic.type))}
    motion = [topic for topic in defined if topic.type in MOTION_TYPES and not OWN_OUTPUT.search(topic.name)]
    bag.sample([*shapes, *(topic.name for topic in motion)])
    questions, passed_over, beacons = list(bag.questions), dict[str, str](), members.get("beacons", {})
    robots = guess_robots(bag, motion, questions, passed_over)
    if not robots and (has_surveyed_beacons(members) or (for_survey and beacons)):
        robots, rules = guess_tags(bag, shapes, members, questions, passed_over)
        for name, tag in robots.items():
            if len(own := [topic for topic in truth_topics(motion) if name in topic.split("/")]) == 1:
                robots[name] = replace(tag, truth=PoseSource(own[0]))
    else:
        questions += [] if robots else [_NO_ODOMETRY]
        tags = [name for name in tags_in(members) if name not in robots and any(name in t.split("/") for t in shapes)]
        rules, ids = guess_ranges(bag, shapes, list(robots), [*beacons, *tags], questions, passed_over)
        robots = {name: replace(robot, tags=dict.fromkeys(ids[name])) for name, robot in robots.items()}
        robots |= dict.fromkeys(tags, Robot(is_tag=True))
    return Guess(BagMap(bag.path, robots, tuple(rules), beacons=beacons), tuple(questions), passed_over)
