"""Fixtures for command-line tests."""

import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from itertools import cycle
from pathlib import Path

import pytest

from tests.support.commandline import ENVIRONMENT, Dgorl, Help, WarmStart, command


def run_cold(*arguments: object, cwd: Path) -> subprocess.CompletedProcess[str]:
    """Run a command in a new interpreter, as a user would."""
    return subprocess.run(
        command(*arguments), cwd=cwd, env=ENVIRONMENT, capture_output=True, text=True, timeout=120, check=False
    )


@pytest.fixture(scope="session")
def dgorl(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Dgorl]:
    """Return a function that runs a command. It alternates between two interpreters with different hash seeds."""
    folder = tmp_path_factory.mktemp("cwd")
    servers = [WarmStart(tmp_path_factory.mktemp("output")) for _ in range(2)] if sys.platform == "linux" else []
    runners = cycle([start.run for start in servers] or [run_cold])
    yield lambda *arguments, cwd=folder: next(runners)(*arguments, cwd=cwd)
    for start in servers:
        start.close()


@pytest.fixture(scope="session")
def help_of(dgorl: Dgorl) -> Help:
    """Return a function that gives the cached ``--help`` output of a command, or of dgorl itself."""
    return cache(lambda name: dgorl(*name.split(), "--help"))


@pytest.fixture(scope="session")
def small(dgorl: Dgorl, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A simulated log with three robots, twelve steps and all sensors."""
    log = tmp_path_factory.mktemp("logs") / "small"
    done = dgorl("simulate", "--robots", 3, "--steps", 12, "--sensors", "rssi,range,bearing", "--out", log)
    assert done.returncode == 0, done.stderr
    return log


@pytest.fixture(scope="session")
def results(dgorl: Dgorl, small: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The results of the small log with known initial poses."""
    out = tmp_path_factory.mktemp("results") / "small"
    done = dgorl("run", small, "--initial", "known", "--out", out)
    assert done.returncode == 0, done.stderr
    return out
