"""The entry point of the ``dgorl`` command.

This module imports nothing large, so that Ctrl-C works from the first moment.
"""

import gc
import os
import signal
from types import FrameType

from dgorl.cli.signals import report_interrupt
from dgorl.runtime.abandoned import exit_if_any_runs


def start() -> int:
    """Run the command line and return its exit code.

    During the first imports, Ctrl-C exits immediately. There is nothing to clean up yet, and a module might mistake
    the exception for an import error of its own.
    """
    handles_sigint = signal.getsignal(signal.SIGINT) is signal.default_int_handler  # Background jobs ignore SIGINT.
    try:
        if handles_sigint:
            signal.signal(signal.SIGINT, _exit_at_once)
        from dgorl.cli.main import main

        if handles_sigint:
            signal.signal(signal.SIGINT, signal.default_int_handler)
        code = main()
    except KeyboardInterrupt:  # The signal came just before or after `main` had its own handlers.
        code = report_interrupt()
    exit_if_any_runs(code)
    gc.freeze()  # The interpreter would search all objects for cycles, several times, before it exits.
    return code


def _exit_at_once(number: int, frame: FrameType | None) -> None:
    os._exit(report_interrupt())
