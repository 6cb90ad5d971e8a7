"""Commands and pages show the site and wrong fixes."""

import json
import re
from dataclasses import replace
from math import pi
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import pytest

from dgorl import Fix, Scenario, WorldCandidate, se2, simulate
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.estimate import Status
from dgorl.logs.log import in_order
from dgorl.logs.writer import write_folder
from dgorl.replay import replay
from dgorl.tools.diagnostics.incidents import check_incidents
from dgorl.tools.diagnostics.maps import check_maps
from dgorl.tools.evaluation.records import collect
from dgorl.tools.plotting.page.contents import has_world_frame
from dgorl.tools.plotting.page.server import served
from dgorl.tools.plotting.page.site_map import read_site_map
from dgorl.tools.plotting.page.snapshot import RobotView, snapshot
from tests.cli.pages.browser import opened
from tests.cli.pages.test_live import peer_at
from tests.integration.sensors.test_world_position import parked_log
from tests.support.commandline import Dgorl
from tests.unit.plotting.test_site_map import ROOM, write_map

if TYPE_CHECKING:
    from playwright.sync_api import Browser

SCENARIO = Scenario(robots=3, steps=240, area=16, route="warehouse", sensors=("range",), people=1)


@pytest.mark.long
def test_the_report_shows_the_site_and_the_lost_robot(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    log = simulate(replace(SCENARIO, fixes=("lost", "docks")))
    write_folder(log, tmp_path / "log")
    wrong = re.compile(r"fixes of r1 contradicted .* from t = 6\d\.\d to 9\d\.\d s")
    site_map = write_map(tmp_path, ROOM, origin=[-1.0, -2.0, 0.0], resolution=4.0)
    result = dgorl("run", tmp_path / "log", "-o", tmp_path / "out", "--site-map", site_map)
    assert wrong.search(" ".join(result.stdout.split()))
    assert any(wrong.search(finding.what) for finding in check_incidents(log, log.settings()))
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        page.wait_for_selector("body[data-ready=yes]")
        assert wrong.search(page.locator("#warnings").inner_text())
        rows = {row.split()[0]: row.split()[1:3] for row in page.locator("#site tr").all_inner_texts()[1:]}
        assert page.evaluate("() => report.map.picture.visible")
        assert page.evaluate("() => report.map.siteCorners()[0]") == [-1.0, -2.0, 0.0]
        labels = page.evaluate("() => report.worldChart.labels.source.data.label")
        verdicts = page.evaluate("() => report.verdictChart.labels.source.data.label")
        assert [label.split(":")[0] for label in verdicts] == list(log.robots)
        assert "usable: the robot may drive" in page.locator("#verdicts-legend").inner_text()
        assert page.locator("#figures .note").first.inner_text() == "world RMSE"
        assert "of the time with a world pose" in page.locator("#figures").inner_text()
        page.get_by_role("button", name="r2", exact=True).first.click()
        assert page.locator("#peers").is_visible()
        assert not page.locator("#site").is_visible()
        page.locator("#site-choice").click()
        assert "view=site" in page.url
    updates = json.loads((tmp_path / "out/summary.json").read_text())["ticks"]
    poses = (tmp_path / "out/team_frame.csv").read_text()
    shares = {label.split(":")[0]: float(label.split()[1]) for label in labels}
    assert shares == pytest.approx({name: 100 * poses.count(f",{name},world,") / updates for name in log.robots}, abs=1)
    assert rows.keys() == log.truth.keys()
    for name in log.robots:
        assert list(map(float, rows[name])) == pytest.approx(log.truth[name][-1, 1:3], abs=1.0)


@pytest.mark.parametrize("offset", [(0, 0, 0), (3, -2, 0), (40, 10, 2.5)])
def test_two_maps_that_differ_are_noticed(offset: tuple[float, float, float]) -> None:
    log = simulate(replace(SCENARIO, fixes=("map",), nlos=0.1))
    other = [Fix("r2", t, *se2.compose(offset, pose).tolist()) for t, *pose in log.truth["r2"].tolist()]
    found = check_maps(replace(log, measurements=in_order([*log.measurements, *other])), log.settings())
    assert any("maps of r1 and r2 differ" in finding.what for finding in found) == any(offset)
    by_hand = in_order([*log.measurements, *(replace(fix, by_operator=True) for fix in other)])
    assert not list(check_maps(replace(log, measurements=by_hand), log.settings()))


@pytest.mark.parametrize("offset", [(3, -2, 0), (40, 10, 2.5)])
def test_a_localizer_that_jumps_has_no_other_map(offset: tuple[float, float, float]) -> None:
    log = simulate(replace(SCENARIO, fixes=("map",), nlos=0.1))
    rows = log.truth["r2"].copy()
    rows[len(rows) // 3 :, 1:] = se2.compose(offset, rows[len(rows) // 3 :, 1:])
    other = [Fix("r2", *row) for row in rows.tolist()]
    assert not list(check_maps(replace(log, measurements=in_order([*log.measurements, *other])), log.settings()))


@pytest.mark.long
def test_the_live_page_places_tags_through_a_robot(browser: Browser) -> None:
    views = {
        "r1": RobotView({"<b>tag": peer_at(2.0, 0.0, Status.POSITION)}, world_pose=(10.0, 5.0, pi / 2, 0.1)),
        "r2": RobotView({}, age=9.0, world_pose=(1.0, 1.0, 0.0, 0.1)),
    }
    with served() as page, opened(browser, page.url, offline=False) as tab:
        page.show(snapshot("site", list(views), views, "", wrong_fixes=["r1"]))
        tab.wait_for_selector("#site td")
        rows = [row.split()[:3] for row in tab.locator("#site tr").all_inner_texts()[1:]]
        assert rows == [["<b>tag", "10.00", "7.00"], ["r1", "10.00", "5.00"], ["r2", "–", "–"]]
        assert tab.evaluate("() => live.map.incidents.source.data.text") == ["fix fault"]


@pytest.mark.long
def test_the_live_page_draws_the_probable_candidates_of_robots_that_still_report(browser: Browser) -> None:
    found = [
        WorldCandidate(share, np.array([x, 1.0, 0.0]), 0.01 * np.eye(3)) for x, share in enumerate((0.7, 0.2, 0.01))
    ]
    views = {"<b>r1": RobotView({}, world_candidates=found), "r2": RobotView({}, age=9.0, world_candidates=found)}
    with served() as page, opened(browser, page.url, offline=False) as tab:
        page.show(snapshot("site", list(views), views, ""))
        tab.wait_for_selector("#site td")
        assert tab.evaluate("() => live.map.labels.source.data.text") == ["<b>r1? 70 %", "<b>r1? 20 %"]
        assert tab.evaluate("() => [...live.map.robots.source.data.x]") == [0, 1]
        assert "candidate of Monte Carlo localization" in tab.locator("#map-legend").inner_text()


@pytest.mark.long
def test_the_report_draws_the_candidates_of_the_shown_time(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    write_folder(simulate(replace(FLOOR_TEAM, robots=3, steps=80, walls="heavy", fixes=("map",))), tmp_path / "log")
    dgorl("run", tmp_path / "log", "-o", tmp_path / "out")
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        page.wait_for_selector("body[data-ready=yes]")
        views = page.evaluate("() => report.data.views")
        robot, index, found = next(
            (robot, index, found)
            for robot in views
            for index, found in views[robot]["world_candidates"].items()
            if found
        )
        for shown, count in ((index, len(found)), (0, 0)):
            page.evaluate(f"() => report.seek({shown})")
            names = page.evaluate("() => report.map.robots.source.data.name")
            assert names.count(robot) == count + 1  # One marker is the ground truth.
        assert "candidate of Monte Carlo localization" in page.locator("#map-legend").inner_text()


@pytest.mark.long
def test_the_live_page_draws_the_site_map_only_in_the_world_frame(browser: Browser, tmp_path: Path) -> None:
    site_map = read_site_map(write_map(tmp_path, ROOM))
    with served(site_map=site_map) as page, opened(browser, page.url, offline=False) as tab:
        page.show(snapshot("site", ["r1"], {"r1": RobotView({"r2": peer_at(2.0, 0.0, Status.TRACKED)})}, ""))
        tab.wait_for_selector("#peers li")
        assert not tab.evaluate("() => live.map.picture.visible")
        page.show(snapshot("site", ["r1"], {"r1": RobotView({}, world_pose=(1.0, 1.0, 0.0, 0.1))}, ""))
        tab.wait_for_selector("#site td")
        assert tab.evaluate("() => live.map.picture.visible")
        assert tab.locator("#map-title").inner_text() == "Site"


@pytest.mark.long
def test_a_site_map_that_cannot_be_drawn_is_reported(dgorl: Dgorl, tmp_path: Path) -> None:
    write_folder(simulate(Scenario(robots=2, steps=10, sensors=("range",))), tmp_path / "log")
    command = "run", tmp_path / "log", "-o", tmp_path / "out", "--site-map", write_map(tmp_path, ROOM)
    assert "the site map is not drawn" in dgorl(*command).stderr
    assert "remove --no-report" in dgorl(*command, "--no-report").stderr


@pytest.mark.long
def test_a_site_map_is_drawn_under_a_world_pose_that_is_too_uncertain_to_publish() -> None:
    log = simulate(Scenario(robots=2, steps=20, sensors=("range",), fixes=("map",)))
    # A strict `status.accuracy` concerns only peers, so the fixes themselves have to be rough.
    rough = (
        replace(m, sigma=4.0, heading_sigma=0.1, covariance=None) if isinstance(m, Fix) else m for m in log.measurements
    )
    log = replace(log, measurements=tuple(rough))
    records = collect(replay(log, log.settings({}), initial="unknown"), log.truth)
    assert not any(pose.frame == "world" for own in records.team_poses.values() for pose in own.values())
    assert has_world_frame(records)


@pytest.mark.long
def test_the_report_shows_one_robot_and_each_anchor_once(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    log = parked_log(6)
    write_folder(replace(log, measurements=in_order([*log.measurements, Fix("cart", 3, 3, 5, 1)])), tmp_path / "log")
    dgorl("run", tmp_path / "log", "-o", tmp_path / "out")
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        page.set_viewport_size({"width": 1400, "height": 900})
        page.wait_for_selector("body[data-ready=yes]")
        assert page.locator("#about").inner_text().startswith("1 robot · 4 beacons")
        for index in (3, 11):
            page.evaluate(f"() => report.seek({index})")
            assert sorted(page.evaluate("() => report.map.labels.source.data.text")) == ["a0", "a1", "a2", "a3", "cart"]
        assert page.locator("#site").evaluate("(table) => table.offsetWidth <= table.parentElement.clientWidth")
