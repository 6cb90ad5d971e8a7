"""Evaluates the output of a fleet: the estimates, the traffic, and whether all robots agree."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np

from dgorl.errors import DgorlError
from dgorl.estimate import Estimate, TeamCalibration, TeamPose, WorldCandidate, WorldStatus
from dgorl.live.agent.robot_clock import RecordingClock
from dgorl.live.telemetry.report import Report, read_output
from dgorl.measurements import start_priors
from dgorl.protocol.journal.read import contents
from dgorl.protocol.journal.recompute import names_by_epoch, recompute
from dgorl.protocol.journal.schema import data_column
from dgorl.replay import Tick
from dgorl.runtime.deferred import changed
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault
from dgorl.tools.evaluation.records import PairRecord, Records, collect
from dgorl.tools.fleet.exchanges import exchanges_of
from dgorl.tools.fleet.fleet import Fleet

LOSSES_EVERY = 5.0


@dataclass(frozen=True)
class Checks:
    """Whether the agents that ran until the end agree with each other, judging by their journals.

    ``data`` says whether the journals hold the same measurements. ``estimates`` says whether they give bit-identical
    estimates at the last update, and is None if the data differs or clocks are estimated. ``differences`` describes any
    disagreement. ``last`` holds each robot's final estimate, recomputed from its whole journal.
    """

    robots: tuple[str, ...]
    data: bool
    estimates: bool | None
    differences: tuple[str, ...]
    last: Mapping[str, Estimate]


def reports_of(fleet: Fleet) -> dict[str, list[Report]]:
    """Return each agent's reports across all restarts. A line that a kill truncated is skipped."""
    return {robot: list(_reports(fleet.reports(robot))) for robot in fleet.log.robots}


def records_of(fleet: Fleet, reports: Mapping[str, Sequence[Report]]) -> Records:
    """Return the agents' estimates and the ground truth, with timestamps on the clock of the replayed log.

    Raises DgorlError if no agent produced an estimate.
    """
    pairs: dict[tuple[str, str], PairRecord] = {}
    tick_s: dict[str, Array] = {}
    team_poses: dict[str, Mapping[float, TeamPose]] = {}
    verdicts: dict[str, Mapping[float, WorldStatus]] = {}
    candidates: dict[str, Mapping[float, tuple[WorldCandidate, ...]]] = {}
    stamps: list[Array] = []
    outages: dict[SensorFault, float] = {}
    calibrations: list[tuple[TeamCalibration, ...]] = [()]
    for robot, own_reports in _counted(fleet, reports).items():
        own = collect(
            (_tick(report, fleet.pace(robot)) for report in own_reports), fleet.log.truth, fleet.log.true_heights
        )
        data = tuple(report.data for report in own_reports)
        pairs |= {names: replace(pair, data=data) for names, pair in own.pairs.items()}
        tick_s |= own.tick_s
        team_poses |= own.team_poses
        stamped = zip(own.stamps.tolist(), own_reports, strict=True)
        judged = {stamp: each for stamp, report in stamped if (each := report.world_verdict) and each.has_world_frame}
        verdicts[robot] = {stamp: verdict.status for stamp, verdict in judged.items()}
        candidates[robot] = {stamp: verdict.candidates for stamp, verdict in judged.items() if verdict.candidates}
        stamps.append(own.stamps)
        for fault, until in own.outages.items():
            outages[fault] = max(until, outages.get(fault, until))
        calibrations.append(own.calibrations)
    if not stamps:
        raise DgorlError(f"{fleet.folder}: no agent produced an estimate; see the *.log files there")
    every = np.unique(np.concatenate(stamps))
    known = max(calibrations, key=len)  # The robots' calibrations are nearly equal, so one is enough.
    pairs = dict(sorted(pairs.items()))
    exchanges = exchanges_of(
        (report for own_reports in reports.values() for report in own_reports), fleet.configuration.distribution
    )
    return Records(
        tuple(sorted(tick_s)),
        every,
        tick_s,
        pairs,
        fleet.log.truth,
        calibrations=known,
        exchanges=exchanges,
        team_poses=team_poses,
        outages=outages,
        verdicts=verdicts,
        world_candidates=candidates,
    )


def records_for_figures(fleet: Fleet, reports: Mapping[str, Sequence[Report]], last: Mapping[str, Estimate]) -> Records:
    """Return the agents' estimates and the ground truth for plotting, grouped by update time.

    Only the robots that have a final estimate in ``last`` serve as reference frames.
    """
    ticks: dict[float, dict[str, Report]] = {}
    for robot, own_reports in _counted(fleet, reports).items():
        for report in own_reports:
            ticks.setdefault(fleet.pace(robot).to_recording(report.stamp), {})[robot] = report
    rows = (
        Tick(
            t, {name: _estimate(r, t) for name, r in by_robot.items()}, {name: r.tick_s for name, r in by_robot.items()}
        )
        for t, by_robot in sorted(ticks.items())
    )
    return replace(collect(rows, fleet.log.truth), egos=tuple(sorted(last)), last=last)


def traffic_of(fleet: Fleet, reports: Mapping[str, Sequence[Report]]) -> dict[str, dict[str, float | None]]:
    """Return each robot's bytes sent per second of log time and its number of bundles, across all restarts."""
    return {robot: _traffic(own_reports, fleet) for robot, own_reports in reports.items() if own_reports}


def losses_of(
    fleet: Fleet, reports: Mapping[str, Sequence[Report]]
) -> list[tuple[float, list[tuple[str, str, float]]]]:
    """Return each link's message loss rate over time, as pairs (log time, list of (sender, receiver, rate))."""
    spans: dict[int, dict[tuple[str, str], list[float]]] = {}
    for robot, own_reports in _counted(fleet, reports).items():
        for report in own_reports:
            span = spans.setdefault(int(fleet.pace(robot).to_recording(report.stamp) // LOSSES_EVERY), {})
            for sender, share in report.losses.items():
                span.setdefault((sender, robot), []).append(share)
    return [
        (span * LOSSES_EVERY, [(*link, round(fmean(shares), 3)) for link, shares in sorted(links.items())])
        for span, links in sorted(spans.items())
    ]


def check(fleet: Fleet, reports: Mapping[str, Sequence[Report]]) -> Checks:
    """Compare the bundles in the journals, and the estimates that they give at the last update."""
    robots = tuple(robot for robot, own_reports in reports.items() if own_reports and own_reports[-1].final)
    holdings = {robot: data_column(names_by_epoch(contents(fleet.journal(robot)).bundles)) for robot in robots}
    equal = len(set(holdings.values())) <= 1
    differences = [] if equal else [f"{robot} holds {data}" for robot, data in holdings.items()]
    if fleet.configuration.clock == "estimated":
        return Checks(robots, equal, None, tuple(differences), {})

    def made(ego: str, journal_owner: str) -> Estimate:
        journals, starts = [fleet.journal(journal_owner)], start_priors(fleet.starts)
        return recompute(journals, holdings[journal_owner], fleet.last, ego, fleet.configuration, starts)

    last = {robot: made(robot, robot) for robot in robots}
    if not equal:
        return Checks(robots, False, None, tuple(differences), last)
    for ego, journal_owner in pairwise([*robots, *robots[:1]]):
        own, others = last[ego].peers, made(ego, journal_owner).peers
        unlike = [peer for peer in sorted({*own, *others}) if own.get(peer) != others.get(peer)]
        differences += [f"{ego}'s estimate of {peer} differs in the journal of {journal_owner}" for peer in unlike]
    return Checks(robots, True, not differences, tuple(differences), last)


def _reports(path: Path) -> Iterator[Report]:
    if not path.exists():
        return
    for line in path.read_bytes().splitlines():
        try:
            yield read_output(Report, line)
        except DgorlError:
            continue


def _counted(fleet: Fleet, reports: Mapping[str, Sequence[Report]]) -> dict[str, list[Report]]:
    """Return the reports within the log's duration, without final reports that only repeat the last update."""
    counted = {}
    for robot, own_reports in reports.items():
        stamps = [fleet.pace(robot).to_recording(report.stamp) for report in own_reports]
        # With slow odometry, two updates can describe the same time. The later one counts.
        by_stamp = {t: r for r, t in zip(own_reports, stamps, strict=True) if not r.final}
        inside = [r for t, r in by_stamp.items() if fleet.first <= t <= fleet.last + 1e-9]
        if fleet.configuration.distribution != "gossip":  # These reports lag by seconds, so the final one is needed.
            inside += [report for report in own_reports[-1:] if report.final]
        if inside:
            counted[robot] = inside
    return counted


def _tick(report: Report, pace: RecordingClock) -> Tick:
    stamp = pace.to_recording(report.stamp)
    shared = tuple(fault for fault in report.faults if fault.is_shared)
    known = report.calibration and replace(report.calibration, stamp=pace.to_recording(report.calibration.stamp))
    estimate = changed(_estimate(report, stamp), faults=shared, calibration=known)
    return Tick(stamp, {report.robot: estimate}, {report.robot: report.tick_s})


def _estimate(report: Report, stamp: float) -> Estimate:
    """Return a report's poses at a time of the log. Its other times are on the robot's clock, so they are left out."""
    return changed(report.as_estimate(), stamp=stamp, faults=(), calibration=None, world_verdict=None)


def _traffic(own_reports: Sequence[Report], fleet: Fleet) -> dict[str, float | None]:
    """Return one robot's bytes sent per second and its number of bundles, summed over all starts of its agent."""
    ends = [a for a, b in pairwise(own_reports) if b.traffic.sent_messages < a.traffic.sent_messages]
    ends.append(own_reports[-1])
    seconds = max(fleet.last - fleet.first, fleet.configuration.period)
    wire = [report.traffic.wire_bytes for report in ends]
    return {
        "payload_bytes_per_s": sum(report.traffic.sent_bytes for report in ends) / seconds,
        "wire_bytes_per_s": None if None in wire else sum(count or 0 for count in wire) / seconds,
        "bundles": sum(report.traffic.bundles for report in ends),
    }


def final_of(fleet: Fleet, checks: Checks) -> dict[str, Any]:
    """Return the contents of ``final.json``: each robot's final estimate, recomputed from its whole journal."""
    egos = {ego: estimate.to_dict()["peers"] for ego, estimate in checks.last.items()}
    return {"stamp": fleet.last, "egos": egos}


def as_summary(checks: Checks) -> dict[str, Any]:
    """Return the robots that were compared, and whether their data and estimates agree, for ``summary.json``."""
    return {"robots": list(checks.robots), "equal_data": checks.data, "equal_estimates": checks.estimates}
