"""Tells the SQLite errors that a disk, a lock or a permission can cause from those of a damaged file."""

from __future__ import annotations

import sqlite3
from enum import Enum


class Failure(Enum):
    """A primary result code of SQLite."""

    PERM = 3
    BUSY = 5
    LOCKED = 6
    NOMEM = 7
    READONLY = 8
    INTERRUPT = 9
    IOERR = 10
    FULL = 13
    CANTOPEN = 14
    PROTOCOL = 15
    SCHEMA = 17
    NOLFS = 22


_MESSAGES = {
    Failure.PERM: ("access permission denied",),
    Failure.BUSY: ("database is locked",),
    Failure.LOCKED: ("database table is locked", "database schema is locked"),
    Failure.NOMEM: ("out of memory",),
    Failure.READONLY: ("attempt to write a readonly database",),
    Failure.INTERRUPT: ("interrupted",),
    Failure.IOERR: ("disk I/O error",),
    Failure.FULL: ("database or disk is full",),
    Failure.CANTOPEN: ("unable to open database",),
    Failure.PROTOCOL: ("locking protocol",),
    Failure.SCHEMA: ("database schema has changed",),
    Failure.NOLFS: ("large file support is disabled",),
}
"""The beginnings of SQLite's messages, which it never translates. Python 3.10 provides no result code."""

_DAMAGED_PAGE = frozenset({522, 8202, 8458})
"""The only I/O errors that show damage: IOERR_SHORT_READ, IOERR_DATA and IOERR_CORRUPTFS."""


def classify_failure(error: BaseException | None) -> Failure | None:
    """Return the failure that an exception reports, or None if it has another cause."""
    if not isinstance(error, sqlite3.Error):
        return None
    if (code := getattr(error, "sqlite_errorcode", None)) is not None:
        return next((failure for failure in Failure if failure.value == code & 0xFF), None)
    return next((failure for failure, texts in _MESSAGES.items() if str(error).startswith(texts)), None)


def is_environmental(error: BaseException | None) -> bool:
    """Return whether an error says nothing about a journal's contents, so that the journal may open later."""
    if isinstance(error, OSError):
        return True
    return classify_failure(error) is not None and getattr(error, "sqlite_errorcode", None) not in _DAMAGED_PAGE
