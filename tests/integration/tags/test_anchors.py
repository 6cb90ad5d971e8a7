"""Tags among surveyed anchors are located in the anchors' frame, without any robot."""

import csv
from dataclasses import replace
from math import cos, dist, sin

import numpy as np
import pytest

import dgorl
from dgorl import WORLD, Configuration, Localizer, Range, ReasonCode, Status
from dgorl.cli.main import main
from dgorl.errors import ConfigurationError, LogError
from dgorl.io.size_limits import TAGS
from dgorl.tools.diagnostics.log import check_log
from tests.support.bags.team import COUNT, UWB, record, write
from tests.support.work import count_calls

CORNERS = {"a1": (0.0, 0.0), "a2": (9.0, 0.0), "a3": (9.0, 7.0), "a4": (0.0, 7.0)}


def walk(t, number=0):
    return np.array([4.5 + 2.5 * cos(0.35 * t + number), 3.5 + 2.0 * sin(0.35 * t + number)])


def ranges(seconds, tags=("badge",)):
    rng = np.random.default_rng(0)
    for k in range(1, round(5 * seconds) + 1):
        for number, tag in enumerate(tags):
            for name, at in CORNERS.items():
                yield Range(tag, name, k / 5, dist(at, walk(k / 5, number)) + rng.normal(0, 0.05))


def located(seconds, tags=("badge",), beacons=CORNERS):
    localizer = Localizer(WORLD, Configuration(beacons=beacons, odometry=dict.fromkeys(tags, "none")))
    for m in ranges(seconds, tags):
        localizer.add(m)
    return localizer


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "log").mkdir()
    rows = (f"{m.stamp},{m.robot},{m.peer},{m.range}\n" for m in ranges(15.0))
    (tmp_path / "log/ranges.csv").write_text("t,from,to,range\n" + "".join(rows))
    rows = (f"{k / 5},badge,{walk(k / 5)[0]},{walk(k / 5)[1]}\n" for k in range(76))
    (tmp_path / "log/groundtruth.csv").write_text("t,tag,x,y\n" + "".join(rows))
    (tmp_path / "log/team.yaml").write_text(f"beacons: { {name: list(at) for name, at in CORNERS.items()} }\n")
    return tmp_path / "log"


def test_a_log_of_ranges_and_anchors_runs_as_it_is(folder, tmp_path, capsys):
    pytest.importorskip("matplotlib")
    assert main(["run", str(folder), "-o", str(tmp_path / "out")]) == 0
    assert "these names are read as tags: badge" in capsys.readouterr().err
    rows = list(csv.DictReader((tmp_path / "out/relative/world/badge.csv").read_text().splitlines()))[5:]
    assert {row["status"] for row in rows} == {"position"}
    assert max(dist(walk(float(row["t"])), (float(row["x"]), float(row["y"]))) for row in rows) < 0.35
    assert (tmp_path / "out/figures/trajectories.png").exists()


@pytest.mark.long
@pytest.mark.parametrize("name", ["copy", "copy.mcap"])
def test_a_conversion_keeps_a_log_without_robots(folder, tmp_path, name):
    assert main(["convert", str(folder), str(tmp_path / name)]) == 0
    original, copy = dgorl.open(folder), dgorl.open(tmp_path / name)
    assert (copy.robots, copy.tags, copy.measurements) == ((), ("badge",), original.measurements)


def test_a_log_without_odometry_needs_the_positions_of_its_anchors(folder):
    (folder / "team.yaml").write_text("beacons: {a1: null, a2: null, a3: null, a4: null}\n")
    with pytest.raises(LogError, match="positions under `beacons`"):
        dgorl.open(folder)


@pytest.mark.parametrize(("antennas", "is_reported"), [("", True), ("antennas: {badge: [0, 0, 1.3]}", False)])
def test_a_tag_without_a_height_is_reported_if_the_anchors_have_one(folder, antennas, is_reported):
    (folder / "team.yaml").write_text(f"beacons: { {name: [*at, 2.5] for name, at in CORNERS.items()} }\n{antennas}\n")
    assert any("on the ground: badge" in each.what for each in check_log(dgorl.open(folder))) == is_reported


def test_a_run_points_out_a_misspelled_anchor(folder, tmp_path, capsys):
    (folder / "team.yaml").write_text((folder / "team.yaml").read_text().replace("a3", "a33"))
    assert main(["run", str(folder), "-o", str(tmp_path / "out"), "--no-report"]) == 0
    printed = " ".join("".join(capsys.readouterr()).split())
    assert "a3 counts as a tag" in printed
    assert "did you mean `a33`" in printed


def test_a_bag_may_hold_only_tags_and_anchors(tmp_path):
    ids = dict(enumerate(CORNERS.values(), 1))
    rows = [
        record("/uwb", UWB, k, {"range": dist(at, walk(k / 10)), "from_id": 9, "to_id": radio})
        for k in range(COUNT)
        for radio, at in ids.items()
    ]
    (tmp_path / "map.yaml").write_text(
        "robots: {badge: {odometry: none, tags: [9]}}\n"
        f"beacons: { {radio: list(at) for radio, at in ids.items()} }\n"
        "ranges: {/uwb: {from: from_id, to: to_id, value: range}}\n"
    )
    *_, tick = dgorl.localize(dgorl.open(write(tmp_path / "bag", rows), map=tmp_path / "map.yaml"))
    assert dist(tick.estimates[WORLD]["badge"].pose[:2], walk(6.0)) < 0.5


def test_the_world_locates_and_predicts_a_tag_far_from_its_origin():
    origin = np.array([5e5, 4e6])
    localizer = located(10.0, beacons={name: tuple(origin + at) for name, at in CORNERS.items()})
    tag, later = localizer.update(10.0)["badge"], localizer.predict(10.3)["badge"]
    assert (tag.status, tag.reason_code) == (Status.POSITION, ReasonCode.TAG)
    assert max(dist(tag.pose[:2] - origin, walk(10.0)), dist(later.pose[:2] - origin, walk(10.3))) < 0.3
    assert np.sqrt(np.trace(tag.covariance[:2, :2])) < 0.3
    assert localizer.update(20.0)["badge"].status not in (Status.POSITION, Status.TRACKED)


def test_the_world_is_recorded_like_a_robot(tmp_path):
    localizer = located(0.0)
    with dgorl.record(localizer, tmp_path / "log"):
        for m in ranges(6.0):
            localizer.add(m)
    *_, tick = dgorl.localize(dgorl.open(tmp_path / "log"))
    assert tick.estimates[WORLD]["badge"].pose == pytest.approx(localizer.update(tick.stamp)["badge"].pose, abs=1e-6)


def test_the_work_grows_linearly_with_the_number_of_tags():
    """A joint covariance of all tags made the memory and the time of an update quadratic."""
    work = []
    for count in (8, 64):
        localizer = located(4.0, [f"t{k}" for k in range(count)])
        with count_calls() as calls:
            assert {peer.status for peer in localizer.update(4.0).values()} == {Status.POSITION}
        (tags,) = localizer.team.update(4.0).tags
        work.append((calls.count, tags.covariances.size))
    assert np.all(np.divide(work[1], work[0]) <= 8.5)


def test_the_number_of_tags_is_limited():
    with pytest.raises(ConfigurationError, match="at most 2,000 tags"):
        Configuration(odometry={f"t{k}": "none" for k in range(TAGS.maximum + 1)})


@pytest.mark.parametrize("names", [["a1"], ["a1", "a2"], []])
def test_the_advice_for_a_tag_names_anchors_and_no_motion(names):
    localizer = Localizer(WORLD, Configuration(beacons=CORNERS, odometry={"badge": "none"}))
    for m in ranges(8.0):
        if m.peer in names:
            localizer.add(m)
    advice = localizer.update(8.0)["badge"].resolve_by
    assert advice.startswith("let three anchors that are not on one line measure badge")


def test_a_robot_without_odometry_asks_for_its_own_and_not_for_that_of_the_anchors():
    localizer = Localizer("badge", Configuration(beacons=CORNERS))
    for m in ranges(2.0):
        localizer.add(m)
    assert {peer.resolve_by for peer in localizer.update(2.0).values()} == {"send the odometry of badge"}


def grid(columns):
    return {f"a{i}_{j}": (9.0 * i, 7.0 * j) for i in range(columns) for j in range(6)}


def among(anchors, shift, seconds=7.0):
    """Return a localizer with the ranges of the four anchors around a tag that walks in one cell of a grid."""
    localizer = Localizer(WORLD, Configuration(beacons=anchors, odometry={"badge": "none"}))
    for m in ranges(seconds):
        name = next(name for name, at in anchors.items() if dist(at, np.add(CORNERS[m.peer], shift)) < 1e-6)
        localizer.add(replace(m, peer=name))
    return localizer


def test_the_tracked_state_does_not_grow_with_the_number_of_anchors():
    """All anchors were members of one filter, whose covariance is quadratic in their number."""
    for columns in (4, 60):
        localizer, shift = among(grid(columns), (9.0, 14.0)), np.array([9.0, 14.0])
        tag = localizer.update(7.0)["badge"]
        assert (tag.status, len(localizer.team.update(7.0).tags[0].members)) == (Status.POSITION, 17)
        assert dist(tag.pose[:2], walk(7.0) + shift) < 0.3
        assert np.sqrt(np.trace(tag.covariance[:2, :2])) < 0.3


def test_a_robot_among_many_anchors_still_has_all_of_them_as_peers():
    anchors = grid(3)
    localizer = Localizer("r1", team=among(anchors, (9.0, 14.0)).team)
    localizer.add(dgorl.RelativePose(WORLD, "r1", 0.0, 1.0, 1.0, 0.0, (1e-4, 0, 0, 1e-4, 0, 1e-4), prior=True))
    for k in range(70):
        localizer.add(dgorl.Odometry("r1", k / 10, (k + 1) / 10, 0.0, 0.0))
    estimate = localizer.update(7.0)
    assert estimate.keys() == {*anchors, "badge", WORLD}
    assert dist(estimate["badge"].pose[:2], np.add(walk(7.0), (8.0, 13.0))) < 0.3


def test_the_links_of_a_tag_are_listed_with_their_errors(folder, tmp_path):
    rows = (f"{m.stamp},{m.robot},{m.peer},{m.range + 2.0 * (m.peer == 'a3' and m.stamp > 5)}\n" for m in ranges(15.0))
    (folder / "ranges.csv").write_text("t,from,to,range\n" + "".join(rows))
    assert main(["run", str(folder), "-o", str(tmp_path / "out"), "--no-report"]) == 0
    links = {row["robot"]: row for row in csv.DictReader((tmp_path / "out/links.csv").read_text().splitlines())}
    assert {name: (row["peer"], row["recorded"]) for name, row in links.items()} == dict.fromkeys(
        CORNERS, ("badge", "75")
    )
    assert [name for name, row in links.items() if float(row["unfit"]) > 0.3] == ["a3"]
    assert float(links["a3"]["unfit_error"]) == pytest.approx(2.0, abs=0.3)
