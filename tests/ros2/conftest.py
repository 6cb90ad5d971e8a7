"""Fixtures for the tests against real rclpy, which `make test-ros2` runs. All traffic stays on loopback."""

import os
from importlib.util import find_spec
from pathlib import Path

import pytest

from tests.support.commandline import INTERRUPTED
from tests.support.ros2.domains import free_domain

if find_spec("rclpy") is None and not os.environ.get("DGORL_RCLPY_NEEDED"):
    collect_ignore_glob = ["test_*.py"]


@pytest.fixture(autouse=True)
def domain(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> int:
    number = free_domain()
    settings = {"ROS_DOMAIN_ID": str(number), "ROS_AUTOMATIC_DISCOVERY_RANGE": "LOCALHOST", "ROS_HOME": str(tmp_path)}
    settings |= {"ROS_DISCOVERY_SERVER": "", "ROS_STATIC_PEERS": "", "PYTHONWARNINGS": "ignore::DeprecationWarning"}
    settings["XDG_STATE_HOME"] = str(tmp_path)
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
        monkeypatch.setitem(INTERRUPTED, name, value)
    return number
