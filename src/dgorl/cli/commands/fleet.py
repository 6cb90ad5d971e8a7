"""Run a live team on this machine, with one agent process per robot. The agents get their data from a log or the
simulator and communicate over a network with configurable faults.

Examples:
  dgorl fleet --simulate --simulation.sensors range --simulation.area 20 --loss 0.2 -o out/fleet
  dgorl fleet logs/lab --rate 2 --kill r3@25 --join r3@30 -o out/lab-live
"""

import dataclasses
import json
import shutil
import sqlite3
from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any

from rich.console import Console

from dgorl.cli.fleet_options import Options, check_at_least, parse_events, parse_faults, parse_robot_values
from dgorl.cli.floor import draw_floor
from dgorl.cli.reading import read
from dgorl.cli.result_paths import check_outside_logs
from dgorl.cli.session import (
    Session,
    describe_input,
    draw_figures,
    print_report_path,
    print_setup_warnings,
    write_html_report,
)
from dgorl.cli.table import print_summary
from dgorl.cli.terminal import print_line, show_activity, terminal
from dgorl.configuration import site_map_of
from dgorl.errors import ConfigurationError, DgorlError, OutputError
from dgorl.io import size_limits
from dgorl.io.output_files import check_output, output_folder, reporting_write_errors, unused_path
from dgorl.io.text import json_line
from dgorl.live.team_file import find_distribution_problem
from dgorl.live.telemetry.report import Report
from dgorl.logs.account import account_of
from dgorl.logs.log import Log, attribute_to_robot
from dgorl.measurements import Range, Rssi, known_at
from dgorl.occupancy.grid import OccupancyMap
from dgorl.replay import known_starts
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.recording import simulate
from dgorl.simulation.saving import looks_simulated
from dgorl.tools.evaluation import output
from dgorl.tools.evaluation.floor import assess_floor
from dgorl.tools.evaluation.result_folder import RESULTS, fleet_files, planned_files
from dgorl.tools.fleet import results
from dgorl.tools.fleet.fleet import Fleet, recommended_substep, run

Reports = Mapping[str, Sequence[Report]]


def main(options: Options) -> None:
    """Run the team, write its estimates, and print the summary and the consistency checks."""
    check_output(check_outside_logs(options.out, options.log), RESULTS)
    site_map = options.read_site_map()
    fleet = fleet_of(options)
    robots = fleet.log.robots
    has_map = options.site_map is not None or fleet.configuration.site_map is not None
    planned = planned_files(robots, fleet.log.members, with_report=not options.no_report, has_map=has_map)
    planned += fleet_files(robots)
    # Any reader of a journal leaves an empty write-ahead log beside it. Only one with data must be protected.
    planned += [f"live/{wal.name}" for wal in options.out.glob("live/*.journal-wal") if _holds_data(wal, robots)]
    check_output(options.out, RESULTS, planned=planned)
    errors = terminal(stderr=True)
    if errors.is_terminal:
        duration_s = (fleet.last - fleet.first) / fleet.rate
        monitor = f"dgorl monitor --team {fleet.folder / 'team.yaml'}"
        print_line(errors, f"Running {len(robots)} agents for {duration_s:.0f} s. To watch them, run: {monitor}")
    is_new_folder = not options.out.exists()
    with reporting_write_errors(options.out):
        fleet.folder.mkdir(parents=True)
    try:
        with reporting_write_errors(options.out), ExitStack() as stack:
            run(fleet, lambda: _start_live_view(fleet, options, stack))
        with show_activity("comparing the agents' data and estimates", errors):
            reports = results.reports_of(fleet)
            checks = results.check(fleet, reports)
        with show_activity("writing results", errors):
            summary = _write_results(options, fleet, reports, checks, errors, site_map)
    except KeyboardInterrupt:  # After any other failure the folder stays, because the agents' logs explain it.
        shutil.rmtree(fleet.folder, ignore_errors=True)
        if is_new_folder:
            with suppress(OSError):
                options.out.rmdir()
        raise
    shutil.rmtree(fleet.folder)
    console = errors if options.json else terminal()
    print_summary(summary, console, account_of(fleet.log).lines())
    print_setup_warnings(fleet.log, fleet.configuration, options.initial, console)
    for line in (*_describe_rounds(fleet, reports), *_describe_checks(checks), f"Results: {options.out}"):
        print_line(console, line)
    if not options.no_report:
        print_report_path(options.out, console)
    if options.json:
        print(json_line(summary))


def _with_tags(log: Log, tags: Set[str]) -> Log:
    """Return the log with these tags declared. They run no agent, so robots report the ranges that they measured."""
    if not tags:
        return log
    types = {**log.configuration.get("odometry", {}), **dict.fromkeys(sorted(tags), "none")}
    rows = (attribute_to_robot(m, tags) if isinstance(m, Range | Rssi) else m for m in log.measurements)
    kept = tuple(m for m in rows if robots_of(m)[0] not in tags)
    return dataclasses.replace(log, measurements=kept, configuration={**log.configuration, "odometry": types})


def fleet_of(options: Options) -> Fleet:
    """Return the setup for running one agent process per robot, as the command's options describe it.

    Its working folder is not created yet. Raises DgorlError for invalid options.
    """
    log = _load_log(options)
    if not log.robots:
        raise DgorlError(f"{log.path}: the log has only tags, which run no agents; replay it with `dgorl run`")
    size_limits.FLEET_ROBOTS.check(len(log.robots), log.path, "replay a team of this size with `dgorl run`")
    changes = options.settings()
    if options.clock_offset or options.clock_drift:
        changes["clock"] = "estimated"
    configuration = Session(log, options.config, changes, options.initial, (), options.out).configuration()
    log = _with_tags(log, configuration.tags)
    if problem := find_distribution_problem(configuration, len(log.robots)):
        raise ConfigurationError(problem)
    if configuration.distribution == "gbp" and options.topology != "full":
        raise ConfigurationError(
            "command line: gbp needs a link between every two robots; use --topology full or --distribution consensus"
        )
    if options.substep is not None and not 0.0 <= options.substep <= 10.0:
        raise ConfigurationError(f"command line: --substep must be from 0 to 10 seconds, got {options.substep}")
    fleet = Fleet(
        log,
        configuration,
        unused_path(options.out / "live-unfinished"),
        rate=check_at_least(options.rate, 0.01, "rate"),
        faults=parse_faults(options, log, configuration),
        offsets=parse_robot_values(options.clock_offset, "clock-offset", log.robots),
        drifts=parse_robot_values(options.clock_drift, "clock-drift", log.robots),
        events=parse_events(options, log),
        settle=check_at_least(options.settle, 0.0, "settle"),
        substep=recommended_substep(log) if options.substep is None else options.substep,
    )
    # A fleet runs in real time, so it cannot skip pauses as a replay does.
    duration_s, remedy = fleet.last - fleet.first + fleet.settle, "shorten the run with --duration or --settle"
    size_limits.LOG_DURATION_S.check(duration_s, log.path, remedy)
    size_limits.REPLAY_UPDATES.check(duration_s / configuration.period, log.path, remedy)
    if options.initial == "known":
        # A robot that joins late may have moved, so its initial pose no longer applies.
        starts = {
            prior.robot: log.starts[prior.robot] for prior in known_starts(log, log.tags) if not fleet.late(prior.robot)
        }
        fleet = dataclasses.replace(fleet, starts=starts)
    return fleet


def _load_log(options: Options) -> Log:
    if (options.log is None) != options.simulate:
        raise DgorlError("command line: give a log or --simulate, but not both")
    if options.log is None:
        seed = options.simulation.seed if options.seed is None else options.seed
        log = simulate(dataclasses.replace(options.simulation, seed=seed))
    else:
        log = read(options.log, options.map, options.msgs, options.landmarks, options.config)
    log = options.apply_to(log)
    if options.duration is not None:
        end = min(map(known_at, log.measurements), default=0.0) + check_at_least(options.duration, 0.0, "duration")
        log = dataclasses.replace(log, measurements=tuple(m for m in log.measurements if known_at(m) <= end))
    if not log.measurements:
        raise DgorlError(f"{log.path}: there is nothing to localize, because the log has no measurements")
    return log


def _start_live_view(fleet: Fleet, options: Options, stack: ExitStack) -> None:
    """Start the live view if the options ask for it. It runs until the stack is closed."""
    if options.live:
        from dgorl.cli.browser import monitor_process  # It needs Bokeh, which is optional.

        stack.enter_context(monitor_process(fleet.folder / "team.yaml", options.host, options.site_map))


def _write_results(
    options: Options,
    fleet: Fleet,
    reports: Reports,
    checks: results.Checks,
    errors: Console,
    site_map: OccupancyMap | None,
) -> dict[str, Any]:
    """Write the result folder, including the agents' files, and return the summary."""
    records = results.records_of(fleet, reports)
    about = describe_input(fleet.log, fleet.configuration, options.initial)
    about |= {"traffic": results.traffic_of(fleet, reports), "checks": results.as_summary(checks)}
    floor_map = site_map or site_map_of(fleet.configuration)
    measurements = fleet.log.measurements
    floor = None if floor_map is None else assess_floor(records, floor_map, measurements, options.robot_radius)
    about |= {"floor": floor.summarize()} if floor else {}
    with output_folder(options.out, RESULTS) as folder:
        summary = output.write(records, fleet.configuration, about, folder, base=fleet.log.settings())
        final = json.dumps(results.final_of(fleet, checks), ensure_ascii=False, allow_nan=False)
        (folder / "final.json").write_text(final + "\n", encoding="utf-8")
        if not options.no_report:
            if checks.last:
                aligned = results.records_for_figures(fleet, reports, checks.last)
                draw_figures(
                    dataclasses.replace(aligned, calibrations=records.calibrations), fleet.configuration, folder, errors
                )
            is_simulated = options.simulate or looks_simulated(fleet.log.path)
            write_html_report(
                records,
                summary,
                folder,
                errors,
                results.losses_of(fleet, reports),
                site_map,
                site_map_of(fleet.configuration),
                draw_floor(floor, fleet.configuration, folder, is_simulated=is_simulated),
            )
        _copy_agent_files(fleet.folder, folder / "live")
    return summary


def _holds_data(wal: Path, robots: Sequence[str]) -> bool:
    return wal.stem in robots and wal.is_file() and wal.stat().st_size > 0


def _copy_agent_files(source: Path, target: Path) -> None:
    """Copy the agents' files. The write-ahead log of a killed agent is merged into the copy of its journal."""
    target.mkdir()
    for file in source.iterdir():
        if file.is_file() and not file.name.endswith(".journal-shm"):
            shutil.copy(file, target)
    for wal in list(target.glob("*.journal-wal")):
        try:
            with closing(sqlite3.connect(wal.with_suffix(".journal"))) as journal:
                journal.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        except sqlite3.Error as error:
            raise OutputError(f"{source}: cannot copy the journal of {wal.stem}: {error}") from error


def _describe_rounds(fleet: Fleet, reports: Reports) -> Iterator[str]:
    """Yield a line on how many estimates came from distributed optimization, if that was configured."""
    if fleet.configuration.distribution == "gossip":
        return
    during_log = [report for own in reports.values() for report in own if fleet.first < report.stamp < fleet.last]
    count = sum(report.rounds is not None for report in during_log)
    yield f"Distributed optimization produced {count} of {len(during_log)} estimates."
    if count < len(during_log):
        yield "The others were computed locally, while a robot was not initialized or lacked its teammates' messages."


def _describe_checks(checks: results.Checks) -> list[str]:
    lines = [f"Data: {'equal' if checks.data else 'not equal'} ({', '.join(checks.robots)})"]
    if checks.estimates is not None:
        verdict = "equal" if checks.estimates else "not equal"
        lines.append(f"Estimates: {verdict} (recomputed from different robots' journals and compared bit for bit)")
    return [*lines, *checks.differences]
