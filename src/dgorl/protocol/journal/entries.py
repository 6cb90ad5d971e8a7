"""SQL access to the ``entries`` table of a journal."""

import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from math import inf
from typing import NamedTuple

import msgspec

from dgorl.protocol.bundles.bundle import Name, Sealed
from dgorl.protocol.journal.schema import (
    THINNED,
    VERSION,
    Kind,
    Run,
    SensorRecord,
    facts_of,
    hexadecimal,
    jumps_of,
    saved_of,
    sensors_of,
    with_hashed_map,
)

BATCH = 800
"""The largest number of old entries that are deleted at once, so that rotation does not delay an update.

It must exceed the number of entries that a commit adds.
"""

NAMED = f"WHERE kind = {Kind.BUNDLE} AND robot = ? AND epoch = ? AND sequence = ?"


class RestoredState(NamedTuple):
    """The state that an agent restores from its journal at startup.

    ``last`` is the time of the newest update in seconds. ``known`` holds the recent signed bundles in order
    of arrival, and ``accepted`` the robots and epochs of those that the estimator received. All stored bundles
    of the robot's own epoch have sequence numbers below ``written``.
    """

    team: str
    robot: str
    epoch: int
    last: float | None
    known: tuple[bytes, ...]
    accepted: frozenset[tuple[str, int]]
    written: int
    sensors: SensorRecord
    jumps: int


class Entry(NamedTuple):
    """A signed bundle that waits to be written. It stays encoded, because a decoded bundle is 25 times as large."""

    name: Name
    data: bytes


class Entries:
    """Reads and writes the SQL table that records an agent's starts, bundles and updates.

    The caller commits, and every method may raise sqlite3.Error.
    """

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def add_run(self, run: Run) -> None:
        """Record a start of the agent."""
        body = msgspec.json.encode(run)
        self._database.execute(f"INSERT INTO entries (kind, body) VALUES ({Kind.RUN}, ?)", (body,))

    def set_version(self) -> None:
        """Mark the journal as being of the current format version. Existing entries stay as they are."""
        self._database.execute(f"PRAGMA user_version = {VERSION}")

    def set_robots(self, robots: tuple[str, ...]) -> None:
        """Replace the list of the team's robots in the record of the agent's latest start."""
        number, body = self._database.execute(
            f"SELECT number, body FROM entries WHERE kind = {Kind.RUN} ORDER BY number DESC LIMIT 1"
        ).fetchone()
        body = msgspec.json.encode(replace(msgspec.json.decode(body, type=Run), robots=robots))
        self._database.execute("UPDATE entries SET body = ? WHERE number = ?", (body, number))

    def find(self, name: Name) -> Entry | None:
        """Return the stored bundle with this name, or None."""
        row = self._database.execute(f"SELECT body FROM entries {NAMED}", _name(Entry(name, b""))).fetchone()
        return None if row is None else Entry(name, bytes(row[0]))

    def set_epoch(self, epoch: int) -> None:
        """Record the epoch that this robot is in from now on."""
        self._database.execute("UPDATE facts SET value = ? WHERE name = 'epoch'", (hexadecimal(epoch),))

    def set_sensors(self, sensors: SensorRecord) -> None:
        """Replace the record of the robot's own sensors."""
        text = msgspec.json.encode(sensors).decode()
        self._database.execute("INSERT OR REPLACE INTO facts VALUES ('sensors', ?)", (text,))

    def set_jumps(self, jumps: int) -> None:
        """Replace the team pose's first unused counter of jumps."""
        self._database.execute("INSERT OR REPLACE INTO facts VALUES ('jumps', ?)", (str(jumps),))

    def set_saved(self, run: Run) -> None:
        """Replace the estimator's saved state, which ``run`` holds together with its settings."""
        text = msgspec.json.encode(with_hashed_map(run)).decode()
        self._database.execute("INSERT OR REPLACE INTO facts VALUES ('saved', ?)", (text,))

    def saved(self) -> Run | None:
        """Return what ``set_saved`` has stored, or None."""
        return saved_of(facts_of(self._database))

    def add_tick(self, now: float, accepted: Sequence[Entry], is_thinned: bool = False) -> None:
        """Record an update at ``now`` seconds, and the bundles that the estimator received before it."""
        numbers = [self.number(sealed) for sealed in accepted]
        if is_thinned:
            numbers.append(THINNED)
        body = msgspec.msgpack.encode(numbers)
        self._database.execute(f"INSERT INTO entries (kind, now, body) VALUES ({Kind.TICK}, ?, ?)", (now, body))

    def number(self, sealed: Entry | Sealed) -> int:
        """Return the database row number of a signed bundle, and insert the bundle first if it is not stored yet."""
        row = self._database.execute(f"SELECT number FROM entries {NAMED}", _name(sealed)).fetchone()
        return row[0] if row else self._insert(sealed)

    def put(self, sealed: Entry | Sealed) -> None:
        """Insert a bundle, replacing any entry with the same name."""
        self._database.execute(f"DELETE FROM entries {NAMED}", _name(sealed))
        self._insert(sealed)

    def memory(self, keep: float) -> RestoredState:
        """Return what a restarted agent needs, with the bundles of the last ``keep`` seconds.

        Damaged rows may raise.
        """
        facts = facts_of(self._database)
        epoch = int(facts["epoch"], 16)
        row = self._database.execute(
            f"SELECT now FROM entries WHERE kind = {Kind.TICK} ORDER BY number DESC LIMIT 1"
        ).fetchone()
        last = float(row[0]) if row else None
        known, accepted = self.recall(-inf if last is None else last - keep)
        (largest,) = self._database.execute(
            f"SELECT max(sequence) FROM entries WHERE kind = {Kind.BUNDLE} AND robot = ? AND epoch = ?",
            (facts["robot"], facts["epoch"]),
        ).fetchone()
        written = 0 if largest is None else int(largest) + 1
        return RestoredState(
            facts["team"], facts["robot"], epoch, last, known, accepted, written, sensors_of(facts), jumps_of(facts)
        )

    def size(self) -> int:
        """Return the number of bytes in use, not counting the write-ahead log."""
        page, pages, free = (
            self._database.execute(f"PRAGMA {name}").fetchone()[0]
            for name in ("page_size", "page_count", "freelist_count")
        )
        return int(page * (pages - free))

    def rotate(self, since: float) -> None:
        """Delete one batch of the oldest entries, to limit the size of the journal.

        Everything from the last update at or before ``since`` seconds onward is kept, and so are the settings in force
        then.
        """
        settled = self._settled(since)
        self._database.execute(
            "DELETE FROM entries WHERE number IN (SELECT number FROM entries WHERE number < ? AND number != "
            f"(SELECT coalesce(max(number), 0) FROM entries WHERE kind = {Kind.RUN} AND number < ?) "
            "ORDER BY number LIMIT ?)",
            (settled, settled, BATCH),
        )

    def recall(self, since: float) -> tuple[tuple[bytes, ...], frozenset[tuple[str, int]]]:
        """Return the signed bundles stored after the last update up to ``since`` seconds, in order of arrival.

        The second result holds the robots and epochs of those bundles that the estimator received.
        """
        rows = self._database.execute(
            f"SELECT number, kind, robot, epoch, body FROM entries WHERE number > ? AND kind != {Kind.RUN} "
            "ORDER BY number",
            (self._settled(since),),
        )
        known: list[bytes] = []
        origins: dict[int, tuple[str, int]] = {}
        accepted: set[tuple[str, int]] = set()
        for number, kind, robot, epoch, body in rows:
            if kind == Kind.BUNDLE:
                known.append(bytes(body))
                origins[number] = (robot, int(epoch, 16))
            else:
                accepted.update(origins[n] for n in msgspec.msgpack.decode(body, type=list[int]) if n in origins)
        return tuple(known), frozenset(accepted)

    def first(self, robot: str, epoch: int) -> bytes | None:
        """Return the first stored bundle of a robot's ``epoch``, or None."""
        row = self._database.execute(
            f"SELECT body FROM entries WHERE kind = {Kind.BUNDLE} AND robot = ? AND epoch = ? "
            "ORDER BY sequence LIMIT 1",
            (robot, hexadecimal(epoch)),
        ).fetchone()
        return None if row is None else bytes(row[0])

    def newest(self) -> int:
        """Return the number of the newest entry, or 0 if there is none."""
        (number,) = self._database.execute("SELECT coalesce(max(number), 0) FROM entries").fetchone()
        return int(number)

    def _settled(self, since: float) -> int:
        row = self._database.execute(
            f"SELECT number FROM entries WHERE kind = {Kind.TICK} AND now <= ? ORDER BY number DESC LIMIT 1", (since,)
        ).fetchone()
        return row[0] if row else 0

    def _insert(self, sealed: Entry | Sealed) -> int:
        number = self._database.execute(
            f"INSERT INTO entries (kind, robot, epoch, sequence, body) VALUES ({Kind.BUNDLE}, ?, ?, ?, ?)",
            (*_name(sealed), sealed.data),
        ).lastrowid
        assert number is not None
        return number


def _name(sealed: Entry | Sealed) -> tuple[str, str, int]:
    """Return the SQL key of a bundle: its robot, epoch and sequence number.

    The epoch is text, because SQLite's integers have only 63 bits.
    """
    robot, epoch, sequence = sealed.name
    return robot, hexadecimal(epoch), sequence
