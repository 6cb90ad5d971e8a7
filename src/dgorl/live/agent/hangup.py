"""Handles SIGHUP, which asks an agent to read its team file again."""

import os
import signal
from types import FrameType


class Hangup:
    """A context manager for the main thread that records SIGHUP instead of ending the process.

    A terminal that closes also sends SIGHUP. That case is turned into SIGTERM, so that no agent is left behind.
    """

    def __init__(self) -> None:
        self._is_pending = False

    def __enter__(self) -> Hangup:
        self._previous = signal.signal(signal.SIGHUP, self._handle)
        self._needs_terminal = self._previous is not signal.SIG_IGN and _has_terminal()
        return self

    def __exit__(self, *_: object) -> None:
        signal.signal(signal.SIGHUP, self._previous)

    def take(self) -> bool:
        """Return whether a reload was requested since the last call."""
        if not self._is_pending:
            return False
        self._is_pending = False
        if self._needs_terminal and not _has_terminal():
            signal.raise_signal(signal.SIGTERM)
            return False
        return True

    def _handle(self, number: int, frame: FrameType | None) -> None:
        self._is_pending = True


def _has_terminal() -> bool:
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY | os.O_NONBLOCK))
    except OSError:
        return False
    return True
