"""Bundles, their names, and sets of sequence numbers.

A bundle holds what one robot measured during one update period. It is signed by that robot and never changes.
"""

from _blake2 import blake2b  # Importing hashlib would load a second copy of OpenSSL, which takes 3.5 MB.
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from dgorl.measurements import (
    ClockReading,
    Displacement,
    Fix,
    FramePose,
    Height,
    Measurement,
    Odometry,
    RelativePose,
    Scalar,
)


class Name(NamedTuple):
    """The unique name of a bundle: its robot, that robot's 64-bit epoch, and a sequence number.

    The epoch is a random number that identifies one run of the robot's odometry, between restarts.
    """

    robot: str
    epoch: int
    sequence: int

    def __str__(self) -> str:
        """Return ``robot:epoch.sequence``, with the epoch in hexadecimal."""
        return f"{self.robot}:{self.epoch:016x}.{self.sequence}"


@dataclass(frozen=True)
class Bundle:
    """The measurements of one robot during one update period. Timestamps are in seconds on that robot's clock.

    ``sequence`` counts the bundles of the epoch from 0. ``track`` counts how often the robot was kidnapped in it.
    ``cut`` is the time at which the bundle was made, and no measurement is later.

    ``odometry`` lists twists before displacements. ``readings`` are ranges, RSSI values and bearings, grouped by kind.
    ``clocks`` are the send and receive times of peers' messages, and ``poses`` are observed poses of peers.
    """

    team: str
    robot: str
    epoch: int
    sequence: int
    track: int
    cut: float
    odometry: tuple[Odometry | Displacement, ...] = ()
    readings: tuple[Scalar, ...] = ()
    clocks: tuple[ClockReading, ...] = ()
    heights: tuple[Height, ...] = ()
    poses: tuple[RelativePose, ...] = ()
    frame_pose: FramePose | None = None
    """The robot's own pose in the team frame, if it announces one."""
    fixes: tuple[Fix, ...] = ()
    moved_at: float | None = None
    """When the robot last moved. It is set with ``motion.stays_when_off``, if the odometry begins at rest."""

    @property
    def name(self) -> Name:
        """The robot, the epoch and the sequence number, which identify this bundle."""
        return Name(self.robot, self.epoch, self.sequence)

    @property
    def measurements(self) -> tuple[Measurement, ...]:
        """All measurements in the bundle. Clock samples are not included."""
        return (*self.odometry, *self.readings, *self.heights, *self.poses, *self.fixes)


@dataclass(frozen=True, slots=True)
class Sealed:
    """A bundle together with its signed encoding. ``data`` decodes to ``bundle`` before any retiming."""

    data: bytes
    bundle: Bundle

    @property
    def name(self) -> Name:
        """The robot, the epoch and the sequence number, which identify this bundle."""
        return self.bundle.name


def segment_epoch(epoch: int, track: int) -> int:
    """Return a number that identifies a stretch of continuous odometry, for use as ``Odometry.epoch``.

    ``track`` counts the robot's kidnappings in ``epoch``. Each kidnapping thus starts
    a new trajectory segment. The result is a 53-bit hash, so that a double can hold it.
    """
    digest = blake2b(epoch.to_bytes(8, "big") + track.to_bytes(8, "big"), digest_size=8).digest()
    return int.from_bytes(digest, "big") >> 11


@dataclass(frozen=True, slots=True)
class Moved:
    """A notice that the robot was kidnapped at ``stamp`` seconds, so its odometry does not connect across that time."""

    stamp: float


Interval = tuple[int, int]


class Ranges:
    """A set of integers, stored as sorted inclusive intervals."""

    __slots__ = ("_high", "_low")

    def __init__(self, intervals: Iterable[Interval] = ()) -> None:
        self._low: list[int] = []
        self._high: list[int] = []
        for low, high in intervals:
            self.add(low, high)

    def add(self, low: int, high: int | None = None) -> None:
        """Add the numbers from ``low`` to ``high`` inclusive, or only ``low``."""
        high = low if high is None else high
        if high < low:
            return
        first = bisect_left(self._high, low - 1)
        last = bisect_right(self._low, high + 1)
        if first < last:
            low, high = min(low, self._low[first]), max(high, self._high[last - 1])
        self._low[first:last] = [low]
        self._high[first:last] = [high]

    def drop_below(self, least: int) -> None:
        """Remove all numbers below ``least``."""
        first = bisect_left(self._high, least)
        del self._low[:first], self._high[:first]
        if self._low:
            self._low[0] = max(self._low[0], least)

    def __contains__(self, number: int) -> bool:
        index = bisect_left(self._high, number)
        return index < len(self._high) and self._low[index] <= number

    def __iter__(self) -> Iterator[Interval]:
        return zip(self._low, self._high, strict=True)

    def __bool__(self) -> bool:
        return bool(self._low)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Ranges) and self._low == other._low and self._high == other._high

    def __len__(self) -> int:
        """Return the number of intervals."""
        return len(self._low)

    def __repr__(self) -> str:
        return f"Ranges({list(self)})"

    @property
    def low(self) -> int:
        """The smallest number, or -1 if the set is empty."""
        return self._low[0] if self._low else -1

    @property
    def high(self) -> int:
        """The largest number, or -1 if the set is empty."""
        return self._high[-1] if self._high else -1

    def count(self) -> int:
        """Return how many numbers the set holds."""
        return sum(high - low + 1 for low, high in self)

    def covers(self, other: Ranges) -> bool:
        """Return whether a single interval of this set contains all of ``other``. This is the common, fast case."""
        if not other._low:
            return True
        index = bisect_left(self._high, other._high[-1])
        return index < len(self._high) and self._low[index] <= other._low[0]

    def both(self, other: Ranges) -> Ranges:
        """Return the intersection with another set."""
        return self.minus(self.minus(other))

    def within(self, low: int, high: int) -> Ranges:
        """Return the numbers from ``low`` to ``high`` inclusive."""
        return self.both(Ranges([(low, high)]))

    def minus(self, other: Ranges) -> Ranges:
        """Return the numbers that are not in ``other``."""
        if other.covers(self):
            return Ranges()
        left: list[Interval] = []
        theirs = list(other)
        k = 0
        for low, high in self:
            while k < len(theirs) and theirs[k][1] < low:
                k += 1
            at = low
            for a, b in theirs[k:]:
                if a > high:
                    break
                if a > at:
                    left.append((at, a - 1))
                at = max(at, b + 1)
            if at <= high:
                left.append((at, high))
        return Ranges(left)

    def newest(self, count: int) -> Iterator[int]:
        """Yield the ``count`` largest numbers in descending order."""
        for low, high in zip(reversed(self._low), reversed(self._high), strict=True):
            for number in range(high, low - 1, -1):
                if count <= 0:
                    return
                count -= 1
                yield number
