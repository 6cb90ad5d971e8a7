"""ROS 1 bag files, format 2.0.

A record consists of a header with named fields and a data block, each preceded by its length.
"""

from collections.abc import Iterator
from struct import Struct
from typing import BinaryIO

from dgorl.logs.bags.storage.base import Channel, Chunk, ChunkedFile, decompress, ros2_type_name

MAGIC = b"#ROSBAG V2.0\n"
_MESSAGE, _BAG_HEADER, _INDEX, _CHUNK, _CHUNK_INFO, _CONNECTION = (bytes([op]) for op in range(2, 8))
_UINT32, _TIME = Struct("<L"), Struct("<LL")
_INDEX_ENTRY_BYTES = 12

_Fields = dict[bytes, bytes]


class Ros1File(ChunkedFile):
    """A ROS 1 bag, which may lack its index or end in the middle of a chunk."""

    def _scan(self, file: BinaryIO) -> None:
        offset, is_closed = len(MAGIC), False
        while (record := self._record_header(file, offset)) is not None:
            fields, size = record
            op, end = fields.get(b"op"), file.tell() + size
            if op == _BAG_HEADER and fields.get(b"encryptor", b"") not in (b"", b"rosbag/NoEncryptor"):
                raise ValueError("the bag is encrypted; run `rosbag decrypt` first")
            if op == _CHUNK:
                if not size:  # The recorder fills in the size when it finishes the chunk.
                    break
                self._chunks.append(Chunk(offset, end - offset))
            elif op == _INDEX and size and self._chunks:
                self._chunks[-1].counts[_integer(fields[b"conn"])] = size // _INDEX_ENTRY_BYTES
                entries = file.read(size)
                self._cover(_nanoseconds(entries[:8]), _nanoseconds(entries[-_INDEX_ENTRY_BYTES:][:8]))
            elif op == _CONNECTION:
                self._add_channel(fields, file.read(size))
            is_closed |= op == _CHUNK_INFO
            offset = end
        if not is_closed or offset < self._size:
            self._note_cut(offset, "rosbag reindex")

    def _record_header(self, file: BinaryIO, offset: int) -> tuple[_Fields, int] | None:
        """Return the header fields and data size of a record, or None unless the record is complete."""
        file.seek(offset)
        length = _integer(file.read(4))
        if not length or offset + length + 8 > self._size:
            return None
        fields, size = _fields(file.read(length)), _integer(file.read(4))
        return (fields, size) if b"op" in fields and file.tell() + size <= self._size else None

    def _messages(self, file: BinaryIO, chunk: Chunk) -> Iterator[tuple[int, int, memoryview]]:
        record = self._record_header(file, chunk.offset)
        if record is None:
            raise ValueError("the file changed while it was being read")
        content = decompress(file.read(record[1]), record[0][b"compression"].decode())
        view, offset = memoryview(content), 0
        while offset < len(content):
            header_end = offset + 4 + _UINT32.unpack_from(content, offset)[0]
            fields = _fields(content[offset + 4 : header_end])
            offset = header_end + 4 + _UINT32.unpack_from(content, header_end)[0]
            if offset > len(content):
                raise ValueError("a message extends beyond its chunk")
            data = view[header_end + 4 : offset]
            if fields[b"op"] == _MESSAGE:
                yield _integer(fields[b"conn"]), _nanoseconds(fields[b"time"]), data
            elif fields[b"op"] == _CONNECTION:
                self._add_channel(fields, bytes(data))

    def _add_channel(self, header: _Fields, data: bytes) -> None:
        fields = {name: value.decode(errors="replace") for name, value in _fields(data).items()}
        topic = header[b"topic"].decode(errors="replace")
        topic = "/" * topic.startswith("/") + "/".join(filter(None, topic.split("/")))
        kind, definition = ros2_type_name(fields[b"type"]), fields.get(b"message_definition", "")
        channel = Channel(topic, kind, "ros1", definition, fields.get(b"callerid", ""))
        self.channels.setdefault(_integer(header[b"conn"]), channel)


def _fields(header: bytes) -> _Fields:
    """Parse a sequence of ``name=value`` fields."""
    fields, offset = {}, 0
    while offset < len(header):
        end = offset + 4 + _integer(header[offset : offset + 4])
        name, _, value = header[offset + 4 : end].partition(b"=")
        fields[name], offset = value, end
    return fields


def _integer(data: bytes) -> int:
    return int.from_bytes(data, "little")


def _nanoseconds(data: bytes) -> int:
    seconds, nanoseconds = _TIME.unpack(data)
    return int(seconds * 1_000_000_000 + nanoseconds)
