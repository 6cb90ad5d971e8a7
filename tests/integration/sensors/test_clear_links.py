"""Offsets, surveys, stalls and silent radios are judged by the links that the site map shows clear."""

import json
from dataclasses import replace
from math import dist

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, Fix, Log, Odometry, Range, TeamCalibration, simulate
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.cli.main import main
from dgorl.estimate import LearnedParameter
from dgorl.findings import Level
from dgorl.logs.log import in_order
from dgorl.logs.writer import write_folder
from dgorl.replay import replay
from dgorl.tools.calibration.clear_ranges import find_clear_links
from dgorl.tools.calibration.learned import fit_estimated
from dgorl.tools.calibration.recording import fit_recording
from dgorl.tools.diagnostics.anchors import check_anchors
from dgorl.tools.diagnostics.beacons import check_beacons
from dgorl.tools.evaluation.clear_links import with_clear_biases
from dgorl.tools.evaluation.sensors import as_rows, suggest_settings
from dgorl.tools.evaluation.stalls import list_stalls
from tests.support.recordings import recording
from tests.support.site_maps import map_of

HEAVY = replace(FLOOR_TEAM, robots=3, steps=240, walls="heavy", anchors=4, gyro_rate=4.0)
WALL = (10.0, 0.0, 10.2, 10.0)
ANCHORS = {"a1": (1.0, 1.0), "a2": (1.0, 9.0), "a3": (9.0, 9.0), "a4": (9.0, 1.0), "far": (18.0, 5.0)}
"""The last one stands behind the wall."""


@pytest.fixture(scope="module")
def heavy():
    return simulate(HEAVY)


def lengthened(log, meters):
    changed = (replace(m, range=m.range + meters) if isinstance(m, Range) else m for m in log.measurements)
    return replace(log, measurements=tuple(changed))


def without_map(log):
    return replace(log, configuration={**log.configuration, "site_map": None})


def range_to(name, robot, stamp, position, error=0.0):
    return Range(robot, name, stamp, dist(position, ANCHORS[name]) + error + 0.01 * np.sin(7 * stamp), 0.1)


@pytest.mark.parametrize("offset", [0.0, 0.8])
def test_the_suggested_offset_is_that_of_the_clear_ranges(heavy, offset):
    log = lengthened(heavy, offset)
    links = find_clear_links(log, log.settings(), log.truth)
    assert len(links.blocked) > len(links.clear) / 2
    assert links.shows_offset == bool(offset)
    misled = TeamCalibration(60.0, (LearnedParameter("range_bias", ("a1", "r1"), 1.3, 0.05, True),), ())
    suggested = suggest_settings(as_rows(with_clear_biases(misled, links)), log.settings())
    assert suggested == ({"ranging": {"offset": pytest.approx(-offset, abs=0.15)}} if offset else {})
    corrected = find_clear_links(log, log.settings({"ranging": {"offset": -offset}}), log.truth)
    assert not corrected.shows_offset


def test_too_few_clear_ranges_suggest_nothing(heavy):
    blocked = find_clear_links(heavy, heavy.settings(), heavy.truth).blocked
    log = lengthened(replace(heavy, measurements=in_order(blocked)), 2.0)
    links = find_clear_links(log, log.settings(), log.truth)
    misled = TeamCalibration(60.0, (LearnedParameter("range_bias", ("a1", "r1"), 2.0, 0.05, True),), ())
    assert suggest_settings(as_rows(misled), log.settings())
    assert not suggest_settings(as_rows(with_clear_biases(misled, links)), log.settings())


def test_all_ranges_count_without_a_map_or_world_poses(heavy):
    assert find_clear_links(heavy, without_map(heavy).settings(), heavy.truth) is None
    assert find_clear_links(heavy, heavy.settings(), {}) is None


@pytest.mark.long
def test_run_suggests_the_true_offset_behind_heavy_walls(heavy, tmp_path):
    write_folder(lengthened(heavy, 0.8), tmp_path / "log")
    assert main(["run", str(tmp_path / "log"), "--no-report", "-o", str(tmp_path / "out")]) == 0
    summary = json.loads((tmp_path / "out/summary.json").read_text())
    assert summary["suggested_settings"]["ranging"]["offset"] == pytest.approx(-0.8, abs=0.25)


@pytest.mark.long
def test_calibrate_finds_the_true_offset_behind_heavy_walls(heavy):
    fits = fit_recording(lengthened(heavy, 0.3))
    ranging = next(fit for fit in fits if fit.section == "ranging")
    assert 5.0 * ranging.values["scale"].value + ranging.values["offset"].value == pytest.approx(4.7, abs=0.15)
    assert any("blocked, and only the others are fitted" in note for note in fits[0].notes)


@pytest.mark.slow
def test_calibrate_finds_it_without_ground_truth_too(heavy):
    ranging = next(fit for fit in fit_estimated(replace(lengthened(heavy, 0.3), truth={})) if fit.section == "ranging")
    assert ranging.values["offset"].value == pytest.approx(-0.3, abs=0.2)
    assert "scale" not in ranging.values


@pytest.mark.parametrize(("witness", "is_listed"), [(None, False), ("a1", True), ("fix", True)])
def test_a_stall_needs_clear_ranges_or_fixes(heavy, witness, is_listed):
    stamps = np.arange(0.0, 10.0, 0.5).tolist()
    measurements = [range_to("far", "r1", t, (5.0, 5.0)) for t in stamps]
    if witness:
        measurements += [
            Fix("r1", t, 5.0, 5.0) if witness == "fix" else range_to("a1", "r1", t, (5.0, 5.0)) for t in stamps
        ]
    log = Log(heavy.path, ("r1",), in_order(measurements))
    path = np.array([(t, 5.0, 5.0, 0.0) for t in stamps])
    links = find_clear_links(log, Configuration(beacons=ANCHORS, site_map=map_of(WALL)), {"r1": path})
    assert list_stalls({"r1": [(2.0, 8.0)]}, None, links) == ({"r1": [[2.0, 8.0]]} if is_listed else {})


def test_an_anchor_behind_a_mapped_wall_is_not_blamed_but_a_clear_one_is(heavy):
    def findings(errors, **settings):
        walk = [(t, (5.0 + 3.0 * np.cos(t / 4), 5.0 + 3.0 * np.sin(t / 4))) for t in np.arange(0.0, 30.0, 0.5).tolist()]
        ranges = [range_to(name, "tag", t, at, errors.get(name, 0.0)) for t, at in walk for name in ANCHORS]
        configuration = Configuration(beacons=ANCHORS, odometry={"tag": "none"}, **settings)
        found = check_anchors(Log(heavy.path, (), in_order(ranges)), configuration, proves=False)
        return " ".join(each.what for each in found if each.level is not Level.OK)

    assert "far" in findings({"far": 2.0})
    assert not findings({"far": 2.0}, site_map=map_of(WALL))
    assert "a2" in findings({"far": 2.0, "a2": 2.0}, site_map=map_of(WALL))


@pytest.mark.long
@pytest.mark.parametrize(
    ("silent", "has_wall", "is_named"), [("far", True, False), ("far", False, True), ("a3", True, True)]
)
def test_an_anchor_behind_a_mapped_wall_is_not_silent(heavy, silent, has_wall, is_named):
    at = (8.0, 5.0)
    anchors = {**ANCHORS, "far": (12.0, 5.0)}
    measurements = []
    for t in np.arange(0.0, 45.0, 0.5).tolist():
        measurements += [Odometry("r1", t, t + 0.5, 0.0, 0.0), Fix("r1", t, *at, 0.0)]
        heard = (name for name in anchors if name != silent or t < 16.0)
        measurements += [Range("r1", name, t, dist(at, anchors[name]) + 0.01 * np.sin(7 * t), 0.1) for name in heard]
    configuration = Configuration(beacons=anchors, period=5.0, site_map=map_of(WALL) if has_wall else None)
    *_, last = replay(Log(heavy.path, ("r1",), in_order(measurements)), configuration, initial="unknown")
    assert [fault.robot for fault in last.estimates["r1"].faults if fault.is_silence] == ([silent] if is_named else [])


def test_the_clear_wifi_ranges_of_a_real_office_are_about_30_cm_too_long():
    folder = recording("office/drive_5")
    log = dgorl.open(folder)
    links = find_clear_links(log, log.settings(folder / "with_map.yaml"), log.truth)
    assert np.median([each.value for each in links.biases]) == pytest.approx(0.3, abs=0.15)


@pytest.mark.long
def test_the_walls_of_a_real_office_do_not_blame_its_survey():
    folder = recording("office/short")
    log = dgorl.open(folder)
    configuration = log.settings(folder / "with_map.yaml")
    links = find_clear_links(log, configuration, log.truth)
    assert links.blocked
    assert [each.what for each in check_beacons(log, configuration, links) if each.level is not Level.OK] == []
