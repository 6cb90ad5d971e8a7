"""Checks a live robot's own sensors, and keeps the results in its journal."""

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.gyro import GyroFusion, GyroMemory, build_context
from dgorl.findings import Code
from dgorl.live.agent.handling import Handling
from dgorl.measurements import Measurement
from dgorl.protocol.bundles.bundle import Sealed
from dgorl.protocol.bundles.wire import reopen
from dgorl.protocol.journal.journal import Journal
from dgorl.sensing.checks import LiveChecks
from dgorl.sensing.corrections import Corrector, split_corrections
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.witness import CollectedData

KEPT_S, MOST_BUNDLES = 30.0, 4096
"""The gyro's checks look at the bundles of this many seconds, and at no more than this number."""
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

    def __init__(self, robot: str, configuration: Configuration, journal: Journal, skipped: Counter[str]) -> None:
        self._robot = robot
        self._journal = journal
        self._bundles: deque[tuple[float, bytes]] = deque(maxlen=MOST_BUNDLES)
        self._motion, self._others = map(Corrector, split_corrections(configuration))
        self._checks = LiveChecks(configuration, skipped)
        self.handling = Handling(robot)
        context = build_context(configuration, robot, lambda: CollectedData(configuration, self._recent()))
        self.gyro = GyroFusion(context, journal.sensors.gyro)

    @property
    def faults(self) -> tuple[SensorFault, ...]:
        """The faults that have been found."""
        return (*self.gyro.state.faults(self._robot), *self._checks.faults())

    def correct(self, measured: Measurement) -> Measurement | None:
        """Return one of the robot's measurements as it is to be sent, or None if it is left out."""
        corrected = None if self.handling.voids(measured) else self._motion.apply(measured)
        return None if corrected is None else self._checks.apply(corrected)

    def note(self, sealed: Sealed, now: float) -> None:
        """Keep a bundle of any robot as evidence. It stays encoded, because it is rarely needed."""
        self._bundles.append((now, sealed.data))
        while self._bundles[0][0] < now - KEPT_S:
            self._bundles.popleft()

    def save(self, faults: Sequence[SensorFault]) -> None:
        """Write the gyro's bias and the faults to the journal if they have changed. Raises JournalError."""
        old = self._journal.sensors
        gyro = GyroMemory.of(self.gyro.state)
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
        number += self.handling.is_carried
        if number > journal.sensors.segment_in(journal.epoch):
            journal.set_sensors(replace(journal.sensors, segment=(journal.epoch, number)))

    def _recent(self) -> Iterator[Measurement]:
        for _, data in self._bundles:
            yield from self._others.apply_all(reopen(data).bundle.measurements)
