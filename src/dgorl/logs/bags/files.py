"""Finds and opens the files of a bag.

The files themselves are the authority. ``metadata.yaml`` is often stale, empty or missing, so it is consulted only to
report files that have disappeared.
"""

import re
import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from dgorl.errors import DgorlError, LogError, MissingExtraError
from dgorl.io.input_files import read_text
from dgorl.io.output_files import reporting_write_errors
from dgorl.logs.bags.message_types import EXPORT_TOPIC
from dgorl.logs.bags.storage import mcap, ros1, sqlite
from dgorl.logs.bags.storage.base import ZSTD_MAGIC, StorageFile, zstd

METADATA = "metadata.yaml"
SUFFIX = re.compile(r"(\.orig)?\.(bag|db3|mcap)(\.orig)?(\.active)?(\.zstd?)?$", re.IGNORECASE)
SEARCH_DEPTH = 3
"""Bags are found this many folders below the given one, as in ``run/ugv1/bags/rosbag2_2024/``."""


def is_bag(path: Path) -> bool:
    """Return whether a path is named like a bag file, or is a folder that contains such files."""
    if path.is_dir():
        return (path / METADATA).exists() or next(_bag_files(path, SEARCH_DEPTH, {}), None) is not None
    return SUFFIX.search(path.name) is not None


def open_files(paths: Sequence[Path], stack: ExitStack, unread: dict[str, str]) -> list[StorageFile]:
    """Open the given bag files and those in the given folders. ``stack`` owns any temporary copies.

    Files that are missing, damaged or left out are added to ``unread`` with the reason. Raises LogError if a file that
    was named directly cannot be read, or if no file can be.
    """
    found: dict[Path, Path] = {}
    for path in paths:
        if not path.exists():
            raise LogError(path, None, "no such file or folder")
        files = list(_bag_files(path, SEARCH_DEPTH, unread)) if path.is_dir() else [path]
        if not files:
            raise LogError(path, None, "this folder contains no .bag, .db3 or .mcap file")
        found |= {file.resolve(): file for file in files}
        for folder in dict.fromkeys(file.parent for file in files):
            unread |= _missing_files(folder, is_folder_given=path.is_dir(), given=paths)
    opened, errors = [], []
    for file in _without_backups(list(found.values())):
        try:
            opened.append(_open(file, stack))
        except LogError as error:
            if file in paths:
                raise
            errors.append(error)
            unread[str(file)] = error.what
    if not opened:
        raise errors[0]
    exports = [file for file in opened if any(channel.topic == EXPORT_TOPIC for channel in file.channels.values())]
    if exports and len(opened) > 1:
        if len(exports) == len(opened):
            raise LogError(paths[0], None, "each file written by `dgorl convert` is a complete log; give one of them")
        unread |= {str(file.name): "`dgorl convert` wrote this file; give it alone to read it" for file in exports}
        opened = [file for file in opened if file not in exports]
    unread |= {f"the end of {file.name}": file.damage for file in opened if file.damage}
    return opened


@contextmanager
def reporting_damage(path: Path) -> Iterator[None]:
    """Turn any error that occurs while a damaged bag file is parsed into a LogError."""
    try:
        yield
    except DgorlError, MemoryError:
        raise
    except ImportError as error:
        remedy = "use a build of Python that has it"
        raise MissingExtraError(f"{path}: its compression needs the module {error.name}: {remedy}") from error
    except OSError as error:
        raise LogError(path, None, f"cannot be read as a ROS bag: {error.strerror or error}") from error
    except Exception as error:
        cause = " ".join(str(error).split()) or type(error).__name__
        raise LogError(path, None, f"cannot be read as a ROS bag because it is damaged: {cause}") from error


def _bag_files(folder: Path, depth: int, unread: dict[str, str]) -> Iterator[Path]:
    """Yield the bag files in a folder and its subfolders. A rosbag2 folder has no further bags below it.

    A folder that must not be read may hold a robot's bags, so it is added to ``unread``.
    """
    try:
        # Hidden files include the `._name.bag` companions that macOS writes to memory cards.
        entries = sorted(entry for entry in folder.iterdir() if not entry.name.startswith("."))
        files = [entry for entry in entries if SUFFIX.search(entry.name) and not entry.is_dir()]
        yield from files
        if depth and not (files and (folder / METADATA).exists()):
            for entry in filter(Path.is_dir, entries):
                yield from _bag_files(entry, depth - 1, unread)
    except PermissionError as error:
        unread[str(folder)] = f"this folder cannot be read: {error.strerror}"


def _without_backups(files: list[Path]) -> list[Path]:
    """Keep one version of each file: ``rosbag reindex`` leaves a backup, and ``ros2 bag play`` an unpacked copy."""
    versions: dict[Path, Path] = {}
    for file in sorted(files, key=lambda file: len(file.name)):
        versions.setdefault(file.with_name(SUFFIX.sub(r".\2", file.name)), file)
    return sorted(versions.values())


def _missing_files(folder: Path, *, is_folder_given: bool, given: Sequence[Path]) -> dict[str, str]:
    """Return the parts of a split recording that ``metadata.yaml`` lists but that will not be read."""
    try:
        text = read_text(folder / METADATA)
    except OSError, LogError:
        return {}
    listed = {folder / name for name in re.findall(r"([^\s/\"'\[,]+\.(?:db3|mcap)(?:\.zstd)?)[\"']?\s*$", text, re.M)}
    if not is_folder_given:
        others = [file for file in sorted(listed) if file.exists() and file not in given]
        reason = "this is another part of the same recording; give the folder to read all parts"
        return dict.fromkeys(map(str, others), reason) if listed & set(given) else {}
    if len(_without_backups(list(_bag_files(folder, 0, {})))) >= len(listed):  # Files may have been renamed.
        return {}
    return {str(file): f"{METADATA} lists this file, but it is missing" for file in sorted(listed) if not file.exists()}


def _open(path: Path, stack: ExitStack) -> StorageFile:
    """Open one file. Its first bytes determine the format, whatever its name is."""

    def temporary_folder() -> Path:
        return Path(stack.enter_context(TemporaryDirectory()))

    with reporting_damage(path):
        content = path
        if _first_bytes(path).startswith(ZSTD_MAGIC):
            content = temporary_folder() / path.stem
            with reporting_write_errors(content.parent), zstd().open(path) as packed, content.open("wb") as unpacked:
                shutil.copyfileobj(packed, unpacked)
        magic = _first_bytes(content)
        if magic.startswith(ros1.MAGIC):
            file: StorageFile = ros1.Ros1File(content)
        elif magic.startswith(mcap.MAGIC):
            file = mcap.McapFile(content)
        elif magic.startswith(sqlite.MAGIC):
            file = sqlite.SqliteFile(content, temporary_folder)
        else:
            cause = "it is not in the ROS 1, MCAP or SQLite format" if magic else "the file is empty"
            raise LogError(path, None, f"cannot be read as a ROS bag: {cause}")
    file.name = path
    return file


def _first_bytes(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(16)
