"""SQLite's errors are recognized by their result code, and by their message where Python provides no code."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from dgorl.protocol.journal.failures import Failure, classify_failure
from dgorl.protocol.journal.schema import connect


def provoke(failure: Failure | None, path: Path) -> None:
    if failure is None:
        path.write_bytes(b"not a database" * 100)
    with closing(connect(path, "rw" if failure is Failure.CANTOPEN else "rwc")) as first:
        first.execute("CREATE TABLE rows (body)")
        with closing(connect(path, "ro" if failure is Failure.READONLY else "rw")) as second:
            second.execute("PRAGMA busy_timeout = 0")
            second.execute("PRAGMA max_page_count = 2")
            if failure is Failure.BUSY:
                first.execute("BEGIN IMMEDIATE")
            second.execute("INSERT INTO rows VALUES (zeroblob(100000))")


@pytest.mark.parametrize("failure", [Failure.BUSY, Failure.CANTOPEN, Failure.FULL, Failure.READONLY, None])
def test_an_error_is_recognized_by_its_code(tmp_path: Path, failure: Failure | None) -> None:
    with pytest.raises(sqlite3.Error) as raised:
        provoke(failure, tmp_path / "database")
    assert classify_failure(raised.value) is failure
