"""Keeps the documented import paths of earlier releases working."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any


def forwarding(module: str, moved: Mapping[str, str]) -> Callable[[str], Any]:
    """Return a module-level ``__getattr__`` that imports moved names and issues a DeprecationWarning.

    ``module`` is the name of the old module. ``moved`` maps each old name to its full current name.
    """

    def get(name: str) -> Any:
        if name not in moved:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        warnings.warn(f"{module}.{name} is deprecated; use {moved[name]}", DeprecationWarning, stacklevel=2)
        current, _, attribute = moved[name].rpartition(".")
        return getattr(import_module(current), attribute)

    return get
