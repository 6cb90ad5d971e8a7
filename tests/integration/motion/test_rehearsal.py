"""Trouble in a closed loop, with and without the guard, and the written form of its estimates."""

import json
import multiprocessing
from dataclasses import replace
from itertools import pairwise
from math import dist, pi

import numpy as np
import pytest

import dgorl
from dgorl import ClosedLoop, Configuration, Guard, Kidnapping, Maneuvers, Outage, PowerLoss, Status, Wheels, se2

DECLARED = Configuration(odometry={"default": "differential"})
FACING = {"r1": (0.0, 0.0, 0.0), "r2": (5.0, 0.0, pi)}


def follow_maneuvers(estimate: dgorl.Estimate) -> tuple[float, float]:
    return estimate.maneuvers.get(estimate.robot, (0.0, 0.0))[:2]


def forward(_: dgorl.Estimate) -> tuple[float, float]:
    return 0.5, 0.0


def guarded(controller, **options):
    guard = Guard(**options)
    return lambda estimate: guard.filter(estimate, *controller(estimate))


def is_tracked(step: dgorl.LoopStep) -> bool:
    return all(peer.status is Status.TRACKED for each in step.estimates.values() for peer in each.values())


@pytest.mark.parametrize("troubles", [[], [Outage(2.0, 20.0)], [PowerLoss("r2", 1.0, radio_answers=True)]])
def test_robots_that_drive_at_each_other_touch_once_unless_they_are_guarded(troubles: list) -> None:
    loop = ClosedLoop(FACING, DECLARED, wheels=Wheels(), range_sigma=0.05, troubles=troubles)
    assert list(loop.run(forward, 14.0))[-1].contacts == 1
    steps = list(loop.run({name: guarded(forward) for name in FACING}, 25.0))
    assert steps[-1].contacts == 0
    assert sum(dist(a.truth["r1"][:2], b.truth["r1"][:2]) for a, b in pairwise(steps)) > 5.0


def test_wheels_limit_the_acceleration_and_slow_a_command_along_its_arc() -> None:
    wheels = Wheels(acceleration=0.5, top_speed=0.6, track=0.4)
    loop = ClosedLoop({"r1": (0, 0, 0)}, wheels=wheels, response_time=0.0, execution_noise=0.0)
    poses = np.array([step.truth["r1"] for step in loop.run(lambda _: (1.0, 1.0), 3.0)])
    twists = se2.log(se2.between(poses[:-1], poses[1:])) * loop.rate
    assert np.diff(twists[:, 0]).max() == pytest.approx(0.05)
    assert twists[-1] == pytest.approx([0.5, 0.0, 0.5])


def test_a_dead_robot_stops_and_falls_silent() -> None:
    last = list(ClosedLoop(FACING, troubles=[PowerLoss("r1", 2.0)]).run(forward, 6.0))[-1]
    assert list(last.estimates) == list(last.commands) == ["r2"]
    assert last.truth["r1"][0] == pytest.approx(1.0, abs=0.25)
    assert last.estimates["r2"]["r1"].age == pytest.approx(4.0)
    assert min(age for age, _ in last.estimates["r2"].fresh["r1"].ranges) >= 4.0  # Old ranges still bound its place.


def test_in_an_outage_only_the_own_ranges_arrive_and_the_rest_follows() -> None:
    loop = ClosedLoop(FACING, DECLARED, troubles=[Outage(2.0, 3.0)])
    steps = {step.stamp: step.estimates["r1"] for step in loop.run(follow_maneuvers, 6.0)}
    assert steps[4.5]["r2"].age > 2.0
    assert steps[4.7].fresh["r2"].ranges[-1][0] == 0.0
    assert steps[5.5]["r2"].age == 0.0
    assert not steps[5.5].rejected


@pytest.mark.parametrize("is_reported", [False, True])
def test_a_carried_robot_is_put_down_and_only_a_report_tells_the_estimator(is_reported: bool) -> None:
    loop = ClosedLoop(FACING, known_starts=True, troubles=[Kidnapping("r2", 7.0, (0.0, 5.0, 0.0), is_reported)])
    steps = list(loop.run(lambda _: (0.0, 0.0), 8.0))
    assert steps[69].estimates["r2"].permit.may_drive
    assert steps[-1].truth["r2"].tolist() == [0.0, 5.0, 0.0]
    assert (steps[-1].estimates["r2"].team_pose is None) == is_reported


def test_a_guard_keeps_a_robot_inside_a_boundary() -> None:
    loop = ClosedLoop({"r1": (0.0, 0.0, 0.0)}, DECLARED, known_starts=True, wheels=Wheels())
    steps = loop.run(guarded(forward, boundary=[(-2, -2), (2, -2), (2, 2), (-2, 2)]), 20.0)
    assert 1.0 < max(np.abs(step.truth["r1"][:2]).max() for step in steps) < 1.8


def test_the_walls_of_a_floor_stop_a_robot_and_lengthen_its_ranges() -> None:
    starts = {"r1": (3.0, 3.0, pi), "r2": (15.0, 15.0, 0.0)}
    loop = ClosedLoop(starts, floor="office", walls="heavy", range_sigma=0.01)
    steps = list(loop.run({"r1": forward, "r2": lambda _: (0.0, 0.0)}, 10.0))
    assert steps[-1].touching == {("r1", "wall")}
    assert steps[-1].contacts == 1
    assert steps[-1].truth["r1"][0] > 0.2
    with pytest.raises(dgorl.ConfigurationError, match="r1 starts in a wall"):
        next(replace(loop, starts={"r1": (-5.0, 0.0, 0.0)}).run(forward))
    near = replace(loop, starts={"r1": (3.0, 3.0, 0.0), "r2": (9.0, 3.0, 0.0)})
    assert list(near.run(lambda _: (0, 0), 0.5))[-1].estimates["r1"].fresh["r2"].ranges[-1][1] > 6.1


def test_a_log_with_gyros_is_written_even_if_the_run_is_abandoned(tmp_path) -> None:
    for step in ClosedLoop(FACING, DECLARED, gyros=True).run(follow_maneuvers, log=tmp_path / "log"):
        if step.stamp == 52.0:  # The errors of a gyro are drawn for 50 s at a time.
            break
    log = dgorl.open(tmp_path / "log")
    stamps = [m.stamp for m in log.measurements if isinstance(m, dgorl.YawRate) and m.robot == "r1"]
    assert stamps == pytest.approx(np.arange(2600) / 50)
    assert log.truth["r2"][-1] == pytest.approx([52.0, *step.truth["r2"]], abs=1e-3)
    assert list(dgorl.localize(log))[-1].estimates["r1"]["r2"].status is Status.TRACKED


def test_a_watched_loop_yields_its_steps_and_prints_the_address(capsys, monkeypatch) -> None:
    pytest.importorskip("bokeh")
    monkeypatch.setattr("webbrowser.open", lambda _: None)
    loop = ClosedLoop(FACING)
    assert list(dgorl.watch(loop.run(forward, 1.0), speed=50)) == list(loop.run(forward, 1.0))
    assert "live view: http://localhost:" in capsys.readouterr().err


@pytest.mark.parametrize(
    "make",
    [
        lambda: ClosedLoop(FACING, troubles=[PowerLoss("r7", 1.0)]),
        lambda: ClosedLoop(FACING, troubles=Outage(1.0, 1.0)),
        lambda: ClosedLoop(FACING, wheels=1.0),
        lambda: Outage(1.0, -1.0),
        lambda: Kidnapping("r1", 1.0, (0.0, 0.0)),
        lambda: Wheels(acceleration=0.0),
        lambda: next(ClosedLoop(FACING).run({"r1": forward})),
        lambda: next(dgorl.run_live(ClosedLoop(FACING), lambda: forward)),
    ],
)
def test_invalid_values_are_refused(make) -> None:
    with pytest.raises(dgorl.ConfigurationError):
        make()


def test_an_estimate_survives_its_written_form() -> None:
    loop = ClosedLoop(FACING, DECLARED, known_starts=True)
    estimates = [step.estimates["r1"] for step in loop.run(forward, 7.0)][::7]
    assert any(each.world_verdict for each in estimates)
    for estimate in estimates:
        read = dgorl.read_estimate(json.dumps(estimate.to_dict(), allow_nan=False))
        assert read.to_dict() == dgorl.read_estimate(estimate.to_dict()).to_dict()
        for key in estimate.to_dict().keys() - {"peers", "calibration"}:
            assert read.to_dict()[key] == estimate.to_dict()[key]
        assert (read.fresh, read.permit, read.twist) == (estimate.fresh, estimate.permit, estimate.twist)
        np.testing.assert_array_equal(read["r2"].pose, estimate["r2"].pose)
    with pytest.raises(dgorl.DgorlError, match="this is no estimate"):
        dgorl.read_estimate('{"type":"error","what":"","line":""}')


def test_a_prediction_has_the_ranges_since_the_update_with_their_corrections() -> None:
    localizer = dgorl.Localizer("r1", Configuration(ranging={"offset": -0.5}))
    for k, value in enumerate([3.0, 3.1, 3.2, 3.3, 3.4, 2.0, 2.1, 2.1], 1):
        localizer.add(dgorl.Odometry("r1", (k - 1) / 10, k / 10, 0.0, 0.0))
        localizer.add(dgorl.Odometry("r2", (k - 1) / 10, k / 10, k / 10, 0.0))
        localizer.add(dgorl.Range("r2", "r1", k / 10, value))
        if k == 5:
            update = localizer.update(0.5)
    predicted = localizer.predict(0.8)
    localizer.add(dgorl.Range("r2", "r1", 0.8, 9.0))
    assert update.fresh["r2"].ranges[-1] == pytest.approx((0.0, 2.9))
    np.testing.assert_allclose(predicted.fresh["r2"].ranges, [(0.2, 1.5), (0.1, 1.6)])  # A repeat is left out.
    assert predicted.fresh["r2"].twist == (0.8, 0.0, 0.0)


@pytest.mark.parametrize("seed", range(3))
def test_the_maneuvers_stay_within_their_radius(seed: int) -> None:
    starts = {"r1": (0.0, 0.0, 0.3), "r2": (4.0, 1.0, -2.0), "r3": (1.0, -4.0, 1.0)}
    loop = ClosedLoop(starts, replace(DECLARED, maneuvers=Maneuvers(radius=1.0)), seed)
    for step in loop.run(follow_maneuvers, 90.0):
        assert all(dist(step.truth[name][:2], start[:2]) < 1.0 for name, start in starts.items())
        if is_tracked(step):
            break
    assert is_tracked(step)


@pytest.mark.parametrize("seed", range(3))
def test_robots_that_are_parked_in_a_row_part_and_locate_each_other(seed: int) -> None:
    starts = {f"r{k + 1}": (0.5 * k, 0.0, seed * pi / 4) for k in range(3)}
    # The gaps are 0.1 m, so only white noise allows this bound. Real radios can be 0.3 m off for a whole start.
    for step in ClosedLoop(starts, DECLARED, seed, ideal_radios=True).run(follow_maneuvers, 120.0):
        if is_tracked(step):
            break
    assert is_tracked(step)
    assert step.contacts == 0


def in_a_row(count: int) -> dict[str, tuple[float, float, float]]:
    return {f"r{k}": (2.0 * k, 0.0, 0.0) for k in range(count)}


def test_a_loop_has_the_size_limits_of_other_simulations() -> None:
    with pytest.raises(dgorl.DgorlError, match="starts: 501 robots exceed the limit of 500"):
        ClosedLoop(in_a_row(501))
    with pytest.raises(dgorl.DgorlError, match="people: 501 robots exceed the limit of 500"):
        ClosedLoop(in_a_row(500), people={"bob": dgorl.Person([(0.0, 5.0), (5.0, 5.0)])})


def test_a_live_loop_that_cannot_start_leaves_nothing_behind(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with pytest.raises(dgorl.DgorlError, match="101 agent processes exceed the limit of 100"):
        next(dgorl.run_live(ClosedLoop(in_a_row(101)), Guard))
    monkeypatch.setattr("sys.executable", str(tmp_path / "missing"))
    with pytest.raises(FileNotFoundError):
        next(dgorl.run_live(ClosedLoop(FACING), Guard))
    assert not multiprocessing.active_children()
    assert not list(tmp_path.iterdir())
