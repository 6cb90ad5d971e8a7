"""Records the measurements that a program gives to a ``Localizer`` as a log folder, while the program runs."""

from collections import defaultdict, deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from threading import Event, Lock, Thread
from warnings import warn

from dgorl.configuration import Configuration, supplied_settings
from dgorl.errors import DgorlError, LogError, expect
from dgorl.io.output_files import signals_deferred
from dgorl.localizer import Localizer
from dgorl.logs.appender import FolderAppender
from dgorl.logs.log import in_order
from dgorl.logs.odometry_timeline import OdometryTimeline, as_displacement
from dgorl.logs.team_yaml import SECTIONS, TeamYaml
from dgorl.measurements import (
    WORLD,
    Displacement,
    Height,
    Measurement,
    Movement,
    Range,
    RelativePose,
    Rssi,
    valid_name,
)
from dgorl.runtime.resources import before_termination
from dgorl.sensing.kinds import is_position, robots_of
from dgorl.sensing.radio import antennas_of

WRITE_PERIOD_S = 1.0
"""The time between two writes, and so about the most that a power loss or SIGKILL can cost."""
_NAME_RULE = "a log folder needs names of letters, digits, `_`, `-` and dots, other than `world`"


class Recording:
    """The log folder into which :func:`record` writes the measurements that a localizer receives."""

    def __init__(self, localizer: Localizer, path: Path) -> None:
        self.path = path
        """The log folder."""
        self._configuration = configuration = localizer.team.configuration
        self._names = {localizer.robot, *localizer.robots, *configuration.antennas, *configuration.odometry}
        self._names.update(filter(None, [configuration.reference]))
        self._added: deque[Measurement] = deque()
        self._odometry: dict[str, OdometryTimeline] = defaultdict(partial(OdometryTimeline, path))
        self._has_displacements = False
        self._starts: dict[str, RelativePose] = {}
        self._is_reported: dict[str, bool] = {}
        """For each reason for leaving measurements out, whether ``save`` has warned of it."""
        self._is_empty = True
        self._writing = Lock()
        self._folder = FolderAppender(path, self._team())

    def save(self) -> None:
        """Write everything that was recorded so far. Raises DgorlError if that fails, and may then be called again."""
        self._write(settle_overlaps=True)
        for reason, is_reported in self._is_reported.copy().items():
            if not is_reported:
                self._is_reported[reason] = True
                warn(f"{self.path}: {reason}", stacklevel=2)

    def _write_until(self, stop: Event) -> None:
        has_failed = False
        while not stop.wait(WRITE_PERIOD_S):
            try:
                self._write()
            except DgorlError as error:
                if not has_failed:
                    warn(f"{error} The measurements stay in memory until they can be written.", stacklevel=1)
                has_failed = True

    def _write(self, *, settle_overlaps: bool = False) -> None:
        # Ctrl-C would lose the measurements in hand, and the handler of SIGTERM would wait for this lock forever.
        with signals_deferred(), self._writing:
            added = dict.fromkeys(self._added.popleft() for _ in range(len(self._added)))
            usable = in_order(filter(self._accept, added))
            self._add_odometry([m for m in usable if isinstance(m, Movement)], settle_overlaps)
            others = (m for m in usable if not isinstance(m, Movement))
            self._folder.add([replace(m, prior=False) if isinstance(m, RelativePose) else m for m in others])
            self._folder.team = self._team()
            self._is_empty &= not added
            if not self._is_empty:
                self._folder.flush()

    def _accept(self, m: Measurement) -> bool:
        """Note a measurement's robots, and return whether it belongs in a table. Known poses go into team.yaml."""
        is_start = isinstance(m, RelativePose) and m.reference == WORLD
        names = robots_of(m)[is_start:]
        if problem := _find_problem(m, names, self._configuration):
            self._is_reported.setdefault(problem, False)
            return False
        self._names.update(names)
        if is_start and isinstance(m, RelativePose) and (first := self._starts.setdefault(m.robot, m)) != m:
            self._starts[m.robot] = m if m.stamp < first.stamp else first
            self._is_reported.setdefault(f"a log holds only the first known pose of {m.robot}", False)
        return not is_start

    def _add_odometry(self, steps: Sequence[Movement], settle_overlaps: bool) -> None:
        by_robot: dict[str, list[Movement]] = defaultdict(list)
        for step in steps:
            by_robot[step.robot].append(step)
        rows = [part for robot, own in by_robot.items() for part in self._odometry[robot].extend(own)]
        # One table holds the odometry of all robots, so it has either twists or displacements.
        is_rewritten = not self._has_displacements and any(isinstance(step, Displacement) for step in steps)
        self._has_displacements |= is_rewritten
        for timeline in self._odometry.values():
            if settle_overlaps and timeline.needs_rebuild:
                timeline.rebuild()
                is_rewritten = True
        if is_rewritten:
            rows = [step for timeline in self._odometry.values() for step in timeline.all_steps()]
        table = in_order(map(as_displacement, rows) if self._has_displacements else rows)
        self._folder.add(table, replace=is_rewritten)

    def _team(self) -> TeamYaml:
        starts = sorted(self._starts.items())
        return TeamYaml(
            tuple(sorted(filter(valid_name, self._names - {"default", *self._configuration.beacons}))),
            {robot: tuple(sorted(own.restarts)) for robot, own in sorted(self._odometry.items()) if own.restarts},
            {robot: (float(m.x), float(m.y), float(m.theta)) for robot, m in starts},
            {robot: float(m.stamp) for robot, m in starts},
            {name: value for name, value in supplied_settings(self._configuration).items() if name in SECTIONS},
        )


@contextmanager
def record(localizer: Localizer, path: str | Path) -> Iterator[Recording]:
    """Record every measurement that is added inside a ``with`` block as the log folder ``path``.

    A thread writes the log every second. The rest is written when the block ends, also by an exception, Ctrl-C or
    SIGTERM. The log includes the known initial poses and the settings of the sensors. A block that adds nothing leaves
    no log and gives a warning. Raises DgorlError at the start if ``path`` exists or a log cannot hold a robot's name.

    SIGTERM is handled only if the block runs in the main thread.
    """
    expect(localizer, Localizer, "record takes a Localizer, as record(localizer, 'my_log')")
    path = Path(path).absolute()
    for name in (localizer.robot, *localizer.robots):
        if not valid_name(name) and not name == localizer.robot == WORLD:
            raise LogError(path, None, f"{_NAME_RULE}; rename the robot {name!r}")
    recording, stop = Recording(localizer, path), Event()
    writer = Thread(target=recording._write_until, args=(stop,), name="dgorl-record", daemon=True)
    listeners, listener = localizer.team.listeners, recording._added.append

    with before_termination(recording.save):
        writer.start()
        listeners.append(listener)
        try:
            yield recording
        finally:
            listeners.remove(listener)
            stop.set()
            recording.save()
            writer.join()
            if recording._is_empty:  # An empty log would only be in the way of the program's next start.
                recording._folder.remove_empty_log()
    if recording._is_empty:  # After an exception, this warning would distract from the cause.
        remedy = "call `add` of the same localizer inside the `with` block"
        warn(f"{path}: no log was written, because no measurement was added; {remedy}", stacklevel=3)


def _find_problem(m: Measurement, names: Sequence[str], configuration: Configuration) -> str | None:
    """Return why the reader of log folders would refuse a measurement of the robots ``names``, or None."""
    for name in names:
        if not valid_name(name):
            return f"the measurements of {name!r} are left out; {_NAME_RULE}"
    is_start = isinstance(m, RelativePose) and m.reference == WORLD
    if names[0] in configuration.beacons and not (is_start or isinstance(m, Range | Rssi)):
        return f"each {type(m).__name__} of {names[0]} is left out, because it is a beacon; check the setting `beacons`"
    if names[0] in configuration.tags and not (is_start or isinstance(m, Range | Rssi | Height)):
        return f"each {type(m).__name__} of {names[0]} is left out, because it is a tag; check the setting `odometry`"
    antennas: Mapping[str, str | None] = {m.robot: m.from_antenna, m.peer: m.to_antenna} if isinstance(m, Range) else {}
    for name, antenna in antennas.items():
        if antenna and antenna not in antennas_of(configuration, name) and not is_position(m):
            return f"the ranges of the antenna {antenna!r} of {name} are left out; add it to the setting `antennas`"
    return None
