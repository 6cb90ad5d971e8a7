"""A simulated team that the monitor and doctor tests observe."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from dgorl.live.transport.faults import Faults
from dgorl.logs.log import Log
from tests.support.live.watched_team import WatchedTeam
from tests.support.teams import simulated


@pytest.fixture(scope="module")
def log() -> Log:
    return simulated(steps=4, sensors=("rssi",), seed=3)


@pytest.fixture
def lab(tmp_path: Path, log: Log) -> Iterator[type]:
    """Return a function that creates a WatchedTeam. Its agents are stopped at teardown."""
    with ExitStack() as stack:

        def make(faults: Faults | None = None, **changes: object) -> WatchedTeam:
            team = WatchedTeam(tmp_path, log, faults, **changes)
            stack.callback(lambda: [team.stop(robot) for robot in list(team.agents)])
            return team

        yield make
