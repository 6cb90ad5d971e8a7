"""The transitions of a robot's life cycle, and the evidence that the search reports."""

from math import inf
from types import SimpleNamespace

import pytest

from dgorl.estimator.integrity.life_cycle.losses import LOSSES, UrgentEvidence
from dgorl.estimator.integrity.life_cycle.robots import TRACKED, TRANSITIONS, Evidence, Record, Robots, State
from dgorl.estimator.integrity.life_cycle.schedule import VerificationSchedule
from dgorl.estimator.pipeline.steps.judge_searched import report_fit, select_blamed
from dgorl.estimator.store.segments import SegmentKey

R1, R2, R3 = (SegmentKey(name, 0, 0.0) for name in ("r1", "r2", "r3"))
INITIATIONS = {"ADMITTED": "ON_TRIAL", "KNOWN": "PROVEN"}
OF_TRACKED = {"FAULT": "SUSPECTED", **dict.fromkeys(("CONTRADICTED", "UNSUPPORTED", "LEFT", "IGNORED"), "SEARCHED")}
EXPECTED = {
    "SEARCHED": {**INITIATIONS, "UNFIT_LASTS": "EXCLUDED"},
    "ON_TRIAL": {**OF_TRACKED, "PASSED": "PROVEN", "AWAITED": "UNCONFIRMED"},
    "PROVEN": {**OF_TRACKED, "DOUBT": "ON_TRIAL", "AWAITED": "UNCONFIRMED"},
    "UNCONFIRMED": {**OF_TRACKED, "CONFIRMED": "ON_TRIAL"},
    "SUSPECTED": {**OF_TRACKED, "FITS": "ON_TRIAL", "FAULT_LASTS": "RELOCALIZING"},
    "RELOCALIZING": {**INITIATIONS, "UNFIT": "EXCLUDED", "UNSUPPORTED": "SEARCHED"},
    "EXCLUDED": {**INITIATIONS, "UNFIT": "EXCLUDED", "FITS": "RELOCALIZING", "UNSUPPORTED": "SEARCHED"},
}


@pytest.mark.parametrize("state", State)
def test_each_state_reacts_only_to_its_own_evidence(state):
    found = {each.name: Record(state).after(each).state.name for each in Evidence}
    assert found == {each.name: EXPECTED[state.name].get(each.name, state.name) for each in Evidence}


def test_every_state_leads_back_to_confirmed():
    reaching = {State.CONFIRMED}
    for _ in State:
        reaching |= {state for (state, _), following in TRANSITIONS.items() if following in reaching}
    assert reaching == set(State)


def test_every_way_out_of_a_track_says_what_is_lost():
    ends = {evidence for (state, evidence), to in TRANSITIONS.items() if state in TRACKED and to not in TRACKED}
    assert ends | set(UrgentEvidence) == LOSSES.keys()


def test_a_removed_robot_begins_its_schedule_again_and_a_merged_one_has_no_misfits():
    record = Record(State.CONFIRMED, 3.0, VerificationSchedule(35.0, 35.0), unfit_checkpoints=2, split_at=7.0)
    removed = record.after(Evidence.LEFT)
    assert removed == Record(State.SEARCHED, 3.0, VerificationSchedule(), 2, 7.0)
    assert removed.after(Evidence.INITIATED) == Record(State.TENTATIVE, 3.0, VerificationSchedule(), 0, 7.0)
    assert record.after(Evidence.FAULT, 9.0) == Record(State.SUSPECTED, 9.0, record.schedule, 0, 7.0)
    assert record.after(Evidence.UNFIT, 9.0) == record


def test_the_states_decide_whose_data_counts():
    robots = Robots({SegmentKey(state.name, 0, 0.0): Record(state, 4.0) for state in State})
    assert {key.robot: since for key, since in robots.valid_from.items()} == {"RELOCALIZING": 4.0, "EXCLUDED": 4.0}
    assert {key.robot for key in robots.excluded} == {"EXCLUDED"}
    assert {key.robot for key in robots.inconsistent} == {"SUSPECTED", "EXCLUDED"}
    assert robots[R1] == Record(State.SEARCHED, -inf, VerificationSchedule(), 0, -inf)
    assert robots.among(robots.excluded).records.keys() == robots.excluded


def search(*unfit, accepted=(), is_idle=False):
    return SimpleNamespace(segments={R1, R2, R3}, unfit=set(unfit), accepted_pairs=accepted, is_idle=is_idle)


def after(*searches, robots=None):
    robots = robots or Robots()
    for k, each in enumerate(searches):
        robots = report_fit(robots, [each], 20.0 + 5.0 * k)
    return robots


def test_a_robot_is_excluded_only_after_four_misfits_in_a_row():
    misfit = search(R2)
    assert after(*[misfit] * 4).in_state(State.EXCLUDED) == {R2: 30.0}
    assert not after(*[misfit] * 3).excluded
    assert not after(misfit, misfit, misfit, search(), misfit, misfit, misfit).excluded


def test_a_set_that_was_not_searched_again_neither_adds_nor_ends_misfits():
    assert after(search(R2), search(R2, is_idle=True))[R2].unfit_checkpoints == 1


def test_one_misfit_excludes_a_robot_that_has_had_a_fault():
    robots = after(search(R2), robots=Robots({R2: Record(State.RELOCALIZING, 5.0)}))
    assert robots.in_state(State.EXCLUDED) == {R2: 15.0}


def test_no_exclusion_is_final():
    excluded = Robots({R2: Record(State.EXCLUDED, 15.0)})
    assert report_fit(excluded, [search(R2)], 25.0).valid_from == {R2: 20.0}
    assert after(search(accepted=[(R1, R2)]), robots=excluded).in_state(State.RELOCALIZING) == {R2: 15.0}
    assert after(search(accepted=[(R1, R3)]), robots=excluded).excluded == {R2}
    assert report_fit(excluded, [], 40.0).excluded == {R2}
    assert not report_fit(excluded, [], 45.0).excluded


def test_an_accepted_pair_does_not_end_a_suspicion():
    suspected = Robots({R2: Record(State.SUSPECTED, 15.0)})
    assert after(search(accepted=[(R1, R2)]), robots=suspected).inconsistent == {R2}


def test_a_robot_is_blamed_after_two_misfits_while_two_others_fit():
    assert not select_blamed(after(search(R2)), search(R2))
    assert select_blamed(after(search(R2), search(R2)), search(R2)) == {R2}
    assert select_blamed(after(search(R2, R3), search(R2, R3)), search(R2, R3)) == set()
