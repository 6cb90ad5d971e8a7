"""MCAP files with ROS 1 or ROS 2 messages. A record consists of an opcode, a length and the content."""

from collections.abc import Iterator
from pathlib import Path
from struct import Struct
from typing import BinaryIO
from zlib import crc32

from dgorl.logs.bags.storage.base import Channel, Chunk, ChunkedFile, decompress, ros2_type_name

MAGIC = b"\x89MCAP0\r\n"
_FOOTER, _SCHEMA, _CHANNEL, _MESSAGE, _CHUNK, _MESSAGE_INDEX = range(2, 8)
_RECORD = Struct("<BQ")
_MESSAGE_HEADER = Struct("<HIQQ")
"""The header of an MCAP message record: channel ID, sequence number, recording time and publication time."""
_CHUNK_HEADER = Struct("<QQQI")
"""The header of an MCAP chunk record: first and last recording time, uncompressed size and checksum."""
_INDEX_HEADER = Struct("<HI")
"""The header of an MCAP message index record: channel ID and the total size of the entries in bytes."""
_INDEX_ENTRY_BYTES = 16
_BLOCK_BYTES = 1 << 20
"""Messages that are stored outside chunks are read in blocks of about this many bytes."""


class McapFile(ChunkedFile):
    """An MCAP file, which may lack chunks, indexes or its summary, or end in the middle of a chunk."""

    def __init__(self, path: Path) -> None:
        self._schemas: dict[int, tuple[str, str]] = {}
        super().__init__(path)

    def _scan(self, file: BinaryIO) -> None:
        offset, block = len(MAGIC), None
        while offset + _RECORD.size <= self._size:
            file.seek(offset)
            op, size = _RECORD.unpack(file.read(_RECORD.size))
            end = offset + _RECORD.size + size
            if op == _FOOTER:
                return
            if not op or end > self._size:
                break
            if op == _MESSAGE:
                if block is None or block.size > _BLOCK_BYTES:
                    block = Chunk(offset, 0)
                    self._chunks.append(block)
                key, _, time, _ = _MESSAGE_HEADER.unpack(file.read(_MESSAGE_HEADER.size))
                block.size, block.counts[key] = end - block.offset, block.counts.get(key, 0) + 1
                self._cover(time, time)
            elif op == _CHUNK:
                block = None
                self._chunks.append(Chunk(offset, end - offset))
            elif op == _MESSAGE_INDEX and self._chunks:
                key, entry_bytes = _INDEX_HEADER.unpack(file.read(_INDEX_HEADER.size))
                if entry_bytes:
                    self._chunks[-1].counts[key] = entry_bytes // _INDEX_ENTRY_BYTES
                    first = int.from_bytes(file.read(8), "little")
                    file.seek(end - _INDEX_ENTRY_BYTES)
                    self._cover(first, int.from_bytes(file.read(8), "little"))
            elif op in (_SCHEMA, _CHANNEL):
                self._register(op, memoryview(file.read(size)))
            offset = end
        self._note_cut(offset, "mcap recover")

    def _messages(self, file: BinaryIO, chunk: Chunk) -> Iterator[tuple[int, int, memoryview]]:
        file.seek(chunk.offset)
        content = memoryview(file.read(chunk.size))
        if content[0] == _CHUNK:
            content = _unpack_chunk(content[_RECORD.size :])
        offset, end = 0, len(content)
        read_record, record_bytes = _RECORD.unpack_from, _RECORD.size
        read_header, header_bytes = _MESSAGE_HEADER.unpack_from, _MESSAGE_HEADER.size
        while offset < end:
            op, size = read_record(content, offset)
            start = offset + record_bytes
            offset = start + size
            if offset > end:
                raise ValueError("a record extends beyond its chunk")
            if op == _MESSAGE:
                key, _, time, _ = read_header(content, start)
                yield key, time, content[start + header_bytes : offset]
            elif op in (_SCHEMA, _CHANNEL):
                self._register(op, content[start:offset])

    def _register(self, op: int, content: memoryview) -> None:
        """Register the message schema or the channel that an MCAP record defines."""
        key = int.from_bytes(content[:2], "little")
        if op == _SCHEMA:
            name, _, definition = _strings(content[2:], 3)
            self._schemas[key] = ros2_type_name(name), definition
        elif key not in self.channels:
            kind, definition = self._schemas.get(int.from_bytes(content[2:4], "little"), ("", ""))
            topic, encoding = _strings(content[4:], 2)
            self.channels[key] = Channel(topic, kind, encoding, definition)


def _unpack_chunk(record: memoryview) -> memoryview:
    """Return the records inside a chunk. Raises ValueError if its size or checksum is wrong."""
    _, _, size, checksum = _CHUNK_HEADER.unpack_from(record)
    (method,) = _strings(record[_CHUNK_HEADER.size :], 1)
    start = _CHUNK_HEADER.size + 4 + len(method) + 8
    stored_size = int.from_bytes(record[start - 8 : start], "little")
    content = decompress(bytes(record[start : start + stored_size]), method)
    if len(content) != size or (checksum and crc32(content) != checksum):
        raise ValueError("a chunk has the wrong size or checksum; `mcap recover` can save the other chunks")
    return memoryview(content)


def _strings(content: memoryview, count: int) -> list[str]:
    """Parse strings that are each preceded by their length."""
    strings, offset = [], 0
    for _ in range(count):
        end = offset + 4 + int.from_bytes(content[offset : offset + 4], "little")
        strings.append(bytes(content[offset + 4 : end]).decode(errors="replace"))
        offset = end
    return strings
