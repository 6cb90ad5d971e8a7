"""What a robot loses with its track, and what the tracker's evidence does to a checkpoint."""

from dataclasses import replace
from math import inf
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.estimator.events import Event, EventKind, collect_events
from dgorl.estimator.integrity.life_cycle.losses import Poses, UrgentEvidence, remove_poses
from dgorl.estimator.integrity.life_cycle.robots import Evidence, Record, Robots, State
from dgorl.estimator.integrity.life_cycle.schedule import VerificationSchedule
from dgorl.estimator.optimization.graph.component import PoseSequence, Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.pipeline.saved.saving import save_state
from dgorl.estimator.pipeline.steps import judge_tracked as tracked
from dgorl.estimator.pipeline.steps.judge_tracked import find_given, report_doubts, report_faults, report_members
from dgorl.estimator.pipeline.steps.split import continue_coasting
from dgorl.estimator.pipeline.steps.track import Followed, conclude_tracking
from dgorl.estimator.sensors.odometry_faults import OdometryFault
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.world.fixes.outcome import FixOutcome
from tests.support.checkpoints import hypotheses_about, tracked_team

ODOMETRY_FAULT = (OdometryFault(6.0, 8.0, True, 0.05, 0.1, 0.0),)


def states(checkpoint):
    return [each.state.name for _, each in sorted(checkpoint.robots.records.items())]


def with_record(checkpoint, key, *fields):
    return replace(checkpoint, robots=checkpoint.robots.updated({key: Record(*fields)}))


@pytest.mark.parametrize(
    ("evidence", "kept"),
    [
        (Evidence.IGNORED, {"hypotheses", "odometry faults", "noise", "calibration", "learned", "history"}),
        (Evidence.LEFT, {"dead-reckoned pose", "odometry faults", "noise", "calibration", "learned", "history"}),
        (Evidence.UNSUPPORTED, {"dead-reckoned pose", "calibration", "learned", "history"}),
        (Evidence.CONTRADICTED, {"dead-reckoned pose"}),
        (Evidence.FAULT_LASTS, {"history"}),
    ],
)
def test_a_removed_robot_keeps_only_what_its_evidence_leaves_intact(evidence, kept):
    checkpoint, _, (r1, r2, r3) = tracked_team()
    (track,) = checkpoint.tracks
    before = replace(
        with_record(checkpoint, r3, State.SUSPECTED),
        coasting=(track.coast(),),
        hypothesis_sets=(hypotheses_about(track, [r1, r2, r3]), hypotheses_about(track, [r1, r3])),
        odometry_faults=dict.fromkeys(("r1", "r3"), ODOMETRY_FAULT),
    )

    def belongings(checkpoint, key):
        found = {
            "dead-reckoned pose": key in checkpoint.coasting[0].members,
            "odometry faults": key.robot in checkpoint.odometry_faults,
            "noise": key.robot in checkpoint.odometry,
            "calibration": any(key.robot in each.robots for each in checkpoint.calibration.parameters),
            "learned": key.robot in checkpoint.learned,
            "history": key not in checkpoint.displaced,
        }
        return {name for name, is_kept in found.items() if is_kept}

    after = remove_robots(before, {r3}, evidence)
    assert after.components[0].segments == (r1, r2)
    assert after.robots[r3].state in (State.SEARCHED, State.RELOCALIZING)
    assert [each.segments for each in after.hypothesis_sets] == ([{r1, r2}] if "hypotheses" in kept else [])
    assert belongings(after, r3) == kept - {"hypotheses"}
    assert belongings(after, r1) == belongings(before, r1)


@pytest.mark.parametrize("evidence", UrgentEvidence)
def test_a_removal_between_checkpoints_is_reported_and_only_a_relocation_costs_the_dead_reckoned_pose(evidence):
    checkpoint, _, (r1, r2, r3) = tracked_team()
    with collect_events(11.0) as events:
        rest = remove_poses(Poses(checkpoint.tracks, [checkpoint.tracks[0].coast()]), {r2}, evidence)
    assert rest.tracks[0].component.segments == (r1, r3)
    assert (r2 not in rest.coasting[0].members) == (evidence is UrgentEvidence.RELOCATED)
    assert events == [Event(11.0, EventKind.REMOVAL, ("r2",), evidence)]


def test_a_removal_spares_the_hypotheses_and_the_lone_tracks_of_others():
    checkpoint, _, (r1, r2, r3) = tracked_team()
    others = hypotheses_about(checkpoint.tracks[0], [r1, r2])
    alone = tuple(SimpleNamespace(members=(key,)) for key in (r1, r3))
    after = remove_robots(replace(checkpoint, hypothesis_sets=(others,), alone=alone), {r3}, Evidence.LEFT)
    assert (after.hypothesis_sets, after.alone) == ((others,), alone[:1])


def test_members_of_a_track_are_tentative_unless_their_poses_were_given():
    checkpoint, view, (r1, r2, r3) = tracked_team()
    assert find_given(Step.at(view, 10.0)) == {r1, r2, r3, WORLD_KEY}
    gone = SegmentKey("r4", 0, 0.0)
    before = replace(checkpoint, robots=Robots({r3: Record(State.UNVERIFIED), gone: Record(State.CONFIRMED)}))
    assert states(report_members(before, {r1, gone})) == ["PROVEN", "ON_TRIAL", "ON_TRIAL", "SEARCHED"]


def test_a_robot_that_a_fix_has_placed_is_unverified():
    checkpoint, _, (_, r2, _) = tracked_team()
    track = (
        checkpoint.tracks[0].with_sources([(r2, True)]).with_pose_origins([r2], by_operator=False, are_unverified=True)
    )
    assert states(report_members(replace(checkpoint, tracks=(track,)), set())) == ["PROVEN", "UNCONFIRMED", "PROVEN"]


def test_only_a_fault_that_lasts_removes_a_robot():
    checkpoint, _, (_, r2, _) = tracked_team()
    suspected = report_faults(checkpoint, {r2: 3.0}, {r2: 9.0})
    assert suspected.robots.in_state(State.SUSPECTED) == {r2: 3.0}
    assert suspected.tracks == checkpoint.tracks
    assert states(report_faults(suspected, {}, {})) == ["PROVEN", "ON_TRIAL", "PROVEN"]
    assert report_faults(suspected, {r2: 8.0}, {r2: 9.0}).robots.in_state(State.SUSPECTED) == {r2: 8.0}
    removed = report_faults(suspected, {r2: 3.0}, {r2: 0.0})
    assert removed.robots.in_state(State.RELOCALIZING) == {r2: 5.0}
    assert r2 not in removed.tracked


def doubted(checkpoint, given=frozenset()):
    after = report_doubts(checkpoint, given, Step.at(tracked_team()[1], checkpoint.stamp))
    return {key.robot: each.schedule for key, each in after.robots.records.items() if each.state is not State.CONFIRMED}


def test_an_odometry_fault_or_a_suspicion_makes_a_verification_due():
    checkpoint, _, (_, r2, _) = tracked_team()
    assert not doubted(checkpoint)
    assert doubted(replace(checkpoint, odometry_faults={"r3": ODOMETRY_FAULT})) == {"r3": VerificationSchedule(5.0)}
    assert doubted(with_record(checkpoint, r2, State.SUSPECTED, 3.0, VerificationSchedule(35.0, 35.0))) == {
        "r2": VerificationSchedule(5.0)
    }


def test_a_mismatch_makes_all_verifications_due():
    checkpoint, _, _ = tracked_team()
    track = replace(checkpoint.tracks[0], misfit=(100.0, 10.0))
    assert doubted(replace(checkpoint, tracks=(track,))) == dict.fromkeys(
        ("r1", "r2", "r3"), VerificationSchedule(5.0, 0.0, 5.0)
    )


def test_rejected_ranges_question_only_given_poses():
    checkpoint, _, (r1, _, _) = tracked_team()
    assert not doubted(checkpoint, {r1})
    track = replace(checkpoint.tracks[0], left_out=SimpleNamespace(rows=[0]))
    assert doubted(replace(checkpoint, tracks=(track,)), {r1}) == {"r1": VerificationSchedule(5.0)}


def test_a_schedule_advances_only_while_the_robots_move_relative_to_each_other():
    checkpoint, _, (r1, _, _) = tracked_team()
    tentative = with_record(checkpoint, r1, State.TENTATIVE, -inf, VerificationSchedule(15.0, 15.0))
    assert doubted(tentative) == {"r1": VerificationSchedule(20.0, 15.0)}
    (track,) = checkpoint.tracks
    same = dict.fromkeys(track.component.segments, track.paths[r1])
    assert doubted(replace(tentative, tracks=(replace(track, paths=same),))) == {"r1": VerificationSchedule(15.0, 15.0)}


@pytest.mark.parametrize(("restarted_at", "is_recent"), [(4.9, False), (5.0, True), (9.5, True), (10.0, False)])
def test_a_restart_begins_the_schedule_again(monkeypatch, restarted_at, is_recent):
    checkpoint, view, (r1, _, _) = tracked_team()
    step = Step.at(view, 10.0)
    segments = {**step.segments, r1: SimpleNamespace(core=SimpleNamespace(restarts=[restarted_at]))}
    monkeypatch.setattr(tracked, "_find_tested", lambda *_: set())
    confirmed = with_record(checkpoint, r1, State.CONFIRMED, -inf, VerificationSchedule(35.0, 35.0))
    record = report_doubts(confirmed, set(), replace(step, segments=segments)).robots[r1]
    assert record == (Record(State.TENTATIVE) if is_recent else confirmed.robots[r1])


def test_hypotheses_that_rest_on_data_from_before_a_fault_are_dropped():
    faulty, sound = SegmentKey("faulty", 0, 0.0), SegmentKey("sound", 0, 0.0)
    sets = tuple(SimpleNamespace(segments={key}) for key in (faulty, sound))
    robots = Robots({faulty: Record(State.EXCLUDED, 40.0)})
    step = Step(MeasurementStore(Configuration()).view, dict.fromkeys((faulty, sound)), 50.0)
    before = Checkpoint(45.0, hypothesis_sets=sets, robots=robots)
    assert (
        conclude_tracking(before, Followed([], [], [], [], FixOutcome(())), None, set(), step).hypothesis_sets
        == sets[1:]
    )


@pytest.mark.parametrize("cause", [None, "odometry fault", "fault"])
def test_a_dead_reckoned_pose_ends_with_any_fault(cause):
    checkpoint, view, (_, _, r3) = tracked_team()
    (track,) = checkpoint.tracks
    coasting = track.coast()
    before = replace(checkpoint, tracks=(track.without([r3]),), coasting=(coasting,))
    if cause == "odometry fault":
        before = replace(before, odometry_faults={"r3": ODOMETRY_FAULT})
    if cause == "fault":
        before = with_record(before, r3, State.EXCLUDED, 5.0)
    after = continue_coasting(before, [coasting.run(view, (), 10.0)], view)
    assert [each.members for each in after.coasting] == ([] if cause else [track.members])


@pytest.mark.parametrize("state", [State.CONFIRMED, State.UNVERIFIED, State.SUSPECTED])
def test_the_pose_of_a_suspected_robot_is_not_saved_and_an_unverified_one_is_marked(state):
    checkpoint, view, (_, r2, _) = tracked_team()
    (saved,) = save_state(with_record(checkpoint, r2, state), view, 0.0, has_fixes=False).components
    kept = [0, 2] if state is State.SUSPECTED else [0, 1, 2]
    poses, covariance = checkpoint.tracks[0].graph_state(view)
    rows = [3 * k + axis for k in kept for axis in range(3)]
    assert [(each.name, each.pose) for each in saved.members] == [(f"r{k + 1}", tuple(poses[k])) for k in kept]
    assert saved.covariance == pytest.approx(covariance[rows][:, rows])
    assert [each.name for each in saved.members if each.is_unconfirmed] == (["r2"] if state is State.UNVERIFIED else [])


def test_only_the_relative_motion_of_the_last_interval_tests_a_pose():
    checkpoint, _, keys = tracked_team()
    (track,) = checkpoint.tracks
    first, poses = track.paths[keys[0]]
    is_recent = (first + np.arange(len(poses)) >= 10)[:, None]
    paths = {key: PoseSequence(first, poses + is_recent * [5.0 * k, 0.0, 0.0]) for k, key in enumerate(keys)}
    tentative = replace(checkpoint, robots=Robots(dict.fromkeys(keys, Record(State.TENTATIVE))))
    assert set(doubted(tentative).values()) == {VerificationSchedule(5.0)}
    assert set(doubted(replace(tentative, tracks=(replace(track, paths=paths),))).values()) == {VerificationSchedule()}


def test_a_saved_state_has_the_jumps_the_sources_and_the_calibration_of_absent_robots():
    checkpoint, view, (_, r2, r3) = tracked_team()
    track = checkpoint.tracks[0].without([r3]).with_sources([(r2, True)])
    state = save_state(replace(checkpoint, tracks=(track,), jumps={("r1", "r2"): 4}), view, 0.0, has_fixes=True)
    assert state.jumps == (("r1", "r2", 4),)
    assert [each.sources for each in state.members] == [(), (True,)]
    assert state.calibration.keys() >= {"r1", "r2", "r3"}
