"""The handling of Ctrl-C and termination signals while a command runs."""

import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import FrameType

INTERRUPTED = 130
"""The exit code after Ctrl-C."""


class Terminated(KeyboardInterrupt):
    """Raised on SIGTERM or SIGHUP. It derives from KeyboardInterrupt, so that the same cleanup code runs."""


def exit_code_after(error: KeyboardInterrupt) -> int:
    """Return the exit code after Ctrl-C.

    After SIGTERM or SIGHUP, end the process by that signal, as its sender expects.
    """
    if not isinstance(error, Terminated):
        return report_interrupt()
    with suppress(OSError):  # The reader may have closed the pipe.
        sys.stdout.flush()
    (number,) = error.args
    signal.raise_signal(number)
    return 128 + int(number)  # Process 1 of a container survives the signal.


def report_interrupt() -> int:
    """Print that the command was interrupted, and return its exit code."""
    print("interrupted", file=sys.stderr, flush=True)
    return INTERRUPTED


@contextmanager
def ending_on_keys() -> Iterator[None]:
    """Treat the terminal's keys for suspending and quitting as SIGTERM, because both would skip all cleanup."""

    def terminate(number: int, frame: FrameType | None) -> None:
        signal.raise_signal(signal.SIGTERM)

    before = {number: signal.signal(number, terminate) for number in (signal.SIGTSTP, signal.SIGQUIT)}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


REPEAT_S = 1.0
"""The seconds after which KeyboardInterrupt is raised again if it has not ended the command."""


@contextmanager
def interruptible() -> Iterator[None]:
    """Raise KeyboardInterrupt on SIGINT and Terminated on SIGTERM or SIGHUP, repeatedly until the block ends.

    A single exception is not enough, because Python discards exceptions inside destructors and garbage collector
    callbacks, and some libraries catch everything. Signals that the process was set to ignore stay ignored.
    """
    defaults = {
        signal.SIGINT: signal.default_int_handler,
        signal.SIGTERM: signal.SIG_DFL,
        signal.SIGHUP: signal.SIG_DFL,
    }
    handled = [number for number, handler in defaults.items() if signal.getsignal(number) is handler]
    received: list[KeyboardInterrupt] = []

    def interrupt(number: int, frame: FrameType | None) -> None:
        signal.setitimer(signal.ITIMER_REAL, REPEAT_S)
        if number != signal.SIGALRM:
            received.append(KeyboardInterrupt() if number == signal.SIGINT else Terminated(number))
        is_cleaning_up = isinstance(sys.exc_info()[1], KeyboardInterrupt)
        if number == signal.SIGINT or not is_cleaning_up:
            raise received[-1]

    before = {number: signal.signal(number, interrupt) for number in (*handled, signal.SIGALRM)}
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0.0)
        for number, handler in before.items():
            signal.signal(number, handler)
