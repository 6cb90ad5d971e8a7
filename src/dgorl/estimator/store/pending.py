"""The queue of measurements that have arrived but are not accepted yet.

A measurement waits until the current time reaches its timestamp. A late measurement causes a rewind, in which every
checkpoint after its timestamp is computed again. Measurements that are more than
``LATE`` seconds late therefore wait until the next checkpoint is due. A lagging robot then costs one rewind per
checkpoint instead of one per update.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from dgorl.measurements import Measurement, Movement, known_at
from dgorl.times import IMMEDIATE_RECOMPUTATIONS, LATE


class Ready(NamedTuple):
    """The measurements to accept now, without duplicates.

    Those in ``late`` are over 10 s old and are accepted first.
    """

    late: list[Measurement]
    fresh: list[Measurement]


class PendingQueue:
    """Holds measurements until they can be accepted.

    A measurement that began more than ``history`` seconds ago is too late. It is dropped and counted in ``rejected``.
    """

    def __init__(self, history: float, rejected: Counter[str]) -> None:
        self._history, self._rejected = history, rejected
        self._items: list[tuple[float, int, Measurement]] = []
        self._count = 0
        self._at_once = IMMEDIATE_RECOMPUTATIONS

    def __len__(self) -> int:
        return len(self._items)

    def add(self, measurement: Measurement) -> None:
        """Queue a measurement. It becomes available at its timestamp, or at its end time if it is odometry."""
        self._count += 1
        item = (known_at(measurement), self._count, measurement)
        if not self._items or item > self._items[-1]:
            self._items.append(item)
        else:
            insort(self._items, item)

    def takes_late(self, checkpoint_due: bool) -> bool:
        """Return whether measurements that are over 10 s late can be accepted now, although they force a recomputation.

        They can if a checkpoint is due anyway (``checkpoint_due``), or if there were few such recomputations
        lately.
        """
        return checkpoint_due or self._at_once > 0

    def ready(self, now: float, checkpoint_due: bool, known: Callable[[Measurement], bool]) -> Ready:
        """Remove and return the measurements to accept at the time ``now`` in seconds.

        ``known`` tests whether a measurement was already accepted. Such duplicates are dropped.
        """
        takes_late = self.takes_late(checkpoint_due)
        count = bisect_right(self._items, now, key=lambda item: item[0])
        taken, waiting = self._items[:count], self._items[count:]
        deferred = []
        fresh: dict[Measurement, None] = {}
        late: dict[Measurement, None] = {}
        for item in taken:
            stamp, _, measurement = item
            if known(measurement):
                continue
            since = measurement.start if isinstance(measurement, Movement) else stamp
            if now - since > self._history:
                self._rejected["too late"] += 1
            elif now - stamp > LATE and not takes_late:
                deferred.append(item)
            else:
                (late if now - stamp > LATE else fresh)[measurement] = None
        self._items = deferred + waiting
        return Ready(list(late), list(fresh))

    def note_rewind(self, checkpoint_due: bool, late: bool) -> None:
        """Record whether ``late`` measurements forced a recomputation in this update, in order to limit their rate.

        ``checkpoint_due`` says that the update made a checkpoint. After one without late data, a
        few recomputations may happen at once. Further ones wait for the next checkpoint.
        """
        if late:
            self._at_once -= not checkpoint_due
        elif checkpoint_due:
            self._at_once = IMMEDIATE_RECOMPUTATIONS

    def forget_after(self, since: float) -> None:
        """Drop the measurements with a timestamp after ``since`` seconds."""
        self._items = [item for item in self._items if item[0] <= since]
