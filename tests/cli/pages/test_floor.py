"""One command goes from a user's map to a report, and leaves that map alone."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from dgorl import DgorlError, Scenario, simulate
from dgorl.cli.commands import demo
from dgorl.cli.commands import simulate as simulate_command
from dgorl.cli.parsing import parse
from dgorl.occupancy.files import MAP_FILE, write_map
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
        ("--minutes 1e308", "simulate fewer minutes"),
        ("--robots 165 --minutes 0.2", "result tables"),
        ("--robots 100 --anchors 151 --minutes 0.2", "result tables"),
    ],
)
def test_impossible_options_are_refused_before_the_simulation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: str, error: str
) -> None:
    monkeypatch.setattr(demo, "simulate_for", lambda *_: pytest.fail("it simulates"))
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


def test_a_floor_names_the_missing_package(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "scipy.ndimage", None)
    with pytest.raises(DgorlError, match="pip install scipy"):
        simulate(Scenario(floor="office"))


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
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        page.wait_for_selector("body[data-ready=yes]")
        assert "<b>hall" in page.locator("#title").inner_text()
        assert page.evaluate("() => document.getElementById('floor-picture').naturalWidth") > 500
        assert "This is a simulation" in page.locator("#floor-caveat").inner_text()
        assert page.locator("#passages tr").count() == 1 + len(assessed["narrow_passages"]) == 2
    (tmp_path / "out/log/groundtruth.csv").unlink()
    again = dgorl("run", tmp_path / "out/log", "--out", tmp_path / "again", "--json", "--no-report")
    assert json.loads(again.stdout)["floor"]["measure"] == "sigma"
