"""The file ``JOURNAL-pending``, which holds the entries that an agent has not yet moved into the database.

Each SQLite commit rewrites several 4 KB pages, which wears out an SD card. An agent therefore appends its entries to
this file, and commits them in batches. The file survives ``kill -9``, and up to its last ``sync`` also a power cut.

Each record is MessagePack, preceded by its length and CRC-32. The first record names the robot's epoch and the newest
entry of the database. The file is ignored if the database has changed since, so no entry is ever applied twice.
"""

import os
import struct
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from dgorl.protocol.bundles.bundle import Name
from dgorl.protocol.journal.companions import PENDING, find_companion, open_privately
from dgorl.protocol.journal.entries import Entry

PAGE_BYTES = 4096
"""The kernel writes a file in pages of this size, and writes a page again whenever a part of it has changed."""

_FRAME = struct.Struct("<II")
_FILLER = struct.Struct(">5sH")
_FILLER_HEAD = b"\x94\x00\x00\x00\xc5"
"""This begins the MessagePack array ``[0, 0, 0, BYTES]``. Readers take it for a further ``Base``, and skip it."""


class Base(msgspec.Struct, array_like=True, frozen=True, tag=0):
    """The first record of the buffer file, which identifies the state of the database that the file continues."""

    epoch: int
    newest: int


class PendingBundle(msgspec.Struct, array_like=True, frozen=True, tag=1):
    """A signed bundle of measurements that is buffered and not in the database yet."""

    entry: Entry


class PendingUpdate(msgspec.Struct, array_like=True, frozen=True, tag=2):
    """An update at ``now`` seconds, and the bundles that the estimator received before it."""

    now: float
    accepted: tuple[Name, ...]
    is_thinned: bool = False


Record = PendingBundle | PendingUpdate

_records: msgspec.msgpack.Decoder[Base | Record] = msgspec.msgpack.Decoder(Base | Record)


class PendingFile:
    """The file beside a journal that buffers entries between the commits of its database."""

    def __init__(self, journal: Path) -> None:
        self.path = find_companion(journal, PENDING)
        self._is_new = False  # Whether the folder's entry for the file may not be on the disk yet.
        self._synced_bytes = 0

    def append(self, records: Iterable[Record], base: Base | None = None) -> None:
        """Append records. With ``base``, replace the file by one that continues that database state. Raises OSError."""
        bodies = [msgspec.msgpack.encode(record) for record in (*([base] if base else []), *records)]
        if base is not None:
            self._is_new = True
            self._synced_bytes = 0
        with open(self.path, "wb" if base else "ab", opener=open_privately) as file:
            file.write(b"".join(map(_framed, bodies)))

    def sync(self) -> None:
        """Flush the records to the disk, so that they survive a power cut. Raises OSError."""
        with open(self.path, "ab", opener=open_privately) as file:
            file.write(_padding(file.tell(), file.tell() - self._synced_bytes))
            file.flush()
            os.fsync(file.fileno())
            self._synced_bytes = file.tell()
        if self._is_new:
            sync_folder(self.path.parent)
            self._is_new = False

    def read(self) -> tuple[Base | None, list[Record]]:
        """Return the database state that the file continues, or None without a file, and the intact records.

        Raises OSError if the file exists but cannot be read.
        """
        try:
            records = list(_decode(self.path.read_bytes()))
        except FileNotFoundError:
            return None, []
        if not records or not isinstance(records[0], Base):
            return None, []
        return records[0], [record for record in records if not isinstance(record, Base)]

    def remove(self) -> None:
        """Delete the file after its entries were committed. If that fails, the outdated file is harmless."""
        with suppress(OSError):
            self.path.unlink()


def sync_folder(folder: Path) -> None:
    """Flush a folder's directory entries to the disk."""
    file = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(file)
    finally:
        os.close(file)


def _framed(body: bytes) -> bytes:
    return _FRAME.pack(len(body), zlib.crc32(body)) + body


def _padding(position: int, expected: int) -> bytes:
    """Return a record that fills the page after ``position``, if the next ``expected`` bytes then need a page less."""
    room = -position % PAGE_BYTES
    filler = room - _FRAME.size - _FILLER.size
    if filler < 0 or expected % PAGE_BYTES <= room:
        return b""
    return _framed(_FILLER.pack(_FILLER_HEAD, filler) + bytes(filler))


def _decode(data: bytes) -> Iterator[Base | Record]:
    position = 0
    while position + _FRAME.size <= len(data):
        length, checksum = _FRAME.unpack_from(data, position)
        position += _FRAME.size + length
        body = data[position - length : position]
        if zlib.crc32(body) != checksum:
            return
        try:
            yield _records.decode(body)
        except msgspec.MsgspecError:
            return
