"""Tells from the messages of a team whether its clocks agree, and estimates the offsets of those that do not.

A message that arrives before it was sent proves that two clocks differ. Without such proof, their offset is exactly
zero, and nothing is estimated.
"""

from collections import deque
from collections.abc import Callable
from math import inf

from dgorl.live.clocks.lines import Line, Pair, Point, fit, pair_point
from dgorl.measurements import ClockKey, ClockReading

TOLERANCE_S = 0.2
"""Clocks differ if a message arrives this long before it was sent. The estimator learns a smaller delay by itself."""
PLAUSIBLE_DELAY_S = 0.5
"""A message that seems to take longer may come from a clock that is behind, which only an answer can show."""
MEMORY_S = 60.0
"""An offset follows from the messages of this many seconds."""
DRIFT = 2e-3
"""The largest relative drift in s/s. A time server slews a clock faster than any crystal drifts."""
MOST_CLOCKS = 4096
"""Each restart of a robot can add a clock, so the oldest beyond this number are forgotten."""


class _Link:
    """The messages between two clocks a < b. All are kept while the clocks differ, and otherwise only the newest."""

    def __init__(self) -> None:
        self._there: Point | None = None
        self._back: Point | None = None
        self._pair: Pair | None = None
        self._fitted: tuple[Point, Line | None] | None = None
        self.agrees = False

    def add(self, point: Point, *, is_sent_by_a: bool) -> None:
        """Take the time of one message on each clock."""
        if is_sent_by_a and (self._there is None or point > self._there):
            self._there = point
        elif not is_sent_by_a and (self._back is None or point > self._back):
            self._back = point
        self._judge()
        if self._pair is not None:
            self._pair.add(point, is_sent_by_a)
            self._pair.forget(self._newest[0] - MEMORY_S, 0)
            self._fitted = None

    @property
    def _newest(self) -> Point:
        return max(filter(None, (self._there, self._back)))

    def _judge(self) -> None:
        there = inf if self._there is None else self._there[1] - self._there[0]
        back = inf if self._back is None else self._back[0] - self._back[1]
        if max(abs(there), abs(back)) < TOLERANCE_S / 2:
            self._pair = None
        elif self._pair is None and min(there, back) < -TOLERANCE_S:
            self._pair = Pair()
            self._pair.there += filter(None, [self._there])
            self._pair.back += filter(None, [self._back])
        self.agrees = self._pair is None and (max(there, back) < inf or min(there, back) < PLAUSIBLE_DELAY_S)

    def convert(self, stamp: float, *, is_on_a: bool) -> float | None:
        """Return the time on the other clock, or None while a message in one direction is missing."""
        if self._pair is None:
            return stamp if self.agrees else None
        if self._fitted is None:
            self._fitted = self._newest, fit(self._pair.there, self._pair.back, *self._newest, DRIFT)
        (a, b), line = self._fitted
        if line is None:
            return None
        if is_on_a:
            return b + line.offset + (1.0 + line.drift) * (stamp - a)
        return a + (stamp - b - line.offset) / (1.0 + line.drift)


class PeerClocks:
    """The links between the clocks of a team. The result depends only on the samples and their order."""

    def __init__(self) -> None:
        self._links: dict[ClockKey, dict[ClockKey, _Link]] = {}
        self._shared: dict[ClockKey, ClockKey] = {}
        """For some clocks, another one to which a path of agreeing links leads."""

    def add(self, sample: ClockReading) -> None:
        """Take the send and receive time of one message."""
        a, b, point, is_sent_by_a = pair_point(sample)
        if (link := self._links.setdefault(a, {}).get(b)) is None:
            link = self._links[a][b] = self._links.setdefault(b, {})[a] = _Link()
        has_agreed = link.agrees
        link.add(point, is_sent_by_a=is_sent_by_a)
        if link.agrees != has_agreed:
            self._shared.clear()
        while len(self._links) > MOST_CLOCKS:
            self._forget(next(iter(self._links)))

    def _forget(self, clock: ClockKey) -> None:
        self._shared.pop(clock, None)
        for other in self._links.pop(clock):
            self._links.get(other, {}).pop(clock, None)

    def offset(self, clock: ClockKey, stamp: float, is_wanted: Callable[[ClockKey], bool]) -> float | None:
        """Return the seconds to add to a clock's ``stamp`` for the time on the nearest wanted clock.

        The result is None if no messages connect the two yet.
        """
        if clock in self._shared and is_wanted(self._shared[clock]):
            return 0.0
        reached = {clock}
        waiting = deque([(clock, stamp)])
        while waiting:
            key, time = waiting.popleft()
            for other, link in sorted(self._links.get(key, {}).items(), key=lambda item: not is_wanted(item[0])):
                if other in reached or (converted := link.convert(time, is_on_a=key < other)) is None:
                    continue
                if not is_wanted(other):
                    reached.add(other)
                    waiting.append((other, converted))
                    continue
                if link.agrees and converted == stamp:
                    self._shared[clock] = other
                return converted - stamp
        return None
