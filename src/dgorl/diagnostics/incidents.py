"""Replays a log to find stalled robots, silent radios and wrong fixes, which the repairs' short windows can miss."""

from __future__ import annotations

from collections.abc import Iterator

from dgorl.configuration import Configuration, merge
from dgorl.diagnostics.findings import Finding, problem, warning
from dgorl.diagnostics.fix_mounts import check_mounts
from dgorl.errors import DgorlError
from dgorl.estimator.events import Event
from dgorl.estimator.sensors.accidents import Accidents
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.verdicts import Source
from dgorl.evaluation.outages import describe_outages, outages_in
from dgorl.evaluation.overturned import find_overturned
from dgorl.evaluation.stalls import describe_stalls, list_stalls
from dgorl.logs.log import Log
from dgorl.measurements import Fix, Range
from dgorl.replay import replay
from dgorl.sensing.faults import STOPPED, SensorFault


def check_incidents(log: Log, configuration: Configuration, *, with_stalls: bool = True) -> Iterator[Finding]:
    """Warn of silent radios, wrong fixes and mounts, and of robots that stood while their wheels turned."""
    robots = sorted(set(log.robots) - configuration.tags)
    if not any(isinstance(m, Range | Fix) for m in log.measurements):
        return
    # The checkpoints hold the tracker's verdict, so the updates between them can be few.
    coarse = merge(configuration, {"period": CHECKPOINT_INTERVAL / 2}, "the check for stalls")
    try:
        ticks = replay(
            log, coarse if log.live is None else configuration, initial="unknown", egos=None if log.live else robots[:1]
        )
    except DgorlError:  # Other checks report why a log cannot be replayed.
        return
    accidents: Accidents = {}
    end = 0.0
    outages: dict[SensorFault, float] = {}
    sources: dict[tuple[str, bool], Source] = {}
    events: list[Event] = []
    for tick in ticks:
        events += tick.events
        outages.update(outages_in(tick))
        if (checkpoint := ticks.checkpoint) is None:
            continue
        accepted = (each for track in checkpoint.tracks for each in track.verdicts.accepted)
        sources |= {(each.key.robot, each.has_heading): each for each in accepted}
        if with_stalls:
            accidents, end = checkpoint.accidents_after(accidents), tick.stamp
    for each in describe_outages(outages):
        report = problem if each["action"] == STOPPED else warning
        yield report(each["sensor"], each["what"], each["advice"])
    yield from check_mounts(sources.values())
    spans = {robot: [(a.start, min(a.end, end)) for a in own if a.is_stall] for robot, own in accidents.items()}
    stalls = list_stalls(spans, find_overturned(events))
    yield from (warning("wheels", what, advice) for what, advice in describe_stalls(stalls))
