"""Lists the times in which the estimates of a replay have reported silent radios, wrong fixes or a wrong map."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from dgorl.findings import Code, Finding, Level
from dgorl.io.dates import date_suffix
from dgorl.replay import Tick
from dgorl.sensing.faults import FIX, SITE_MAP, FaultKind, SensorFault

Outages = Mapping[SensorFault, float]
"""For each fault, the time in seconds of the last update that reported it."""

_WORDINGS = {
    Code.RADIO_SILENT: "the radio of {robot} was silent {span}, although another radio was within reach",
    Code.FIX_CONTRADICTED: "the fixes of {robot} contradicted the team's odometry and ranges {span}, and were not used",
    Code.FIX_OVERRULED: "the fixes of {robot} contradicted a pose that an operator had set {span}, and were not used",
    Code.FIX_MISLEADING: "the last fix of {robot} {symptom}, {when}",
    Code.FIX_DEGRADED: "the fixes of {robot} had a far larger error than they stated {span}, and were trusted less",
    Code.WORLD_MOVED: "the world frame moved to the fixes of {robot} {when}, after they had differed for too long",
    Code.POSE_IGNORED: "the pose that an operator had set for {robot} {when} had not taken effect by t = {until:.1f} s",
    Code.POSE_DISPUTED: "the pose that an operator had set for {robot} was disputed {span}",
}
_OTHER_WORDING = "{robot}: {span}, the {sensor} {symptom}; at the end of that time, {action}"
_AFTER_DISPUTE = "look at the `admission` rows of events.csv, which say whether that pose has replaced the estimate"
_ON_WRONG_MAP = "correct the site map first, because a wall that it misplaces may have cut the link; otherwise"


def outages_in(tick: Tick) -> Outages:
    """Return the faults that any robot reports in one update."""
    return {fault: tick.stamp for estimate in tick.estimates.values() for fault in estimate.faults}


def judge_outages(outages: Outages) -> list[Finding]:
    """Return a finding for each outage. Those of the site map come first, because they cause others."""
    joined = _join_overlaps(_join_map_faults(outages))
    is_map_doubted = any(fault.sensor == SITE_MAP for fault in joined)
    ordered = sorted(joined, key=lambda fault: fault.sensor != SITE_MAP)
    return [_look_back(fault, joined[fault], is_map_doubted=is_map_doubted) for fault in ordered]


def describe_outages(outages: Outages) -> list[dict[str, Any]]:
    """Return the entries of the summary's ``faults``."""
    return [finding.as_entry() for finding in judge_outages(outages)]


def describe_misplaced_map(outages: Outages) -> list[dict[str, Any]]:
    """Return the summary's ``misplaced_map``, which repeats those of its ``faults`` that concern the site map."""
    return [replace(finding, data={}).as_entry() for finding in judge_outages(outages) if finding.area == SITE_MAP]


def _look_back(fault: SensorFault, until: float, *, is_map_doubted: bool) -> Finding:
    """Return the finding on a fault that has lasted ``until`` a time in seconds."""
    data = {**fault.as_finding().data, "until": until}
    span = f"from t = {fault.since:.1f} to {until:.1f} s{date_suffix(fault.since, until)}"
    when = f"at t = {fault.since:.1f} s{date_suffix(fault.since)}"
    what = _WORDINGS.get(fault.code, _OTHER_WORDING).format(**data, span=span, when=when)
    advice = _AFTER_DISPUTE if fault.code is Code.POSE_DISPUTED else fault.advice
    if fault.is_silence and is_map_doubted:
        advice = f"{_ON_WRONG_MAP} {advice}"
    level = Level.PROBLEM if fault.code is Code.MAP_DISPUTED else Level.WARNING
    return Finding(fault.sensor, level, what, advice, code=fault.code, data=data)


def _join_map_faults(outages: Outages) -> Outages:
    """Keep one fault of the site map for each robot and kind. It has the first time, and the figures of the last."""
    joined = {fault: until for fault, until in outages.items() if fault.sensor != SITE_MAP}
    latest: dict[FaultKind, tuple[SensorFault, float]] = {}
    of_map = (fault for fault in outages if fault not in joined)
    for fault in sorted(of_map, key=lambda fault: (outages[fault], fault.robot, fault.kind)):
        since = latest[fault.kind][0].since if fault.kind in latest else fault.since
        latest[fault.kind] = replace(fault, since=since), outages[fault]
    return joined | dict(latest.values())


def _join_overlaps(outages: Outages) -> Outages:
    """Join the wrong fixes of a robot that overlap in time, because estimates can differ on when they began."""
    of_fixes = [fault for fault in outages if fault.sensor == FIX and fault.code is not Code.WORLD_MOVED]
    joined = dict(outages)
    latest: dict[FaultKind, SensorFault] = {}
    for fault in sorted(of_fixes, key=lambda fault: (fault.since, fault.robot)):
        until = joined.pop(fault)
        earlier = latest.get(fault.kind)
        if earlier is not None and fault.since <= joined[earlier]:
            joined[earlier] = max(joined[earlier], until)
        else:
            latest[fault.kind] = fault
            joined[fault] = until
    return joined
