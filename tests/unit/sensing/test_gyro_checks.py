"""A faulty gyro is corrected or left out, and a good one stays in use beside faulty wheels, on every way in."""

import json
import random
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, Localizer, Odometry, YawRate, se2
from dgorl.cli.main import main
from dgorl.estimator.sensors.gyro import GyroFusion, GyroMemory
from dgorl.live.ros2 import messages
from dgorl.live.transport.faults import Faults
from dgorl.logs.checks import with_checked_sensors
from dgorl.logs.log import Log
from dgorl.logs.writer import write_folder
from dgorl.measurements import Measurement, Movement, known_at
from dgorl.sensing.gyro_check import CHECK, Context, GyroCheck, Window
from dgorl.tools.calibration.gyro_fusion import TeamGyroFusion
from tests.support.curves import ROBOTS, TIMES, Change, after, measurements, motion
from tests.support.live.virtual_team import VirtualTeam
from tests.support.outputs import read_report

NOISE = np.random.default_rng(2).normal(0, 0.001, len(TIMES))


def checked(found: tuple[Measurement, ...]) -> Log:
    return with_checked_sensors(Log(Path("made"), ROBOTS, found), Configuration())[0]


def heading_error(steps: Iterable[Measurement], since: float = 0.0) -> float:
    """Return the largest error of the heading change of r1 from a time on, in radians."""
    own = [m for m in steps if isinstance(m, Movement) and m.robot == "r1" and m.start >= since]
    turns = np.cumsum([m.omega * (m.end - m.start) if isinstance(m, Odometry) else m.dtheta for m in own])
    true = np.interp([own[0].start, *(m.end for m in own)], TIMES, motion("r1")[2][:, 2])
    return float(np.abs(turns - (true[1:] - true[0])).max())


@pytest.mark.parametrize(
    ("gyro", "words", "since"),
    [
        (np.negative, "is upside down; it is multiplied by -1", 0),
        (np.degrees, "reports deg/s", 0),
        (lambda rates: -rates / 8, "upside down and reports 0.125 times", 0),
        (lambda rates: 2 * rates, "multiplied by 0.5", 0),
        (lambda rates: 0.7 * rates, "turns 0.7 times as far as the odometry; it is not used", 0),
        (lambda rates: 0 * rates, "reports no rotation", 0),
        (lambda _: NOISE, "does not follow the odometry", 0),
        (lambda rates: np.clip(rates, -0.7, 0.7), "saturates at 0.7", 2),
        (after(20, lambda rates: np.full_like(rates, rates[200])), "freezes at", 20),
        (after(20, lambda rates: 0 * rates), "freezes at 0 ", 20),
        (after(20, lambda _: NOISE), "does not follow the odometry", 20),
        (after(20, lambda rates: 4 * rates), "multiplied by 0.25", 20),
    ],
)
def test_a_faulty_gyro_is_named_and_does_no_harm(gyro: Change, words: str, since: float) -> None:
    log = checked(measurements(gyro))
    (fault,) = log.faults
    assert words in fault.what
    assert (fault.robot, fault.sensor, fault.since) == ("r1", "gyro", pytest.approx(since, abs=1.0))
    # A stuck gyro cannot be corrected. The wheels replace it, and their errors enter the 20 rad that the robot turns.
    allowed = 0.4 if words.startswith(("saturates", "freezes")) else 0.25
    assert heading_error(TeamGyroFusion().fuse(log.measurements)) < allowed


def test_the_noise_of_wheels_on_a_long_straight_is_not_taken_for_turns_that_the_gyro_misses() -> None:
    check, rng = GyroCheck(), np.random.default_rng(0)
    for k, (wheels, gyro) in enumerate(rng.normal(0.0, (0.02, 0.002), (2000, 2)).tolist()):
        check = check.after(Window(k / 2, (k + 1) / 2, 0.6, wheels, gyro, gyro), "r1", Context())
        assert check.scale == 1.0, k


@pytest.mark.parametrize("veer_rad_m", [-0.02, 0.01])
def test_wheels_that_veer_on_a_fast_straight_do_not_discredit_the_gyro(veer_rad_m: float) -> None:
    check, rng = GyroCheck(), np.random.default_rng(0)
    for k, (noise, gyro) in enumerate(rng.normal(0.0, (0.003, 0.001), (200, 2)).tolist()):
        check = check.after(Window(k / 2, (k + 1) / 2, 2.5, 2.5 * veer_rad_m + noise, gyro, gyro), "r1", Context())
        assert check.scale == 1.0, k


@pytest.mark.parametrize(
    ("wheels", "words"),
    [
        (np.copy, []),
        (lambda rates: 1.8 * rates, []),
        (lambda rates: rates + 1.5 * (np.abs(TIMES - 15) < 2), []),
        (lambda rates: 0 * rates, []),
        (np.negative, ["the odometry turns in the opposite direction to the gyro; the ranges fit the gyro"]),
        (lambda rates: rates / 2, ["the odometry turns only 0.5 times"]),
    ],
    ids=["sound", "skid_steering", "slip", "no_turn_rate", "swapped_encoders", "track_width"],
)
def test_a_good_gyro_is_kept_beside_faulty_wheels(wheels: Change, words: list[str]) -> None:
    found = measurements(wheels=wheels)
    log = checked(found)
    assert log.measurements == found
    assert all(text in fault.what for text, fault in zip(words, log.faults, strict=True))


def checked_as_skid_steering(found: tuple[Measurement, ...]) -> Log:
    configuration = Configuration(odometry={"r1": "skid_steer"})
    return with_checked_sensors(Log(Path("made"), ROBOTS, found), configuration)[0]


@pytest.mark.parametrize("true_per_reported", [0.45, 0.6, 0.85, 1.0, 1.1, 1.2, 1.3])
def test_skid_steering_keeps_a_good_gyro_whether_or_not_its_driver_corrects_the_skid(true_per_reported: float) -> None:
    found = measurements(wheels=lambda rates: rates / true_per_reported)
    log = checked_as_skid_steering(found)
    assert log.faults == ()
    assert log.measurements == found


@pytest.mark.parametrize("true_per_reported", [0.6, 1.0])
@pytest.mark.parametrize(
    ("gyro", "words"),
    [(np.negative, "is upside down"), (np.degrees, "reports deg/s"), (lambda rates: 4 * rates, "multiplied by 0.25")],
)
def test_skid_steering_does_not_hide_a_faulty_gyro(true_per_reported: float, gyro: Change, words: str) -> None:
    (fault,) = checked_as_skid_steering(measurements(gyro, wheels=lambda rates: rates / true_per_reported)).faults
    assert words in fault.what


@pytest.mark.parametrize("has_ranges", [True, False])
@pytest.mark.parametrize("seconds", [8.0, 30.0])
def test_a_good_gyro_is_kept_while_the_wheels_of_a_stalled_robot_turn(seconds: float, has_ranges: bool) -> None:
    scenario = dgorl.Scenario(robots=3, area=14.0, steps=100, sensors=("range",), gyro=True, parked=1.0)
    log = dgorl.simulate(replace(scenario, odometry_type="differential", stall=f"r2@12:{seconds}"))
    found = tuple(m for m in log.measurements if has_ranges or not isinstance(m, dgorl.Range))
    assert checked(found).measurements == found
    # Without ranges, nothing tells a long stall from a dead gyro, so the disagreement is reported.
    is_unsettled = seconds > CHECK.patience_s and not has_ranges
    assert ["have disagreed about a turn" in fault.what for fault in checked(found).faults] == [True] * is_unsettled


def test_a_collision_in_the_first_turn_is_not_taken_for_another_full_scale() -> None:
    check = GyroCheck()
    for k, (wheels, gyro) in enumerate([(0.0, 0.0)] * 5 + [(0.03, 0.02), (-0.03, 0.4), (-0.25, 0.51)]):
        check = check.after(Window(k / 2, (k + 1) / 2, 0.2, wheels, gyro, gyro), "r1", Context(), is_noisy=True)
    assert check.scale == 1.0


def test_wheels_that_freeze_in_a_turn_and_catch_up_agree_with_the_gyro() -> None:
    fusion, missed = GyroFusion(), 0.0
    for k in range(100):
        is_frozen, rate = k % 25 in range(12, 21), 1.0
        missed += 0.1 * rate
        fusion.add(YawRate("r1", k / 10, rate + NOISE[k]))
        step = (0.0, 0.0, 0.0) if is_frozen else (0.5 * missed, 0.0, missed)
        fusion.fuse(dgorl.Displacement("r1", k / 10, (k + 1) / 10, *step))
        missed *= is_frozen
        assert (fusion.state.check.scale, fusion.state.check.disputed) == (1.0, None), k
    assert fusion.state.check.settled == 1.0


@pytest.mark.parametrize("seed", range(5))
def test_a_good_gyro_is_kept_in_a_car_that_is_driven_hard(seed: int) -> None:
    """The steering is a command. The car follows it late, and turns only as far as 3 m/s² of grip allow."""
    check, rng, turn = GyroCheck(), np.random.default_rng(seed), 0.0
    for k in range(120):
        speed = rng.uniform(0.5, 4.0)
        wheels = 0.7 * speed * rng.choice([-1.0, -0.2, 0.2, 1.0])
        turn = 0.4 * turn + 0.6 * float(np.clip(0.8 * wheels, -1.5 / speed, 1.5 / speed))
        check = check.after(Window(k / 2, (k + 1) / 2, speed / 2, wheels, turn, turn), "r1", Context())
        assert check.scale == 1.0, k


def test_without_ranges_a_wrong_sign_is_blamed_on_neither_sensor() -> None:
    (fault,) = checked(measurements(np.negative, ranges=False)).faults
    assert "do not show which is right" in fault.what


def test_a_large_bias_is_measured_at_a_long_standstill() -> None:
    fusion = GyroFusion()
    fusion.add(YawRate("r1", -0.1, 0.2))
    fusion.fuse(Odometry("r1", -0.1, 0.0, 0.5, 0.0))  # A bias at the very first sample at rest would not wait.
    for k in range(40):
        fusion.add(YawRate("r1", k / 10, 0.2 + NOISE[k]))
        fusion.fuse(Odometry("r1", k / 10, (k + 1) / 10, 0.0, 0.0))
    assert fusion.state.bias == pytest.approx(0.2, abs=1e-3)
    assert 2.0 < fusion.state.rested_at < 2.5


def test_the_store_finds_the_same_in_any_order_of_arrival() -> None:
    found, rng = measurements(np.negative), random.Random(1)
    arrivals = [(known_at(m) + rng.uniform(0, 6), m) for m in found]
    in_order, late = Localizer("r1").team, Localizer("r1")
    for m in found:
        in_order.add(m)
    in_order.receive(48.0)
    for now in range(3, 49, 3):
        for m in (m for arrival, m in arrivals if now - 3 < arrival <= now):
            late.add(m)
        late.team.receive(float(now))
    steps = late.team.history.trajectories["r1"].measurements()
    assert steps == in_order.history.trajectories["r1"].measurements()
    assert heading_error(steps, since=25.0) < 0.1
    assert len(late.team.history.trajectories["r1"].segments) == 2  # The mirrored path is not continued.
    assert ["upside down" in fault.what for fault in late.sensor_faults()] == [True]


@pytest.mark.long
@pytest.mark.parametrize("gyro", [np.negative, lambda rates: rates / 2])
def test_the_path_before_a_late_correction_misleads_nobody(gyro: Change) -> None:
    localizer = Localizer("r1")
    for m in measurements(gyro):
        localizer.add(m)
    estimate = localizer.update(TIMES[-1])
    for name in ROBOTS[1:]:
        true = se2.between(motion("r1")[2][-1], motion(name)[2][-1])
        assert estimate[name].pose[:2] == pytest.approx(true[:2], abs=0.4)


@pytest.mark.slow
def test_an_agent_corrects_its_gyro_reports_it_and_remembers_it(tmp_path: Path) -> None:
    log = Log(Path("made"), ROBOTS, measurements(np.negative))
    team = VirtualTeam(log, Configuration(period=2.0), tmp_path, Faults())
    *_, report = (report for report in team.run(26.0) if report.robot == "r1")
    team.close()
    (fault,) = read_report(report.line()).faults
    assert "upside down" in fault.what
    assert messages.status(report, {})["status"][-1]["message"] == fault.what
    journal = dgorl.open(tmp_path / "r1.journal")
    assert journal.faults[-1] == fault
    assert heading_error(journal.measurements, since=20.0) < 0.1
    assert len({m.epoch for m in journal.measurements if isinstance(m, Movement) and m.robot == "r1"}) == 2
    restarted = VirtualTeam(log, Configuration(), tmp_path, Faults())
    memory = restarted.agents["r1"].journal.sensors.gyro
    restarted.close()
    assert replace(memory, bias=0.0, settled=None) == GyroMemory(scale=-1.0, is_witnessed=True)
    fusion = GyroFusion(memory=memory)
    fusion.add(YawRate("r1", 0.0, -0.504))
    assert fusion.fuse(Odometry("r1", 0.0, 0.1, 0.5, 0.4)).omega == pytest.approx(0.5, abs=1e-3)


def test_run_and_doctor_show_the_same_finding(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    early = tuple(m for m in measurements(np.degrees) if known_at(m) <= 6.0)
    write_folder(Log(Path("made"), ROBOTS, early), tmp_path / "log")
    (fault,) = dgorl.open(tmp_path / "log").faults
    assert main(["run", str(tmp_path / "log"), "--no-report", "-o", str(tmp_path / "out")]) == 0
    assert fault.what in " ".join(capsys.readouterr().out.split())
    assert json.loads((tmp_path / "out/summary.json").read_text())["faults"][0]["what"] == fault.what
    main(["doctor", str(tmp_path / "log"), "--json"])
    assert vars(fault.as_finding()) in json.loads(capsys.readouterr().out)["findings"]
