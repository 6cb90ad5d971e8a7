"""A wrong survey or a wrong top speed lowers a tag's status, and the doctor names the mistake."""

from math import atan2, cos, dist, sin
from pathlib import Path

import numpy as np
import pytest
import yaml

import dgorl
from dgorl import WORLD, Bearing, Configuration, Localizer, Odometry, Range, Ranging, ReasonCode, Status
from dgorl.cli.main import main
from dgorl.configuration import merge
from dgorl.findings import Level
from dgorl.logs.log import Log
from dgorl.tools.diagnostics.anchors import check_anchors

SITE = {"a1": (0.0, 0.0, 2.4), "a2": (12.0, 1.0, 2.4), "a3": (10.0, 9.0, 2.0), "a4": (-1.0, 6.0, 2.4)}
RECTANGLE = {"a1": (0.0, 0.0, 2.4), "a2": (12.0, 0.0, 2.4), "a3": (12.0, 8.0, 2.4), "a4": (0.0, 8.0, 2.4)}
HALL = {name: (4 * x - 18, 4 * y - 12, z) for name, (x, y, z) in RECTANGLE.items()}
SWAPPED = {"a2": SITE["a3"], "a3": SITE["a2"]}


def stroll(t):
    return 5.0 + 4.0 * sin(0.21 * t + 1.0), 4.0 + 2.0 * sin(0.42 * t + 2.0), 1.2


def race(t):
    return 6.0 + 10.0 * cos(0.6 * t), 4.0 + 10.0 * sin(0.6 * t), 1.2


def log_of(anchors=SITE, route=stroll, excess=lambda t, number: 0.0, seconds=30):
    rng, ranges = np.random.default_rng(0), []
    for t in (np.arange(1, 4 * seconds + 1) / 4).tolist():
        for number, (name, at) in enumerate(anchors.items()):
            ranges.append(Range("badge", name, t, dist(at, route(t)) + excess(t, number) + rng.normal(0, 0.05)))
    return Log(Path("log"), (), tuple(ranges))


def settings(anchors, height=1.2):
    return Configuration(beacons=anchors, antennas={"badge": (0.0, 0.0, height)}, odometry={"badge": "none"})


def estimates(log, configuration, after=12.0):
    return [tick.estimates[WORLD]["badge"] for tick in dgorl.localize(log, configuration) if tick.stamp > after]


@pytest.mark.parametrize("stated", [SWAPPED, {"a3": (12.0, 10.5, 2.0)}])
def test_a_wrong_survey_lowers_the_status(stated):
    found = estimates(log_of(), settings(SITE | stated))
    assert not any(each.status is Status.POSITION for each in found)
    assert "`beacons`" in next(each for each in found if each.reason_code is ReasonCode.ANCHOR_MISMATCH).resolve_by


def test_a_survey_that_misfits_from_the_start_gives_no_initialization():
    log = log_of(route=lambda t: stroll(t + 14.0), seconds=6)
    assert not any(each.status is Status.POSITION for each in estimates(log, settings(SITE | SWAPPED), after=0.0))


@pytest.mark.long
@pytest.mark.parametrize(
    ("stated", "words"),
    [
        (SWAPPED, "a2 and a3 are swapped"),
        ({"a3": (10.0, 12.0, 2.0)}, "a3 is not at its configured position"),
        ({name: tuple(1000 * value for value in at) for name, at in SITE.items()}, "in millimeters"),
    ],
)
def test_the_doctor_names_the_mistake_and_writes_the_true_positions(stated, words):
    (finding,) = check_anchors(log_of(), given := settings(SITE | stated))
    assert (finding.level, words in finding.what) == (Level.PROBLEM, True)
    repaired = merge(given, finding.settings, "")
    assert max(dist((*repaired.beacons[name], repaired.antennas[name][2]), at) for name, at in SITE.items()) < 0.25


@pytest.mark.long
def test_the_doctor_moves_no_anchor_to_make_up_for_roughly_paced_ones():
    true = {"a1": (0.2, -0.2, 2.4), "a2": (9.4, 0.3, 2.4), "a3": (8.2, 6.6, 2.4), "a4": (-0.3, 6.3, 2.4)}
    paced = {"a1": (0.0, 0.0, 2.4), "a2": (9.0, 0.0, 2.4), "a3": (8.5, 7.0, 2.4), "a4": (0.0, 6.0, 2.4)}

    def spiral(t):
        share = 1.0 - 0.6 * sin(0.035 * t) ** 2
        return 4.5 + 4.0 * share * cos(0.28 * t), 3.2 + 2.8 * share * sin(0.28 * t), 1.2

    (finding,) = check_anchors(log_of(true, spiral, lambda t, number: 0.08, 90), settings(paced))
    assert (finding.level, finding.settings, "dgorl survey" in finding.advice) == (Level.PROBLEM, {}, True)


@pytest.mark.long
def test_a_swap_in_a_rectangle_is_not_written_because_its_mirror_image_fits_too():
    stated = RECTANGLE | {"a3": RECTANGLE["a4"], "a4": RECTANGLE["a3"]}
    (finding,) = check_anchors(log_of(RECTANGLE, seconds=15), settings(stated))
    assert "a1 and a2 are swapped; or the positions of the anchors a3 and a4" in finding.what
    assert not finding.settings


@pytest.mark.long
def test_a_body_that_blocks_one_anchor_at_a_time_is_no_wrong_survey():
    log = log_of(excess=lambda t, number: 1.0 * (int(t / 7.5 + 0.5) % 4 == number and t > 4.0))
    assert {each.status for each in estimates(log, settings(SITE))} == {Status.POSITION}
    assert [finding.level for finding in check_anchors(log, settings(SITE))] == [Level.OK]


def test_a_wrong_height_of_the_tag_is_not_blamed_on_an_anchor():
    assert [finding.level for finding in check_anchors(log_of(), settings(SITE, height=0.0))] == [Level.OK]


@pytest.mark.long
def test_a_run_warns_of_a_wrong_survey(tmp_path, capsys):
    (tmp_path / "log").mkdir()
    rows = (f"{m.stamp},{m.robot},{m.peer},{m.range}\n" for m in log_of(seconds=15).measurements)
    (tmp_path / "log/ranges.csv").write_text("t,from,to,range\n" + "".join(rows))
    stated = {name: list(at) for name, at in (SITE | SWAPPED).items()}
    (tmp_path / "log/team.yaml").write_text(f"beacons: {stated}\nantennas: {{badge: [0, 0, 1.2]}}\n")
    assert main(["run", str(tmp_path / "log"), "-o", str(tmp_path / "out"), "--no-report"]) == 0
    assert "a2 and a3 are swapped" in " ".join(capsys.readouterr().out.split())


def test_a_tag_above_its_top_speed_loses_its_status_until_that_is_raised():
    log, given = log_of(HALL, race, seconds=16), settings(HALL)
    found = estimates(log, given, after=4.0)
    assert {(each.status, each.reason_code) for each in found} == {(Status.UNOBSERVABLE, ReasonCode.TAG_TOO_FAST)}
    assert "devices.badge.maximum_speed" in found[0].resolve_by
    _, finding = check_anchors(log, given)
    assert finding.settings["devices"]["badge"]["maximum_speed"] >= 6.0
    assert {each.status for each in estimates(log, merge(given, finding.settings, ""))} == {Status.POSITION}


@pytest.mark.long
def test_the_doctor_names_a_tag_that_is_only_sometimes_too_fast():
    log = log_of(HALL, lambda t: race(0.35 * t + 0.35 * sin(0.7 * t)))
    codes = [each.reason_code for each in estimates(log, settings(HALL), after=4.0)]
    assert 0 < codes.count(ReasonCode.TAG_TOO_FAST) < len(codes)
    assert check_anchors(log, settings(HALL))[-1].settings["devices"]["badge"]["maximum_speed"] >= 3.6


@pytest.mark.long
def test_the_doctor_repairs_a_swap_and_a_top_speed_together(tmp_path):
    (tmp_path / "log").mkdir()
    rows = (f"{m.stamp},{m.robot},{m.peer},{m.range}\n" for m in log_of(route=lambda t: stroll(5 * t)).measurements)
    (tmp_path / "log/ranges.csv").write_text("t,from,to,range\n" + "".join(rows))
    stated = {name: list(at) for name, at in (SITE | SWAPPED).items()}
    (config := tmp_path / "site.yaml").write_text(f"beacons: {stated}\nantennas: {{badge: [0, 0, 1.2]}}\n")
    main(["doctor", str(tmp_path / "log"), "--config", str(config), "--write", str(tmp_path / "repairs.yaml")])
    written = yaml.safe_load((tmp_path / "repairs.yaml").read_text())
    assert written["beacons"] == {name: list(at) for name, at in SITE.items()}
    assert list(written["antennas"]) == ["badge"]
    assert written["devices"]["badge"]["maximum_speed"] > 2.0


@pytest.mark.parametrize("bearing_thinning", [0.0, 0.2])
def test_a_bearing_keeps_the_antenna_of_a_range_that_is_thinned_out(bearing_thinning):
    antennas = {"cart": {"front": (0.8, 0.0, 0.0), "rear": (-0.8, 0.0, 0.0)}}
    base = Configuration(antennas=antennas, odometry={"bob": "none"}, ranging=Ranging(thinning=0.5))
    configuration, place = merge(base, {"bearings": {"thinning": bearing_thinning}}, ""), (1.5, 1.5)
    poses = []
    for ranges_are_late in (False, True):
        localizer, ranges = Localizer("cart", configuration), []
        for k in range(1, 101):
            localizer.add(Odometry("cart", (k - 1) / 10, k / 10, 0.0, 0.0))
            localizer.add(Bearing("cart", "bob", k / 10, atan2(1.5, 0.7), 0.05))
            ranges.append(Range("cart", "bob", k / 10, dist(place, (0.8, 0.0)), 0.05, from_antenna="front"))
        if ranges_are_late:
            localizer.update(10.0)
        for m in ranges:
            localizer.add(m)
        poses.append(localizer.update(10.0)["bob"].pose)
    assert dist(poses[0][:2], place) < 0.1
    assert poses[0].tolist() == poses[1].tolist()


@pytest.mark.parametrize("since", [25.0, 45.0])
def test_an_anchor_that_is_moved_later_is_named_but_not_rewritten(since):
    moved = log_of(SITE | {"a3": (8.5, 7.5, 2.0)}, seconds=60)
    pairs = zip(log_of(seconds=60).measurements, moved.measurements, strict=True)
    log = Log(Path("log"), (), tuple(old if old.stamp < since else new for old, new in pairs))
    (finding,) = check_anchors(log, settings(SITE))
    assert finding.what.startswith(f"from t = {since:.0f} to 60 s")
    assert (finding.level, "a3" in finding.what, finding.settings) == (Level.WARNING, True, {})


@pytest.mark.parametrize("offset", [2.6, 154.0])
def test_an_offset_of_all_ranges_is_written(offset):
    (finding,) = check_anchors(log_of(excess=lambda t, number: offset), settings(SITE))
    assert finding.settings["ranging"]["offset"] == pytest.approx(-offset, abs=0.2)


def test_noisy_ranges_are_named_and_move_no_anchor():
    rng = np.random.default_rng(1)
    findings = check_anchors(log_of(excess=lambda t, number: rng.normal(0, 0.6)), settings(SITE))
    assert any("noisier than assumed" in finding.what for finding in findings)
    assert not any("beacons" in finding.settings for finding in findings)


def test_a_low_rate_is_named():
    log = Log(Path("log"), (), tuple(m for m in log_of(seconds=60).measurements if m.stamp % 5 == 0))
    assert "only every 5 s" in check_anchors(log, settings(SITE))[-1].what
    assert "0.5 Hz" in estimates(log, settings(SITE))[-1].resolve_by
