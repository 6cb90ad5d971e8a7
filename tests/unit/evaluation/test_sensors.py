"""The rows of calibration.csv and the messages about online calibration."""

import csv
from dataclasses import replace

import pytest

from dgorl.configuration import Configuration, merge
from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.tools.evaluation.blocked_ranges import BlockedRanges
from dgorl.tools.evaluation.output import calibration_lines
from dgorl.tools.evaluation.sensors import (
    as_rows,
    describe_odometry,
    describe_unexpected_noise,
    describe_wrong_settings,
    find_usual_odometry,
)


def noise(kind: str, *factors: float, sigma: float = 0.1, released: bool = True) -> tuple[LearnedParameter, ...]:
    return tuple(LearnedParameter(f"{kind}_noise", ("r1", f"r{k}"), f, sigma, released) for k, f in enumerate(factors))


def test_there_is_one_row_per_checkpoint_and_parameter() -> None:
    parameters = (
        LearnedParameter("path_loss_exponent", (), 2.5, 0.2, True),
        LearnedParameter("range_bias", ("r1", 'the "old" one'), 0.1 + 0.2, 0.05, False),
        LearnedParameter("speed_scale", ("r1",), 0.95, 0.01, True),
    )
    checkpoints = [TeamCalibration(stamp, parameters, noise("range", 1.5)) for stamp in (5.0, 10.0)]
    rows = list(csv.DictReader(calibration_lines(checkpoints)))
    assert [row["t"] for row in rows] == ["5.0"] * 4 + ["10.0"] * 4
    assert [(row["robot"], row["peer"], row["parameter"], row["released"]) for row in rows[:4]] == [
        ("", "", "path_loss_exponent", "1"),
        ("r1", 'the "old" one', "range_bias", "0"),
        ("r1", "", "speed_scale", "1"),
        ("r1", "r0", "range_noise", "1"),
    ]
    assert (float(rows[1]["value"]), float(rows[1]["sigma"])) == (0.1 + 0.2, 0.05)


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        (noise("range", 2.0, 2.14, 9.0), ["the noise of ranges is higher than assumed (2.1 times)"]),
        (noise("rssi", 0.4, 0.3, 1.0), []),
        (noise("heading", 1.6), ["the noise of odometry headings is higher than assumed (1.6 times)"]),
        (noise("heading", 1.6, sigma=0.4), []),
        (noise("bearing", 1.4, 0.6), []),
        (noise("range", 3.0, released=False), []),
    ],
)
def test_unexpected_noise_is_reported_once_per_sensor(rows: tuple[LearnedParameter, ...], expected: list[str]) -> None:
    found = describe_unexpected_noise(as_rows(TeamCalibration(5.0, (), rows)))
    assert [each.what for each in found] == expected
    assert all("dgorl calibrate" in each.advice for each in found)


@pytest.mark.parametrize(("factor", "nlos", "is_reported"), [(2.0, 15, False), (2.0, 1, True), (4.0, 15, True)])
@pytest.mark.parametrize("kind", ["range", "position"])
def test_obstacles_explain_only_moderate_noise(kind: str, factor: float, nlos: int, is_reported: bool) -> None:
    rows = as_rows(TeamCalibration(5.0, (), noise(kind, factor)))
    is_obstructed = BlockedRanges(nlos, 85 + nlos).is_notable
    assert bool(describe_unexpected_noise(rows, is_obstructed=is_obstructed)) == is_reported


@pytest.mark.parametrize(
    ("name", "values", "expected"),
    [
        ("rssi_at_1m", (-75.0,), ["radio.rssi_at_1m_dbm is about -75 dBm, not -40"]),
        ("rssi_at_1m", (-57.0,), []),
        ("range_bias", (1.2, 1.1, 0.1), ["ranging.offset is about -1 m, not 0.1"]),
        ("range_bias", (1.2, 0.0, 0.1), []),
        ("speed_scale", (0.7,), ["devices.r1.linear_scale is about 0.35, not 0.5"]),
        ("speed_scale", (0.8,), []),
        ("bearing_offset", (-0.5,), ["bearings.offset is about 0.5 rad, not 0"]),
        ("spot_turn_scale", (0.5,), []),
        ("range_bias", (153.93,), ["ranging.offset is about -153.8 m, not 0.1"]),
    ],
)
def test_settings_far_from_their_estimates_are_reported(
    name: str, values: tuple[float, ...], expected: list[str]
) -> None:
    changes = {"ranging": {"offset": 0.1}, "motion": {"linear_scale": 0.5}}
    configuration = merge(Configuration(), changes, "the test")
    estimated = tuple(LearnedParameter(name, ("r1", f"r{k}"), value, 0.1, True) for k, value in enumerate(values))
    lines = describe_wrong_settings(as_rows(TeamCalibration(5.0, estimated, ())), configuration)
    assert lines == expected
    uncertain = tuple(replace(parameter, released=False) for parameter in estimated)
    assert not describe_wrong_settings(as_rows(TeamCalibration(5.0, uncertain, ())), configuration)


def test_a_scale_is_advised_on_top_of_the_odometry_type() -> None:
    rows = as_rows(TeamCalibration(5.0, (LearnedParameter("turn_scale", ("r1",), 1.65, 0.1, True),), ()))
    skid = Configuration(odometry={"default": "skid_steer"})
    assert describe_wrong_settings(rows, skid) == ["devices.r1.angular_scale is about 0.99, not 0.6"]
    own = merge(skid, {"devices": {"r1": {"angular_scale": 0.8}}}, "the test")
    assert describe_wrong_settings(rows, own) == ["devices.r1.angular_scale is about 1.3, not 0.8"]


@pytest.mark.parametrize(
    ("types", "usual"),
    [
        ("generic generic generic generic generic poor", "generic"),
        ("generic generic generic generic poor poor", "poor"),
        ("poor", "poor"),
    ],
)
def test_a_run_has_the_odometry_type_on_which_it_settles(types, usual):
    calibrations = [TeamCalibration(5.0 * k, (), (), odometry={"r1": name}) for k, name in enumerate(types.split())]
    assert find_usual_odometry(calibrations) == {"r1": usual}


def test_a_run_without_a_calibration_has_no_odometry_types():
    assert find_usual_odometry(()) == {}


def test_the_odometry_types_are_listed_by_robot() -> None:
    poor, worse = describe_odometry({"r1": "poor", "r2": "very_poor", "r3": "poor", "r4": "skid_steer"})
    assert poor.startswith("The odometry of r1, r3 is poor.")
    assert worse.startswith("The odometry of r2 is very poor.")
    assert "all 3 robots is poor" in describe_odometry(dict.fromkeys("abc", "poor"))[0]
    assert not describe_odometry({"r1": "generic", "r2": "differential"})
    assert not describe_odometry({})


@pytest.mark.parametrize("skidding", ["a", "ac"])
def test_a_scale_is_advised_only_for_the_robots_that_have_it(skidding: str) -> None:
    scales = tuple(LearnedParameter("turn_scale", (r,), 0.6 if r in skidding else 1.0, 0.02, True) for r in "abc")
    found = describe_wrong_settings(as_rows(TeamCalibration(5.0, scales, ())), Configuration())
    assert found == [f"devices.{robot}.angular_scale is about 0.6, not 1" for robot in skidding]
