"""The live page shows the latest snapshot, and only to requests that carry the token."""

import signal
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import numpy as np
import pytest

from dgorl.errors import DgorlError
from dgorl.estimate import PeerEstimate, PeerHypothesis, Status
from dgorl.tools.plotting.page.server import served
from dgorl.tools.plotting.page.snapshot import RobotView, snapshot
from tests.cli.pages.browser import DESKTOP, PHONE, opened
from tests.support.commandline import INTERRUPTED, command, error_line, killed_afterward
from tests.support.live.live_team import live_team
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

if TYPE_CHECKING:
    from playwright.sync_api import Browser

TEAM = ("r1", "r2", "r3", "r4")


def peer_at(x: float, y: float, status: Status = Status.TRACKED, age: float = 0.2, **more: Any) -> PeerEstimate:
    return PeerEstimate(np.array([x, y, 0.5]), np.diag([0.04, 0.01, 0.01]), status, 1.0, age, **more)


def example_snapshot(x: float = 3.0, title: str = "lab") -> dict[str, Any]:
    candidate = PeerHypothesis(0.7, np.array([0.0, -3.0, 0.0]), np.eye(3))
    ambiguous = PeerEstimate(
        None, None, Status.AMBIGUOUS, 0.7, 0.1, "two poses fit", "r3: drive a circle", (candidate, candidate)
    )
    r1 = RobotView({"r2": peer_at(x, 0.0), "r3": ambiguous, "r4": peer_at(-2.0, 1.0, age=9.0)}, losses={"r2": 0.1})
    r2 = RobotView({"r1": peer_at(-x, 0.0)}, age=6.0)
    return snapshot(title, TEAM, {"r1": r1, "r2": r2}, "2 of 4 robots are reporting", ["r4: silent <b>"])


@pytest.mark.slow
@pytest.mark.parametrize(("size", "scheme"), [(PHONE, "light"), *slow((DESKTOP, "dark"))], ids=["phone", "desktop"])
def test_the_page_shows_each_new_snapshot(browser: Browser, size: tuple[int, int], scheme: str) -> None:
    with served() as page, opened(browser, page.url, size, scheme, offline=False) as tab:
        page.show(example_snapshot())
        tab.wait_for_selector("#peers li")
        assert page.watched == 1
        rows = tab.locator("#peers li").all_inner_texts()
        assert "tracked" in rows[0]
        assert "Distance 3.0 m, bearing 0°" in rows[0]
        assert "Position within 0.49 m (95 %)" in rows[0]
        assert "Heading 29° left, within 12° (95 %)" in rows[0]
        assert "two poses fit\nSuggestion: r3: drive a circle" in rows[1]
        assert "tracked, 9 s old" in rows[2]
        assert tab.locator("#peers li.late").count() == 1
        assert tab.locator("#warnings p").inner_text() == "r4: silent <b>"
        page.show(example_snapshot(5.0, "<i>other</i>"))
        tab.locator("#peers li", has_text="Distance 5.0 m").wait_for()
        trajectories = tab.evaluate("() => live.map.trails.source.data.xs.map((xs) => Array.from(xs))")
        assert [3, 5] in trajectories, "the trajectory of r2 is drawn, although the map is in the body frame"
        assert tab.evaluate("() => live.map.figure.xaxes[0].axis_label") == "forward of r1 [m]"
        assert tab.locator("h1").inner_text() == "<i>other</i>"
        tab.locator("#peers .status").first.click()
        assert "The position and the heading are accurate." in tab.locator("#peers li").first.inner_text()
        tab.locator("#egos button", has_text="r2").click()
        assert tab.locator("#clock").inner_text() == "silent for 6 s"
        assert tab.url.endswith("#ego=r2")
        assert tab.evaluate("() => document.documentElement.scrollWidth <= innerWidth"), (
            "the page is wider than the screen"
        )


def http_status(url: str) -> int:
    try:
        with urllib.request.urlopen(url, timeout=20) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        with error:
            return error.code


def test_requests_without_the_token_are_refused() -> None:
    with served() as page:
        page.show(example_snapshot())
        base_url = page.url.partition("?")[0]
        assert http_status(page.url) == 200
        for refused in (
            base_url,
            f"{base_url}?token=",
            f"{base_url}?token=x",
            f"{base_url}?token=%FF",
            f"{base_url}autoload.js",
        ):
            assert http_status(refused) in (400, 403), refused
        port = urlsplit(page.url).port
        with (
            pytest.raises(DgorlError, match=f"127.0.0.1:{port}: the live page cannot be served there"),
            served(port=port),
        ):
            pass
    with pytest.raises(OSError, match="refused"):
        urllib.request.urlopen(page.url, timeout=5)


@pytest.mark.slow
def test_a_live_team(browser: Browser, tmp_path: Path) -> None:
    """The page shows the statuses that running agents report, and Ctrl-C stops the monitor."""
    with live_team(tmp_path) as team:
        team.start("r1")
        team.start("r2")
        argv = command("monitor", "--team", team.file, "--browser", "--robot", "r2")
        process = subprocess.Popen(argv, env=INTERRUPTED, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        with killed_afterward(process):
            assert process.stdout is not None
            url = process.stdout.readline().split()[-1]
            assert url.endswith("#ego=r2")
            with opened(browser, url, scheme="dark", offline=False) as tab:
                tab.locator("#peers li", has_text="tracked").wait_for()
                assert tab.locator(".ego").first.inner_text() == "r2"
                tab.locator("#summary", has_text="2 of 3 robots are reporting").wait_for()
            process.send_signal(signal.SIGINT)
            _, errors = process.communicate(timeout=60)
            assert (process.returncode, errors) == (130, "interrupted\n")


def test_invalid_options_are_refused(dgorl: Any, tmp_path: Path) -> None:
    with live_team(tmp_path) as team:
        assert "--browser cannot be combined with" in error_line(
            dgorl("monitor", "--team", team.file, "--browser", "--json")
        )
        assert "--port must be" in error_line(dgorl("monitor", "--team", team.file, "--browser", "--port", "70000"))
