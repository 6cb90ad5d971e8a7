"""Corrects the bearings of a sensor that turns out to be mirrored, including those that have been used."""

from collections.abc import Iterable, Sequence
from math import inf

from dgorl.configuration import Configuration
from dgorl.estimator.store.selection import ScalarMeasurement
from dgorl.estimator.store.tables import Table
from dgorl.measurements import Bearing, Movement
from dgorl.se2 import wrap
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.kinds import reduce_to_side
from dgorl.sensing.mirrored_bearings import MirrorWatch


class Mirrors:
    """Watches each robot that measures bearings, unless the settings declare it as mirrored."""

    def __init__(self, configuration: Configuration, table: Table) -> None:
        self._settings = configuration.bearings
        self._tags = configuration.tags
        self._table = table
        self._watches: dict[str, MirrorWatch] = {}

    def observe(self, bearings: Sequence[Bearing], odometry: Iterable[Movement], oldest: float) -> float:
        """Take new measurements as evidence, and correct the table's rows after ``oldest`` seconds if they need it.

        Returns the earliest time in seconds that changed.
        """
        for robot in {m.observer for m in bearings} - self._watches.keys():
            if not self._settings.is_mirrored(robot):
                self._watches[robot] = MirrorWatch(robot)
        if not self._watches:
            return inf
        known = {fault.robot for fault in self.faults()}
        for step in odometry:
            if step.robot in self._watches:
                self._watches[step.robot].add_odometry(step)
        for m in bearings:
            if m.observer in self._watches:
                self._watches[m.observer].follow(m)
        found = (fault.robot for fault in self.faults() if fault.robot not in known)
        return min((self._table.revise(robot, oldest, self.correct) for robot in found), default=inf)

    def correct(self, row: ScalarMeasurement) -> ScalarMeasurement | None:
        """Return a calibrated bearing as it is used. That of a tag is left out, because a side cannot locate one."""
        if (watch := self._watches.get(row.a)) is None or watch.fault is None:
            return row
        if row.b in self._tags:
            return None
        side, sigma = reduce_to_side(row.value - self._settings.offset, row.sigma)
        return row._replace(value=float(wrap(side + self._settings.offset)), sigma=sigma)

    def faults(self) -> list[SensorFault]:
        """Return a fault for each robot whose bearings are corrected."""
        return [watch.fault for _, watch in sorted(self._watches.items()) if watch.fault is not None]
