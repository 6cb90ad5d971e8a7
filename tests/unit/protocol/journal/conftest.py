"""Fixtures that keep journals on a RAM disk where possible, because these tests write often."""

from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

MEMORY = Path("/dev/shm")
"""A RAM-backed folder, in which ``fsync`` is fast. It does not exist on every system."""


@pytest.fixture
def tmp_path():
    with TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None, prefix="dgorl-journal-") as folder:
        yield Path(folder)


@pytest.fixture
def path(tmp_path):
    return tmp_path / "r1.journal"
