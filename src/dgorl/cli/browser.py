"""Serves the live view in a web browser, for a team on the network, a replay, a fleet or a closed loop."""

import os
import subprocess
import sys
import time
import webbrowser
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from itertools import chain, tee
from pathlib import Path
from typing import IO, Any

from dgorl.cli.watch_table import STALLED, describe_reporting, format_clock, number, remarks
from dgorl.cli.watcher import Watcher
from dgorl.errors import ConfigurationError
from dgorl.estimate import Estimate
from dgorl.io.dates import date_suffix
from dgorl.io.text import printable
from dgorl.measurements import WORLD
from dgorl.replay import Tick
from dgorl.runtime.resources import supervised_process
from dgorl.sensing.faults import FIX
from dgorl.simulation.closed_loop import LoopStep
from dgorl.tools.evaluation.outages import outages_in
from dgorl.tools.plotting.page.contents import site_pose
from dgorl.tools.plotting.page.server import LOOPBACK, served
from dgorl.tools.plotting.page.site_map import SiteMap
from dgorl.tools.plotting.page.snapshot import LATE_AFTER_S, RobotView, snapshot

REFRESH_PERIOD_S = 0.35
"""The time between refreshes. It is shorter than the 0.5 s between the telemetry messages of a robot."""


def announce(url: str, stream: IO[str]) -> None:
    """Print the address of the page, and open it in a browser if there is a display."""
    print(f"live view: {printable(url)}", file=stream, flush=True)
    if sys.platform == "darwin" or os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"):
        webbrowser.open(url)


def browse(watcher: Watcher, robot: str | None, host: str, port: int, site_map: SiteMap | None = None) -> None:
    """Serve the live view of a team until interrupted. The page initially shows the estimates of ``robot``."""
    with served(host, port, site_map) as page:
        announce(page.url + (f"#ego={robot}" if robot else ""), sys.stdout)
        while True:
            for _ in watcher.listen(REFRESH_PERIOD_S):
                pass
            if page.watched:
                page.show(team_snapshot(watcher))


def team_snapshot(watcher: Watcher) -> dict[str, Any]:
    """Return the data for one refresh of the live view, taken from each robot's latest telemetry."""
    state, views = watcher.state(), {}
    for name, seen in watcher.watch.robots.items():
        if seen.latest is not None:
            telemetry = state["robots"][name]["says"]
            facts = {
                "clock [s]": format_clock(state["robots"][name]["clock"]),
                "sent [B/s]": number(telemetry["sent_bytes_per_s"], 0),
                "update [ms]": number(telemetry["tick_ms"], 1),
                "version": telemetry["version"],
            }
            report = seen.latest.report
            views[name] = replace(
                _view_of(report, watcher.team.anchors_for(name)),
                age=telemetry["s_ago"],
                details=facts,
                losses=report.losses,
                lateness=seen.latest.lateness,
            )
    names = list(dict.fromkeys([*watcher.team.robots, *sorted(watcher.team.configuration.tags)]))
    stalled = [
        name for name, view in views.items() if view.age < LATE_AFTER_S and state["robots"][name]["says"]["stalled"]
    ]
    return snapshot(
        f"Team {state['team']}",
        names,
        views,
        describe_reporting(state["robots"]),
        remarks(state),
        stalled=stalled,
        silent_radios=state["silent_radios"],
        wrong_fixes=state["wrong_fixes"],
        stopped=state["stopped"],
    )


def _view_of(estimate: Estimate, anchors: Mapping[str, Sequence[float]] | None) -> RobotView:
    verdict = estimate.world_verdict
    candidates = verdict.candidates if verdict and verdict.has_world_frame else ()
    world_pose = site_pose(estimate.team_pose)
    return RobotView(estimate.peers, anchors=anchors, world_pose=world_pose, world_candidates=candidates)


@contextmanager
def serve_replay(
    ticks: Iterable[Tick],
    title: str,
    robots: tuple[str, ...],
    host: str,
    anchors: Mapping[str, Sequence[float]] | None = None,
    site_map: SiteMap | None = None,
) -> Iterator[Iterator[Tick]]:
    """Yield an iterator over the updates that also shows them in a browser. A slow browser never delays it."""
    with served(host, site_map=site_map) as page:
        announce(page.url, sys.stderr)

        def show_and_yield() -> Iterator[Tick]:
            last = 0.0
            for tick in ticks:
                if page.watched and time.monotonic() - last > REFRESH_PERIOD_S:
                    last = time.monotonic()
                    views = {
                        ego: _view_of(each, anchors if ego == WORLD else None) for ego, each in tick.estimates.items()
                    }
                    stalled = [ego for ego, estimate in tick.estimates.items() if estimate.stalled]
                    faults = outages_in(tick)
                    warnings = [*(f"{ego}: {STALLED}" for ego in stalled), *(fault.what for fault in faults)]
                    silent = [fault.robot for fault in faults if fault.is_silence]
                    lost = [fault.robot for fault in faults if fault.sensor == FIX]
                    when = f"{tick.stamp:.1f} s of the log{date_suffix(tick.stamp)}"
                    page.show(
                        snapshot(
                            title,
                            robots,
                            views,
                            when,
                            warnings,
                            stalled=stalled,
                            silent_radios=silent,
                            wrong_fixes=lost,
                        )
                    )
                yield tick

        yield show_and_yield()


def watch(steps: Iterable[LoopStep], speed: float = 1.0) -> Iterator[LoopStep]:
    """Yield the steps of a closed loop at ``speed`` times real time, and show the robots' estimates in a browser.

    The address of the page is printed. Raises MissingExtraError without Bokeh.
    """
    if not speed > 0:
        raise ConfigurationError(f"speed must be positive, got {speed}; 1 is real time")
    rest = iter(steps)
    if (first := next(rest, None)) is None:
        return
    steps, shown = tee(chain([first], rest))
    ticks = (Tick(step.stamp, step.estimates, {}) for step in shown)
    with serve_replay(ticks, "Closed loop", tuple(first.truth), LOOPBACK) as showing:
        began = time.monotonic()
        for _, step in zip(showing, steps, strict=True):
            time.sleep(max(began + (step.stamp - first.stamp) / speed - time.monotonic(), 0.0))
            yield step


@contextmanager
def monitor_process(team: Path, host: str, site_map: Path | None = None) -> Iterator[None]:
    """Run ``dgorl monitor --browser`` for a fleet in a separate process, so that it cannot block the agents' input."""
    command = [sys.executable, "-m", "dgorl", "monitor", "--team", str(team), "--browser", "--host", host]
    if site_map is not None:
        command += ["--site-map", str(site_map.absolute())]
    with supervised_process(command, stdin=subprocess.DEVNULL, stdout=sys.stderr):
        yield
