"""The stream of the estimator's decisions. Nothing in the estimator reads it.

A step reports each decision where it makes it. The report is dropped unless a caller collects events, so the updates
between two checkpoints can repeat the same steps.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from enum import Enum, auto

from dgorl.estimator.store.segments import SegmentKey


class EventKind(Enum):
    """What has been decided. Each kind has its own enums of causes and results.

    Where a member has two names, the first is the released code that outputs show, and the estimator uses the second.
    """

    VETO = auto()
    """The search does not merge some robots."""
    ADMISSION = INITIATION = auto()
    """Proposed poses have entered a track, or have been refused."""
    CHALLENGE = VERIFICATION = auto()
    TRANSITION = auto()
    """A robot has another state in its life cycle."""
    REMOVAL = auto()
    PARTING = SPLIT = auto()
    DISCONTINUITY = auto()
    """The odometry of a robot continues in a new segment, which has no pose."""
    SOURCE = auto()
    """The fixes of a robot have another state in theirs."""
    WORLD = auto()
    """World poses have been given up."""
    VERDICT = auto()
    """The verdict on a robot's world pose has changed. An update finds that, and not a checkpoint."""


@dataclass(frozen=True)
class Event:
    """One decision at ``stamp`` seconds, with the named ``numbers`` that decided it."""

    stamp: float
    kind: EventKind
    robots: tuple[str, ...]
    cause: Enum
    result: Enum | None = None
    numbers: tuple[tuple[str, float], ...] = ()

    @property
    def words(self) -> tuple[str, str, str]:
        """The kind, the cause and the result as outputs name them."""
        result = "" if self.result is None else self.result.name
        return self.kind.name.lower(), self.cause.name.lower(), result.lower()


_COLLECTOR = ContextVar[tuple[float, list[Event]] | None]("events", default=None)


@contextmanager
def collect_events(stamp: float) -> Iterator[list[Event]]:
    """Collect the decisions that are made for the time ``stamp`` in seconds. An outer collector does not get them."""
    events: list[Event] = []
    token = _COLLECTOR.set((stamp, events))
    try:
        yield events
    finally:
        _COLLECTOR.reset(token)


def report(
    kind: EventKind, members: Iterable[SegmentKey | str], cause: Enum, result: Enum | None = None, /, **numbers: float
) -> None:
    """Report a decision about some segments or robots, if there are any."""
    if (collector := _COLLECTOR.get()) is None:
        return
    stamp, events = collector
    if robots := sorted({each if isinstance(each, str) else each.robot for each in members}):
        named = tuple((name, float(value)) for name, value in numbers.items())
        events.append(Event(stamp, kind, tuple(robots), cause, result, named))


def report_again(events: Iterable[Event]) -> None:
    """Report the decisions behind a cached result."""
    if (collector := _COLLECTOR.get()) is not None:
        collector[1].extend(events)


class NewEvents:
    """Picks the events that successive checkpoints add. One that late data has revised is not repeated."""

    def __init__(self) -> None:
        self._seen: tuple[Event, ...] = ()
        self._known: set[object] = set()

    def among(self, recent: tuple[Event, ...]) -> tuple[Event, ...]:
        """Return those ``recent`` events of a checkpoint that the last call has not had, whatever their numbers."""
        if recent is self._seen:
            return ()
        identities = [(each.stamp, each.robots, each.words) for each in recent]
        new = tuple(each for each, identity in zip(recent, identities, strict=True) if identity not in self._known)
        self._seen = recent
        self._known = set(identities)
        return new
