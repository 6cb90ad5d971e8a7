"""Formats a team snapshot as the table of ``dgorl monitor``."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from math import degrees
from typing import Any, Literal

from rich import box
from rich.console import Console, ConsoleOptions, Group, RenderableType, RenderResult
from rich.measure import Measurement
from rich.table import Table
from rich.text import Text

from dgorl.cli.table import LOCATED
from dgorl.cli.terminal import plain_text
from dgorl.estimate import WorldStatus
from dgorl.estimator.output.reasons import explain_stop
from dgorl.live.telemetry.report import LATE_S, describe_lateness
from dgorl.live.telemetry.site_maps import NO_MAP, SHARE_ONE_MAP, describe_different_maps
from dgorl.sensing.faults import SILENT, SILENT_ADVICE, wrong_fixes

COLORS = {"tracked": "green", "position": "cyan", "unobservable": "yellow", "ambiguous": "magenta", "isolated": "red"}
STALLED = "is stalled: it stands while its wheels report motion"
LINK_FAULTS = {"nlos": "are NLOS (non-line-of-sight)", "stale": "repeat a stale value"}
STALE_S = 3.0
"""Rows whose data is older than this many seconds are shown in gray."""
GRAY = "bright_black"
COLUMNS = (
    "clock\n[s]", "sent\n[B/s]", "peer", "status", "x\n[m]", "y\n[m]", "θ\n[°]", "1σ\n[m]", "1σ\n[°]", "age\n[s]",
    "loss\n[%]",
)  # fmt: skip
TEXT_COLUMNS = ("peer", "status")
LEFT_OUT: Sequence[Collection[int]] = ((), (0, 1), (0, 1, 10), (0, 1, 8, 9, 10), (0, 1, 6, 8, 9, 10))
"""The column indices to omit, for successively narrower terminals."""
LISTED_ANCHORS = 12
WIDTH = 100
"""The number of characters that the full table needs."""


def tables(state: Mapping[str, Any], ego: str | None) -> RenderableType:
    """Return a table with one row for each robot and peer, followed by remarks.

    If ``ego`` is given, only that robot is shown, together with the reasons why its peers are not located.
    """
    robots = state["robots"]
    reporting = {name: r for name, r in robots.items() if r["says"] is not None and ego in (None, name)}
    parts: list[RenderableType] = [plain_text(f"Team {state['team']}: {describe_reporting(robots)}", style="bold")]
    if reporting:
        parts.append(_Fitted(reporting, state.get("without_heading", ())))
    if anchors := state.get("anchors"):
        listed = ", ".join(f"{name} ({x:g}, {y:g})" for name, (x, y) in islice(anchors.items(), LISTED_ANCHORS))
        more = f" and {len(anchors) - LISTED_ANCHORS} more" if len(anchors) > LISTED_ANCHORS else ""
        parts.append(plain_text(f"Anchors: {listed}{more}"))
    if ego is not None and reporting:
        parts.extend(_reasons(reporting[ego]["says"]["peers"]))
    parts.extend(plain_text(line, style="yellow") for line in remarks(state, ego))
    return Group(*parts)


@dataclass(frozen=True)
class _Fitted:
    """The table of the reporting robots. It omits columns until it fits the terminal."""

    reporting: Mapping[str, Any]
    without_heading: Collection[str]

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        unlimited = options.update(max_width=1000)
        tables = map(self._table, LEFT_OUT)
        fitting = (each for each in tables if Measurement.get(console, unlimited, each).maximum <= options.max_width)
        yield next(fitting, None) or self._table(LEFT_OUT[-1])

    def _table(self, left_out: Collection[int]) -> Table:
        table = Table(box=box.SIMPLE_HEAD, padding=(0, 1, 0, 0), show_edge=False, pad_edge=False)
        table.add_column("robot", overflow="fold")
        kept = [k for k in range(len(COLUMNS)) if k not in left_out]
        for name in (COLUMNS[k] for k in kept):
            wraps = name == "peer"
            justify: Literal["left", "right"] = "left" if name in TEXT_COLUMNS else "right"
            table.add_column(Text(name), justify=justify, no_wrap=not wraps, overflow="fold" if wraps else "ellipsis")
        for name, robot in self.reporting.items():
            for first, cells, style in _rows(name, robot, self.without_heading):
                table.add_row(first, *(cells[k] for k in kept if k < len(cells)), style=style)
            table.add_section()
        return table


def remarks(state: Mapping[str, Any], ego: str | None = None) -> list[str]:
    """Return one line for each robot that is missing, misconfigured, rejected, badly calibrated or has a bad link.

    Faults and a stale team file come first. With ``ego``, the other lines are only about that robot.
    """
    lines = [f"{name}: its radio {SILENT}; {SILENT_ADVICE}" for name in state.get("silent_radios", ())]
    faults = (wrong_fixes(name, since) for name, since in state.get("wrong_fixes", {}).items())
    lines += [f"{fault.what}; {fault.advice}" for fault in faults]
    stops = (explain_stop(WorldStatus(status), name) for name, status in state.get("stopped", {}).items())
    lines += [f"{what}; {advice}" for what, advice in stops]
    if different := describe_different_maps(state.get("site_maps", {}), state.get("site_map", NO_MAP)):
        lines.append(f"{different}; {SHARE_ONE_MAP}")
    if is_stale := state.get("stale_team_file"):
        lines.append("this monitor uses a different team.yaml than all running agents; restart it with their file")
    for name, robot in state["robots"].items():
        what = []
        if robot["same_team_file"] is False and not is_stale:
            what.append("uses a different team.yaml")
        if robot["says"] is None and robot["heard_s_ago"] is None:
            what.append("is on the network, but has sent nothing yet" if robot["present"] else "is not on the network")
        elif not robot["present"]:
            what.append(f"left the network; its last message came {robot['heard_s_ago']:.0f} s ago")
        elif robot["says"] is not None and robot["heard_s_ago"] < STALE_S <= robot["says"]["s_ago"]:
            what.append(f"sends messages, but its last estimate came {robot['says']['s_ago']:.0f} s ago")
        elif not _is_reporting(robot):
            what.append(f"is silent; its last message came {robot['heard_s_ago']:.0f} s ago")
        rejected = ", ".join(f"{count} × {reason}" for reason, count in robot["rejected_here"].items())
        if rejected:
            what.append(f"messages rejected: {rejected}")
        what.extend(robot["lives_twice"])
        if robot["says"] is not None:
            says = robot["says"]
            if late := describe_lateness(says.get("lateness_s", 0.0), is_overloaded=says.get("overloaded", False)):
                what.append(late)
            what.extend(_describe_calibration(name, value) for name, value in robot["says"].get("odd", {}).items())
            what += [STALLED] * (_is_reporting(robot) and robot["says"].get("stalled", False))
            links = robot["says"].get("links", {}) if _is_reporting(robot) else {}
            what.extend(
                f"its ranges to {peer} {LINK_FAULTS[state]}" for peer, state in links.items() if state in LINK_FAULTS
            )
        if what and ego in (None, name):
            lines.append(f"{name}: {'; '.join(what)}")
    if state["strangers"] and ego is None:
        lines.append(f"these robots are on the network but not in the team file: {', '.join(state['strangers'])}")
    if state["nameless"] and ego is None:
        lines.append(f"network participants whose names are not valid robot names: {state['nameless']}")
    return lines


def _describe_calibration(parameter: str, value: float) -> str:
    """Describe a calibration parameter that is outside its normal range."""
    if parameter == "range_bias":
        return f"its ranges are {abs(value):.2f} m too {'long' if value > 0 else 'short'}"
    does = "drives" if parameter == "speed_scale" else "turns"
    return f"it {does} {100 * abs(value - 1):.0f} % {'more' if value > 1 else 'less'} than its odometry reports"


def describe_reporting(robots: Mapping[str, Any]) -> str:
    """Return a sentence that says how many robots are reporting."""
    there = sum(robot["present"] and _is_reporting(robot) for robot in robots.values())
    if not there:
        return "no robot is reporting; run `dgorl doctor --team FILE` to find the reason"
    return f"{there} of {len(robots)} robots are reporting"


def _is_reporting(robot: Mapping[str, Any]) -> bool:
    """Return whether the robot has sent telemetry recently."""
    return robot["says"] is not None and robot["says"]["s_ago"] < STALE_S


def _rows(
    name: str, robot: Mapping[str, Any], without_heading: Collection[str]
) -> Iterator[tuple[str, list[RenderableType], str]]:
    """Yield one table row per peer of a robot, as (robot name, cells, style). Only the first row carries the name."""
    says = robot["says"]
    silent = says["s_ago"] >= STALE_S
    head: list[RenderableType] = [format_clock(robot["clock"]), number(says["sent_bytes_per_s"], 0)]
    if not says["peers"]:
        yield name, [*head, "none"], GRAY if silent else ""
    for peer, seen in says["peers"].items():
        x, y, theta = seen["pose"] or (None, None, None)
        has_heading = peer not in without_heading
        stale = silent or says.get("lateness_s", 0.0) > LATE_S or (seen["age_s"] or 0.0) >= STALE_S
        cells: list[RenderableType] = [
            plain_text(peer),
            plain_text(seen["status"], style="" if stale else COLORS.get(seen["status"], "")),
            number(x, 1),
            number(y, 1),
            number(None if theta is None or not has_heading else degrees(theta), 0),
            number(seen["position_sigma_m"], 2),
            number(seen["heading_sigma_deg"] if has_heading else None, 0),
            number(seen["age_s"], 1),
            number(100 * says["loss"][peer] if peer in says["loss"] else None, 0),
        ]
        yield name, [*head, *cells], GRAY if stale else ""
        name, head = "", ["", ""]


def _reasons(peers: Mapping[str, Any]) -> list[RenderableType]:
    lines: list[RenderableType] = []
    for name, seen in peers.items():
        if seen["status"] not in LOCATED or seen["reason"]:
            said = [seen["reason"], f"suggestion: {seen['resolve_by']}" if seen["resolve_by"] else ""]
            code = f" ({seen['reason_code']})" if seen.get("reason_code") else ""
            lines.append(plain_text(f"{name} {seen['status']}{code}: {'; '.join(word for word in said if word)}"))
    return lines


def format_clock(clock: Mapping[str, Any]) -> str:
    """Format a clock's offset in seconds, with its standard deviation if there is one."""
    if clock["ahead_s"] is None:
        return "–"
    sigma = "" if clock["sigma_s"] is None else f"±{clock['sigma_s']:.3f}"
    return f"{round(clock['ahead_s'], 3) + 0.0:+.3f}{sigma}"  # Adding 0.0 avoids "-0.000".


def number(value: float | None, decimals: int) -> str:
    """Format a number for a narrow column, or a dash for None."""
    if value is None:
        return "–"
    return f"{value:.{decimals}f}" if abs(value) < 1e5 else f"{value:.0e}"
