"""Tells the SQLite errors that a disk, a lock or a permission can cause from those of a damaged file."""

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


_DAMAGED_PAGE = frozenset({522, 8202, 8458})
"""The only I/O errors that show damage: IOERR_SHORT_READ, IOERR_DATA and IOERR_CORRUPTFS."""


def classify_failure(error: BaseException | None) -> Failure | None:
    """Return the failure that an exception reports, or None if it has another cause."""
    primary_code = getattr(error, "sqlite_errorcode", 0) & 0xFF
    return Failure(primary_code) if primary_code in Failure else None


def is_environmental(error: BaseException | None) -> bool:
    """Return whether an error says nothing about a journal's contents, so that the journal may open later."""
    if isinstance(error, OSError):
        return True
    return classify_failure(error) is not None and getattr(error, "sqlite_errorcode", None) not in _DAMAGED_PAGE
