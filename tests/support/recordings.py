"""Locate the recordings of real robots, and skip a test if its recording is missing."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
DATA = Path(os.environ.get("DGORL_DATA") or ROOT.parent / "shared" / "data")


def recording(name: str) -> Path:
    """Return the path of a recording, or skip the test if it is missing."""
    path = DATA / name
    if not path.exists():
        pytest.skip(f"{name} is not in {DATA}; CONTRIBUTING.md says where to get it")
    return path
