"""The doctor reports wrong units and clock steps, and reports nothing for a clean log."""

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import pytest

from dgorl.cli.main import main
from dgorl.findings import Level
from dgorl.logs import formats
from dgorl.logs.log import Log, in_order
from dgorl.logs.writer import write_folder
from dgorl.measurements import Bearing, Displacement, Measurement, Odometry, Range, Rssi, known_at
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.diagnostics.log import check_log
from tests.support.recordings import recording

TEAM = Scenario(robots=3, area=12.0, sensors=("range",), steps=180, odometry_noise=0.1, seed=3)


@pytest.fixture(scope="module")
def team() -> Log:
    return simulate(TEAM)


def changed(log: Log, change: object) -> Log:
    results: Iterable[Measurement | None] = (change(m) for m in log.measurements)  # type: ignore[operator]
    return replace(log, measurements=in_order(m for m in results if m is not None))


def complaints(log: Log) -> list[tuple[Level, str, str]]:
    """Return the findings other than confirmations."""
    return [(f.level, f.what, f.advice) for f in check_log(log) if f.level != Level.OK]


@pytest.mark.long
def test_a_clean_log_is_plausible(team: Log) -> None:
    """Its initial poses have random errors, so they are left out."""
    assert [level for level, _, _ in complaints(replace(team, starts={}))] == [Level.NOTE]


def assert_reported(log: Log, what: str, advice: str, expected_level: Level) -> None:
    lines = complaints(log)
    assert any(w.startswith(what) and a.startswith(advice) for _, w, a in lines), lines
    assert {level for level, _, _ in lines} - {Level.NOTE} == {expected_level}, lines


@pytest.mark.usefixtures("without_replays")
@pytest.mark.parametrize(
    ("change", "what", "advice", "expected_level"),
    [
        (
            lambda m: replace(m, sigma=60.0) if isinstance(m, Range) else m,
            "range: the median σ is 60 m",
            "give a standard deviation",
            Level.PROBLEM,
        ),
        (
            lambda m: replace(m, sigma=2e-5) if isinstance(m, Range) else m,
            "range: the median σ is 2e-05 m",
            "give a standard deviation",
            Level.WARNING,
        ),
        (
            lambda m: replace(m, dtheta=m.dtheta * 57.3) if isinstance(m, Displacement) else m,
            "r1: turns at ",
            "if that is real, set `motion: {maximum_turn_rate: ",
            Level.PROBLEM,
        ),
        (
            lambda m: Bearing(m.robot, m.peer, m.stamp, 10.0 * m.range) if isinstance(m, Range) else m,
            "bearing: the largest is",
            "record bearings and their σ in radians",
            Level.PROBLEM,
        ),
        (
            lambda m: Rssi(m.robot, m.peer, m.stamp, 61.5) if isinstance(m, Range) else m,
            "rssi: the median is 61.5 dBm",
            "record RSSI with its sign",
            Level.PROBLEM,
        ),
        (
            lambda m: Rssi(m.robot, m.peer, m.stamp, -5430.0) if isinstance(m, Range) else m,
            "rssi: the median is -5430 dBm",
            "record RSSI in dBm",
            Level.PROBLEM,
        ),
        (
            lambda m: (
                replace(m, dx=-8.8, dy=0.0) if isinstance(m, Displacement) and (m.robot, m.start) == ("r2", 20.0) else m
            ),
            "r2: the odometry has an impossible step of 8.8 m and ",
            "the step is far above",
            Level.WARNING,
        ),
    ],
)
def test_implausible_values_are_reported(team: Log, change, what: str, advice: str, expected_level: Level) -> None:
    assert_reported(changed(team, change), what, advice, expected_level)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "what", "advice", "expected_level"),
    [
        (
            lambda m: replace(m, range=m.range * 1000) if isinstance(m, Range) else m,
            "the odometry fits ranges in mm, not in meters",
            "record ranges in meters; to correct it in team.yaml, set `ranging: {scale: 0.001}`",
            Level.PROBLEM,
        ),
        (
            lambda m: replace(m, range=m.range * 100) if isinstance(m, Range) else m,
            "the odometry fits ranges in cm, not in meters",
            "record ranges in meters; to correct it in team.yaml, set `ranging: {scale: 0.01}`",
            Level.PROBLEM,
        ),
        (
            lambda m: replace(m, dx=m.dx * 1000) if isinstance(m, Displacement) else m,
            "the ranges fit odometry in mm, not in m/s",
            "record speeds in m/s; to correct it in team.yaml, set `motion: {linear_scale: 0.001}`",
            Level.PROBLEM,
        ),
        (
            lambda m: replace(m, dx=m.dx * 100) if isinstance(m, Displacement) else m,
            "the ranges fit odometry in cm, not in m/s",
            "record speeds in m/s; to correct it in team.yaml, set `motion: {linear_scale: 0.01}`",
            Level.PROBLEM,
        ),
        (
            lambda m: Odometry(m.robot, m.start, m.end, m.dx * 30, 0.1) if isinstance(m, Displacement) else m,
            "r1: drives at ",
            "if that is real, set `motion: {maximum_speed: ",
            Level.PROBLEM,
        ),
        (
            lambda m: replace(m, dx=m.dx * 6) if isinstance(m, Displacement) else m,
            "the odometry of all robots reports ",  # The ranges show that this speed is not real.
            "check the wheel radius",
            Level.PROBLEM,
        ),
    ],
)
def test_wrong_units_are_found_by_a_search(team: Log, change, what: str, advice: str, expected_level: Level) -> None:
    assert_reported(changed(team, change), what, advice, expected_level)


def test_a_log_that_is_too_short_to_judge_gets_a_hint_at_the_unit_but_no_settings(team: Log) -> None:
    short = replace(team, measurements=tuple(m for m in team.measurements if known_at(m) <= 10.0))
    findings = check_log(changed(short, lambda m: replace(m, range=100 * m.range) if isinstance(m, Range) else m))
    assert any(finding.advice.startswith("check their unit and `ranging.scale`") for finding in findings)
    assert not any(finding.settings for finding in findings)


def test_information_matrices_given_as_covariances_are_reported(team: Log) -> None:
    def stated(m: Measurement) -> Measurement:
        inverse = (400.0, 0.0, 0.0, 400.0, 0.0, 900.0)
        return replace(m, covariance=inverse) if isinstance(m, Displacement) else m

    lines = complaints(changed(team, stated))
    assert all("information matrices" in advice for _, _, advice in lines)
    assert len(lines) == 3


def with_clock_step(m: Measurement, robot: str, since: float, step_s: float, includes_ranges: bool) -> Measurement:
    """Apply a clock step to a robot's odometry, or to all its measurements."""
    if isinstance(m, Displacement) and m.robot == robot and m.start >= since - 1e-9:
        return replace(m, start=m.start + step_s, end=m.end + step_s)
    if includes_ranges and isinstance(m, Range) and m.robot == robot and m.stamp > since:
        return replace(m, stamp=m.stamp + step_s)
    return m


@pytest.mark.slow
@pytest.mark.parametrize("includes_ranges", [False, True])
@pytest.mark.parametrize(("robot", "since", "step_s"), [("r1", 30.0, 3.0), ("r3", 42.0, 8.0)])
def test_a_clock_step_is_reported(team: Log, robot: str, since: float, step_s: float, includes_ranges: bool) -> None:
    stepped = changed(team, lambda m: with_clock_step(m, robot, since, step_s, includes_ranges))
    problems = [what for level, what, _ in complaints(stepped) if level == Level.PROBLEM]
    expected = (
        f"odometry of {robot} and the ranges that involve {robot} disagree in time "
        f"by {step_s:.1f} s from t = {since:g} s"
    )
    assert [what.partition(":")[0] for what in problems] == [expected]


@pytest.mark.slow
@pytest.mark.parametrize(("robot", "since", "length"), [("r1", 30.0, 3.0), ("r3", 42.0, 8.0), ("r2", 25.0, 1.6)])
def test_a_gap_is_not_a_clock_step(team: Log, robot: str, since: float, length: float) -> None:
    """The ranges after such a gap fit the odometry as recorded."""

    def lost(m: Measurement) -> Measurement | None:
        is_missing = isinstance(m, Displacement) and m.robot == robot and since <= m.start + 1e-9 < since + length
        return None if is_missing else m

    assert [what for level, what, _ in complaints(changed(team, lost)) if level == Level.PROBLEM] == []


@pytest.mark.long
@pytest.mark.parametrize(
    "name",
    [
        pytest.param("tiers/tiers.pyfg", marks=pytest.mark.slow),
        pytest.param("murp16", marks=pytest.mark.slow),
        pytest.param("mrclam9", marks=pytest.mark.slow),
        pytest.param("mrclam5a.pyfg", marks=pytest.mark.slow),
        "tiers/two_robots",
    ],
)
def test_recordings_are_plausible(name: str) -> None:
    for level, what, _ in complaints(formats.read(Path(recording(name)))):
        assert level in (Level.NOTE, Level.WARNING)
        if "times in a second" in what:  # A fast radio is not implausible.
            continue
        assert not any(word in what for word in ("impossible", "turns", "drives", "range:", "per row")), what


@pytest.mark.parametrize(
    ("measured", "words"),
    [
        ([Bearing("r1", "r2", k / 2, 40.0 + k) for k in range(1, 8)], "in radians, not in degrees"),
        ([Rssi("r1", "r2", k / 2, 60.0 + k) for k in range(1, 8)], "Record RSSI with its sign"),
        ([Range("r1", "r2", k / 2, 4000.0 + 500 * k) for k in range(1, 8)], "Check their unit"),
    ],
)
def test_a_run_names_values_in_a_wrong_unit(measured, words, tmp_path, capsys) -> None:
    steps = [Odometry(robot, k / 2, (k + 1) / 2, 0.3, 0.1) for robot in ("r1", "r2") for k in range(8)]
    write_folder(Log(Path("made"), ("r1", "r2"), in_order([*steps, *measured])), tmp_path / "log")
    assert main(["run", str(tmp_path / "log"), "--no-report", "--out", str(tmp_path / "out")]) == 0
    assert words in " ".join(capsys.readouterr().out.split())
