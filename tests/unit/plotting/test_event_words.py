"""The report explains every event in a sentence, and keeps those that changed a pose."""

import re
from enum import Enum
from itertools import product
from pathlib import Path

import pytest

from dgorl.estimate import Witness, WorldStatus
from dgorl.estimator.events import Event, EventKind
from dgorl.estimator.expansion.verification import Ruling
from dgorl.estimator.expansion.vetoes import Veto
from dgorl.estimator.integrity.event_codes import SourceEvidence, SourceState, WorldEvidence
from dgorl.estimator.integrity.life_cycle.losses import UrgentEvidence
from dgorl.estimator.integrity.life_cycle.robots import Evidence, State
from dgorl.estimator.integrity.verdicts import TABLE
from dgorl.estimator.pipeline.steps.judge_tracked import Discontinuity
from dgorl.estimator.tracking.initiation.proposals import Initiation, Origin, Refusal
from dgorl.tools.plotting.page import decisions
from dgorl.tools.plotting.page.event_words import NUMBERS, changes_pose, describe_event, describe_numbers

CODES = {
    EventKind.VETO: (Veto, [None]),
    EventKind.INITIATION: (Origin, [*Initiation, *Refusal]),
    EventKind.VERIFICATION: (Ruling, [None]),
    EventKind.TRANSITION: ([*Evidence, *UrgentEvidence], State),
    EventKind.REMOVAL: ([*Evidence, *UrgentEvidence], [None]),
    EventKind.SPLIT: ([Evidence.LEFT], [None]),
    EventKind.DISCONTINUITY: (Discontinuity, [None]),
    EventKind.SOURCE: (SourceEvidence, SourceState),
    EventKind.WORLD: (WorldEvidence, {row.scope for row in TABLE if row.cause}),
    EventKind.VERDICT: (WorldStatus, [None, *Witness]),
}
REFERENCE = Path(__file__).parents[3] / "docs" / "reference" / "events.md"


@pytest.mark.parametrize("kind", EventKind)
def test_every_code_has_its_own_plain_sentence(kind):
    sentences = [describe_event(Event(0.0, kind, ("r1",), *codes)) for codes in product(*CODES[kind])]
    assert [each for each in sentences if not re.fullmatch(r"[A-Z][^_“{]+\.", each)] == []
    assert len(set(sentences)) == len(sentences)


def test_every_documented_number_with_a_unit_has_words():
    documented = set(re.findall(r"`(\w+_(?:m|s|rad|nats))`", REFERENCE.read_text("utf-8")))
    assert "gain_nats" in documented
    assert documented <= NUMBERS.keys()


def test_unknown_codes_are_spelled_out():
    later = Enum("later", "ON_A_RAMP TOO_STEEP")
    event = Event(0.0, EventKind.INITIATION, ("r1",), later.ON_A_RAMP, later.TOO_STEEP, (("steepest_slope", 0.25),))
    assert describe_event(event) == "Pose proposed: the cause is “on a ramp”, with the result “too steep”."
    assert describe_numbers(event) == "steepest slope 0.25"
    assert not changes_pose(event)


def test_a_flag_appears_only_if_it_is_set():
    numbers = (("misfit", 0.0), ("accident", 1.0), ("restart", 0.0))
    event = Event(0.0, EventKind.TRANSITION, ("r1",), Evidence.DOUBT, State.TENTATIVE, numbers)
    assert describe_numbers(event) == "misfit of 0; a stall or a slip"


def test_a_long_report_keeps_the_events_that_changed_a_pose(monkeypatch):
    monkeypatch.setattr(decisions, "MAX_EVENTS", 3)
    events = [
        Event(0.0, EventKind.VETO, ("r1",), Veto.AMBIGUOUS),
        *(Event(t, EventKind.VERIFICATION, ("r1",), Ruling.SMALL_GAIN) for t in (1.0, 2.0, 3.0)),
        Event(4.0, EventKind.INITIATION, ("r1",), Origin.SEARCH, Refusal.STRAYED),
        Event(5.0, EventKind.INITIATION, ("r1",), Origin.SEARCH, Initiation.INITIATED),
        Event(6.0, EventKind.REMOVAL, ("r1",), Evidence.CONTRADICTED),
    ]
    kept = [(each["t"], each["changes_pose"]) for each in decisions.encode_events(events, 0.0)]
    assert kept == [(1.0, False), (5.0, True), (6.0, True)]
