"""The doctor finds installation mistakes by trying their repairs, and its settings make the data fit."""

import json
import re
from dataclasses import replace
from pathlib import Path
from typing import Any, Literal

import numpy as np
import pytest

from dgorl import Configuration, Displacement, Odometry, Range, Scenario, YawRate, simulate
from dgorl.cli.main import main
from dgorl.configuration import Correction, merge
from dgorl.findings import Level
from dgorl.logs.checks import with_checked_sensors
from dgorl.logs.log import Live, LiveStep, Log, Part, in_order
from dgorl.logs.writer import write_folder
from dgorl.measurements import ClockReading, Start, known_at
from dgorl.sensing.corrections import Corrector
from dgorl.sensing.trajectory import dead_reckon
from dgorl.tools.diagnostics.incidents import check_incidents
from dgorl.tools.diagnostics.log import check_log, check_log_quickly
from dgorl.tools.diagnostics.repairs import clues, proof, search
from dgorl.tools.diagnostics.repairs.advice import try_repairs
from dgorl.tools.diagnostics.repairs.candidates import Repair, When, list_repairs
from dgorl.tools.diagnostics.repairs.excerpts import choose_windows
from dgorl.tools.diagnostics.repairs.geometry import find_wrong_starts
from dgorl.tools.diagnostics.repairs.judge import Fit, Grade, fit_window, overall_grade
from dgorl.tools.diagnostics.repairs.streams import Change, Streams, settings_for
from dgorl.tools.diagnostics.repairs.team_clock import on_one_clock
from tests.support.sweeps import slow
from tests.support.wired_team import (
    Mistake,
    change,
    late_gyro,
    late_odometry,
    mirrored_strafe,
    scaled_speed,
    swapped_radios,
    wired_team,
    with_mistakes,
)

TEAM = wired_team()
WHEELS = with_mistakes(TEAM, lambda m: None if isinstance(m, YawRate) else m)


def noise(m: Range) -> float:
    """Return a standard normal number that depends only on the measurement."""
    return float(np.random.default_rng(int(1e9 * m.range)).normal())


def rear_shadow(m: Range) -> float:
    a, b = (TEAM.truth[name][round(10 * m.stamp)] for name in (m.robot, m.peer))
    behind = (np.angle(complex(*(p - q)[1:3]) / np.exp(1j * p[3])) for p, q in ((a, b), (b, a)))
    return m.range + sum(0.9 * float(np.exp(-((angle / 0.6) ** 2))) for angle in behind)


def clockwise(robot: str) -> list[Mistake]:
    wheels = change(Displacement, robot, dy=lambda m: -m.dy, dtheta=lambda m: -m.dtheta)
    return [wheels, change(YawRate, robot, yaw_rate=lambda m: -m.yaw_rate)]


def assert_names(text: str, expected: str) -> None:
    """Compare a text with a pattern, in which ``<1.5>`` stands for a number within 15 % of that one."""
    sizes = [float(size) for size in re.findall(r"<(.*?)>", expected)]
    match = re.search(re.sub(r"<.*?>", r"([\\d.]+)", expected), text)
    assert match, text
    assert [float(size) for size in match.groups()] == pytest.approx(sizes, rel=0.15), text


@pytest.mark.long
@pytest.mark.parametrize(
    ("mistakes", "expected"),
    [
        ([swapped_radios("r1", "r3")], "radios of r1 and r3 are swapped"),
        *slow(
            ([late_odometry("r3", -1.5), late_gyro("r3", -1.5)], "odometry and gyro of r3 are <1.5> s too early"),
            ([late_odometry("r2", 13.0), late_gyro("r2", 13.0)], "odometry and gyro of r2 are <13.0> s too late"),
            ([late_gyro("r1", -3.5)], "the gyro of r1 are <3.5> s too early"),
            ([late_gyro("r1", 0.8)], "the gyro of r1 are <0.8> s too late"),
            (
                [change(YawRate, "r2", yaw_rate=lambda m: m.yaw_rate + 0.03 * (m.stamp > 20))],
                "r2 jumps by <0.03> rad/s",
            ),
            ([change(Range, None, range=lambda m: m.range + 2.0)], "all ranges are <2.0> m too long"),
            ([change(Range, None, stamp=lambda m: float(int(m.stamp)))], "rounded to whole seconds"),
            ([change(Range, None, range=lambda m: abs(m.range + 0.7 * noise(m)))], "they scatter by <0.7> m"),
            (clockwise("r2"), "r2 turns in the opposite direction"),
            ([scaled_speed("r1", 0.6)], "odometry of r1 reports <0.6> times the speed"),
            ([late_odometry("r2", 1.0)], "the odometry of r2 are <1.0> s too late"),
            ([change(Range, "r2", stamp=lambda m: m.stamp + 2.0)], "that r2 measures are <2.0> s too late"),
            ([change(Range, None, stamp=lambda m: 1.06 * m.stamp)], "delay grows by <3.4> s per minute"),
            ([change(Range, None, range=lambda m: m.range + 1.5 * (m.peer == "r3"))], "of r3 are <1.5> m too long"),
        ),
    ],
)
def test_a_mistake_is_named_and_its_settings_make_the_ranges_fit(mistakes: list[Mistake], expected: str) -> None:
    log = with_mistakes(TEAM, *mistakes)
    (finding,) = try_repairs(log, Configuration()).mistakes
    assert_names(finding.what, expected)
    again = try_repairs(log, merge(Configuration(), finding.settings, "doctor"))
    assert [(f.level, f.what) for f in (*again.mistakes, *again.remarks)] == [(Level.OK, "the ranges fit the odometry")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("log", "mistake", "expected"),
    [
        (wired_team(strafe=0.35), mirrored_strafe("r3"), "the sideways speed of r3 has the wrong sign"),
        (TEAM, change(Range, None, range=rear_shadow), "every robot has a shadow at its rear"),
        (
            wired_team(4),
            lambda m: replace(m, peer="r2") if isinstance(m, Range) and m.peer == "r4" != m.robot != "r2" else m,
            "the radios of r2 and r4 share an address",
        ),
    ],
)
def test_other_mistakes_are_named(log: Log, mistake: Mistake, expected: str) -> None:
    (finding,) = try_repairs(with_mistakes(log, mistake), Configuration()).mistakes
    assert expected in finding.what


@pytest.mark.slow
@pytest.mark.parametrize("pair", [("r1", "r3"), ("r2", "r3")])
def test_one_long_link_is_not_blamed_on_the_third_robot(pair: tuple[str, str]) -> None:
    """Lengthening that robot's ranges would make all links equally wrong, which longer distances nearly explain."""
    longer = change(Range, None, range=lambda m: m.range + 1.5 * ((m.robot, m.peer) == pair))
    report = try_repairs(with_mistakes(TEAM, longer), Configuration())
    (finding,) = report.mistakes
    assert_names(finding.what, f"between {' and '.join(pair)} are <1.5> m too long")
    assert not report.settings


@pytest.mark.slow
def test_two_mistakes_in_a_team_of_five_are_both_named() -> None:
    log = with_mistakes(wired_team(5), swapped_radios("r2", "r4"), scaled_speed("r5", 1.6))
    swap, speed = try_repairs(log, Configuration()).mistakes
    assert_names(f"{swap.what}; {speed.what}", "r2 and r4 are swapped; the odometry of r5 reports <1.6> times")


@pytest.mark.slow
def test_no_robot_is_blamed_if_the_ranges_fit_either_repair() -> None:
    (finding,) = try_repairs(with_mistakes(wired_team(2), *clockwise("r2")), Configuration()).mistakes
    assert sorted(re.findall(r"(r\d) turns in the opposite", finding.what)) == ["r1", "r2"]
    assert not finding.settings


@pytest.mark.slow
def test_data_that_no_repair_explains_are_reported() -> None:
    wandering = change(Range, None, range=lambda m: m.range + 0.8 * np.sin(1.7 * m.stamp))
    report = try_repairs(with_mistakes(wired_team(2, 30.0), wandering), Configuration())
    assert not report.mistakes
    (finding,) = report.remarks
    assert finding.level in (Level.WARNING, Level.PROBLEM)
    assert "do not fit the odometry, and no repair explains that" in finding.what


@pytest.mark.slow
def test_the_peers_of_a_robot_that_does_not_fit_are_not_blamed() -> None:
    wandering = change(Range, None, range=lambda m: m.range + (m.peer == "r4") * (1.5 * np.sin(1.7 * m.stamp)))
    (finding,) = try_repairs(with_mistakes(wired_team(4, 30.0), wandering), Configuration()).remarks
    assert "do not fit" in finding.what
    assert not re.search("r[123]", finding.what)  # On some paths, the misfit cannot be traced to r4 either.


@pytest.mark.slow
def test_a_gyro_that_is_rejected_for_its_delay_is_repaired() -> None:
    late = with_mistakes(TEAM, late_gyro("r1", 7.0))
    log, _ = with_checked_sensors(late, Configuration())
    assert log.faults
    (finding,) = try_repairs(log, Configuration()).mistakes
    assert_names(finding.what, "the gyro of r1 are <7.0> s too late")
    assert not with_checked_sensors(late, merge(Configuration(), finding.settings, "doctor"))[0].faults


@pytest.mark.slow
def test_a_gyro_that_is_rejected_as_noise_stays_out_of_the_fit() -> None:
    random = np.random.default_rng(0)
    broken = with_mistakes(TEAM, change(YawRate, "r1", yaw_rate=lambda _: float(random.normal(0.0, 0.05))))
    log, _ = with_checked_sensors(broken, Configuration())
    assert log.rejected_gyro
    report = try_repairs(log, Configuration())
    assert [finding.level for finding in (*report.mistakes, *report.remarks)] == [Level.OK]


def test_frozen_ranges_are_not_corrected_by_a_scale() -> None:
    log = with_mistakes(wired_team(seconds=20.0), change(Range, None, range=lambda _: 5.0))
    (finding,) = try_repairs(log, Configuration()).mistakes
    assert finding.what.endswith("are frozen at one value while the robots move")
    assert not finding.settings


@pytest.mark.slow
def test_blocked_links_are_no_mistake_and_start_no_search(monkeypatch: pytest.MonkeyPatch) -> None:
    tried, attempt = list[Repair](), search.Search._try
    monkeypatch.setattr(search.Search, "_try", lambda self, due, top: tried.extend(due) or attempt(self, due, top))
    blocked = change(Range, None, range=lambda m: m.range + 1.2 * ((m.stamp + 7 * int(m.peer[1])) % 20 < 2.5))
    log = with_mistakes(TEAM, blocked)
    report = try_repairs(log, Configuration())
    findings = (
        *report.mistakes,
        *report.remarks,
        *check_incidents(log, Configuration(), with_obstacles=report.is_sound),
    )
    # An eighth of the ranges is blocked, which the doctor must report as a note.
    assert [finding.level for finding in findings] == [Level.OK, Level.NOTE]
    assert_names(findings[-1].what, "<12.5> % of the ranges between located robots look blocked")
    assert {repair.when for repair in tried} == {When.ALWAYS}


def test_obstacles_in_one_window_are_no_misfit_but_lasting_ones_are() -> None:
    def fits(*shares: dict[str, float]) -> list[Fit]:
        return [Fit(0.0, 900, noise_grade=Grade.GOOD, clear_shares=each) for each in shares]

    assert overall_grade(fits({"r1": 0.9, "r2": 0.27}, {"r1": 0.9, "r2": 0.86})) is Grade.STRAINED
    assert overall_grade(fits({"r1": 0.9, "r2": 0.27}, {"r1": 0.9, "r2": 0.27})) is Grade.DOUBTFUL
    assert overall_grade(fits({"r1": 0.9, "r2": 0.27}, {"r1": 0.9, "r3": 0.86})) is Grade.DOUBTFUL


@pytest.mark.slow
def test_a_sign_that_fits_competes_with_all_other_repairs_of_its_robot(monkeypatch: pytest.MonkeyPatch) -> None:
    streams = Streams(with_mistakes(wired_team(seconds=30.0), *clockwise("r2")).measurements, Configuration())
    repairs = list(list_repairs(streams, 30.0, {}))
    tried, attempt = list[Repair](), search.Search._try
    monkeypatch.setattr(search.Search, "_try", lambda self, due, top: tried.extend(due) or attempt(self, due, top))
    trials = search.Search(choose_windows(streams), repairs)._try_round()
    assert [(t.repair.kind, t.repair.robots) for t in trials if search._is_good(t)] == [("sign", ("r2",))]
    assert {r.change for r in repairs if r.robots in ((), ("r2",))} <= {r.change for r in tried}


def test_a_repair_of_one_robot_reuses_the_fused_odometry_of_the_others() -> None:
    (window,) = choose_windows(Streams(wired_team(seconds=20.0).measurements, Configuration()))
    plain, shifted = (window.cut(Change(rules)) for rules in ((), (Correction(("gyro",), "r2", time_offset=1.0),)))
    assert {m.robot for m in shifted.others if id(m) not in set(map(id, plain.others))} == {"r2"}


def test_the_odometry_of_a_parked_robot_gets_no_delay() -> None:
    parked = change(Displacement, "r1", dx=lambda _: 0.0, dy=lambda _: 0.0, dtheta=lambda _: 0.0)
    repairs = list_repairs(Streams(with_mistakes(WHEELS, parked).measurements, Configuration()), 60.0, {})
    assert {repair.robots for repair in repairs if repair.kind == "delay ('odometry',)"} == {("r2",), ("r3",)}


@pytest.mark.long
@pytest.mark.parametrize(
    ("grade", "second_gain", "is_decisive"),
    [(Grade.STRAINED, 0.0, False), (Grade.STRAINED, 0.1, True), (Grade.DOUBTFUL, 0.0, True)],
)
def test_a_repair_of_a_sound_log_must_gain_in_two_windows(grade: Grade, second_gain: float, is_decisive: bool) -> None:
    streams = Streams(wired_team(2, 120.0).measurements, Configuration())
    delay = next(repair for repair in list_repairs(streams, 120.0, {}) if repair.probe.startswith("a clock"))
    judge = search.Search(choose_windows(streams), ())
    judge.fits = [Fit(0.9, 450, noise_grade=grade), Fit(0.9, 450, noise_grade=Grade.GOOD)]
    fits = [Fit(0.9 + gain, 450, noise_grade=Grade.GOOD) for gain in (0.13, second_gain)]
    assert judge._is_decisive(search.Trial(delay, delay.describe(5.0), Change(), fits, (5.0,), 10.0)) == is_decisive


def reversed_encoder(m: Displacement) -> Displacement:
    """Return a step as wheels that are 0.3 m apart report it if one of them counts backward."""
    return replace(m, dx=0.15 * m.dtheta, dy=0.0, dtheta=m.dx / 0.15)


def backward_car(robot: str) -> Mistake:
    return change(Displacement, robot, dx=lambda m: -m.dx, dtheta=lambda m: -m.dtheta)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mistakes", "settings"),
    [
        (
            [backward_car("r2")],
            {"corrections": [{"sensors": ["odometry"], "robot": "r2", "invert": ["forward", "turn"]}]},
        ),
        (
            [scaled_speed("r2", 4.0), change(Displacement, "r2", dtheta=lambda m: 4 * m.dtheta)],
            {"devices": {"r2": pytest.approx({"linear_scale": 0.25, "angular_scale": 0.25}, rel=0.1)}},
        ),
        (
            [change(Range, None, range=lambda m: float(np.hypot(m.range, 4.0 * (m.peer == "r3"))))],
            {"antennas": {"r3": pytest.approx([0.0, 0.0, 4.0], rel=0.15)}},
        ),
    ],
    ids=["both signs", "both scales", "height"],
)
def test_one_cause_is_repaired_as_a_whole(mistakes: list[Mistake], settings: dict[str, Any]) -> None:
    (finding,) = try_repairs(
        with_mistakes(TEAM if "antennas" in settings else WHEELS, *mistakes), Configuration()
    ).mistakes
    assert finding.settings == settings


@pytest.mark.slow
def test_wild_ranges_get_no_scale() -> None:
    wild = change(Range, None, range=lambda m: 50 * abs(noise(m)) if int(1e6 * m.range) % 2 else m.range)
    findings = check_log(with_mistakes(wired_team(seconds=30.0), wild))
    assert not any(finding.settings or "not in meters" in finding.advice for finding in findings)
    assert any("radios that send at the same time" in finding.advice for finding in findings)


@pytest.mark.slow
def test_a_robot_that_no_repair_explains_is_blamed_alone() -> None:
    log = with_mistakes(WHEELS, lambda m: reversed_encoder(m) if isinstance(m, Displacement) and m.robot == "r2" else m)
    complaints = [f for f in check_log(log) if f.level in (Level.WARNING, Level.PROBLEM)]
    assert any(f.what.startswith("the ranges of r2 do not fit") for f in complaints)
    assert not any(f.settings or re.search("r1|r3|degrees", f.what + f.advice) for f in complaints)


@pytest.mark.slow
def test_a_repair_that_fails_the_replay_is_only_a_suspicion(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proof, "_replay", lambda _, change: proof.Outcome(0.2 if change.corrections else 0.9, 0.0))
    report = try_repairs(with_mistakes(wired_team(seconds=30.0), *clockwise("r2")), Configuration())
    assert not report.mistakes
    assert not report.settings
    assert report.remarks[0].what.startswith("it is possible that r2 turns in the opposite direction")


@pytest.mark.slow
def test_a_copied_gyro_is_left_out() -> None:
    rates = {m.stamp: m.yaw_rate for m in TEAM.measurements if isinstance(m, YawRate) and m.robot == "r2"}
    log = with_mistakes(TEAM, change(YawRate, "r3", yaw_rate=lambda m: rates[m.stamp]))
    (finding,) = try_repairs(with_checked_sensors(log, Configuration())[0], Configuration()).mistakes
    assert finding.what.startswith("r3 reads the gyro of r2")
    assert finding.settings == {"corrections": [{"sensors": ["gyro"], "ignore": ["r3"]}]}


def test_copied_odometry_is_named() -> None:
    log = wired_team(seconds=20.0)
    steps = {m.start: m for m in log.measurements if isinstance(m, Displacement) and m.robot == "r1"}
    copied = with_mistakes(
        log, lambda m: replace(steps[m.start], robot=m.robot) if isinstance(m, Displacement) and m.robot == "r3" else m
    )
    report = try_repairs(copied, Configuration())
    assert [(f.what, f.settings) for f in report.mistakes] == [("r1 and r3 report the same odometry", {})]


@pytest.mark.long
def test_a_poor_run_names_a_broken_sensor_without_any_search(tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.setattr(search.Search, "__init__", lambda *_: pytest.fail("The run has searched for repairs."))
    monkeypatch.setattr("dgorl.cli.session._is_poor", lambda *_: True)
    frozen = change(
        Displacement, "r2", dx=lambda m: 0.03 if m.start > 9.95 else m.dx, dy=lambda m: m.dy * (m.start < 9.95)
    )
    write_folder(with_mistakes(wired_team(seconds=30.0), frozen), tmp_path / "log")
    assert main(["run", str(tmp_path / "log"), "--no-report", "--json", "--out", str(tmp_path / "out")]) == 0
    printed = capsys.readouterr()
    (finding,) = json.loads(printed.out)["diagnosis"]
    assert finding["what"].startswith("the speed of r2 is frozen")
    assert finding["what"] in " ".join(printed.err.split())
    assert "contradicted the odometry" not in printed.err


@pytest.mark.long
def test_a_run_quickly_names_a_reversed_turn_rate(tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.setattr(search.Search, "run", lambda *_: pytest.fail("The run has tried all repairs."))
    monkeypatch.setattr(proof, "_replay", lambda *_: pytest.fail("The run has replayed the log again."))
    write_folder(replace(with_mistakes(TEAM, *clockwise("r2")), truth={}), tmp_path / "log")
    assert main(["run", str(tmp_path / "log"), "--no-report", "--json", "--out", str(tmp_path / "out")]) == 0
    (finding,) = json.loads(capsys.readouterr().out)["diagnosis"]
    assert finding["what"].startswith("r2 turns in the opposite direction")


@pytest.mark.long
@pytest.mark.parametrize(
    ("mistakes", "expected"),
    [
        ([], ""),
        ([swapped_radios("r1", "r3")], "the radios of r1 and r3 are swapped"),
        ([*clockwise("r1"), *clockwise("r2"), *clockwise("r3")], "r1, r2, r3 turn in the opposite direction.*"),
        ([late_odometry("r3", 4.0), late_gyro("r3", 4.0)], "(the timestamps .* of r3 are .* too late)?"),
    ],
)
def test_a_mistake_that_is_named_quickly_is_the_true_one(mistakes: list[Mistake], expected: str) -> None:
    log = with_mistakes(TEAM, *mistakes)
    report = check_log_quickly(log if "opposite" in expected else replace(log, truth={}), Configuration())
    assert re.fullmatch(expected, "\n".join(finding.what for finding in report.mistakes))


def test_a_turn_scale_of_the_team_leaves_out_robots_with_a_gyro() -> None:
    log = with_mistakes(TEAM, lambda m: None if isinstance(m, YawRate) and m.robot != "r1" else m)
    repairs = list_repairs(Streams(log.measurements, Configuration()), 60.0, {})
    (repair,) = (each for each in repairs if each.kind == "turns" and not each.robots)
    settings = settings_for(repair.change(np.log(0.4)), Configuration(), log.robots)
    assert settings == {"devices": {robot: {"angular_scale": 0.4} for robot in ("r2", "r3")}}


@pytest.mark.long
def test_a_frozen_speed_is_named() -> None:
    frozen = change(
        Displacement, "r2", dx=lambda m: 0.03 if m.start > 9.95 else m.dx, dy=lambda m: m.dy * (m.start < 9.95)
    )
    report = try_repairs(with_mistakes(wired_team(seconds=30.0), frozen), Configuration())
    assert [f.what for f in report.mistakes] == ["the speed of r2 is frozen at one value from t = 10.1 to 30.0 s"]


def test_commands_and_a_resting_drift_are_not_frozen() -> None:
    stamps, noisy = np.arange(400) / 10, np.random.default_rng(0).normal(0.5, 0.02, 200)
    assert clues.frozen_span(stamps, np.append(noisy, np.full(200, 0.5))) == (20.0, 39.9)
    assert clues.frozen_span(stamps, np.append(noisy, np.full(200, 0.001))) is None
    assert clues.frozen_span(stamps, np.append(np.linspace(0.0, 0.5, 200), np.full(200, 0.5))) is None


def test_a_turn_before_the_first_range_does_not_make_an_initial_pose_wrong() -> None:
    log = simulate(Scenario(robots=3, area=15.0, steps=120, sensors=("range",), odometry_type="differential", seed=2))
    streams = Streams(log.measurements, log.settings())
    wheels = streams.wheels["r1"]
    assert wheels.total(wheels.turn, np.array([0.0, 0.5])) == pytest.approx([0.0, wheels.turn[0]])
    assert find_wrong_starts(streams, Change(), log.starts) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("turned", "expected"), [((), ""), (("r2",), "pose of r2"), (TEAM.robots, "poses of r1, r2, r3")]
)
def test_wrong_initial_headings_are_named(turned: tuple[str, ...], expected: str) -> None:
    starts = {r: Start(0.0, tuple(rows[0, 1:] + [0.0, 0.0, 1.5 * (r in turned)])) for r, rows in TEAM.truth.items()}
    report = try_repairs(replace(TEAM, starts=starts), Configuration())
    warnings = [f.what for f in report.remarks if f.level is Level.WARNING]
    assert warnings == [f"the first minute of ranges contradicts the initial {expected}"] * bool(turned)


@pytest.mark.slow
def test_a_sign_that_only_ground_truth_shows_is_written() -> None:
    log = with_mistakes(WHEELS, *(mistake for robot in TEAM.robots for mistake in clockwise(robot)))
    (finding,) = (finding for finding in check_log(log) if finding.settings)
    assert finding.settings == {
        "corrections": [{"sensors": ["odometry"], "robot": r, "invert": ["turn"]} for r in TEAM.robots]
    }
    assert not any(finding.settings for finding in check_log(replace(log, truth={})))


@pytest.mark.long
def test_straight_motion_leaves_the_sign_of_the_turns_untested() -> None:
    steps = [Odometry(r, k / 2, k / 2 + 0.5, v, 0.0) for r, v in (("a", 0.3), ("b", 0.5)) for k in range(60)]
    ranges = [Range("a", "b", k / 2, float(np.hypot(0.1 * k, 3.0))) for k in range(60)]
    report = try_repairs(Log(Path("straight"), ("a", "b"), in_order([*steps, *ranges])), Configuration())
    assert "the motion of a, b could not reveal a wrong sign of the turn rate" in [f.what for f in report.untested]


@pytest.mark.slow
def test_a_name_without_odometry_is_left_out() -> None:
    silent = lambda m: None if m.robot == "r4" and not isinstance(m, Range) else m  # noqa: E731
    log = with_mistakes(wired_team(4, 40.0), silent, *clockwise("r2"))
    (finding,) = (finding for finding in check_log(log) if finding.settings)
    assert finding.what.startswith("r2 turns in the opposite direction")


def test_an_offset_cannot_win_by_making_the_ranges_zero() -> None:
    (window,) = choose_windows(Streams(wired_team(seconds=20.0).measurements, Configuration()))
    collapsed = Change(speed_scales=((None, 0.01),), range_offsets=((None, -20.0),))
    assert fit_window(window, collapsed, {}).density < fit_window(window, Change(), {}).density - 1.0


def worn_formation(route: Literal["convoy", "formation"], seed: int) -> Log:
    team = Scenario(robots=3, route=route, sensors=("range",), steps=300, seed=seed)
    return simulate(replace(team, odometry_type="omnidirectional", odometry_noise=2.0))


@pytest.mark.slow
def test_noisy_odometry_in_a_formation_is_no_mistake() -> None:
    assert not try_repairs(worn_formation("formation", 0), Configuration()).mistakes


@pytest.mark.slow
def test_a_wrong_speed_in_a_formation_is_named() -> None:
    wrong = merge(Configuration(), {"devices": {"r2": {"linear_scale": 1.6}}}, "test")
    (finding,) = try_repairs(worn_formation("convoy", 0), wrong).mistakes
    assert_names(finding.what, "the odometry of r2 reports <1.6> times the speed")


@pytest.mark.long
def test_a_robot_that_always_reverses_gets_a_note() -> None:
    report = try_repairs(with_mistakes(wired_team(seconds=20.0), scaled_speed("r2", -1.0)), Configuration())
    assert not report.mistakes
    assert [f.what for f in report.remarks if f.level is Level.NOTE] == ["r2 nearly always reports driving backward"]


def test_the_sample_of_a_long_log_is_bounded() -> None:
    windows = choose_windows(Streams(wired_team(2, 600.0).measurements, Configuration()))
    assert [len(window.ranges) for window in windows] == pytest.approx([120] * 4, abs=2)


def test_a_delay_that_hardly_drifts_is_reported_as_constant() -> None:
    repairs = list_repairs(Streams(TEAM.measurements, Configuration()), 60.0, {})
    drift = next(repair for repair in repairs if len(repair.steps) == 2 and not repair.robots)
    verdict = drift.describe(-1.5, -0.5)
    assert verdict is not None
    assert verdict.what == "the timestamps of the ranges are 1.50 s too late"
    assert "turn its filter off" in verdict.remedy
    assert verdict.change == Change((Correction(("range",), time_offset=-1.5),))
    assert drift.describe(-0.1, -0.2) is None


@pytest.mark.long
@pytest.mark.parametrize(
    "rule",
    [
        Correction(("odometry", "gyro"), "r2", 0.0, time_offset=0.4, time_drift=0.02),
        Correction(("odometry", "gyro"), "r1", invert=("lateral", "turn")),
        Correction(("gyro",), "r3", 8.0, yaw_rate_offset=0.05),
        Correction(("range",), swap=("r1", "r2"), time_offset=-0.3),
    ],
)
def test_a_repair_is_scored_on_the_data_that_its_settings_give(rule: Correction) -> None:
    log, repair = wired_team(seconds=20.0, strafe=0.3), Change((rule,))
    settings = merge(Configuration(), settings_for(repair, Configuration(), log.robots), "doctor")
    streams, corrected = (
        Streams(m, Configuration()) for m in (log.measurements, Corrector(settings).apply_all(log.measurements))
    )
    scored, used = choose_windows(streams)[0].cut(repair), choose_windows(corrected)[0].cut(Change())
    assert {(m.robot, m.peer) for m in scored.ranges} == {(m.robot, m.peer) for m in used.ranges}
    assert (scored.start, scored.end) == pytest.approx((used.start, used.end), abs=0.5)
    for robot in log.robots:
        a, b = (dead_reckon([m for m in x.others if m.robot == robot]) for x in (scored, used))
        times = np.linspace(5.0, 19.0, 8)
        np.testing.assert_allclose(a.positions_at(times), b.positions_at(times), atol=0.02)


def test_settings_build_on_those_that_are_given() -> None:
    given: dict[str, Any] = {"ranging": {"offset": 0.5}, "devices": {"r1": {"linear_scale": 2.0, "range_offset": 0.1}}}
    repair = Change(speed_scales=((None, 0.5),), range_offsets=((None, -2.0), ("r1", 1.0)))
    assert settings_for(repair, Configuration(**given), ("r1", "r2")) == {
        "ranging": {"offset": -1.5},
        "devices": {"r1": {"linear_scale": 1.0, "range_offset": 1.1}, "r2": {"linear_scale": 0.5}},
    }


def test_a_journal_with_estimated_clocks_is_brought_onto_one() -> None:
    """The clock of r2 is 100 s ahead, and a message takes 0.25 s. Nothing links the clock of r3."""
    parts = (
        Part((YawRate("r1", 5.0, 0.1),), ("r1", 7), (ClockReading("r1", 7, "r2", 8, 101.0, 1.25),)),
        Part((YawRate("r2", 105.0, 0.2),), ("r2", 8), (ClockReading("r2", 8, "r1", 7, 2.0, 102.25),)),
        Part((YawRate("r3", 50.0, 0.3),), ("r3", 9)),
    )
    log = replace(TEAM, live=Live("r1", (LiveStep(6.0, parts, ("r1", 7)),)))
    assert on_one_clock(log) == (YawRate("r1", 5.0, 0.1), YawRate("r2", 5.0, 0.2))


def test_an_internal_error_of_the_quick_checks_does_not_end_a_run(tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.delenv("DGORL_STRICT")
    monkeypatch.setattr("dgorl.cli.session.check_log_quickly", lambda *_: 1 / 0)
    write_folder(wired_team(seconds=3.0), tmp_path / "log")
    assert main(["run", str(tmp_path / "log"), "--no-report", "--json", "--out", str(tmp_path / "out")]) == 0
    assert json.loads(capsys.readouterr().out)["diagnosis"] == []


@pytest.mark.parametrize("length", [2.0, 5.0, 20.0])
@pytest.mark.parametrize("is_whole_team", [False, True])
def test_a_pause_of_the_whole_recording_is_no_clock_step(length: float, is_whole_team: bool) -> None:
    def is_cut(m: Any) -> bool:
        return 23.0 < known_at(m) < 23.0 + length and (is_whole_team or m.robot == "r2")

    streams = Streams([m for m in TEAM.measurements if not is_cut(m)], Configuration())
    repairs = list_repairs(streams, float(streams.stamps[-1]), {})
    suspects = {repair.robots for repair in repairs if repair.kind.startswith("step")}
    assert suspects == (set() if is_whole_team else {("r2",)})
