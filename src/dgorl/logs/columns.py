"""Describes the columns of a table, and matches them to a header by name, alias and unit."""

import re
import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from math import pi
from typing import Literal, NamedTuple

Units = Mapping[str, float]
"""Maps the spelling of a unit, as :func:`normalized` gives it, to its size in SI units."""


def _units(*groups: tuple[float, str]) -> Units:
    return {spelling: size for size, spellings in groups for spelling in spellings.split()}


TIME = _units(
    (1.0, "s sec secs seconds"),
    (1e-3, "ms msec millis milliseconds"),
    (1e-6, "us usec micros microseconds"),
    (1e-9, "ns nsec nanos nanosec nanoseconds"),
)
LENGTH = _units((1.0, "m meter meters metre metres"), (1e-2, "cm"), (1e-3, "mm"), (0.3048, "ft feet"))
SPEED = _units((1.0, "ms mps ms1 msec"), (1e-2, "cms cmps"), (1e-3, "mms mmps"), (1 / 3.6, "kmh kph"))
ANGLE = _units((1.0, "rad radian radians"), (pi / 180, "deg degree degrees"))
TURN_RATE = _units((1.0, "rads radps rads1 radsec rad"), (pi / 180, "degs degps dps degsec deg"), (pi / 30, "rpm"))
POWER = _units((1.0, "dbm db"))

_NO_UNIT = frozenset({"", "1", "utc", "unix", "epoch", "iso", "iso8601", "ros", "float", "int"})
"""Words in the brackets of a column header, as in ``time (UTC)``, that do not specify a unit."""

_BRACKETS = re.compile(r"[\[(]([^\[\]()]*)[\])]\s*$")
_ARRAY_ITEM = re.compile(r"(?:position|q|.*covariance\W?)\[\d+\]")
"""The names that PX4 and exports of ROS topics give to the items of an array, whose brackets hold no unit."""
_MATRIX_ITEM = re.compile(r"(.*?(position_)?covariance)\W?\[(\d);(\d)\]")
"""PlotJuggler's name for an entry of a covariance, with its row and its column."""


def normalized(text: str) -> str:
    """Return a name in lower case and with only its letters and digits, so that spellings can be compared."""
    text = unicodedata.normalize("NFKC", text).casefold().replace("°", "deg").replace("μ", "u")
    return "".join(filter(str.isalnum, text))


@dataclass(frozen=True, eq=False)
class Column:
    """A column that a reader looks for in the header of a CSV file.

    ``aliases`` lists other names in the order of preference, separated by spaces. An alias that starts with ``*``
    matches the end of a longer name, as in ``/odom/pose/position/x``. One that ends with ``*`` matches the beginning.
    ``lookalikes`` are names that may mean something else, so they are not read, but the user gets this column's name.
    """

    name: str
    aliases: str = ""
    type: Literal["number", "time", "text"] = "number"
    units: Units = field(default_factory=dict)
    lookalikes: str = ""

    def looks_like(self, name: str) -> bool:
        """Return whether a name in a header is one of the ``lookalikes``."""
        return normalized(name) in map(normalized, self.lookalikes.split())

    @cached_property
    def _spellings(self) -> dict[str, tuple[int, str]]:
        """Maps each accepted spelling of the column's name to its rank (lower is preferred) and its unit."""
        spellings: dict[str, tuple[int, str]] = {}
        aliases = enumerate((self.name, *self.aliases.split()))
        stems = [(rank, normalized(alias)) for rank, alias in aliases if "*" not in alias]
        for unit in ("", *self.units):  # Plain names come first, so that `ts` does not count as `t` in seconds.
            for rank, stem in stems:
                spellings.setdefault(stem + unit, (rank, unit or (stem if stem in self.units else "")))
        return spellings

    @cached_property
    def _patterns(self) -> list[tuple[int, bool, str]]:
        """For each wildcard alias: its rank (lower is preferred), whether it matches a name's end, and its text."""
        aliases = enumerate(self.aliases.split(), start=1)
        return [(rank, alias.startswith("*"), normalized(alias)) for rank, alias in aliases if "*" in alias]

    def match(self, key: str) -> tuple[int, str] | None:
        """Return the rank (lower is better) and the unit of a normalized header name, or None if it does not match."""
        if key in self._spellings:
            return self._spellings[key]
        for rank, matches_end, text in self._patterns:
            if key.endswith(text) if matches_end else key.startswith(text):
                return rank, next((unit for unit in sorted(self.units, key=len)[::-1] if key.endswith(unit)), "")
        return None


@dataclass(frozen=True, eq=False)
class Layout:
    """One set of columns that a CSV file may have.

    ``short_header`` is the documented header line, or empty if error messages must not suggest this layout.
    ``trailing`` are optional columns that a row may omit as a group, or may add although the file has only the short
    header.
    ``least_optional`` is the number of optional columns that must be present.
    """

    short_header: str
    required: tuple[Column, ...]
    optional: tuple[Column, ...] = ()
    trailing: tuple[Column, ...] = ()
    least_optional: int = 0

    @property
    def columns(self) -> tuple[Column, ...]:
        """All columns, with the required ones first."""
        return (*self.required, *self.optional, *self.trailing)


class Match(NamedTuple):
    """The position of a column in a header.

    ``unit`` is empty if the header gives none. ``rivals`` are the positions of other header names that also match the
    column.
    """

    position: int
    unit: str
    rivals: tuple[int, ...] = ()


def split_unit(name: str) -> tuple[str, str]:
    """Split a header name such as ``Range [mm]`` into its normalized name and unit."""
    if item := _MATRIX_ITEM.fullmatch(name):
        width = 3 if item[2] else 6
        return normalized(f"{item[1]}{width * int(item[3]) + int(item[4])}"), ""
    brackets = _BRACKETS.search(name)
    if brackets is None or _ARRAY_ITEM.fullmatch(name):
        return normalized(name), ""
    return normalized(name[: brackets.start()]), unit_of(brackets[1])


def unit_of(text: str) -> str:
    """Return the normalized unit that a text names, or an empty string if it names no unit."""
    unit = normalized(text)
    return "" if unit in _NO_UNIT else unit


def match_header(layout: Layout, names: Sequence[tuple[str, str]]) -> dict[Column, Match]:
    """Return where a header has each column of a layout.

    ``names`` holds the normalized name and unit of each header cell.
    """
    matches: dict[Column, Match] = {}
    taken: set[int] = set()
    for column in layout.columns:
        candidates = sorted(
            (found[0], position, bracketed or found[1])
            for position, (key, bracketed) in enumerate(names)
            if position not in taken and (found := column.match(key))
        )
        if candidates:
            _, position, unit = candidates[0]
            matches[column] = Match(position, unit, tuple(other for _, other, _ in candidates[1:]))
            taken.add(position)
    return matches


def is_complete(layout: Layout, matches: Mapping[Column, Match]) -> bool:
    """Return whether a header has all required columns of a layout, and enough of its optional ones."""
    has_required = all(column in matches for column in layout.required)
    return has_required and len(matches) >= len(layout.required) + layout.least_optional
