"""Loads SciPy on first use, because it is slow to import and an agent does not need it."""

from importlib import import_module
from types import ModuleType


def load_scipy(name: str) -> ModuleType:
    """Return a subpackage such as ``ndimage``."""
    return import_module(f"scipy.{name}")
