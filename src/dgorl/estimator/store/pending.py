"""The queue of measurements that have arrived but are not accepted yet.

A measurement waits until the current time reaches its timestamp. A late measurement causes a rewind, in which every
checkpoint after its timestamp is computed again. Measurements that are more than
``LATE`` seconds late therefore wait until the next checkpoint is due. A lagging robot then costs one rewind per
checkpoint instead of one per update.
"""

from bisect import bisect_right, insort
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import fields
from itertools import groupby
from operator import attrgetter
from typing import Any, get_args

from dgorl.estimator.times import IMMEDIATE_RECOMPUTATIONS, LATE
from dgorl.measurements import Measurement, Movement
from dgorl.sensing.kinds import base_class

Batch = dict[type, list[Any]]
"""Measurements by their built-in class. Each list is in the order in which they became available, and is not empty."""

_CLASSES: tuple[type, ...] = get_args(Measurement)
_BEGIN = {each: attrgetter("start" if issubclass(each, Movement) else "stamp") for each in _CLASSES}
_END = {each: attrgetter("end" if issubclass(each, Movement) else "stamp") for each in _CLASSES}
_VALUES = {each: attrgetter(*(field.name for field in fields(each))) for each in _CLASSES}


class PendingQueue:
    """Holds measurements until they can be accepted.

    A measurement that began more than ``history`` seconds ago is too late. It is dropped and counted in ``rejected``.
    """

    def __init__(self, history: float, rejected: Counter[str]) -> None:
        self._history, self._rejected = history, rejected
        self._unsorted: list[Measurement] = []
        self._waiting: Batch = defaultdict(list)
        self._at_once = IMMEDIATE_RECOMPUTATIONS

    def extend(self, measurements: Iterable[Measurement]) -> None:
        """Queue measurements. Each becomes available at its timestamp, or at its end time if it is odometry."""
        self._unsorted.extend(measurements)

    def _sort(self) -> None:
        """Move the newly queued measurements to their places among the waiting ones."""
        new: Batch = defaultdict(list)
        for made, run in groupby(self._unsorted, type):
            new[base_class(made)].extend(run)
        self._unsorted = []
        for kind, measured in new.items():
            waiting = self._waiting[kind]
            if len(waiting) > len(measured):
                for m in measured:
                    insort(waiting, m, key=_END[kind])
            else:
                waiting.extend(measured)
                waiting.sort(key=_END[kind])

    def is_done(self, now: float) -> bool:
        """Return whether every measurement that is available at ``now`` seconds has left the queue."""
        return not self._unsorted and all(_END[kind](each[0]) > now for kind, each in self._waiting.items() if each)

    def takes_late(self, checkpoint_due: bool) -> bool:
        """Return whether measurements that are over 10 s late can be accepted now, although they force a recomputation.

        They can if a checkpoint is due anyway (``checkpoint_due``), or if there were few such recomputations
        lately.
        """
        return checkpoint_due or self._at_once > 0

    def ready(
        self, now: float, checkpoint_due: bool, select_new: Callable[[type, list[Any]], list[Any]]
    ) -> tuple[Batch, Batch]:
        """Remove and return the measurements to accept at the time ``now`` in seconds.

        They have no duplicates. The first batch is over 10 s late, and the second is fresh.
        ``select_new`` returns those of some measurements of one class that have not been accepted before.
        """
        self._sort()
        old, fresh = Batch(), Batch()
        for kind, waiting in self._waiting.items():
            begin, end = _BEGIN[kind], _END[kind]
            if not (count := bisect_right(waiting, now, key=end)):
                continue
            taken = waiting[:count]
            del waiting[:count]
            taken = select_new(kind, list(dict(zip(map(_VALUES[kind], taken), taken, strict=True)).values()))
            if taken and now - min(map(begin, taken)) > self._history:
                count, taken = len(taken), [m for m in taken if now - begin(m) <= self._history]
                self._rejected["too late"] += count - len(taken)
            late = sum(now - end(m) > LATE for m in taken) if taken and now - end(taken[0]) > LATE else 0
            if late and self.takes_late(checkpoint_due):
                old[kind] = taken[:late]
            elif late:
                waiting[:0] = taken[:late]
            if late < len(taken):
                fresh[kind] = taken[late:]
        return old, fresh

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
        self._sort()
        for kind, waiting in self._waiting.items():
            del waiting[bisect_right(waiting, since, key=_END[kind]) :]
