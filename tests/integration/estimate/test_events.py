"""The estimator reports its decisions, and a trace shows the innovations behind them."""

import logging
from dataclasses import replace

import numpy as np
import pytest

from dgorl import Fix, Range, localize
from dgorl.estimator.events import Event, EventKind
from dgorl.estimator.expansion.verification import Ruling
from dgorl.estimator.expansion.vetoes import Veto
from dgorl.estimator.integrity.event_codes import Scope, SourceEvidence, SourceState, WorldEvidence
from dgorl.estimator.integrity.life_cycle.losses import UrgentEvidence
from dgorl.estimator.integrity.life_cycle.robots import Evidence, State
from dgorl.estimator.pipeline.steps.judge_tracked import Discontinuity
from dgorl.estimator.pipeline.trace import Trace, collect_trace
from dgorl.estimator.tracking.initiation.proposals import Initiation, Origin, Refusal
from dgorl.live.agent.decision_log import DecisionLog
from dgorl.measurements import Movement
from dgorl.tools.evaluation.output import events_lines
from dgorl.tools.evaluation.overturned import describe_overturned, find_overturned
from dgorl.tools.evaluation.records import collect
from dgorl.tools.evaluation.stalls import find_stalls
from dgorl.tools.evaluation.suspicions import find_suspicions
from tests.docs.pages import ROOT
from tests.support.errands import circles, errand_log
from tests.support.fixes import adding, circling


def run(log, initial="known", period=2.5):
    return collect(localize(log, {"period": period}, initial=initial, egos=["r1"]), log.truth)


def transition(stamp, cause, state):
    return Event(stamp, EventKind.TRANSITION, ("r2", "r3"), cause, state)


def test_a_team_is_vetoed_merged_and_verified():
    events = run(circling(40), "unknown").events
    assert list(dict.fromkeys(each.words[0] for each in events)) == ["veto", "admission", "transition", "challenge"]
    verification = next(each for each in events if each.kind is EventKind.VERIFICATION)
    assert verification.cause is Ruling.SAME_POSES
    assert dict(verification.numbers)["gain_nats"] < dict(verification.numbers)["needed_nats"]


def test_the_events_between_checkpoints_do_not_depend_on_the_updates():
    log = circling(24)
    right = Fix("r2", 6.0, *log.truth["r2"][log.truth["r2"][:, 0] == 6.0][0, 1:].tolist(), by_operator=True)
    posed = adding(log, [right, Fix("r1", 11.5, 30.0, 0.0, 0.0, by_operator=True)])
    # A verdict belongs to an update, so only its events have the times of the updates.
    events, rare = (
        [e for e in run(posed, period=period).events if e.kind is not EventKind.VERDICT] for period in (0.5, 12.0)
    )
    assert events == rare
    assert [(each.stamp, *each.words) for each in events if each.stamp > 5.0][:4] == [
        (6.0, "admission", "operator", "fused"),
        (12.0, "admission", "operator", "replaces"),
        (12.0, "world", "pose_moves_component", "component"),
        (12.0, "admission", "operator", "admitted"),
    ]
    fused, replacing = (dict(each.numbers) for each in events if each.result in (Initiation.FUSED, Initiation.REPLACES))
    assert fused["chi_square"] < fused["limit"] < replacing["chi_square"]


def test_a_kidnapped_robot_is_suspected_and_removed_and_an_overturned_merge_would_excuse_it():
    records = run(errand_log([[circles(k, 30)] for k in range(3)], moved={"r3": (10.0, (-6.0, 5.0, 1.0))}))
    own = [each.words for each in records.events if each.robots == ("r3",)]
    assert own[0] == ("transition", "fault", "suspected")
    assert own[1][0] == "removal"
    fault = next(each for each in records.events if each.cause is Evidence.FAULT)
    numbers = dict(fault.numbers)
    assert numbers["evidence_nats"] > numbers["needed_nats"]
    assert fault.stamp - numbers["lasted_s"] == pytest.approx(10.0, abs=1.0)
    assert list(find_suspicions(records.between_robots(), find_overturned(records.events))) == ["r3"]
    assert not find_suspicions(records.between_robots(), {"r3": [[5.0, 30.0]]})


@pytest.mark.parametrize("end", [10.0, 12.0])
def test_a_gap_in_the_odometry_is_reported_once(end):
    log = circling(24)
    kept = (m for m in log.measurements if not (isinstance(m, Movement) and m.robot == "r2" and 8.0 <= m.start < end))
    events = run(replace(log, measurements=tuple(kept))).events
    (gap,) = (each for each in events if each.kind is EventKind.DISCONTINUITY)
    assert gap == Event(15.0, EventKind.DISCONTINUITY, ("r2",), Discontinuity.GAP, None, (("gap_s", end - 8.0),))


def test_only_a_merge_that_was_never_confirmed_is_overturned():
    merged = transition(5.0, Evidence.INITIATED, State.TENTATIVE)
    contradicted = transition(50.0, Evidence.CONTRADICTED, State.SEARCHED)
    assert not find_overturned([merged, transition(40.0, Evidence.PASSED, State.CONFIRMED), contradicted])
    (finding,) = describe_overturned(find_overturned([merged, contradicted]))
    assert finding.what == "the merge of r2, r3 at t = 5.0 s was overturned at t = 50.0 s"


def test_a_stall_in_an_overturned_merge_is_withdrawn():
    pair = run(circling(24)).pairs["r1", "r2"]
    stalled = replace(pair, stalled=np.outer(np.isin(pair.t, (5.0, 15.0)), [True, False]))
    assert find_stalls([stalled], {"r2": [[0.0, 10.0]]}) == {"r2": [[15.0, 17.5]]}


def test_a_trace_shows_a_blockage_and_changes_no_estimate():
    def block(m):
        is_blocked = isinstance(m, Range) and {m.robot, m.peer} == {"r1", "r2"} and 12.0 <= m.stamp < 16.0
        return replace(m, range=m.range + 1.0) if is_blocked else m

    log = replace(circling(24), measurements=tuple(map(block, circling(24).measurements)))
    trace = Trace()
    with collect_trace(trace):
        traced = run(log)
    np.testing.assert_array_equal(traced.pairs["r1", "r2"].pose, run(log).pairs["r1", "r2"].pose)
    rows = {row.t: row for row in trace.innovations if (row.robot, row.peer) == ("r1", "r2")}
    assert [rows[t].innovation for t in (11.0, 12.0, 14.0, 16.0)] == pytest.approx([0, 1, 0, -1], abs=0.1)
    assert [rows[t].state for t in (11.0, 14.0, 18.0)] == ["clear", "blocked", "clear"]
    assert sum(row.weight for row in trace.weights if row.t == 15.0) == pytest.approx(1.0)


def test_an_agent_logs_an_important_decision_once(caplog):
    merged = Event(5.0, EventKind.INITIATION, ("r1", "r2"), Origin.SEARCH, Initiation.INITIATED, (("sigma_m", 0.2),))
    log = DecisionLog()
    with caplog.at_level(logging.INFO, "dgorl.agent"):
        log.write((merged, replace(merged, result=Refusal.STRAYED)))
        log.write((replace(merged, numbers=(("sigma_m", 0.3),)), transition(10.0, Evidence.PASSED, State.CONFIRMED)))
    assert [(each.fields["robots"], each.fields["sigma_m"]) for each in caplog.records] == [("r1 r2", 0.2)]


def test_names_stay_text_in_the_table():
    event = Event(5.0, EventKind.VETO, ("=a,b", "c"), Veto.AMBIGUOUS, None, (("probability", 0.5),))
    assert list(events_lines([event]))[1] == '5.0,"\'=a,b c",veto,ambiguous,,probability=0.5'


def test_the_manual_explains_every_cause_and_result():
    page = (ROOT / "docs/reference/events.md").read_text("utf-8")
    enums = (
        Initiation,
        Origin,
        Refusal,
        Ruling,
        Veto,
        Evidence,
        State,
        SourceEvidence,
        SourceState,
        Scope,
        WorldEvidence,
    )
    assert not [
        each
        for enum in (*enums, UrgentEvidence, Discontinuity)
        for each in enum
        if f"`{each.name.lower()}`" not in page
    ]
