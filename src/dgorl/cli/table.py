"""Prints the summary of a run: its scores, its input and then its advice, using only the contents of summary.json."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from rich import box
from rich.console import Console
from rich.table import Table
from rich.text import Text

from dgorl.cli.advice import as_sentences, is_explained, list_advice, list_observations, list_warnings
from dgorl.cli.floor import print_table
from dgorl.cli.terminal import describe_team, plain_text, print_line
from dgorl.configuration import tags_in
from dgorl.io.text import counted
from dgorl.tools.evaluation.floor import describe_floor
from dgorl.tools.evaluation.floor_tables import tabulate_contacts, tabulate_passages, tabulate_setups
from dgorl.tools.evaluation.world_scores import has_measured_world

LOCATED = ("position", "tracked")
MAX_ROWS = 12
"""The largest number of rows in the table that lists the peers that are not located."""
WIDE_TERMINAL = 80
"""A terminal with at least this many columns gets wider cell padding and wider headers."""
TIME_HEADER = "update\n[ms]"


class Column(NamedTuple):
    """How a table shows one score, which it multiplies by ``scale``."""

    header: str
    decimals: int = 1
    scale: float = 1.0


COLUMNS: Mapping[str, Column] = {
    "position_rmse_m": Column("position\nRMSE [m]", decimals=2),
    "heading_rmse_deg": Column("heading\nRMSE [°]"),
    "tracked_fraction": Column("located\n[%]", scale=100),
    "coverage_95": Column("in 95 %\nellipse [%]", scale=100),
    "wrong_s": Column("wrong\n[s]"),
}


def print_summary(summary: Mapping[str, Any], console: Console, account: Iterable[str] = ()) -> None:
    """Print the result, the lines of the input's ``account``, and then any problems that the run found."""
    robots, egos = summary["robots"], summary["egos"]
    is_alone = len(robots) < 2 and not any(scores["peers"] for scores in egos.values())
    is_world_first = has_measured_world(summary)
    floor = summary.get("floor")
    if floor is not None and "driving" in floor:
        print_table(tabulate_setups([floor, floor["without_radios"]]), console)
        print_table(tabulate_contacts(floor), console)
        print_table(tabulate_passages(floor), console)
    if is_world_first:
        _print_world_poses(summary, console)
    if is_alone:
        console.print(plain_text(f"{robots[0]} is alone in this log, so there is no peer to localize."))
    else:
        _print_relative_poses(summary, console)
    if not is_world_first:
        _print_world_poses(summary, console)
    if floor is not None:
        print_line(console, " ".join(describe_floor(floor)))
    for line in account if is_alone else (*_describe_run(summary), *account, *list_observations(summary)):
        print_line(console, line)
    _print_problems(summary, console, is_alone=is_alone)


def _print_world_poses(summary: Mapping[str, Any], console: Console) -> None:
    """Print how often the robots were located in the world frame, and how well."""
    if (world := summary.get("world")) is None:
        return
    without_pose = {robot for entry in summary.get("no_world_pose", ()) for robot in entry["robots"]}
    title = "World positions" if without_pose >= world["robots"].keys() else "World poses"
    _print_scores(title, "robot", world["robots"], world, console)


def _print_relative_poses(summary: Mapping[str, Any], console: Console) -> None:
    robots = summary["robots"]
    tags = tags_in(summary.get("configuration", {}))
    title = describe_team(len(robots), len(tags)) if robots else "Tags among beacons"
    title += f", {summary['ticks']} updates"
    if "smoothed" in summary:
        title += ", smoothed"
    if has_measured_world(summary):
        title = f"Relative poses: {title}"
    _print_scores(title, "ego", summary["egos"], summary["team"], console)


def _print_scores(
    title: str, heading: str, rows: Mapping[str, Mapping[str, Any]], team: Mapping[str, Any], console: Console
) -> None:
    """Print a table with the scores of each robot, whose column has the ``heading``, and those of the ``team``."""
    is_wide = console.width >= WIDE_TERMINAL
    columns = dict(COLUMNS)
    if team.get("wrong_s") is None:
        del columns["wrong_s"]
    has_times = any("tick_ms" in scores for scores in rows.values())
    headers = [column.header for column in columns.values()]
    if has_times:
        headers.append(TIME_HEADER)
    padding = (0, 1) if is_wide else (0, 1, 0, 0)
    table = Table(box=box.SIMPLE_HEAD, title=title, title_justify="left", padding=padding, show_edge=is_wide)
    table.add_column(heading, overflow="fold")
    for header in headers:
        table.add_column(Text(header if is_wide else header.replace(" [", "\n[")), justify="right", no_wrap=True)

    def format_row(scores: Mapping[str, Any], tick_ms: float | None) -> list[str]:
        cells = [_format_number(scores.get(key), each.decimals, each.scale) for key, each in columns.items()]
        return [*cells, _format_number(tick_ms, 1)] if has_times else cells

    for name, scores in rows.items():
        table.add_row(plain_text(name), *format_row(scores, scores["tick_ms"]["median"] if has_times else None))
    if len(rows) > 1:
        table.add_section()
        table.add_row("team", *format_row(team, None), style="bold")
    console.print(table)


def _describe_run(summary: Mapping[str, Any]) -> Iterator[str]:
    """Yield sentences on how the scores came about."""
    if "smoothed" in summary:
        yield from _describe_smoothing(summary["smoothed"], summary["robots"])
    yield from _describe_unscored(summary)
    if (team := summary["team"]).get("spatial_rmse_m") is not None:
        yield (
            f"In space, the RMSE is {team['spatial_rmse_m']:.2f} m. That of z is {team['z_rmse_m']:.2f} m, "
            f"and {100 * team['z_coverage_95']:.0f} % of the heights are within their 95 % bounds."
        )
    yield from _describe_caveats(summary["egos"])
    if pauses := summary.get("pauses"):
        total_s = sum(end - start for start, end in pauses)
        yield f"Skipped {counted(len(pauses), 'pause')} without measurements ({total_s:,.0f} s in total)."
    if "distribution" in summary:
        yield _describe_distribution(summary["distribution"])
    if not summary["measurements"]:
        is_known = summary["initial"] == "known"
        result = "the estimates are dead reckoning from the initial poses" if is_known else "no peer can be located"
        if summary.get("used", {}).get("fixes"):
            result = "the estimates come from the odometry and the fixes alone"
        yield f"The log has no measurements between robots, so {result}."


def _print_problems(summary: Mapping[str, Any], console: Console, *, is_alone: bool) -> None:
    if failed := summary.get("internal_errors"):
        what = f"warning: an `internal_error` of the estimator has cost poses in {counted(failed, 'update')}"
        print_line(console, as_sentences(what, "please report the traceback, together with the log"))
    if not (is_alone or is_explained(summary)):
        _print_unlocated(summary["egos"], console)
    for line in list_warnings(summary) if is_alone else list_advice(summary):
        print_line(console, line)


def _describe_unscored(summary: Mapping[str, Any]) -> Iterator[str]:
    """Name the robots whose errors are unknown, and what they lack."""
    egos = summary["egos"]
    alone = summary.get("truth_without_peers", ())
    if alone and "world" not in summary:
        yield f"Scoring {', '.join(alone)} needs a world pose, or the ground truth of a peer."
    if unscored := [ego for ego, scores in egos.items() if not scores["truth_fraction"] and ego not in alone]:
        subject = "this log" if len(unscored) == len(egos) else ", ".join(unscored)
        yield f"No ground truth for {subject}, so errors are unknown. Supply it with --truth FILE."


def _describe_smoothing(smoothed: Mapping[str, Any], robots: Sequence[str]) -> Iterator[str]:
    """Yield sentences on the live estimate for comparison, and on the trajectories in the common frame."""
    live = smoothed["live"]
    if live["tracked_fraction"] is not None:
        error = "" if live["position_rmse_m"] is None else f", with an RMSE of {live['position_rmse_m']:.2f} m"
        yield f"Without smoothing, {100 * live['tracked_fraction']:.1f} % were located{error}."
    if smoothed["trajectory_rmse_m"] is not None:
        yield f"After one rigid alignment, the trajectories have an RMSE of {smoothed['trajectory_rmse_m']:.2f} m."
    for each in smoothed.get("warnings", ()):
        yield as_sentences(f"warning: {each['what']}", each["advice"])
    parts = smoothed["other_parts"]
    written = {*smoothed["robots"], *(robot for part in parts.values() for robot in part["robots"])}
    if smoothed["frame"] is None:
        yield "No robot was ever located, and tags are not smoothed, so the results are those of the replay."
    elif missing := [robot for robot in robots if robot not in written]:
        yield f"There is no trajectory of {', '.join(missing)}, which could not be located in the common frame."
    for name, part in parts.items():
        yield (
            f"Nothing ties {', '.join(part['robots'])} from t = {part['start']:.1f} to {part['end']:.1f} s to the "
            f"common frame, so trajectories/{name} holds that part in a frame of its own."
        )


def _describe_distribution(statistics: Mapping[str, Any]) -> str:
    """Describe the cost and accuracy of distributed optimization, and whether the paper's network assumptions held."""
    rounds, sent = statistics["rounds"]["median"], statistics["bytes_per_robot"]["median"] / 1000
    assumed = statistics.get("assumptions", {})
    broken = [
        f"assumption {number} did not hold in {entry['broken']} of {statistics['optimisations']} ({entry['how']})"
        for number, entry in assumed.items()
        if entry["broken"]
    ]
    network = f" Assumptions on the network: {'; '.join(broken) or '1, 2 and 3 held'}." if assumed else ""
    return (
        f"Distributed optimization ({statistics['way']}) took a median of {rounds:g} rounds and {sent:.1f} kB "
        f"per robot and update. Its cost was at most {100 * statistics['cost_gap']['largest']:.2g} % above the "
        f"centralized optimum, and its poses were within {statistics['distance_m']['largest']:.2g} m of it.{network}"
    )


def _describe_caveats(egos: Mapping[str, Any]) -> Iterator[str]:
    """Yield a sentence on the first peer that is tracked at the end and has a reason, as an open height has."""
    for ego, scores in egos.items():
        for entry in scores["peers"].values():
            if entry.get("status") == "tracked" and entry["reason"]:
                remedy = entry["resolve_by"] and f" Remedy: {entry['resolve_by']}."
                yield f"For {ego} at the end, {entry['reason']}.{remedy}"
                return


def _print_unlocated(egos: Mapping[str, Any], console: Console) -> None:
    """Print the peers that are not located at the last update, with the reason and the suggested remedy."""
    rows: dict[tuple[str, ...], list[str]] = {}
    for ego, scores in egos.items():
        for peer, entry in scores["peers"].items():
            if entry.get("status", LOCATED[0]) not in LOCATED:
                rows.setdefault((ego, entry["status"], entry["reason"], entry["resolve_by"]), []).append(peer)
    if not rows:
        return
    listed = [(ego, ", ".join(peers), *details) for (ego, *details), peers in list(rows.items())[:MAX_ROWS]]
    names = sum(max(len(row[k]) for row in listed) + 3 for k in range(3))
    if names > console.width / 2:  # The reasons do not fit into a table.
        console.print("Not located at the end\n")
        for ego, peers, status, reason, remedy in listed:
            console.print(plain_text(f"  {peers} from {ego}: {status}: {reason}{remedy and f'. Remedy: {remedy}'}"))
        console.print()
    else:
        table = Table(box=box.SIMPLE_HEAD, title="Not located at the end", title_justify="left")
        for name in ("ego", "peers", "status"):
            table.add_column(name, no_wrap=True)
        table.add_column("reason", ratio=3, overflow="fold")
        table.add_column("remedy", ratio=2, overflow="fold")
        for row in listed:
            table.add_row(*map(plain_text, row))
        console.print(table)
    if len(rows) > MAX_ROWS:
        console.print(f"… and {len(rows) - MAX_ROWS} more. All are listed in summary.json.")


def _format_number(value: float | None, decimals: int, scale: float = 1.0) -> str:
    return "–" if value is None else f"{scale * value:.{decimals}f}"
