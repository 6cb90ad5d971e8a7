"""The result of a check: what was found, how severe it is, and what to do."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from dgorl.runtime.backports import StrEnum
from dgorl.sensing.faults import SensorFault


class Level(StrEnum):
    """The severity of a finding of ``dgorl doctor``, in increasing order."""

    OK = "ok"
    NOTE = "note"
    WARNING = "warning"
    PROBLEM = "problem"


@dataclass(frozen=True)
class Finding:
    """One line of ``dgorl doctor``. ``area`` names what was checked, and ``advice`` may be empty.

    ``settings`` holds the nested settings that correct a problem, if they are known.
    """

    area: str
    level: Level
    what: str
    advice: str = ""
    settings: Mapping[str, Any] = field(default_factory=dict, compare=False)


def ok(area: str, what: str) -> Finding:
    """Return a finding that confirms that something is in order."""
    return Finding(area, Level.OK, what)


def note(area: str, what: str, advice: str = "") -> Finding:
    """Return a finding that is worth knowing but does not harm the results."""
    return Finding(area, Level.NOTE, what, advice)


def warning(area: str, what: str, advice: str = "") -> Finding:
    """Return a finding that may make results wrong or incomplete."""
    return Finding(area, Level.WARNING, what, advice)


def problem(area: str, what: str, advice: str) -> Finding:
    """Return a finding that makes results wrong or incomplete until it is fixed."""
    return Finding(area, Level.PROBLEM, what, advice)


def finding_of(fault: SensorFault) -> Finding:
    """Return a sensor fault as a warning."""
    return warning("sensors", fault.what, fault.advice)
