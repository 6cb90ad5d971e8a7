"""Finds the files that belong to a journal, also through a symbolic link."""

import os
from contextlib import suppress
from pathlib import Path

MARK = "-mark"
PENDING = "-pending"
WAL = "-wal"
OWNER_ONLY = 0o600
"""The mode of a journal's files, which hold the paths of all robots and tagged people."""


def follow_link(journal: Path) -> Path:
    """Return the target of a symbolic link, and any other path unchanged."""
    return Path(os.path.realpath(journal)) if os.path.islink(journal) else journal  # noqa: PTH114  It never raises.


def find_companion(journal: Path, suffix: str) -> Path:
    """Return the path of a journal's file with this suffix. As in SQLite, it lies beside the target of a link.

    Agents up to release 0.9.0 wrote their own two files beside the link, so the newer one counts if both exist.
    """
    beside_target = Path(f"{follow_link(journal)}{suffix}")
    if suffix not in (MARK, PENDING):
        return beside_target
    return max(beside_target, Path(f"{journal}{suffix}"), key=_modified_ns)


def open_privately(path: str | Path, flags: int) -> int:
    """Return a descriptor, as the ``opener`` of ``open`` does. Only its owner can read a file that this creates."""
    return os.open(path, flags | os.O_CLOEXEC, OWNER_ONLY)


def make_private(path: Path) -> None:
    """Let only its owner read a file that may exist. Releases up to 0.12.0 left that to the umask."""
    with suppress(OSError):  # A file system such as FAT has no modes, and the robot must run on it too.
        path.chmod(OWNER_ONLY)


def companion_size(journal: Path, suffix: str) -> int:
    """Return the size in bytes of a journal's file with this suffix, or 0 if it is missing."""
    try:
        return find_companion(journal, suffix).stat().st_size
    except OSError:
        return 0


def _modified_ns(path: Path) -> int:
    try:
        return path.stat().st_mtime_ns
    except OSError:
        return -1
