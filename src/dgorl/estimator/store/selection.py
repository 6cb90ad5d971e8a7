"""Selection of the measurements to use: one per two-way exchange, and a limited number per robot and second.

Both ends of a numbered two-way ranging exchange report it, but it must be used only once.

A robot may also send a thousand times more measurements than are useful, and each one costs every robot computing time.
The limits are high enough for any sensor and low enough to process. The selection depends only on the set of
measurements, and not on their order of arrival. It is a bottom-k sample by a hash of the timestamp (E. Cohen and H.
Kaplan, "Summarizing data using bottom-k sketches", PODC 2007). A dropped measurement never returns, because new
measurements can only push it further back in the ranking.
"""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from math import ceil
from struct import pack
from typing import NamedTuple
from zlib import crc32

from dgorl.estimator.store.tuning import STORE
from dgorl.measurements import RelativePose

Order = tuple[float, str, str, float, float, int, int, float]
"""The sort key of a measurement: the fields of ``ScalarMeasurement`` before ``exchange``."""

UNREPORTED = 0.5
"""The probability of NLOS of a measurement whose sensor reports none. It is no evidence either way."""


def second(stamp: float) -> int:
    """Return the index n of the one-second interval (n − 1, n] that contains the timestamp.

    Rate limits apply per interval. The intervals are closed on the right, so none spans a multiple of 5 s.
    """
    return ceil(stamp)


def select_excess(orders: Iterable[Order]) -> list[Order]:
    """Return the measurements to drop because they exceed the rate limits, given and returned as sort keys.

    They must all be of one kind, from one robot and within one second.
    """
    pairs: Counter[tuple[str, str]] = Counter()
    out = []
    for order in sorted(orders, key=_rank):
        if pairs[order[1:3]] < STORE.max_rate_per_pair and pairs.total() < STORE.max_rate_per_robot:
            pairs[order[1:3]] += 1
        else:
            out.append(order)
    return out


def sample[T](items: Sequence[T], order: Callable[[T], Order], author: int) -> list[T]:
    """Return the items to keep, so that no robot exceeds the allowed number of measurements per second.

    ``order`` returns the sort key of an item. ``author`` is the index in that key, 1 or 2, of the measuring robot.
    """
    if len(items) <= STORE.max_rate_per_pair:
        return list(items)
    groups: defaultdict[tuple[int, str], list[Order]] = defaultdict(list)
    for item in items:
        key = order(item)
        groups[second(key[0]), str(key[author])].append(key)
    out = {key for group in groups.values() if len(group) > STORE.max_rate_per_pair for key in select_excess(group)}
    return [item for item in items if order(item) not in out]


def _rank(order: Order) -> tuple[int, Order]:
    return crc32(pack("<d", order[0])), order


def pose_order(pose: RelativePose) -> Order:
    """Return the sort key of a relative pose, in the same form as that of a scalar measurement."""
    return pose.stamp, pose.reference, pose.robot, pose.x, pose.y, 0, 0, UNREPORTED


class ScalarMeasurement(NamedTuple):
    """One scalar measurement between the robots ``a`` and ``b``. Sorting these gives their canonical order.

    Depending on the kind of measurement, ``a`` is the observer or the transmitter. ``antenna_a`` and ``antenna_b`` are
    antenna indices, which are 0 if no antenna is named.
    """

    stamp: float
    a: str
    b: str
    value: float
    sigma: float
    antenna_a: int = 0
    antenna_b: int = 0
    nlos_probability: float = UNREPORTED
    exchange: int | None = None

    @property
    def order(self) -> Order:
        """The sort key of this measurement."""
        return self[:8]


Slot = tuple[object, ...]


class Exchanges:
    """Keeps each two-way ranging exchange from being used twice when both of its robots report it.

    The earliest report of each exchange is used, in whatever order the reports arrive.
    """

    def __init__(self) -> None:
        self._known: defaultdict[Slot, list[ScalarMeasurement]] = defaultdict(list)
        self._within: defaultdict[int, dict[Order, tuple[Slot, ScalarMeasurement]]] = defaultdict(dict)

    def within(self, number: int) -> dict[Order, tuple[Slot, ScalarMeasurement]]:
        """Return all reports of two-way ranges in the second (``number`` − 1, ``number``], whether used or not.

        Each report's sort key maps to its slot (the robot pair and exchange number) and the report itself.
        """
        return self._within.get(number, {})

    def take(self, slot: Slot, report: ScalarMeasurement) -> tuple[bool, Order | None]:
        """Add one robot's report of the two-way range that ``slot`` (robot pair and exchange number) identifies.

        Returns whether this report is the one to use, and the sort key of the report that it replaces, if any.
        """
        known = self._known[slot]
        k = bisect_left(known, report)
        if known[k : k + 1] == [report]:
            return False, None
        counted = known[k].order if _begins_exchange(known, k) else None
        known.insert(k, report)
        self._within[second(report.stamp)][report.order] = slot, report
        return _begins_exchange(known, k), None if _begins_exchange(known, k + 1) else counted

    def withdraw(self, slot: Slot, report: ScalarMeasurement) -> tuple[bool, ScalarMeasurement | None]:
        """Remove a report of a two-way range as if it had never arrived.

        Returns whether it was in use, and the other robot's report if that is now used instead.
        """
        known = self._known[slot]
        k = bisect_left(known, report)
        counted, follower = _begins_exchange(known, k), _begins_exchange(known, k + 1)
        del known[k]
        del self._within[second(report.stamp)][report.order]
        return counted, known[k] if not follower and _begins_exchange(known, k) else None

    def counts(self, order: Order) -> int:
        """Return how many two-way ranges in use have this timestamp, robots, value, σ and antennas."""
        return sum(_is_used(known, order) for known in self._known.values())

    def keep(self, kept: Callable[[float], bool]) -> None:
        """Keep only the reports whose timestamp in seconds satisfies ``kept``."""
        left = ((slot, [report for report in known if kept(report.stamp)]) for slot, known in self._known.items())
        self._known = defaultdict(list, {slot: known for slot, known in left if known})
        self._within.clear()
        for slot, known in self._known.items():
            for report in known:
                self._within[second(report.stamp)][report.order] = slot, report


def _begins_exchange(known: list[ScalarMeasurement], k: int) -> bool:
    """Return whether a new exchange begins at index ``k`` of the sorted reports that share an exchange number."""
    return k < len(known) and (k == 0 or known[k].stamp - known[k - 1].stamp > STORE.exchange_gap_s)


def _is_used(known: list[ScalarMeasurement], order: Order) -> bool:
    """Return whether the report with this sort key is in ``known`` and is the first of its exchange."""
    k = bisect_left(known, order[:5])
    return k < len(known) and known[k].order == order and _begins_exchange(known, k)
