"""Journals survive power cuts, kills and corruption."""

import contextlib
import multiprocessing
import os
import shutil
import signal
import sqlite3
import time
from pathlib import Path
from random import Random

import pytest

from dgorl.errors import LogError
from dgorl.io.text import counted
from dgorl.protocol.bundles.wire import open_sealed
from dgorl.protocol.journal import file as journal_file
from dgorl.protocol.journal.read import contents
from tests.support import committer
from tests.support.committer import ROSTER, open_journal
from tests.unit.protocol.journal.test_journal import record_updates

PARTS = ("", "-wal", "-shm", "-mark", "-pending")


def copied(path: Path, folder: Path) -> Path:
    """Copy the journal's files as they would be if its agent were killed now."""
    folder.mkdir()
    for part in PARTS:
        source = path.with_name(path.name + part)
        if source.exists():
            shutil.copyfile(source, folder / source.name)
    return folder / path.name


def test_a_database_that_lost_its_last_entries_does_not_reuse_sequence_numbers(path, tmp_path):
    journal = open_journal(path)
    record_updates(journal, 4)
    older = copied(path, tmp_path / "older")
    record_updates(journal, 5, begin=2.0)
    journal.close()
    shutil.copyfile(path.with_name(path.name + "-mark"), older.with_name(older.name + "-mark"))
    again = open_journal(older)
    assert (again.epoch, again.next_sequence) == (journal.epoch, 9)
    assert "is truncated: bundles up to 8 were sent, but it ends at 3" in again.notices[0]
    again.close()


@pytest.mark.parametrize("what", ["database", "everything but the mark"])
def test_an_unreadable_journal_is_set_aside(path, what):
    for round_ in (1, 2):
        journal = open_journal(path)
        record_updates(journal, 4)
        journal.close()
        lost = path.read_bytes()
        if what == "database":
            lost = lost[:200] + b"\xff" * 5000 + lost[5200:]
            path.write_bytes(lost)
        else:
            path.write_bytes(lost := b"")
            path.with_name(path.name + "-wal").write_bytes(b"not a log")
        again = open_journal(path)
        assert again.epoch != journal.epoch
        assert (again.next_sequence, again.known) == (0, ())
        aside = path.with_name(f"{path.name}.unreadable-{round_}")
        assert aside.name in again.notices[0]
        assert aside.read_bytes() == lost
        record_updates(again, 1)
        again.close()


def test_normal_mode_continues_after_a_kill_but_not_after_a_power_cut(path, tmp_path, monkeypatch):
    journal = open_journal(path, synchronous="normal")
    record_updates(journal, 3)
    killed, cut = copied(path, tmp_path / "killed"), copied(path, tmp_path / "cut")
    journal.close()
    again = open_journal(killed, synchronous="normal")
    assert (again.epoch, again.next_sequence) == (journal.epoch, 3)
    again.close()
    boot = tmp_path / "boot_id"
    boot.write_text("4c1d2a5e-0000-4000-8000-000000000001\n")
    monkeypatch.setattr(journal_file, "BOOT", boot)
    again = open_journal(cut, synchronous="normal")
    assert again.epoch != journal.epoch
    assert "switched off" in again.notices[0]
    again.close()
    again = open_journal(path)  # This journal was closed cleanly, so all its data are on disk.
    assert (again.epoch, again.next_sequence) == (journal.epoch, 3)
    again.close()


@pytest.mark.long
@pytest.mark.parametrize("part", ["", "-wal", "-mark", "-pending"])
def test_files_may_be_truncated_anywhere(path, tmp_path, part):
    """After a power cut truncates one file, the journal opens and reuses no sequence number that was sent.

    If that file is the write-ahead log or the pending file, everything committed before the cut is also kept.
    """
    journal = open_journal(path, keep=1e9)
    log = path.with_name(path.name + "-wal")
    ends = []
    for k in range(60):
        if k == 30:
            journal._database.execute("PRAGMA wal_checkpoint(PASSIVE)")  # Move the first half into the database.
        record_updates(journal, 1, begin=k / 2)
        if k < 50:
            journal.commit()
            ends.append(log.stat().st_size)
    whole = {name: path.with_name(path.name + name).read_bytes() for name in PARTS}
    journal.close()
    rng = Random(3)
    size = len(whole[part])
    for k, cut in enumerate([0, size - 1, *(rng.randrange(size) for _ in range(68))]):
        broken = tmp_path / f"{k}" / path.name
        broken.parent.mkdir()
        for name, content in whole.items():
            if name != "-shm" or k % 2:
                broken.with_name(broken.name + name).write_bytes(content[:cut] if name == part else content)
        again = open_journal(broken, keep=1e9)
        if again.epoch == journal.epoch:
            assert again.next_sequence == 60
        else:
            assert again.next_sequence == 0
            assert part not in ("-wal", "-pending")
        if part in ("-wal", "-pending"):
            sure = {number for number, end in enumerate(ends) if end <= cut or number < 30 or part == "-pending"}
            result = {b.sequence for b in (open_sealed(d, ROSTER).bundle for d in again.known) if b.robot == "r1"}
            assert result >= sure
            assert result == set(range(len(result)))
        record_updates(again, 2, begin=30.0)
        again.close()
        shutil.rmtree(broken.parent)


def test_corrupt_bytes_are_detected_or_harmless(path, tmp_path):
    journal = open_journal(path)
    record_updates(journal, 60)
    journal.close()
    whole, rng = path.read_bytes(), Random(5)
    for k in range(40):
        broken = copied(path, tmp_path / f"{k}")
        content = bytearray(whole)
        at = rng.randrange(100, len(content) - 64)
        content[at : at + 64] = rng.randbytes(64)
        broken.write_bytes(content)
        again = open_journal(broken)
        assert (again.epoch, again.next_sequence) == (journal.epoch, 60) or again.epoch != journal.epoch
        record_updates(again, 2, begin=30.0)
        again.close()


def kill_repeatedly(path: Path, times: int, seed: int) -> None:
    """Kill an agent repeatedly, and check that all it reported is kept and no sequence number is reused."""
    rng = Random(seed)
    processes = multiprocessing.get_context("forkserver")
    processes.set_forkserver_preload(["tests.support.committer"])
    sent: dict[tuple[int, int], bytes] = {}
    ticks: list[float] = []
    for _ in range(times):
        reader, writer = processes.Pipe(duplex=False)
        agent = processes.Process(target=committer.main, args=(str(path), writer))
        agent.start()
        writer.close()
        lines = [reader.recv()]
        time.sleep(rng.uniform(0.0, 0.1))
        os.kill(agent.pid, signal.SIGKILL)
        with contextlib.suppress(EOFError, OSError):  # Read the remaining reports. The last may be truncated.
            while True:
                lines.append(reader.recv())
        agent.join()
        assert agent.exitcode == -signal.SIGKILL
        for kind, *values in lines:
            if kind == "tick":
                ticks += values
            else:
                epoch, sequence, data = values
                assert (epoch, sequence) not in sent
                sent[epoch, sequence] = data
        journal = open_journal(path, keep=1e9)
        assert journal.notices == ()
        assert {epoch for epoch, _ in sent} == {journal.epoch}
        assert journal.next_sequence > max(sequence for _, sequence in sent)
        names = (open_sealed(data, ROSTER).bundle.name for data in journal.known)
        own = {(n.epoch, n.sequence): data for n, data in zip(names, journal.known, strict=True) if n.robot == "r1"}
        assert {name: own[name] for name in sent} == sent
        journal.close()
    recorded = [tick.now for run_record in contents(path).runs for tick in run_record.ticks]
    assert set(ticks) <= set(recorded)
    assert recorded == sorted(recorded)


@pytest.mark.long
def test_the_journal_survives_20_kills(tmp_path_factory):
    kill_repeatedly(tmp_path_factory.mktemp("on disk") / "r1.journal", 20, seed=1)


@pytest.mark.slow
def test_the_journal_survives_100_kills(tmp_path_factory):
    kill_repeatedly(tmp_path_factory.mktemp("on disk") / "r1.journal", 100, seed=2)


def test_a_copy_that_lacks_a_part_of_its_last_page_never_passes_for_whole(path):
    with contextlib.closing(open_journal(path)) as journal:
        record_updates(journal, 40)
    whole = path.read_bytes()
    assert not contents(path).damage
    for cut in range(1, 4096, 195):
        path.write_bytes(whole[:-cut])
        with contextlib.suppress(LogError):
            found = contents(path)
            assert (found.damage, found.dropped) == (f"its last page lacks {counted(cut, 'byte')}", 0)


@pytest.mark.parametrize("change", ["body = 7", "body = 'text'", "now = NULL", "now = 'soon'", "kind = 9"])
def test_an_entry_with_a_wrong_type_is_reported_as_damage(path, change):
    with contextlib.closing(open_journal(path)) as journal:
        record_updates(journal, 4)
    with contextlib.closing(sqlite3.connect(path)) as database, database:
        database.execute(f"UPDATE entries SET {change} WHERE kind = 2")
    with pytest.raises(LogError, match="is damaged; copy the journal"):
        contents(path)


def test_erased_bytes_never_end_in_another_error(path):
    """Erased flash memory reads as 0xFF, so that an entry claims gigabytes."""
    with contextlib.closing(open_journal(path)) as journal:
        record_updates(journal, 4)
    with contextlib.closing(sqlite3.connect(path)) as database:
        (page,) = database.execute("SELECT rootpage FROM sqlite_master WHERE name = 'entries'").fetchone()
    whole, refusals = path.read_bytes(), 0
    for start in range(4096 * page - 900, 4096 * page - 40, 3):
        path.write_bytes(whole[:start] + b"\xff" * 40 + whole[start + 40 :])
        try:
            contents(path)
        except LogError:
            refusals += 1
    assert refusals > 100


def test_a_journal_that_cannot_be_read_is_closed(path, monkeypatch):
    open_journal(path).close()
    data = bytearray(path.read_bytes())
    data[4096:8192] = b"\x55" * 4096
    path.write_bytes(data)
    database = sqlite3.connect(path)
    monkeypatch.setattr(sqlite3, "connect", lambda *_, **__: database)
    with pytest.raises(LogError, match="cannot be read as a journal"):
        contents(path)
    with pytest.raises(sqlite3.ProgrammingError, match="closed"):
        database.execute("SELECT 1")
