"""Determines from the names of the files in a log folder which tables they hold.

Each vehicle uses its ordinary odometry file if it has one, else its exported table of PX4, and else its ``.ulg`` file.
The other topics of an export are not read.
"""

import os
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from dgorl.errors import LogError
from dgorl.logs import px4, ulog
from dgorl.logs.account import ReadReport
from dgorl.logs.columns import normalized
from dgorl.occupancy.files import list_map_files
from dgorl.sensing.kinds import KINDS

_STEMS: Mapping[str, str] = {
    "groundtruth": "groundtruth ground_truth truth gt mocap",
    "relative_poses": "relative_poses relative_pose",
    "odometry": "odometry wheel_odometry wheel_odom odom",
    "rssi": "rssi",
    "ranges": "ranges uwb_ranges range distances distance ranging uwb",
    "bearings": "bearings bearing",
    "heights": "heights height",
    "altitude": "altitude",
    "imu": "imu gyro",
    "fixes": "fixes",  # Files such as gps.csv often hold the ground truth, so this table has no other name.
}
_STEMS = {**_STEMS, **{kind.plural: kind.plural for kind in KINDS if kind.plural not in _STEMS}}
"""The names that each table may have, with the documented one first."""

_PATTERNS = [
    (role, rank, re.compile(rf"(?:(.+?)[-_. ]+)?{stem.replace('_', '[-_ ]?')}(?:[-_. ]+(.+)|(\d+))?", re.IGNORECASE))
    for role, stems in _STEMS.items()
    for rank, stem in enumerate(stems.split())
]

_TABLE_SUFFIXES = (".csv", ".tsv", ".tum", ".txt", ".dat", ulog.SUFFIX)
_PX4_TABLE, _PX4_LOG = 100, 101
"""The ranks of PX4's files whose names do not say that they are the odometry."""
_SINGLE_FILES = {"team.yaml": "team", "team.yml": "team", "team.yaml.txt": "team", "terrain.npz": "terrain"}
_OTHER_DATA = {
    **dict.fromkeys((".xlsx", ".xls", ".ods"), "a spreadsheet; export it as CSV"),
    **dict.fromkeys((".gz", ".zip", ".xz", ".zst", ".bz2"), "compressed; unpack it"),
    **dict.fromkeys((".bag", ".mcap", ".db3", ".pyfg", ".g2o"), "a log of its own; give its path to read it"),
    **dict.fromkeys((".json", ".jsonl", ".parquet", ".npy", ".npz", ".mat", ".h5"), "not a table; convert it to CSV"),
}
_DOCUMENTS = frozenset({"readme", "source", "license", "licence", "citation"})
_UNKNOWN_NAME = "its name is not that of a table, such as odometry.csv, ranges.csv or rssi.csv"


class TableFile(NamedTuple):
    """A file in a log folder that holds a table.

    ``qualifier`` is the file's name without the table's name, or the name of its subfolder, and usually names a robot.
    ``rank`` is 0 for the documented name of the table and higher for other names.
    """

    path: Path
    qualifier: str = ""
    rank: int = 0

    @property
    def is_fallback(self) -> bool:
        """Whether this is a file of PX4, which serves only a robot that has no other odometry."""
        return self.rank >= _PX4_TABLE


def name_parts(qualifier: str) -> list[str]:
    """Return the parts of a file's qualifier that may be a robot's name: all of it, its beginnings and its ends."""
    cuts = [found.start() for found in re.finditer(r"[-_. ]", qualifier)]
    parts = (qualifier, *(qualifier[:cut] for cut in reversed(cuts)), *(qualifier[cut + 1 :] for cut in cuts))
    return list(filter(None, parts))


def has_odometry_tables(folder: Path) -> bool:
    """Return whether a folder has odometry tables. TUM files count only if other tables or a team.yaml are present."""
    roles = _candidates(folder, ReadReport())
    named = [(role, file) for role, files in roles.items() for file in files if not file.is_fallback]
    is_all_tum = all(file.path.suffix.lower() == ".tum" for _, file in named)
    return any(role == "odometry" for role, _ in named) and not is_all_tum


def find_files(folder: Path, report: ReadReport, used: Collection[Path] = ()) -> dict[str, list[TableFile]]:
    """Return the files to read, by content: ``team``, ``terrain`` or the name of a table such as ``ranges``.

    All fallbacks come last, because only the content of the other files shows which robots need them.
    Data files that are not chosen are listed in the report, unless they are ``used`` otherwise. Raises LogError if the
    folder cannot be listed.
    """
    chosen = {}
    for role, files in _candidates(folder, report, used).items():
        best = min(files, key=_preference)
        chosen[role] = [file for file in files if _preference(file) == _preference(best)] if best.qualifier else [best]
        fallbacks = (file for file in files if file.is_fallback and file not in chosen[role])
        chosen[role] += sorted(fallbacks, key=_preference)
        for file in files:
            if file not in chosen[role]:
                report.unread[str(file.path.relative_to(folder))] = f"{best.path.name} is read instead"
    return chosen


def _preference(file: TableFile) -> tuple[bool, int, int, bool]:
    suffix = file.path.suffix.lower()
    suffix_rank = _TABLE_SUFFIXES.index(suffix) if suffix in _TABLE_SUFFIXES else 0
    if file.is_fallback:
        return True, file.rank, 0, False
    if file.qualifier:  # Robots may differ in how they name and save their files.
        return True, 0, 0, False
    return False, file.rank, suffix_rank, not file.path.name.islower()


def _candidates(folder: Path, report: ReadReport, used: Collection[Path] = ()) -> dict[str, list[TableFile]]:
    roles: dict[str, list[TableFile]] = defaultdict(list)
    others = []
    files = list(_files(folder, report))
    other_topics = _find_other_topics([path for path, _ in files])
    used_paths = set(map(os.path.realpath, used))
    for path, subfolder in files:
        name, suffix = str(path.relative_to(folder)), path.suffix.lower()
        if not subfolder and path.name.lower() in _SINGLE_FILES:
            roles[_SINGLE_FILES[path.name.lower()]].append(TableFile(path, rank=len(path.name)))
        elif os.path.realpath(path) in used_paths:
            continue
        elif path in other_topics:
            others.append(name)
        elif suffix in _TABLE_SUFFIXES and (found := _table_role(path, subfolder)):
            roles[found[0]].append(found[1])
        elif suffix in (".csv", ".tsv", ".dat"):
            report.unread[name] = _UNKNOWN_NAME
        elif suffix in _OTHER_DATA:
            report.unread[name] = _OTHER_DATA[suffix]
        elif normalized(path.stem) not in _DOCUMENTS:
            others.append(name)
    maps = {file for name in others for file in list_map_files(folder / name)}  # A setting may name them.
    others = [name for name in others if folder / name not in maps]
    if others:
        more = f" and {len(others) - 5} more" if len(others) > 5 else ""
        report.note(f"These files are not part of a log and are not read: {', '.join(others[:5])}{more}.")
    return dict(roles)


def _find_other_topics(paths: Sequence[Path]) -> set[Path]:
    """Return the tables that ``ulog2csv`` wrote beside PX4's own estimate, such as the input of visual odometry."""
    exports = {path: found for path in paths if (found := px4.EXPORT_NAME.fullmatch(path.stem))}
    logs = {(path.parent, found[1] or found[2]) for path, found in exports.items()}
    topics = {path: found for path in paths if (found := px4.OTHER_TOPIC.fullmatch(path.stem))}
    return {path for path, found in topics.items() if path not in exports and (path.parent, found[1]) in logs}


def _files(folder: Path, report: ReadReport) -> Iterator[tuple[Path, str]]:
    """Yield the visible files of a folder and of its robots' subfolders, each with the name of its subfolder."""
    try:
        entries = _visible(folder)
    except OSError as error:
        raise LogError(folder, None, f"cannot be read: {error.strerror}") from error
    for entry in entries:
        if not entry.is_dir():
            yield entry, ""
            continue
        try:
            files = [path for path in _visible(entry) if path.is_file()]
        except OSError as error:  # It may hold a robot's tables.
            report.unread[entry.name] = f"this folder cannot be read: {error.strerror}"
            continue
        is_log_itself = any(path.name.lower() in _SINGLE_FILES for path in files)
        tables = (path for path in files if path.suffix.lower() in _TABLE_SUFFIXES)
        if not is_log_itself and any(_table_role(path, entry.name) for path in tables):
            yield from ((path, entry.name) for path in files)


def _visible(folder: Path) -> list[Path]:
    return sorted(path for path in folder.iterdir() if not path.name.startswith((".", "~$", "__MACOSX")))


def _table_role(path: Path, subfolder: str) -> tuple[str, TableFile] | None:
    stem = re.sub(r"\.csv$", "", path.stem.strip(), flags=re.IGNORECASE)  # Windows hides a doubled extension.
    is_ulog, export = path.suffix.lower() == ulog.SUFFIX, px4.EXPORT_NAME.fullmatch(stem)
    stem = "_".join(filter(None, export.groups())) if export else stem
    matches = [(role, rank, found) for role, rank, pattern in _PATTERNS if (found := pattern.fullmatch(stem))]
    matches = [match for match in matches if match[0] == "odometry" or not is_ulog]
    if not matches and (is_ulog or export):
        return "odometry", TableFile(path, subfolder or stem, _PX4_LOG if is_ulog else _PX4_TABLE)
    if matches:
        role, rank, found = next((match for match in matches if not any(match[2].groups())), matches[0])
        return role, TableFile(path, subfolder or "_".join(filter(None, found.groups())), rank)
    if path.suffix.lower() == ".tum":
        return "odometry", TableFile(path, subfolder or stem)
    return None
