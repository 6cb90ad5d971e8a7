"""The record of a world pose: how findings add up and expire, whose findings count, and the status that follows."""

from math import inf

import pytest

from dgorl import Configuration, Fix, Odometry, Witness, WorldStatus
from dgorl.estimator.integrity.independence import Validation, find_sources, validate
from dgorl.estimator.integrity.record import OperatorPose, PoseFinding, PoseRecord, PoseRecords, Stance
from dgorl.estimator.integrity.verdicts import judge, list_objections, select_disputed
from dgorl.estimator.integrity.witnesses import TrackerTests, hear_tracker
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.tracking.fix_tests import FixTests, LinkSupport, PoseOrigin, Source

FIXES, OPERATOR, ANCHORS, PEERS, WALLS = Witness
SUPPORTS, SILENT, QUESTIONS, DOUBTS, REFUTES, REFUTES_FRAME, *_ = Stance
R1, R2, R3 = (SegmentKey(name, 0, 0.0) for name in ("r1", "r2", "r3"))
CROSSING = WALLS, QUESTIONS
NOW = 100.0


def record_of(*findings, stamp=0.0, is_unverified=False):
    return PoseRecord(tuple(PoseFinding(witness, stance, stamp) for witness, stance in findings), is_unverified)


def segment_at_speed(speed):
    store = MeasurementStore(Configuration())
    store.extend(Odometry("r1", k / 2, (k + 1) / 2, speed, 0.1) for k in range(2 * round(NOW)))
    store.accept(NOW, True)
    return store.view.segment_at("r1", NOW)


def find_expiry(finding, speed):
    """Return the first checkpoint at which a finding from 0 s no longer counts."""
    segment, records = segment_at_speed(speed), PoseRecords(0.0, {R1: record_of(finding)})
    for now in range(5, round(NOW), 5):
        records = PoseRecords(now, {R1: records.expire(segment, now, has_jumped=False)})
        if not records[R1].findings:
            return now
    return inf


@pytest.mark.parametrize(
    ("finding", "seconds"),
    [((FIXES, SUPPORTS), 5), ((WALLS, SUPPORTS), 35), ((OPERATOR, SUPPORTS), 35), (CROSSING, 75)],
)
def test_a_finding_expires_with_the_travel_and_never_while_the_robot_is_parked(finding, seconds):
    assert find_expiry(finding, 0.62) == seconds
    assert find_expiry(finding, 0.0) == inf


def test_even_a_disputed_pose_expires():
    assert find_expiry((OPERATOR, REFUTES), 0.62) == 75


def test_a_jump_ends_the_findings_about_the_earlier_pose():
    old, new = PoseFinding(WALLS, SUPPORTS, 10.0), PoseFinding(OPERATOR, SUPPORTS, 12.0)
    records = PoseRecords(10.0, {R1: PoseRecord((old, new))})
    assert records.expire(segment_at_speed(0.0), 15.0, has_jumped=True).findings == (new,)
    assert records.expire(segment_at_speed(0.0), 15.0, has_jumped=False).findings == (old, new)


@pytest.mark.parametrize(
    ("findings", "stance"),
    [
        ([], SILENT),
        ([CROSSING], QUESTIONS),
        ([CROSSING, (WALLS, SUPPORTS)], SUPPORTS),
        ([CROSSING, CROSSING, (WALLS, SUPPORTS)], DOUBTS),
        ([CROSSING] * 3, REFUTES),
        ([CROSSING] * 9, REFUTES),
        ([CROSSING, (WALLS, REFUTES_FRAME)], REFUTES_FRAME),
        ([(FIXES, REFUTES), (PEERS, SUPPORTS)], SILENT),
    ],
)
def test_the_findings_of_one_witness_add_up(findings, stance):
    assert record_of(*findings).stance_of(WALLS) is stance


@pytest.mark.parametrize(
    ("findings", "status", "objections"),
    [
        ([], "usable", ()),
        ([(PEERS, QUESTIONS), CROSSING], "usable", ()),
        ([CROSSING, CROSSING, (FIXES, DOUBTS)], "usable", (FIXES, WALLS)),
        ([(ANCHORS, DOUBTS)], "unconfirmed", (ANCHORS,)),
        ([(PEERS, DOUBTS), (WALLS, REFUTES_FRAME)], "map_disputed", (WALLS, PEERS)),
        ([(WALLS, REFUTES_FRAME), (OPERATOR, REFUTES)], "pose_disputed", (OPERATOR, WALLS)),
        ([(OPERATOR, REFUTES), (FIXES, REFUTES)], "fix_disputed", (FIXES, OPERATOR)),
        ([(FIXES, REFUTES_FRAME), (FIXES, SUPPORTS)], "fix_disputed", (FIXES,)),
        ([(FIXES, REFUTES), *[CROSSING] * 3], "no_pose", (WALLS, FIXES)),
        ([(PEERS, REFUTES), *[CROSSING] * 3], "inconsistent", (PEERS, WALLS)),
    ],
)
def test_the_gravest_objection_decides(findings, status, objections):
    record = record_of(*findings)
    assert (judge(record), list_objections(record)) == (status, objections)


def test_an_unverified_pose_waits_only_while_there_are_ranges():
    assert judge(record_of((PEERS, SUPPORTS), is_unverified=True)) is WorldStatus.UNCONFIRMED
    assert judge(record_of((FIXES, SUPPORTS), is_unverified=True)) is WorldStatus.USABLE
    assert judge(record_of((PEERS, SUPPORTS))) is WorldStatus.USABLE


def test_only_refuted_poses_are_disputed():
    records = {R1: record_of((OPERATOR, REFUTES)), R2: record_of(CROSSING, CROSSING), R3: record_of(*[CROSSING] * 3)}
    assert select_disputed(PoseRecords(0.0, records)) == {R1, R3}


SOURCE = (FIXES, SUPPORTS), (PEERS, SUPPORTS)
FOLLOWER = ((PEERS, SUPPORTS),)


def validate_team(key, *findings, is_surveyed=False):
    records = {each: record_of(*own) for each, own in zip((R1, R2, R3), findings, strict=False)}
    return validate(PoseRecords(0.0, records), key, is_surveyed=is_surveyed)


@pytest.mark.parametrize("key", [R1, R2])
def test_a_source_and_the_peers_that_follow_it_do_not_validate_each_other(key):
    assert validate_team(key, SOURCE, FOLLOWER, FOLLOWER) == Validation(False, False, False)


def test_an_independent_witness_validates_a_source_and_its_peers():
    on_map = (*SOURCE, (WALLS, SUPPORTS))
    assert validate_team(R1, on_map, FOLLOWER) == Validation(True, True, False)
    assert validate_team(R2, on_map, FOLLOWER) == Validation(True, True, True)
    assert validate_team(R1, SOURCE, SOURCE) == Validation(True, True, True)
    assert validate_team(R1, SOURCE, is_surveyed=True) == Validation(True, True, False)


def test_a_pose_that_the_ranges_question_is_not_validated_but_those_of_its_peers_are():
    carried = (FIXES, SUPPORTS), (WALLS, SUPPORTS), (PEERS, QUESTIONS)
    assert validate_team(R1, carried, FOLLOWER) == Validation(True, False, True)
    assert validate_team(R3, SOURCE, SOURCE, [(PEERS, QUESTIONS)]) == Validation(True, False, True)


def test_a_source_that_the_walls_doubt_validates_nobody():
    assert validate_team(R3, (*SOURCE, CROSSING, CROSSING), SOURCE, FOLLOWER) == Validation(False, False, False)


def hear(fixes, record=PoseRecord(), *, inconsistent=(), unverified=()):  # noqa: B008
    tests = TrackerTests(NOW, fixes, set(inconsistent), set(unverified))
    return hear_tracker(PoseRecords(NOW - 5.0, {R1: record}), R1, tests)


def source(stamp=NOW, wrong_since=inf, key=R1):
    return Source(key, True, stamp, wrong_since, stamp)


def test_an_old_fix_counts_only_while_the_record_still_has_it():
    docked = FixTests(accepted=[source(stamp=10.0)])
    assert not hear(docked).findings
    assert hear(docked, record_of((FIXES, SUPPORTS), stamp=10.0)).is_supported_by(FIXES)
    assert find_sources(PoseRecords(NOW, {R1: hear(FixTests(accepted=[source()]))})) == {R1}


def test_a_disputed_frame_names_the_robot_whose_fixes_object():
    (finding,) = hear(FixTests(wrong=[source(wrong_since=90.0, key=R2)])).findings
    assert (finding.stance, finding.culprits) == (REFUTES_FRAME, ("r2",))


@pytest.mark.parametrize(
    ("operator", "wrong_since", "stance"), [(REFUTES, 96.5, SUPPORTS), (REFUTES, 95.0, DOUBTS), (SUPPORTS, 98, DOUBTS)]
)
def test_a_localizer_that_has_jumped_to_a_disputed_pose_is_judged_by_its_past(operator, wrong_since, stance):
    fixes = FixTests(rejected={R1: source(wrong_since=wrong_since)})
    assert hear(fixes, record_of((OPERATOR, operator), stamp=97.0)).stance_of(FIXES) is stance


def test_links_that_do_not_fit_stop_only_a_new_pose_on_which_nobody_insists():
    misfit = FixTests(links={R1: LinkSupport(measured_at=NOW)})
    assert hear(misfit).stance_of(PEERS) is QUESTIONS
    assert hear(misfit, unverified=[R1]).stance_of(PEERS) is DOUBTS
    pose = OperatorPose(Fix("r1", 99.0, 0.0, 0.0, 0.0, by_operator=True), is_repeated=True)
    insisted = PoseRecord((PoseFinding(OPERATOR, SUPPORTS, 99.0, pose=pose),))
    by_operator = misfit._replace(pose_origins={R1: PoseOrigin(by_operator=True, has_moved=False, was_off=False)})
    assert judge(hear(by_operator, insisted, unverified=[R1])) is WorldStatus.USABLE
    assert judge(hear(by_operator, unverified=[R1])) is WorldStatus.UNCONFIRMED


def test_the_ranges_are_the_anchors_on_a_surveyed_site():
    links = {R1: LinkSupport(NOW, anchor_at=NOW, peer_at=20.0, is_agreed=True)}
    assert hear(FixTests(links=links)).findings == (PoseFinding(ANCHORS, SUPPORTS, NOW),)
    assert list_objections(hear(FixTests(is_surveyed=True, links=links), inconsistent=[R1])) == (ANCHORS,)


def test_nothing_is_validated_without_any_finding():
    assert validate(PoseRecords(), R1, is_surveyed=False) == Validation() == (False, False, False)
