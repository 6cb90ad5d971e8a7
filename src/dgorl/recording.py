"""Records the measurements that a program gives to a ``Localizer``, and saves them as a log folder."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from threading import Lock
from warnings import warn

from dgorl import se2
from dgorl.configuration import supplied_settings
from dgorl.errors import LogError, expect
from dgorl.kinds import robots_of
from dgorl.localizer import Localizer
from dgorl.logs.log import Log, in_order
from dgorl.logs.team_yaml import SECTIONS
from dgorl.logs.writer import write_folder
from dgorl.measurements import WORLD, Displacement, Measurement, Movement, Odometry, RelativePose, Start, valid_name
from dgorl.output_files import check_new

_NAME_RULE = "a log folder needs names of letters, digits, `_`, `-` and dots"


class Recording:
    """The measurements that a localizer has received since :func:`record` began. They are kept in memory."""

    def __init__(self, localizer: Localizer, path: Path) -> None:
        self.path = path
        """The log folder."""
        self._localizer = localizer
        self._measurements: list[Measurement] = []
        self._saving = Lock()

    def save(self) -> None:
        """Write everything that was recorded so far. Raises DgorlError if that fails, and keeps the earlier files."""
        with self._saving:
            write_folder(self._log(), self.path)

    def _log(self) -> Log:
        configuration = self._localizer.team.configuration
        unique = set(self._measurements.copy())  # Other threads may be adding to the list.
        names = {name for measurement in unique for name in robots_of(measurement)} - {WORLD}
        if invalid := {name for name in names if not valid_name(name)}:
            warn(f"{self.path}: the measurements of {sorted(invalid)} are left out; {_NAME_RULE}", stacklevel=3)
        measurements: list[Measurement] = []
        odometry: dict[str, list[Movement]] = defaultdict(list)
        starts: dict[str, Start] = {}
        for m in in_order(m for m in unique if invalid.isdisjoint(robots_of(m))):
            if isinstance(m, Movement):
                odometry[m.robot].append(m)
            elif not isinstance(m, RelativePose):
                measurements.append(m)
            elif m.reference != WORLD:
                measurements.append(replace(m, prior=False))
            elif m.robot not in starts:
                starts[m.robot] = Start(float(m.stamp), (float(m.x), float(m.y), float(m.theta)))
            else:
                warn(f"{self.path}: a log holds only the first known pose of {m.robot}", stacklevel=3)
        steps = [step for own in odometry.values() for step in _with_consecutive_epochs(own)]
        # One table holds the odometry of all robots, so it has either twists or displacements.
        measurements += map(_as_displacement, steps) if Displacement in set(map(type, steps)) else steps
        names |= {self._localizer.robot, *self._localizer.robots, *configuration.antennas, *configuration.odometry}
        robots = tuple(sorted(filter(valid_name, names - {"default", *configuration.beacons})))
        settings = {name: value for name, value in supplied_settings(configuration).items() if name in SECTIONS}
        return Log(self.path, robots, in_order(measurements), starts=starts, configuration=settings)


@contextmanager
def record(localizer: Localizer, path: str | Path) -> Iterator[Recording]:
    """Record every measurement that is added inside a ``with`` block, and save them as the log folder ``path``.

    The log is also saved if the block ends with an exception or Ctrl-C. It includes the known initial poses and the
    settings of the sensors. A block that adds nothing writes no log and gives a warning. Raises DgorlError at the start
    if ``path`` exists or a log cannot hold a robot's name.
    """
    expect(localizer, Localizer, "record takes a Localizer, as record(localizer, 'my_log')")
    recording = Recording(localizer, Path(path).absolute())
    check_new(recording.path, remedy="choose another path for the log")
    for name in (localizer.robot, *localizer.robots):
        if not valid_name(name):
            raise LogError(recording.path, None, f"{_NAME_RULE}; rename the robot {name!r}")
    listeners, listener = localizer.team.listeners, recording._measurements.append
    listeners.append(listener)
    try:
        yield recording
    finally:
        listeners.remove(listener)
        if recording._measurements:  # An empty log would only be in the way of the program's next start.
            recording.save()
    if not recording._measurements:  # After an exception, this warning would distract from the cause.
        remedy = "call `add` of the same localizer inside the `with` block"
        warn(f"{recording.path}: no log was written, because no measurement was added; {remedy}", stacklevel=3)


def _with_consecutive_epochs(steps: Iterable[Movement]) -> Iterator[Movement]:
    """Number the epochs of one robot's sorted odometry from zero, as a log folder does.

    The first steps of an epoch are left out if they overlap the previous epoch.
    """
    number, previous = 0, None
    for step in steps:
        if previous is not None and step.epoch != previous.epoch:
            if step.start < previous.end:
                continue
            number += 1
        previous = step
        yield replace(step, start=float(step.start), epoch=number)  # YAML cannot hold a NumPy number.


def _as_displacement(step: Movement) -> Displacement:
    if not isinstance(step, Odometry):
        return step
    motion = se2.arc((step.v, 0.0, step.omega), step.end - step.start)
    return Displacement(step.robot, step.start, step.end, *motion, None, step.epoch, step.gyro_aided)
