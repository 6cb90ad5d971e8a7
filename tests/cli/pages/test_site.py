"""Commands and pages show the site and wrong fixes."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from dgorl import Fix, Scenario, se2, simulate
from dgorl.diagnostics.incidents import check_incidents
from dgorl.diagnostics.maps import check_maps
from dgorl.logs.log import in_order
from dgorl.logs.writer import write_folder
from tests.cli.pages.browser import opened
from tests.support.commandline import Dgorl

if TYPE_CHECKING:
    from playwright.sync_api import Browser

SCENARIO = Scenario(robots=3, steps=240, area=16, route="warehouse", sensors=("range",), people=1)


@pytest.mark.long
def test_the_report_shows_the_site_and_the_lost_robot(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    log = simulate(replace(SCENARIO, fixes=("lost", "docks")))
    write_folder(log, tmp_path / "log")
    wrong = re.compile(r"fixes of r1 contradicted .* from t = 6\d\.\d to 9\d\.\d s")
    assert wrong.search(" ".join(dgorl("run", tmp_path / "log", "-o", tmp_path / "out").stdout.split()))
    assert any(wrong.search(finding.what) for finding in check_incidents(log, log.settings()))
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        page.wait_for_selector("body[data-ready=yes]")
        assert wrong.search(page.locator("#warnings").inner_text())
        rows = {row.split()[0]: row.split()[1:3] for row in page.locator("#site tr").all_inner_texts()[1:]}
    assert rows.keys() == log.truth.keys()
    for name in log.robots:
        assert list(map(float, rows[name])) == pytest.approx(log.truth[name][-1, 1:3], abs=1.0)


@pytest.mark.parametrize("offset", [(0, 0, 0), (3, -2, 0), (40, 10, 2.5)])
def test_two_maps_that_differ_are_noticed(offset: tuple[float, float, float]) -> None:
    log = simulate(replace(SCENARIO, fixes=("map",), nlos=0.1))
    other = [Fix("r2", t, *se2.compose(offset, pose).tolist()) for t, *pose in log.truth["r2"].tolist()]
    found = check_maps(replace(log, measurements=in_order([*log.measurements, *other])), log.settings())
    assert any("maps of r1 and r2 differ" in finding.what for finding in found) == any(offset)
