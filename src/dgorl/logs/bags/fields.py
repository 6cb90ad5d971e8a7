"""Field paths in messages, such as ``pose.pose.position.x``, ``covariance[0]``, or ``nodes[].dis`` for each item."""

import re
from collections.abc import Callable, Mapping, Sequence
from keyword import iskeyword
from operator import attrgetter
from typing import Any, NamedTuple

import numpy as np

from dgorl.io.text import nearest, quoted

Definitions = Mapping[str, tuple[Any, Any]]
"""The constants and fields of each message type, in the form that ``rosbags`` uses."""
PLAIN, MESSAGE = 1, 2
"""The ``rosbags`` codes for a primitive field and a nested message. The other codes are arrays and sequences."""

STEP = re.compile(r"(\w+)(?:\[(\d*)\])?")


class FieldError(ValueError):
    """A field path that does not exist in a message type, or that leads to the wrong kind of value."""


class Field(NamedTuple):
    """An accessor for one field of a ROS message. ``get`` returns the field's value, which is a list if ``listed``."""

    get: Callable[[Any], Any]
    type: str
    listed: bool


def fields_of(definitions: Definitions, kind: str) -> Mapping[str, Any]:
    """Return the name and type of each field of a message type. Raises FieldError for an unknown type."""
    if kind not in definitions:
        raise FieldError(f"the type {kind} is not defined; give its .msg files with --msgs DIR")
    return dict(definitions[kind][1])


def field(definitions: Definitions, kind: str, path: str, *, whole: bool = False) -> Field:
    """Resolve a field path in a message type. With ``whole``, the path may end in an array without an index.

    Raises FieldError, which names the wrong part of the path and the most similar field.
    """
    holds: Any = (MESSAGE, kind)
    steps: list[tuple[str, str | None]] = []
    for part in path.split("."):
        match = STEP.fullmatch(part)
        if match is None:
            raise FieldError(f"{quoted(path)} is not a field path such as `pose.position.x` or `nodes[].dis`")
        name, index = match.groups()
        if holds[0] != MESSAGE:
            raise FieldError(f"{quoted(path)}: a {holds[1][0]} has no field {quoted(name)}")
        fields = fields_of(definitions, holds[1])
        if name not in fields:
            has = ", ".join(fields)
            raise FieldError(f"{holds[1]} has no field {quoted(name)}{nearest(name, fields)}; it has {has}")
        holds = fields[name]
        if (index is None) == (holds[0] not in (PLAIN, MESSAGE)) and not (whole and index is None):
            is_list = f"is a list; write `{name}[]` for every item or `{name}[0]` for the first"
            raise FieldError(f"{quoted(path)}: `{name}` {is_list if index is None else 'is not a list'}")
        if index is not None:
            holds = holds[1][0]
        steps.append((f"{name}_" if iskeyword(name) else name, index))
    return Field(_getter(steps), str(holds[1][0] if holds[0] == PLAIN else holds[1]), "[]" in path)


def number(definitions: Definitions, kind: str, path: str) -> Field:
    """Resolve the path of a numeric field. A float32 is read as its shortest decimal: 2.77, not 2.7699999809."""
    found = field(definitions, kind, path)
    if "/" in found.type or found.type == "string":
        raise FieldError(f"{quoted(path)} must be a number, but it is a {found.type}")
    get = found.get
    if found.type != "float32":
        return found
    if found.listed:
        return found._replace(get=lambda message: [_decimal(value) for value in get(message)])
    return found._replace(get=lambda message: _decimal(get(message)))


def _decimal(value: float) -> float:
    return float(str(np.float32(value)))


def _getter(steps: Sequence[tuple[str, str | None]]) -> Callable[[Any], Any]:
    """Return a getter for a path. Each step is a field name and an index, which is empty for all items of a list."""
    plain = next((k for k, (_, index) in enumerate(steps) if index is not None), len(steps) - 1)
    head = attrgetter(".".join(name for name, _ in steps[: plain + 1]))
    index, rest = steps[plain][1], steps[plain + 1 :]
    after = _getter(rest) if rest else None
    if index is None:
        return head
    if index:
        at = int(index)
        return (lambda m: head(m)[at]) if after is None else (lambda m: after(head(m)[at]))
    return head if after is None else (lambda m: [after(item) for item in head(m)])
