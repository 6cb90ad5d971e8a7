"""One command goes from a user's map to a report, and leaves that map alone."""

import json
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import pytest
from scipy.spatial.distance import cdist, pdist

from dgorl import DgorlError, Range, Scenario
from dgorl.cli.anchor_file import format_anchors, parse_anchor_names
from dgorl.cli.commands import demo, plan, radios
from dgorl.cli.commands import simulate as simulate_command
from dgorl.cli.parsing import parse
from dgorl.live.team_file import TeamFile
from dgorl.logs import formats
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.replay import replay
from dgorl.simulation.floors.floor import Floor
from dgorl.tools.evaluation.recommendation import TOLERANCE
from dgorl.tools.evaluation.records import collect
from dgorl.tools.evaluation.trials import FloorRehearsal, run_trial
from dgorl.tools.plotting.mounting import LABEL_ROOM_PT, place_labels
from tests.cli.pages.browser import opened
from tests.support.commandline import Dgorl
from tests.support.site_maps import map_of

if TYPE_CHECKING:
    from playwright.sync_api import Browser


def scenario_of(*arguments: str) -> Scenario | None:
    return parse(demo.Options, "demo", "", arguments).building.to_scenario(0)


def test_the_options_give_positions_or_their_number() -> None:
    scenario = scenario_of("--floor", "office", "--anchors", "-1.5,2 3, -4", "--docks", "1,2,0.5;3,4")
    assert (scenario.anchors, scenario.docks) == (((-1.5, 2.0), (3.0, -4.0)), ((1.0, 2.0, 0.5), (3.0, 4.0)))
    assert (scenario.robots, scenario.fixes) == (2, ("docks",))
    assert scenario_of("--floor", "office", "--anchors", "-1,2").anchors == ((-1.0, 2.0),)
    assert scenario_of("--floor", "office", "--anchors", "4", "--lidar", "--unknown-start").fixes == ("map",)
    with pytest.raises(DgorlError, match="--anchors has no effect without --floor"):
        scenario_of("--anchors", "4")


@pytest.mark.parametrize(
    ("arguments", "height"), [("--anchors {}", 2.5), ("--anchors={}", 2.5), ("--anchor-height 1 --anchors {}", 1.0)]
)
def test_the_anchors_of_a_plan_are_read_from_its_file(tmp_path: Path, arguments: str, height: float) -> None:
    file = tmp_path / "anchors.yaml"
    file.write_text(format_anchors({"a1": [-1.5, 2, 2], "a2": [3, -4, 3], "a3": [9, 9, 9]}, ["a1", "a2"]))
    words = ["--floor", "office", *(word.format(file) for word in arguments.split())]
    simulated = parse(simulate_command.Options, "simulate", "", [*words, "--out", "log"]).scenario
    for options in (scenario_of(*words), simulated, parse(radios.Options, "radios", "", ["log", *words, "-o", "new"])):
        assert (options.anchors, options.anchor_height) == (((-1.5, 2.0), (3.0, -4.0)), height)


@pytest.mark.long
def test_the_demo_keeps_the_names_of_the_anchors(dgorl: Dgorl, tmp_path: Path) -> None:
    (tmp_path / "anchors.yaml").write_text("beacons: {door: [1, 1], no: [29, 17], a7: [1, 17]}")
    team = ["--floor", "office", "--robots", "2", "--minutes", "0.1", "--no-report"]
    done = dgorl("demo", *team, "--anchors", tmp_path / "anchors.yaml", "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    assert formats.read(tmp_path / "out/log").settings().beacons == {"door": (1, 1), "no": (29, 17), "a7": (1, 17)}


@pytest.mark.parametrize(
    ("names", "error"), [("a", "1 name for 2"), ("a r1", "another radio"), ("a <b>", "not a valid")]
)
def test_wrong_names_of_anchors_are_refused(names: str, error: str) -> None:
    with pytest.raises(DgorlError, match=error):
        parse_anchor_names(names, 2, ["r1"])


def test_simulated_anchors_hang_above_the_antennas_of_their_file(tmp_path: Path) -> None:
    file = tmp_path / "team.yaml"
    file.write_text("antennas: {default: [0, 0, 0.5]}\nbeacons: {a1: [1, 2, 2.5]}")
    assert scenario_of("--floor", "office", "--anchors", str(file)).anchor_height == 2.0


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (None, "cannot be read"),
        ("image: hall.png", "no anchors"),
        ("[1, 2]", "no anchors"),
        ("beacons:\n  a1: [1, 2]\n  a2: null", ":3: .*`a2`"),
        ("beacons:\n  a1: [1, .nan]", ":2: .*`a1`"),
        ("beacons:\n  a1: [1, 2]\n  a2: [3,5, 2]\n  a3: [1, 4]", ":3: .*`a2` has a height.*decimal points"),
        ("beacons:\n  a1: [1, 2, 2]\n  a2: [3, 2, 2]\n  a3: [1, 4]", ":4: .*`a3` has no height"),
        ("beacons:\n  a1: [1, 2, 250]", ":2: .*`a1` is 250.*meters"),
    ],
)
def test_a_faulty_file_of_anchors_is_refused(tmp_path: Path, text: str | None, error: str) -> None:
    if text is not None:
        (tmp_path / "anchors.yaml").write_text(text)
    with pytest.raises(DgorlError, match=f"anchors.yaml.*{error}"):
        scenario_of("--floor", "office", "--anchors", str(tmp_path / "anchors.yaml"))


def test_a_plan_needs_a_round() -> None:
    with pytest.raises(DgorlError, match="--rounds"):
        plan.main(parse(plan.Options, "plan", "", ["--floor", "office", "--rounds", "0"]))


def test_the_labels_of_crowded_anchors_cover_nothing() -> None:
    points = 6.0 * np.indices((4, 4)).reshape(2, -1).T
    labels = (points + place_labels(points)) / LABEL_ROOM_PT
    assert pdist(labels, "chebyshev").min() > 0.95
    assert cdist(labels, points / LABEL_ROOM_PT, "chebyshev").min() > 0.95


@pytest.mark.parametrize("text", ["1,2 3", "1,5,2,5", "nan,1", "left"])
def test_malformed_positions_are_refused(text: str) -> None:
    errors: list[str] = []
    with pytest.raises(SystemExit):
        parse(demo.Options, "demo", "", ["--goals", text], report=errors.append)
    assert "with numbers in meters" in errors[0]


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ("--docks 3,2,90", "radians"),
        ("--docks 3,2,1;5,2,-45", "radians"),
        ("--speed 5", "--speed must be from"),
        ("--anchor-height 2", "no effect without anchors"),
        ("--anchors-only", "no range at all.*add --anchors"),
        ("--minutes 1e308", "simulate fewer minutes"),
        ("--robots 165 --minutes 0.2", "result tables"),
        ("--robots 100 --anchors 151 --minutes 0.2", "result tables"),
    ],
)
def test_impossible_options_are_refused_before_the_simulation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: str, error: str
) -> None:
    monkeypatch.setattr(demo, "prepare_floor", lambda *_: pytest.fail("it simulates"))
    with pytest.raises(DgorlError, match=error):
        demo.main(parse(demo.Options, "demo", "", ["--floor", "office", "--out", str(tmp_path), *arguments.split()]))


@pytest.mark.long
def test_a_run_without_a_map_keeps_the_users_floor_plan(dgorl: Dgorl, tmp_path: Path) -> None:
    log, out = tmp_path / "log", tmp_path / "results"
    dgorl("simulate", "--robots", 2, "--steps", 6, "--out", log).check_returncode()
    run = "run", log, "--initial", "known", "--ego", "r1", "--out", out
    dgorl(*run, "--no-report").check_returncode()
    (out / "figures").mkdir()
    (out / "figures/floor.png").write_bytes(b"a plan")
    dgorl(*run).check_returncode()
    assert (out / "figures/floor.png").read_bytes() == b"a plan"


@pytest.mark.parametrize("file", ["events.csv", "figures/floor.png", "relative/r1/r2.csv"])
def test_a_file_in_the_way_is_refused_before_the_drive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, file: str
) -> None:
    (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / file).write_text("mine")
    monkeypatch.setattr(demo, "run_trial", lambda *_: pytest.fail("it drives"))
    with pytest.raises(DgorlError, match=file):
        demo.main(parse(demo.Options, "demo", "", ["--floor", "office", "--out", str(tmp_path)]))


def test_a_log_never_displaces_its_own_floor(tmp_path: Path) -> None:
    write_map(map_of(), tmp_path)
    with pytest.raises(DgorlError, match="would replace this file of the floor"):
        simulate_command.simulate_for(tmp_path, Scenario(floor=tmp_path / MAP_FILE))


@pytest.mark.parametrize(("dock", "is_warned"), [((1, 5), True), ((9, 5), False)])
def test_robots_in_a_closet_get_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], dock: tuple[float, float], is_warned: bool
) -> None:
    write_map(map_of((2, 0, 2.1, 10)), tmp_path)
    simulate_command.simulate_for(tmp_path / "log", Scenario(floor=tmp_path / MAP_FILE, docks=[dock], steps=2))
    assert ("can reach only" in capsys.readouterr().err) == is_warned


@pytest.mark.long
def test_the_report_begins_with_the_floor(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    write_map(map_of((10, 0, 10.1, 4.7), (10, 5.3, 10.1, 10)), tmp_path)
    floor = (tmp_path / MAP_FILE).rename(tmp_path / "<b>hall.yaml")
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    team = ["--docks", "7,5 8,4", "--goals", "13,5", "--robot-radius", "0.24", "--minutes", "0.5"]
    done = dgorl("demo", "--floor", floor, *team, "--out", tmp_path / "out", "--json")
    assert done.returncode == 0, done.stderr
    assert {path: path.read_bytes() for path in before} == before
    assessed = json.loads(done.stdout)["floor"]
    assert (assessed["robots"], assessed["measure"]) == (["r2"], "error")
    assert [each["driving"]["setup"] for each in (assessed, assessed["without_radios"])] == ["one lidar", "no radios"]
    assert "than assumed" not in done.stderr
    assert "Nav2 would not reach" in done.stderr
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        page.wait_for_selector("body[data-ready=yes]")
        assert "<b>hall" in page.locator("#title").inner_text()
        assert page.evaluate("() => document.getElementById('floor-picture').naturalWidth") > 500
        assert "This is a simulation" in page.locator("#floor-caveat").inner_text()
        assert "wall contacts per km with one lidar" in page.locator("#figures > div").first.inner_text()
        assert page.locator("#setups th").all_inner_texts() == ["", "one lidar", "no radios"]
        assert page.locator("#passages tr").count() == 1 + len(assessed["narrow_passages"]) == 2
    (tmp_path / "out/log/groundtruth.csv").unlink()
    again = dgorl("run", tmp_path / "out/log", "--out", tmp_path / "again", "--json", "--no-report")
    assert json.loads(again.stdout)["floor"]["measure"] == "sigma"


@pytest.mark.long
def test_the_robots_have_steered_by_what_a_replay_of_their_log_gives() -> None:
    options = "--floor office --robots 2 --minutes 0.3 --speed 1.2 --odometry-type skid_steer --anchor-height 2"
    scenario = scenario_of(*options.split(), "--anchors", "1,1 29,17")
    trial = run_trial(FloorRehearsal(scenario, Floor(scenario)))
    settings = trial.log.settings()
    assert (settings.odometry["default"], settings.antennas["a1"][2]) == ("skid_steer", 2.0)
    replayed = collect(replay(trial.log, settings, initial="unknown"), trial.log.truth)
    assert trial.floor.driving.driven_m > 2
    for stamp, own in replayed.team_poses["r2"].items():
        np.testing.assert_allclose(trial.records.team_poses["r2"][stamp].pose, own.pose, atol=0.005)


@pytest.mark.slow
@pytest.mark.parametrize(("door", "is_narrow"), [(0.75, True), (6.0, False)])
def test_a_plan_compares_five_setups_and_writes_the_anchors(
    browser: Browser, tmp_path: Path, capsys: pytest.CaptureFixture[str], door: float, is_narrow: bool
) -> None:
    write_map(map_of((10, 0, 10.1, 5 - door / 2), (10, 5 + door / 2, 10.1, 10)), tmp_path)
    floor = (tmp_path / MAP_FILE).rename(tmp_path / "<script>hall.yaml")
    team = ["--docks", "9,5,0 8,5,0", "--goals", "13,5", "--robot-radius", "0.3", "--minutes", "0.3"]
    plan.main(parse(plan.Options, "plan", "", ["--floor", str(floor), *team, "--out", str(tmp_path / "out"), "--json"]))
    printed = capsys.readouterr()
    summary = json.loads(printed.out)
    setups = ["no radios", "one lidar", "4 anchors", "8 anchors", "16 anchors"]
    assert [each["driving"]["setup"] for each in summary["setups"]] == setups
    assert printed.err.splitlines()[-1].startswith("Recommendation:")
    assert len(summary["remaining_passages"]) == is_narrow
    assert any(each["suffices"] for each in summary["setups"]) != is_narrow
    assert (tmp_path / "out/mounting.pdf").read_bytes().startswith(b"%PDF")
    section = (tmp_path / "out/anchors.yaml").read_text()
    (tmp_path / "team.yaml").write_text(f"team: lab\nrobots: [r1]\ninsecure: true\n{section}")
    written = TeamFile.read(tmp_path / "team.yaml").configuration.beacons
    assert len(written) == (summary["recommended_anchors"] or 4)
    # No wall slows a robot in the open hall, but both have one goal. A stop for the peer there can cost enough of these
    # short rounds to justify the fewest anchors.
    lidar, *anchored = (each["driving"]["restricted_fraction"] for each in summary["setups"][1:])
    assert is_narrow or summary["recommended_anchors"] == (0 if lidar - min(anchored) <= TOLERANCE else 4)
    assert all(list(at) == summary["anchors"][name] for name, at in written.items())
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        page.wait_for_selector("body[data-ready=yes]")
        assert "<script>hall" in page.locator("#title").inner_text()
        assert page.locator("#setups th").all_inner_texts() == ["", *setups]
        assert page.locator("#passages").count() == is_narrow


@pytest.mark.long
def test_the_demo_simulates_radios_that_measure_only_anchors(dgorl: Dgorl, tmp_path: Path) -> None:
    team = ["--floor", "office", "--robots", "2", "--minutes", "0.1", "--anchors", "1,1 29,17 1,17", "--anchors-only"]
    done = dgorl("demo", *team, "--no-report", "--json", "--out", tmp_path)
    assert done.returncode == 0, done.stderr
    floor = json.loads(done.stdout)["floor"]
    assert [each["driving"]["anchors_only"] for each in (floor, floor["without_radios"])] == [True, False]
    peers = {m.peer for m in formats.read(tmp_path / "log").measurements if isinstance(m, Range)}
    assert peers
    assert peers <= {"a1", "a2", "a3"}


@pytest.mark.long
def test_a_plan_says_that_its_radios_measure_only_anchors(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_map(map_of(), tmp_path)
    team = ["--docks", "9,5,0 8,5,0", "--goals", "13,5", "--minutes", "0.1", "--rounds", "1", "--anchors-only"]
    out = tmp_path / "out"
    plan.main(
        parse(plan.Options, "plan", "", ["--floor", str(tmp_path / MAP_FILE), *team, "-o", str(out), "--no-report"])
    )
    summary = json.loads((out / "plan.json").read_text())
    assert [each["driving"]["setup"] for each in summary["setups"]][:2] == ["no radios", "4 anchors"]
    assert summary["anchors_only"]
    assert "The radios measure only anchors" in capsys.readouterr().out
