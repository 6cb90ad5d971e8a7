"""A sound journal is never set aside, and it opens whole unless its reader says what is missing."""

import resource
from pathlib import Path

import pytest

import dgorl
from dgorl.protocol.journal.none import refused_by_disk
from dgorl.protocol.journal.schema import JournalError
from dgorl.tools.diagnostics.journal import check_journal
from tests.support.committer import open_journal
from tests.unit.protocol.journal.test_damage import copied
from tests.unit.protocol.journal.test_journal import record_updates


@pytest.fixture
def killed(path: Path) -> Path:
    """A journal with four updates in its -wal file, and three more in its -pending file."""
    journal = open_journal(path)
    record_updates(journal, 4)
    journal.commit()
    record_updates(journal, 3, begin=2.0)
    journal.flush()
    copy = copied(path, path.parent / "killed")
    journal.close()
    return copy


@pytest.mark.parametrize("room", [0, 1024, 20_000])
def test_a_start_on_a_full_disk_keeps_the_journal(killed: Path, room: int) -> None:
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (room, limits[1]))
    try:
        with pytest.raises(JournalError) as raised:
            open_journal(killed)
        finding = next(check_journal(killed))
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert refused_by_disk(raised.value)
    assert "damaged" not in finding.what
    resumed = open_journal(killed)
    resumed.close()
    assert (resumed.next_sequence, resumed.notices) == (7, ())


def test_a_copy_without_its_pending_file_says_so(killed: Path) -> None:
    assert not dgorl.open(killed).notes
    Path(f"{killed}-pending").unlink()
    assert "3 more bundles, and r1.journal-pending is missing" in dgorl.open(killed).notes[0]
    assert any("lacks its end" in finding.what for finding in check_journal(killed))


@pytest.mark.parametrize("others", [(), ("-pending",), ("-mark",), ("-pending", "-mark")])
def test_a_copy_without_its_wal_file_does_not_pass_for_empty(killed: Path, others: tuple[str, ...]) -> None:
    for suffix in ("-wal", *others):
        Path(f"{killed}{suffix}").unlink()
    with pytest.raises(dgorl.LogError, match=r"no update can be read.*-wal"):
        dgorl.open(killed)


@pytest.mark.parametrize("beside_link", [(), ("-mark", "-pending")])
def test_a_link_is_read_and_resumed_whole(killed: Path, tmp_path: Path, beside_link: tuple[str, ...]) -> None:
    whole = dgorl.open(killed)
    link = tmp_path / "latest.journal"
    link.symlink_to(killed.relative_to(tmp_path))
    for suffix in beside_link:
        Path(f"{killed}{suffix}").rename(f"{link}{suffix}")
    assert dgorl.open(link).live == whole.live
    resumed = open_journal(link)
    resumed.close()
    assert (resumed.next_sequence, resumed.notices) == (7, ())
