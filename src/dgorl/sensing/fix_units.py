"""Notices fixes that have degrees of latitude and longitude in place of meters."""

from collections import deque
from math import hypot, inf

from dgorl.configuration import Configuration
from dgorl.findings import Code
from dgorl.measurements import Fix, Movement
from dgorl.sensing.check import Check
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.rest import motion_of

LEAST_TRAVEL_M = 2.0
"""The fixes are judged each time that the robot has driven this far."""
MOST_DEGREES_PER_METER = 1e-4
"""A meter is about 1e-5 degrees. The margin allows for noise and for high latitudes."""
LONGEST_PAUSE_S = 10.0
"""After a longer pause between fixes, the robot may have returned to the same position."""
LEAD_S = 1.0
"""Odometry that is further ahead of a fix counts only for a later one."""


class DegreeCheck(Check[Fix]):
    """Compares how far a robot's fixes move with its odometry, and withholds them while they appear to be degrees."""

    subject = Fix
    omission = "fix in degrees instead of meters"

    def __init__(self, robot: str, configuration: Configuration, *, is_live: bool) -> None:
        super().__init__(robot, configuration, is_live=is_live)
        self._votes = 0
        """How many more of the verdicts were for degrees than for meters."""
        self._first_fault: SensorFault | None = None
        self._first: Fix | None = None
        self._last_stamp = -inf
        self._steps = deque[Movement]()
        """The odometry that no fix has followed yet."""
        self._travel_m = 0.0

    def observe_odometry(self, step: Movement) -> None:
        """Keep a step, unless the fixes have paused."""
        if self._last_stamp < step.end <= self._last_stamp + LONGEST_PAUSE_S:
            self._steps.append(step)
        elif self._first is not None and self._first.stamp < step.end <= self._last_stamp:
            self._travel_m += hypot(*motion_of(step)[:2])

    def observe(self, m: Fix) -> None:
        """Judge the next fix. An operator's pose says nothing about the source of the others."""
        if m.by_operator or m.stamp <= self._last_stamp:
            return
        while self._steps and self._steps[0].end <= m.stamp + LEAD_S:
            self._travel_m += hypot(*motion_of(self._steps.popleft())[:2])
        first = self._first
        has_paused = m.stamp - self._last_stamp > LONGEST_PAUSE_S
        self._last_stamp = m.stamp
        if first is not None and not has_paused:
            change = hypot(m.x - first.x, m.y - first.y)
            if change > MOST_DEGREES_PER_METER * max(self._travel_m, LEAST_TRAVEL_M):
                self.fault = None
                self._votes -= 1
            elif self._travel_m < LEAST_TRAVEL_M:
                return
            elif change > 0 and max(abs(m.x), abs(m.y)) <= 360:
                self.fault = self.fault or _fixes_in_degrees(first)
                self._first_fault = self._first_fault or self.fault
                self._votes += 1
        self._first = m
        self._travel_m = 0.0

    def conclude(self) -> None:
        """Let the majority of the verdicts decide."""
        self.fault = self._first_fault if self._votes > 0 else None

    def correct(self, m: Fix) -> Fix | None:
        """Withhold a fix, unless it is an operator's pose."""
        return m if m.by_operator else None


def _fixes_in_degrees(first: Fix) -> SensorFault:
    symptom = "hardly changes while the robot drives, so x and y appear to be degrees instead of meters"
    advice = "give them as `latitude` and `longitude`, and set `origin` in team.yaml"
    action = "these fixes are left out"
    return SensorFault(first.robot, "position of the fixes", first.stamp, symptom, action, advice, Code.FIX_IN_DEGREES)
