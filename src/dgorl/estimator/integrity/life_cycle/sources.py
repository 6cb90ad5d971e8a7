"""The life cycle of a robot's fixes, whose state only ``TRANSITIONS`` changes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from dgorl.estimator.events import EventKind, report


class SourceState(Enum):
    """How far the fixes of a robot are trusted."""

    TRUSTED = auto()
    DISPUTED = auto()
    """They are rejected, but nothing shows whether they or the world poses are wrong. If that lasts, they win."""
    DISTRUSTED = auto()
    """They were shown to be wrong. They merge no robots, and never win against their own robot's odometry."""


class SourceEvidence(Enum):
    """What the tracker's tests can show about the fixes of a robot."""

    CONTESTED = auto()
    """They are rejected, either together with most others or by their robot's odometry alone."""
    SETTLED = auto()
    """They are not rejected now."""
    OUTVOTED = auto()
    """The team contradicts them, or they have supported a pose that was wrong."""
    CONFIRMED = auto()
    """They are accepted while peers measure their robot."""
    WORLD_MOVED = auto()
    """The world frame that they were judged by is given up."""


TRANSITIONS: Mapping[tuple[SourceState, SourceEvidence], SourceState] = {
    (SourceState.TRUSTED, SourceEvidence.CONTESTED): SourceState.DISPUTED,
    (SourceState.TRUSTED, SourceEvidence.OUTVOTED): SourceState.DISTRUSTED,
    (SourceState.DISPUTED, SourceEvidence.SETTLED): SourceState.TRUSTED,
    (SourceState.DISPUTED, SourceEvidence.OUTVOTED): SourceState.DISTRUSTED,
    (SourceState.DISPUTED, SourceEvidence.WORLD_MOVED): SourceState.TRUSTED,
    (SourceState.DISTRUSTED, SourceEvidence.CONFIRMED): SourceState.TRUSTED,
    (SourceState.DISTRUSTED, SourceEvidence.WORLD_MOVED): SourceState.TRUSTED,
}
"""The state that follows from a state and a piece of evidence. Any other evidence changes nothing."""


class SourceRecord(NamedTuple):
    """The state of a robot's fixes, and the time in seconds at which its cause began."""

    state: SourceState
    since: float


@dataclass(frozen=True)
class Sources:
    """The record of each robot whose fixes are not trusted, by its name."""

    records: Mapping[str, SourceRecord] = field(default_factory=dict)

    def state_of(self, robot: str) -> SourceState:
        """Return the state of a robot's fixes."""
        return self.records[robot].state if robot in self.records else SourceState.TRUSTED

    @property
    def distrusted(self) -> dict[str, float]:
        """The robots whose fixes are distrusted, with the time in seconds at which that began."""
        return {robot: since for robot, (state, since) in self.records.items() if state is SourceState.DISTRUSTED}

    def after(self, evidence: SourceEvidence, robots: Iterable[str], since: float, /, **numbers: float) -> Sources:
        """Return the records after the same evidence about several robots, whose cause began at ``since`` seconds."""
        records = dict(self.records)
        for robot in robots:
            state = TRANSITIONS.get((self.state_of(robot), evidence))
            if state is not None:
                report(EventKind.SOURCE, [robot], evidence, state, **numbers)
            if state is SourceState.TRUSTED:
                records.pop(robot, None)
            elif state is not None:
                records[robot] = SourceRecord(state, since)
        return Sources(records)
