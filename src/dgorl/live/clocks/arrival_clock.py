"""Follows the clock of a robot that only sends, from the times at which its lines arrive.

A delay only ever makes a line later, so the fastest lines show the offset. Between them, the offset follows the clock's
rate. No single line moves it far: a step of the clock shows in all lines, and a stray timestamp in only one.
"""

from collections import deque
from dataclasses import dataclass
from math import floor, inf
from typing import NamedTuple

from dgorl.live.clocks.lines import Point, fit


@dataclass(frozen=True)
class _Tuning:
    largest_drift: float = 0.03
    """The clock of a microcontroller without a crystal is off by at most this share."""
    jitters_s: tuple[float, ...] = 0.05, 0.15, 0.5
    """The fastest lines of all seconds are taken to differ by one of these delays, whichever gives the best rate."""
    memory_s: int = 60
    """The rate follows from the lines of this many seconds."""
    largest_doubt: float = 0.01
    """While the rate is hardly known, the offset may rise by this share of the time."""
    late_s: float = 0.1
    """A line is late if it takes this much longer than the fastest."""
    fading: float = 1e-3
    """While lines are late, the offset rises only by this share. A queue thus shows for minutes, and no longer."""
    late_span_s: float = 20.0
    """Late lines must show a new rate for this long, because a queue that fills up looks like a slow clock."""
    longest_gap_s: float = 0.5
    """The doubt counts for at most this long between two lines, because a silent clock may as well be fast."""
    lead_s: float = 0.25
    """A line that seems to be this much faster than the fastest has a stray timestamp, or follows a step."""
    step_s: float = 0.15
    """The smallest step of a clock that is followed at once. A smaller one fades."""
    least_lines: int = 3
    forward_s: float = 0.5
    backward_s: float = 0.15
    """A step is followed once that many lines have shown it for this long. Until then, those of a backward step are
    misplaced.
    """
    restart_s: float = 2.0
    """A clock that falls back by more than this has restarted."""
    remembered_lines: int = 256


_TUNING = _Tuning()


class _Line(NamedTuple):
    stamp: float
    arrival: float

    @property
    def offset(self) -> float:
        """The offset of the clock plus the line's delay, in seconds."""
        return self.arrival - self.stamp


class _Rate:
    """Estimates by which share a clock is slow, as ``drift``. A delay that lasts does not change it.

    The drift of a fast clock counts as zero, because its lines lower the offset anyway.
    """

    def __init__(self) -> None:
        self.drift = 0.0
        self.doubt = _TUNING.largest_doubt
        """By how much the drift may be larger."""
        self.samples = deque[Point](maxlen=_TUNING.memory_s)
        """The fastest line of each second."""
        self._fastest: _Line | None = None

    def add(self, line: _Line, *, is_late: bool) -> None:
        """Take the next line."""
        fastest = self._fastest or line
        if floor(line.arrival) == floor(fastest.arrival):
            self._fastest = min(fastest, line, key=lambda each: each.offset)
            return
        self._fastest = line
        self.samples.append(fastest)
        self.doubt = min(self.doubt * (1 + 1 / _TUNING.memory_s), _TUNING.largest_doubt)  # Rates change.
        for jitter_s in _TUNING.jitters_s:
            drift, span_s = self._fit(jitter_s, fastest)
            if span_s > (_TUNING.late_span_s if is_late else 0.0) and jitter_s / 2 / span_s < self.doubt:
                self.drift = max(drift, 0.0)
                self.doubt = jitter_s / 2 / span_s

    def _fit(self, jitter_s: float, newest: _Line) -> tuple[float, float]:
        """Return the drift of the newest samples whose delays differ by ``jitter_s`` at most, and their seconds."""
        # Nothing bounds a delay from above, so an assumed answer takes the place of the real ones between agents.
        there = sorted(self.samples)
        back = [(stamp, arrival - jitter_s) for stamp, arrival in there]
        found = fit(there, back, newest.stamp, newest.arrival, _TUNING.largest_drift)
        return (0.0, 0.0) if found is None else (found.drift, min(newest.stamp - there[0][0], -found.since))


class ArrivalClock:
    """Converts one robot's timestamps to the clock on which its lines arrive. ``restarts`` counts its reboots."""

    def __init__(self) -> None:
        self.restarts = 0
        self._offset = inf
        self._heard_at = inf
        self._rate = _Rate()
        self._newest: dict[str, _Line] = {}
        """The newest line of each kind, because each sensor has its own latency."""
        self._last_fast = _Line(-inf, -inf)
        self._forward: list[_Line] = []
        self._backward: list[tuple[float, float]] = []
        """The time of arrival of each line that suggests a backward step, and the size of that step."""
        self._given: dict[float, float] = {}
        """The offset that each recent timestamp was given. A doubled line must get it again, to count only once."""

    def follow(self, kind: str, stamp: float, now: float) -> float:
        """Take a line that has arrived at ``now``, and return the seconds to add to its ``stamp``.

        No line is placed later than its arrival.
        """
        line = _Line(stamp, now)
        silence_s = max(now - self._heard_at, 0.0)
        self._heard_at = now
        doubt = _TUNING.fading if self._is_late(line) else self._rate.doubt
        self._offset += self._rate.drift * silence_s + doubt * min(silence_s, _TUNING.longest_gap_s)
        if self._offset == inf:
            self._offset = line.offset
        elif line.offset > self._offset + _TUNING.restart_s and stamp < silence_s:  # It has booted while it was silent.
            self._step_to(line.offset)
        self._judge(kind, line)
        offset = min(self._offset, line.offset)
        if abs(self._given.get(stamp, inf) - offset) > _TUNING.step_s:
            self._given[stamp] = offset
        offset = self._given[stamp]
        if len(self._given) > _TUNING.remembered_lines:
            del self._given[next(iter(self._given))]
        return offset

    def _is_late(self, line: _Line) -> bool:
        return line.offset > self._offset + _TUNING.late_s

    def _judge(self, kind: str, line: _Line) -> None:
        newest = self._newest.get(kind, line)
        change = line.offset - newest.offset
        if line.offset < self._offset - _TUNING.lead_s or (self._forward and change < -_TUNING.step_s):
            self._suspect_forward_step(line)
        elif change > _TUNING.step_s and (line.stamp < newest.stamp or self._backward):
            self._suspect_backward_step(line, change)
        else:
            self._forward.clear()
            self._backward.clear()
            self._newest[kind] = max(newest, line)
            self._rate.add(line, is_late=self._is_late(line))
            self._lower_offset(line)

    def _lower_offset(self, line: _Line) -> None:
        """Follow a line that is faster than the fastest so far, if one with another timestamp has just been so too."""
        if line.offset >= self._offset or line.stamp == self._last_fast.stamp:
            return
        if line.arrival - self._last_fast.arrival < _TUNING.restart_s:
            self._offset = min(self._offset, max(line.offset, self._last_fast.offset))
        self._last_fast = line

    def _suspect_forward_step(self, line: _Line) -> None:
        self._backward.clear()
        self._forward = [*self._forward[: _TUNING.remembered_lines], line]
        if len(self._forward) >= _TUNING.least_lines and line.arrival - self._forward[0].arrival >= _TUNING.forward_s:
            self._step_to(min(self._offset, sorted(each.offset for each in self._forward)[1]))

    def _suspect_backward_step(self, line: _Line, change: float) -> None:
        self._forward.clear()
        alike = [each for each in self._backward[: _TUNING.remembered_lines] if abs(each[1] - change) < _TUNING.step_s]
        self._backward = [*alike, (line.arrival, change)]
        if len(self._backward) >= _TUNING.least_lines and line.arrival - self._backward[0][0] >= _TUNING.backward_s:
            self._step_to(self._offset + min(size for _, size in self._backward))

    def _step_to(self, offset: float) -> None:
        self.restarts += offset > self._offset + _TUNING.restart_s
        self._offset = offset
        self._last_fast = _Line(-inf, -inf)
        for outdated in (self._newest, self._forward, self._backward, self._rate.samples):
            outdated.clear()
