"""The in-memory form of a team's recording, which every reader returns and every writer accepts."""

import dataclasses
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Any

import numpy as np

from dgorl.configuration import Configuration, merge, roles_of, tags_in
from dgorl.errors import LogError, expect_distinct_names, expect_members
from dgorl.estimate import same
from dgorl.io.text import nearest
from dgorl.logs.elevation import Altitude, Terrain
from dgorl.measurements import (
    Bearing,
    ClockKey,
    ClockReading,
    Displacement,
    Fix,
    FramePose,
    Height,
    Measurement,
    Odometry,
    Range,
    RelativePose,
    Scalar,
    Start,
    YawRate,
)
from dgorl.runtime.pickles import restorable
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.kinds import BY_NAME, KINDS, kind_of, robots_of, values_of
from dgorl.sensing.lifts import Lift
from dgorl.sensing.measurement_arrays import known_times


@dataclass(frozen=True)
class Part:
    """A batch of measurements that a live robot received together.

    ``clock`` identifies the clock of their timestamps, and is None if all robots share one clock. ``readings`` are the
    message timings that arrived with them, from which clock offsets are estimated.
    """

    measurements: tuple[Measurement, ...]
    clock: ClockKey | None = None
    readings: tuple[ClockReading, ...] = ()
    frame_pose: FramePose | None = None
    """The pose in the team frame that their robot announced with them."""
    stop: tuple[str, float] | None = None
    """Their robot and the time in seconds at which it last moved, if it has said so."""


@dataclass(frozen=True)
class LiveStep:
    """One update of a live robot, at the time ``now`` on its own clock, in seconds.

    ``admitted`` holds the batches of measurements that the robot accepted since its previous update. ``started`` is
    None unless the agent started at this update with no earlier measurements. It then identifies the robot's clock, by
    the robot's name and its epoch.
    """

    now: float
    admitted: tuple[Part, ...]
    started: ClockKey | None = None


@dataclass(frozen=True)
class Live:
    """The updates that one live robot recorded, so that a replay can deliver each measurement when it arrived."""

    robot: str
    steps: tuple[LiveStep, ...]


@restorable
@dataclass(frozen=True)
class Log:
    """A team's recording, with the ground truth kept apart from the measurements.

    Attributes:
        path: The file or folder from which the log was read.
        robots: The names of the robots.
        measurements: All measurements, in the order in which they became known.
        truth: For each robot that has ground truth, an array of shape (T, 4) with t, x, y and theta, sorted by time.
            It is used only for scoring.
        starts: The initial poses, which only ``--initial known`` uses.
        configuration: Nested settings from the log itself. They override the defaults, and the user's override them.
        skipped: The number of rows or messages that were left out, by reason.
        rows: The number of odometry rows of each robot, if the reader counts them. One row can give several steps.
        live: The updates of the recording robot, if the log is a journal.
        altitudes: Terrain heights under the robots, for the terrain-relative navigation baseline.
        terrain: The elevation map for that baseline.
        notes: Sentences on what the reader assumed or detected.
        unread: The reason for each file or topic that was not read.
        faults: The sensor faults that were found while reading, with what was done about each.
        rejected_gyro: The samples that were left out because of such a fault. ``dgorl doctor`` tests their timestamps.
        lifts: The lifts that the flags and IMUs in a bag show.
        true_heights: For each robot whose ground truth has a z, an array of shape (T, 2) with t and z, sorted by time.
    """

    path: Path
    robots: tuple[str, ...]
    measurements: tuple[Measurement, ...]
    truth: Mapping[str, Array] = field(default_factory=lambda: MappingProxyType({}))
    starts: Mapping[str, Start] = field(default_factory=lambda: MappingProxyType({}))
    configuration: Mapping[str, Any] = field(default_factory=lambda: MappingProxyType({}))
    skipped: Mapping[str, int] = field(default_factory=lambda: MappingProxyType({}))
    rows: Mapping[str, int] = field(default_factory=lambda: MappingProxyType({}), compare=False)
    live: Live | None = None
    altitudes: tuple[Altitude, ...] = ()
    terrain: Terrain | None = None
    notes: tuple[str, ...] = field(default=(), compare=False)
    unread: Mapping[str, str] = field(default_factory=lambda: MappingProxyType({}), compare=False)
    faults: tuple[SensorFault, ...] = field(default=(), compare=False)
    rejected_gyro: tuple[YawRate, ...] = field(default=(), compare=False, repr=False)
    lifts: tuple[Lift, ...] = field(default=(), compare=False)
    true_heights: Mapping[str, Array] = field(default_factory=dict, compare=False)
    __eq__ = same

    def __post_init__(self) -> None:
        if tags := self.tags:  # Files may list a tag among the robots.
            object.__setattr__(self, "robots", tuple(name for name in self.robots if name not in tags))

    def settings(self, over: str | Path | Mapping[str, Any] | None = None) -> Configuration:
        """Return the configuration for this log: the defaults, then the log's own settings, then ``over``.

        ``over`` is the path of a YAML file or a mapping of nested settings. Raises ConfigurationError for an unknown
        setting or an invalid value.
        """
        found, source = merge(Configuration(), self.configuration, str(self.path)), str(self.path)
        if isinstance(over, str | Path):
            found, source = Configuration.load(over, found), str(over)
        elif over:
            found, source = merge(found, over, "settings"), "settings"
        expect_distinct_names(self.robots, found.beacons, f"{source}: ")
        if self.live is None:  # A journal lists only the robots whose data arrived, not the whole team.
            expect_members(roles_of(found), self.robots, f"{source}: ")
        return found

    @property
    def members(self) -> tuple[str, ...]:
        """The names of the robots, followed by those of the log's beacons and tags."""
        return (*self.robots, *self.configuration.get("beacons", ()), *self.tags)

    @property
    def tags(self) -> tuple[str, ...]:
        """The names of the tags that the log declares. They are not among the ``robots``."""
        return tags_in(self.configuration)


def attribute_to_robot(measurement: Scalar, beacons: Collection[str]) -> Scalar:
    """Return a range or an RSSI value that a beacon measured as if the robot at the other end had measured it.

    ``beacons`` may also name tags. All other measurements are returned unchanged.
    """
    author, *others = robots_of(measurement)
    if author not in beacons or others[0] in beacons or isinstance(measurement, Bearing):
        return measurement
    if isinstance(measurement, Range):
        peer_antenna, own_antenna = measurement.from_antenna, measurement.to_antenna
        return dataclasses.replace(
            measurement, robot=others[0], peer=author, from_antenna=own_antenna, to_antenna=peer_antenna
        )
    return kind_of(measurement).measured(others[0], author, *kind_of(measurement).values(measurement)[2:])


def find_unreplayed(log: Log) -> list[Measurement]:
    """Return the measurements of a live robot's log that none of its updates has, as after an overload."""
    if log.live is None:
        return []
    accepted = {m for step in log.live.steps for part in step.admitted for m in part.measurements}
    return [m for m in log.measurements if m not in accepted]


def kinds_in(log: Log) -> list[str]:
    """Return the names of the kinds of measurements in a log, out of ``rssi``, ``range`` and ``bearing``."""
    found = set(map(type, log.measurements))
    return [kind.name for kind in KINDS if kind.measurement in found]


def measured_in(log: Log) -> list[str]:
    """Return which of ``rssi``, ``range``, ``bearing`` and ``pose`` (relative poses) a log contains."""
    return kinds_in(log) + (["pose"] if any(isinstance(m, RelativePose) for m in log.measurements) else [])


def select(log: Log, kinds: Collection[str]) -> Log:
    """Return the log without the RSSI values, ranges or bearings whose kind is not named in ``kinds``.

    Raises LogError for a kind that does not exist or that the log does not contain.
    """
    for kind in kinds:
        if kind not in BY_NAME:
            raise LogError(log.path, None, f"`{kind}` is not a kind of measurement{nearest(kind, BY_NAME)}")
    present = kinds_in(log)
    for kind in kinds:
        if kind not in present:
            has = ", ".join(sorted(present)) or "none between robots"
            raise LogError(log.path, None, f"has no {kind} measurements; it has {has}")
    unwanted = tuple(kind.measurement for kind in KINDS if kind.name not in kinds)
    return transform_measurements(
        log, lambda measurements: tuple(m for m in measurements if not isinstance(m, unwanted))
    )


def transform_measurements(log: Log, change: Callable[[tuple[Measurement, ...]], tuple[Measurement, ...]]) -> Log:
    """Return the log with a function applied to its measurements, including those in a live robot's updates."""
    live = log.live
    if live is not None:
        steps = [
            dataclasses.replace(
                step, admitted=tuple(dataclasses.replace(p, measurements=change(p.measurements)) for p in step.admitted)
            )
            for step in live.steps
        ]
        live = dataclasses.replace(live, steps=tuple(steps))
    return dataclasses.replace(log, measurements=change(log.measurements), live=live)


def in_order(measurements: Iterable[Measurement]) -> tuple[Measurement, ...]:
    """Sort measurements by the time at which they are complete. Ties are broken so that the order is unique."""
    given = np.fromiter(measurements, object)
    stamps = known_times(given.flat)
    order = np.argsort(stamps, kind="stable")
    stamps, ordered = stamps[order], given[order]
    # Full sort keys are slow and large, so only those ties get them that may be in the wrong order.
    tied, by_robot = np.flatnonzero(stamps[:-1] == stamps[1:]), (Odometry, Displacement, YawRate)
    is_unsure = [
        not (type(a) is type(b) and type(a) in by_robot and a.robot < b.robot)
        for a, b in zip(ordered[tied].tolist(), ordered[tied + 1].tolist(), strict=True)
    ]
    unsure = np.unique(stamps[tied[is_unsure]])
    result: list[Measurement] = ordered.tolist()
    for first, stop in zip(*(stamps.searchsorted(unsure, side).tolist() for side in ("left", "right")), strict=True):
        result[first:stop] = sorted(result[first:stop], key=_order)
    return tuple(result)


def _order(measurement: Measurement) -> tuple[Any, ...]:
    m = measurement
    match m:
        case Odometry():
            return (m.end, 0, m.robot, m.start, m.v, m.omega, m.epoch)
        case Displacement():
            return (m.end, 1, m.robot, m.start, m.dx, m.dy, m.dtheta, m.epoch, m.covariance or ())
        case RelativePose():
            return (m.stamp, 2 + len(KINDS), m.reference, m.robot, m.x, m.y, m.theta, m.covariance, m.prior)
        case Height():
            return (m.stamp, 3 + len(KINDS), m.robot, m.z, m.sigma or 0.0)
        case Fix():
            return (m.stamp, 4 + len(KINDS), m.order)
        case YawRate():
            return (m.stamp, -1, m.robot, m.yaw_rate)
    values, rank = values_of(m), 2 + KINDS.index(kind_of(m))
    antennas = values.from_antenna or "", values.to_antenna or ""
    exchange = values.exchange is not None, values.exchange or 0
    nlos = -1.0 if values.nlos_probability is None else values.nlos_probability
    return (values.stamp, rank, *values[:2], values.value, values.sigma or 0.0, *exchange, *antennas, nlos)
