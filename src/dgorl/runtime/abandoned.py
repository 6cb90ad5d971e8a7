"""Threads that the process no longer waits for, and an exit that is safe while they run.

Python kills a daemon thread that returns from native code while the interpreter shuts down. In Rust code such as
Zenoh's, that aborts the whole process.
"""

import os
import sys
from contextlib import suppress
from threading import Thread
from weakref import WeakSet

_threads: WeakSet[Thread] = WeakSet()


def abandon(thread: Thread) -> None:
    """Record a daemon thread that may still be in native code when the command ends."""
    _threads.add(thread)


def exit_if_any_runs(code: int) -> None:
    """End the process with ``code``, without the interpreter's shutdown, if an abandoned thread still runs."""
    if not any(thread.is_alive() for thread in _threads):
        return
    for stream in (sys.stdout, sys.stderr):
        with suppress(OSError):  # The reader may have closed the pipe.
            stream.flush()
    os._exit(code)
