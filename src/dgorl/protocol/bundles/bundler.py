"""Packs a robot's own measurements into bundles, normally one for each update."""

from bisect import bisect_right, insort
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from math import cos, sin
from typing import cast

import numpy as np

from dgorl import se2
from dgorl.errors import MeasurementError
from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.estimator.store.fixes import Fixes
from dgorl.estimator.store.selection import UNREPORTED, Order, pose_order, sample
from dgorl.measurements import (
    WORLD,
    ClockReading,
    Covariance,
    Displacement,
    Fix,
    Height,
    Measurement,
    Odometry,
    Range,
    RelativePose,
    Scalar,
    YawRate,
    known_at,
)
from dgorl.protocol.bundles.bundle import Bundle, Moved, segment_epoch
from dgorl.protocol.bundles.gyro_queue import GyroQueue
from dgorl.protocol.bundles.last_motion import LastMotion
from dgorl.protocol.bundles.wire import LIMITS, NAMES, ROWS, SizeLimits, fits, peers
from dgorl.sensing.kinds import KINDS, robots_of, values_of
from dgorl.sensing.rest import motion_of

CLOCK_SAMPLE_INTERVAL_S = 1.0
"""A robot publishes at most one clock sample of each peer in this many seconds."""

MOST_CLOCK_SAMPLES = 64
"""The largest number of clock samples in a bundle. Further peers wait for the next bundle."""

CONTIGUOUS_S = 1e-6
"""Two odometry rows are contiguous if the gap between them is at most this many seconds."""

SHORTEST_PART_S = 1e-4
"""Odometry is not split into parts that are shorter than this many seconds."""

LONGEST_FUSED_SUBSTEP_S = 0.1
"""Within a longer substep, the path also depends on when the gyro turned, so each row needs its own fusion."""

LARGEST_COMPOSED_TURN = 0.2
"""The wheels' turn in radians up to which it hardly changes the length of a composed step, even if it is wrong."""

FIX_MEMORY_S = 5.0
"""Sent fixes are remembered this long, so that no others of the same second follow."""

ROWS_WAITING = 100_000
"""The largest number of measurements that wait for a bundle. Further ones are dropped and counted."""

OdometryRow = Odometry | Displacement


class Bundler:
    """Collects one robot's measurements and packs them into numbered batches (bundles) for sending.

    ``sequence`` is the next bundle's number and ``track`` the number of kidnappings so far, which continue after a
    restart. Odometry shorter than ``substep`` seconds is composed by :func:`merge_rows`. ``dropped`` counts lost
    measurements by reason.
    """

    def __init__(
        self,
        team: str,
        robot: str,
        epoch: int,
        *,
        sequence: int = 0,
        track: int = 0,
        substep: float = 0.0,
        limits: SizeLimits = LIMITS,
        gyro: GyroFusion | None = None,
        last_motion: LastMotion | None = None,
    ) -> None:
        self.team, self.robot, self.epoch = team, robot, epoch
        self.sequence, self.track = sequence, track
        self.dropped: Counter[str] = Counter()
        self._substep, self._limits = substep, limits
        self._waiting: list[Measurement] = []
        self._gyro = GyroQueue(gyro or GyroFusion())
        self._last_motion = last_motion
        self._sent_fixes = Fixes()
        self._moved: list[float] = []
        self._kidnapped_at = -np.inf
        self._clock_samples: dict[tuple[str, int], ClockReading] = {}
        self._published: dict[tuple[str, int], float] = {}

    def add(self, measurement: Measurement) -> None:
        """Queue a measurement of this robot. Gyro samples are fused into the odometry and are not sent.

        The gateway has none of its own, and passes on those of tags and beacons.
        Raises MeasurementError for another robot's measurement, or one that a bundle cannot carry.
        """
        if isinstance(measurement, RelativePose) and measurement.prior:
            raise MeasurementError("a bundle cannot carry a known initial pose; put it under `start` in the team file")
        author = robots_of(measurement)[0]
        is_passed_on = self.robot == WORLD and isinstance(measurement, Scalar | Height)
        if author != self.robot and not is_passed_on:
            raise MeasurementError(f"{author} measured this, not {self.robot}")
        if isinstance(measurement, YawRate):
            self._gyro.add(measurement)
            return
        exchange = measurement.exchange if isinstance(measurement, Range) else None
        if not -(2**63) <= (exchange or 0) < 2**63:
            raise MeasurementError(f"exchange must fit a 64-bit integer, got {exchange}")
        if len(self._waiting) >= ROWS_WAITING:
            self.dropped["too many at once"] += 1
        else:
            self._waiting.append(measurement)

    @property
    def waiting(self) -> tuple[Measurement | Moved, ...]:
        """The measurements and kidnapping notices that are not in a bundle yet."""
        return (*self._gyro.samples, *self._waiting, *map(Moved, self._moved))

    @property
    def newest_track(self) -> int:
        """The number of the trajectory segment that follows all kidnappings so far."""
        return self.track + len(self._moved)

    def note_kidnapping(self, stamp: float) -> None:
        """Record that the robot was picked up at ``stamp`` seconds, which starts a new trajectory segment.

        Odometry that spans this time is dropped.
        """
        if len(self._moved) >= ROWS_WAITING:
            self.dropped["too many at once"] += 1
        else:
            insort(self._moved, stamp)
            insort(self._gyro.kidnappings, stamp)

    def add_clock_samples(self, samples: Iterable[ClockReading]) -> None:
        """Queue the send and receive times of peers' messages. For each peer, only the least delayed one is kept."""
        for clock_sample in samples:
            key = clock_sample.peer, clock_sample.peer_epoch
            best = self._clock_samples.get(key)
            if best is None or clock_sample.received - clock_sample.sent < best.received - best.sent:
                self._clock_samples[key] = clock_sample

    def cut(self, now: float, *, final: bool = False) -> tuple[Bundle, ...]:
        """Return bundles with the measurements up to ``now`` seconds, or no bundle if there is nothing to send.

        There are several bundles if a trajectory segment begins or a size limit is reached. With ``final``, odometry
        does not wait for late gyro samples.
        """
        ready = self._thinned(self._take_due(now, final))
        bounds = self._moved[: bisect_right(self._moved, now)]
        del self._moved[: len(bounds)]
        parts = self._split_by_segment(ready, bounds)
        clocks = self._clocks(now)
        bundles: list[Bundle] = []
        for index, part in enumerate(parts):
            track, own_clocks = self.track + index, clocks if index == len(parts) - 1 else ()
            bundles.extend(self._bundles(part, own_clocks, track, now))
        if self._last_motion is not None:
            bundles = list(map(self._last_motion.mark, bundles))
        self.track += len(bounds)
        self.sequence += len(bundles)
        return tuple(replace(bundle, sequence=self.sequence - len(bundles) + k) for k, bundle in enumerate(bundles))

    def _take_due(self, now: float, final: bool) -> list[Measurement]:
        """Remove and return the measurements that are complete at ``now``, with the gyro fused into the odometry."""
        # Odometry that waited past a kidnapping would be dropped, because its trajectory segment has ended.
        may_wait = not final and not (self._moved and self._moved[0] <= now)
        odometry: list[OdometryRow] = []
        others: list[Measurement] = []
        waiting, self._waiting = self._waiting, []
        for row in self._split_at(waiting, now):
            if known_at(row) > now:
                self._waiting.append(row)
            elif not isinstance(row, OdometryRow):
                others.append(row)
            elif may_wait and self._gyro.is_waiting_for(row, now):
                self._waiting.append(row)
            else:
                odometry.append(row)
        fused = self._gyro.fuse(self._compose_for_gyro(odometry))
        while self._gyro.breaks:
            self.note_kidnapping(self._gyro.breaks.pop())
        return [*fused, *others]

    def _compose_for_gyro(self, rows: list[OdometryRow]) -> list[OdometryRow]:
        """Return odometry that is already composed where that is safe, so that the gyro is checked once per substep."""
        if not (self._gyro.has_gyro and 0.0 < self._substep <= LONGEST_FUSED_SUBSTEP_S):
            return rows
        if self._moved or any(row.start < self._kidnapped_at for row in rows):
            return rows
        merged = merge_rows(sorted(rows, key=lambda m: (m.start, m.end)), self._substep)
        turns = (abs(row.dtheta) for row in merged if isinstance(row, Displacement))
        return merged if max(turns, default=0.0) <= LARGEST_COMPOSED_TURN else rows

    def _split_at(self, rows: Iterable[Measurement], now: float) -> Iterator[Measurement]:
        """Yield the measurements, with the odometry that spans ``now`` in two parts if it is composed anyway.

        The bundle then covers its whole period. Otherwise every tracker repeats that period when the rest arrives.
        """
        for row in rows:
            if isinstance(row, OdometryRow) and row.start < now < row.end < row.start + self._substep:
                yield from split_row(row, now)
            else:
                yield row

    def _thinned(self, rows: Sequence[Measurement]) -> list[Measurement]:
        """Return the measurements without those that the estimator's rate limit would discard anyway."""
        kept: list[Measurement] = [row for row in rows if isinstance(row, OdometryRow)]
        for kind in KINDS:
            of_kind: list[Scalar] = [row for row in rows if isinstance(row, kind.measurement)]
            counted = sample(of_kind, _order, 1 + kind.author)
            kept += counted
        poses = sample([row for row in rows if isinstance(row, RelativePose)], pose_order, 1)
        kept += poses
        heights: list[Height] = [row for row in rows if isinstance(row, Height)]
        kept += sample(heights, _height_order, 1)
        fixes = [row for row in rows if isinstance(row, Fix)]
        if surplus := len(rows) - len(kept) - len(fixes):
            self.dropped["more readings than count"] += surplus
        return [*kept, *self._thin_fixes(fixes)]

    def _thin_fixes(self, fixes: Iterable[Fix]) -> Iterator[Fix]:
        """Yield the fixes that an estimator would keep. Most sources are faster, so the others count as no loss."""
        for fix in sorted(fixes, key=lambda fix: fix.order):
            if fix.by_operator:
                yield fix
            elif not self._sent_fixes.has(fix):
                self._sent_fixes.add([fix])
                self._sent_fixes.keep(fix.stamp - FIX_MEMORY_S, np.inf)
                yield fix

    def _split_by_segment(self, rows: Sequence[Measurement], bounds: Sequence[float]) -> list[list[Measurement]]:
        """Split measurements at the kidnapping times in ``bounds``. Odometry that spans one of them is dropped."""
        parts: list[list[Measurement]] = [[] for _ in range(len(bounds) + 1)]
        for row in rows:
            if not isinstance(row, OdometryRow):
                parts[bisect_right(bounds, row.stamp)].append(row)
            elif row.start < self._kidnapped_at or any(row.start < bound < row.end for bound in bounds):
                self.dropped["odometry while the robot was carried"] += 1
            else:
                parts[bisect_right(bounds, row.start)].append(row)
        if bounds:
            self._kidnapped_at = bounds[-1]
        return parts

    def _clocks(self, now: float) -> tuple[ClockReading, ...]:
        waiting = (
            key for key in self._clock_samples if now - self._published.get(key, -np.inf) >= CLOCK_SAMPLE_INTERVAL_S
        )
        due = sorted(islice(waiting, MOST_CLOCK_SAMPLES))
        self._published = {key: at for key, at in self._published.items() if now - at < CLOCK_SAMPLE_INTERVAL_S}
        self._published |= dict.fromkeys(due, now)
        samples = tuple(self._clock_samples.pop(key) for key in due)
        if len(self._clock_samples) > NAMES:
            self._clock_samples.clear()
        return samples

    def _bundles(
        self, rows: Sequence[Measurement], clocks: Sequence[ClockReading], track: int, now: float
    ) -> list[Bundle]:
        """Pack the measurements of one trajectory segment, splitting them until each bundle fits the size limits."""
        if not rows and not clocks:
            return []
        epoch = segment_epoch(self.epoch, track)
        steps = [_in_epoch(m, epoch) for m in rows if isinstance(m, OdometryRow)]
        steps = merge_rows(sorted(steps, key=lambda m: (m.start, m.end)), self._substep)
        steps.sort(key=lambda m: isinstance(m, Displacement))
        bundle = Bundle(
            self.team,
            self.robot,
            self.epoch,
            self.sequence,
            track,
            now,
            tuple(steps),
            tuple(m for kind in KINDS for m in rows if isinstance(m, kind.measurement)),
            tuple(clocks),
            tuple(m for m in rows if isinstance(m, Height)),
            tuple(m for m in rows if isinstance(m, RelativePose)),
            fixes=tuple(m for m in rows if isinstance(m, Fix)),
        )
        tables = (steps, bundle.heights, bundle.poses, bundle.fixes)
        largest = bundle if self._last_motion is None else replace(bundle, moved_at=np.inf)
        longest = max(*map(len, tables), *Counter(map(type, bundle.readings)).values())
        if longest <= ROWS and len(peers(bundle)) <= NAMES and fits(largest, self._limits.bundle):
            return [bundle]
        count = len(rows) + len(clocks)
        if count == 1:
            self.dropped["larger than a bundle"] += 1
            return []
        half = sorted(rows, key=known_at)[: len(rows) // 2], clocks[: len(clocks) // 2] if len(rows) < 2 else ()
        rest = sorted(rows, key=known_at)[len(rows) // 2 :], clocks[len(clocks) // 2 :] if len(rows) < 2 else clocks
        return self._bundles(*half, track, now) + self._bundles(*rest, track, now)


def _in_epoch(row: OdometryRow, epoch: int) -> OdometryRow:
    if type(row) is Odometry:  # This is the most frequent row, and ``replace`` takes three times as long.
        return Odometry(row.robot, row.start, row.end, row.v, row.omega, epoch, row.gyro_aided)
    return replace(row, epoch=epoch)


def split_row(row: OdometryRow, stamp: float) -> tuple[OdometryRow, ...]:
    """Return the parts of an odometry measurement before and after ``stamp`` seconds, assuming a constant twist.

    A stated covariance is divided in proportion to time. The measurement stays whole if a part would be too small.
    """
    if min(stamp - row.start, row.end - stamp) < SHORTEST_PART_S:
        return (row,)
    try:
        return _part_of(row, row.start, stamp), _part_of(row, stamp, row.end)
    except MeasurementError:  # A share of the covariance is below the smallest variance.
        return (row,)


def _part_of(row: OdometryRow, start: float, end: float) -> OdometryRow:
    if isinstance(row, Odometry):
        return replace(row, start=start, end=end)
    share = (end - start) / (row.end - row.start)
    vx, vy, omega = se2.log((row.dx, row.dy, row.dtheta)).tolist()
    dx, dy, dtheta = se2.arc((vx, vy, omega), share)
    covariance = row.covariance and cast(Covariance, tuple(share * value for value in row.covariance))
    return replace(row, start=start, end=end, dx=dx, dy=dy, dtheta=dtheta, covariance=covariance)


def merge_rows(rows: Sequence[OdometryRow], substep: float) -> list[OdometryRow]:
    """Compose odometry measurements shorter than ``substep`` seconds into displacements, to save bandwidth.

    The measurements must belong to one trajectory segment and be sorted by start time. Contiguous ones that start
    within the same multiple of ``substep`` become one displacement, and a substep of 0 changes nothing. Stated
    covariances are propagated. Without them, the configured noise applies to the sum, which slightly understates the
    noise of a path that turns back.
    """
    if substep <= 0:
        return list(rows)
    groups: list[list[OdometryRow]] = []
    for row in rows:
        if groups and _can_compose(groups[-1][-1], row, substep):
            groups[-1].append(row)
        else:
            groups.append([row])
    merged: list[OdometryRow] = []
    for group in groups:
        try:
            merged.append(_composed(group) if len(group) > 1 else group[0])
        except MeasurementError:  # The sum of extreme values can be invalid although each value is valid.
            merged += group
    return merged


def _can_compose(before: OdometryRow, row: OdometryRow, substep: float) -> bool:
    return (
        max(before.end - before.start, row.end - row.start) < substep
        and abs(row.start - before.end) <= CONTIGUOUS_S
        and (before.start / substep + CONTIGUOUS_S) // 1 == (row.start / substep + CONTIGUOUS_S) // 1
        and (_stated(before) is None) == (_stated(row) is None)
        and (before.epoch, before.gyro_aided) == (row.epoch, row.gyro_aided)
    )


def _composed(rows: Sequence[OdometryRow]) -> Displacement:
    """Compose consecutive odometry into one displacement. For d = d1·d2, Σ = J1 Σ1 J1ᵀ + J2 Σ2 J2ᵀ with Ji = ∂d/∂di."""
    x, y, theta, covariance = 0.0, 0.0, 0.0, np.zeros((3, 3))
    stated = all(_stated(row) is not None for row in rows)
    for row in rows:  # Scalars are used because this runs for every row of fast odometry.
        dx, dy, dtheta = motion_of(row)
        c, s = cos(theta), sin(theta)
        dx, dy = c * dx - s * dy, s * dx + c * dy
        if (values := _stated(row)) is not None:
            J1 = np.array([[1.0, 0.0, -dy], [0.0, 1.0, dx], [0.0, 0.0, 1.0]])
            J2 = np.array([[c, -s, 0.0], [s, c, 0.0], [0.0, 0.0, 1.0]])
            covariance = J1 @ covariance @ J1.T + J2 @ _matrix(values) @ J2.T
        x, y, theta = x + dx, y + dy, theta + dtheta
    upper = tuple(float(covariance[index]) for index in zip(*np.triu_indices(3), strict=True)) if stated else None
    first, last = rows[0], rows[-1]
    return Displacement(first.robot, first.start, last.end, x, y, theta, upper, first.epoch, first.gyro_aided)  # type: ignore[arg-type]


def _order(row: Scalar) -> Order:
    """Return the sort key of a range, RSSI or bearing measurement."""
    values = values_of(row)
    return values.stamp, values.first, values.second, values.value, values.sigma or 0.0, 0, 0, UNREPORTED


def _height_order(row: Height) -> Order:
    return row.stamp, row.robot, row.robot, row.z, row.sigma or 0.0, 0, 0, UNREPORTED


def _stated(row: OdometryRow) -> Covariance | None:
    return row.covariance if isinstance(row, Displacement) else None


def _matrix(values: Covariance) -> se2.Array:
    xx, xy, xt, yy, yt, tt = values
    return np.array([[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]])
