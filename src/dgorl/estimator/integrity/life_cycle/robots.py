"""The life cycle of a robot. Each of its trajectory segments has one state, which only ``TRANSITIONS`` changes.

No state is final. Whenever a robot does not fit, its older data is dropped. It is therefore located again as soon as
its recent data is good. Blocked links are no evidence against it.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from math import inf
from typing import NamedTuple

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.integrity.life_cycle.schedule import VerificationSchedule
from dgorl.estimator.store.segments import SegmentKey
from dgorl.runtime.deferred import cached


class State(Enum):
    """How far a robot is trusted. Events spell a state by its first name."""

    SEARCHED = auto()
    """No track has it. Every segment begins here."""
    ON_TRIAL = TENTATIVE = auto()
    """It is tracked, and verifications test its pose."""
    PROVEN = CONFIRMED = auto()
    """It is tracked, and needs no verification."""
    UNCONFIRMED = UNVERIFIED = auto()
    """It is tracked, but not located, because its pose rests on a restart or on a fix alone."""
    SUSPECTED = auto()
    """It is tracked, but not located, and its measurements are only tested."""
    RELOCALIZING = auto()
    """It is searched for with its data since a fault."""
    EXCLUDED = auto()
    """Its recent data does not fit either. It is searched for relative to the others, and never influences them."""


class Evidence(Enum):
    """What a test can report about a robot. Events spell it by its first name."""

    ADMITTED = INITIATED = auto()
    """A track has it."""
    PASSED = auto()
    """It has passed its last verification."""
    KNOWN = auto()
    """A track has it from a known initial pose, which no search has chosen."""
    DOUBT = auto()
    """It has had an odometry fault, or the innovations of its component are too large."""
    AWAITED = UNVERIFIED = auto()
    """It is switched off, has restarted, or has its pose from a fix."""
    CONFIRMED = RANGES_AGREE = auto()
    """Its ranges agree with that pose."""
    FAULT = auto()
    """The tracker's fault test blames it."""
    FAULT_LASTS = auto()
    """That fault has lasted since the previous checkpoint."""
    FITS = auto()
    """The fault test, or the search, no longer finds anything wrong."""
    UNFIT = auto()
    """It does not fit the best hypothesis of the search."""
    UNFIT_LASTS = auto()
    """It has not fitted at several checkpoints in a row."""
    CONTRADICTED = auto()
    """A verification, its fixes or the checks of its gyro have shown that its pose is wrong."""
    UNSUPPORTED = auto()
    """What was concluded about it rests on a pose that is wrong."""
    LEFT = auto()
    """It has lost its track without any fault, as in a split."""
    IGNORED = auto()
    """It lies outside the estimated neighborhood."""


TRACKED = frozenset({State.TENTATIVE, State.CONFIRMED, State.UNVERIFIED, State.SUSPECTED})
_FAULTY = frozenset({State.RELOCALIZING, State.EXCLUDED})
_UNTRACKED = _FAULTY | {State.SEARCHED}

_ROWS: tuple[tuple[Collection[State], Evidence, State], ...] = (
    (_UNTRACKED, Evidence.INITIATED, State.TENTATIVE),
    (_UNTRACKED, Evidence.KNOWN, State.CONFIRMED),
    ({State.TENTATIVE}, Evidence.PASSED, State.CONFIRMED),
    ({State.CONFIRMED}, Evidence.DOUBT, State.TENTATIVE),
    ({State.TENTATIVE, State.CONFIRMED}, Evidence.UNVERIFIED, State.UNVERIFIED),
    ({State.UNVERIFIED}, Evidence.RANGES_AGREE, State.TENTATIVE),
    (TRACKED, Evidence.FAULT, State.SUSPECTED),
    ({State.SUSPECTED}, Evidence.FITS, State.TENTATIVE),
    ({State.SUSPECTED}, Evidence.FAULT_LASTS, State.RELOCALIZING),
    (_FAULTY, Evidence.UNFIT, State.EXCLUDED),
    ({State.SEARCHED}, Evidence.UNFIT_LASTS, State.EXCLUDED),
    ({State.EXCLUDED}, Evidence.FITS, State.RELOCALIZING),
    (TRACKED, Evidence.CONTRADICTED, State.SEARCHED),
    (TRACKED | _FAULTY, Evidence.UNSUPPORTED, State.SEARCHED),
    (TRACKED, Evidence.LEFT, State.SEARCHED),
    (TRACKED, Evidence.IGNORED, State.SEARCHED),
)
TRANSITIONS: Mapping[tuple[State, Evidence], State] = {
    (state, evidence): following for states, evidence, following in _ROWS for state in states
}
"""The state that follows from a state and a piece of evidence. Any other evidence changes nothing."""
_CAUSES = {(state, following): evidence for (state, evidence), following in TRANSITIONS.items()}


class Record(NamedTuple):
    """The state of one segment, and what its tests remember. Times are in seconds."""

    state: State = State.SEARCHED
    since: float = -inf
    """The onset of a suspected fault. After a fault, it is the time from which the robot's data is used."""
    schedule: VerificationSchedule = VerificationSchedule()
    unfit_checkpoints: int = 0
    """At how many checkpoints in a row it has not fitted the search."""
    split_at: float = -inf
    """When its component last split. The search uses no older data of it."""

    def after(self, evidence: Evidence, since: float | None = None) -> Record:
        """Return the record after a piece of evidence. A transition takes the time ``since``, if there is one."""
        state = TRANSITIONS.get((self.state, evidence))
        if state is None:
            return self
        since = self.since if since is None else since
        if state not in TRACKED:
            return self._replace(state=state, since=since, schedule=VerificationSchedule())
        return self._replace(state=state, since=since, unfit_checkpoints=0)


_NEW = Record()


@dataclass(frozen=True)
class Robots:
    """The record of each robot's segment."""

    records: Mapping[SegmentKey, Record] = field(default_factory=dict)

    def __getitem__(self, key: SegmentKey) -> Record:
        return self.records.get(key, _NEW)

    def in_state(self, *states: State) -> dict[SegmentKey, float]:
        """Return the segments that have a record in one of these states, each with its time ``since``."""
        return {key: each.since for key, each in self.records.items() if each.state in states}

    @cached
    def valid_from(self) -> dict[SegmentKey, float]:
        """For each segment that must be relocalized, the time in seconds from which its data is used."""
        return self.in_state(*_FAULTY)

    @property
    def excluded(self) -> frozenset[SegmentKey]:
        """The segments that must not be merged."""
        return frozenset(self.in_state(State.EXCLUDED))

    @property
    def inconsistent(self) -> frozenset[SegmentKey]:
        """The segments that are suspected or excluded."""
        return frozenset(self.in_state(State.SUSPECTED, State.EXCLUDED))

    def after(
        self, evidence: Evidence, keys: Iterable[SegmentKey], since: float | None = None, /, **numbers: float
    ) -> Robots:
        """Return the records after the same evidence about several segments, which rests on these ``numbers``."""
        records = {key: self[key].after(evidence, since) for key in keys}
        return self.updated(records, dict.fromkeys(records, numbers), evidence)

    def updated(
        self,
        records: Mapping[SegmentKey, Record],
        numbers: Mapping[SegmentKey, Mapping[str, float]] | None = None,
        evidence: Evidence | None = None,
    ) -> Robots:
        """Return the records with some of them replaced, and report the transitions with the ``numbers`` of each.

        The ``evidence`` is needed only if the table has several for a transition.
        """
        changed: dict[tuple[Evidence, State, tuple[tuple[str, float], ...]], list[SegmentKey]] = {}
        for key, record in sorted(records.items()):
            cause = evidence or _CAUSES.get((self[key].state, record.state))
            if cause is not None and record.state is not self[key].state:
                own = (numbers or {}).get(key, {})
                changed.setdefault((cause, record.state, tuple(own.items())), []).append(key)
        for (cause, state, shared), keys in changed.items():
            report(EventKind.TRANSITION, keys, cause, state, **dict(shared))
        return Robots({**self.records, **records})

    def among(self, keys: Collection[SegmentKey]) -> Robots:
        """Return the records of some segments only."""
        return Robots({key: each for key, each in self.records.items() if key in keys})
