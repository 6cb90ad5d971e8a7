"""The chain of checks between every source of measurements and the estimator.

Files, bags, the agent, the ROS 2 node, the hub and ``Localizer.add`` all use it. Two checks revise measurements that
have been used, so they run inside the measurement store, which all of these share too: those of gyros and of bearings.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from math import inf
from threading import RLock
from typing import Any

from dgorl.configuration import Configuration
from dgorl.measurements import Displacement, Measurement, Odometry
from dgorl.sensing.antenna_wiring import WiringCheck
from dgorl.sensing.check import Check
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.fix_units import DegreeCheck
from dgorl.sensing.height_direction import HeightCheck
from dgorl.sensing.kinds import base_class, robots_of
from dgorl.sensing.nlos_flags import FlagCheck
from dgorl.sensing.screening import StreamScreen

CHECKS: tuple[type[Check[Any]], ...] = (FlagCheck, WiringCheck, DegreeCheck, HeightCheck)
"""The table of ``tests/integration/sensors/test_ways_in.py`` tries each of their subjects on every way in."""

_BY_SUBJECT = {check.subject: [each for each in CHECKS if each.subject is check.subject] for check in CHECKS}


class _Chain:
    """The checks of each robot. One begins with the first measurement that concerns it."""

    def __init__(self, configuration: Configuration, skipped: Counter[str], *, is_live: bool) -> None:
        self._configuration = configuration
        self._skipped = skipped
        self._is_live = is_live
        self._checks: dict[str, dict[type, list[Check[Any]]]] = {}
        self._driven_until: dict[str, float] = {}

    def __iter__(self) -> Iterator[Check[Any]]:
        return (check for _, own in sorted(self._checks.items()) for checks in own.values() for check in checks)

    def observe(self, m: Measurement) -> Sequence[Check[Any]]:
        """Show a measurement to the checks of its robot, and return those that judge it."""
        if isinstance(m, (Odometry, Displacement)):
            if m.end > self._driven_until.get(m.robot, -inf):
                self._driven_until[m.robot] = m.end
                for checks in self._checks.get(m.robot, {}).values():
                    for each in checks:
                        each.observe_odometry(m)
            return ()
        subject = base_class(type(m))
        if subject not in _BY_SUBJECT:
            return ()
        robot = robots_of(m)[0]
        own = self._checks.setdefault(robot, {})
        if subject not in own:
            own[subject] = [kind(robot, self._configuration, is_live=self._is_live) for kind in _BY_SUBJECT[subject]]
        for each in own[subject]:
            each.observe(m)
        return own[subject]

    def correct(self, m: Measurement, checks: Sequence[Check[Any]]) -> Measurement | None:
        """Return a measurement as its checks correct it, and count it if it is withheld."""
        for check in checks:
            if check.fault is not None:
                if (corrected := check.correct(m)) is None:
                    self._skipped[check.omission] += 1
                    return None
                m = corrected
        return m

    def faults(self) -> list[SensorFault]:
        """Return the present faults, by robot."""
        return [check.fault for check in self if check.fault is not None]


class LiveChecks:
    """Checks measurements as they arrive, from any thread. ``skipped`` counts the withheld ones by reason."""

    def __init__(self, configuration: Configuration, skipped: Counter[str]) -> None:
        self._screen = StreamScreen(skipped)
        self._chain = _Chain(configuration, skipped, is_live=True)
        self._lock = RLock()

    def apply(self, m: Measurement) -> Measurement | None:
        """Return a measurement as it is to be used, or None if it is withheld."""
        with self._lock:
            return self._chain.correct(m, self._chain.observe(m)) if self._screen.accept(m) else None

    def faults(self) -> list[SensorFault]:
        """Return the present faults, by robot."""
        with self._lock:
            return self._chain.faults()


def check_recording(
    measurements: Sequence[Measurement], configuration: Configuration, skipped: Counter[str]
) -> tuple[Sequence[Measurement], list[SensorFault]]:
    """Return the corrected measurements of a screened recording in the order of time, and its faults."""
    checks = _Chain(configuration, skipped, is_live=False)
    judges = list(map(checks.observe, measurements))
    for check in checks:
        check.conclude()
    if faults := checks.faults():
        return list(filter(None, map(checks.correct, measurements, judges, strict=True))), faults
    return measurements, faults
