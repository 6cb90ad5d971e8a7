"""Identifies the SQLite errors that a disk, a lock or a permission can cause."""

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
    IOERR = 10
    FULL = 13
    CANTOPEN = 14


_MESSAGES = {
    Failure.PERM: ("access permission denied",),
    Failure.BUSY: ("database is locked",),
    Failure.LOCKED: ("database table is locked", "database schema is locked"),
    Failure.NOMEM: ("out of memory",),
    Failure.READONLY: ("attempt to write a readonly database",),
    Failure.IOERR: ("disk I/O error",),
    Failure.FULL: ("database or disk is full",),
    Failure.CANTOPEN: ("unable to open database",),
}
"""The beginnings of SQLite's messages, which it never translates. Python 3.10 provides no result code."""


def classify_failure(error: Exception) -> Failure | None:
    """Return the failure that an exception reports, or None if it has another cause."""
    if not isinstance(error, sqlite3.Error):
        return None
    if (code := getattr(error, "sqlite_errorcode", None)) is not None:
        return next((failure for failure in Failure if failure.value == code & 0xFF), None)
    return next((failure for failure, texts in _MESSAGES.items() if str(error).startswith(texts)), None)
