"""Infers which topics hold ranges between robots, as opposed to distances to obstacles."""

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.guess.tags import assign_tags, id_pairs
from dgorl.logs.bags.mapping import MeasurementRule
from dgorl.logs.bags.message_types import RANGE
from dgorl.logs.bags.naming import robot_in_topic, robots_by_number
from dgorl.logs.bags.readings import ANCHOR, beacon_ids, plain_id
from dgorl.sensing.screening import invalid_value

RADIO = re.compile(r"uwb|dwm|decawave|qorvo|nooploop|linktrack|pozyx|anchor|(?<![a-z])tag", re.IGNORECASE)
OBSTACLE = re.compile(
    r"sonar|ultras|infrared|prox|cliff|bump|obstacle|laser|lidar|altim|height|rangefinder|vl53|hc_?sr|"
    r"(?<![a-z])(ir|us|ps|ds|tof)(?![a-z])",
    re.IGNORECASE,
)
CHIP = re.compile(r"dwm?[-_]?\d{4}", re.IGNORECASE)
ANCHOR_STEM = r"(?:a|an|anc|anch|anchors?|beacons?|bs|base|station)"
"""What precedes the number of an anchor in a topic's name."""
_INFRARED = 1
WIDEST_OBSTACLE_CONE_RAD = 2.0
LONGEST_OBSTACLE_RANGE_M = 8.0


def guess_ranges(
    bag: Bag,
    shapes: Mapping[str, MeasurementRule],
    robots: Sequence[str],
    beacons: Collection[str],
    questions: list[str],
    passed_over: dict[str, str],
) -> tuple[list[MeasurementRule], Mapping[str, tuple[str, ...]]]:
    """Infer which topics hold ranges between robots. Return the rules that read them, and each robot's radio IDs.

    ``shapes`` holds a rule for each topic whose message type may contain ranges. Ambiguities that the user must settle
    are added to ``questions``, and unused topics are added to ``passed_over`` with the reason.
    """
    rules: dict[str, MeasurementRule] = {}
    members = [*robots, *beacons]
    for topic, shape in shapes.items():
        rule, sender = replace(shape, topic=topic), robot_in_topic(topic, robots) or robot_in_topic(topic, beacons)
        if bag.topics[topic].type == RANGE:
            messages = [sample.message for sample in bag.sample([topic])[topic]]
            if _is_obstacle_sensor(topic, messages[0], members):
                continue
            rule = _with_ends(rule, messages, members)
        elif rule.of is None:
            rule = replace(rule, of=sender)
        if rule.of is None and "{from}" not in rule.topic:
            if bag.topics[topic].type != RANGE or RADIO.search(topic):
                passed_over[topic] = (
                    "it is unclear which two robots its ranges connect; give `from` and `to` in a topic map"
                )
        else:
            rules[topic] = rule
    rules = with_anchor_roles(bag, _without_sensor_arrays(rules, robots), beacons, robots)
    tags = assign_tags(bag, rules, robots, beacons)
    if tags.strangers and tags.robots_without_id:
        questions.append(
            f"it is unclear which robots the radio IDs {', '.join(tags.strangers)} belong to "
            f"(robots without an ID: {', '.join(tags.robots_without_id)}); list them under `tags`, "
            "or under `beacons` if they are anchors"
        )
    known = {*map(plain_id, robots), *beacon_ids(beacons), *(tag for own in tags.robots.values() for tag in own)}
    final: dict[str, MeasurementRule] = {}
    for topic, rule in rules.items():
        # A pattern must not catch other topics, or topics whose radios have other roles.
        if all(rules.get(other) == rule for other in rule.topics(bag.topics)):
            final[rule.topic] = rule
        elif (match := rule.pattern.fullmatch(topic)) and set(*id_pairs(bag, topic, rule)) <= known:
            final[topic] = replace(rule, topic=topic, of=match["of"], to=match["to"])
        else:
            passed_over[topic] = "one of its two radios belongs to no robot"
    return list(final.values()), tags.robots


def _is_obstacle_sensor(topic: str, message: Any, robots: Collection[str]) -> bool:
    """Return whether a ``sensor_msgs/Range`` topic measures the distance to an obstacle or to the ground."""
    ends = [topic[start:end] for start, end in _id_spans(topic, robots)]
    if RADIO.search(topic) or (len(set(ends)) == 2 and set(ends) <= set(robots)):
        return False
    return bool(
        OBSTACLE.search(topic)
        or message.radiation_type == _INFRARED
        or 0 < message.field_of_view < WIDEST_OBSTACLE_CONE_RAD
        or 0 < message.max_range <= LONGEST_OBSTACLE_RANGE_M
    )


def whole_names(names: Collection[str]) -> list[str]:
    """Return a regular expression for each name as a whole word of a topic, with the longest names first."""
    return [rf"(?<![A-Za-z0-9]){re.escape(name)}(?![A-Za-z0-9])" for name in sorted(names, key=len, reverse=True)]


def _id_spans(topic: str, robots: Collection[str]) -> list[tuple[int, int]]:
    """Return the character spans of the IDs of the measuring and the measured radio in a topic name.

    These are the last two robot names if the topic names different robots, and otherwise its last two robot names or
    numbers.
    """
    masked = CHIP.sub(lambda chip: "_" * len(chip[0]), topic)
    matches = list(re.finditer("|".join([*whole_names(robots), r"0x[0-9A-Fa-f]+|\d+"]), masked))
    named = [match for match in matches if match[0] in robots]
    return [match.span() for match in (named if len({match[0] for match in named}) > 1 else matches)[-2:]]


def _with_ends(rule: MeasurementRule, messages: Sequence[Any], robots: Collection[str]) -> MeasurementRule:
    """Fill in which radio measures and which is measured, in the rule for reading a ``sensor_msgs/Range`` topic.

    The IDs come from the topic's name, or from its namespace and the frames of its messages.
    """
    topic, sender = rule.topic, robot_in_topic(rule.topic, robots)
    frames = {message.header.frame_id for message in messages}
    if sender is not None and sender not in frames and frames <= set(robots):
        return replace(rule, of=sender, to="header.frame_id")
    if len(spans := _id_spans(topic, robots)) < 2:
        return rule
    (a, b), (c, d) = spans
    return replace(rule, topic=f"{topic[:a]}{{from}}{topic[b:c]}{{to}}{topic[d:]}")


def _without_sensor_arrays(rules: Mapping[str, MeasurementRule], robots: Collection[str]) -> dict[str, MeasurementRule]:
    """Drop topic patterns such as ``/{from}/range_{to}`` if they would make a robot measure itself.

    In such topics, the number identifies one of the robot's own sensors and not another robot.
    """
    numbers, arrays = robots_by_number(robots), set()
    for topic, rule in rules.items():
        match = rule.pattern.fullmatch(topic)
        if match and match.groups() and not RADIO.search(topic) and numbers.get(plain_id(match["to"])) == match["of"]:
            arrays.add(rule.topic)
    return {topic: rule for topic, rule in rules.items() if rule.topic not in arrays}


def with_anchor_roles(
    bag: Bag, rules: Mapping[str, MeasurementRule], beacons: Collection[str], robots: Collection[str]
) -> dict[str, MeasurementRule]:
    """Mark which radio is a UWB anchor in each rule for reading ranges, if anchors and mobile radios share ID numbers.

    A range from an ID to the same ID shows that they do. So does a beacon with a name such as ``anchor_1``, and a radio
    that measures more anchors than there are other robots.
    """
    pairs = {topic: id_pairs(bag, topic, rule) for topic, rule in rules.items() if rule.to_role is None}
    to_itself = {topic for topic, own in pairs.items() if any(_is_same_number(*pair) for pair in own)}
    # Some drivers publish a topic for the radio itself too, but it holds no ranges.
    numbered = {
        rules[topic].topic
        for topic in to_itself
        if bag.topics[topic].type == RANGE
        and not re.search(r"tag[_/]?\{to\}", rules[topic].topic, re.IGNORECASE)
        and not all(invalid_value("range", sample.message.range) for sample in bag.sample([topic])[topic])
    }

    def role(field: str | None, placeholder: str, rule: MeasurementRule) -> str | None:
        is_named = ANCHOR in (field or "").rpartition(".")[2].lower()
        stem = rf"(?:(?<![a-z]){ANCHOR_STEM}|anc(?:hor)?s?)[_/]?{placeholder}"
        return ANCHOR if is_named or re.search(stem, rule.topic, re.IGNORECASE) else None

    marked, anchors_of = {}, defaultdict[str, set[str]](set)
    for topic, rule in ((topic, rules[topic]) for topic in pairs):
        of, to = role(rule.of, "{from}", rule), role(rule.to, "{to}", rule)
        if of is None and rule.topic in numbered and all(b.isdigit() for _, b in pairs[topic]):
            to = ANCHOR
        if any(b in robots for _, b in pairs[topic]):
            to = None
        if (new := replace(rule, from_role=of, to_role=to)) != rule:
            marked[topic] = new
        for a, b in pairs[topic] if "{to}" in rule.topic else ():
            anchors_of[a] |= {b} if to or b in beacons else set()
    has_roles = any(name.startswith(f"{ANCHOR}_") for name in beacons) or not to_itself.isdisjoint(marked)
    has_roles = has_roles or any(len(own) >= max(len(robots), 2) for own in anchors_of.values())
    return {**rules, **(marked if has_roles else {})}


def _is_same_number(a: str, b: str) -> bool:
    """Return whether two radio IDs are equal, or one is the number in the other, as with ``r1`` and ``1``."""
    return a == b or [b] == list(robots_by_number([a])) or [a] == list(robots_by_number([b]))
