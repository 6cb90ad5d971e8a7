"""Puts all measurements of a log into one store."""

from collections.abc import Iterable
from itertools import groupby
from math import ceil

from dgorl.configuration import Configuration
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.view import MeasurementView
from dgorl.logs.log import Log
from dgorl.measurements import LONGEST, Measurement, known_at
from dgorl.replay import known_starts


def accept_log(log: Log, configuration: Configuration, *, with_starts: bool = False) -> MeasurementView:
    """Return the measurements of the whole log, including those that reached a live robot too late."""
    store = MeasurementStore(configuration)
    measurements: Iterable[Measurement] = (
        *(known_starts(log, configuration.tags) if with_starts and log.live is None else ()),
        *log.measurements,
    )
    if log.live is not None:
        measurements = (m for step in log.live.steps for part in step.admitted for m in part.measurements)
    span = min(configuration.history / 2, LONGEST)  # The store rejects data that is older than its history.
    for index, part in groupby(sorted(measurements, key=known_at), lambda m: ceil(known_at(m) / span)):
        store.extend(part)
        store.accept(index * span + 1e-6, checkpoint_due=True)
    return store.view
