"""A journal keeps everything that was sent and never reuses a sequence number."""

import os
import shutil
import sqlite3
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from dgorl.measurements import WORLD, RelativePose
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.bundles.wire import open_sealed, seal
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.read import contents
from dgorl.protocol.journal.schema import JournalError
from tests.support.committer import ROSTER, make_bundle, open_journal

START = RelativePose(WORLD, "r1", 0.0, 1.0, 2.0, 0.5, (0.01, 0.0, 0.0, 0.01, 0.0, 0.001), prior=True)


def record_updates(journal: Journal, ticks: int, begin: float = 0.0) -> list[bytes]:
    """Record updates of an agent with two peers, and return all signed bundles in order of arrival."""
    arrived = []
    for k in range(ticks):
        now = begin + 0.5 * k
        own = make_bundle("r1", journal.epoch, journal.next_sequence, now)
        journal.commit_own(own)
        others = [make_bundle(name, 2**64 - 1, round(2 * now), now) for name in ("r2", "r3")]
        for sealed in others:
            journal.receive(sealed)
        journal.tick(now, [own, *others])
        journal.flush()
        arrived += [own.data, *(sealed.data for sealed in others)]
    return arrived


def own_numbers(path: Path, epoch: int) -> set[int]:
    return {name.sequence for name in contents(path).bundles if (name.robot, name.epoch) == ("r1", epoch)}


def test_a_new_journal_begins_an_epoch_of_its_own(tmp_path):
    epochs = set()
    for k in range(3):
        journal = open_journal(tmp_path / f"{k}.journal")
        assert (journal.next_sequence, journal.known, journal.accepted, journal.last) == (0, (), frozenset(), None)
        assert f"a new epoch begins, {journal.epoch:016x}" in journal.notices[0]
        epochs.add(journal.epoch)
        journal.close()
    assert len(epochs) == 3
    assert max(epochs) > 2**48  # chance of failure 2^-48


def test_a_reopened_journal_resumes_its_epoch(path):
    journal = open_journal(path)
    arrived = record_updates(journal, 10)
    epoch = journal.epoch
    journal.receive(make_bundle("r2", 5, 0, 4.5))  # This bundle is received but not accepted.
    journal.close()
    journal = open_journal(path)
    assert (journal.epoch, journal.next_sequence, journal.notices, journal.last) == (epoch, 10, (), 4.5)
    assert journal.known == (*arrived, make_bundle("r2", 5, 0, 4.5).data)
    assert journal.accepted == {("r1", epoch), ("r2", 2**64 - 1), ("r3", 2**64 - 1)}
    assert [open_sealed(data, ROSTER).bundle.sequence for data in journal.known[:3]] == [0, 0, 0]
    journal.close()


def test_only_recent_bundles_are_restored(path):
    journal = open_journal(path)
    arrived = record_updates(journal, 100)  # 50 s, of which 20 s are kept
    journal.close()
    journal = open_journal(path)
    assert journal.known == tuple(arrived[-3 * 40 :])
    journal.close()


def test_sequence_numbers_must_increase(path):
    journal = open_journal(path)
    record_updates(journal, 3)
    for wrong in (
        make_bundle("r1", journal.epoch, 2, 5.0),
        make_bundle("r1", journal.epoch + 1, 3, 5.0),
        make_bundle("r2", journal.epoch, 3, 5.0),
    ):
        with pytest.raises(JournalError, match="expected r1's bundle 3"):
            journal.commit_own(wrong)
    both = make_bundle("r1", journal.epoch, 7, 5.0), make_bundle("r1", journal.epoch, 8, 5.0)
    with pytest.raises(JournalError):
        journal.commit_own(*reversed(both))
    assert journal.next_sequence == 3
    journal.commit_own(*both)
    assert journal.next_sequence == 9
    journal.close()
    assert own_numbers(path, journal.epoch) == {0, 1, 2, 7, 8}


def test_the_first_of_two_bundles_with_the_same_name_is_kept(path):
    journal = open_journal(path)
    first, second = make_bundle("r2", 1, 0, 1.0, v=0.1), make_bundle("r2", 1, 0, 1.0, v=0.2)
    journal.receive(first)
    journal.tick(1.0, [second])
    journal.close()
    assert list(contents(path).bundles.values()) == [first.bundle]


def test_two_agents_cannot_open_the_same_journal(path):
    journal = open_journal(path)
    with pytest.raises(JournalError, match="in use by a running agent"):
        open_journal(path)
    code = f"from tests.support.committer import open_journal; open_journal({str(path)!r})"
    other = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=60, check=False)
    assert "in use by a running agent" in other.stderr
    record_updates(journal, 1)
    journal.close()
    open_journal(path).close()


def test_another_robots_or_teams_journal_is_refused(path):
    journal = open_journal(path)
    record_updates(journal, 1)
    journal.close()
    with pytest.raises(JournalError, match="the journal of robot `r1`, not `r2`"):
        Journal.open(path, "r2", ROSTER, settings={}, keep=1.0)
    with pytest.raises(JournalError, match="the journal of team `lab`, not `field`"):
        Journal.open(path, "r1", Roster("field", {"r1": None}, insecure=True), settings={}, keep=1.0)
    journal = open_journal(path)
    assert journal.next_sequence == 1
    journal.close()


def test_foreign_files_are_refused_and_left_unchanged(path):
    path.write_text("team: lab\n" * 100)
    with pytest.raises(JournalError, match="not a journal"):
        open_journal(path)
    assert path.read_text() == "team: lab\n" * 100
    path.unlink()
    database = sqlite3.connect(path)
    database.execute("CREATE TABLE photos (name TEXT)")
    database.close()
    before = path.read_bytes()
    with pytest.raises(JournalError, match="not a journal"):
        open_journal(path)
    assert path.read_bytes() == before


def test_a_missing_folder_is_an_error(tmp_path):
    with pytest.raises(JournalError, match="cannot be opened: No such file"):
        open_journal(tmp_path / "nowhere" / "r1.journal")


def test_a_newer_journal_is_refused(path):
    open_journal(path).close()
    database = sqlite3.connect(path)
    database.execute("PRAGMA user_version = 99")
    database.close()
    with pytest.raises(JournalError, match="newer dgorl"):
        open_journal(path)


@pytest.mark.parametrize("damage", ["lost", "empty", "garbled", "another epoch"])
def test_a_missing_or_damaged_mark_file_starts_a_new_epoch_and_keeps_the_bundles(path, damage):
    journal = open_journal(path)
    arrived = record_updates(journal, 4)
    journal.close()
    mark = path.with_name(path.name + "-mark")
    match damage:
        case "lost":
            mark.unlink()
        case "empty":
            os.truncate(mark, 0)
        case "garbled":
            mark.write_bytes(mark.read_bytes().replace(b" 4 ", b" 3 "))
        case "another epoch":
            other = open_journal(path.with_name("other"))
            other.close()
            shutil.copyfile(path.with_name("other-mark"), mark)
    again = open_journal(path)
    assert again.epoch != journal.epoch
    assert again.next_sequence == 0
    assert again.known == tuple(arrived)
    assert "its -mark file" in again.notices[0]
    again.close()


def test_rotation_limits_the_size_and_keeps_the_needed_entries(path):
    limit = 200_000
    journal = open_journal(path, limit=limit, starts=[START])
    sizes, arrived = [], []
    for k in range(600):
        arrived += record_updates(journal, 1, begin=k / 2)
        sizes.append(journal._entries.size())
    assert max(sizes) <= limit + 8 * 4096
    epoch = journal.epoch
    journal.close()
    assert path.stat().st_size <= limit
    result = contents(path)
    assert result.dropped >= 1000
    (run_record,) = result.runs
    assert run_record.run.starts == (START,)
    assert run_record.ticks[-1].now == 299.5
    assert run_record.ticks[0].now < 299.5 - 20.0
    assert all(len(tick.bundles) == 3 for tick in run_record.ticks[1:])
    again = open_journal(path, limit=limit)
    assert (again.epoch, again.next_sequence) == (epoch, 600)
    assert again.known == tuple(arrived[-3 * 40 :])
    again.close()


def test_needed_entries_are_kept_above_the_size_limit(path):
    journal = open_journal(path, limit=1, keep=20.0)
    arrived = record_updates(journal, 300)
    journal.close()
    again = open_journal(path)
    assert again.known == tuple(arrived[-3 * 40 :])
    again.close()
    assert len(contents(path).bundles) < 3 * 40 + 10


def test_a_full_disk_is_an_error_and_nothing_is_lost(path, monkeypatch):
    journal = open_journal(path)
    record_updates(journal, 2)
    monkeypatch.setattr(journal._pending, "append", Mock(side_effect=OSError))
    (pages,) = journal._database.execute("PRAGMA page_count").fetchone()
    journal._database.execute(f"PRAGMA max_page_count = {pages}")
    journal.receive(big := seal(make_bundle("r2", 3, 0, 1.0).bundle, _Padded()))
    own = make_bundle("r1", journal.epoch, 2, 1.0)
    for _ in range(2):
        with pytest.raises(JournalError, match="cannot be written: database or disk is full"):
            journal.commit_own(own)
    assert journal.next_sequence == 2
    journal._database.execute("PRAGMA max_page_count = 100000")
    journal.commit_own(own)
    assert journal.next_sequence == 3
    journal.close()
    bundles = contents(path).bundles
    assert own.bundle.name in bundles
    assert big.bundle.name in bundles


class _Padded:
    """A signer whose signatures are 200 kB long."""

    public = None

    def sign(self, data: bytes) -> bytes:
        return bytes(200_000)


def test_own_bundles_may_be_committed_again_when_the_mark_could_not_be_written(path, monkeypatch):
    journal = open_journal(path)
    refuse = True

    def write(*arguments, **options):
        if refuse:
            raise JournalError("the card is gone")
        return original(*arguments, **options)

    original = journal._mark.write
    monkeypatch.setattr(journal._mark, "write", write)
    with pytest.raises(JournalError, match="the card is gone"):
        journal.commit_own(make_bundle("r1", journal.epoch, 0, 0.5, v=0.1))
    assert journal.next_sequence == 0
    refuse = False
    last = make_bundle("r1", journal.epoch, 0, 0.5, v=0.2)
    journal.commit_own(last)
    journal.close()
    assert list(contents(path).bundles.values()) == [last.bundle]
