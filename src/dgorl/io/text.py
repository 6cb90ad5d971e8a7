"""Helpers for text that enters or leaves the program: escaping, quoting in messages and setting types.

A name or a reason that comes from a file or from the network may contain any character, including terminal escape
sequences and line breaks. Such text is escaped once, when it is printed.
"""

from __future__ import annotations

import copyreg
import dataclasses
import difflib
import json
import re
import unicodedata
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import cache
from math import isfinite
from numbers import Integral, Real
from types import MappingProxyType, UnionType
from typing import Any, Literal, NewType, Union, get_args, get_origin, get_type_hints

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

Metres = NewType("Metres", float)
"""The type of a setting that is a coordinate. Its magnitude is at most ``MAX_COORDINATE_M``."""

hints_of = cache(get_type_hints)
"""Returns the type of each field of a dataclass, and caches the result."""


def describe_type(hint: Any) -> str:
    """Describe the values that a setting of this type accepts, for an error message."""
    origin, inner = get_origin(hint), get_args(hint)
    if origin in (Union, UnionType):
        return " or ".join(describe_type(option) for option in inner)
    if origin is Literal:
        return " or ".join(str(option) for option in inner)
    if origin is tuple:
        if Ellipsis in inner:
            return f"a list of {describe_type(inner[0])}"
        number = f"numbers within ±{MAX_COORDINATE_M:.0e}" if Metres in inner else "numbers"
        if str in inner:
            return f"a list of {len(inner)} names"
        return f"a list of {len(inner)} {number} like {list(range(1, len(inner) + 1))}"
    words = {float: "a number", bool: "true or false", int: "a whole number", str: "text", type(None): "null"}
    return f"a number within ±{MAX_COORDINATE_M:.0e}" if hint is Metres else words.get(hint, "a mapping")


def of_type(value: Any, hint: Any) -> Any:
    """Check a setting's value against its type, and return it with NumPy numbers converted to Python numbers.

    Raises TypeError if the value has another type or is not finite.
    """
    if hint is float:
        with suppress(OverflowError):  # An integer can be too large for a float.
            if isinstance(value, Real) and not isinstance(value, bool) and isfinite(value):
                return float(value)
    elif hint is Metres:
        if abs(metres := of_type(value, float)) <= MAX_COORDINATE_M:
            return metres
    elif hint is int:
        if isinstance(value, Integral) and not isinstance(value, bool):
            return int(value)
    elif hint in (bool, str, type(None)):
        if isinstance(value, hint):
            return value
    else:
        return _of_composed_type(value, get_origin(hint), get_args(hint))
    raise TypeError


def _of_composed_type(value: Any, origin: Any, inner: tuple[Any, ...]) -> Any:
    if origin in (Union, UnionType):
        for option in inner:
            try:
                return of_type(value, option)
            except TypeError:
                continue
    elif origin is Literal:
        if isinstance(value, str) and value in inner:
            return value
    elif origin is tuple and isinstance(value, list | tuple):
        hints = inner[:1] * len(value) if Ellipsis in inner else inner
        if len(value) == len(hints):
            return tuple(map(of_type, value, hints))
    raise TypeError


_KEYWORDS = {
    "true": True,
    "yes": True,
    "on": True,
    "false": False,
    "no": False,
    "off": False,
    "null": None,
    "none": None,
}


def coerced(value: Any, hint: Any) -> Any:
    """Return YAML data with quoted numbers converted, and with keywords and setting names in their documented case.

    ``hint`` is the expected type, which may be a dataclass of settings. A value that cannot be converted is returned
    unchanged, so that the usual validation reports it.
    """
    origin, inner = get_origin(hint), get_args(hint)
    if origin in (Union, UnionType):
        options = (coerced(value, option) for option in inner)
        return next((option for option in options if option != value), value)
    if isinstance(value, dict) and dataclasses.is_dataclass(hint):
        hints = get_type_hints(hint)
        names = {key: _keyword(key) if _keyword(key) in hints and _keyword(key) not in value else key for key in value}
        return {names[key]: coerced(item, hints.get(names[key])) for key, item in value.items()}
    if origin is Mapping:
        is_mapping = isinstance(value, dict)
        return {key: coerced(item, inner[1]) for key, item in value.items()} if is_mapping else coerced(value, inner[1])
    if origin is tuple and isinstance(value, list):
        return [coerced(item, inner[0]) for item in value]
    if not isinstance(value, str):
        return str(value) if hint is str and type(value) is int else value  # YAML reads the name 2 as a number.
    keyword = _keyword(value)
    if origin is Literal:
        return keyword if keyword in inner else value
    if hint in (bool, type(None)) and keyword in _KEYWORDS and isinstance(_KEYWORDS[keyword], hint):
        return _KEYWORDS[keyword]
    if hint in (int, float, Metres):
        with suppress(ValueError):
            return int(value) if hint is int else float(value.replace("\N{MINUS SIGN}", "-"))
    return value


def _keyword(text: object) -> str:
    return re.sub(r"[- ]", "_", unicodedata.normalize("NFKC", str(text)).strip().lower())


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
