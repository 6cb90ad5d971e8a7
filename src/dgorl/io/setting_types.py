"""Checks the values of settings against their type hints, and describes those types in messages."""

import dataclasses
import re
import unicodedata
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from math import isfinite
from numbers import Integral, Real
from types import UnionType
from typing import Annotated, Any, Literal, NewType, Union, get_args, get_origin, get_type_hints

import msgspec

from dgorl.io.text import MAX_COORDINATE_M

Metres = NewType("Metres", Annotated[float, msgspec.Meta(ge=-MAX_COORDINATE_M, le=MAX_COORDINATE_M)])
"""The type of a setting that is a coordinate."""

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
    # msgspec has no union of two tuples, such as a position with or without a height.
    for option in get_args(hint) if get_origin(hint) in (Union, UnionType) else (hint,):
        with suppress(TypeError, msgspec.ValidationError):
            if Ellipsis in get_args(option) and isinstance(value, list | tuple):
                return tuple(of_type(item, get_args(option)[0]) for item in value)
            return msgspec.convert(_to_builtins(value), option)
    raise TypeError


def _to_builtins(value: Any) -> Any:
    if isinstance(value, list | tuple):
        return list(map(_to_builtins, value))
    if isinstance(value, str | bool | None):
        return value
    if isinstance(value, Integral):
        return int(value)
    if isinstance(value, Real) and isfinite(value):
        return float(value)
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
