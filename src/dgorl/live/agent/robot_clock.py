"""The robot's clock: the system clock with protection against time jumps, or the playback clock of ``dgorl fleet``."""

import logging
import os
import time
from dataclasses import dataclass, field
from math import inf
from typing import Protocol

from dgorl.errors import ConfigurationError
from dgorl.live.agent.lines import LinesIn

SMALLEST_STEP_S = 0.05
"""A change of more than this many seconds between the wall clock and the monotonic clock counts as a step."""


class SteadyClock:
    """A clock that starts at the wall time and then advances with the monotonic clock, so it never steps.

    ``wall`` and ``monotonic`` are simultaneous values of both clocks in seconds. ``difference`` is the wall time minus
    this clock's time, and ``jumps`` counts the steps of the wall clock that were not followed.
    """

    def __init__(self, wall: float, monotonic: float) -> None:
        self._anchor = wall - monotonic
        self.difference = 0.0
        self.jumps = 0
        self._earliest = -inf

    def now(self, monotonic: float) -> float:
        """Return this clock's time in seconds for a value of the monotonic clock."""
        return max(self._anchor + monotonic, self._earliest)

    def follow(self, monotonic: float, *, may_run_backward: bool) -> None:
        """Set this clock to the wall clock. After a backward step it pauses instead, unless ``may_run_backward``."""
        self._earliest = -inf if may_run_backward else self.now(monotonic)
        self._anchor += self.difference
        self.difference, self.jumps = 0.0, 0

    def detect_step(self, wall: float, monotonic: float) -> float:
        """Return how many seconds the wall clock has stepped since the last call, or 0 if it has not stepped."""
        difference = wall - self._anchor - monotonic
        step, self.difference = difference - self.difference, difference
        if abs(step) <= SMALLEST_STEP_S:
            return 0.0
        self.jumps += 1
        return step

    def steady(self, wall_stamp: float) -> float:
        """Convert a current wall clock timestamp to this clock."""
        return wall_stamp - self.difference


READY = "ready"
"""The log event with which an agent tells ``dgorl fleet`` that it is ready and waits for the start time."""

log = logging.getLogger("dgorl.agent")


class Pace(Protocol):
    """A clock that replaces the system clock when an agent follows a recording or a simulator."""

    @property
    def rate(self) -> float:
        """The approximate speed of this clock relative to real time."""

    def now(self) -> float:
        """Return the robot's time in seconds. It never runs backward."""

    def recording(self) -> float:
        """Return the current time of the recording or simulation in seconds."""


@dataclass(frozen=True)
class RecordingClock:
    """A robot clock that follows a recording, which plays ``rate`` times as fast as real time.

    The recording is at ``origin`` when the monotonic clock shows ``at``. The robot's clock is ahead of the recording by
    ``offset`` seconds, plus ``drift`` ppm of the time since ``origin``.
    """

    origin: float
    at: float
    rate: float = 1.0
    offset: float = 0.0
    drift: float = 0.0

    def recording(self) -> float:
        """Return the current time of the recording in seconds."""
        return self.origin + (time.monotonic() - self.at) * self.rate

    def now(self) -> float:
        """Return the robot's time in seconds."""
        return self.to_robot(self.recording())

    def to_robot(self, stamp: float) -> float:
        """Convert a time of the recording to the robot's clock. Without offset and drift, it is exactly unchanged."""
        return stamp + self.offset + 1e-6 * self.drift * (stamp - self.origin)

    def to_recording(self, stamp: float) -> float:
        """Convert a time on the robot's clock to the time of the recording."""
        if not self.offset and not self.drift:
            return stamp
        return self.origin + (stamp - self.offset - self.origin) / (1.0 + 1e-6 * self.drift)


@dataclass
class MachineClock:
    """The system clock of an agent. It ignores steps of the wall clock until :meth:`follow` is called."""

    _steady: SteadyClock = field(default_factory=lambda: SteadyClock(time.time(), time.monotonic()))

    def now(self) -> float:
        """Return the robot's time in seconds."""
        return self._steady.now(time.monotonic())

    def ahead(self) -> float:
        """Return how many seconds the wall clock, which sensors use, has stepped ahead of this clock, and log new
        steps.
        """
        before, wall, after = time.monotonic(), time.time(), time.monotonic()
        # If the process was interrupted between reading the two clocks, their difference means nothing.
        if after - before < SMALLEST_STEP_S / 5 and (jump := self._steady.detect_step(wall, after)):
            log.warning("the wall clock jumped", extra={"fields": {"by_s": round(jump, 3)}})
        return self._steady.difference if self._steady.jumps else 0.0

    def follow(self, *, may_run_backward: bool) -> None:
        """Adopt the system clock as it was at the last call of :meth:`ahead`."""
        self._steady.follow(time.monotonic(), may_run_backward=may_run_backward)


def wait_for_start(lines: LinesIn) -> float:
    """Log that the agent is ready, and return the start time that ``dgorl fleet`` sends as the first input line.

    The time is in seconds on the monotonic clock. Raises ConfigurationError if that line is not a number.
    """
    log.info(READY, extra={"fields": {"pid": os.getpid()}})
    line = next(iter(lines), b"")
    try:
        return float(line)
    except ValueError:
        what = f"stdin: the first line must be the start time in seconds, got {line!r}"
        raise ConfigurationError(f"{what}; pass --at, or leave out --recording-start on a real robot") from None
