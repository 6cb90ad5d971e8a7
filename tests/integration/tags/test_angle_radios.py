"""A tag that is measured by angles, positions or poses is located, or else the estimate says why not."""

import json
from dataclasses import replace
from math import asin, cos, dist, pi, sin

import numpy as np
import pytest

import dgorl
from dgorl import Bearing, Configuration, Localizer, Odometry, Range, ReasonCode, RelativePose, Rssi, Status, se2
from dgorl.cli.main import main
from dgorl.live.agent.sensor_lines import read_line
from dgorl.logs.writer import write_folder
from dgorl.tools.diagnostics.log import check_log
from tests.support.carts import TRIANGLE, cart_log, count_wrong, errors, pursuing, track

CENTER, CORNER = {"radio": (0.0, 0.0, 0.0)}, {"radio": (0.4, 0.5, 0.0)}
TAG = {"odometry": {"person": "none"}}


def two_antennas(true, edge=pi / 2):
    """Return the angle that a radio computes from a phase difference, which wraps at the angle ``edge``."""
    return asin(se2.wrap(pi * sin(true) / sin(edge)) / pi * sin(edge))


def crossing(t):
    angle = 1.35 * sin(0.22 * max(t - 6.0, 0.0))
    return 4.0 * cos(angle), 4.0 * sin(angle)


def turning(t, _):
    return 0.0, 0.6 * cos(0.7 * t)


def measured_by(make, **settings):
    """Return the estimate of a parked cart after 8 s of the measurements ``make(t)``."""
    localizer = Localizer("cart", Configuration(**TAG, **settings))
    for k in range(1, 81):
        for m in (Odometry("cart", (k - 1) / 10, k / 10, 0.0, 0.0), *make(k / 10)):
            localizer.add(m)
    return localizer.update(8.0)


def position(t):
    return dgorl.relative_position("cart", "person", t, 3.0 + 0.01 * sin(40 * t), 1.0, (0.0025, 0.0, 0.0025))


@pytest.mark.parametrize("seed", [0, 1])
def test_a_person_does_not_jump_to_the_other_side_when_the_phase_wraps(seed):
    pair = track(cart_log(crossing, 40.0, antennas=CENTER, angle=lambda true: two_antennas(true, pi / 3), seed=seed))
    assert count_wrong(pair) == 0
    assert pair.located.mean() > 0.35
    assert ReasonCode.PREDICTION_CONTRADICTED in pair.reason_code


def test_a_radio_with_two_antennas_keeps_front_and_back_unless_the_person_starts_in_front():
    log = cart_log(lambda t: (3.0, sin(t / 2)), 12.0, antennas=CENTER, angle=two_antennas, bearings={"mirrored": True})
    *_, tick = dgorl.localize(log)
    person = tick.estimates["cart"]["person"]
    assert (person.status, person.reason_code) == (Status.AMBIGUOUS, ReasonCode.FLIP_AMBIGUITY)
    assert sorted(round(each.pose[0]) for each in person.hypotheses[:2]) == [-3, 3]
    assert (person.distance_sigma < 0.3, person.bearing_sigma > 1.0) == (True, True)
    pair = track(log, bearings={"starts_in_front": True})
    assert pair.located[pair.t > 8].all()
    assert errors(pair).max() < 0.4


def test_a_bearing_is_taken_from_its_antenna():
    pair = track(cart_log(lambda _: (2.0, -1.0), 10.0, antennas=CORNER, angle=float))
    assert errors(pair)[-1] < 0.15


@pytest.mark.parametrize("antennas", [{"cart": TRIANGLE}, {"cart": (0.4, 0.5, 0.3), "person": (0.0, 0.0, 1.8)}])
def test_a_position_in_the_body_frame_ignores_the_antennas(antennas):
    assert dist(measured_by(position, antennas=antennas)["person"].pose[:2], (3.0, 1.0)) < 0.1


def test_a_position_stays_one_in_a_recording_and_its_conversion(tmp_path):
    localizer = Localizer("cart", Configuration(**TAG, antennas={"cart": (0.4, 0.5, 0.3)}))
    with dgorl.record(localizer, tmp_path / "log"):
        for k in range(1, 81):
            for m in (Odometry("cart", (k - 1) / 10, k / 10, 0.0, 0.0), *position(k / 10)):
                localizer.add(m)
    assert main(["convert", str(tmp_path / "log"), str(tmp_path / "log.mcap")]) == 0
    for name in ("log", "log.mcap"):
        *_, tick = dgorl.localize(dgorl.open(tmp_path / name))
        assert dist(tick.estimates["cart"]["person"].pose[:2], (3.0, 1.0)) < 0.1


def test_an_agent_sends_a_position_between_the_origins_of_the_bodies():
    line = {"type": "position", "stamp": 1.0, "peer": "r2", "x": 3.0, "y": 1.0, "covariance": [0.01, 0.0, 0.01]}
    plain, mounted = (
        read_line(json.dumps(line).encode(), "r1", ["r2"], 1.0, 9.0, 0.0, Configuration(antennas=antennas))[0]
        for antennas in ({}, {"r1": (0.3, 0.0, 0.0)})
    )
    assert (plain.from_antenna, mounted.from_antenna) == ("body_origin", "body_origin")


def test_the_poses_of_a_tag_locate_it():
    covariance = (0.0025, 0.0, 0.0, 0.0025, 0.0, 0.01)
    estimate = measured_by(
        lambda t: [RelativePose("cart", "person", t, 3.0, 1.0 + 0.01 * sin(40 * t), 0.7, covariance)]
    )
    assert (estimate["person"].status, estimate.rejected) == (Status.POSITION, {})
    assert dist(estimate["person"].pose[:2], (3.0, 1.0)) < 0.1


def test_a_tag_without_ranges_says_so_and_its_rssi_is_counted():
    estimate = measured_by(lambda t: [Bearing("cart", "person", t, 0.3, 0.05), Rssi("person", "cart", t, -60.0)])
    assert estimate["person"].reason_code is ReasonCode.NO_RANGES
    assert (estimate["person"].distance, estimate["person"].bearing) == (None, None)
    assert [(reason.startswith("RSSI of a tag"), count) for reason, count in estimate.rejected.items()] == [(True, 80)]


def test_the_doctor_names_a_tag_without_ranges():
    log = cart_log(crossing, 10.0, antennas=CENTER, angle=float)
    log = replace(log, measurements=tuple(m for m in log.measurements if not isinstance(m, Range)))
    assert any("the tag person has no ranges" in finding.what for finding in check_log(log))


@pytest.mark.parametrize("sign", [1, -1])
def test_the_doctor_finds_clockwise_bearings_of_a_tag(sign):
    log = cart_log(lambda _: (3.0, 1.0), 30.0, drive=turning, antennas=CENTER, angle=lambda true: sign * true)
    assert any("clockwise" in finding.what for finding in check_log(log)) == (sign < 0)


def test_the_doctor_suggests_a_mirrored_radio_for_a_tag_that_stays_behind_it():
    def weaving(t, _):
        return 0.0, 0.5 * cos(0.6 * t)

    log = cart_log(lambda _: (-3.0, 0.0), 30.0, drive=weaving, antennas=CENTER, angle=two_antennas)
    assert any("mirrored: true" in finding.advice for finding in check_log(log))
    declared = replace(log, configuration={**log.configuration, "bearings": {"mirrored": True}})
    assert not any("clockwise" in finding.what for finding in check_log(declared))


@pytest.mark.parametrize("rate", [0.5, 0.9])
def test_the_true_bearings_of_a_cart_that_follows_are_taken_neither_for_clockwise_nor_for_mirrored(rate, tmp_path):
    def slalom(t):
        return 2.5 + 0.8 * t, 1.1 / rate * np.sin(rate * t)

    write_folder(cart_log(slalom, 60.0, drive=pursuing, antennas=CENTER, angle=float), tmp_path / "log")
    log = dgorl.open(tmp_path / "log")
    assert not log.faults
    assert not any("bearings of" in finding.what for finding in check_log(log))
