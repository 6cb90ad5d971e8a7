"""Brings the measurements of a journal with ``clock: estimated`` roughly onto the clock of the robot that wrote it."""

from dataclasses import replace
from math import inf

from dgorl.logs.log import Log
from dgorl.measurements import ClockKey, Measurement, Movement


def on_one_clock(log: Log) -> tuple[Measurement, ...]:
    """Return the measurements whose clock is linked to the last one of the journal's robot, with shifted timestamps.

    The fastest message in each direction gives one constant offset, which is accurate enough to find mistakes.
    """
    if log.live is None:
        return log.measurements
    parts = [part for step in log.live.steps for part in step.admitted]
    delays: dict[tuple[ClockKey, ClockKey], float] = {}
    for reading in (reading for part in parts for reading in part.readings):
        link = (reading.peer, reading.peer_epoch), (reading.robot, reading.epoch)
        delays[link] = min(delays.get(link, inf), reading.received - reading.sent)
    offsets = dict.fromkeys([step.started for step in log.live.steps if step.started][-1:], 0.0)
    while new := {
        sender: offsets[receiver] + (delay - delays[receiver, sender]) / 2
        for (sender, receiver), delay in delays.items()
        if receiver in offsets and sender not in offsets and (receiver, sender) in delays
    }:
        offsets |= new
    shifted = (_shift(m, offsets[part.clock]) for part in parts if part.clock in offsets for m in part.measurements)
    return tuple(dict.fromkeys(filter(None, shifted)))


def _shift(m: Measurement, seconds: float) -> Measurement | None:
    if not isinstance(m, Movement):
        return replace(m, stamp=m.stamp + seconds)
    start, end = m.start + seconds, m.end + seconds
    return replace(m, start=start, end=end) if end > start else None
