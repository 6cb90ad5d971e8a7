"""The one form in which ``run``, the doctor and the report describe a problem with the input.

Programs decide by a finding's code and level. Its sentences are only for people.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import Any


class Code(StrEnum):
    """What was found. The values are stored and sent, so they never change."""

    OTHER = auto()
    """A finding that only its text describes, or one whose code is of a newer release."""

    # The team finds these faults, so every robot reports them.
    RADIO_SILENT = auto()
    FIX_CONTRADICTED = auto()
    FIX_OVERRULED = auto()
    FIX_MISLEADING = auto()
    FIX_DEGRADED = auto()
    WORLD_MOVED = auto()
    POSE_IGNORED = auto()
    POSE_DISPUTED = auto()
    OUTSIDE_MAP = auto()
    MAP_DISAGREES = auto()
    MAP_DISPUTED = auto()
    POSE_WITHDRAWN = auto()

    # A robot or a log's reader finds these faults in one robot's data.
    GYRO_UNUSABLE = auto()
    GYRO_INVERTED = auto()
    GYRO_SCALED = auto()
    GYRO_SATURATED = auto()
    GYRO_FROZEN = auto()
    GYRO_EMPTY = auto()
    GYRO_DEAD_BAND = auto()
    TURNS_OPPOSITE = auto()
    TURNS_DISAGREE = auto()
    ODOMETRY_SCALED = auto()
    ODOMETRY_INVERTED = auto()
    ODOMETRY_FORM = auto()
    BEARINGS_MIRRORED = auto()
    NLOS_FLAG_STUCK = auto()
    HEIGHT_INVERTED = auto()
    FIX_IN_DEGREES = auto()
    FIX_MISSING = auto()
    INPUT_LATE = auto()
    CARRIED = auto()
    ANTENNA_DIFFERS = auto()
    ANTENNAS_SWAPPED = auto()
    FRAME_MISMATCH = auto()
    TRANSFORM_CONFLICT = auto()
    CLOCK_SKEWED = auto()

    # These concern a whole log or run.
    LOG_UNREADABLE = auto()
    NOISE_HIGH = auto()
    RANGES_LATE = auto()
    MERGE_OVERTURNED = auto()
    MOTION_CONTRADICTED = auto()
    STALLED = auto()

    @classmethod
    def _missing_(cls, value: object) -> Code:
        return cls.OTHER


class Level(StrEnum):
    """The severity of a finding, in increasing order."""

    OK = "ok"
    NOTE = "note"
    WARNING = "warning"
    PROBLEM = "problem"


@dataclass(frozen=True)
class Finding:
    """The result of a check. ``area`` names what was checked, and ``advice`` may be empty.

    ``settings`` holds the nested settings that correct a problem, if they are known. ``data`` holds the names and times
    that belong to the ``code``.
    """

    area: str
    level: Level
    what: str
    advice: str = ""
    settings: Mapping[str, Any] = field(default_factory=dict, compare=False)
    code: Code = Code.OTHER
    data: Mapping[str, Any] = field(default_factory=dict, compare=False)

    def as_entry(self) -> dict[str, Any]:
        """Return the finding as an entry of a list in summary.json."""
        return {**self.data, "what": self.what, "advice": self.advice, "code": self.code.value}

    @classmethod
    def from_entry(cls, area: str, entry: Mapping[str, Any]) -> Finding:
        """Return an entry of a list in summary.json as a warning."""
        data = {key: value for key, value in entry.items() if key not in ("what", "advice", "code")}
        code = Code(entry.get("code", Code.OTHER))
        return cls(area, Level.WARNING, entry["what"], entry["advice"], code=code, data=data)


def ok(area: str, what: str) -> Finding:
    """Return a finding that confirms that something is in order."""
    return Finding(area, Level.OK, what)


def note(area: str, what: str, advice: str = "") -> Finding:
    """Return a finding that is worth knowing but does not harm the results."""
    return Finding(area, Level.NOTE, what, advice)


def warning(area: str, what: str, advice: str = "", code: Code = Code.OTHER) -> Finding:
    """Return a finding that may make results wrong or incomplete."""
    return Finding(area, Level.WARNING, what, advice, code=code)


def problem(area: str, what: str, advice: str, code: Code = Code.OTHER) -> Finding:
    """Return a finding that makes results wrong or incomplete until it is fixed."""
    return Finding(area, Level.PROBLEM, what, advice, code=code)
