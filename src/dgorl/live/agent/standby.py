"""A thread that keeps an agent's measurements flowing while its estimator computes."""

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

INTERVAL_S = 0.15
"""A computation that lasts longer than this many seconds is covered, at the same interval."""

log = logging.getLogger("dgorl.agent")


class Standby:
    """Stands in for the main loop during long computations. The two never use the agent at the same time."""

    def __init__(self) -> None:
        self._turn = threading.Lock()
        self._turn.acquire()  # The main thread holds it, except while it computes.
        self._computes_since = 0.0

    @contextmanager
    def serving(self, serve: Callable[[], None]) -> Iterator[None]:
        """Within this block, call ``serve`` from another thread whenever a computation takes long."""
        stopped = threading.Event()
        thread = threading.Thread(target=self._run, args=(serve, stopped), daemon=True)
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()

    @contextmanager
    def computing(self) -> Iterator[None]:
        """Mark a computation of the main thread that touches nothing that ``serve`` uses."""
        self._computes_since = time.monotonic()
        self._turn.release()
        try:
            yield
        finally:
            self._turn.acquire()

    def _run(self, serve: Callable[[], None], stopped: threading.Event) -> None:
        while not stopped.wait(INTERVAL_S):
            if time.monotonic() - self._computes_since > INTERVAL_S and self._turn.acquire(blocking=False):
                try:
                    serve()
                except Exception:  # The main loop does the same work after its computation.
                    log.exception("measurements could not be exchanged during a computation")
                finally:
                    self._turn.release()
