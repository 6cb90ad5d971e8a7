"""Helpers for text that enters or leaves the program: escaping, and quoting in messages.

A name or a reason that comes from a file or from the network may contain any character, including terminal escape
sequences and line breaks. Such text is escaped once, when it is printed.
"""

import copyreg
import dataclasses
import difflib
import json
import re
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any

NAME = re.compile(r"(?!world$)\w[\w.-]{0,63}")
"""The valid names of robots and beacons. They are safe to use in CSV rows, file names and network keys."""

MARKS = "✓✗"
"""Status marks that only the program may print, so that outside text cannot imitate a result."""


def printable(text: str) -> str:
    r"""Return the text with invisible characters and those listed in ``MARKS`` escaped, as in ``\u001b``.

    Valid JSON stays valid and keeps its meaning. Text that needs no escaping is returned unchanged.
    """
    if text.isprintable() and not any(mark in text for mark in MARKS):
        return text
    return "".join(c if c.isprintable() and c not in MARKS else json.dumps(c)[1:-1] for c in text)


def printable_line(line: bytes) -> bytes:
    """Return a line of JSON with the escaping of :func:`printable`."""
    if line.isascii() and b"\x7f" not in line:
        return line
    return printable(line.decode(errors="replace")).encode()


def json_line(value: Any) -> str:
    """Return a value as one line of JSON that is safe to print. Raises ValueError for NaN and infinity."""
    return printable(json.dumps(value, ensure_ascii=False, allow_nan=False))


QUOTED = 80
"""The largest number of characters that a message quotes from the input."""


def brief(text: object) -> str:
    """Return a piece of input for use in a message: escaped, and shortened if it is long."""
    short = printable(str(text)[: QUOTED + 1])
    return short if len(short) <= QUOTED else f"{short[: QUOTED - 1]}…"


def quoted(text: object) -> str:
    """Return a piece of input in backticks for use in a message, escaped and shortened as by :func:`brief`."""
    return f"`{brief(text)}`"


def counted(count: int, noun: str) -> str:
    """Return a count with its noun, which takes an s unless the count is 1."""
    return f"{count} {noun}{'' if count == 1 else 's'}"


LONGEST_WORD = 80
"""Only this many characters of a word are compared with the known words, which keeps the comparison fast."""


def nearest(word: str, known: Iterable[str]) -> str:
    """Return a "did you mean" hint with the known word that is most similar, or an empty string if none is."""
    match = difflib.get_close_matches(word[:LONGEST_WORD], list(known), n=1)
    return f"; did you mean `{match[0]}`?" if match else ""


MAX_COORDINATE_M = 1e10
"""The largest accepted coordinate, in meters. A larger one is in another unit or is a typing error."""

UNITS = ((1e3, "ms"), (1e6, "µs"), (1e9, "ns"))
"""The time units that are often mistaken for seconds, each as (units per second, symbol)."""


def time_unit_hint(excess: float) -> str:
    """Return the end of an error message that asks whether timestamps are in ms, µs or ns instead of seconds.

    ``excess`` is the factor by which the differences between the timestamps are too large.
    """
    factor, unit = next(((f, u) for f, u in UNITS if abs(excess) < f), UNITS[-1])
    return f"; are the timestamps in {unit}? Then divide them by {factor:.0e}"


def timestamp_unit_hint(stamp: float) -> str:
    """Return the end of an error message that suggests the unit of a timestamp that is too large to be in seconds."""
    likely = [(f, u) for f, u in UNITS if 0.5e9 < abs(stamp) / f < 4e9] or UNITS[1:]
    units, factors = " or ".join(u for _, u in likely), " or ".join(f"{f:.0e}" for f, _ in likely)
    return f"; are the timestamps in {units}? Then divide them by {factors}"


def read_only(values: Mapping[Any, Any]) -> MappingProxyType[Any, Any]:
    """Return a read-only view of a mapping."""
    return MappingProxyType(values)


copyreg.pickle(MappingProxyType, lambda view: (read_only, (dict(view),)))  # This lets settings be copied and pickled.


def as_dict(value: Any) -> Any:
    """Convert a configuration to plain dictionaries, lists and scalars, for YAML and JSON."""
    if hasattr(value, "as_data"):  # An occupancy map has its own stored form.
        return value.as_data()
    if dataclasses.is_dataclass(value):
        return {f.name: as_dict(getattr(value, f.name)) for f in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        return {key: as_dict(item) for key, item in value.items()}
    return [as_dict(item) for item in value] if isinstance(value, tuple) else value
