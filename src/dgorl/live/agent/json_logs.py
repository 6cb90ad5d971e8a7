"""The agent's log: one JSON object per line on stderr, with repeated warnings summarized."""

import json
import logging
import sys
import threading
import time
from collections.abc import Hashable, Iterable
from dataclasses import dataclass
from types import TracebackType
from typing import Any, TextIO

from dgorl.io.text import printable
from dgorl.sensing.faults import FaultKind, SensorFault

SUMMARY_INTERVAL_S = 60.0
"""Repeats of a warning are summarized once in this many seconds."""

MOST_KINDS = 256
"""The largest number of distinct warnings that are tracked. Further ones are counted together."""


@dataclass
class _Logged:
    at: float
    unlogged: int = 0


class Repeats:
    """Counts repeated log events, so that each kind is logged once and then summarized once a minute."""

    def __init__(self) -> None:
        self._logged: dict[Hashable, _Logged] = {}

    def first(self, kind: Hashable, now: float) -> bool:
        """Return True for the first event of a kind, which should be logged. Otherwise count it and return False."""
        logged = self._logged.get(kind)
        if logged is None and len(self._logged) >= MOST_KINDS:
            kind, logged = None, self._logged.get(None)
        if logged is None:
            self._logged[kind] = _Logged(now)
            return True
        logged.unlogged += 1
        return False

    def due(self, now: float, *, flush_all: bool = False) -> list[tuple[Hashable, int, float]]:
        """Return (kind of event, unlogged repeats, seconds since it was logged) for each summary that is due.

        The kind None stands for all events beyond ``MOST_KINDS``. With ``flush_all``, every pending summary is
        returned, as is needed at exit.
        """
        found = []
        for kind, logged in list(self._logged.items()):
            ago = now - logged.at
            if ago < SUMMARY_INTERVAL_S and not flush_all:
                continue
            if logged.unlogged:
                found.append((kind, logged.unlogged, ago))
                self._logged[kind] = _Logged(now)
            elif ago >= SUMMARY_INTERVAL_S:
                del self._logged[kind]
        return found


log = logging.getLogger("dgorl.agent")

MANY = "dgorl.agent", logging.WARNING, "further kinds of warnings were not logged individually", None


class JsonLines(logging.Formatter):
    """Formats a record as a JSON object with time, level, robot, event and the record's ``fields``."""

    def __init__(self, robot: str) -> None:
        super().__init__()
        self._robot = robot

    def format(self, record: logging.LogRecord) -> str:
        """Return the JSON line, with control characters escaped."""
        fields: dict[str, Any] = {
            "time": round(record.created, 3),
            "level": record.levelname.lower(),
            "robot": self._robot,
            "event": record.getMessage(),
            **getattr(record, "fields", {}),
        }
        if record.exc_info:
            fields["exception"] = self.formatException(record.exc_info)
        return printable(json.dumps(fields, ensure_ascii=False, separators=(",", ":"), default=str))


class RateLimitedHandler(logging.StreamHandler[TextIO]):
    """Writes the first warning or error of each kind, and then one count per minute.

    Records are of the same kind if their message, level and optional ``kind`` attribute are equal.
    """

    def __init__(self, stream: Any = None) -> None:
        super().__init__(stream)
        self._repeats = Repeats()

    def emit(self, record: logging.LogRecord) -> None:
        """Write the record, or count it if it is a repeat."""
        kind = record.name, record.levelno, record.getMessage(), getattr(record, "kind", None)
        if record.levelno < logging.WARNING or self._repeats.first(kind, time.monotonic()):
            super().emit(record)

    def write_summaries(self, *, flush_all: bool = False) -> None:
        """Log how often each warning was repeated, if a minute has passed or ``flush_all`` is set."""
        with self.lock or threading.Lock():
            for kind, times, seconds in self._repeats.due(time.monotonic(), flush_all=flush_all):
                name, level, event, more = kind if isinstance(kind, tuple) else MANY
                record = logging.LogRecord(name, level, "", 0, "%s", (event,), None)
                record.fields = {"times": times, "within_s": round(seconds, 1), **({"of": more} if more else {})}
                super().emit(record)


def log_to_stderr(robot: str, level: str) -> None:
    """Send all logs from ``level`` upward, Python warnings and uncaught exceptions to stderr as JSON lines."""
    handler = RateLimitedHandler(sys.stderr)
    handler.setFormatter(JsonLines(robot))
    logging.basicConfig(level=level.upper(), handlers=[handler], force=True)
    logging.captureWarnings(True)
    sys.excepthook = _unexpected
    threading.excepthook = lambda logged: _unexpected(logged.exc_type, logged.exc_value, logged.exc_traceback)


def log_repeats(*, flush_all: bool = False) -> None:
    """Write the summaries of repeated warnings. Call this once a second and at exit."""
    for handler in logging.getLogger().handlers:
        if isinstance(handler, RateLimitedHandler):
            handler.write_summaries(flush_all=flush_all)


def _unexpected(kind: type[BaseException], error: BaseException | None, trace: TracebackType | None) -> None:
    """Log an uncaught exception."""
    if error is not None:
        log.critical("an error in the program; please report it", exc_info=(kind, error, trace))


def log_faults(log: logging.Logger, faults: Iterable[SensorFault], logged: set[FaultKind]) -> None:
    """Warn of each sensor fault whose kind is not in ``logged``, note those that have ended, and update the set."""
    faults = list(faults)
    for kind in sorted(logged - {fault.kind for fault in faults}):
        logged.remove(kind)
        log.info(
            "a sensor fault has ended", extra={"fields": {"sensor": kind[1], "of": kind[0]}, "kind": " ".join(kind)}
        )
    for fault in faults:
        if fault.kind not in logged:
            logged.add(fault.kind)
            fields = {
                "sensor": fault.sensor,
                "of": fault.robot,
                "since": fault.since,
                "what": fault.what,
                "advice": fault.advice,
                "code": fault.code.value,
            }
            log.warning("a sensor is faulty", extra={"fields": fields, "kind": (*fault.kind, fault.since)})
