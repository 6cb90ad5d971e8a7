"""Finds radios that report NLOS for every range, so that none of their ranges would be used."""

from dataclasses import replace
from math import inf

from dgorl.configuration import Configuration
from dgorl.findings import Code
from dgorl.measurements import Range
from dgorl.sensing.check import Check
from dgorl.sensing.faults import SensorFault

LEAST_RANGES = 100
"""Fewer ranges may all be blocked."""
LEAST_LIVE_S = 30.0
"""A live check waits this many seconds, because a robot may really start behind a wall."""
STUCK_SHARE = 0.98
"""A radio's flag is stuck if it marks this share of its ranges."""


class FlagCheck(Check[Range]):
    """Drops the NLOS probability of a radio for as long as its ranges so far show that the flag is stuck."""

    subject = Range

    def __init__(self, robot: str, configuration: Configuration, *, is_live: bool) -> None:
        super().__init__(robot, configuration, is_live=is_live)
        self._first = inf
        self._total = 0
        self._flagged = 0
        self._latest: dict[str, float] = {}
        """The time of the newest range to each peer."""
        self._stuck_at = -inf

    def observe(self, m: Range) -> None:
        """Count a range."""
        if m.stamp <= self._latest.get(m.peer, -inf):
            return
        self._latest[m.peer] = m.stamp
        self._first = min(self._first, m.stamp)
        self._total += 1
        self._flagged += (m.nlos_probability or 0) > 0.5
        if self._flagged < max(STUCK_SHARE * self._total, LEAST_RANGES):
            self.fault = None
        elif self.fault is None and not (self.is_live and m.stamp - self._first < LEAST_LIVE_S):
            self._stuck_at = m.stamp if self.is_live else -inf
            symptom = "reports NLOS for nearly every range"
            action = "its nlos_probability is ignored"
            advice = "check that 1 means blocked and 0 means line of sight"
            self.fault = SensorFault(self.robot, "radio", self._first, symptom, action, advice, Code.NLOS_FLAG_STUCK)

    def correct(self, m: Range) -> Range:
        """Return a range without its flag. An earlier one stays, so that it equals the copy that has been used."""
        return replace(m, nlos_probability=None) if m.stamp > self._stuck_at else m
