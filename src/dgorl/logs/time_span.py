"""Selects a part of a log by its seconds or by the time of day, for ``--from`` and ``--until``."""

import re
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, time, timedelta
from math import inf, isfinite

from dgorl.errors import ConfigurationError
from dgorl.io.dates import UNIX_TIMES, date_suffix, format_date, local_time
from dgorl.logs.log import Live, Log
from dgorl.measurements import known_at
from dgorl.sensing.measurement_arrays import known_times

TOLERANCE_S = 1e-6
"""An update time is a multiple of the period, whose rounding must not put it outside a span."""


@dataclass(frozen=True)
class TimeSpan:
    """The times from ``start`` to ``end`` in a log's seconds, inclusive."""

    start: float = -inf
    end: float = inf

    def __contains__(self, stamp: float) -> bool:
        return self.start - TOLERANCE_S <= stamp <= self.end + TOLERANCE_S


def find_span(log: Log, since: str | None, until: str | None) -> TimeSpan | None:
    """Return the span that two options name, or None if neither is given. Raises ConfigurationError."""
    if since is None and until is None:
        return None
    stamps = [step.now for step in log.live.steps] if log.live else known_times(log.measurements)
    whole = TimeSpan(float(min(stamps, default=0.0)), float(max(stamps, default=0.0)))
    # A journal begins in 1970 if its agent started before the clock was set.
    dates = [float(stamp) for stamp in stamps if UNIX_TIMES[0] <= stamp < UNIX_TIMES[1]]
    dated = TimeSpan(min(dates), max(dates)) if dates else whole
    start = -inf if since is None else _parse_time("--from", since, dated)
    end = inf if until is None else _parse_time("--until", until, dated)
    if start >= end:
        raise ConfigurationError(f"command line: --from {since} must be earlier than --until {until}")
    span = TimeSpan(start, end)
    if not any(stamp in span for stamp in stamps):
        covered = f"t = {whole.start:.1f} to {whole.end:.1f} s{date_suffix(dated.start, dated.end)}"
        raise ConfigurationError(f"{log.path}: --from and --until select no data; the log runs from {covered}")
    return span


def _parse_time(flag: str, text: str, whole: TimeSpan) -> float:
    with suppress(ValueError):
        if isfinite(seconds := float(text)):
            return seconds
    where = f"command line: {flag} {text}"
    try:
        candidates = _read_clock_time(text, whole)
    except (ValueError, OverflowError) as error:
        forms = "the log's seconds, a time of day such as 14:32, or a date such as 2026-03-05T14:32:10+01:00"
        raise ConfigurationError(f"{where} is not a time; give {forms}") from error
    if not candidates:
        remedy = f"give seconds from {whole.start:.1f} to {whole.end:.1f}"
        raise ConfigurationError(f"{where} needs a log in Unix time; {remedy}")
    inside = sorted(stamp for stamp in candidates if stamp in whole)
    if len(inside) > 1:
        example = f"{local_time(inside[0]):%Y-%m-%dT%H:%M:%S%z}"
        both = f"{format_date(inside[0])} or {format_date(inside[1])}"
        raise ConfigurationError(f"{where} could be {both}; give the date and zone, as in {example}")
    return min(candidates, key=lambda stamp: max(whole.start - stamp, stamp - whole.end))


def _read_clock_time(text: str, whole: TimeSpan) -> set[float]:
    """Return the Unix times around a log that a text can mean, or none if the log has another clock."""
    text = re.sub(r"^(?=\d:)", "0", text)
    given = time.fromisoformat(text) if text[2:3] == ":" else datetime.fromisoformat(text)
    first = local_time(whole.start)
    last = local_time(whole.end)
    if first is None or last is None:
        return set()
    if isinstance(given, datetime):
        moments = [given]
    else:
        days = range(-1, (last - first).days + 3)
        moments = [datetime.combine(first.date() + timedelta(day), given) for day in days]
    # One hour occurs twice when daylight saving time ends.
    return {moment.replace(fold=fold).timestamp() for moment in moments for fold in (0, 1)}


def crop(log: Log, span: TimeSpan | None) -> Log:
    """Return the log as if only that span had been recorded."""
    if span is None:
        return log
    beacons = log.configuration.get("beacons", ())
    truth = {name: rows[(span.start <= rows[:, 0]) & (rows[:, 0] <= span.end)] for name, rows in log.truth.items()}
    live = None if log.live is None else _crop_updates(log.live, span)
    if live is not None and log.configuration.get("clock") == "estimated":  # The peers stamp on other clocks.
        received = {m for step in live.steps for part in step.admitted for m in part.measurements}
        measurements = tuple(m for m in log.measurements if m in received)
    else:
        measurements = tuple(m for m in log.measurements if known_at(m) in span)
    return replace(
        log,
        measurements=measurements,
        truth={name: rows for name, rows in truth.items() if len(rows)},
        starts={name: start for name, start in log.starts.items() if start.stamp in span or name in beacons},
        rows={},
        live=live,
        altitudes=tuple(each for each in log.altitudes if each.stamp in span),
        faults=tuple(fault for fault in log.faults if fault.since <= span.end),
        rejected_gyro=tuple(each for each in log.rejected_gyro if each.stamp in span),
        lifts=tuple(lift for lift in log.lifts if lift.start <= span.end and span.start <= lift.end),
    )


def _crop_updates(live: Live, span: TimeSpan) -> Live:
    """Return the updates in a span. The first one starts the agent, with the settings that it had then."""
    steps = []
    start = None
    for step in live.steps:
        if step.started is not None:
            start = step
        if step.now in span:
            steps.append(step if start is None else replace(start, now=step.now, admitted=step.admitted))
            start = None
    return replace(live, steps=tuple(steps))
