"""Runs all checks of a log, and describes what the log contains.

Unmapped obstacles can mimic a stall of a few seconds, or a silence that ends, so among them both are only notes. If the
replay locates no robot, a repair is written with a warning.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import pairwise

import numpy as np

from dgorl.configuration import Configuration, Motion, merge
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.findings import Finding, Level, note, ok, problem, warning
from dgorl.io.dates import date_suffix
from dgorl.io.text import counted
from dgorl.logs.account import KIDNAPPED, account_of
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.log import Log
from dgorl.logs.names import similar_name
from dgorl.logs.stamps import Span, active_spans
from dgorl.measurements import Bearing, Measurement, Movement, known_at
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.trajectory import dead_reckon
from dgorl.tools.calibration.clear_ranges import replay_clear_links
from dgorl.tools.diagnostics.anchors import check_anchors
from dgorl.tools.diagnostics.beacons import check_beacons, coincident_beacons
from dgorl.tools.diagnostics.connectivity import check_connectivity
from dgorl.tools.diagnostics.conventions import Axis, check_bearings, check_truth
from dgorl.tools.diagnostics.gaps import Gap, describe_gaps, is_at_rest
from dgorl.tools.diagnostics.heights import check_heights, find_distant_level
from dgorl.tools.diagnostics.incidents import check_incidents
from dgorl.tools.diagnostics.initial_poses import check_initial_poses
from dgorl.tools.diagnostics.lifts import check_lifts
from dgorl.tools.diagnostics.maps import check_maps
from dgorl.tools.diagnostics.plausibility import (
    check_plausibility,
    check_uncertainties,
    has_wrapped_turns,
    odometry_by_robot,
)
from dgorl.tools.diagnostics.repairs.advice import FitReport, find_quick_mistakes, try_repairs
from dgorl.tools.diagnostics.setting_names import check_setting_names
from dgorl.tools.diagnostics.stray_fixes import check_stray_fixes
from dgorl.tools.diagnostics.tags import check_tags
from dgorl.tools.diagnostics.timing import check_clocks
from dgorl.tools.evaluation.clear_links import ClearLinks

AREA = "log"


def check_log(log: Log) -> tuple[Finding, ...]:
    """Check a log. Its initial poses and beacons are tested only if its data show no problem."""
    configuration = merge(Configuration(), log.configuration, str(log.path))
    names = tuple(check_setting_names(log, configuration))
    fit = partial(try_repairs, log, configuration)
    log, configuration = apply_corrections(log, configuration)
    find_links = cache(partial(replay_clear_links, log, configuration))
    findings = (*dict.fromkeys(_check_data(log, configuration, fit, find_links)), *names)
    if not _has_problem(findings):  # Wrong units or clocks would make right initial poses look wrong.
        findings += tuple(check_initial_poses(log, configuration))
    if log.live is not None or not log.robots or _has_problem(findings):
        return (*findings, *coincident_beacons(configuration))
    return (*findings, *check_beacons(log, configuration, find_links()))


def check_log_quickly(log: Log, configuration: Configuration, links: ClearLinks | None = None) -> FitReport:
    """Make the checks that are quick. The ``remarks`` on ground truth need not explain a poor estimate."""
    corrected, remaining = apply_corrections(log, configuration)
    odometry, is_shared = odometry_by_robot(corrected), remaining.clock != "estimated"
    clocks = check_clocks(_by_author(corrected), odometry) if is_shared and corrected.measurements else ()
    checked = (*clocks, *check_uncertainties(corrected, odometry, remaining))
    if unusable := tuple(finding for finding in checked if finding.level is Level.PROBLEM):
        return FitReport(unusable)
    bearings, truth, inverted = _check_against_odometry(corrected, odometry, remaining)
    if is_shared and (distant_level := find_distant_level(corrected, remaining)):
        return FitReport((distant_level,))
    mistakes = find_quick_mistakes(log, configuration, inverted, links)
    # Wrong odometry also disagrees with sound bearings and ground truth.
    return FitReport(tuple(mistakes)) if mistakes else FitReport(tuple(bearings), tuple(truth))


def _by_author(log: Log) -> dict[str, list[Measurement]]:
    measured: dict[str, list[Measurement]] = {robot: [] for robot in log.robots}
    for measurement in log.measurements:
        measured.setdefault(robots_of(measurement)[0], []).append(measurement)
    return measured


def _has_problem(findings: Sequence[Finding]) -> bool:
    return any(finding.level == Level.PROBLEM for finding in findings)


def _check_data(
    log: Log, configuration: Configuration, fit: Callable[..., FitReport], find_links: Callable[[], ClearLinks | None]
) -> Iterator[Finding]:
    if not log.measurements:
        yield problem(AREA, f"{log.path}: the log has no measurements", "record odometry, and ranges or RSSI")
        yield from _account(log)
        return
    odometry = odometry_by_robot(log)
    spans = active_spans(np.array([known_at(m) for m in log.measurements]))
    pauses = [(before[1], after[0]) for before, after in pairwise(spans)]
    first, last = spans[0][0], spans[-1][1]
    names = log.robots or log.tags
    team = f"{counted(len(names), 'robot' if log.robots else 'tag')} ({', '.join(names)})"
    yield ok(AREA, f"{log.path}: {team}, {last - first:.1f} s from t = {first:.12g} s{date_suffix(first)}")
    yield from _account(log)
    yield from check_lifts(log)
    for robot, steps in odometry.items():
        if steps:
            motion = motion_settings(configuration, robot)
            yield from _odometry(robot, steps, log.rows.get(robot, len(steps)), pauses, motion)
        elif robot not in configuration.tags:
            yield _missing_odometry(robot, log, [other for other in odometry if odometry[other]])
    is_shared = configuration.clock != "estimated"
    uncertainties = list(check_uncertainties(log, odometry, configuration))
    clocks = list(check_clocks(_by_author(log), odometry)) if is_shared else []
    bearings, truth, inverted = _check_against_odometry(log, odometry, configuration)
    is_unusable = _has_problem([*clocks, *uncertainties]) or any(map(has_wrapped_turns, odometry.values()))
    distant_level = find_distant_level(log, configuration) if is_shared else None
    if distant_level:
        yield distant_level
    report = FitReport() if is_unusable or distant_level or not log.robots else fit(inverted, find_links())
    yield from (*report.mistakes, *report.remarks, *report.untested)
    repaired = merge(configuration, report.settings, "the repairs")
    yield from check_plausibility(log, odometry, repaired)
    yield from uncertainties
    yield from check_connectivity(log, configuration, sum(end - start for start, end in spans))
    yield from _initial_poses_and_truth(log)
    yield from clocks
    if pauses and not _has_problem(clocks):
        start, end = max(pauses, key=lambda pause: pause[1] - pause[0])
        what = f"the recording has {counted(len(pauses), 'pause')}; the longest lasts {end - start:.0f} s"
        yield ok(AREA, f"{what} from t = {start:.12g} s{date_suffix(start)}")
    yield from check_heights(log, configuration) if is_shared and not report.mistakes else ()
    if (is_shared or log.live) and not is_unusable:
        yield from check_incidents(
            log, configuration, with_stalls=not report.mistakes, with_obstacles=report.is_sound, links=find_links()
        )
    yield from (*bearings, *truth)
    yield from check_maps(log, configuration) if is_shared else ()
    yield from check_stray_fixes(log, configuration)
    yield from check_tags(log, configuration)
    yield from check_anchors(log, repaired) if is_shared else ()


def _account(log: Log) -> Iterator[Finding]:
    account = account_of(log)
    yield ok("input", f"used: {account.used_text}")
    for reason, count in account.left_out.items():
        yield (note if reason.startswith(KIDNAPPED) else warning)("input", f"{count} left out: {reason}")
    for name, reason in account.unread.items():
        yield warning("input", f"{name} is not read: {reason}")
    yield from (fault.as_finding() for fault in log.faults)


def _missing_odometry(robot: str, log: Log, with_odometry: Sequence[str]) -> Finding:
    """Report a name without odometry, which may be a misspelling of one of ``with_odometry``, or a beacon."""
    similar = similar_name(robot, with_odometry)
    advice = "check that all files spell the name alike" + (f" (is it the same as `{similar}`?)" if similar else "")
    advice += "; otherwise record its odometry"
    if any(len(names) > 1 and robot in names for names in map(robots_of, log.measurements)):
        advice += ", declare it a tag with the odometry type `none`"
        advice += ", or list it under `beacons` in team.yaml if it never moves"
    return problem(AREA, f"{robot}: there is no odometry, so it cannot be located", advice)


def _odometry(
    robot: str, steps: Sequence[Movement], row_count: int, pauses: Sequence[Span], motion: Motion
) -> Iterator[Finding]:
    """Describe a robot's odometry and report its gaps, except for pauses of the recording and declared moves."""
    gaps: list[Gap] = []
    end, paused = steps[0].end, 0.0
    resumed = 0
    for index, (before, step) in enumerate(pairwise(steps), 1):
        if (length := step.start - end) > MAX_ODOMETRY_GAP_S:
            in_pause = sum(max(min(step.start, b) - max(end, a), 0.0) for a, b in pauses)
            paused += in_pause
            if in_pause < length / 2 and step.epoch == before.epoch:
                gaps.append(Gap(length, end, is_at_rest(steps[resumed:index], step, motion)))
            resumed = index
        end = max(end, step.end)
    yield ok(AREA, f"{robot}: {row_count} rows of odometry at {row_count / (end - steps[0].start - paused):.1f} Hz")
    yield from describe_gaps(robot, gaps, motion)


def _initial_poses_and_truth(log: Log) -> Iterator[Finding]:
    if without := [robot for robot in log.robots if robot not in log.starts]:
        yield note(AREA, f"there is no initial pose for {', '.join(without)}, so `--initial known` cannot be used")
    elif log.robots:
        yield ok(AREA, "all robots have an initial pose, which `--initial known` uses")
    if not log.truth:
        yield note(
            AREA, "there is no ground truth, so errors cannot be scored", "give it with `dgorl run --truth FILE`"
        )


def _check_against_odometry(
    log: Log, odometry: Mapping[str, Sequence[Movement]], configuration: Configuration
) -> tuple[list[Finding], list[Finding], dict[Axis, list[str]]]:
    """Return the findings on bearings and ground truth, and the robots whose axes point against the latter."""
    if configuration.clock == "estimated":
        return [], [], {}
    scales = configuration.motion.linear_scale, configuration.motion.angular_scale
    bearings = [m for m in log.measurements if isinstance(m, Bearing)]
    bearings = [m for m in bearings if not configuration.bearings.is_mirrored(m.observer)]
    trajectories = {robot: dead_reckon(steps) for robot, steps in odometry.items() if steps and (bearings or log.truth)}
    findings, inverted = check_truth(log.truth, trajectories, scales)
    return list(check_bearings(bearings, trajectories, scales[1], configuration.tags)), findings, inverted
