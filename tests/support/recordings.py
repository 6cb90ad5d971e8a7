"""Locate the recordings of real robots, and skip a test if its recording is missing."""

from __future__ import annotations

from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
DATA = ROOT.parent / "shared" / "data"


def recording(name: str) -> Path:
    """Return the path of a recording, or skip the test if it is missing."""
    path = DATA / name
    if not path.exists():
        pytest.skip(f"{name} is not in ../shared/data; CONTRIBUTING says where to get it")
    return path
