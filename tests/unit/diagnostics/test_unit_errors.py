"""The doctor names common unit and sign errors, and the settings that it suggests make the log usable."""

import re
from collections.abc import Callable
from dataclasses import replace
from math import degrees, pi
from typing import Any

import numpy as np
import pytest
import yaml

from dgorl.configuration import Configuration, merge
from dgorl.findings import Level
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Bearing, Displacement, Measurement, Odometry, Range
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.diagnostics.log import check_log
from dgorl.tools.evaluation.metrics import position_error
from dgorl.tools.evaluation.records import collect

Change = Callable[[Any], Measurement]


@pytest.fixture(scope="module")
def team() -> Log:
    """Three robots with ranges, bearings and twists."""
    scenario = Scenario(robots=3, area=12.0, sensors=("range", "bearing"), steps=160, odometry_noise=0.1, seed=3)
    return changed(
        simulate(scenario),
        Displacement,
        lambda m: Odometry(m.robot, m.start, m.end, m.dx / (m.end - m.start), m.dtheta / (m.end - m.start)),
    )


def changed(log: Log, kind: type, change: Change) -> Log:
    return replace(log, measurements=in_order(change(m) if isinstance(m, kind) else m for m in log.measurements))


def without_bearings(log: Log) -> Log:
    return replace(log, measurements=tuple(m for m in log.measurements if not isinstance(m, Bearing)))


def problems(log: Log) -> list[tuple[str, str]]:
    return [(f.what, f.advice) for f in check_log(log) if f.level in (Level.PROBLEM, Level.WARNING)]


def located_share(log: Log, settings: dict[str, Any]) -> float:
    """Return the share of updates at which peers are localized, and assert that none of those is wrong."""
    records = collect(replay(log, merge(Configuration(), settings, "advice"), initial="unknown"), log.truth)
    for record in records.between_robots():
        errors = np.hypot(*position_error(record).T)
        sigma = np.sqrt(np.linalg.eigvalsh(record.covariance[:, :2, :2])[:, -1])
        assert not (record.located & (errors > np.maximum(1.0, 4 * sigma))).any()
    return float(np.mean([record.located.mean() for record in records.between_robots()]))


@pytest.mark.slow
def test_a_clean_log_has_no_unit_error(team: Log) -> None:
    assert problems(team) == problems(without_bearings(team)) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "change"),
    [
        (Range, lambda m: replace(m, range=100 * m.range, sigma=10.0)),
        (Range, lambda m: replace(m, range=1000 * m.range, sigma=None)),
        (Range, lambda m: replace(m, range=m.range / 0.3048)),
        (Odometry, lambda m: replace(m, v=3.6 * m.v)),
        (Odometry, lambda m: replace(m, v=m.v / 0.44704)),
        (Odometry, lambda m: replace(m, v=1000 * m.v)),
        (Odometry, lambda m: replace(m, omega=degrees(m.omega))),
        (Odometry, lambda m: replace(m, omega=m.omega * 30 / pi)),
        (Bearing, lambda m: replace(m, sigma=degrees(0.05))),
    ],
    ids=["cm", "mm", "feet", "km/h", "mph", "mm/s", "degrees", "rpm", "sigma in degrees"],
)
def test_the_suggested_settings_make_the_log_usable(team: Log, kind: type, change: Change) -> None:
    faulty_log = changed(team if kind is Bearing else without_bearings(team), kind, change)
    settings: dict[str, Any] = {}
    for _, advice in problems(faulty_log):
        for setting in re.findall(r"`(\w+: \{.*?\})`", advice):
            for section, values in yaml.safe_load(setting).items():
                settings.setdefault(section, {}).update(values)
    assert settings
    assert located_share(faulty_log, settings) > (0.7 if kind is Bearing else 0.25)


@pytest.mark.usefixtures("without_replays")
@pytest.mark.parametrize(
    ("kind", "change", "what"),
    [
        (Bearing, lambda m: replace(m, bearing=-m.bearing), "bearings of r1, r2, r3 are clockwise"),
        (Bearing, lambda m: replace(m, observer=m.target, target=m.observer), "were measured by the other robot"),
        (Bearing, lambda m: replace(m, bearing=degrees(m.bearing)), "more than a full turn"),
        (
            Odometry,
            lambda m: replace(m, omega=-m.omega),
            "ground truth of r1, r2, r3: it turns in the opposite direction",
        ),
        (
            Odometry,
            lambda m: replace(m, omega=-m.omega if m.robot == "r2" else m.omega),
            "ground truth of r2: it turns in the opposite direction",
        ),
        (Odometry, lambda m: replace(m, v=-m.v), "its heading points against the direction of travel"),
    ],
)
def test_wrong_signs_units_and_swapped_robots_are_reported(team: Log, kind: type, change: Change, what: str) -> None:
    assert any(what in line for line, _ in problems(changed(team, kind, change)))


@pytest.mark.usefixtures("without_replays")
def test_compass_bearings_are_reported(team: Log) -> None:
    heading = {robot: (rows[:, 0], np.unwrap(rows[:, 3])) for robot, rows in team.truth.items()}
    compass = changed(
        team, Bearing, lambda m: replace(m, bearing=float(m.bearing + np.interp(m.stamp, *heading[m.observer])))
    )
    assert any("are measured from a fixed direction" in what for what, _ in problems(compass))


@pytest.mark.usefixtures("without_replays")
@pytest.mark.parametrize(
    ("change", "what"),
    [
        (np.degrees, "its heading is in degrees"),
        (lambda t: pi / 2 - t, "its heading is measured clockwise from north"),
        (lambda t: 90 - np.degrees(t), "its heading is in degrees clockwise from north"),
        (lambda t: -t, "its heading is clockwise"),
    ],
)
def test_wrong_heading_conventions_in_ground_truth_are_reported(
    team: Log, change: Callable[[Any], Any], what: str
) -> None:
    truth = {robot: np.column_stack([rows[:, :3], change(rows[:, 3])]) for robot, rows in team.truth.items()}
    (result,) = problems(replace(team, truth=truth))
    assert result[0] == f"ground truth of r1, r2, r3: {what}"


@pytest.mark.usefixtures("without_replays")
def test_ground_truth_in_millimeters_is_reported(team: Log) -> None:
    truth = {robot: rows * [1.0, 1000.0, 1000.0, 1.0] for robot, rows in team.truth.items()}
    ((_, advice),) = problems(replace(team, truth=truth))
    assert advice == "if it is in mm, divide x and y by 1000"


@pytest.mark.slow
def test_a_fast_robot_gets_advice_on_the_speed_limit(team: Log) -> None:
    """The whole scene is five times as large, so the ranges fit and the speed is real."""
    fast = changed(
        changed(team, Odometry, lambda m: replace(m, v=5 * m.v)),
        Range,
        lambda m: replace(m, range=5 * m.range, sigma=5 * m.sigma),
    )
    fast = replace(fast, truth={robot: rows * [1.0, 5.0, 5.0, 1.0] for robot, rows in team.truth.items()})
    starts = {robot: replace(s, pose=(5 * s.pose[0], 5 * s.pose[1], s.pose[2])) for robot, s in team.starts.items()}
    result = problems(replace(fast, starts=starts))
    assert len(result) == 3
    assert all(advice.startswith("if that is real, set `motion: {maximum_speed: 2.5}`") for _, advice in result), result
