"""Measures of work that do not depend on the speed or the load of the machine."""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from math import inf

import pytest


@dataclass
class Calls:
    count: int = 0


@contextmanager
def count_calls(limit: float = inf) -> Iterator[Calls]:
    """Count the function calls in a block, and fail the test as soon as they exceed ``limit``."""
    calls = Calls()

    def profile(_frame: object, event: str, _argument: object) -> None:
        calls.count += event in ("call", "c_call")
        if calls.count > limit:
            pytest.fail(f"The block made more than {limit} function calls.")

    previous = sys.getprofile()
    sys.setprofile(profile)
    try:
        yield calls
    finally:
        sys.setprofile(previous)


class CpuClock:
    """Replaces ``time.process_time``. It advances by ``step`` seconds per reading, and when a test calls ``spend``."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, step: float = 0.0) -> None:
        self.now, self._step = 0.0, step
        monkeypatch.setattr(time, "process_time", self._read)

    def spend(self, seconds: float) -> None:
        self.now += seconds

    def _read(self) -> float:
        self.now += self._step
        return self.now
