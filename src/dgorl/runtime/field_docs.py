"""Reads the docstrings below the fields of a class, which Python itself discards."""

import ast
import inspect
import textwrap
from functools import cache
from itertools import pairwise

FIELDS_HEADING = "\n\nFields:\n"


def field_docstrings(cls: type) -> dict[str, str]:
    """Return the docstring below each field of a class and its bases. A class without source code has none."""
    return {name: text for base in reversed(cls.__mro__) for name, text in _own_docstrings(base).items()}


def document_fields(cls: type) -> None:
    """Let ``help`` show the docstrings of a class's fields. They are read when first needed, because that is slow."""
    if isinstance(text := vars(cls).get("__doc__"), str):
        cls.__doc__ = _ClassDocstring(text)  # type: ignore[assignment]


class _ClassDocstring:
    def __init__(self, text: str) -> None:
        self._text = text

    def __get__(self, instance: object, owner: type) -> str:
        entries = [
            f"    {name}:\n{textwrap.indent(inspect.cleandoc(text), ' ' * 8)}"
            for name, text in field_docstrings(owner).items()
            if not name.startswith("_")
        ]
        return inspect.cleandoc(self._text) + FIELDS_HEADING + "\n".join(entries) if entries else self._text


@cache
def _own_docstrings(cls: type) -> dict[str, str]:
    try:
        (definition,) = ast.parse(textwrap.dedent(inspect.getsource(cls))).body
    except OSError, TypeError:
        return {}
    assert isinstance(definition, ast.ClassDef)
    found = {}
    for field, below in pairwise(definition.body):
        if isinstance(field, ast.AnnAssign) and isinstance(below, ast.Expr):
            found[ast.unparse(field.target)] = ast.literal_eval(below.value)
    return found
