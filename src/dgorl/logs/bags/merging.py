"""Combines several bag files into one set of topics.

Files may be consecutive parts of one recording, or simultaneous recordings made on different robots. A topic that
occurs in simultaneous recordings is either the same stream recorded twice or a different stream with the same name,
such as each robot's ``/odom``. The messages show which. Different streams get the robot's name as a namespace.

Each message of a stream that was recorded twice is used once.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import combinations, pairwise
from os.path import commonpath
from pathlib import Path

from dgorl.logs.bags.files import METADATA, SUFFIX, reporting_damage
from dgorl.logs.bags.message_types import BULK_TYPES, ODOMETRY, POSES, TF, is_px4_odometry
from dgorl.logs.bags.naming import robot_name, robots_of_topics
from dgorl.logs.bags.storage.base import Channel, StorageFile
from dgorl.logs.bags.storage.ros1 import Ros1File

SESSION_GAP_S = 60.0
"""Recordings that are further apart than this belong to different experiments, or to clocks that were not set."""
SHARED_FRACTION = 0.75
"""Two recordings of a topic are duplicates if this fraction of the smaller one's messages also occurs in the other."""
_DATE = re.compile(r"[-_]?\d{4}[-_]\d\d[-_]\d\d[-_T]\d\d[-_]\d\d[-_]\d\d")
_PART_NUMBER = re.compile(r"_(\d+)$")
_NUMBER_FIRST = re.compile(rf"\d+_.*{_DATE.pattern}")
"""From Lyrical on, rosbag2 names a part ``NUMBER_NAME_DATE`` instead of ``NAME_NUMBER``."""


@dataclass(eq=False)
class Recording:
    """The consecutive files that one recorder wrote. ``path`` names it, without a suffix or part number."""

    path: Path
    files: list[StorageFile]

    @property
    def start(self) -> int:
        """The time at which the first message was recorded, in nanoseconds."""
        return min(file.start for file in self.files)

    @property
    def end(self) -> int:
        """The time at which the last message was recorded, in nanoseconds."""
        return max(file.end for file in self.files)

    @property
    def channels(self) -> list[Channel]:
        """The channels (topics per file) that contain at least one message."""
        return [channel for file in self.files for channel in file.channels.values() if channel.count]


@dataclass
class Merged:
    """The recordings of a bag, and the topics whose messages occur in several of them.

    ``notes`` tell the user how the files were combined. ``questions`` say why they may not belong together.
    """

    recordings: list[Recording]
    duplicated: set[str] = field(default_factory=set)
    notes: list[str] = field(default_factory=list)
    questions: list[str] = field(default_factory=list)


def merge_files(files: Sequence[StorageFile], unread: dict[str, str]) -> Merged:
    """Group bag files by recorder, and add a robot namespace to topics whose names conflict between recorders.

    Files that are missing from a split recording are added to ``unread`` with the reason.
    """
    merged = Merged(_recordings([file for file in files if file.end >= file.start], unread))
    recordings = merged.recordings
    if len(recordings) < 2:
        return merged
    labels = _labels(recordings)
    end, latest = recordings[0].end, recordings[0]
    for recording in recordings[1:]:
        if (gap := (recording.start - end) * 1e-9) > SESSION_GAP_S:
            merged.questions.append(
                f"{recording.files[0].name} starts {gap:,.0f} s after {latest.files[-1].name} ends. If these are "
                "separate experiments, give one of them. If the robots' clocks differed, "
                "set `time_offset` in a topic map"
            )
        if recording.end > end:
            end, latest = recording.end, recording
    distinct: set[str] = set()
    pairs = [(a, b) for a, b in combinations(recordings, 2) if not _are_consecutive(a, b)]
    for a, b in pairs:
        for topic, is_same in _compare(a, b).items():
            (merged.duplicated if is_same else distinct).add(topic)
    if not pairs:
        return merged
    distinct -= merged.duplicated
    for recording, label in labels.items():
        is_bare = _lacks_namespace(recording, distinct, merged.duplicated)
        channels = [c for c in recording.channels if c.topic in distinct or is_bare]
        channels = [c for c in channels if c.topic not in merged.duplicated]
        for channel in channels:
            channel.topic = f"/{label}/{channel.topic.lstrip('/')}"
        if channels:
            which = "The topics" if is_bare else "Topics with conflicting names"
            merged.notes.append(f"{which} in {recording.files[0].name} are read in the namespace /{label}.")
    if merged.duplicated:
        merged.notes.append("Messages that occur in several bags are used once.")
    else:
        merged.notes.append(
            f"{len(recordings)} bags were combined, assuming that the clocks of their recorders were synchronized. "
            "If they were not, set `time_offset` in a topic map."
        )
    return merged


def _recordings(files: Sequence[StorageFile], unread: dict[str, str]) -> list[Recording]:
    """Group the files of split recordings by their names.

    Files such as ``robot_1.bag`` and ``robot_2.bag`` count as separate recordings if they overlap in time.
    """
    groups: dict[Path, list[StorageFile]] = defaultdict(list)
    for file in sorted(files, key=lambda file: file.start):
        folder = file.name.absolute().parent
        base, _ = _split_name(file)
        is_own_folder = (folder / METADATA).exists() or base == folder.name
        is_own_folder |= _is_number_first(file) and base == _DATE.sub("", folder.name)
        groups[folder if is_own_folder else folder / (base or "bag")].append(file)
    recordings = []
    for path, parts in groups.items():
        alone = [Recording(file.name.absolute().with_name(SUFFIX.sub("", file.name.name)), [file]) for file in parts]
        if any(_overlap(a, b) or _is_other_session(a, b) for a, b in pairwise(alone)):
            recordings += alone
            continue
        recordings.append(Recording(path, parts))
        for before, after in pairwise(parts):
            first, second = _part_number(before), _part_number(after)
            if first is not None and second is not None and second > first + 1:
                unread[f"the part after {before.name}"] = f"it is missing; the next file is {after.name.name}"
    return sorted(recordings, key=lambda recording: recording.start)


def _is_number_first(file: StorageFile) -> bool:
    """Return whether a file is named as by Lyrical. ROS 1 also appends a date, but puts no part number first."""
    return not isinstance(file, Ros1File) and _NUMBER_FIRST.fullmatch(SUFFIX.sub("", file.name.name)) is not None


def _split_name(file: StorageFile) -> tuple[str, int | None]:
    """Return the name of a file's recording, and the number of its part if it has one."""
    stem = SUFFIX.sub("", file.name.name)
    if _is_number_first(file):
        number, _, name = _DATE.sub("", stem).partition("_")
        return name, int(number)
    undated = _DATE.sub("", stem)
    match = _PART_NUMBER.search(undated)
    return (undated[: match.start()], int(match[1])) if match else (stem, None)


def _part_number(file: StorageFile) -> int | None:
    return _split_name(file)[1]


def _is_other_session(a: Recording, b: Recording) -> bool:
    """Return whether the pause between two numbered files is too long for one recording, allowing for missing files."""
    missing = max((_part_number(b.files[0]) or 0) - (_part_number(a.files[0]) or 0) - 1, 0)
    return b.start - a.end > SESSION_GAP_S * 1e9 + missing * (a.end - a.start)


def _overlap(a: Recording, b: Recording) -> bool:
    shared = min(a.end, b.end) - max(a.start, b.start)
    return shared >= min(1e9, (a.end - a.start) / 2, (b.end - b.start) / 2)


def _are_consecutive(a: Recording, b: Recording) -> bool:
    """Return whether one recording continues the other, rather than coming from another robot's recorder.

    They must not overlap in time. After a long pause, their odometry topics must also have the same robot namespaces.
    """
    if _overlap(a, b):
        return False
    is_close = max(a.start, b.start) - min(a.end, b.end) <= SESSION_GAP_S * 1e9
    return is_close or _namespaces(a) == _namespaces(b) != {"robot"}


def _compare(a: Recording, b: Recording) -> dict[str, bool]:
    """Return, for each topic that occurs in both recordings, whether both recorded the same messages."""
    topics = set.intersection(*({c.topic for c in one.channels if c.type not in BULK_TYPES} for one in (a, b)))
    start, end = max(a.start, b.start), min(a.end, b.end)
    first, second = (_hashes(recording, topics) for recording in (a, b))
    same = {}
    for topic in topics:
        overlapping = [{h for h, time in one[topic].items() if start <= time <= end} for one in (first, second)]
        smaller = min((hashes for hashes in overlapping if hashes), key=len, default=set(first[topic]))
        shared = sum(h in first[topic] and h in second[topic] for h in smaller)
        same[topic] = shared >= SHARED_FRACTION * len(smaller)
    return same


def _hashes(recording: Recording, topics: set[str]) -> dict[str, dict[int, int]]:
    """Return the hash and recording time of each message of these topics."""
    hashes: dict[str, dict[int, int]] = {topic: {} for topic in topics}
    channels = {channel for channel in recording.channels if channel.topic in topics}
    for file in recording.files:
        with reporting_damage(file.name):
            for channel, time, data in file.records(channels):
                hashes[channel.topic][hash(data)] = time
    return hashes


def _odometry_topics(recording: Recording) -> set[str]:
    return {c.topic for c in recording.channels if c.type == ODOMETRY or is_px4_odometry(c.type, c.topic)}


def _namespaces(recording: Recording) -> set[str]:
    return set(robots_of_topics(_odometry_topics(recording)).values())


def _lacks_namespace(recording: Recording, distinct: set[str], duplicated: set[str]) -> bool:
    """Return whether a recording comes from a single robot whose topics lack its name, as with a plain ``/odom``.

    ``distinct`` and ``duplicated`` are the topics that another recording also has, with different and with the same
    messages.
    """
    if topics := _odometry_topics(recording):
        return bool(topics & distinct) or (_namespaces(recording) == {"robot"} and not topics & duplicated)
    return any(c.topic in distinct and (c.type in TF or c.type in POSES) for c in recording.channels)


def _labels(recordings: Sequence[Recording]) -> dict[Recording, str]:
    """Name each recording after its robot's namespace, or else after the part of its path that is unique."""
    root = Path(commonpath([recording.path for recording in recordings]))
    parts = [recording.path.relative_to(root).parts or (root.name,) for recording in recordings]
    choices = [[_DATE.sub("", p[0]).strip("_-") for p in parts], [p[0] for p in parts], ["_".join(p) for p in parts]]
    names = next(
        (names for names in choices if all(names) and len(set(map(robot_name, names))) == len(names)),
        [f"robot{number}" for number, _ in enumerate(parts, 1)],
    )
    namespaces = [_namespaces(recording) for recording in recordings]
    return {
        recording: min(own) if len(own) == 1 and own != {"robot"} and namespaces.count(own) == 1 else robot_name(name)
        for recording, own, name in zip(recordings, namespaces, names, strict=True)
    }
