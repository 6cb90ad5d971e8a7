"""Buffered entries and SQLite's locks survive other processes and crashes."""

import os
import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from unittest.mock import Mock

import pytest

from dgorl.measurements import Odometry
from dgorl.protocol.bundles.bundle import Name
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.keys import UNSIGNED, Roster
from dgorl.protocol.bundles.wire import seal
from dgorl.protocol.journal import journal as journal_module
from dgorl.protocol.journal.entries import Entry
from dgorl.protocol.journal.journal import BUFFERED_ENTRIES, Journal
from dgorl.protocol.journal.pending import PAGE_BYTES, Base, PendingBundle, PendingFile, PendingUpdate
from dgorl.protocol.journal.read import contents
from dgorl.protocol.journal.schema import SensorRecord

ROSTER = Roster("lab", {"r1": None}, insecure=True)
PAST_A_COMMIT = BUFFERED_ENTRIES // 2 + 20
"""This many updates, each with its bundle, do not fit into one pending file."""


def open_journal(path: Path) -> Journal:
    return Journal.open(path, "r1", ROSTER, settings={}, keep=1000.0)


def write(journal: Journal, updates: int) -> None:
    bundler = Bundler("lab", "r1", journal.epoch, sequence=journal.next_sequence)
    for k in range(journal.next_sequence, journal.next_sequence + updates):
        bundler.add(Odometry("r1", k, k + 1.0, 0.2, 0.0))
        sealed = [seal(bundle, UNSIGNED) for bundle in bundler.cut(k + 1.0)]
        journal.commit_own(*sealed)
        journal.tick(k + 1.0, sealed)
        journal.flush()


def crash_copy(path: Path) -> Path:
    """Return a copy of the journal's files as ``kill -9`` would leave them."""
    return shutil.copytree(path.parent, path.parent / "copy", ignore=shutil.ignore_patterns("copy")) / path.name


def accepted(path: Path) -> list[int]:
    return [b.sequence for run in contents(path).runs for update in run.ticks for b in update.bundles]


@pytest.mark.parametrize("updates", [3, 200, PAST_A_COMMIT])
def test_buffered_entries_are_readable_and_survive_a_crash(path: Path, updates: int) -> None:
    with closing(open_journal(path)) as journal:
        write(journal, updates)
        assert accepted(path) == list(range(updates))
        copy = crash_copy(path)
    with closing(open_journal(copy)) as resumed:
        assert (resumed.epoch, resumed.next_sequence, resumed.notices) == (journal.epoch, updates, ())
    assert accepted(copy) == accepted(path) == list(range(updates))
    assert not list(path.parent.rglob("*-pending"))


def test_buffering_writes_a_tenth_as_much_as_a_commit_per_update(path: Path) -> None:
    def written() -> int:
        return sum(file.stat().st_size for file in path.parent.iterdir())

    with closing(open_journal(path)) as journal:
        before = written()
        for _ in range(100):
            write(journal, 1)
            journal.commit()
        direct = written() - before
        before = written()
        write(journal, PAST_A_COMMIT)
        assert (written() - before) / PAST_A_COMMIT < 0.1 * direct / 100


@pytest.mark.parametrize("updates", [1, 3, 200, PAST_A_COMMIT])
def test_sent_bundles_survive_a_power_cut(path: Path, updates: int, monkeypatch: pytest.MonkeyPatch) -> None:
    pending = PendingFile(path).path
    on_disk: dict[str, bytes] = {}

    def fsync(descriptor: int) -> None:
        if pending.exists() and os.path.samestat(os.fstat(descriptor), pending.stat()):
            on_disk["contents"] = pending.read_bytes()
        elif pending.exists() and os.path.samestat(os.fstat(descriptor), path.parent.stat()):
            on_disk["name"] = pending.read_bytes()[:24]  # The first record tells the successive files apart.

    monkeypatch.setattr(os, "fsync", fsync)
    with closing(open_journal(path)) as journal:
        write(journal, updates)
        copy = crash_copy(path)
    assert on_disk["contents"].startswith(on_disk["name"])
    PendingFile(copy).path.write_bytes(on_disk["contents"])
    monkeypatch.setattr(journal_module, "boot", lambda: "another")
    with closing(open_journal(copy)) as resumed:
        assert (resumed.epoch, resumed.next_sequence, resumed.notices) == (journal.epoch, updates, ())
    assert accepted(copy) == list(range(updates - 1))  # Only the update after the last bundle is lost.


def test_a_commit_that_replaces_the_pending_file_waits_for_the_disk(path: Path) -> None:
    with closing(open_journal(path)) as journal:
        write(journal, 2)
        journal.set_sensors(SensorRecord())
        assert not PendingFile(path).path.exists()
        assert journal._database.execute("PRAGMA synchronous").fetchone() == (2,)


def test_a_bundle_that_the_pending_file_cannot_hold_is_committed(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(open_journal(path)) as journal:
        write(journal, 2)
        with monkeypatch.context() as patch:
            patch.setattr(PendingFile, "sync", Mock(side_effect=OSError))
            write(journal, 1)
        write(journal, 1)
        assert accepted(crash_copy(path)) == [0, 1, 2, 3]


def test_a_truncated_or_outdated_pending_file_adds_no_wrong_entries(path: Path) -> None:
    pending = path.with_name(path.name + "-pending")
    with closing(open_journal(path)) as journal:
        write(journal, 3)
        saved = pending.read_bytes()
        pending.write_bytes(saved[:-3])
        assert accepted(path) == [0, 1]
    pending.write_bytes(saved)
    open_journal(path).close()
    assert accepted(path) == [0, 1, 2]


@pytest.mark.parametrize("ends_alone", [True, False])
def test_a_power_cut_starts_a_new_epoch_only_while_the_robot_is_alone(
    path: Path, ends_alone: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(open_journal(path)) as journal:
        journal.set_alone(True)
        write(journal, 2)
        journal.set_alone(ends_alone)
        copy = crash_copy(path)
    monkeypatch.setattr(journal_module, "boot", lambda: "another")
    with closing(open_journal(copy)) as resumed:
        assert (resumed.epoch != journal.epoch) == ends_alone


def test_a_reader_in_another_process_does_not_detach_the_write_ahead_log(path: Path) -> None:
    program = "import sqlite3, sys; c = sqlite3.connect(sys.argv[1]); c.execute('SELECT * FROM facts'); c.close()"
    with closing(open_journal(path)) as journal:
        write(journal, 2)
        journal.commit()
        subprocess.run([sys.executable, "-I", "-S", "-c", program, path], check=True)
        write(journal, 2)
        journal.commit()
        assert accepted(crash_copy(path)) == [0, 1, 2, 3]


@pytest.mark.parametrize(("size", "pages"), [(1500, 1), (3800, 1), (7000, 2)])
def test_a_sync_writes_no_more_pages_than_its_records_need(path: Path, size: int, pages: int) -> None:
    file = PendingFile(path)
    records = [PendingBundle(Entry(Name("r1", 7, k), bytes(size))) for k in range(8)]
    start = 0
    for record in records:
        file.append([record], None if start else Base(7, 0))
        file.sync()
        end = file.path.stat().st_size
        assert (end - 1) // PAGE_BYTES - start // PAGE_BYTES + 1 == pages
        start = end
    assert file.read() == (Base(7, 0), records)


def test_a_record_with_a_flipped_bit_is_not_read(path: Path) -> None:
    file, intact = PendingFile(path), PendingUpdate(1.0, ())
    file.append([intact, PendingUpdate(2.0, ())], Base(7, 0))
    data = bytearray(file.path.read_bytes())
    data[-3] ^= 1  # This is a digit of the second time, so the record still decodes.
    file.path.write_bytes(data)
    assert file.read() == (Base(7, 0), [intact])
