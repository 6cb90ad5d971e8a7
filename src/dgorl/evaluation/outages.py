"""Lists the times in which the estimates of a replay have reported silent radios, wrong fixes or a wrong map."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from dgorl.io.dates import date_suffix
from dgorl.replay import Tick
from dgorl.sensing.faults import (
    DEGRADED,
    DISPUTED,
    FIX,
    MISLEADING,
    MOVED_WORLD,
    OPERATOR_POSE,
    OVERRULED,
    SITE_MAP,
    SensorFault,
)

Outages = Mapping[SensorFault, float]
"""For each fault, the time in seconds of the last update that reported it."""


_AFTER_DISPUTE = "look at the admissions in events.csv, which say whether that pose has replaced the estimate"
_ON_WRONG_MAP = "correct the site map first, because a wall that it misplaces may have cut the link; otherwise"


def outages_in(tick: Tick) -> Outages:
    """Return the faults that any robot reports in one update."""
    return {fault: tick.stamp for estimate in tick.estimates.values() for fault in estimate.faults}


def describe_outages(outages: Outages) -> list[dict[str, Any]]:
    """Return the entries of the summary's ``faults``. Those of the site map come first, because they cause others."""
    entries = []
    joined = _join_overlaps(_join_map_faults(outages))
    is_map_doubted = any(fault.sensor == SITE_MAP for fault in joined)
    for fault, until in sorted(joined.items(), key=lambda each: each[0].sensor != SITE_MAP):
        span = f"from t = {fault.since:.1f} to {until:.1f} s{date_suffix(fault.since, until)}"
        advice = fault.advice
        when = f"at t = {fault.since:.1f} s{date_suffix(fault.since)}"
        if fault.symptom == MOVED_WORLD:
            what = f"the world frame moved to the fixes of {fault.robot} {when}, after they had differed for too long"
        elif fault.symptom == DEGRADED:
            what = f"the fixes of {fault.robot} had a far larger error than they stated {span}, and were trusted less"
        elif fault.symptom == OVERRULED:
            what = f"the fixes of {fault.robot} contradicted a pose that an operator had set {span}, and were not used"
        elif fault.symptom == MISLEADING:
            what = f"the last fix of {fault.robot} {MISLEADING}, {when}"
        elif fault.symptom == DISPUTED:
            what = f"the pose that an operator had set for {fault.robot} was disputed {span}"
            advice = _AFTER_DISPUTE
        elif fault.sensor == SITE_MAP:
            what = f"{fault.robot}: {span}, the site map {fault.symptom}; at the end of that time, {fault.action}"
        elif fault.sensor == OPERATOR_POSE:
            what = (
                f"the pose that an operator had set for {fault.robot} {when} had not taken effect by t = {until:.1f} s"
            )
        elif fault.sensor == FIX:
            what = f"the fixes of {fault.robot} contradicted the team's odometry and ranges {span}, and were not used"
        else:
            what = f"the {fault.sensor} of {fault.robot} was silent {span}, although another radio was within reach"
            advice = f"{_ON_WRONG_MAP} {advice}" if is_map_doubted else advice
        entries.append({**vars(fault), "until": until, "what": what, "advice": advice})
    return entries


def _join_map_faults(outages: Outages) -> Outages:
    """Keep one fault of the site map for each robot and kind. It has the first time, and the figures of the last."""
    joined = {fault: until for fault, until in outages.items() if fault.sensor != SITE_MAP}
    latest: dict[tuple[str, str, str], tuple[SensorFault, float]] = {}
    for fault in sorted(outages.keys() - joined.keys(), key=lambda fault: (outages[fault], fault.robot, fault.symptom)):
        since = latest[fault.kind][0].since if fault.kind in latest else fault.since
        latest[fault.kind] = replace(fault, since=since), outages[fault]
    return joined | dict(latest.values())


def describe_misplaced_map(outages: Outages) -> list[dict[str, str]]:
    """Return the summary's ``misplaced_map``, which repeats those of its ``faults`` that concern the site map."""
    entries = (each for each in describe_outages(outages) if each["sensor"] == SITE_MAP)
    return [{"what": each["what"], "advice": each["advice"]} for each in entries]


def _join_overlaps(outages: Outages) -> Outages:
    """Join the wrong fixes of a robot that overlap in time, because estimates can differ on when they began."""
    joined = {fault: until for fault, until in outages.items() if fault.sensor != FIX or fault.symptom == MOVED_WORLD}
    latest: dict[tuple[str, str], SensorFault] = {}
    for fault in sorted(outages.keys() - joined.keys(), key=lambda fault: (fault.since, fault.robot)):
        earlier = latest.get((fault.robot, fault.symptom))
        if earlier is not None and fault.since <= joined[earlier]:
            joined[earlier] = max(joined[earlier], outages[fault])
        else:
            latest[fault.robot, fault.symptom] = fault
            joined[fault] = outages[fault]
    return joined
