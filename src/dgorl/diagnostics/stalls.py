"""Replays a log to find the robots that have stalled. A stall is short, so the windows of the repairs can miss it."""

from __future__ import annotations

from collections.abc import Iterator

from dgorl.configuration import Configuration, merge
from dgorl.diagnostics.findings import Finding, warning
from dgorl.errors import DgorlError
from dgorl.estimator.sensors.accidents import Accidents
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.evaluation.stalls import describe_stalls, list_stalls
from dgorl.logs.log import Log
from dgorl.measurements import Range
from dgorl.replay import replay


def check_stalls(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Warn of each robot that has stood while its wheels reported motion. Only ranges can show that."""
    robots = sorted(set(log.robots) - configuration.tags)
    if not robots or not any(isinstance(m, Range) for m in log.measurements):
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
    for tick in ticks:
        if (checkpoint := ticks.checkpoint) is not None:
            accidents, end = checkpoint.accidents_after(accidents), tick.stamp
    spans = {robot: [(a.start, min(a.end, end)) for a in own if a.is_stall] for robot, own in accidents.items()}
    yield from (warning("wheels", what, advice) for what, advice in describe_stalls(list_stalls(spans)))
