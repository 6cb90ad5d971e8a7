"""Prints the summary of a run: one table row per ego robot, using only the contents of summary.json."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from rich import box
from rich.console import Console
from rich.table import Table
from rich.text import Text

from dgorl.cli.terminal import describe_team, plain_text, print_line
from dgorl.configuration import tags_in
from dgorl.evaluation.links import blocked_share, describe_blocked_ranges, describe_outlier_links
from dgorl.evaluation.obstacles import describe_excess
from dgorl.evaluation.overturned import describe_overturned
from dgorl.evaluation.sensors import (
    CALIBRATE,
    describe_late_ranges,
    describe_odometry,
    describe_unexpected_noise,
)
from dgorl.evaluation.stalls import describe_stalls
from dgorl.evaluation.suspicions import describe_suspicions
from dgorl.io.text import counted
from dgorl.io.yaml_files import yaml_line

LOCATED = ("position", "tracked")
MAX_ROWS = 12
"""The largest number of rows in the table that lists the peers that are not located."""
WIDE_TERMINAL = 80
"""A terminal with at least this many columns gets wider cell padding and wider headers."""
COLUMNS = ("position\nRMSE [m]", "heading\nRMSE [°]", "located\n[%]", "in 95 %\nellipse [%]")
WRONG_COLUMN, TIME_COLUMN = "wrong\n[s]", "update\n[ms]"


def print_summary(summary: Mapping[str, Any], console: Console) -> None:
    """Print the scores of each ego robot and of the team, followed by any problems that the run found."""
    robots, egos = summary["robots"], summary["egos"]
    if len(robots) < 2 and not any(scores["peers"] for scores in egos.values()):
        console.print(plain_text(f"{robots[0]} is alone in this log, so there is no peer to localize."))
        _print_world_poses(summary, console)
        return
    tags = tags_in(summary.get("configuration", {}))
    title = describe_team(len(robots), len(tags)) if robots else "Tags among beacons"
    title += f", {summary['ticks']} updates" + ", smoothed" * ("smoothed" in summary)
    is_wide, has_truth = console.width >= WIDE_TERMINAL, summary["team"].get("wrong_s") is not None
    padding = (0, 1) if is_wide else (0, 1, 0, 0)
    table = Table(box=box.SIMPLE_HEAD, title=title, title_justify="left", padding=padding, show_edge=is_wide)
    table.add_column("ego", overflow="fold")
    for name in (*COLUMNS, *[WRONG_COLUMN] * has_truth, TIME_COLUMN):
        table.add_column(Text(name if is_wide else name.replace(" [", "\n[")), justify="right", no_wrap=True)
    for ego, scores in egos.items():
        table.add_row(plain_text(ego), *_row(scores, scores["tick_ms"]["median"], has_truth=has_truth))
    if len(egos) > 1:
        table.add_section()
        table.add_row("team", *_row(summary["team"], None, has_truth=has_truth), style="bold")
    console.print(table)
    _print_world_poses(summary, console)
    if failed := summary.get("internal_errors"):
        what = f"warning: an `internal_error` of the estimator has cost poses in {counted(failed, 'update')}"
        print_line(console, as_sentences(what, "please report the traceback, together with the log"))
    # The estimator's reasons and warnings would blame the wrong sensor or robot for a known mistake.
    is_explained = any(finding["is_explained"] for finding in summary.get("diagnosis", ()))
    if not is_explained:
        _print_unlocated(egos, console)
    for line in _describe_smoothing(summary["smoothed"], robots) if "smoothed" in summary else ():
        print_line(console, line)
    _print_unscored(summary, console)
    if pauses := summary.get("pauses"):
        total_s = sum(end - start for start, end in pauses)
        count = "1 pause" if len(pauses) == 1 else f"{len(pauses)} pauses"
        print_line(console, f"Skipped {count} without measurements ({total_s:,.0f} s in total).")
    for line in () if is_explained else _describe_sensors(summary):
        print_line(console, line)
    if "distribution" in summary:
        print_line(console, _describe_distribution(summary["distribution"]))
    if not summary["measurements"]:
        is_known = summary["initial"] == "known"
        result = "the estimates are dead reckoning from the initial poses" if is_known else "no peer can be located"
        if summary.get("used", {}).get("fixes"):
            result = "the estimates come from the odometry and the fixes alone"
        print_line(console, f"The log has no measurements between robots, so {result}.")


def _print_unscored(summary: Mapping[str, Any], console: Console) -> None:
    """Name the robots whose errors are unknown, and what they lack."""
    egos = summary["egos"]
    alone = summary.get("truth_without_peers", ())
    if alone and "world" not in summary:
        print_line(console, f"Scoring {', '.join(alone)} needs a world pose, or the ground truth of a peer.")
    if unscored := [ego for ego, scores in egos.items() if not scores["truth_fraction"] and ego not in alone]:
        subject = "this log" if len(unscored) == len(egos) else ", ".join(unscored)
        print_line(console, f"No ground truth for {subject}, so errors are unknown. Supply it with --truth FILE.")


def _print_world_poses(summary: Mapping[str, Any], console: Console) -> None:
    """Print how often the robots were located in the world frame, and how well."""
    if (world := summary.get("world")) is None:
        return
    parts = [f"{100 * world['tracked_fraction']:.1f} % located"]
    if world["position_rmse_m"] is not None:
        heading = "" if world["heading_rmse_deg"] is None else f" and {world['heading_rmse_deg']:.1f}°"
        parts.append(f"RMSE {world['position_rmse_m']:.2f} m{heading}")
        parts.append(f"{100 * world['coverage_95']:.1f} % in the 95 % ellipse")
    without_pose = {robot for entry in summary.get("no_world_pose", ()) for robot in entry["robots"]}
    subject = "positions" if without_pose >= world["robots"].keys() else "poses"
    print_line(console, f"World {subject}: {', '.join(parts)}.")


def _describe_sensors(summary: Mapping[str, Any]) -> Iterator[str]:
    """Yield sentences on what the online calibration and the fault detection found."""
    calibration, links = summary.get("calibration", ()), summary.get("links", ())
    suggested = summary.get("suggested_settings", {})
    has_wrong_scale = any(own.keys() - {"range_offset"} for own in suggested.get("devices", {}).values())
    if not has_wrong_scale:  # One wrong odometry scale makes the sensors of the whole team look noisy.
        yield from describe_odometry(summary.get("odometry", {}))
        yield from (as_sentences(what, advice) for what, advice in describe_unexpected_noise(calibration, links))
        has_map = bool(summary.get("configuration", {}).get("site_map"))
        blocked = describe_blocked_ranges(blocked_share(links), has_map=has_map)
        yield from (as_sentences(f"between located robots, {what}", advice) for what, advice in blocked)
    yield from describe_excess(calibration)
    yield from (f"{line}." for line in describe_outlier_links(links))
    if wrong := summary.get("wrong_settings"):
        yield f"Warning: {'; '.join(wrong)}; {CALIBRATE}."
    for section, values in suggested.items():
        yield f"To use the estimate directly, put `{yaml_line({section: values})}` in a file for --config."
    suspicions = describe_suspicions(summary.get("faulty", {}), summary.get("configuration", {}).get("beacons", ()))
    outages = [(each["what"], each["advice"]) for each in summary.get("faults", ()) if "until" in each]
    for what, advice in (
        *outages,
        *describe_late_ranges(calibration),
        *describe_overturned(summary.get("overturned", {})),
        *suspicions,
        *describe_stalls(summary.get("stalls", {})),
    ):
        yield f"Warning: {what}. {as_sentences(advice)}"


def as_sentences(*clauses: str) -> str:
    """Join clauses that begin with an ordinary word into sentences, each with a capital letter and end punctuation."""
    return " ".join(f"{clause[0].upper()}{clause[1:]}{'' if clause.endswith('?') else '.'}" for clause in clauses)


def _describe_smoothing(smoothed: Mapping[str, Any], robots: Sequence[str]) -> Iterator[str]:
    """Yield sentences on the live estimate for comparison, and on the trajectories in the common frame."""
    live = smoothed["live"]
    if live["tracked_fraction"] is not None:
        error = "" if live["position_rmse_m"] is None else f", with an RMSE of {live['position_rmse_m']:.2f} m"
        yield f"Without smoothing, {100 * live['tracked_fraction']:.1f} % were located{error}."
    if smoothed["trajectory_rmse_m"] is not None:
        yield f"After one rigid alignment, the trajectories have an RMSE of {smoothed['trajectory_rmse_m']:.2f} m."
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
            console.print(plain_text(f"  {peers} from {ego}: {status}: {reason}{remedy and f' Remedy: {remedy}'}"))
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


def _row(scores: Mapping[str, Any], tick_ms: float | None, *, has_truth: bool) -> list[str]:
    return [
        _format_number(scores["position_rmse_m"], 2),
        _format_number(scores["heading_rmse_deg"], 1),
        _format_number(scores["tracked_fraction"], 1, 100),
        _format_number(scores["coverage_95"], 1, 100),
        *[_format_number(scores.get("wrong_s"), 1)] * has_truth,
        _format_number(tick_ms, 1),
    ]


def _format_number(value: float | None, decimals: int, scale: float = 1.0) -> str:
    return "–" if value is None else f"{scale * value:.{decimals}f}"
