"""Fixes put the team into the world frame, and wrong ones do not mislead it."""

from math import inf, nan

import numpy as np
import pytest

from dgorl import Fix, Localizer, MeasurementError, Status, TeamFrameStatus, smooth
from dgorl.configuration import Configuration
from dgorl.measurements import known_at
from dgorl.tools.evaluation.outages import describe_outages
from tests.support.driven import LOCATED, delayed_estimates, is_accurate
from tests.support.errands import assert_never_wrong, circles, errand_log, follow, rest, trip
from tests.support.fixes import RANGED_M, adding, blamed, circling, fixes_of, world_error


@pytest.mark.parametrize("frame", [(0.0, 0.0, 0.0), (5e5, 5e6, 2.0)])
@pytest.mark.parametrize("optimize", ["on_demand", "every_update"])
def test_one_robot_with_a_map_gives_all_their_world_poses(frame, optimize):
    log = circling(50)
    estimates, _ = follow(adding(log, fixes_of(log, "r2", frame=frame)), "unknown", optimize=optimize)
    assert world_error(log, estimates[2.5]["r2"], frame) < 0.1
    assert estimates[2.5]["r1"].team_pose is None
    assert all(world_error(log, each, frame) < RANGED_M for each in estimates[50.0].values())


def test_a_late_fix_changes_the_frame_and_keeps_the_relative_poses():
    log = circling(60)
    estimates, _ = follow(adding(log, fixes_of(log, "r2", 51.0)), "unknown")
    before, after = estimates[50.0]["r3"], estimates[52.5]["r3"]
    assert before.team_pose.frame == "r1/odom"
    assert world_error(log, after) < RANGED_M
    assert after.team_pose.jumps != before.team_pose.jumps
    assert (after["r1"].status, after["r1"].jumps) == (Status.TRACKED, before["r1"].jumps)


@pytest.mark.parametrize("stamp", [0.0, -8.0])
def test_single_fixes_are_initial_poses(stamp):
    log = circling(10)
    estimates, _ = follow(adding(log, [Fix(name, stamp, *log.starts[name].pose) for name in log.robots]), "unknown")
    assert estimates[10.0]["r1"]["r3"].status is Status.TRACKED
    assert world_error(log, estimates[10.0]["r3"]) < 0.1


def test_a_dock_locates_a_restarted_robot_without_driving():
    log = errand_log([[rest(80)]] * 3, off={"r3": (10.0, 60.0)})
    estimates, _ = follow(adding(log, *(fixes_of(log, name) for name in log.robots)), "unknown")
    assert estimates[65.0]["r3"]["r1"].status is Status.TRACKED


@pytest.mark.parametrize("wrong", ["r1", "r2", "r3"])
@pytest.mark.parametrize("outward_m", [3.0, -2.0])
def test_a_wrong_dock_misleads_no_parked_robot(wrong, outward_m):
    log = errand_log([[rest(30)]] * 3)
    outward = log.truth[wrong][0, 1:3] - np.mean([rows[0, 1:3] for rows in log.truth.values()], axis=0)
    frames = dict.fromkeys(log.robots, (0.0, 0.0, 0.0)) | {wrong: (*outward_m * outward / np.hypot(*outward), 0.0)}
    estimates, _ = follow(adding(log, *(fixes_of(log, name, frame=frames[name]) for name in log.robots)), "unknown")
    posed = [each for team in estimates.values() for each in team.values() if each.team_pose and each.stamp > 1]
    assert all(world_error(log, each) < RANGED_M for each in posed)
    assert {each.robot for each in posed if each.stamp == 30} == set(log.robots) - {wrong}


@pytest.mark.long
def test_a_parked_robot_with_the_only_fixes_is_found_and_shares_the_world_once_it_drives():
    log = errand_log([[rest(60), circles(0, 50)], [circles(1, 110)], [circles(2, 110)]])
    estimates, _ = follow(adding(log, fixes_of(log, "r1", until=60.0)), "unknown")
    # The search's covariance is widened ninefold, so these small circles give one pose, but not an accurate one.
    assert estimates[50.0]["r2"]["r1"].status is not Status.AMBIGUOUS
    assert is_accurate(log, estimates[50.0]["r2"], "r1")
    assert world_error(log, estimates[60.0]["r1"]) < 0.1
    assert estimates[60.0]["r2"].team_pose is None
    assert "world" in estimates[110.0]["r2"]
    assert_never_wrong(log, {t: each for t, each in estimates.items() if t > 0})


def test_repeating_a_dock_s_pose_does_not_make_it_more_certain():
    log = errand_log([[rest(200)]])
    estimates, _ = follow(adding(log, fixes_of(log, "r1")), "unknown")
    assert estimates[200.0]["r1"].team_pose.covariance[0, 0] > 0.08**2


def test_positions_give_a_world_pose_only_after_travel():
    log = errand_log([[rest(40), *trip(20)]])
    frame = (30.0, -20.0, 2.5)
    fixes = fixes_of(log, "r1", frame=frame, heading=False, antenna=(-0.8, 0.3), sigma=0.5)
    estimates, _ = follow(adding(log, fixes), "unknown")
    assert estimates[40.0]["r1"].team_pose is None
    assert world_error(log, estimates[90.0]["r1"], frame) < 0.1


def test_the_positions_of_two_parked_robots_give_the_heading():
    log = errand_log([[circles(k, 40), rest(15)] for k in range(3)])
    fixes = (fixes_of(log, name, 45.0, heading=False) for name in ("r1", "r2"))
    estimates, _ = follow(adding(log, *fixes), "unknown")
    assert world_error(log, estimates[55.0]["r3"]) < 0.3


ELSEWHERE = (5.0, 0.0, 0.0)


def map_jump(log, until):
    return fixes_of(log, "r1", 0, 50), fixes_of(log, "r1", 50, until, frame=ELSEWHERE), fixes_of(log, "r1", until)


def test_the_only_map_is_disputed_while_it_is_wrong():
    log = circling(90)
    estimates, _ = follow(adding(log, *map_jump(log, 80)), "unknown")
    assert_never_wrong(log, {t: each for t, each in estimates.items() if t > 0})
    during = estimates[70.0]["r2"]
    assert (blamed(during), during.team_frame_status) == (["r1"], TeamFrameStatus.FIX_DISPUTED)
    assert during["r1"].status is Status.TRACKED
    assert not blamed(estimates[85.0]["r2"])
    assert world_error(log, estimates[85.0]["r2"]) < RANGED_M


def test_one_outlier_is_not_reported():
    log = circling(60)
    estimates, _ = follow(adding(log, *map_jump(log, 51)), "unknown", period=0.5)
    assert all(world_error(log, each["r1"]) < 0.1 and not blamed(each["r1"]) for t, each in estimates.items() if t > 5)


def test_the_world_follows_its_only_source_after_a_minute():
    log = circling(130)
    estimates, _ = follow(adding(log, *map_jump(log, inf)), "unknown")
    before, after = estimates[47.5]["r2"], estimates[130.0]["r2"]
    assert world_error(log, after, ELSEWHERE) < RANGED_M
    assert after.team_pose.jumps != before.team_pose.jumps
    assert after["r1"].jumps == before["r1"].jumps
    assert all(each["r2"]["r1"].status is Status.TRACKED for t, each in estimates.items() if t > 45)
    entries = describe_outages({fault: t for t, each in estimates.items() for fault in each["r2"].faults})
    assert sum("the world frame moved to the fixes of r1" in entry["what"] for entry in entries) == 1


def test_a_second_map_holds_the_world_and_gives_the_lost_robot_its_pose():
    log = circling(130)
    estimates, _ = follow(adding(log, *map_jump(log, inf), fixes_of(log, "r2")), "unknown")
    assert blamed(estimates[130.0]["r1"]) == ["r1"]
    assert world_error(log, estimates[130.0]["r1"]) < RANGED_M


@pytest.mark.long
@pytest.mark.parametrize("frame", [(4.0, 0.0, 0.0), (-4.0, 0.0, 0.0), (0.0, 0.0, 1.5), (100.0, 50.0, 3.0)])
@pytest.mark.parametrize("right", [("r1",), ("r1", "r3")])
def test_maps_that_differ_from_the_start_are_reported(frame, right):
    log = circling(120)
    fixes = fixes_of(log, "r2", frame=frame), *(fixes_of(log, name) for name in right)
    estimates, _ = follow(adding(log, *fixes), "unknown")
    assert_never_wrong(log, {t: each for t, each in estimates.items() if t > 10})
    assert blamed(estimates[120.0]["r3"]) in ([["r2"]] if len(right) > 1 else [["r1"], ["r2"]])
    assert estimates[120.0]["r1"]["r2"].status in LOCATED


def test_robots_out_of_reach_are_located_through_the_world():
    log = circling(10, reach=0.1)
    estimates, _ = follow(adding(log, fixes_of(log, "r1"), fixes_of(log, "r3")), "unknown")
    assert estimates[10.0]["r1"]["r3"].status is Status.TRACKED
    assert estimates[10.0]["r1"]["r2"].status is Status.ISOLATED


def test_a_lone_robot_that_was_kidnapped_returns_to_its_fixes():
    log = circling(90, reach=0.1, moved={"r3": (10.0, (4.0, 0.0, 1.0))})
    estimates, _ = follow(adding(log, fixes_of(log, "r1"), fixes_of(log, "r3")), "unknown")
    assert estimates[30.0]["r3"].team_frame_status is TeamFrameStatus.FIX_DISPUTED
    assert estimates[30.0]["r1"]["r3"].status not in LOCATED
    assert world_error(log, estimates[30.0]["r1"]) < 0.1
    assert world_error(log, estimates[90.0]["r3"]) < 0.1


def test_the_order_of_arrival_and_earlier_updates_have_no_effect():
    log = circling(40)
    log = adding(log, fixes_of(log, "r1", 3.0), fixes_of(log, "r3", 12.0, heading=False), fixes_of(log, "r2", 17.0))
    punctual = np.array([known_at(m) for m in log.measurements])
    for end in (19.0, 40.0):
        late = np.minimum(punctual + np.random.default_rng(0).uniform(0.0, 4.0, len(punctual)), end)
        often = delayed_estimates(log.measurements, late, log, np.arange(1.0, end + 0.5))
        assert often[-1:] == delayed_estimates(log.measurements, punctual, log, [end])


@pytest.mark.long
@pytest.mark.parametrize(("until", "frame"), [(80, (0.0, 0.0, 0.0)), (inf, ELSEWHERE)])
def test_smoothing_uses_only_the_accepted_fixes(until, frame):
    log = circling(150)
    smoothed = smooth(adding(log, *map_jump(log, until)), {"period": 2.5})
    rows = smoothed.trajectories["r3"]
    assert smoothed.frame == "world"
    assert np.abs(rows[:, 1:3] - log.truth["r3"][::5, 1:3] - frame[:2]).max() < 0.3


def test_the_fix_of_a_beacon_is_rejected():
    localizer = Localizer("r1", Configuration(beacons={"b1": None}))
    for m in (*circling(2).measurements, Fix("b1", 1.0, 2.0, 3.0)):
        localizer.add(m)
    estimate = localizer.update(2.0)
    assert estimate.rejected == {"fixes of b1, which is a tag or a beacon": 1}
    assert estimate.team_pose.frame == "r1/odom"


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"theta": nan}, "theta must be finite"),
        ({"theta": 0.0, "heading_sigma": 0.0}, "heading_sigma must be at least"),
        ({"covariance": (0.0, 0.0, 0.0)}, "covariance is zero"),
        ({"covariance": (1.0, 2.0, 1.0)}, "positive definite"),
        ({"theta": 0.0, "covariance": (1.0, 0.0, 1.0)}, "xx, xy, xt, yy, yt, tt"),
        ({"sigma": 1.0, "covariance": (1.0, 0.0, 1.0)}, "either sigma"),
    ],
)
def test_an_impossible_fix_is_refused(fields, message):
    with pytest.raises(MeasurementError, match=message):
        Fix("r1", 0.0, 1.0, 2.0, **fields)
