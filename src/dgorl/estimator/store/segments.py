"""Trajectory segments: the keyframes of one robot, connected by preintegrated odometry.

A segment lies within one epoch (one run of a robot's odometry, between restarts).

The same set of odometry gives the same segments, bit for bit, in whatever order it arrives. Each measurement is
stored as a row, in a canonical order, and a late row causes the segments to be rebuilt. The C++ core holds the rows and
the preintegrated steps, and this module gives the segments their keys.
"""

from collections.abc import Mapping, Sequence
from dataclasses import astuple
from math import inf, isnan
from typing import NamedTuple

import numpy as np

from dgorl import _core
from dgorl.configuration import Motion
from dgorl.estimator.sensors.models import NOMINAL_ODOMETRY
from dgorl.estimator.sensors.odometry_faults import OdometryFault
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.measurements import WORLD, Displacement, Odometry, RelativePose
from dgorl.se2 import Array

Row = tuple[float, ...]
"""One odometry measurement as the C++ core stores it. Rows sort the same way in whatever order they arrive.

The fields are the start and end times, the epoch (a period of continuous odometry), flags (1 for a twist, 2 for gyro-
aided), three motion values and six covariance entries.
"""

_UNSTATED = (float("nan"),) * 6


class _Key(NamedTuple):
    beacon: bool
    robot: str
    epoch: int
    begin: float


class SegmentKey(_Key):
    """The identifier of a trajectory segment. Sorting keys gives the canonical order, with robots before beacons.

    Beacons come last because the first member is the reference frame, and a beacon has no observable heading.
    """

    __slots__ = ()

    def __new__(cls, robot: str, epoch: int, begin: float, beacon: bool = False) -> SegmentKey:
        """Create the key of the segment of a robot or beacon that begins at ``begin`` seconds."""
        return super().__new__(cls, beacon, robot, epoch, begin)

    def __getnewargs__(self) -> tuple[str, int, float, bool]:
        """Return the constructor arguments, for copying and pickling."""
        return self.robot, self.epoch, self.begin, self.beacon


class Segment(NamedTuple):
    """One continuous part of a robot's trajectory: its key, and its keyframes and odometry in the C++ core.

    ``calibration`` (13,) holds the robot's estimated odometry calibration parameters, or None if there are none.
    """

    key: SegmentKey
    core: _core.Segment
    calibration: Array | None = None
    odometry_faults: tuple[OdometryFault, ...] = ()

    @property
    def end(self) -> float:
        """The time in seconds up to which odometry is known."""
        return max(self.core.reported_until(inf), self.key.begin)

    def is_stalled(self, stamp: float) -> bool:
        """Return whether the known odometry faults include a stall just before ``stamp`` seconds."""
        return any(each.is_stall and each.start < stamp <= each.end for each in self.odometry_faults)


def odometry(segments: Sequence[Segment], first: Sequence[int], last: Sequence[int]) -> tuple[Array, Array]:
    """Return the motions (K, 3) between consecutive keyframes, and their information matrices (K, 3, 3).

    Each trajectory segment contributes its steps from keyframe ``first`` to keyframe ``last``, one segment after
    another. The odometry calibration and the odometry faults are applied where they are known.
    """
    cores, odometry_faults = [segment.core for segment in segments], [segment.odometry_faults for segment in segments]
    return _core.odometry(cores, first, last, odometry_calibration_of(segments), None, odometry_faults)


def odometry_calibration_of(segments: Sequence[Segment]) -> Array | None:
    """Return the odometry calibration (n, 13) of n trajectory segments, or None if none of them has one."""
    if all(segment.calibration is None for segment in segments):
        return None
    return np.array([NOMINAL_ODOMETRY if segment.calibration is None else segment.calibration for segment in segments])


class Trajectory:
    """All trajectory segments of one robot or beacon, built from its odometry."""

    def __init__(self, robot: str, motion: Motion, beacon: bool = False, *, is_gyro_aided: bool = False) -> None:
        self.robot, self.beacon = robot, beacon
        self._is_gyro_aided = is_gyro_aided
        self.segments: list[Segment] = []
        self.cores: dict[SegmentKey, _core.Segment] = {}
        self._stated = motion.stated_covariance
        self.model = motion_values(motion)
        self.core = _core.Trajectory(self.model, motion.stays_when_off)

    @property
    def jumps(self) -> int:
        """The number of odometry measurements discarded because they far exceed the speed or turn rate limit."""
        return self.core.jumps

    def has(self, m: Odometry | Displacement) -> bool:
        """Return whether this odometry measurement was added before."""
        return self.core.has(odometry_row(m, self._stated))

    def add(self, odometry: Sequence[Odometry | Displacement]) -> float:
        """Add odometry, and return the time from which measurements may belong to another trajectory segment.

        The result is infinity if no measurement is affected. Even odometry that arrives in order can begin a new
        segment, and a measurement at that exact time then belongs to the new segment.
        """
        since = self.core.add([odometry_row(m, self._stated) for m in odometry])
        if since < inf:
            self._update_segments()
        return since

    def fly_from(self, stamp: float) -> bool:
        """Let the robot fly from ``stamp`` seconds on, and return whether that has rebuilt its trajectory segments."""
        is_rebuilt = self.core.fly_from(stamp)
        if is_rebuilt:
            self._update_segments()
        return is_rebuilt

    def replace(self, since: float, odometry: Sequence[Odometry | Displacement]) -> None:
        """Replace the odometry that ends after ``since`` seconds, and rebuild the trajectory segments."""
        self.core.replace(since, [odometry_row(m, self._stated) for m in odometry])
        self._update_segments()

    def measurements(self) -> list[Odometry | Displacement]:
        """Return the stored odometry as measurements."""
        found: list[Odometry | Displacement] = []
        for start, end, epoch, flags, x, y, turn, xx, xy, xt, yy, yt, tt in self.core.rows:
            if flags % 2:
                found.append(Odometry(self.robot, start, end, x, turn, int(epoch), flags >= 2))
            else:
                stated = None if isnan(xx) else (xx, xy, xt, yy, yt, tt)
                found.append(Displacement(self.robot, start, end, x, y, turn, stated, int(epoch), flags >= 2))
        return found

    def at(self, stamp: float) -> Segment | None:
        """Return the newest trajectory segment that had begun by the time ``stamp``, or None."""
        for segment in reversed(self.segments):
            if segment.key.begin <= stamp:
                return segment
        return None

    def forget(self, before: int) -> None:
        """Drop the odometry and trajectory segments that ended before the keyframe ``before``."""
        self.core.forget(before)
        self._update_segments()

    def rewind(self, since: float) -> None:
        """Drop the odometry that ended after ``since`` seconds, and rebuild the trajectory segments without it."""
        self.core.rewind(since)
        self._update_segments()

    def _update_segments(self) -> None:
        if (cores := self.core.segments) != [each.core for each in self.segments]:
            self.segments = [Segment(SegmentKey(self.robot, t.epoch, t.begin, self.beacon), t) for t in cores]
            self.cores = {each.key: each.core for each in self.segments}
            for core in cores:
                core.is_gyro_aided = self._is_gyro_aided


def motion_values(motion: Motion) -> Array:
    """Return the settings of a motion model as the array (15,) that the core expects."""
    return np.array([value for value in astuple(motion) if not isinstance(value, bool)])


def odometry_row(m: Odometry | Displacement, stated: bool = True, zero: float = 0.0) -> Row:
    """Convert odometry to the 13 numbers that the core stores (see ``Row``). Its times count from ``zero`` seconds.

    The measurement's own covariance is included only if ``stated`` is true.
    """
    if isinstance(m, Odometry):
        return (m.start - zero, m.end - zero, m.epoch, 3.0 if m.gyro_aided else 1.0, m.v, 0.0, m.omega, *_UNSTATED)
    return (
        m.start - zero,
        m.end - zero,
        m.epoch,
        2.0 if m.gyro_aided else 0.0,
        m.dx,
        m.dy,
        m.dtheta,
        *((stated and m.covariance) or _UNSTATED),
    )


WORLD_KEY = SegmentKey(WORLD, 0, -inf)
"""The key of the world frame, which is treated as a trajectory segment that never moves."""


def find_pose_segments(
    pose: RelativePose, trajectories: Mapping[str, Trajectory]
) -> tuple[SegmentKey, SegmentKey, float, float] | None:
    """Return the segment keys of a relative pose's reference and robot, followed by the timestamp on each segment.

    Returns None unless both have odometry at that time. A known initial pose applies to the segment that covers its
    timestamp, or else to the first segment that begins within ``STORE.start_delay_s`` after it.
    """
    ends = []
    for name in (pose.reference, pose.robot):
        if name == WORLD:
            ends.append((WORLD_KEY, pose.stamp))
            continue
        trajectory = trajectories.get(name)
        segment = trajectory.at(pose.stamp) if trajectory else None
        stamp = pose.stamp
        if (segment is None or segment.core.end < stamp) and trajectory and pose.prior:
            later = [t for t in trajectory.segments if stamp < t.key.begin <= stamp + STORE.start_delay_s]
            segment = later[0] if later else None
            stamp = segment.key.begin if segment else stamp
        if segment is None or segment.core.end < stamp or (segment.core.is_off(stamp) and not pose.prior):
            return None
        ends.append((segment.key, stamp))
    (reference, stamp_a), (robot, stamp_b) = ends
    if reference != WORLD_KEY and abs(stamp_a - stamp_b) > 1 / KEYFRAMES_PER_SECOND:
        return None
    return reference, robot, stamp_a, stamp_b


def is_missing(segment: Segment, now: float) -> bool:
    """Return whether a segment's odometry is later at ``now`` seconds than an ordinary network makes it."""
    return now - segment.core.reported_until(now) > STORE.missing_odometry_s
