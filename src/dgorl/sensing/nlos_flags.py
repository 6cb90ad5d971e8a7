"""Finds radios that report NLOS for every range, so that none of their ranges would be used."""

from bisect import bisect_left
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from math import inf

from dgorl.findings import Code
from dgorl.measurements import Measurement, Range
from dgorl.sensing.faults import SensorFault

LEAST_RANGES = 100
"""Fewer ranges may all be blocked."""
LEAST_LIVE_S = 30.0
"""A live check waits this many seconds, because a robot may really start behind a wall."""
STUCK_SHARE = 0.98
"""A radio's flag is stuck if it marks this share of its ranges."""


def _is_stuck(flagged: int, total: int) -> bool:
    return flagged >= max(STUCK_SHARE * total, LEAST_RANGES)


def _is_flagged(m: Range) -> bool:
    return (m.nlos_probability or 0) > 0.5


def _fault(robot: str, since: float) -> SensorFault:
    symptom = "reports NLOS for nearly every range"
    action = "its nlos_probability is ignored"
    advice = "check that 1 means blocked and 0 means line of sight"
    return SensorFault(robot, "radio", since, symptom, action, advice, Code.NLOS_FLAG_STUCK)


def without_stuck_flags(measurements: Sequence[Measurement]) -> tuple[list[Measurement], list[SensorFault]]:
    """Return a recording without the NLOS probabilities of such radios, and a fault for each of them."""
    ranges = [m for m in measurements if isinstance(m, Range)]
    total, flagged = Counter(m.robot for m in ranges), Counter(m.robot for m in ranges if _is_flagged(m))
    stuck = {robot for robot, count in flagged.items() if _is_stuck(count, total[robot])}
    faults = [_fault(robot, min(m.stamp for m in ranges if m.robot == robot)) for robot in sorted(stuck)]
    kept = [replace(m, nlos_probability=None) if isinstance(m, Range) and m.robot in stuck else m for m in measurements]
    return kept, faults


@dataclass
class _Radio:
    """The counts of one radio's ranges since ``first``. ``changes`` holds the times at which it stuck or recovered."""

    first: float
    total: int = 0
    flagged: int = 0
    latest: dict[str, float] = field(default_factory=dict)
    changes: list[float] = field(default_factory=list)

    def judge(self) -> None:
        """Note the time if the flag has just stuck or recovered."""
        newest = max(self.latest.values())
        is_stuck = _is_stuck(self.flagged, self.total) and newest - self.first >= LEAST_LIVE_S
        if is_stuck != len(self.changes) % 2:
            self.changes.append(newest)


class FlagCheck:
    """Does the same for measurements as they arrive. A flag counts as stuck for as long as the ranges so far say so."""

    def __init__(self) -> None:
        self._radios: dict[str, _Radio] = {}

    def apply(self, m: Measurement) -> Measurement:
        """Return a measurement, without its NLOS probability if the flag of its radio was stuck at its time."""
        if not isinstance(m, Range):
            return m
        radio = self._radios.get(m.robot) or self._radios.setdefault(m.robot, _Radio(m.stamp))
        if m.stamp > radio.latest.get(m.peer, -inf):  # A duplicate must not count again.
            radio.latest[m.peer] = m.stamp
            radio.total += 1
            if m.nlos_probability:
                radio.flagged += _is_flagged(m)
            if radio.flagged >= LEAST_RANGES:
                radio.judge()
        was_stuck = radio.changes and bisect_left(radio.changes, m.stamp) % 2
        return replace(m, nlos_probability=None) if was_stuck else m

    def faults(self) -> list[SensorFault]:
        """Return a fault for each radio whose flag is stuck."""
        radios = sorted(self._radios.copy().items())
        return [_fault(robot, radio.first) for robot, radio in radios if len(radio.changes) % 2]
