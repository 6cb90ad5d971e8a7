"""Tests of stage timing and stop signals."""

import subprocess
import sys

import pytest

from dgorl.runtime.resources import STAGES, Stopwatch, stage
from tests.support.work import CpuClock


def test_nested_time_counts_only_for_the_inner_stage(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = CpuClock(monkeypatch)
    with Stopwatch() as watch, stage("optimisation"):
        clock.spend(1.0)
        with stage("expansion"):
            clock.spend(2.0)
        clock.spend(4.0)
    assert (watch.seconds["optimisation"], watch.seconds["expansion"]) == (5.0, 2.0)
    assert set(watch.seconds) == set(STAGES)


MANY_SIGNALS = """
import signal, time
from dgorl.runtime.resources import StopSignals

end = time.monotonic() + 1.0
with StopSignals() as stop:
    signal.signal(signal.SIGALRM, signal.getsignal(signal.SIGTERM))  # the same handler, from a timer
    signal.setitimer(signal.ITIMER_REAL, 1e-5, 2e-5)
    while time.monotonic() < end:
        while not stop.received:
            time.sleep(0.0)
        stop.received.clear()
    signal.setitimer(signal.ITIMER_REAL, 0.0)
    signal.raise_signal(signal.SIGTERM)
    assert signal.SIGTERM in stop.received
"""


def test_the_signal_handler_never_deadlocks() -> None:
    """A handler that took a lock would deadlock if SIGTERM arrived while the main thread held it."""
    assert subprocess.run([sys.executable, "-c", MANY_SIGNALS], timeout=120).returncode == 0
