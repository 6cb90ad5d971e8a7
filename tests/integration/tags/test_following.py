"""One cart with three antennas keeps a person's distance and direction, and calibrates its antennas."""

import csv
import json
import re
from dataclasses import replace
from math import sin
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, ReasonCode, se2
from dgorl.cli.main import main
from dgorl.cli.reading import read as read_for_command
from dgorl.errors import ConfigurationError
from dgorl.geometry.polar import Polar
from dgorl.live.ros2.decoding import MessageTypes
from dgorl.live.ros2.live_map import expected_topics, read_live_map
from dgorl.live.ros2.sensors import TopicSensor
from dgorl.live.team_file import TeamFile
from dgorl.logs.bags.antennas import with_configured_antennas
from dgorl.logs.writer import write_folder
from dgorl.tools.calibration.antennas import fit_antenna_offsets
from dgorl.tools.diagnostics.log import check_log
from tests.support.bags.recorder import message, store
from tests.support.bags.team import COUNT, UWB, odometry, record, write
from tests.support.carts import TRIANGLE, cart_log, circling, errors, pursuing, track

OFFSETS = {"front": 0.0, "left": 0.15, "right": -0.12}
CORRECTIONS = {f"cart:{name}": np.mean(list(OFFSETS.values())) - offset for name, offset in OFFSETS.items()}


def delayed(antenna, _):
    return OFFSETS[antenna]


@pytest.fixture(scope="module")
def circled():
    return cart_log(circling(3.0), 45.0, error=delayed)


def test_a_person_too_far_away_to_be_located_still_has_a_distance_and_a_bearing():
    pair = track(cart_log(lambda t: (9.0, 4.0 + sin(t / 3)), 20.0), status={"accuracy_per_metre": 0.0})
    distance, distance_sigma, bearing, bearing_sigma = pair.polar[pair.t > 8].T
    x, y, _ = pair.truth[pair.t > 8].T
    assert not pair.located.any()
    assert np.all(np.abs(distance - np.hypot(x, y)) < 3 * distance_sigma)
    assert np.all(np.abs(se2.wrap(bearing - np.arctan2(y, x))) < 3 * bearing_sigma)
    assert max(distance_sigma.max(), bearing_sigma.max()) < 0.4


def test_every_output_has_the_same_distance_and_bearing(tmp_path):
    write_folder(cart_log(lambda _: (0.0, 3.0), 8.0), tmp_path / "log")
    first, *_, last = (tick.estimates["cart"] for tick in dgorl.localize(dgorl.open(tmp_path / "log")))
    assert main(["run", str(tmp_path / "log"), "-o", str(tmp_path / "out"), "--no-report"]) == 0
    rows = list(csv.DictReader((tmp_path / "out/relative/cart/person.csv").read_text().splitlines()))
    assert (last["person"].distance, last["person"].bearing) == pytest.approx((3.0, np.pi / 2), abs=0.15)
    for name in Polar._fields:
        value = getattr(last["person"], name)
        assert last.to_dict()["peers"]["person"][name] == getattr(last.peers["person"], name) == value
        assert float(rows[-1][name]) == pytest.approx(value)
        assert (getattr(first["person"], name), rows[0][name]) == (None, "")


def test_a_body_that_lengthens_all_ranges_neither_moves_the_person_nor_is_called_a_flip():
    log = cart_log(lambda t: (2.5 + 0.8 * t, 0.0), 30.0, drive=pursuing, error=lambda _, t: 0.6 * (t % 10 > 7))
    pair = track(log)
    assert ReasonCode.FLIP_AMBIGUITY not in pair.reason_code
    assert pair.located[pair.t > 8].mean() > 0.9
    is_blocked = (pair.t % 10 > 7.2) & (pair.t > 10)
    assert np.median(np.abs(pair.polar[:, 0] - np.hypot(*pair.truth[:, :2].T))[is_blocked]) < 0.3


def test_the_end_of_an_nlos_bias_that_was_there_from_the_start_does_not_turn_the_person():
    for seed in range(3):
        pair = track(cart_log(lambda t: (3.0, 0.0), 16.0, error=lambda _, t: 0.6 * (t < 10), seed=seed))
        assert pair.located[pair.t > 10.5].all()
        assert np.abs(pair.polar[pair.t > 10.5, 0] - 3.0).max() < 0.2


def test_the_tracker_learns_the_offsets_of_the_antennas_from_a_walk_around_the_cart(circled):
    pair = track(circled)
    assert pair.located[pair.t > 25].all()
    assert np.median(errors(pair)[-40:]) < 0.35


def test_supplied_offsets_of_the_antennas_correct_the_direction():
    log = cart_log(lambda _: (4.0, 0.0), 10.0, error=delayed)
    devices = {name: {"range_offset": offset} for name, offset in CORRECTIONS.items()}
    uncorrected, corrected = (np.median(track(log, devices=each).polar[-6:, 2]) for each in ({}, devices))
    assert (abs(uncorrected) > 0.25, abs(corrected) < 0.08) == (True, True)


def test_an_antenna_has_only_a_range_offset():
    with pytest.raises(ConfigurationError, match="is an antenna"):
        Configuration(devices={"cart:left": {"linear_scale": 1.1}})


@pytest.mark.long
def test_calibrate_fits_the_offsets_of_the_antennas_without_ground_truth(circled, tmp_path):
    write_folder(replace(circled, truth={}), tmp_path / "log")
    assert main(["calibrate", str(tmp_path / "log"), "-o", str(tmp_path / "fit.yaml")]) == 0
    assert "no better" not in (tmp_path / "fit.yaml").read_text()
    fitted = Configuration.load(tmp_path / "fit.yaml").devices
    assert {name: fitted[name]["range_offset"] for name in CORRECTIONS} == pytest.approx(CORRECTIONS, abs=0.02)


def test_a_person_on_one_side_does_not_calibrate_the_antennas():
    log = cart_log(lambda t: (3.0, sin(t / 3)), 30.0, error=delayed)
    (fit,) = fit_antenna_offsets(log, log.settings())
    assert (fit.values, "walk slowly around it" in fit.notes[0]) == ({}, True)


def test_a_second_tag_that_lacks_an_antenna_and_names_an_unknown_one_is_left_out_of_the_fit(circled):
    strays = tuple(dgorl.Range("cart", "dog", 45.0, 3.0, from_antenna=name) for name in ("front", "rear"))
    log = replace(circled, measurements=circled.measurements + strays)
    fits = fit_antenna_offsets(log, log.settings({"odometry": {"dog": "none"}}))
    assert {fit.of: fit.values["range_offset"].value for fit in fits} == pytest.approx(CORRECTIONS, abs=0.02)


def test_the_doctor_names_the_offsets_of_the_antennas_until_they_are_supplied(circled):
    (finding,) = (each for each in check_log(circled) if "antennas differ" in each.what)
    assert "cart:left by +0.1" in finding.what
    repaired = replace(circled, configuration={**circled.configuration, **finding.settings})
    assert not any("antenna" in each.what for each in check_log(repaired))


def test_the_ros_map_of_the_tutorial_measures_from_the_antennas_of_its_team_file(tmp_path):
    page = (Path(__file__).parents[3] / "docs/how-to/follow-a-person.md").read_text(encoding="utf-8")
    for name, text in re.findall(r'```yaml title="(.+?)"\n(.*?)```', page, re.DOTALL):
        (tmp_path / name).write_text(text)
    settings = TeamFile.read(tmp_path / "cart.yaml").configuration
    given = read_live_map(tmp_path / "topics.yaml", "cart", ["cart", "person"], "/", tags=["person"])
    bag_map, kind, types = with_configured_antennas(given, settings), "sensor_msgs/msg/Range", store()
    assert dict(bag_map.robots["cart"].tags) == dict(settings.antennas["cart"])
    assert "/uwb/left/badge" in expected_topics(bag_map, "cart")
    sensor = TopicSensor("cart", bag_map, "/uwb/left/badge", kind, MessageTypes().layouts(kind))
    (line,) = sensor.lines(bytes(types.serialize_cdr(message(types, kind, {"range": 3.0}), kind)), 10**18)
    assert {"peer": "person", "from_antenna": "left", "range": 3.0}.items() <= json.loads(line).items()


def test_a_map_takes_the_positions_of_its_antennas_from_the_settings(tmp_path):
    ranges = [
        record(f"/uwb/{name}", UWB, k, {"range": 3 + k / 64, "to_id": 9}) for k in range(COUNT) for name in TRIANGLE
    ]
    bag = write(tmp_path / "bag", odometry(["cart"]) + ranges)
    (tmp_path / "map.yaml").write_text(
        "robots: {cart: {odometry: /cart/odom, tags: [front, left, right]}, person: {odometry: none, tags: [9]}}\n"
        "ranges:\n  /uwb/{from}: {to: to_id, value: range}\n"
    )
    (tmp_path / "team.yaml").write_text(f"antennas: {{cart: { {name: list(at) for name, at in TRIANGLE.items()} }}}\n")
    read = read_for_command(bag, tmp_path / "map.yaml", config=tmp_path / "team.yaml")
    assert dict(read.settings().antennas["cart"]) == TRIANGLE
    assert {m.from_antenna for m in read.measurements if isinstance(m, dgorl.Range)} == set(TRIANGLE)
