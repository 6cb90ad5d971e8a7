"""The interface that the readers of ROS 1, MCAP and SQLite bag files share."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from importlib import import_module
from operator import itemgetter
from pathlib import Path
from types import ModuleType
from typing import BinaryIO

ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
_LONGEST_NUMBER_BYTES = 8
"""An intact file may end with a number, and so with this many zeros."""


@dataclass(eq=False)
class Channel:
    """The messages of one topic in one file. ROS 1 has a separate channel for each publishing node.

    ``type`` is spelled as in ROS 2, such as ``nav_msgs/msg/Odometry``. ``encoding`` is ``cdr`` or ``ros1`` for ROS
    messages. ``definition`` is the text that defines the type, and is empty if the file does not store it.
    """

    topic: str
    type: str
    encoding: str
    definition: str = ""
    publisher: str = ""
    count: int = 0


Record = tuple[Channel, int, bytes]
"""A channel, the time at which a message was recorded in nanoseconds, and the serialized message."""


class StorageFile(ABC):
    """One file of a bag.

    ``name`` is the user's file, which differs from ``path`` if it had to be unpacked. ``start`` and ``end`` are the
    first and last recording times in nanoseconds. ``damage`` describes the part of the file that cannot be read, and
    is empty for an intact file.
    """

    def __init__(self, path: Path) -> None:
        self.path = self.name = path
        self.channels: dict[int, Channel] = {}
        self.start, self.end = 2**63, 0
        self.damage = ""

    @abstractmethod
    def records(self, channels: Collection[Channel]) -> Iterator[Record]:
        """Yield (channel, recording time in ns, serialized message) for these channels, in the order of recording."""

    def _cover(self, first: int, last: int) -> None:
        self.start, self.end = min(self.start, first), max(self.end, last)


@dataclass
class Chunk:
    """The position of a block of messages in its file, and the number of messages of each channel in it."""

    offset: int
    size: int
    counts: dict[int, int] = field(default_factory=dict)


class ChunkedFile(StorageFile):
    """A file that stores messages in chunks. Chunks without a requested channel are neither read nor decompressed."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self._chunks: list[Chunk] = []
        self._file_size = path.stat().st_size
        with path.open("rb") as file:
            self._size = _written_size(file, self._file_size)
            self._scan(file)
            self._complete_index(file)

    def records(self, channels: Collection[Channel]) -> Iterator[Record]:
        """Yield (channel, recording time in ns, serialized message) for these channels, in the order of recording."""
        wanted = {key: channel for key, channel in self.channels.items() if channel in channels}
        with self.path.open("rb") as file:
            for chunk in self._chunks:
                if not wanted.keys().isdisjoint(chunk.counts):
                    messages = self._messages(file, chunk)
                    found = [(wanted[key], time, bytes(data)) for key, time, data in messages if key in wanted]
                    yield from sorted(found, key=itemgetter(1))

    @abstractmethod
    def _scan(self, file: BinaryIO) -> None:
        """Find the chunks and channels by walking the record headers, and set ``damage`` if the file is cut off."""

    @abstractmethod
    def _messages(self, file: BinaryIO, chunk: Chunk) -> Iterator[tuple[int, int, memoryview]]:
        """Yield the channel ID, time and data of each message of a chunk, and register the channels it defines."""

    def _complete_index(self, file: BinaryIO) -> None:
        """Count the messages of each channel, reading the chunks whose index is missing or names an unknown channel.

        A file that was closed properly lists its channels at its end. In other files, only the chunks define them.
        """
        for chunk in self._chunks:
            is_last_before_cut = bool(self.damage) and chunk is self._chunks[-1]  # Its index may be incomplete.
            if is_last_before_cut or not chunk.counts or not chunk.counts.keys() <= self.channels.keys():
                counts: dict[int, int] = {}
                try:
                    for key, time, _ in self._messages(file, chunk):
                        counts[key] = counts.get(key, 0) + 1
                        self._cover(time, time)
                except Exception as error:  # Each decompressor has its own exception type.
                    if not is_last_before_cut or isinstance(error, ImportError):
                        raise
                chunk.counts = counts
            for key, count in chunk.counts.items():
                self.channels[key].count += count

    def _note_cut(self, offset: int, tool: str) -> None:
        """Record that the file was not closed, and that its readable part ends at ``offset``."""
        self.damage = "the recording was not closed, so it may end early; all complete chunks were read"
        if offset < self._file_size:
            self.damage = (
                f"the recording is cut off; all complete chunks were read, but the last {self._file_size - offset:,} "
                f"bytes were not (`{tool}` may recover some of them)"
            )


def _written_size(file: BinaryIO, size: int) -> int:
    """Return the size of a file without the zeros that stand for data that had not reached the disk at a power cut."""
    end, content = size, b""
    while end and not content:
        start = file.seek(max(end - (1 << 20), 0))
        content = file.read(end - start).rstrip(b"\0")
        end = start + len(content)
    return end if size - end > _LONGEST_NUMBER_BYTES else size


def zstd() -> ModuleType:
    """Return the Zstandard module, which some builds of Python lack."""
    return import_module("compression.zstd")


def decompress(data: bytes, method: str) -> bytes:
    """Decompress a chunk. Raises ValueError for an unknown method."""
    if method in ("", "none"):
        return data
    if method not in ("zstd", "lz4", "bz2"):
        raise ValueError(f"unknown compression {method!r}")
    module = zstd() if method == "zstd" else import_module("lz4.frame" if method == "lz4" else method)
    content: bytes = module.decompress(data)
    return content


def ros2_type_name(name: str) -> str:
    """Return a type name in its ROS 2 spelling: ``nav_msgs/Odometry`` becomes ``nav_msgs/msg/Odometry``."""
    return name.replace("/", "/msg/") if name.count("/") == 1 else name
