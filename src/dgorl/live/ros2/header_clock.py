"""Decides whether a topic's timestamps come from another clock, or its messages have only waited in a queue."""

OTHER_CLOCK_NS = 2 * 10**9
"""A timestamp this near its message's arrival time proves that the topic uses the robot's clock."""
LONGEST_BACKLOG_NS = 300 * 10**9
"""No message waits longer than this. A full queue holds this much of a topic at under 2 Hz."""
STEADY_NS, STEADY_JITTER_NS = 5 * 10**9, 25 * 10**7
"""A delay that varies by no more than the jitter for this long is a clock offset, because a queue grows or drains."""


class HeaderClock:
    """Converts one topic's timestamps to the robot's clock. All times are in nanoseconds.

    Timestamps are kept for as long as a backlog explains them. Shifting those of late messages would pass old motion
    off as current, whereas keeping those of another clock only makes the input late, which is reported. Without
    ``may_shift``, they are always kept.
    """

    def __init__(self, *, may_shift: bool) -> None:
        self.backlog_ns = 0
        """How long ago the last message was measured when it arrived."""
        self.shift_ns = 0
        """What is added to the timestamps at present."""
        self._may_shift = may_shift
        self._steady: tuple[int, int, int] | None = None
        """The arrival time since which the delay has been steady, and the least and the largest delay since then."""

    def convert(self, stamp_ns: int, arrival_ns: int) -> int:
        """Return the time of a measurement with the given timestamp and time of arrival."""
        delay = arrival_ns - stamp_ns
        self._may_shift &= abs(delay) > OTHER_CLOCK_NS
        since, least, largest = self._steady or (arrival_ns, delay, delay)
        least, largest = min(least, delay), max(largest, delay)
        if largest - least > STEADY_JITTER_NS:
            since, least, largest = arrival_ns, delay, delay
        self._steady = since, least, largest
        if not self._may_shift:
            self.shift_ns = 0
        elif not 0 <= delay - self.shift_ns <= LONGEST_BACKLOG_NS:  # The least delay is the truest.
            self.shift_ns = delay
        elif delay - self.shift_ns > OTHER_CLOCK_NS and arrival_ns - since >= STEADY_NS:
            self.shift_ns = least
        self.backlog_ns = delay - self.shift_ns
        return stamp_ns + self.shift_ns
