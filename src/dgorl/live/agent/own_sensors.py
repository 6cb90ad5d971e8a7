"""Checks a live robot's own sensors, and keeps the results in its journal."""

from collections import deque
from collections.abc import Iterator
from dataclasses import replace
from math import inf

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.gyro import GyroFusion, GyroMemory, build_context
from dgorl.findings import Code
from dgorl.measurements import Bearing, Fix, Measurement, Movement, YawRate
from dgorl.protocol.bundles.bundle import Sealed
from dgorl.protocol.bundles.wire import reopen
from dgorl.protocol.journal.journal import Journal
from dgorl.sensing.corrections import Corrector, split_corrections
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.fix_units import DegreeCheck
from dgorl.sensing.held_fix import FixRepeater
from dgorl.sensing.mirrored_bearings import mirrored_bearings
from dgorl.sensing.nlos_flags import FlagCheck
from dgorl.sensing.witness import CollectedData

KEPT_S, MOST_BUNDLES = 30.0, 4096
"""The checks look at the bundles of this many seconds, and at no more than this number."""
LATE_INPUT_S = 1.0
"""The robot's own input has fallen behind if it is more than this many seconds old."""
STARTUP_S = 10.0
"""Input may queue up for this many seconds after a start, while the journal is read and the estimate is restored."""
BIAS_STEP = 5e-4
"""The gyro's bias is stored again once it has changed by this many rad/s, which spares the disk."""


def late_odometry(robot: str, end: float, now: float) -> tuple[SensorFault, ...]:
    """Return a fault if a robot's own odometry, which reaches until ``end`` seconds, has fallen behind ``now``."""
    if not LATE_INPUT_S < now - end < inf:
        return ()
    symptom, action = f"is {now - end:.1f} s behind", "the robot's motion is unknown, so its peers lose their status"
    advice = "check the odometry source and the CPU load"
    return (SensorFault(robot, "odometry input", end, symptom, action, advice, Code.INPUT_LATE),)


class OwnSensors:
    """The checks of one robot's sensors. ``gyro`` continues from what the journal knows."""

    def __init__(self, robot: str, configuration: Configuration, journal: Journal) -> None:
        self._robot, self._configuration, self._journal = robot, configuration, journal
        self._bundles: deque[tuple[float, str, bytes]] = deque(maxlen=MOST_BUNDLES)
        self._bearing_faults: list[SensorFault] = []
        self._check_bearings_at, self._carried = inf, (-inf, -inf)
        self._motion, self._others = map(Corrector, split_corrections(configuration))
        self._flags = FlagCheck()
        self._degrees = DegreeCheck()
        self.repeater = FixRepeater()
        context = build_context(configuration, robot, lambda: CollectedData(configuration, self._recent()))
        self.gyro = GyroFusion(context, journal.sensors.gyro)

    @property
    def faults(self) -> tuple[SensorFault, ...]:
        """The faults that have been found."""
        degrees = filter(None, [self._degrees.fault])
        return (*self.gyro.state.faults(self._robot), *self._bearing_faults, *self._flags.faults(), *degrees)

    @property
    def is_carried(self) -> bool:
        """Whether the robot has been picked up, and not put down yet."""
        return self._carried[1] == inf

    def carrying(self) -> tuple[SensorFault, ...]:
        """Return a notice while the robot is carried. It is none of the ``faults``, which the journal keeps."""
        if not self.is_carried:
            return ()
        symptom, action = "is left out, because the robot is `carried`", "its peers locate it as a tag"
        advice = "send `moved` once the robot has been put down"
        return (SensorFault(self._robot, "odometry", self._carried[0], symptom, action, advice, Code.CARRIED),)

    def pick_up(self, stamp: float) -> None:
        """Leave out the odometry and the gyro from ``stamp`` seconds on, so that the robot is located as a tag."""
        self.repeater.release(stamp)
        if not self.is_carried:
            self._carried = stamp, inf

    def put_down(self, stamp: float) -> None:
        """Use the odometry and the gyro again from ``stamp`` seconds on."""
        self.repeater.release(stamp)
        if self.is_carried:
            self._carried = self._carried[0], stamp

    def correct(self, measured: Measurement) -> Measurement | None:
        """Return one of the robot's measurements as it is to be sent, or None if it is left out."""
        if self._carried[1] > -inf and isinstance(measured, Movement | YawRate):
            start, end = (measured.stamp,) * 2 if isinstance(measured, YawRate) else (measured.start, measured.end)
            if start < self._carried[1] and end > self._carried[0]:
                return None
        corrected = self._motion.apply(measured)
        if isinstance(corrected, Movement):
            self._degrees.add_odometry(corrected)
        elif isinstance(corrected, Fix):
            self._degrees.add_fix(corrected)
            return None if self._degrees.fault and not corrected.by_operator else corrected
        return None if corrected is None else self._flags.apply(corrected)

    def note(self, sealed: Sealed, now: float) -> None:
        """Keep a bundle of any robot as evidence. It stays encoded, because it is rarely needed."""
        self._bundles.append((now, sealed.bundle.robot, sealed.data))
        while self._bundles[0][0] < now - KEPT_S:
            self._bundles.popleft()
        if sealed.bundle.robot != self._robot or self._bearing_faults:
            return
        if now >= self._check_bearings_at:
            self._check_bearings_at, action = inf, "its bearings are used as they are, so estimates may be wrong"
            self._bearing_faults += mirrored_bearings(self._recent(self._robot), self._configuration.bearings, action)
        elif any(isinstance(m, Bearing) for m in sealed.bundle.readings):
            self._check_bearings_at = min(self._check_bearings_at, now + KEPT_S)

    def save(self) -> None:
        """Write the gyro's bias and the faults to the journal if they have changed. Raises JournalError."""
        old, gyro, faults = self._journal.sensors, GyroMemory.of(self.gyro.state), self.faults
        is_same = abs(gyro.bias - old.gyro.bias) < BIAS_STEP and replace(gyro, bias=old.gyro.bias) == old.gyro
        known = {fault.kind for fault in old.faults}
        new = tuple(fault for fault in faults if fault.kind not in known)
        if new or not is_same:
            self._journal.set_sensors(replace(old, gyro=gyro, faults=(*old.faults, *new)))

    def save_segment(self, number: int) -> None:
        """Write the number of the newest trajectory segment to the journal, if it has changed. Raises JournalError.

        A restart ends a carrying as ``moved`` does, so the odometry then continues in the next segment.
        """
        journal = self._journal
        number += self.is_carried
        if number > journal.sensors.segment_in(journal.epoch):
            journal.set_sensors(replace(journal.sensors, segment=(journal.epoch, number)))

    def _recent(self, robot: str | None = None) -> Iterator[Measurement]:
        for _, author, data in self._bundles:
            if robot in (None, author):
                yield from self._others.apply_all(reopen(data).bundle.measurements)
