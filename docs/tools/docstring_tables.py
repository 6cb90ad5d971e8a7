"""The rows of the manual's tables that come from docstrings. tables.py writes them into the pages."""

import ast
import inspect
import re
from collections.abc import Iterable, Iterator
from dataclasses import MISSING, fields
from enum import StrEnum
from itertools import pairwise
from typing import Any, get_args

from dgorl.drive_permit import StopReason
from dgorl.estimate import ESTIMATE_RULES, PeerEstimate, ReasonCode, Status, TeamCalibration
from dgorl.geometry.polar import Polar
from dgorl.live.telemetry.report import Report
from dgorl.runtime.field_docs import FIELDS_HEADING, field_docstrings
from dgorl.simulation.troubles import Trouble

type Rows = Iterator[tuple[str, ...]]
"""The header of a table, and then its rows."""


def as_cell(docstring: str) -> str:
    """Return a docstring as one line of Markdown."""
    return " ".join(docstring.replace("``", "`").split())


def read_member_docstrings(codes: type[StrEnum]) -> dict[str, str]:
    """Return the docstring below each member of an enum, by its value. Raises KeyError if a member has none."""
    (definition,) = ast.parse(inspect.getsource(codes)).body
    assert isinstance(definition, ast.ClassDef)
    found = {
        ast.unparse(member.targets[0]): ast.literal_eval(below.value)
        for member, below in pairwise(definition.body)
        if isinstance(member, ast.Assign) and isinstance(below, ast.Expr)
    }
    return {code.value: found[code.name] for code in codes}


def list_members(title: str, codes: type[StrEnum]) -> Rows:
    """Yield the members of an enum. Those with the same docstring share a row."""
    names: dict[str, list[str]] = {}
    for code, text in read_member_docstrings(codes).items():
        names.setdefault(as_cell(text), []).append(f"`{code}`")
    yield f"`{title}`", "Meaning"
    yield from ((", ".join(group), text) for text, group in names.items())


def list_fields(title: str, kind: type, left_out: Iterable[str] = ()) -> Rows:
    """Yield the fields of a class that have a docstring."""
    yield title, "Meaning"
    yield from ((f"`{name}`", as_cell(text)) for name, text in field_docstrings(kind).items() if name not in left_out)


def list_arguments(kind: Any) -> Rows:
    """Yield the arguments of a dataclass, with those defaults that are numbers or words."""
    descriptions = field_docstrings(kind)
    yield "Argument", "Default", "Meaning"
    for field in fields(kind):
        default = f"`{field.default!r}`" if isinstance(field.default, int | float | str) else ""
        yield f"`{field.name}`", default, as_cell(descriptions[field.name])


def list_peer_fields() -> Rows:
    """Yield the fields of a peer, and the values that follow from them."""
    yield from list_fields("Field", PeerEstimate)
    yield from ((f"`{name}`", as_cell(getattr(PeerEstimate, name).__doc__)) for name in Polar._fields)


def list_line_keys() -> Rows:
    """Yield the keys of an agent's line."""
    yield from list_fields("Key", Report, left_out=(*ESTIMATE_RULES.left_out, "formation"))
    yield from ((f"`{name}`", as_cell(getattr(Report, name).__doc__)) for name in ESTIMATE_RULES.derived)


def list_reason_codes() -> Rows:
    """Yield the reason codes by the status that the last paragraph of their docstring names."""
    rows: dict[str, list[tuple[str, str]]] = {f"`{status}`": [] for status in Status}
    for code, text in read_member_docstrings(ReasonCode).items():
        meaning, _, sentence = text.rpartition("\n\n")
        status = as_cell(sentence).removeprefix("The status is ").removesuffix(".")
        rows.setdefault(status, []).append((f"`{code}`", as_cell(meaning)))
    yield "Status", "Code", "Meaning"
    for status, group in rows.items():
        yield from ((status, *row) for row in group)


def list_stop_reasons() -> Rows:
    """Yield the reasons for which a robot stops, with their remedies."""
    yield "`stop_reason`", "Cause", "What to do"
    for reason, text in read_member_docstrings(StopReason).items():
        cause, remedy = text.split("\n\n")
        yield f"`{reason}`", as_cell(cause), as_cell(remedy)


def list_calibration_parameters() -> Rows:
    """Yield the items of the lists in the docstring of TeamCalibration."""
    yield "Parameter", "Meaning"
    for names, meaning in re.findall(
        r"^- (.+?): (.+(?:\n  .+)*)", _read_class_docstring(TeamCalibration), re.MULTILINE
    ):
        yield as_cell(names), as_cell(meaning)


def list_troubles() -> Rows:
    """Yield the troubles of a closed loop with their required arguments, and explain the optional ones."""
    yield "Trouble", "Effect"
    for kind in get_args(Trouble):
        required = ", ".join(field.name for field in fields(kind) if field.default is MISSING)
        descriptions = field_docstrings(kind)
        optional = (field.name for field in fields(kind) if field.default is not MISSING)
        details = (f"`{name}`: {descriptions[name]}" for name in optional if name in descriptions)
        yield f"`{kind.__name__}({required})`", "<br>".join(map(as_cell, (_read_class_docstring(kind), *details)))


def _read_class_docstring(kind: type) -> str:
    return inspect.cleandoc((kind.__doc__ or "").partition(FIELDS_HEADING)[0])
