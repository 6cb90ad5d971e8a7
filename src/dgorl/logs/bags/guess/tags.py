"""Infers which robot each radio ID belongs to, from the namespace that reports it and the numbers in robot names."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.fields import Field, field, fields_of
from dgorl.logs.bags.mapping import MeasurementRule
from dgorl.logs.bags.naming import robot_in_topic, robots_by_number
from dgorl.logs.bags.readings import ANCHOR, beacon_ids, plain_id, rows, with_role


class Tags(NamedTuple):
    """The radio IDs of each robot, the IDs that belong to no robot, and the robots that no measurement names."""

    robots: Mapping[str, tuple[str, ...]]
    strangers: tuple[str, ...]
    robots_without_id: tuple[str, ...]


def assign_tags(
    bag: Bag, rules: Mapping[str, MeasurementRule], robots: Sequence[str], beacons: Collection[str]
) -> Tags:
    """Assign the radio IDs in each topic's measurements to robots, where the bag shows which robot owns an ID."""
    senders: dict[str, set[str]] = defaultdict(set)
    linked: dict[str, set[str]] = defaultdict(set)
    for topic, rule in rules.items():
        sender = robot_in_topic(topic, robots)
        for of, to in id_pairs(bag, topic, rule):
            senders[of] |= {sender} if sender and plain_id(sender) != to else set()
            senders[to] |= set()
            linked[of] |= {to} - {of}
            linked[to] |= {of} - {to}
    ids = sorted(set(senders) - set(map(plain_id, (*robots, *beacons))) - {""}, key=lambda i: (len(i), i))
    owner = {i: next(iter(senders[i])) for i in ids if len(senders[i]) == 1}
    numbers = robots_by_number(robots)
    owner |= {i: numbers[i] for i in ids if i not in owner and i in numbers and numbers[i] not in owner.values()}
    without_id = [robot for robot in robots if robot not in owner.values()]
    rest = [i for i in ids if i not in owner and i not in beacon_ids(beacons)]
    is_one_pair = len(robots) == len(ids) == 2 and not beacons and not any(own >= {*ids} for own in linked.values())
    if is_one_pair and len(rest) == len(without_id):
        owner |= dict(zip(rest, without_id, strict=True))  # A range between two robots is the same either way.
        rest, without_id = [], []
    by_robot = {robot: tuple(i for i in ids if owner.get(i) == robot) for robot in robots}
    return Tags(by_robot, tuple(rest), tuple(robot for robot in without_id if plain_id(robot) not in senders))


def id_pairs(bag: Bag, topic: str, rule: MeasurementRule) -> set[tuple[str, str]]:
    """Return the pairs (measuring radio ID, measured radio ID) in a topic's name or in a sample of its messages."""
    kind, match = bag.topics[topic].type, rule.pattern.fullmatch(topic)
    named = match.groupdict() if match else {}

    def column(given: str) -> Field | str:
        is_field = given.partition(".")[0].partition("[")[0] in fields_of(bag.definitions, kind)
        return field(bag.definitions, kind, given) if is_field else given

    ends = []
    for group, given, role in (("of", rule.of, rule.from_role), ("to", rule.to, rule.to_role)):
        ids = named.get(group) or column(given or "")
        ends.append(ids if role is None else with_role(ids, role if role == ANCHOR else column(role)))
    pairs = rows(ends)
    return {(plain_id(a), plain_id(b)) for sample in bag.sample([topic])[topic] for a, b in pairs(sample.message)}
