"""Infers the tags of a bag that has no odometry, from their ranges to the declared beacons.

If the bag has one tag without a name, it is the tag that the settings name.
"""

import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from dgorl.configuration import sole_tag_in, tags_in
from dgorl.io.text import brief
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.guess.ranges import ANCHOR_STEM, CHIP, RADIO, whole_names, with_anchor_roles
from dgorl.logs.bags.guess.tags import id_pairs
from dgorl.logs.bags.mapping import MeasurementRule, Robot
from dgorl.logs.bags.message_types import RANGE
from dgorl.logs.bags.naming import robot_in_topic, robot_name
from dgorl.logs.bags.readings import ANCHOR, beacon_ids, plain_id

_SENSOR_WORD = re.compile(
    rf"uwb|rang(?:es?|ing)|dist(?:ances?)?|tof|twr|to|from|raw|data|sensors?|decawave|pozyx|{CHIP.pattern}|{ANCHOR_STEM}",
    re.IGNORECASE,
)
"""Words of a topic's name that are not part of a tag's name."""
_UNNAMED_TAG = "tag"


def guess_tags(
    bag: Bag,
    shapes: Mapping[str, MeasurementRule],
    members: Mapping[str, Any],
    questions: list[str],
    passed_over: dict[str, str],
) -> tuple[dict[str, Robot], list[MeasurementRule]]:
    """Return every radio that ranges to a beacon as a tag, and the rules that read these ranges.

    ``members`` are the settings that declare the beacons, and perhaps the tags. The other arguments are those of
    ``guess_ranges``.
    """
    beacons, sole = members["beacons"], sole_tag_in(members)
    named = list(dict.fromkeys(filter(None, (*tags_in(members), sole))))
    rules: dict[str, MeasurementRule] = {}
    for topic, shape in shapes.items():
        if bag.topics[topic].type != RANGE:
            rules[topic] = replace(shape, topic=topic, of=shape.of or _tag_in(topic, named, sole))
        elif (ends := _beacon_in(bag, topic, beacons, named)) is not None:
            rules[topic] = replace(shape, topic=topic, of=_tag_in(ends[1], named, sole), to=ends[0])
        elif RADIO.search(topic):
            passed_over[topic] = "it does not name exactly one of the `beacons`; give `from` and `to` in a topic map"
    rules, anchors = with_anchor_roles(bag, rules, beacons, ()), beacon_ids(beacons)
    senders: dict[str, str | None] = {}
    for topic, rule in rules.items():
        own = {_other_end(pair, anchors) for pair in id_pairs(bag, topic, rule)} - {""}
        senders |= dict.fromkeys(sorted(own), robot_in_topic(topic, named) if len(own) == 1 else None)
    if not senders:
        questions.append(f"no topic holds odometry, or ranges from a tag to the `beacons` {brief(', '.join(beacons))}")
    spelled, ids = {plain_id(name): name for name in named}, dict[str, list[str]]()
    for radio, sender in senders.items():
        is_only_number = len(senders) == 1 and radio.isdigit()
        name = spelled.get(radio) or sender or (sole if is_only_number else None)
        name = name or robot_name(f"{_UNNAMED_TAG}_{radio}" if radio in anchors else radio)
        ids.setdefault(name, []).extend([radio] if radio != plain_id(name) else [])
    return {name: Robot(tags=dict.fromkeys(own), is_tag=True) for name, own in ids.items()}, list(rules.values())


def _other_end(pair: tuple[str, str], anchors: Collection[str]) -> str:
    """Return the radio ID that a pair links to one of the ``anchors``, or an empty string."""
    # A tag may have the number of an anchor if the anchors are marked as such.
    ends = [end for end in pair if end.startswith(f"{ANCHOR}_")] or [end for end in pair if end in anchors]
    return pair[pair[0] == ends[0]] if len(ends) == 1 and ends[0] in anchors else ""


def _beacon_in(bag: Bag, topic: str, beacons: Collection[str], tags: Collection[str]) -> tuple[str, str] | None:
    """Return the beacon of a ``sensor_msgs/Range`` topic or the field that names it, and the rest of the topic."""
    anchors = beacon_ids(beacons)
    # The longer alternatives come first, so that the number of a tag or of a chip is not taken for that of a beacon.
    words = [*whole_names([*beacons, *tags]), rf"(?i:{CHIP.pattern}|tag[_/]?\d+)", r"0x[0-9A-Fa-f]+|\d+"]
    found = [w for w in re.finditer("|".join(words), topic) if w[0] in beacons or plain_id(w[0]) in anchors]
    if len(found) == 1:
        name = found[0][0] if found[0][0] in beacons else anchors[plain_id(found[0][0])]
        return name, f"{topic[: found[0].start()]}/{topic[found[0].end() :]}"
    frames = (sample.message.header.frame_id for sample in bag.sample([topic])[topic])
    is_in_frame = not found and any(plain_id(frame) in anchors for frame in frames)
    return ("header.frame_id", topic) if is_in_frame else None


def _tag_in(text: str, named: Collection[str], sole: str | None) -> str:
    """Return the tag that a topic names: one from the settings, or else its words that do not describe the sensor."""
    if named and (found := re.search("|".join(whole_names(named)), text)):
        return found[0]
    name = "_".join(word for word in re.split(r"[/_]+", text) if word and not _SENSOR_WORD.fullmatch(word))
    return (sole or _UNNAMED_TAG) if name in ("", _UNNAMED_TAG) else robot_name(name)
