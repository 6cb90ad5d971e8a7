"""Writes the estimator's important decisions to an agent's log."""

import logging

from dgorl.estimate import Estimate
from dgorl.estimator.events import Event, EventKind, NewEvents
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.output.world_verdict import VerdictChanges
from dgorl.estimator.tracking.initiation.proposals import Initiation

log = logging.getLogger("dgorl.agent")


class DecisionLog:
    """Logs each event that gives or takes poses once, however often late data repeats its checkpoint."""

    def __init__(self) -> None:
        self._new = NewEvents()
        self._verdicts = VerdictChanges()

    def write(self, recent: tuple[Event, ...], estimate: Estimate | None = None) -> None:
        """Log the new ones among the recent events of a checkpoint, and a change of the verdict in an estimate."""
        changes = self._verdicts.among([] if estimate is None else [estimate])
        for event in (*filter(_is_important, self._new.among(recent)), *changes):
            words = dict(zip(("decision", "cause", "result"), event.words, strict=True))
            numbers = {name: round(value, 3) for name, value in event.numbers}
            fields = {"stamp": event.stamp, "robots": " ".join(event.robots), **words, **numbers}
            log.info("the estimator has made a decision", extra={"fields": fields})


def _is_important(event: Event) -> bool:
    if event.kind is EventKind.REMOVAL:
        return event.cause is not Evidence.IGNORED  # Neighborhoods change all the time.
    return isinstance(event.result, Initiation) or event.kind in (EventKind.SPLIT, EventKind.WORLD)
