"""Only its owner can read a journal, which holds the paths of all robots and tagged people."""

import os
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.live.bench import Bench


@pytest.fixture(autouse=True)
def open_umask() -> Iterator[None]:
    before = os.umask(0)
    yield
    os.umask(before)


def run_and_read_modes(folder: Path, start: float) -> dict[str, int]:
    with Bench(folder, start) as bench:
        bench.start("r1", bench.team("robots: [r1, r2]"))
        bench.run(4.0)
        return {file.name: stat.S_IMODE(file.stat().st_mode) for file in folder.glob("r1.journal*")}


def test_a_new_journal_is_private(tmp_path: Path) -> None:
    modes = run_and_read_modes(tmp_path, 100.0)
    assert modes.keys() >= {"r1.journal", "r1.journal-wal", "r1.journal-mark", "r1.journal-pending"}
    assert set(modes.values()) == {0o600}


@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_journal_that_everybody_could_read_becomes_private(tmp_path: Path, is_damaged: bool) -> None:
    run_and_read_modes(tmp_path, 100.0)
    for file in tmp_path.glob("r1.journal*"):
        file.chmod(0o644)
    if is_damaged:
        os.truncate(tmp_path / "r1.journal", 5000)
    modes = run_and_read_modes(tmp_path, 110.0)
    assert ("r1.journal.unreadable-1" in modes) == is_damaged
    assert set(modes.values()) == {0o600}
