"""Notices fixes that have degrees of latitude and longitude in place of meters."""

from collections import defaultdict
from collections.abc import Iterable
from math import hypot, inf

from dgorl.findings import Code
from dgorl.measurements import Fix, Measurement, Movement
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.rest import motion_of

LEAST_TRAVEL_M = 2.0
"""The fixes are judged each time that the robot has driven this far."""
MOST_DEGREES_PER_METER = 1e-4
"""A meter is about 1e-5 degrees. The margin allows for noise and for high latitudes."""
LONGEST_PAUSE_S = 10.0
"""After a longer pause between fixes, the robot may have returned to the same position."""


class DegreeCheck:
    """Compares how far one robot's fixes move with its odometry. ``fault`` is set while they appear to be degrees."""

    def __init__(self) -> None:
        self.fault: SensorFault | None = None
        self.votes = 0
        """How many more of the verdicts were for degrees than for meters."""
        self._first: Fix | None = None
        self._last_stamp = -inf
        self._travel_m = 0.0

    def add_odometry(self, row: Movement) -> None:
        """Count the distance that the robot has driven."""
        if self._first is not None:
            self._travel_m += hypot(*motion_of(row)[:2])

    def add_fix(self, fix: Fix) -> None:
        """Judge the next fix. An operator's pose says nothing about the source of the others."""
        if fix.by_operator:
            return
        first = self._first
        has_paused = fix.stamp - self._last_stamp > LONGEST_PAUSE_S
        self._last_stamp = fix.stamp
        if first is not None and not has_paused:
            change = hypot(fix.x - first.x, fix.y - first.y)
            if change > MOST_DEGREES_PER_METER * max(self._travel_m, LEAST_TRAVEL_M):
                self.fault = None
                self.votes -= 1
            elif self._travel_m < LEAST_TRAVEL_M:
                return
            elif change > 0 and max(abs(fix.x), abs(fix.y)) <= 360:
                self.fault = self.fault or _fixes_in_degrees(first)
                self.votes += 1
        self._first = fix
        self._travel_m = 0.0


def find_fixes_in_degrees(measurements: Iterable[Measurement]) -> dict[str, SensorFault]:
    """Return the fault of each robot most of whose fixes are in degrees. The measurements must be in time order."""
    checks = defaultdict[str, DegreeCheck](DegreeCheck)
    faults: dict[str, SensorFault] = {}
    for m in measurements:
        if isinstance(m, Movement):
            checks[m.robot].add_odometry(m)
        elif isinstance(m, Fix):
            checks[m.robot].add_fix(m)
            if fault := checks[m.robot].fault:
                faults.setdefault(m.robot, fault)
    return {robot: fault for robot, fault in faults.items() if checks[robot].votes > 0}


def _fixes_in_degrees(first: Fix) -> SensorFault:
    symptom = "hardly changes while the robot drives, so x and y appear to be degrees instead of meters"
    advice = "give them as `latitude` and `longitude`, and set `origin` in team.yaml"
    action = "these fixes are left out"
    return SensorFault(first.robot, "position of the fixes", first.stamp, symptom, action, advice, Code.FIX_IN_DEGREES)
