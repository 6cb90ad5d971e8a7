"""Tables of the measurements between robots, in canonical order and attached to trajectory segments.

A table has one row for each measurement that is used. A two-way range that both robots report is used once, and
thinning keeps the measurement nearest to the center of each time bin. Bins are open on the left and closed on the
right, so that no bin spans a multiple of 5 s.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from copy import copy
from math import ceil, exp, inf, nextafter
from operator import attrgetter, itemgetter
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.estimator.sensors.models import Sensors
from dgorl.estimator.store.selection import Exchanges, Order, ScalarMeasurement, sample, second, select_excess
from dgorl.estimator.store.tuning import STORE
from dgorl.se2 import Array
from dgorl.sensing.kinds import Kind, LinkModel

UNCONTESTED_SLOT = ("each",)
"""The group of measurements that belong to no time bin or two-way ranging exchange, and are therefore all used."""

_STAMP, _EXCHANGE = attrgetter("stamp"), attrgetter("exchange")


class Rows(NamedTuple):
    """M measurements from a table, with the timestamp, value and σ (M,) of each.

    For each of the two robots, the other columns give the trajectory segment, the preceding keyframe, the pose relative
    to that keyframe, the antenna index and the twist.
    """

    stamp: Array
    value: Array
    sigma: Array
    segment_a: NDArray[np.int64]
    segment_b: NDArray[np.int64]
    keyframe_a: NDArray[np.int64]
    keyframe_b: NDArray[np.int64]
    offset_a: Array
    offset_b: Array
    antenna_a: NDArray[np.int64]
    antenna_b: NDArray[np.int64]
    twist_a: Array
    twist_b: Array

    def corrected(self, kind: str, sensors: Sensors, robots: tuple[str, ...]) -> Rows:
        """Return the rows with calibrated values and noise. ``robots`` names the robot of each segment number."""
        if not len(self.stamp) or not (sensors.noise or sensors.calibration.parameters or sensors.wide_offsets.links):
            return self
        offset, factor = sensors.corrections(kind, robots)[:, self.segment_a, self.segment_b]
        scale = exp(sensors.calibration.value(f"{kind}_scale"))
        return self._replace(value=scale * (self.value - offset), sigma=self.sigma * factor)


class Table:
    """All ranges, all RSSI values or all bearings, sorted by time and attached to the robots' trajectory segments.

    With ``thinning``, one measurement per robot pair is kept in each time bin of that many seconds. Segments are
    referred to by the numbers that the store assigned to them.
    """

    def __init__(self, kind: Kind, thinning: float, link_model: LinkModel = LinkModel.INDEPENDENT) -> None:
        self._thinning, self._directed = thinning and max(thinning, 1.0 / STORE.max_rate_per_pair), kind.directed
        self._author = 1 + kind.author  # This is the index of the measuring robot in a sort key.
        self._best: dict[tuple[object, ...], tuple[tuple[object, ...], ScalarMeasurement]] = {}
        self._exchanges = Exchanges()
        self._ranges: dict[tuple[float, str, str], tuple[Order, int]] = {}
        """For a timestamp, an observer and a tag, their first range and the observer's antenna that it names."""
        self.core = _core.Table(link_model)
        self.newest = -inf
        """An upper bound on the timestamps of the rows, in seconds."""
        self.newest_of: dict[str, float] = {}
        """The same bound for the rows of each measuring robot."""
        self._numbers: NDArray[np.int64] | None = None
        """In a view of some segments, the new number of each segment, or −1 if it is hidden.

        The last entry is for rows without a segment.
        """

    def __len__(self) -> int:
        return len(self.core)

    def has(self, measurement: ScalarMeasurement) -> bool:
        """Return whether the table contains this measurement.

        The result is always False if thinning is enabled or the measurement has an exchange number, because ``add``
        removes those duplicates itself.
        """
        if self._thinning > 0 or measurement.exchange is not None:
            return False
        same = self.core.count(*self._at_antennas([measurement]))
        return same > 0 and same > self._exchanges.counts(measurement.order)

    def add(self, measurements: Sequence[ScalarMeasurement]) -> float:
        """Add measurements, and return the earliest timestamp in seconds at which rows changed, or infinity."""
        if not measurements:
            return inf
        stamps = set(map(_STAMP, measurements))
        self.newest = max(self.newest, *stamps)
        for author, stamp in dict(map(itemgetter(self._author, 0), sorted(measurements, key=_STAMP))).items():
            self.newest_of[author] = max(stamp, self.newest_of.get(author, -inf))
        if self._thinning > 0:
            return self._take(measurements)
        if (
            len(measurements) > STORE.max_rate_per_pair
            and max(Counter(map(itemgetter(self._author), measurements)).values()) > STORE.max_rate_per_pair
        ):
            measurements = sample(list(measurements), lambda measurement: measurement.order, self._author)
            stamps = set(map(_STAMP, measurements))
        if set(map(_EXCHANGE, measurements)) == {None}:
            self.core.insert(self._at_antennas(set(measurements)))
            earliest_change = min(stamps)
        else:
            earliest_change = self._take(measurements)
        return min([earliest_change, *map(self._enforce_rate_limits, set(map(second, stamps)))])

    def _take(self, measurements: Sequence[ScalarMeasurement]) -> float:
        """Add measurements, keeping only one per time bin or two-way ranging exchange.

        Returns the earliest timestamp in seconds at which rows changed, or infinity.
        """
        earliest_change = inf
        fresh: dict[tuple[object, ...], ScalarMeasurement] = {}
        removed = []
        for measurement in measurements:
            slot, rank = self._slot(measurement)
            wins, loser = self._compete(slot, rank, measurement)
            if loser is not None:
                if fresh.pop((loser, slot), None) is None:
                    removed.append(loser)
                earliest_change = min(earliest_change, loser[0])
            if wins:
                fresh[measurement.order, slot] = measurement
                earliest_change = min(earliest_change, measurement.stamp)
        self.core.remove(self._at_antennas(removed))
        self.core.insert(self._at_antennas(fresh.values()))
        return earliest_change

    def name_antenna(self, observer: str, tag: str, antenna: int, of_range: Order) -> float:
        """Let an observer's bearings of a tag start at the antenna of a range with the same timestamp.

        An angle radio measures both at once, but only the range names its antenna. Either may arrive first, and the
        range may be thinned out. Returns the timestamp in seconds if rows changed, or else infinity.
        """
        stamp = of_range[0]
        if (known := self._ranges.get((stamp, observer, tag))) is not None and known[0] <= of_range:
            return inf
        self._ranges[stamp, observer, tag] = of_range, antenna
        rows = self.core.tuples(stamp, stamp) if stamp <= self.newest else ()
        if not (moved := [row for row in rows if row[1:3] == (observer, tag) and row[5] != antenna]):
            return inf
        self.core.remove(moved)
        self.core.insert(self._at_antennas(moved))
        return stamp

    def revise(
        self, author: str, since: float, change: Callable[[ScalarMeasurement], ScalarMeasurement | None]
    ) -> float:
        """Change or drop a robot's rows from ``since`` seconds on. Return the time of the first, or infinity.

        The rows must have no exchange numbers.
        """
        rows = [row for row in self.core.tuples(since, inf) if row[self._author] == author]
        self.core.remove(rows)
        self.core.insert(filter(None, (change(ScalarMeasurement(*row, None)) for row in rows)))
        for slot, (rank, best) in list(self._best.items()):
            if best[self._author] == author and best.stamp >= since:
                del self._best[slot]
                if (changed := change(best)) is not None:
                    self._best[slot] = (rank[0], changed.order), changed
        return min((row[0] for row in rows), default=inf)

    def _at_antennas(self, rows: Iterable[tuple[Any, ...]]) -> Iterable[tuple[Any, ...]]:
        """Return measurements as the core holds them, which is with the antennas that ranges have named."""
        if not (ranges := self._ranges):
            return rows
        return [(*row[:5], ranges[row[:3]][1], *row[6:]) if row[:3] in ranges else row for row in rows]

    def between(self, low: float, high: float, *, ends: bool = True) -> Rows:
        """Return the rows with timestamps from ``low`` to ``high`` seconds, inclusive.

        If ``ends`` is false, all columns after the indices of the trajectory segments are None.
        """
        return Rows(*self.core.between(low, high, self._numbers, ends))

    def among(self, numbers: NDArray[np.int64]) -> Table:
        """Return a view of the table that has only the measurements among some trajectory segments.

        ``numbers`` maps each segment number to a new one, or to −1 to hide it.
        """
        excerpt = copy(self)
        excerpt._numbers = numbers
        return excerpt

    def keep(self, low: float, high: float) -> None:
        """Keep only the rows with timestamps from ``low`` to ``high`` seconds, inclusive."""
        before = len(self)
        self.core.keep(low, high)
        self._ranges = {key: known for key, known in self._ranges.items() if low <= key[0] <= high}
        if len(self) < before or high < inf:
            self._best = {slot: best for slot, best in self._best.items() if low <= best[1].stamp <= high}
            self._exchanges.keep(lambda stamp: low <= stamp <= high)

    def _slot(self, measurement: ScalarMeasurement) -> tuple[tuple[object, ...], tuple[object, ...]]:
        """Return the time bin or two-way ranging exchange that a measurement belongs to, and its rank there.

        Only one measurement of each bin or exchange is used. In a time bin, it is the one with the lowest rank.
        """
        stamp, a, b = measurement.stamp, (measurement.a, measurement.antenna_a), (measurement.b, measurement.antenna_b)
        pair = (a, b) if self._directed or a < b else (b, a)
        if self._thinning > 0:
            index = ceil(stamp / self._thinning) - 1
            distance = abs(stamp - (index + 0.5) * self._thinning)
            return ("bin", pair, index), (distance, measurement.order)
        if measurement.exchange is not None:
            return ("exchange", pair, measurement.exchange), ()
        return UNCONTESTED_SLOT, ()

    def _compete(
        self, slot: tuple[object, ...], rank: tuple[object, ...], measurement: ScalarMeasurement
    ) -> tuple[bool, Order | None]:
        """Return whether a measurement is the one to use in its time bin or ranging exchange (``slot``).

        The second result is the sort key of the measurement that it replaces, if any.
        """
        if slot[0] == "exchange":
            return self._exchanges.take(slot, measurement)
        rival = self._best.get(slot)
        if rival is not None and rival[0] <= rank:
            return False, None
        if slot != UNCONTESTED_SLOT:
            self._best[slot] = (rank, measurement)
        return True, rival[1].order if rival is not None else None

    def _enforce_rate_limits(self, number: int) -> float:
        """Drop the measurements that exceed the rate limits in the second (``number`` − 1, ``number``].

        Returns the earliest timestamp at which the table changed, or infinity.
        """
        span, numbered = (nextafter(number - 1, inf), number), self._exchanges.within(number)
        if not self._may_exceed_limits(span, numbered):
            return inf
        orders = {*self.core.tuples(*span), *numbered}
        removed, promoted = [], dict[Order, ScalarMeasurement]()
        for author in sorted({order[self._author] for order in orders}):
            for order in select_excess(order for order in orders if order[self._author] == author):
                counted, follower = self._exchanges.withdraw(*numbered[order]) if order in numbered else (True, None)
                if counted and promoted.pop(order, None) is None:
                    removed.append(order)
                if follower is not None:
                    promoted[follower.order] = follower
        self.core.remove(removed)
        self.core.insert(promoted.values())
        return min((order[0] for order in (*removed, *promoted)), default=inf)

    def _may_exceed_limits(self, span: tuple[float, float], numbered: Collection[Order]) -> bool:
        """Return whether the rows in a time span, plus the two-way ranges ``numbered``, may exceed the rate limits."""
        most = self.core.max_counts(*span)
        of_pair, of_robot = most[0], most[self._author]
        if numbered:
            of_pair += max(Counter(order[1:3] for order in numbered).values())
            of_robot += max(Counter(order[self._author] for order in numbered).values())
        return of_robot > STORE.max_rate_per_robot or of_pair > STORE.max_rate_per_pair
