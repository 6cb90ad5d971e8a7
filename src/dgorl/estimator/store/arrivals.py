"""The measurements that were added to a team and have not reached its measurement store yet."""

from collections import defaultdict, deque
from collections.abc import Mapping, Sequence
from functools import partial
from math import floor, inf

from dgorl.measurements import Measurement, Movement, Range, YawRate, known_at

RANGES_KEPT = 4
_LINKS_KEPT = 10_000
"""Tags come and go, so the ranges of more links than these are forgotten."""

type _Seconds[M] = defaultdict[int, list[M]]
"""Measurements by the whole second in which they are complete."""


class Arrivals:
    """Collects measurements from any thread without a lock. Only one thread at a time may call :meth:`take`."""

    def __init__(self) -> None:
        self._new: deque[Measurement] = deque()
        self._deferred: list[Measurement] = []

    def add(self, measurement: Measurement) -> None:
        """Queue a measurement."""
        self._new.append(measurement)

    def extend(self, measurements: Sequence[Measurement]) -> None:
        """Queue several measurements."""
        self._new.extend(measurements)

    def take(self, checkpoint: float = -inf, ego: str | None = None) -> list[Measurement]:
        """Remove and return the queued measurements, except late ones that would change the last checkpoint.

        ``checkpoint`` is its time in seconds. A robot's newer odometry waits with its late
        odometry, because a gap would force a relocalization. Nothing waits if the odometry of the robot ``ego`` is
        late, because all peers are estimated relative to it.
        """
        waiting = self._deferred + [self._new.popleft() for _ in range(len(self._new))]
        self._deferred = []
        if checkpoint == -inf:
            return waiting
        delayed = {m.robot for m in waiting if isinstance(m, Movement) and m.start < checkpoint}
        if ego in delayed:
            return waiting
        taken: list[Measurement] = []
        for m in waiting:
            is_late = m.robot in delayed if isinstance(m, Movement) else known_at(m) <= checkpoint
            (self._deferred if is_late else taken).append(m)
        return taken


class RecentOdometry:
    """Each robot's latest odometry, gyro samples and ranges, as they were added, for predictions between updates.

    Any thread may add and read without a lock, because every access to a shared list or dictionary is one atomic call.
    """

    def __init__(self) -> None:
        self._odometry: defaultdict[str, _Seconds[Movement]] = defaultdict(partial(defaultdict, list))
        self._samples: defaultdict[str, _Seconds[YawRate]] = defaultdict(partial(defaultdict, list))
        self._newest: dict[str, Movement | YawRate] = {}
        self._ranges: defaultdict[tuple[str, str], deque[Range]] = defaultdict(partial(deque, maxlen=RANGES_KEPT))

    def add(self, measurement: Measurement) -> None:
        """Keep a measurement if it is odometry, a gyro sample or a range."""
        if isinstance(measurement, Range):
            self._ranges[measurement.robot, measurement.peer].append(measurement)
        elif isinstance(measurement, Movement):
            self._odometry[measurement.robot][floor(measurement.end)].append(measurement)
            self._newest[measurement.robot] = measurement
        elif isinstance(measurement, YawRate):
            self._samples[measurement.robot][floor(measurement.stamp)].append(measurement)
            self._newest[measurement.robot] = measurement

    def newest(self, robot: str) -> Movement | YawRate | None:
        """Return the odometry or the gyro sample of a robot that was added last."""
        return self._newest.get(robot)

    def between(self, robot: str, since: float, until: float) -> tuple[list[Movement], list[YawRate]]:
        """Return the odometry and gyro samples of a robot that were completed in this span of seconds, in any order."""
        odometry = [m for each in _select(self._odometry[robot], since, until) for m in each if since <= m.end <= until]
        if not (seconds := self._samples.get(robot)):
            return odometry, []
        return odometry, [m for each in _select(seconds, since, until) for m in each if since <= m.stamp <= until]

    def last_ranges(self, robot: str, peer: str) -> tuple[Range, ...]:
        """Return the last few ranges that a robot has measured to a peer, in the order in which they were added."""
        return tuple(self._ranges.get((robot, peer), ()))

    def last_odometry(self, robot: str, until: float) -> Movement | None:
        """Return a robot's last added odometry that ended in the second before ``until``, or a little earlier."""
        seconds = self._odometry[robot]
        for second in (floor(until), floor(until) - 1):
            for m in reversed(seconds.get(second, ())):
                if m.end <= until:
                    return m
        return None

    def keep(self, since: float, until: float = inf, offsets: Mapping[str, float] | None = None) -> None:
        """Drop the measurements outside a span of seconds. ``offsets`` are added to the timestamps of each robot."""
        if len(self._ranges) > _LINKS_KEPT:
            self._ranges.clear()
        _keep(self._odometry, since, until, offsets or {})
        _keep(self._samples, since, until, offsets or {})


def _keep[M](robots: dict[str, _Seconds[M]], since: float, until: float, offsets: Mapping[str, float]) -> None:
    for robot, seconds in robots.copy().items():
        for second in list(seconds):
            if not since - 1 < second + offsets.get(robot, 0.0) <= until:
                seconds.pop(second, None)


def _select[M](seconds: _Seconds[M], since: float, until: float) -> list[list[M]]:
    """Return the measurements of the whole seconds that overlap a span."""
    return [each for second, each in seconds.copy().items() if since - 1 < second <= until]
