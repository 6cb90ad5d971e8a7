"""The report shows gaps, faults and times of day."""

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from dgorl.io.dates import format_date
from dgorl.logs.writer import write_folder
from dgorl.measurements import known_at
from tests.cli.pages.browser import opened
from tests.support.commandline import Dgorl
from tests.support.outages import AT_14_30_UTC, circling_team, r3_fails

if TYPE_CHECKING:
    from playwright.sync_api import Browser


@pytest.mark.long
def test_a_fault_is_marked_and_an_outage_stays_blank(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    log = circling_team(160, r3_fails, origin=AT_14_30_UTC)
    rows = tuple(m for m in log.measurements if not 70 < known_at(m) - AT_14_30_UTC < 150)
    write_folder(replace(log, measurements=rows), tmp_path / "log")
    assert (
        "radio of r3 was silent" in dgorl("run", tmp_path / "log", "--initial", "known", "-o", tmp_path / "out").stdout
    )
    with opened(browser, (tmp_path / "out/report.html").as_uri() + "#t=40") as page:
        page.wait_for_selector("body[data-ready=yes]")
        assert "radio of r3" in page.locator("main > section").first.inner_text()
        assert page.locator("#clock").inner_text() == f"at {format_date(AT_14_30_UTC + 40)}"
        assert page.evaluate("report.map.incidents.source.data.text") == ["radio fault"]
        assert "r3: radio fault" in page.evaluate("report.statusChart.labels.source.data.label")
        for chart in ("statusChart", "linkChart"):
            bars = page.evaluate(f"report.{chart}.bars.source.data")
            assert not any(left < 149 and right > 85 for left, right in zip(bars["left"], bars["right"], strict=True))
