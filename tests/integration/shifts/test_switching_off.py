"""With ``motion.stays_when_off``, a robot keeps its pose while it is off, provided that the ranges agree later."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Odometry, ReasonCode, Status, YawRate, smooth
from dgorl.measurements import known_at
from tests.support.driven import LOCATED, delayed_estimates, estimates_of, is_accurate, localizers
from tests.support.errands import assert_never_wrong, circles, errand_log, follow, rest

STAYS = {"motion": {"stays_when_off": True}}
OFF, ON = 35.0, 85.0


def docked_log(off=None, **options):
    """Return a log in which all robots stand from 30 to 100 s."""
    legs = [[circles(k, 30), rest(70), circles(k, 40)] for k in range(3)]
    return errand_log(legs, off=off or {"r3": (OFF, ON)}, **options)


def test_a_parked_robot_is_tracked_again_without_driving_only_with_the_setting():
    log = docked_log()
    (without,) = estimates_of(log, [ON + 5], "r3")
    (staying,) = estimates_of(log, [ON + 5], "r3", **STAYS)
    assert without["r1"].status not in LOCATED
    assert staying["r1"].status is Status.TRACKED
    assert is_accurate(log, staying, "r1", 0.3)


def test_a_robot_is_not_located_until_fresh_ranges_agree():
    off, just_on, later = (each["r3"] for each in estimates_of(docked_log(), [ON - 5, ON + 0.5, ON + 3], **STAYS))
    assert (off.status, off.reason_code, off.age) == (Status.ISOLATED, ReasonCode.ODOMETRY_TIMEOUT, ON - 5 - OFF)
    assert (just_on.status, just_on.reason_code) == (Status.UNOBSERVABLE, ReasonCode.SWITCHED_OFF)
    assert later.status is Status.TRACKED


@pytest.mark.long
@pytest.mark.parametrize("direction", range(8))
@pytest.mark.parametrize("meters", [2.5, 4.0])
def test_a_robot_that_was_moved_while_it_was_off_is_relocalized(direction, meters):
    angle = direction * np.pi / 4
    log = docked_log(moved={"r3": (50.0, (meters * np.cos(angle), meters * np.sin(angle), 1.0))})
    estimates, _ = follow(log, **STAYS)
    assert_never_wrong(log, estimates)
    assert estimates[140.0]["r1"]["r3"].status in LOCATED


@pytest.mark.parametrize(("span", "epoch"), [((25.0, ON), 0), ((OFF, 102.0), 0), ((OFF, ON), 1)])
def test_a_gap_ends_the_segment_if_either_end_is_in_motion_or_a_move_is_reported(span, epoch):
    log = docked_log({"r3": span})
    team, _ = localizers(log, **STAYS)
    for m in log.measurements:
        team.add(replace(m, epoch=epoch) if isinstance(m, Odometry) and m.robot == "r3" and m.end > OFF else m)
    team.receive(110.0)
    assert [each.key.begin for each in team.history.trajectories["r3"].segments] == [0.0, span[1]]


@pytest.mark.long
@pytest.mark.parametrize("displacement", [(0.0, 0.0, 0.0), (2.5, 0.0, 0.0), (0.0, 2.5, 0.0)])
def test_smoothing_does_not_locate_a_robot_before_ranges_have_confirmed_it(displacement):
    log = docked_log(moved={"r3": (50.0, displacement)})
    smoothed = {tick.stamp: tick.estimates for tick in smooth(log, {"period": 2.5, **STAYS}, initial="known")}
    assert smoothed[70.0]["r1"]["r3"].status not in LOCATED
    assert smoothed[70.0]["r3"]["r1"].status not in LOCATED
    assert (smoothed[95.0]["r1"]["r3"].status in LOCATED) == (not any(displacement))
    assert smoothed[135.0]["r1"]["r3"].status in LOCATED


def test_the_return_of_the_reference_is_a_jump_of_the_team_frame():
    during, after = estimates_of(docked_log({"r1": (OFF, ON)}), [ON - 5, ON + 5], "r2", **STAYS)
    assert (during.team_pose.propagated_by, after.team_pose.propagated_by) == ("r2", None)
    assert after.team_pose.jumps > during.team_pose.jumps
    assert after.team_pose.pose == pytest.approx(during.team_pose.pose, abs=0.3)


def test_the_bias_of_the_gyro_is_measured_again():
    log = docked_log()
    own = [m for m in log.measurements if isinstance(m, Odometry) and m.robot == "r3"]
    rates = [YawRate("r3", m.start, m.omega + 0.04 * (m.start >= ON) + 1e-4 * np.sin(m.start)) for m in own]
    log = replace(log, measurements=(*log.measurements, *rates))
    (estimate,) = estimates_of(log, [ON + 10], "r3", **STAYS)
    assert estimate["r1"].status is Status.TRACKED
    assert is_accurate(log, estimate, "r1", 0.3)


@pytest.mark.long
def test_a_whole_team_keeps_its_poses_over_a_pause_without_updates_and_boots_one_by_one():
    legs = [[circles(k, 30), rest(1500)] for k in range(3)]
    log = errand_log(legs, off={"r1": (OFF, 1400.0), "r2": (OFF + 5, 1450.0), "r3": (OFF + 9, 1520.0)})
    *_, morning = estimates_of(log, [45.0, 1530.0], "r3", **STAYS)
    assert [peer.status for peer in morning.peers.values()] == [Status.TRACKED] * 2
    assert is_accurate(log, morning, "r1", 0.3)


@pytest.mark.long
def test_the_estimate_depends_neither_on_delays_nor_on_the_times_of_updates():
    """The gap is longer than the stored history, so the store cuts the trajectory within it."""
    legs = [[circles(0, 240)], [circles(1, 240)], [circles(2, 30), rest(190), circles(2, 20)]]
    log = errand_log(legs, off={"r3": (OFF, 200.0)})
    settings = {"history": 30.0, **STAYS}
    on_time = np.array([known_at(m) for m in log.measurements])
    late = np.minimum(on_time + np.random.default_rng(0).uniform(0, 4, len(on_time)), np.ceil(on_time / 20) * 20)
    rare = delayed_estimates(log.measurements, on_time, log, np.arange(20.0, 241.0, 20.0), **settings)
    frequent = delayed_estimates(log.measurements, late, log, np.arange(2.0, 241.0, 2.0), **settings)
    assert rare == frequent[9::10]
    assert rare[-2]["r1"]["r3"][0] in LOCATED
