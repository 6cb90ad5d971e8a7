"""Finds the lifts of one robot in a bag, and does to its odometry what a live agent does."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf
from operator import itemgetter
from typing import Any

from dgorl.configuration import Configuration
from dgorl.io.text import nearest
from dgorl.logs.account import KIDNAPPED
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.harvest import require_topic
from dgorl.logs.bags.lift_messages import Flag, flag_reader, sees_lifts
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.robot_motion import Account, RobotMotion, Stream
from dgorl.logs.bags.stamps import seconds
from dgorl.measurements import Movement, YawRate
from dgorl.sensing.lifts import Change, Lift, LiftState, Sway

_Evidence = tuple[float, Flag | Sway]


class RobotLifts:
    """Receives the messages of a robot's ``lift`` through ``streams``, which use the recording times.

    A bag may lack that topic if the base publishes only changes. Raises LogError if it does not fit the topic map.
    """

    def __init__(self, bag: Bag, bag_map: BagMap, name: str, account: Account) -> None:
        self.streams: list[Stream] = []
        self._map = bag_map
        self._name = name
        self._account = account
        self._flags: list[_Evidence] = []
        if (source := bag_map.robots[name].lift) is None:
            return
        lacks_namespace = any(topic.endswith(f"/{name}/{source.topic.lstrip('/')}") for topic in bag.topics)
        if source.topic not in bag.topics and not lacks_namespace:
            hint = nearest(source.topic, bag.topics) or "."
            account.notes.append(f"No flag shows the lifts of {name}: the bag lacks {source.topic}{hint}")
            return
        require_topic(bag, bag_map, f"robots.{name}.lift", source.topic)
        self._read = flag_reader(bag_map, name, bag.definitions, bag.topics[source.topic].type)
        label = f"the lift flag of {name} ({source.topic})"
        self.streams.append(Stream(label, source.topic, name, lambda message, _: [(0, message)], self._take))

    def find(self, motion: RobotMotion, configuration: Configuration) -> list[Lift]:
        """Return the lifts in the order of time, with those that the setting ``detect_lifts`` would add."""
        flagged = list(self._follow(self._flags))
        if motion.flight.is_drone or sees_lifts(self._map, self._name, configuration):
            if configuration.detect_lifts and motion.gyro is not None:
                why = "it flies, or its odometry follows a lift"
                self._account.notes.append(f"`detect_lifts` does not apply to {self._name}, because {why}.")
            return flagged
        if configuration.detect_lifts:
            return list(self._follow([*self._flags, *motion.sways]))
        detected = (replace(lift, is_applied=False) for lift in self._follow(motion.sways))
        further = [a for a in detected if not any(a.start <= b.end and b.start <= a.end for b in flagged)]
        return sorted([*flagged, *further], key=lambda lift: lift.start)

    def _take(self, message: Any, stamp: int) -> None:
        self._flags.append((seconds(stamp) + self._map.robots[self._name].time_offset, self._read(message)))

    def _follow(self, evidence: Sequence[_Evidence]) -> Iterator[Lift]:
        state = LiftState()
        changes: list[Change] = []
        for stamp, item in sorted(evidence, key=itemgetter(0)):
            if isinstance(item, Flag):
                changes += state.set_flag(stamp, item.part, is_raised=item.is_raised, is_change=item.is_change)
            else:
                changes += state.add_sway(stamp, item)
        onset = None
        for change in (*changes, *state.advance(inf)):
            if change.is_carried:
                onset = change
            else:
                yield Lift(self._name, (onset or change).stamp, change.stamp, (onset or change).cause)
                onset = None
        if onset is not None:
            yield Lift(self._name, onset.stamp, inf, onset.cause)


def apply_lifts(
    lifts: Sequence[Lift], odometry: Sequence[Movement], rates: Sequence[YawRate], account: Account
) -> tuple[Sequence[Movement], Sequence[YawRate]]:
    """Return a robot's odometry and gyro samples outside its lifts. Each lift begins a new epoch of the odometry."""
    applied = [lift for lift in lifts if lift.is_applied]
    if not applied:
        return odometry, rates
    ends = [lift.end for lift in applied]
    next_starts = [*(lift.start for lift in applied), inf]
    steps = [
        replace(step, epoch=step.epoch + count)
        for step in odometry
        if step.end <= next_starts[count := bisect_right(ends, step.start)]
    ]
    if left_out := len(odometry) - len(steps):
        account.skipped[KIDNAPPED] += left_out
    return steps, [rate for rate in rates if rate.stamp <= next_starts[bisect_right(ends, rate.stamp)]]
