"""An operator's pose and a routine correction move the world at once, and any other correction has to wait."""

from dataclasses import replace
from functools import cache
from itertools import pairwise

import numpy as np
import pytest

from dgorl import Fix, Localizer, MeasurementError, Odometry, Status, TeamFrameStatus, se2, smooth
from dgorl.errors import Undetermined
from dgorl.measurements import known_at
from dgorl.sensing.faults import OPERATOR_POSE
from dgorl.tools.evaluation.outages import describe_outages
from tests.support.driven import LOCATED, PERIOD, delayed_estimates
from tests.support.errands import assert_never_wrong, circles, errand_log, follow, rest
from tests.support.fixes import RANGED_M, adding, blamed, circling, fixes_of, world_error

HERE = (0.0, 0.0, 0.0)
ELSEWHERE = (8.0, -3.0, 1.0)


def set_pose(log, robot, stamp, frame=HERE, sigmas=(0.1, 0.02)):
    pose = se2.compose(frame, log.truth[robot][max(round(stamp / PERIOD), 0), 1:])
    return [Fix(robot, stamp, *pose.tolist(), *sigmas, by_operator=True)]


def parked(seconds=20):
    return errand_log([[rest(seconds)]] * 3)


def every_update(log, initial="unknown", **settings):
    return follow(log, initial, period=0.5, **settings)[0]


def assert_jumps_never_fall(estimates):
    for robot in estimates[max(estimates)]:
        counts = [each[robot].team_pose.jumps for each in estimates.values() if each[robot].team_pose]
        assert all(before <= after for before, after in pairwise(counts))


def test_an_operator_s_pose_needs_a_heading():
    with pytest.raises(MeasurementError, match="needs the heading"):
        Fix("r1", 0.0, 1.0, 2.0, by_operator=True)


@pytest.mark.parametrize("stamp", [-3.0, 0.0, 6.0, 6.5])
def test_a_parked_robot_has_the_pose_of_rviz_at_once_and_keeps_it(stamp):
    log = parked(40)
    estimates = every_update(adding(log, set_pose(log, "r2", stamp, ELSEWHERE, (0.5, 0.26))))
    later = [each["r2"] for t, each in estimates.items() if t >= max(stamp, 0.0) + 1.0]
    assert all(world_error(log, each, ELSEWHERE) < 0.01 for each in later)
    assert len({each.team_pose.jumps for each in later}) == 1
    assert estimates[40.0]["r1"].team_pose is None
    assert not any(each.faults for each in later)


def test_a_parked_team_gets_its_poses_one_by_one_and_a_slip_of_the_hand_moves_only_one_robot():
    log = parked(30)
    poses = set_pose(log, "r1", 2.0), set_pose(log, "r2", 4.0), set_pose(log, "r3", 6.0, ELSEWHERE)
    estimates = every_update(adding(log, *poses, set_pose(log, "r3", 9.0)))
    slipped = estimates[7.0]["r3"]  # The ranges object to that pose, so only the verdict has it.
    assert (slipped.world_verdict.status, slipped.team_pose) == ("unconfirmed", None)
    assert slipped.world_verdict.pose.pose[:2] == pytest.approx((poses[2][0].x, poses[2][0].y), abs=0.1)
    assert all(world_error(log, each) < 0.1 for t in (10.0, 30.0) for each in estimates[t].values())
    assert estimates[30.0]["r1"]["r3"].status is Status.TRACKED
    assert_never_wrong(log, estimates)


@pytest.mark.parametrize("leg", [rest(20), circles(1, 20)])
@pytest.mark.parametrize(("initial", "optimize"), [("known", "every_update"), ("unknown", "on_demand")])
def test_the_whole_team_follows_and_keeps_its_relative_poses(leg, initial, optimize):
    log = errand_log([[circles(k, 50), leg] for k in range(3)])
    estimates = every_update(adding(log, set_pose(log, "r3", 56.5, ELSEWHERE)), initial, optimize=optimize)
    for robot, before in estimates[56.0].items():
        for t in (57.0, 62.0, 70.0):
            assert world_error(log, estimates[t][robot], ELSEWHERE) < RANGED_M
            assert estimates[t][robot].team_pose.jumps > before.team_pose.jumps
    assert estimates[70.0]["r1"]["r2"].jumps == estimates[56.0]["r1"]["r2"].jumps
    assert all(each["r1"]["r2"].status is Status.TRACKED for t, each in estimates.items() if t > 55)
    assert_jumps_never_fall(estimates)


def click(log, robot, stamp, error, sigmas=(0.5, 0.26)):
    pose = se2.compose(log.truth[robot][round(stamp / PERIOD), 1:], error)
    return [Fix(robot, stamp, *pose.tolist(), *sigmas, by_operator=True)]


@pytest.mark.parametrize("optimize", ["on_demand", "every_update"])
@pytest.mark.parametrize("stamp", [10.0, 11.5])
def test_a_careless_pose_that_agrees_with_the_estimate_does_not_swing_the_team(stamp, optimize):
    log = circling(20)
    estimates = every_update(adding(log, click(log, "r1", stamp, (0.3, -0.2, 0.25))), "known", optimize=optimize)
    later = [each for t, team in estimates.items() if t >= stamp for each in team.values()]
    assert all(world_error(log, each) < RANGED_M and not each.faults for each in later)
    assert estimates[20.0]["r3"].team_pose.jumps == estimates[9.0]["r3"].team_pose.jumps


def test_precise_poses_that_agree_are_all_fused_and_smoothed():
    log = circling(20, reach=0.1)
    vague = [click(log, robot, 1.0, (0.4, 0.3, 0.0), (0.5, 0.05)) for robot in log.robots]
    precise = [click(log, robot, 4.5, HERE, (0.02, 0.01)) for robot in log.robots]
    posed = adding(log, *vague, *precise)
    estimates = every_update(posed)
    assert all(world_error(log, each) > 0.3 for each in estimates[4.0].values())
    assert all(world_error(log, each) < 0.05 for each in estimates[5.0].values())
    rows = smooth(replace(posed, starts={}), {"period": 2.5}).trajectories["r3"]
    assert rows[rows[:, 0] == 5.0, 1:3][0] == pytest.approx(log.truth["r3"][round(5.0 / PERIOD), 1:3], abs=0.05)


@pytest.mark.parametrize("stamp", [8.0, 14.0])
def test_a_pose_that_agrees_with_a_localizer_is_smoothed_among_its_later_fixes(stamp):
    log = circling(60)
    posed = adding(log, fixes_of(log, "r1"), click(log, "r1", stamp, HERE))
    rows = smooth(replace(posed, starts={}), {"period": 2.5}).trajectories["r3"]
    assert np.abs(rows[:, 1:3] - log.truth["r3"][::5, 1:3]).max() < RANGED_M


def test_a_second_attempt_on_a_parked_robot_replaces_the_first():
    log = parked(10)
    estimates = every_update(adding(log, click(log, "r1", 2.0, (0.6, 0.0, 0.2)), click(log, "r1", 6.0, HERE)))
    assert world_error(log, estimates[8.0]["r1"]) < 0.01


def test_every_pose_raises_the_jumps_even_if_it_returns_to_the_first():
    log = circling(12)
    poses = (set_pose(log, "r1", t, frame) for t, frame in ((6.5, ELSEWHERE), (7.5, HERE), (8.5, HERE)))
    estimates = every_update(adding(log, *poses), "known")
    counts = [estimates[t]["r1"].team_pose.jumps for t in (6.0, 7.0, 8.0, 9.0)]
    assert counts == sorted(set(counts))
    assert_jumps_never_fall(estimates)


def test_the_jumps_do_not_fall_when_a_relocalized_robot_changes_to_the_world_frame():
    log = errand_log([[circles(k, 80)] for k in range(3)], off={"r3": (35.0, 40.0)})
    estimates, _ = follow(adding(log, set_pose(log, "r1", 76.0)), "unknown")
    assert 0 < estimates[75.0]["r3"].team_pose.jumps < estimates[80.0]["r3"].team_pose.jumps


@cache
def with_map_jump():
    log = circling(40)
    return log, adding(log, fixes_of(log, "r1", 0, 10), fixes_of(log, "r1", 10, frame=ELSEWHERE))


def test_a_pose_on_the_robot_with_the_map_ends_a_dispute():
    log, jumping = with_map_jump()
    estimates = every_update(adding(jumping, set_pose(log, "r1", 20.0, ELSEWHERE)), "known")
    assert estimates[19.5]["r2"].team_frame_status is TeamFrameStatus.FIX_DISPUTED
    later = [each["r2"] for t, each in estimates.items() if t >= 21]
    assert all(world_error(log, each, ELSEWHERE) < RANGED_M and not blamed(each) for each in later)


def test_a_map_that_never_agreed_with_the_operator_is_named_and_disputes_nothing():
    log = circling(40)
    estimates, _ = follow(adding(log, fixes_of(log, "r1"), set_pose(log, "r2", 10.0, ELSEWHERE)), fix_patience=5.0)
    assert all(world_error(log, each, ELSEWHERE) < RANGED_M for each in estimates[40.0].values())
    (fault,) = estimates[40.0]["r3"].faults
    assert fault.robot == "r1"
    assert "operator" in fault.what
    assert "if that pose of r2 is wrong" in fault.advice


def test_an_operator_overrules_several_maps_on_their_own_robots():
    """Two maps confirm each other, so a single pose against them is more likely a slip of the hand."""
    log = errand_log([[circles(k, 9), rest(21)] for k in range(3)])
    maps = fixes_of(log, "r1"), fixes_of(log, "r3")
    poses = (
        set_pose(log, robot, t, ELSEWHERE) for robot, t in (("r1", 10.0), ("r1", 13.0), ("r3", 15.0), ("r1", 22.0))
    )
    estimates, _ = follow(adding(log, *maps, *poses))
    assert estimates[12.5]["r1"].team_frame_status is TeamFrameStatus.POSE_DISPUTED
    assert all(world_error(log, each, ELSEWHERE) < RANGED_M for t in (25.0, 30.0) for each in estimates[t].values())


def test_a_map_that_has_agreed_with_the_operator_can_dispute_later():
    log, jumping = with_map_jump()
    estimates, _ = follow(adding(jumping, set_pose(log, "r2", 3.0)))
    assert estimates[20.0]["r3"].team_frame_status is TeamFrameStatus.FIX_DISPUTED


def test_a_kidnapped_robot_gets_its_pose_back_without_moving_its_team():
    log = errand_log([[circles(k, 30)] for k in range(3)], moved={"r3": (10.0, (-6.0, 5.0, 1.0))})
    estimates = every_update(adding(log, set_pose(log, "r3", 14.0)), "known")
    assert estimates[13.5]["r3"].team_pose is None
    assert all(world_error(log, each) < RANGED_M for t in (15.0, 30.0) for each in estimates[t].values())


def test_a_robot_out_of_reach_does_not_move_one_that_has_its_own_map():
    log = circling(30, reach=0.1)
    lost = fixes_of(log, "r3", 0, 20, frame=ELSEWHERE)
    estimates, _ = follow(adding(log, fixes_of(log, "r1"), lost, set_pose(log, "r3", 20.0)), "unknown")
    assert all(world_error(log, estimates[30.0][robot]) < 0.2 for robot in ("r1", "r3"))


@pytest.mark.parametrize("stays", [False, True])
def test_a_pose_on_a_robot_that_is_switched_off_is_reported_until_another_takes_effect(stays):
    log = errand_log([[rest(40)]] * 3, off={"r3": (5.0, 25.0)})
    posed = adding(log, set_pose(log, "r3", 10.5, ELSEWHERE), set_pose(log, "r3", 30.5))
    estimates, _ = follow(posed, "known", period=1.0, motion={"stays_when_off": stays})
    reported = [t for t, each in estimates.items() if any(fault.sensor == OPERATOR_POSE for fault in each["r1"].faults)]
    assert reported == list(range(14, 31))
    (entry,) = describe_outages(dict.fromkeys(estimates[14.0]["r1"].faults, 30.0))
    assert entry["what"] == "the pose that an operator had set for r3 at t = 10.5 s had not taken effect by t = 30.0 s"
    assert world_error(log, estimates[40.0]["r3"]) < 0.2


def test_a_pose_shortly_before_the_odometry_resumes_is_reported_only_until_then():
    log = errand_log([[rest(30)]] * 3, off={"r3": (5.0, 20.0)})
    estimates, _ = follow(adding(log, set_pose(log, "r3", 14.0)), "unknown", period=1.0)
    assert [t for t, each in estimates.items() if each["r1"].faults] == [17, 18, 19, 20]
    assert world_error(log, estimates[30.0]["r3"]) < 0.2


def test_a_pose_that_the_tracker_cannot_take_is_reported_for_a_minute(monkeypatch):
    def refuse(*_):
        raise Undetermined("the merge is refused")

    monkeypatch.setattr("dgorl.estimator.world.fixes.relocation.merge_at_fix", refuse)
    log = parked(70)
    estimates, _ = follow(adding(log, set_pose(log, "r2", 2.0, ELSEWHERE)), "known", period=5.0)
    assert [t for t, each in estimates.items() if each["r2"].faults] == list(range(5, 61, 5))


def test_a_late_pose_gives_the_same_estimate_as_a_punctual_one():
    log = circling(20)
    log = adding(log, fixes_of(log, "r1", 0, 8), set_pose(log, "r2", 8.5, ELSEWHERE))
    punctual = np.array([known_at(m) for m in log.measurements])
    late = np.minimum(punctual + np.random.default_rng(0).uniform(0.0, 4.0, len(punctual)), 14.0)
    often = delayed_estimates(log.measurements, late, log, np.arange(1.0, 14.5))
    assert often[-1:] == delayed_estimates(log.measurements, punctual, log, [14.0])


def test_smoothing_uses_the_operator_s_world():
    log = circling(50)
    posed = adding(log, fixes_of(log, "r1", 0, 20), set_pose(log, "r2", 45.0, ELSEWHERE))
    rows = smooth(replace(posed, starts={}), {"period": 2.5}).trajectories["r3"]
    assert np.abs(rows[:, 1:] - se2.compose(ELSEWHERE, log.truth["r3"][::5, 1:]))[:, :2].max() < RANGED_M


@pytest.mark.parametrize("others", [(), ("r2", "r3")])
def test_a_localizer_corrects_its_default_pose_before_its_robot_has_moved(others):
    log = errand_log([[rest(15), circles(k, 10)] for k in range(3)])
    corrected = fixes_of(log, "r1", 0, 7, frame=ELSEWHERE), fixes_of(log, "r1", 7)
    estimates = every_update(adding(log, *corrected, *(fixes_of(log, name) for name in others)))
    assert all(world_error(log, each["r1"]) < 0.1 for t, each in estimates.items() if t >= 10)
    assert all(world_error(log, estimates[25.0][name]) < 0.2 for name in others)
    assert_never_wrong(log, estimates)


def test_a_localizer_that_jumps_after_a_drive_is_disputed_even_at_rest():
    log = errand_log([[circles(k, 6), rest(14)] for k in range(3)])
    jumping = adding(log, fixes_of(log, "r1", 0, 12), fixes_of(log, "r1", 12, frame=ELSEWHERE))
    assert follow(jumping, "unknown")[0][20.0]["r1"].team_frame_status is TeamFrameStatus.FIX_DISPUTED


def test_a_localizer_that_restarts_at_its_default_pose_does_not_move_a_parked_robot():
    log = errand_log([[rest(40)]] * 3, off={"r1": (10.0, 20.0)})
    restarting = fixes_of(log, "r1", 0, 10), fixes_of(log, "r1", 21, frame=ELSEWHERE), fixes_of(log, "r2")
    estimates = every_update(adding(log, *restarting), motion={"stays_when_off": True})
    assert world_error(log, estimates[40.0]["r1"]) < 0.1
    assert blamed(estimates[40.0]["r1"]) == ["r1"]


@pytest.mark.parametrize(("step_m", "accuracy", "is_followed"), [(0.9, 1.0, True), (1.2, 1.0, False), (1.2, 1.5, True)])
def test_a_loop_closure_within_the_accuracy_is_followed_at_once(step_m, accuracy, is_followed):
    log = circling(30)
    frame = (0.0, step_m, 0.0)
    closing = fixes_of(log, "r1", 0, 20, sigma=0.03), fixes_of(log, "r1", 20, frame=frame, sigma=0.03)
    estimates, _ = follow(adding(log, *closing), status={"accuracy": accuracy})
    after = estimates[25.0]["r2"]
    assert (after.team_pose is not None) == is_followed
    assert not is_followed or world_error(log, after, frame) < 0.2
    assert after["r1"].status in LOCATED


def test_a_small_step_of_one_map_does_not_move_a_world_that_another_map_holds():
    log = circling(30)
    closing = fixes_of(log, "r1", 0, 20, sigma=0.03), fixes_of(log, "r1", 20, frame=(0.0, 0.9, 0.0), sigma=0.03)
    estimates, _ = follow(adding(log, *closing, fixes_of(log, "r2", sigma=0.03)))
    assert world_error(log, estimates[30.0]["r3"]) < 0.2
    assert blamed(estimates[30.0]["r3"]) == ["r1"]


@pytest.mark.parametrize(("patience", "has_followed"), [(0.0, True), (15.0, True), (60.0, False)])
def test_the_wait_for_any_other_correction_is_a_setting(patience, has_followed):
    log, jumping = with_map_jump()
    last = follow(jumping, fix_patience=patience)[0][40.0]["r2"]
    assert (last.team_pose is not None) == has_followed
    assert not has_followed or world_error(log, last, ELSEWHERE) < RANGED_M


@pytest.mark.parametrize("optimize", ["on_demand", "every_update"])
def test_known_initial_poses_do_not_bring_a_discarded_world_back(optimize):
    log, jumping = with_map_jump()
    estimates = every_update(jumping, "known", fix_patience=3.0, optimize=optimize)
    later = [each["r2"] for t, each in estimates.items() if t > 12 and each["r2"].team_pose]
    assert len(later) > 40
    assert all(world_error(log, each, ELSEWHERE) < 1.0 for each in later)
    assert later[0].team_pose.jumps > estimates[9.0]["r1"].team_pose.jumps
    assert_jumps_never_fall(estimates)


def set_in_a_gap(stamp, twist, now, gap=(10, 20)):
    """Return the estimate of a lone robot whose pose is set while it has no odometry."""
    localizer = Localizer("r1")
    localizer.add(Fix("r1", stamp, 4.0, 2.0, 0.0, by_operator=True))
    for end in (k / 10 for k in range(1, 250)):
        if not gap[0] < end <= gap[1]:
            localizer.add(Odometry("r1", end - 0.1, end, *twist))
    return localizer.update(now)


@pytest.mark.parametrize("gap", [(10, 20), (10.3, 19.9)])
@pytest.mark.parametrize(
    ("stamp", "twist", "has_effect"),
    [(12, (0.8, 0), False), (17, (-0.2, 0), False), (15, (0, 0.3), False), (12, (0, 0), True), (19.8, (0.8, 0), True)],
)
def test_a_pose_that_the_robot_has_left_unseen_has_no_effect(stamp, twist, has_effect, gap):
    estimate = set_in_a_gap(stamp, twist, 23.0, gap)
    assert (estimate.team_pose is not None) == has_effect
    assert [fault.sensor for fault in estimate.faults] == ([] if has_effect else [OPERATOR_POSE])


@pytest.mark.parametrize("gap", [(10, 100), (0, 100)])
@pytest.mark.parametrize("stamp", [12.0, 15.0, 40.0, 43.5])
def test_a_lone_robot_reports_a_pose_without_effect(stamp, gap):
    (fault,) = set_in_a_gap(stamp, (0.8, 0.0), stamp + 14.0, gap).faults
    assert (fault.sensor, fault.since) == (OPERATOR_POSE, stamp)
