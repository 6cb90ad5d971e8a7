"""The SQLite storage of rosbag2 (``.db3``)."""

import shutil
import sqlite3
from collections.abc import Callable, Collection, Iterator
from contextlib import closing
from pathlib import Path

from dgorl.io.output_files import reporting_write_errors
from dgorl.logs.bags.storage.base import Channel, Record, StorageFile

MAGIC = b"SQLite format 3\x00"


class SqliteFile(StorageFile):
    """A rosbag2 database, which may be cut off or have a write-ahead log. The user's files are never modified.

    ``temporary_folder`` returns a new folder that exists for as long as the file is in use.
    """

    def __init__(self, path: Path, temporary_folder: Callable[[], Path]) -> None:
        super().__init__(path)
        self._uri = f"{path.absolute().as_uri()}?immutable=1"
        pending = [Path(f"{path}{suffix}") for suffix in ("-wal", "-journal")]
        if pending := [file for file in pending if file.is_file() and file.stat().st_size]:
            # The recorder was not closed. SQLite recovers the pending transactions by writing, so it gets a copy.
            folder = temporary_folder()
            with reporting_write_errors(folder):
                for file in (path, *pending):
                    shutil.copyfile(file, folder / file.name)
            self._uri = (folder / path.name).absolute().as_uri()
        self._last_id = 0
        with closing(self._connect()) as database:
            self._read_channels(database)
            self._count_messages(database)

    def records(self, channels: Collection[Channel]) -> Iterator[Record]:
        """Yield (channel, recording time in ns, serialized message) for these channels, in the order of recording."""
        keys = [key for key, channel in self.channels.items() if channel in channels and channel.count]
        if not keys:
            return
        query = f"SELECT topic_id, timestamp, data FROM messages WHERE topic_id IN ({','.join('?' * len(keys))}) "
        query += f"AND id <= {self._last_id:d} ORDER BY id" if self.damage else "ORDER BY timestamp"
        with closing(self._connect()) as database:
            try:
                for key, time, data in database.execute(query, keys):
                    yield self.channels[key], time, data
            except sqlite3.DatabaseError:
                if not self.damage:
                    raise

    def _connect(self) -> sqlite3.Connection:
        database = sqlite3.connect(self._uri, uri=True)
        database.execute("PRAGMA writable_schema = ON")  # SQLite then opens a file that is shorter than it declares.
        return database

    def _read_channels(self, database: sqlite3.Connection) -> None:
        tables = {name for (name,) in database.execute("SELECT name FROM sqlite_master")}
        definitions: dict[str, str] = {}
        if "message_definitions" in tables:
            definitions.update(
                database.execute("SELECT topic_type, encoded_message_definition FROM message_definitions")
            )
        for key, topic, kind, encoding in database.execute("SELECT id, name, type, serialization_format FROM topics"):
            self.channels[key] = Channel(topic, kind, encoding, definitions.get(kind, ""))

    def _count_messages(self, database: sqlite3.Connection) -> None:
        try:
            for row, key, time in database.execute("SELECT id, topic_id, timestamp FROM messages ORDER BY id"):
                self._last_id = row
                self.channels[key].count += 1
                self._cover(time, time)
        except sqlite3.DatabaseError, KeyError:
            if not self._last_id:
                raise
            count = sum(channel.count for channel in self.channels.values())
            self.damage = f"the database is cut off or damaged; only its first {count:,} messages were read"
