"""Smoothing a whole log: accuracy, honesty, and the situations that a replay handles."""

import gc
from dataclasses import replace
from functools import cache
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Displacement, Log, Odometry, Range, RelativePose, Scenario, Smoothed, Status, simulate
from dgorl.estimator.output.team_now import TeamNow
from dgorl.measurements import known_at
from dgorl.sensing.kinds import robots_of
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import collect
from dgorl.tools.evaluation.smoothed import summarize_smoothing
from tests.support.lone_robot import lone_robot

TEAM = Scenario(robots=3, area=15.0, steps=90, sensors=("range",), range_bias=0.05, odometry_noise=0.3, seed=1)


WITHOUT_LAG = {"priors": {"lag": 0.01}}
"""These robots turn abruptly, so an unknown lag would leave them unlocated at those instants."""


def scores(ticks, log: Log) -> dict:
    return figures(collect(ticks, log.truth).between_robots())


def without(log: Log, is_dropped) -> Log:
    return replace(log, measurements=tuple(m for m in log.measurements if not is_dropped(m)))


def assert_honest(found: dict) -> None:
    assert found["wrong_fraction"] < 0.01
    assert found["coverage_95"] > 0.8


@cache
def smoothed_team() -> tuple[Log, Smoothed]:
    log = simulate(TEAM)
    return log, dgorl.smooth(log, WITHOUT_LAG)


@pytest.mark.long
def test_robots_are_located_from_the_first_update_and_more_accurately_than_live():
    log, smoothed = smoothed_team()
    found, live = scores(smoothed, log), scores(smoothed.live, log)
    assert found["tracked_fraction"] == 1.0 > live["tracked_fraction"]
    # The located positions alone would leave out the hardest times of the live estimate.
    assert found["all_ticks_position_rmse_m"] < live["all_ticks_position_rmse_m"]
    assert_honest(found)
    assert len(smoothed) == len(dgorl.localize(log))


def test_trajectories_share_the_frame_of_the_first_pose_and_agree_with_the_relative_poses():
    _, smoothed = smoothed_team()
    assert smoothed.frame == "r1"
    np.testing.assert_allclose(smoothed.trajectories["r1"][0, 1:], 0.0, atol=1e-12)
    *_, last = smoothed
    relative = dgorl.se2.between(smoothed.trajectories["r2"][-1, 1:], smoothed.trajectories["r3"][-1, 1:])
    np.testing.assert_allclose(last.estimates["r2"]["r3"].pose, relative, atol=1e-9)
    assert len(last.estimates["r2"].graph.readings) > 20


def test_the_result_is_repeatable_and_blind_to_ground_truth():
    log, smoothed = smoothed_team()
    blind = dgorl.smooth(replace(log, truth={}, starts={}), WITHOUT_LAG)
    assert [tick.estimates for tick in blind] == [tick.estimates for tick in smoothed]


@pytest.mark.long
def test_updates_between_keyframes_follow_the_odometry():
    log, smoothed = smoothed_team()
    found = scores(dgorl.smooth(log, {"period": 0.7, **WITHOUT_LAG}), log)
    assert found["position_rmse_m"] == pytest.approx(scores(smoothed, log)["position_rmse_m"], rel=0.2)


@pytest.mark.long
def test_an_understated_noise_is_estimated_with_the_poses():
    log = simulate(replace(TEAM, robots=4, steps=90, range_sigma=0.2))
    understated = tuple(replace(m, sigma=0.1) if isinstance(m, Range) else m for m in log.measurements)
    smoothed = dgorl.smooth(replace(log, measurements=understated), initial="known")
    assert smoothed.scatter["range"] == pytest.approx(2.0, rel=0.15)
    assert all(each.value > 1.7 for each in smoothed.calibration.noise if each.name == "range_noise")


@pytest.mark.long
def test_a_link_that_is_blocked_for_long_is_left_out():
    log = simulate(replace(TEAM, robots=4, steps=120))

    def excess(m) -> float:
        return 0.9 * (25 < m.stamp < 48) * ({m.robot, m.peer} == {"r1", "r2"})

    blocked = tuple(replace(m, range=m.range + excess(m)) if isinstance(m, Range) else m for m in log.measurements)
    records = collect(dgorl.smooth(replace(log, measurements=blocked), initial="known"), log.truth)
    stamps = [stamp for stamp, a, b, _ in records.left_out if {a, b} == {"r1", "r2"}]
    assert len([stamp for stamp in stamps if 28 <= stamp < 45]) >= 0.9 * 34
    assert_honest(figures(records.between_robots()))


@pytest.mark.slow
def test_a_kidnapped_robot_is_located_before_and_after_but_not_during_the_jump():
    log = simulate(replace(TEAM, robots=4, steps=120, teleport="r2@30:8"))
    records = collect(dgorl.smooth(log, WITHOUT_LAG), log.truth)
    moved, other = records.pairs["r1", "r2"], records.pairs["r1", "r3"]
    assert moved.located[(moved.t < 20) | (moved.t > 45)].all()
    assert not moved.located[moved.t == 30.0].any()
    assert other.located.all()
    assert_honest(figures(records.between_robots()))


@pytest.mark.slow
def test_a_robot_that_joins_late_and_one_with_an_odometry_gap_are_located_whenever_they_drive():
    def is_missing(m) -> bool:
        in_gap = isinstance(m, Odometry | Displacement) and m.robot == "r2" and 35 < m.end <= 39
        return in_gap or ("r4" in robots_of(m) and known_at(m) <= 20)

    log = without(simulate(replace(TEAM, robots=4, steps=120)), is_missing)
    ticks = dgorl.smooth(log, WITHOUT_LAG)
    assert {tick.estimates["r1"]["r2"].jumps for tick in ticks if "r2" in tick.estimates["r1"]} == {0}
    records = collect(ticks, log.truth)
    late, gap = records.pairs["r1", "r4"], records.pairs["r1", "r2"]
    assert late.located.tolist() == (late.t >= 20).tolist()
    assert gap.located[(gap.t <= 35) | (gap.t >= 39)].all()
    assert_honest(figures(records.between_robots()))


@pytest.mark.slow
@pytest.mark.parametrize("surveyed", [False, True])
def test_one_robot_maps_its_beacons(surveyed):
    log = lone_robot(surveyed=surveyed)
    smoothed = dgorl.smooth(log)
    assert smoothed.frame == ("world" if surveyed else "r1")
    T_frame_truth = np.zeros(3) if surveyed else dgorl.se2.inverse(log.truth["r1"][1, 1:])
    for name in log.members[1:]:
        true = dgorl.se2.transform(T_frame_truth, log.truth[name][0, 1:3])
        np.testing.assert_allclose(smoothed.beacons[name], true, atol=0.5)
    assert summarize_smoothing(smoothed, collect(smoothed.live, log.truth))["trajectory_rmse_m"] < 0.15


@pytest.mark.long
@pytest.mark.parametrize("changes", [{"sensors": ("rssi",)}, {"drones": 3}, {"sensors": ("pose",)}], ids=str)
def test_other_sensors_are_smoothed_from_known_initial_poses(changes):
    log = simulate(replace(TEAM, steps=60, **changes))
    smoothed = dgorl.smooth(log, initial="known")
    found = scores(smoothed, log)
    assert found["all_ticks_position_rmse_m"] < scores(smoothed.live, log)["all_ticks_position_rmse_m"]
    assert smoothed.frame == "world"
    assert found["coverage_95"] > 0.8


def test_a_team_that_is_never_located_keeps_its_live_estimates():
    log = without(simulate(TEAM), lambda m: known_at(m) > 4.0)
    smoothed = dgorl.smooth(log)
    assert (smoothed.frame, smoothed.trajectories) == (None, {})
    assert [tick.estimates["r1"].peers for tick in smoothed] == [tick.estimates["r1"].peers for tick in smoothed.live]
    assert list(smoothed)[-1].estimates["r1"]["r2"].status is Status.AMBIGUOUS


@pytest.mark.long
def test_a_stretch_that_fits_on_both_sides_of_a_close_pass_is_ambiguous():
    """r2 passes 1 m beside the parked r1, skids sideways by an unknown distance at 24 s, and is seen from 60 s on."""
    random, tight, measurements = np.random.default_rng(0), (1e-5, 0.0, 0.0, 1e-5, 0.0, 1e-7), []
    for end in np.arange(1, 151) / 2:
        x, skid = 0.25 * end - 3.0, (1e-5, 0.0, 0.0, 9.0, 0.0, 1e-7) if end == 24.0 else tight
        measurements.append(Displacement("r1", end - 0.5, end, 0.0, 0.0, 0.0, tight))
        measurements.append(Displacement("r2", end - 0.5, end, 0.125, 0.0, 0.0, skid))
        if end < 23.0:
            measurements.append(Range("r1", "r2", end, np.hypot(x, 1.0) + random.normal(0.0, 0.05), 0.05))
        if end >= 60.0:
            measurements.append(RelativePose("r1", "r2", end, x, 1.0, 0.0, (1e-3, 0.0, 0.0, 1e-3, 0.0, 1e-5)))
    smoothed = dgorl.smooth(Log(Path("pass"), ("r1", "r2"), tuple(measurements)), {"calibration": False})
    peers = {tick.stamp: tick.estimates["r1"]["r2"] for tick in smoothed}
    assert peers[10.0].status is Status.AMBIGUOUS
    assert sorted(each.pose[1] for each in peers[10.0].hypotheses) == pytest.approx([-1.0, 1.0], abs=0.15)
    assert peers[30.0].status is Status.TRACKED


@pytest.mark.long
def test_a_log_with_a_long_pause_is_smoothed_on_both_sides():
    log = simulate(replace(TEAM, steps=60))

    def later(m):
        return (
            replace(m, stamp=m.stamp + 1e4)
            if isinstance(m, Range)
            else replace(m, start=m.start + 1e4, end=m.end + 1e4)
        )

    smoothed = dgorl.smooth(replace(log, measurements=(*log.measurements, *map(later, log.measurements))))
    poses = {tick.stamp: tick.estimates["r1"]["r2"].pose for tick in smoothed}
    np.testing.assert_allclose(poses[10_002.0], poses[2.0], atol=0.1)


def test_neighborhoods_are_refused_with_a_remedy():
    with pytest.raises(dgorl.ConfigurationError, match="--neighbourhood all"):
        dgorl.smooth(simulate(replace(TEAM, robots=5, steps=4)), {"neighbourhood": 3})


@pytest.mark.slow
@pytest.mark.parametrize("route", ["warehouse", "convoy"])
def test_smoothing_is_accurate_and_honest_over_many_seeds(route):
    scenario = Scenario(robots=4, area=24.0, steps=240, route=route, sensors=("range",), nlos=0.1, nlos_burst=2.5)
    logs = [simulate(replace(scenario, seed=seed)) for seed in range(10)]
    found = figures([pair for log in logs for pair in collect(dgorl.smooth(log), log.truth).between_robots()])
    assert found["tracked_fraction"] > 0.9
    assert found["wrong_fraction"] < 0.01
    assert found["coverage_95"] > 0.85


def test_the_live_updates_of_a_smoothed_log_keep_no_estimator_state() -> None:
    def count_states() -> int:
        gc.collect()
        return sum(isinstance(each, TeamNow) for each in gc.get_objects())

    before = count_states()
    smoothed = dgorl.smooth(simulate(Scenario(robots=2, area=8.0, steps=12, sensors=("range",))))
    assert count_states() == before
    assert smoothed.live[-1].estimates["r1"]["r2"].resolve_by


def test_the_smoothed_calibration_is_never_dated_before_the_first_update():
    smoothed = dgorl.smooth(simulate(Scenario(robots=2, area=8.0, steps=14, sensors=("range",))), initial="known")
    stamps = [tick.estimates["r1"].calibration.stamp for tick in smoothed]
    assert list(dict.fromkeys(stamps)) == [0.5, 5.0]
