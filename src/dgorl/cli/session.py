"""The steps that ``run`` and ``demo`` share: replay a log, write the results and print the summary."""

import shlex
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from rich.console import Console

from dgorl.cli.advice import POORLY_LOCATED, as_warning
from dgorl.cli.floor import draw_floor
from dgorl.cli.progress import show_progress
from dgorl.cli.table import print_summary
from dgorl.cli.terminal import print_line, show_activity, terminal
from dgorl.configuration import Configuration, merge, site_map_of
from dgorl.errors import DgorlError, MissingExtraError
from dgorl.estimator.pipeline.trace import Trace, collect_trace
from dgorl.estimator.recovery import Failures
from dgorl.findings import Level
from dgorl.io import size_limits
from dgorl.io.output_files import output_folder
from dgorl.io.text import json_line
from dgorl.logs.account import account_of
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.log import Log, measured_in
from dgorl.logs.simulated_ranges import SIMULATED_RANGES
from dgorl.logs.time_span import TimeSpan, crop
from dgorl.measurements import Fix
from dgorl.occupancy.grid import OccupancyMap
from dgorl.occupancy.margin import NAV2_RADIUS_M
from dgorl.replay import OURS, Replay, Tick, replay
from dgorl.research.comparison.baselines.estimators import choose_estimator
from dgorl.runtime.resources import gc_frozen
from dgorl.tools.calibration.clear_ranges import find_clear_links, list_world_paths
from dgorl.tools.diagnostics.anchors import check_anchors
from dgorl.tools.diagnostics.initial_poses import check_initial_poses
from dgorl.tools.diagnostics.log import check_log_quickly
from dgorl.tools.diagnostics.maps import check_maps
from dgorl.tools.diagnostics.plausibility import check_plausibility, odometry_by_robot
from dgorl.tools.diagnostics.repairs.advice import FitReport
from dgorl.tools.diagnostics.setting_names import check_setting_names
from dgorl.tools.diagnostics.stray_fixes import check_stray_fixes
from dgorl.tools.diagnostics.tags import check_tag_settings
from dgorl.tools.evaluation import output
from dgorl.tools.evaluation.clear_links import ClearLinks
from dgorl.tools.evaluation.floor import FloorAssessment, assess_floor
from dgorl.tools.evaluation.links import count_recorded
from dgorl.tools.evaluation.metrics import is_wrong, wrong_seconds
from dgorl.tools.evaluation.outages import describe_misplaced_map
from dgorl.tools.evaluation.records import Records, collect
from dgorl.tools.evaluation.result_folder import (
    FLOOR_FIGURE,
    REPORT,
    RESULTS,
    TRACE_FILES,
    planned_files,
    smoothed_files,
)
from dgorl.tools.evaluation.sensors import describe_late_ranges, describe_wrong_settings, list_judged_rows
from dgorl.tools.evaluation.smoothed import compare_trajectories, summarize_smoothing, write_trajectories
from dgorl.tools.evaluation.summary_findings import read_findings
from dgorl.tools.evaluation.suspicions import find_suspicions
from dgorl.tools.evaluation.tag_links import with_tag_readings
from dgorl.tools.evaluation.trials import Trial
from dgorl.tools.evaluation.world_poses import describe_missing_world
from dgorl.tools.plotting.figures import write_figures
from dgorl.tools.plotting.page.contents import UNUSED_SITE_MAP, Losses, has_world_frame
from dgorl.tools.plotting.page.html import write_report
from dgorl.tools.plotting.page.site_map import draw_site_map
from dgorl.tools.smoothing.smoother import Smoother

OFTEN_WRONG = 0.1
"""A run looks for mistakes if it is poorly located, or if ground truth shows more than this share of wrong poses."""
LONG_WRONG_S = 5.0
"""Wrong poses for longer than this are enough too, because the poses of one robot are a small share of a team's."""


@dataclass(frozen=True)
class Session:
    """A log together with the options for localizing it."""

    log: Log
    config: Path | None
    """A YAML file of settings."""
    changes: Mapping[str, Any]
    """The settings given on the command line."""
    initial: str
    egos: tuple[str, ...]
    out: Path
    estimator: str = "dgorl"
    live: str | None = None
    """The address at which to serve the live view, or None for no live view."""
    with_report: bool = True
    """Whether to write the figures and report.html."""
    paths: tuple[Path, ...] = ()
    """The paths that the log was read from, if it was combined from several bags."""
    title: str | None = None
    """The heading of the report. By default it is the log's name."""
    obstacles: tuple[tuple[float, ...], ...] = ()
    """Rectangles that the report draws on its map, as x_min, y_min, x_max and y_max in the ground-truth frame."""
    is_smoothed: bool = False
    """Whether the results come from smoothing the whole log instead of from its replay."""
    may_have_mistakes: bool = True
    """Whether a poor result is a reason to check the log. The simulated log of the demo has no mistakes."""
    span: TimeSpan | None = None
    """The part of the log for which results are wanted, or None for all of it."""
    site_map: OccupancyMap | None = None
    """A map that is drawn and assessed instead of the estimator's."""
    reading_options: tuple[str, ...] = ()
    """The arguments with which another command reads the same data."""
    with_trace: bool = False
    robot_radius: float = NAV2_RADIUS_M
    """The radius in meters for which the passages of the map are judged."""
    is_simulated: bool = False
    trial: Trial | None = None
    """The closed loop that has produced the log. Its estimates make a replay unnecessary."""

    def configuration(self) -> Configuration:
        """Return the defaults, overridden by the log's settings, then the YAML file, then the command line."""
        return merge(self.log.settings(self.config), self.changes, "command line")


def run_session(session: Session, *, as_json: bool) -> None:
    """Localize, write the results and print the summary. With ``as_json``, stdout gets JSON and stderr the text."""
    errors = terminal(stderr=True)
    console = errors if as_json else terminal()
    summary, figures = _write_results(session, errors)
    print_summary(summary, console, account_of(session.log).lines())
    for finding in read_findings(summary, "no_world_pose"):
        print_line(console, as_warning(finding))
    print_setup_warnings(session.log, session.configuration(), session.initial, console)
    _print_diagnosis(summary, session, console)
    print_line(console, f"Results: {session.out}")
    if figures:
        more = f" and {len(figures) - 1} more in the same folder" if len(figures) > 1 else ""
        print_line(console, f"Figures: {figures[0]}{more}")
    if session.with_report:
        print_report_path(session.out, console)
    if as_json:
        print(json_line(summary))


def _print_diagnosis(summary: Mapping[str, Any], session: Session, console: Console) -> None:
    """After a poor result, print the mistakes that were found and the command that searches for others."""
    for finding in read_findings(summary, "diagnosis"):
        print_line(console, as_warning(finding))
    if "diagnosis" in summary:
        paths = map(str, session.paths or (session.log.path,))
        command = shlex.join(["dgorl", "doctor", *paths, *session.reading_options, "--write", "repairs.yaml"])
        reason = "The run located few poses, or found signs of a mistake."
        print_line(console, f"{reason} `{command}` checks the log, and writes its repairs for --config.")


def _is_poor(records: Records, configuration: Configuration) -> bool:
    """Return whether a run located little or wrongly, excluded a robot, or estimated a large sensor error."""
    pairs = records.between_robots()
    rows = list_judged_rows(records)
    located = sum(int(pair.located.sum()) for pair in pairs)
    shares: dict[str, list[float]] = {}
    for pair in pairs:
        if pair.peer not in configuration.beacons and pair.peer not in configuration.tags:
            for robot in (pair.ego, pair.peer):
                shares.setdefault(robot, []).append(float(pair.located.mean()))
    return bool(
        located < POORLY_LOCATED * sum(len(pair.located) for pair in pairs)
        or any(sum(own) < POORLY_LOCATED * len(own) for own in shares.values())
        or sum(int(is_wrong(pair).sum()) for pair in pairs) > OFTEN_WRONG * located
        or (wrong_seconds(pairs) or 0.0) > LONG_WRONG_S
        or find_suspicions(pairs, with_cleared=False)
        or describe_late_ranges(rows)
        or describe_wrong_settings(rows, configuration)
    )


def _diagnose(log: Log, configuration: Configuration, links: ClearLinks | None) -> list[dict[str, Any]]:
    """Return the entries of the summary's ``diagnosis``. Trying all repairs would take longer than the run."""
    report = FitReport()
    with Failures().guard(()):  # The checks use the estimator, whose internal errors must not cost the results.
        report = check_log_quickly(log, configuration, links)
    return [
        {**each.as_entry(), "is_explained": each in report.mistakes, "settings": {}}
        for each in (*report.mistakes, *report.remarks)
    ]


def localize_log(log: Log, configuration: Configuration, errors: Console, span: TimeSpan | None = None) -> Records:
    """Return every robot's estimates for a log with unknown initial poses. A terminal shows a progress bar."""
    ticks = replay(log, configuration, initial="unknown")
    _restrict(ticks, span)
    _check_result_size(log, ticks)
    return collect(_with_progress(ticks, len(ticks), errors), log.truth, log.true_heights)


def describe_input(log: Log, configuration: Configuration, initial: str) -> dict[str, Any]:
    """Return the entries of summary.json that describe the input of a run."""
    return {
        "log": str(log.path.absolute()),
        "robots": list(log.robots),
        "initial": initial,
        "measurements": measured_in(log),
        "solver": configuration.solver,
        "skipped": dict(log.skipped),
        "used": dict(account_of(log).used),
        "unread": dict(log.unread),
        "faults": [fault.as_finding().as_entry() for fault in log.faults],
        **({"simulated_ranges": True} if SIMULATED_RANGES in log.notes else {}),
    }


def print_setup_warnings(log: Log, configuration: Configuration, initial: str, console: Console) -> None:
    """Warn of sensor faults, unknown names, implausible values, wrong anchors and contradicted initial poses."""
    findings = [*(fault.as_finding() for fault in log.faults), *check_setting_names(log, configuration)]
    log, configuration = apply_corrections(log, configuration)
    findings += check_plausibility(log, odometry_by_robot(log), configuration)
    findings += check_tag_settings(log, configuration)
    findings += check_stray_fixes(log, configuration)
    findings += check_maps(log, configuration) if configuration.clock != "estimated" else ()
    doubts = check_anchors(log, configuration, proves=False) if configuration.clock != "estimated" else []
    findings += (each for each in doubts if each.level in (Level.WARNING, Level.PROBLEM))
    if initial == "known":
        findings += check_initial_poses(log, configuration)
    for finding in findings:
        print_line(console, as_warning(finding))


def draw_figures(records: Records, configuration: Configuration, folder: Path, errors: Console) -> list[Path]:
    """Draw the figures into ``folder/figures`` and return their paths. Without Matplotlib, print how to install it."""
    try:
        return write_figures(records, folder / "figures", configuration.beacons)
    except MissingExtraError as error:
        print_line(errors, str(error))
        return []


def write_html_report(
    records: Records,
    summary: Mapping[str, Any],
    folder: Path,
    errors: Console,
    losses: Losses = (),
    site_map: OccupancyMap | None = None,
    used_map: OccupancyMap | None = None,
    floor: Mapping[str, Any] | None = None,
) -> None:
    """Write report.html into the folder. Without Bokeh, print how to install it."""
    picture = None if site_map is None else draw_site_map(site_map)
    try:
        write_report(records, summary, folder / REPORT, losses, picture, used_map, floor)
    except MissingExtraError as error:
        print_line(errors, str(error))


def print_report_path(out: Path, console: Console) -> None:
    """Print the path of report.html, if the folder has one."""
    if (out / REPORT).is_file():
        print_line(console, f"Report: {out / REPORT}")


def _write_results(session: Session, errors: Console) -> tuple[dict[str, Any], list[Path]]:
    """Replay the session's log and write the result folder. Return the summary and the paths of the figures."""
    configuration = session.configuration()
    log, corrected = apply_corrections(session.log, configuration)
    ticks = replay(
        log,
        corrected,
        initial=session.initial,
        egos=session.egos or None,
        estimator=choose_estimator(session.estimator),
    )
    if not len(ticks):
        raise DgorlError(
            f"{log.path}: there is nothing to localize, because the log is shorter than one update period "
            f"({configuration.period} s)"
        )
    _restrict(ticks, session.span)
    _check_result_size(log, ticks)
    about = _describe_run(session, log, configuration, ticks)
    floor_map = session.site_map or site_map_of(configuration)
    members = sorted({*log.members, *corrected.tags})
    planned = planned_files(ticks.egos, members, with_report=session.with_report, has_map=floor_map is not None)
    smoother = Smoother(log, corrected, session.initial) if session.is_smoothed else None
    planned += smoothed_files(log.robots) if smoother else []
    planned += TRACE_FILES if session.with_trace else ()
    trace = Trace() if session.with_trace else None
    figures: list[Path] = []
    shown_log = crop(log, session.span)
    # The journals that a fleet left in live/ are recordings, and may even be the input of this run.
    writing = output_folder(session.out, RESULTS, planned=planned, retain=["live/*"])
    with gc_frozen(), writing as folder, _with_live_view(ticks, session) as shown:
        updates = _with_progress(shown, len(ticks), errors)
        if session.trial is not None:
            records = session.trial.records
        elif smoother is None:
            with collect_trace(trace):
                records = collect(updates, log.truth, log.true_heights)
        else:
            with collect_trace(trace):
                live = list(smoother.follow(ticks, updates))
            with show_activity("smoothing", errors):
                records, about["smoothed"] = _record_smoothed(smoother, live, log, folder)
        records = replace(records, trace=trace and trace.since(float(records.stamps[0])))
        if configuration.clock != "estimated":
            records = with_tag_readings(records, shown_log.measurements, corrected)
        records = replace(
            records, clear_links=find_clear_links(shown_log, corrected, list_world_paths(records.team_poses))
        )
        if session.estimator in OURS:
            about |= _explain_poor_results(session, log, records, configuration)
        if (session.site_map or configuration.site_map) and not has_world_frame(records):
            print_line(errors, UNUSED_SITE_MAP)
        with show_activity("writing results", errors):
            floor = _assess_floor(session, records, floor_map, shown_log)
            about |= {"floor": floor.summarize()} if floor else {}
            summary = output.write(
                records, configuration, about, folder, count_recorded(shown_log.measurements), session.log.settings()
            )
            if session.with_report:
                figures = _write_report(session, records, configuration, summary, floor, folder, errors)
    return summary, [session.out / figure.relative_to(folder) for figure in figures]


def _assess_floor(
    session: Session, records: Records, site_map: OccupancyMap | None, log: Log
) -> FloorAssessment | None:
    if session.trial is not None:
        return session.trial.floor
    return None if site_map is None else assess_floor(records, site_map, log.measurements, session.robot_radius)


def _write_report(
    session: Session,
    records: Records,
    configuration: Configuration,
    summary: Mapping[str, Any],
    floor: FloorAssessment | None,
    folder: Path,
    errors: Console,
) -> list[Path]:
    """Write the figures and report.html, and return the paths of the figures."""
    figures = draw_figures(records, configuration, folder, errors)
    section = draw_floor(floor, configuration, folder, is_simulated=session.is_simulated)
    shown = {**summary, "title": session.title, "obstacles": session.obstacles}
    write_html_report(records, shown, folder, errors, (), session.site_map, site_map_of(configuration), section)
    return [folder / FLOOR_FIGURE, *figures] if section else figures


def _describe_run(session: Session, log: Log, configuration: Configuration, ticks: Replay) -> dict[str, Any]:
    """Return the first entries of the summary. ``log`` has its corrections."""
    about = describe_input(log, configuration, session.initial) | {"estimator": session.estimator}
    if len(session.paths) > 1:
        paths = [str(path.absolute()) for path in session.paths]
        about |= {"log": paths[0], "logs": paths}
    if ticks.pauses:
        about["pauses"] = [list(pause) for pause in ticks.pauses]
    if session.estimator not in OURS and session.initial == "unknown":
        about["starts"] = "the first poses that dgorl tracked"
    return about


def _explain_poor_results(session: Session, log: Log, records: Records, configuration: Configuration) -> dict[str, Any]:
    """Return the summary's entries on likely mistakes and on missing world poses. ``log`` has its corrections."""
    entries: dict[str, Any] = {}
    if session.may_have_mistakes and _is_poor(records, configuration):
        entries["diagnosis"] = _diagnose(crop(session.log, session.span), configuration, records.clear_links)
    fixes = [m for m in log.measurements if isinstance(m, Fix)]
    if missing := describe_missing_world(records, configuration.status, fixes):
        entries["no_world_pose"] = missing
    if misplaced := describe_misplaced_map(records.outages):
        entries["misplaced_map"] = misplaced
    return entries


def _record_smoothed(smoother: Smoother, ticks: list[Tick], log: Log, folder: Path) -> tuple[Records, dict[str, Any]]:
    """Smooth a replayed log, write the files that only this gives, and return its records and its summary entry."""
    began = time.process_time()
    smoothed = smoother.smooth(ticks)
    live = collect(smoothed.live, log.truth, log.true_heights, with_details=False)
    write_trajectories(smoothed, log.truth, folder)
    records = replace(
        collect(smoothed, log.truth, log.true_heights),
        trajectories=compare_trajectories(smoothed, live),
        outages=live.outages,
        events=live.events,
    )
    return records, summarize_smoothing(smoothed, live) | {"cpu_s": time.process_time() - began}


def _restrict(ticks: Replay, span: TimeSpan | None) -> None:
    if span is not None:
        ticks.restrict(span)
        if not len(ticks):
            raise DgorlError("command line: no update lies between --from and --until; choose a longer time")


def _check_result_size(log: Log, ticks: Replay) -> None:
    pairs = len(ticks.egos) * len(log.members)
    size_limits.RESULT_PAIRS.check(pairs, log.path, "select fewer robots with --ego")
    rows = len(ticks) * pairs
    size_limits.RESULT_ROWS.check(rows, log.path, "select robots with --ego, raise --period, or split the log")


def _with_live_view(ticks: Replay, session: Session) -> AbstractContextManager[Iterable[Tick]]:
    """Return a context that yields the updates, and also shows them in a browser if the session asks for that."""
    if session.live is None:
        return nullcontext(ticks)
    from dgorl.cli.browser import serve_replay  # It needs Bokeh, which is optional.

    anchors = {name: at for name, at in session.configuration().beacons.items() if at is not None}
    robots = session.log.robots or session.log.tags
    site_map = session.site_map or site_map_of(session.configuration())
    picture = None if site_map is None else draw_site_map(site_map)
    return serve_replay(ticks, session.log.path.name, robots, session.live, anchors, picture)


def _with_progress(ticks: Iterable[Tick], count: int, errors: Console) -> Iterator[Tick]:
    """Yield the updates, with a progress bar if ``errors`` is a terminal."""
    with show_progress("localizing", count, errors) as advance:
        for tick in ticks:
            yield tick
            advance()
