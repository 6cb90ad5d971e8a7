"""The report works in a browser, for every viewpoint and time, on desktop and phone screens."""

import csv
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import pytest

from dgorl import Range, Scenario, YawRate, simulate
from dgorl.logs.writer import write_folder
from tests.cli.pages.browser import DESKTOP, PHONE, opened
from tests.support.commandline import Dgorl
from tests.support.outages import circling_team
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page


def ready(page: Page) -> Page:
    """Wait until all charts are drawn."""
    page.wait_for_selector("body[data-ready=yes]")
    return page


def text(page: Page, selector: str) -> str:
    return page.locator(selector).first.inner_text()


def go_to(page: Page, fragment: str, time: str) -> None:
    """Change the URL's fragment, and wait until the page shows its time."""
    page.evaluate("(fragment) => { location.hash = fragment }", fragment)
    page.wait_for_function("(time) => document.getElementById('now').textContent === time", arg=time)


@pytest.fixture(scope="module")
def page(browser: Browser, results: Path) -> Iterator[Page]:
    """One open report for the tests that do not disturb each other, because drawing it takes seconds."""
    with opened(browser, (results / "report.html").as_uri(), scheme="dark") as shown:
        yield ready(shown)


@pytest.mark.parametrize(("size", "scheme"), [(PHONE, "dark"), *slow((DESKTOP, "light"))], ids=["phone", "desktop"])
def test_playback_and_viewpoint_selection(browser: Browser, results: Path, size: tuple[int, int], scheme: str) -> None:
    with opened(browser, (results / "report.html").as_uri(), size, scheme) as page:
        ready(page)
        assert text(page, "h1") == "small"
        bar, chart = (page.locator(part).bounding_box() for part in (".time", "#map"))
        assert bar["y"] + bar["height"] <= chart["y"], "the play bar covers the map"
        assert text(page, "#now") == "6.0 s"
        page.locator("#slider").press("Home")
        assert text(page, "#now") == "0.5 s"
        page.locator("#egos button", has_text="r2").click()
        assert text(page, ".ego") == "r2"
        page.locator("#peers .name", has_text="r3").click()
        assert text(page, ".selected-pair") == "r2 → r3"
        assert text(page, "#speed") == "× 1", "a short log plays in real time"
        page.locator("#speed").click(click_count=3)
        assert text(page, "#speed") == "× 8"
        page.locator("#play").click()
        page.wait_for_function("() => document.getElementById('now').textContent === '6.0 s'")
        assert text(page, "#play") == "Play"
        assert page.url.endswith("#ego=r2&peer=r3&t=5.5")
        canvases = page.locator("canvas")
        assert canvases.count() >= 7
        assert page.evaluate("() => document.documentElement.scrollWidth <= innerWidth"), (
            "the page is wider than the screen"
        )


@pytest.mark.slow
def test_the_map_and_its_legend_fit_the_first_screen_of_a_desktop(page: Page) -> None:
    page.evaluate("() => scrollTo(0, 0)")
    bar, chart, legend = (page.locator(part).bounding_box() for part in (".time", "#map", "#map-legend"))
    assert bar["y"] + bar["height"] <= chart["y"], "the play bar covers the map"
    assert legend["y"] + legend["height"] <= DESKTOP[1]
    assert page.evaluate("() => document.documentElement.scrollWidth <= innerWidth")


@pytest.mark.slow
def test_the_url_selects_a_pair_and_a_time(page: Page) -> None:
    go_to(page, "#ego=r3&peer=r2&t=2.4", "3.0 s")
    assert text(page, ".selected-pair") == "r3 → r2"
    page.evaluate("() => { location.hash = '#ego=nobody&peer=<b>&t=x' }")
    page.locator(".selected-pair", has_text="r3 → r1").first.wait_for()
    go_to(page, "#ego=r1&t=0", "0.5 s")
    assert text(page, ".ego") == "r1"


WHILE_DRAWING = """
window.frames_before = 0;
const look = () => {
  if (document.body?.dataset.ready) return;
  const buttons = [...document.querySelectorAll("#egos button")];
  if (window.report && window.frames_before++ === 0) buttons.find((each) => each.textContent === "r2").click();
  requestAnimationFrame(look);
};
requestAnimationFrame(look);
"""


@pytest.mark.slow
def test_it_can_be_used_before_all_figures_are_drawn(browser: Browser, results: Path) -> None:
    """A click that comes while the charts are being created is handled, and the charts reflect it."""
    with opened(browser, "about:blank") as page:
        page.add_init_script(WHILE_DRAWING)
        page.goto((results / "report.html").as_uri())
        assert text(ready(page), ".selected-pair") == "r2 → r1"
        assert page.evaluate("() => window.frames_before") >= 4


POSITION_OF_R2 = """() => {
    const { figure, robots } = window.report.map;
    const { x, y, name } = robots.source.data;
    const k = name.lastIndexOf("r2");
    const view = Bokeh.index.find_one_by_id(figure.id);
    const { left, top } = document.getElementById("map").getBoundingClientRect();
    const frame = view.frame;
    return [left + frame.x_scale.compute(x[k]), top + frame.y_scale.compute(y[k])];
}"""


def test_clicking_a_robot_selects_its_viewpoint(page: Page) -> None:
    """Bokeh lays out and paints the map some frames after a change, so an early click may miss the robot."""
    page.evaluate("() => scrollTo(0, 0)")
    go_to(page, "#ego=r1&t=0", "0.5 s")
    go_to(page, "#ego=r1&t=5.5", "6.0 s")
    for _ in range(30):
        page.mouse.click(*page.evaluate(POSITION_OF_R2))
        page.wait_for_timeout(1000)
        if text(page, ".ego") != "r1":
            break
    assert text(page, ".ego") == "r2"


def test_bounds_stay_inside_the_charts_while_a_peer_is_not_located(page: Page) -> None:
    for chart, highest in (("positionChart", 400), ("headingChart", 180)):
        drawn, top = page.evaluate(
            """(name) => {
                const chart = report[name];
                chart.draw([0, 1, 2], "442", [0.1, 0.2, 0.3], [0.5, 0.5, 400], report.statusColors);
                return [Math.max(...chart.bound.source.data.high), chart.figure.y_range.end];
            }""",
            chart,
        )
        assert highest == drawn < top < 1.5 * highest


def test_the_terms_of_the_paper_have_tooltips(page: Page) -> None:
    for term in ("(RPMG)", "(ERPMG)", "rank"):
        assert term.strip("()") in page.get_by_text(term).get_attribute("title")


@pytest.mark.parametrize("chart", ["calibration", "contacts"])
def test_internals_are_folded_away_until_they_are_opened(page: Page, chart: str) -> None:
    assert not page.locator(f"#{chart}").is_visible()
    page.locator(f"#{chart}-section summary").click()
    canvas = page.locator(f"#{chart} canvas").first
    page.wait_for_function("(canvas) => canvas.clientWidth > 500", arg=canvas.element_handle())
    assert canvas.is_visible()


def test_every_chart_has_a_legend(page: Page) -> None:
    entries = page.eval_on_selector_all(".chart + .legend", "(legends) => legends.map((each) => each.children.length)")
    assert len(entries) == page.locator(".chart").count()
    assert min(entries) > 0


@pytest.mark.slow
def test_a_tag_has_a_marker_of_its_own_and_no_heading(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    team = Scenario(robots=3, people=1, route="warehouse", area=14.0, period=0.2, steps=40, sensors=("range",))
    write_folder(simulate(team), tmp_path / "log")
    done = dgorl("run", tmp_path / "log", "--initial", "known", "--ego", "r1", "-o", tmp_path / "out")
    assert done.stdout.startswith("3 robots and 1 tag, "), done.stderr
    with opened(browser, f"{(tmp_path / 'out/report.html').as_uri()}#peer=p1") as page:
        assert text(ready(page), "#about").startswith("3 robots and 1 tag")
        assert "diamond" in page.evaluate("report.map.robots.source.data.marker")
        assert "tag" in text(page, "#map-legend")
        assert "Heading" not in text(page, "#peers li.selected")
        assert page.locator("#heading-section").is_hidden()
        page.locator("#peers .name", has_text="r2").click()
        assert "Heading" in text(page, "#peers li.selected")
        assert page.locator("#heading-section").is_visible()


def test_the_report_can_be_printed(page: Page) -> None:
    assert page.pdf().startswith(b"%PDF")


def test_a_log_without_faults_has_no_list_of_them(page: Page) -> None:
    assert page.locator("#warnings-section").is_hidden()


MARKUP = "<img src=x onerror=alert(1)>{{data}}"


@pytest.fixture(scope="module")
def unusual(browser: Browser, dgorl: Dgorl, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Page]:
    """The report of a smoothed log with markup in its name and gyros in deg/s, opened at a pair and a time."""
    folder = tmp_path_factory.mktemp("unusual")
    log = simulate(Scenario(robots=3, area=10.0, steps=40, sensors=("range",), gyro=True))
    wrong = (
        replace(m, yaw_rate=float(np.degrees(m.yaw_rate))) if isinstance(m, YawRate) else m for m in log.measurements
    )
    write_folder(replace(log, measurements=tuple(wrong)), folder / MARKUP)
    done = dgorl("run", folder / MARKUP, "--smooth", "--initial", "known", "--ego", "r3", "--out", folder / "out")
    assert done.returncode == 0, done.stderr
    assert f"Report: {folder / 'out' / 'report.html'}" in done.stdout
    with opened(browser, f"{(folder / 'out/report.html').as_uri()}#ego=r3&peer=r2&t=2.4") as shown:
        yield ready(shown)


@pytest.mark.slow
def test_a_shared_link_opens_at_its_pair_and_time(unusual: Page) -> None:
    assert (text(unusual, ".selected-pair"), text(unusual, "#now")) == ("r3 → r2", "3.0 s")


def test_log_names_are_not_interpreted_as_html(unusual: Page) -> None:
    assert text(unusual, "h1") == MARKUP
    assert unusual.locator("img").count() == 0
    unusual.locator("summary", has_text="Configuration").click()
    assert MARKUP in text(unusual, "#configuration")


def test_a_smoothed_run_shows_its_trajectories_beside_the_other_methods(unusual: Page) -> None:
    captions = unusual.locator("#trajectories figcaption").all_inner_texts()
    assert captions == ["Dead reckoning", "Live estimate", "Smoothed"]
    assert unusual.locator("#trajectories path").count() == 3 * 3 * 2


def test_sensor_faults_are_listed(unusual: Page) -> None:
    assert re.search(r"r1: since t = 0\.\d s, the gyro reports deg/s", text(unusual, "#warnings"))


@pytest.mark.slow
def test_the_demo_shows_its_racks_and_every_candidate(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    done = dgorl("demo", "--out", tmp_path)
    assert "stuck" not in done.stdout, "all robots of the demo are sound"
    with opened(browser, (tmp_path / "report.html").as_uri()) as page:
        assert ready(page).evaluate("report.map.obstacles.source.data.left.length") == 4
        assert "rack" in text(page, "#map-legend")
        hidden_by_update = page.evaluate("""() => {
          const updates = new Set(Object.values(report.data.pairs.r1).flatMap((pair) => Object.keys(pair.candidates)));
          return [...updates].filter((index) => index % 8 === 0).map((index) => {
            report.seek(Number(index));
            const [{ x, y }, { x_range, y_range }] = [report.map.robots.source.data, report.map.figure];
            const isOutside = (value, range) => value < range.start || value > range.end;
            return x.filter((_, k) => isOutside(x[k], x_range) || isOutside(y[k], y_range)).length;
          });
        }""")
        assert set(hidden_by_update) == {0}


def test_a_trace_is_written_and_drawn_with_the_events(browser, dgorl, tmp_path):
    write_folder(simulate(Scenario(robots=3, steps=30, area=15, sensors=("range",))), tmp_path / "log")
    done = dgorl("run", tmp_path / "log", "--initial", "known", "--trace", "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    rows = csv.DictReader((tmp_path / "out/innovations.csv").read_text().splitlines())
    written = [float(row["innovation"]) for row in rows if {row["robot"], row["peer"]} == {"r1", "r3"}]
    assert len(written) > 10
    assert (tmp_path / "out/weights.csv").exists()
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        ready(page).locator("#egos button", has_text="r1").click()
        page.locator("#peers .name", has_text="r3").click()
        drawn = page.evaluate("() => Array.from(report.innovationChart.dots.source.data.value)")
        assert sorted(drawn) == pytest.approx(sorted(written), abs=0.005)
        assert re.search(r"transition\s+known\s+proven", text(page, "#event-list"))
        assert "because it has a known initial pose" in text(page, "#event-list")
        assert "changed a pose" in text(page, "#event-list tr")


def test_all_times_are_those_of_the_log(browser: Browser, dgorl: Dgorl, tmp_path: Path) -> None:
    write_folder(circling_team(12, origin=1003.0), tmp_path / "log")
    assert dgorl("run", tmp_path / "log", "--initial", "known", "--out", tmp_path / "out").returncode == 0
    first_event = next(csv.DictReader((tmp_path / "out/events.csv").read_text().splitlines()))
    *_, last_update = csv.DictReader((tmp_path / "out/relative/r1/r2.csv").read_text().splitlines())
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        assert text(ready(page), "#now") == f"{float(last_update['t']):.1f} s"
        assert text(page, "#clock") == f"at {text(page, '#now')}"
        assert f"at {text(page, '#now')}" in page.locator("#contacts-note").text_content()
        assert text(page, "#event-list td") == f"{float(first_event['t']):.1f} s"
        ticks = page.evaluate("""() => {
          const [{ ticker, formatter }] = report.statusChart.figure.xaxes;
          return formatter.doFormat(ticker.get_ticks_no_defaults(0, 10, 0, 2).major);
        }""")
        assert {"1005 s", "1010 s"} <= set(ticks)


def test_the_map_and_the_chart_show_a_link_as_blocked_at_the_same_times(
    browser: Browser, dgorl: Dgorl, tmp_path: Path
) -> None:
    log = circling_team(22)
    lengthened = (
        replace(m, range=m.range + 1.5) if isinstance(m, Range) and m.peer == "r2" and 11 < m.stamp <= 13 else m
        for m in log.measurements
    )
    write_folder(replace(log, measurements=tuple(lengthened)), tmp_path / "log")
    done = dgorl("run", tmp_path / "log", "--initial", "known", "--out", tmp_path / "out")
    with opened(browser, (tmp_path / "out/report.html").as_uri()) as page:
        assert text(ready(page), "#blocked-note").removesuffix(".") in " ".join(done.stdout.split())
        in_chart, on_map = page.evaluate("""() => {
          const { t, start } = report.data;
          const chart = report.linkHistory("r1").get("r2");
          const times = (isBlocked) => t.filter((_, k) => isBlocked(k)).map((each) => start + each);
          const isOnMap = (k) => report.linksAt(k).some(({ state }) => state === "nlos");
          return [times((k) => chart[k] === "nlos"), times(isOnMap)];
        }""")
    assert in_chart == on_map == [11.5, 12.0, 12.5, 13.0]
