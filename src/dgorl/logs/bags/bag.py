"""An open ROS bag: the topics and messages of one or more files in any of the container formats."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import cached_property
from heapq import merge
from importlib.util import find_spec
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from dgorl.errors import LogError, MissingExtraError, pip_install
from dgorl.logs.bags.definitions import types_of
from dgorl.logs.bags.fields import Definitions
from dgorl.logs.bags.files import is_bag, open_files, reporting_damage
from dgorl.logs.bags.merging import Merged, Recording, merge_files
from dgorl.logs.bags.message_types import TF
from dgorl.logs.bags.storage.base import ZSTD_MAGIC, Channel, Record, StorageFile, zstd

if TYPE_CHECKING:
    from rosbags.typesys.store import Typestore

__all__ = ["Bag", "Sample", "Source", "Topic", "is_bag", "open_bag"]

FIRST_SAMPLES, SPREAD_SAMPLES, SPREAD_TF_SAMPLES = 50, 400, 4000
"""A topic's sample consists of its first messages and of about this many more, spread over the recording.

TF gets a larger sample, because many nodes share that topic.
"""
_ROS_ENCODINGS = ("cdr", "ros1")


@dataclass(frozen=True)
class Topic:
    """A topic's name, its type in ROS 2 spelling (``nav_msgs/msg/Odometry``) and its number of messages."""

    name: str
    type: str
    count: int


class Source(Protocol):
    """A source of messages: a bag, or the topics of a running ROS 2 system."""

    @property
    def path(self) -> Path:
        """The path or name by which error messages refer to the bag or the ROS 2 system."""

    @property
    def topics(self) -> Mapping[str, Topic]:
        """The available topics, by topic name."""

    @property
    def definitions(self) -> Definitions:
        """The field definitions of each message type, by type name."""


class Sample(NamedTuple):
    """A decoded message, its recording time in nanoseconds, and its publishing node, which only ROS 1 stores."""

    message: Any
    time: int
    publisher: str


class Bag:
    """An open bag, which presents the topics of all its files as one set.

    ``unread`` names the files and parts of files that cannot be read, with the reason. ``notes`` say how the files were
    combined, and ``questions`` say why the files may not belong together.
    """

    def __init__(self, path: Path, files: Sequence[StorageFile], msgs: Path | None, unread: dict[str, str]) -> None:
        self.path, self.unread = path, unread
        self._merged: Merged = merge_files(files, unread)
        self.notes, self.questions = self._merged.notes, self._merged.questions
        self._files = files
        self._msgs = msgs
        self._samples: dict[str, list[Sample]] = {}
        if msgs is not None:
            _ = self._types  # The user learns of a faulty folder at once.
        channels: dict[str, list[Channel]] = defaultdict(list)
        for channel in (each for file in files for each in file.channels.values()):
            channels[channel.topic].append(channel)
        self._channels: dict[str, list[Channel]] = {}
        topics = {}
        for name, own in sorted(channels.items()):
            kind = max(own, key=lambda channel: channel.count).type
            self._channels[name] = [channel for channel in own if channel.type == kind]
            topics[name] = Topic(name, kind, sum(channel.count for channel in self._channels[name]))
            for other in (channel for channel in own if channel.type != kind and channel.count):
                unread[f"{other.type} on {name}"] = f"most messages of this topic have the type {kind}"
        self.topics: Mapping[str, Topic] = topics

    def records(self, topics: Collection[str]) -> Iterator[Record]:
        """Yield (channel, recording time in ns, serialized message) for these topics, in the order of recording.

        Raises LogError for a damaged file.
        """
        channels = {channel for topic in topics for channel in self._channels.get(topic, ())}
        first_seen: dict[tuple[str, int], Recording] = {}

        def of(recording: Recording) -> Iterator[Record]:
            for file in recording.files:
                with reporting_damage(file.name):
                    if not self._merged.duplicated:
                        yield from file.records(channels)
                        continue
                    for record in file.records(channels):
                        topic = record[0].topic
                        is_unique = topic not in self._merged.duplicated
                        if is_unique or first_seen.setdefault((topic, hash(record[2])), recording) is recording:
                            yield record

        return merge(*map(of, self._merged.recordings), key=lambda record: record[1])

    def decode(self, channel: Channel, data: bytes) -> Any:
        """Deserialize a message. Raises LogError if it does not match the definition of its type."""
        types = self._types[channel]
        # rosbag2 can compress each message by itself. No CDR message starts with these bytes.
        if channel.encoding != "ros1" and data[:4] == ZSTD_MAGIC:
            with reporting_damage(self.path):
                data = zstd().decompress(data)
        try:
            return (types.deserialize_ros1 if channel.encoding == "ros1" else types.deserialize_cdr)(data, channel.type)
        except Exception as error:  # The deserializer raises several unrelated exception types.
            remedy = "" if channel.definition else "; give the .msg files that the robot used with --msgs DIR"
            what = f"a message on {channel.topic} is not a valid {channel.type} ({error}){remedy}"
            raise LogError(self.path, None, what) from error

    def sample(self, topics: Iterable[str]) -> Mapping[str, list[Sample]]:
        """Return a bounded, reproducible sample of each topic that spans the whole recording.

        Samples are cached. Ask for all topics at once, because each new request is a pass through the files.
        """
        topics = list(topics)
        new = {topic: self._sample_fraction(self.topics[topic]) for topic in topics if topic not in self._samples}
        self._samples |= {topic: [] for topic in new}
        randoms = {topic: Random(0) for topic in new}
        for channel, time, data in self.records(new):
            samples = self._samples[channel.topic]
            if len(samples) < FIRST_SAMPLES or randoms[channel.topic].random() < new[channel.topic]:
                samples.append(Sample(self.decode(channel, data), time, channel.publisher))
        return {topic: self._samples[topic] for topic in topics}

    @staticmethod
    def _sample_fraction(topic: Topic) -> float:
        return (SPREAD_TF_SAMPLES if topic.type in TF else SPREAD_SAMPLES) / max(topic.count, 1)

    @cached_property
    def _types(self) -> dict[Channel, Typestore]:
        """The message types of each channel. Each file has its own, because robots may run different ROS releases.

        They are loaded on first use, because that takes longer than listing the topics.
        """
        stores: dict[frozenset[tuple[str, str]], Typestore] = {}
        found: dict[Channel, Typestore] = {}
        for file in self._files:
            channels = file.channels.values()
            stored = frozenset((c.type, c.definition) for c in channels if c.encoding in _ROS_ENCODINGS)
            if stored not in stores:
                with reporting_damage(self.path):
                    stores[stored] = types_of(sorted(stored), self._msgs)
            found |= dict.fromkeys(channels, stores[stored])
        return found

    @cached_property
    def definitions(self) -> Definitions:
        """One definition per type. If the files differ, this is the shortest, because ROS releases only add fields."""
        used: dict[str, Any] = {}
        for channel, types in self._types.items():
            if channel.encoding in _ROS_ENCODINGS and (definition := types.fielddefs.get(channel.type)):
                used[channel.type] = min(used.get(channel.type, definition), definition, key=lambda d: len(d[1]))
        return {kind: d for types in dict.fromkeys(self._types.values()) for kind, d in types.fielddefs.items()} | used


@contextmanager
def open_bag(path: Path, msgs: Path | None = None, more: Sequence[Path] = ()) -> Iterator[Bag]:
    """Open a bag file or a folder of bags, together with those in ``more``.

    ``msgs`` is a folder of ``.msg`` files for types that the bag does not define. Raises LogError if there is no
    readable message, and MissingExtraError if ``rosbags`` is not installed.
    """
    if find_spec("rosbags") is None:
        raise MissingExtraError(f"{path}: reading ROS bags requires the rosbags package: {pip_install('rosbags')}")
    with ExitStack() as stack:
        unread: dict[str, str] = {}
        with reporting_damage(path):
            files = open_files([path, *more], stack, unread)
            bag = Bag(path, files, msgs, unread)
        if not any(topic.count for topic in bag.topics.values()):
            damage = "".join(f"; {file.damage}" for file in files[:1] if file.damage)
            raise LogError(path, None, f"the bag contains no readable messages{damage}")
        yield bag
