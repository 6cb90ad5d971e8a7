"""Loads SciPy, which the floors need and an agent does not."""

from __future__ import annotations

from importlib import import_module
from types import ModuleType

from dgorl.errors import MissingExtraError, pip_install


def load_scipy(name: str) -> ModuleType:
    """Return a subpackage such as ``ndimage``. Raises MissingExtraError."""
    try:
        return import_module(f"scipy.{name}")
    except ImportError as error:
        raise MissingExtraError(f"simulating or assessing a floor needs SciPy: {pip_install('scipy')}") from error
