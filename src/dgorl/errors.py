"""The exceptions that DGORL raises. The library only raises them; the command line prints them and exits."""

import shlex
import sys
from collections.abc import Iterable, Mapping
from numbers import Real
from pathlib import Path
from typing import Any

from dgorl.io.text import nearest, printable, quoted


def pip_install(*packages: str) -> str:
    """Return the shell command that installs packages for the running interpreter, whichever environment is active."""
    return shlex.join([sys.executable or "python3", "-m", "pip", "install", *packages])


def expect(value: object, kind: Any, wanted: str) -> None:
    """Raise TypeError, starting with the text ``wanted``, unless the value has the given type. A bool is not a Real."""
    if not isinstance(value, kind) or (kind is Real and isinstance(value, bool)):
        raise TypeError(f"{wanted}, not {type(value).__name__}")


def expect_distinct_names(robots: Iterable[str], beacons: Iterable[str], where: str = "") -> None:
    """Raise ConfigurationError if a robot and a beacon have the same name. The message starts with ``where``."""
    for name in sorted({*robots} & {*beacons}):
        raise ConfigurationError(f"{where}`{name}` is both a robot and a beacon: give the beacon another name")


def expect_members(roles: Mapping[str, str | None], robots: Iterable[str], where: str = "") -> None:
    """Raise ConfigurationError if one of the settings in ``roles`` names none of the team's ``robots``.

    The message starts with ``where``. None is always accepted, because it selects a robot automatically.
    """
    team = sorted(robots)
    for setting, name in roles.items():
        if name is not None and name not in team:
            raise ConfigurationError(
                f"{where}`{setting}` is {quoted(name)}, but the team's robots are {', '.join(team)}"
                + (nearest(name, team) or "; name one of them, or remove the setting")
            )


class DgorlError(Exception):
    """The base class of DGORL's errors. The message says what is wrong, where, and what to do."""


class ConfigurationError(DgorlError):
    """A configuration has an unknown key, a value of the wrong type or a value out of range."""


class SizeLimitError(ConfigurationError):
    """An input exceeds one of the limits in :mod:`dgorl.io.size_limits`."""


class OutputError(DgorlError):
    """Output cannot be written, because a user's file is in the way or the disk is full or not writable."""


class MeasurementError(DgorlError, ValueError):
    """A measurement is invalid: for example, it contains NaN, has a negative range or ends before it starts."""


class Undetermined(DgorlError, ValueError):
    """The measurements do not determine the poses, so the optimization has no unique solution."""


class MissingExtraError(DgorlError):
    """An optional package is not installed. The message says how to install it."""


class LogError(DgorlError):
    """A log cannot be read. The message has the form ``FILE:LINE: problem``."""

    def __init__(self, path: str | Path, line: int | None, what: str) -> None:
        self.path, self.line, self.what = Path(path), line, what
        super().__init__(printable(f"{path}:{line}: {what}" if line is not None else f"{path}: {what}"))

    def __reduce__(self) -> tuple[type[LogError], tuple[Path, int | None, str]]:
        """Support pickling, so that a worker process can pass the error to its parent."""
        return type(self), (self.path, self.line, self.what)
