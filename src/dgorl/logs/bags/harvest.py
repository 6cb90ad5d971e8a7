"""Converts ROS messages to measurements one at a time, as a topic map directs.

The messages come from a bag or a live ROS 2 system. The ROS 2 node uses this whole module. The bag reader uses it only
for measurements and explicit twists. It reads poses with ``trajectory``, which can look at the whole recording.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from math import isfinite, nan
from pathlib import Path
from typing import Any

import numpy as np

from dgorl.logs.bags import axes
from dgorl.logs.bags.bag import Source
from dgorl.logs.bags.fields import FieldError, fields_of, number
from dgorl.logs.bags.mapping import POSES, BagMap, MeasurementRule, PoseSource
from dgorl.logs.bags.message_types import TF, TWISTS
from dgorl.logs.bags.pose_messages import PoseSample, is_selected, source_reader
from dgorl.logs.bags.poses import SHORTEST, Poses, seconds
from dgorl.logs.bags.readings import measurement_converter
from dgorl.logs.bags.relative import relative_pose_converter
from dgorl.logs.bags.transforms import rotations_of
from dgorl.logs.text import Row, Twist
from dgorl.measurements import Measurement
from dgorl.screening import PoseScreen, PoseVerdict
from dgorl.text import nearest

MessageCallback = Callable[[Any, int], None]
"""A callback that receives a ROS message and its timestamp in nanoseconds."""


@dataclass
class ExtractedData:
    """Collects the data that was extracted from ROS messages: odometry poses and twists by robot, and measurements."""

    odometry: dict[str, Poses] = field(default_factory=dict)
    twists: dict[str, list[Twist]] = field(default_factory=dict)
    readings: list[Measurement] = field(default_factory=list)
    skipped: Counter[str] = field(default_factory=Counter)


def message_callbacks(bag: Source, bag_map: BagMap, harvest: ExtractedData) -> dict[str, list[MessageCallback]]:
    """Return, for each topic, the callbacks that add its odometry and measurements to ``harvest``.

    Raises LogError if the topic map does not fit the available topics.
    """
    found: dict[str, list[MessageCallback]] = {}
    for name, robot in bag_map.robots.items():
        if (source := robot.odometry) is None:
            continue
        key = f"robots.{name}.odometry"
        require_topic(bag, bag_map, key, source.topic)
        try:
            if source.v is not None:
                take = twist_callback(bag, source, harvest.twists.setdefault(name, []), harvest.skipped)
            else:
                poses = harvest.odometry.setdefault(name, Poses())
                take = _PoseCallback(bag, source, poses, harvest.skipped, uses_headers=bag_map.stamps != "log")
        except FieldError as error:
            raise bag_map.error(key, str(error)) from error
        found.setdefault(source.topic, []).append(take)
    for topic, consumers in measurement_callbacks(bag, bag_map, harvest).items():
        found.setdefault(topic, []).extend(consumers)
    return found


def measurement_callbacks(bag: Source, bag_map: BagMap, harvest: ExtractedData) -> dict[str, list[MessageCallback]]:
    """Return, for each topic, the callbacks that add its measurements, but no odometry, to ``harvest``."""
    found: dict[str, list[MessageCallback]] = {}
    for rule in bag_map.readings:
        for topic in rule.topics(bag.topics) or [rule.topic]:
            require_topic(bag, bag_map, f"{rule.section}.{rule.topic}", topic)
            found.setdefault(topic, []).append(_measurement_callback(bag, topic, rule, bag_map, harvest))
    return found


def require_topic(bag: Source, bag_map: BagMap, key: str, topic: str) -> None:
    """Raise LogError unless a topic exists and its message type is defined.

    The error points to ``key``, the entry of the topic map file that names the topic.
    """
    if topic not in bag.topics:
        hint = nearest(topic, bag.topics) or "; `dgorl inspect` lists its topics"
        raise bag_map.error(key, f"the bag has no topic {topic}{hint}")
    try:
        fields_of(bag.definitions, bag.topics[topic].type)
    except FieldError as error:
        raise bag_map.error(key, str(error)) from error


def twist_callback(bag: Source, source: PoseSource, into: list[Twist], skipped: Counter[str]) -> MessageCallback:
    """Return a callback that appends each message's twist to ``into``.

    The twist is read from the fields that ``source.v`` and ``source.omega`` name. Raises FieldError for a wrong field.
    """
    kind = bag.topics[source.topic].type
    v, omega = (number(bag.definitions, kind, str(path)).get for path in (source.v, source.omega))
    row = partial(Row, Path(f"{bag.path}:{source.topic}"), columns=("stamp", "v", "omega"), fields=[])
    is_shared = source.frame is not None or source.child_frame is not None
    read = source_reader(bag.definitions, kind, source) if is_shared else None
    turn_sign = float(axes.body_of(source.axes or "flu").up.sum())

    def take(message: Any, stamp: int) -> None:
        if read is not None and not any(is_selected(source, sample) for sample in read(message)):
            return
        twist = v(message), turn_sign * omega(message)
        if isfinite(sum(twist)):
            into.append(Twist(row(line=len(into) + 1), seconds(stamp), *twist))
        else:
            skipped[f"invalid twist on {source.topic}"] += 1

    return take


class _PoseCallback:
    """A callback that converts incoming odometry poses to the plane of REP 103, and stores NaN poses during gaps."""

    def __init__(
        self, bag: Source, source: PoseSource, into: Poses, skipped: Counter[str], *, uses_headers: bool
    ) -> None:
        kind = bag.topics[source.topic].type
        if kind in TWISTS:
            raise FieldError(f"{kind} contains no pose; name the fields of its twist with `v` and `omega`")
        self._read = source_reader(bag.definitions, kind, source)
        self._source, self._into, self._screen = source, into, PoseScreen(skipped)
        self._has_own_stamps = uses_headers and kind in TF
        self._projection: axes.Projection | None = None
        self._resets: int | None = None
        self._gap_end = -1

    def __call__(self, message: Any, stamp: int) -> None:
        for sample in self._read(message):
            if is_selected(self._source, sample):
                self._take(sample, (self._has_own_stamps and sample.stamp) or stamp)

    def _take(self, sample: PoseSample, stamp: int) -> None:
        if self._projection is None and sample.pose is not None:
            self._projection = self._first_projection(sample)
        pose = (self._projection or axes.REP_103).planar(sample.pose)
        verdict = self._screen.judge(stamp * 1e-9, pose, sample.variance)
        if pose is None or verdict is PoseVerdict.INVALID:
            return
        if self._resets is not None and (verdict is PoseVerdict.RESTARTS or sample.resets != self._resets):
            self._gap_end = stamp + SHORTEST  # A shorter gap could vanish when fast odometry is thinned out.
        self._resets = sample.resets
        self._into.stamps.append(stamp)
        self._into.values.extend((nan, nan, nan) if stamp <= self._gap_end else pose)

    def _first_projection(self, sample: PoseSample) -> axes.Projection:
        pose = np.array([sample.pose])
        rotation = rotations_of(pose[:, 3:])
        if self._source.axes is not None:
            return axes.projection_for(axes.body_of(self._source.axes), rotation)
        return axes.projection_for(axes.infer_body(pose[:, :3], rotation, sample.frame, sample.child_frame), rotation)


def _measurement_callback(
    bag: Source, topic: str, rule: MeasurementRule, bag_map: BagMap, harvest: ExtractedData
) -> MessageCallback:
    taker_of = relative_pose_converter if rule.section == POSES else measurement_converter
    convert = taker_of(bag.definitions, bag.topics[topic].type, topic, rule, bag_map, harvest.skipped)
    readings = harvest.readings

    def take(message: Any, stamp: int) -> None:
        readings.extend(convert(message, seconds(stamp)))

    return take
