"""Fixtures with a short log and agents that run on it."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from dgorl.live.transport.faults import Faults
from dgorl.logs.log import Log
from tests.support.live.lab import Lab
from tests.support.team_network import Network
from tests.support.teams import settings, simulated


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[type]:
    """Yield a factory for labs whose agents are closed at teardown."""
    with ExitStack() as stack:

        def make(log: Log, faults: Faults | None = None, **changes: object) -> Lab:
            created = Lab(log, tmp_path, faults or Faults(), settings(log, **changes))
            stack.callback(lambda: [created.stop(robot) for robot in list(created.agents)])
            return created

        yield make


@pytest.fixture(scope="module")
def log() -> Log:
    return simulated(steps=40, sensors=("rssi", "range"), seed=3)  # 20 s


@pytest.fixture
def network() -> Network:
    network = Network(3, signed=True)
    network.start(*network.names)
    network.run(6.0)
    return network
