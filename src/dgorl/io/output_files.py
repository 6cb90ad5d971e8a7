"""Writes output files without ever deleting or overwriting a file that belongs to the user.

Output is first written to a hidden staging folder and is moved into place only when it is complete. An error, a full
disk or Ctrl-C therefore leaves earlier output as it was. There are four context managers:

- :func:`output_folder` writes a set of files, and replaces the set that it wrote last time.
- :func:`output_file` does the same for one file and any companion files beside it.
- :func:`new_path` creates a file or folder, and never replaces anything.
- :func:`atomic_file` replaces one file unconditionally. It is for caches and for explicit ``save(path)`` calls.

The first two list their files with SHA-256 checksums in a manifest, ``.dgorl-files``. A file belongs to the user if it
is not in the manifest, if it has been edited since, or if it is a symbolic link.
"""

import ctypes
import errno
import fcntl
import hashlib
import json
import os
import shutil
import signal
import tempfile
import threading
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from fnmatch import fnmatchcase
from itertools import count
from pathlib import Path, PurePosixPath

from dgorl.errors import OutputError

MANIFEST = ".dgorl-files"
MANIFEST_VERSION = 1
STAGING_PREFIX = ".dgorl-unfinished-"
CHOOSE_ANOTHER = "choose another path with --out"

_Manifest = dict[str, dict[str, list[str]]]
"""Maps the name of an output to its files, and each file's relative path to the checksums that it may have."""

_DISK_FULL = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
_MAX_NAMES_IN_MESSAGE = 5
_SIGACTION_BYTES = 512
"""More than the size of ``struct sigaction`` on any system."""


@contextmanager
def output_folder(
    folder: Path,
    name: str,
    *,
    planned: Collection[str] = (),
    retain: Collection[str] = (),
    remedy: str = CHOOSE_ANOTHER,
) -> Iterator[Path]:
    """Yield an empty staging folder, and move its files into ``folder`` when the block ends without an error.

    Args:
        folder: The destination. It is created if necessary and may contain other files.
        name: The kind of output, such as ``"results"``. The files last written under this name are replaced or removed.
        planned: Relative paths that the block may write. They are checked at once, so that a conflict is reported
            before a long computation. The files that were really written are checked again at the end.
        retain: Glob patterns of earlier files that are kept unless the block writes them again.
        remedy: The advice that ends an error message.

    Raises:
        OutputError: A user's file is in the way, or writing failed. The folder is then unchanged.
    """
    check_output(folder, name, planned=planned, remedy=remedy)
    with _staging(folder) as staging:
        (staging / "new").mkdir()
        yield staging / "new"
        with _locked(folder):
            _publish(staging, folder, name, retain, remedy)


@contextmanager
def output_file(path: Path, *, planned: Collection[str] = (), remedy: str = CHOOSE_ANOTHER) -> Iterator[Path]:
    """Yield a temporary path with the same file name, and move that file to ``path`` when the block ends.

    Files that the block writes beside the temporary path, such as a figure, are moved with it; ``planned`` names them.
    The other arguments and the errors are those of :func:`output_folder`.
    """
    with output_folder(path.parent, path.name, planned=[path.name, *planned], remedy=remedy) as new:
        yield new / path.name


@contextmanager
def new_path(path: Path, *, remedy: str = CHOOSE_ANOTHER) -> Iterator[Path]:
    """Yield a temporary path at which to create a file or a folder, and move it to ``path`` when the block ends.

    Nothing is replaced, although a folder may fill an existing empty folder. File permissions are preserved, and other
    users cannot reach the temporary path. Raises OutputError if ``path`` exists or writing fails.
    """
    check_new(path, remedy=remedy)
    fills_folder = path.is_dir()
    with _staging(path if fills_folder else path.parent) as staging:
        new = staging / (path.name or "new")
        yield new
        if new.is_dir():
            (new / MANIFEST).unlink(missing_ok=True)  # Without a manifest, no later command replaces these files.
        else:
            _flush_to_disk(new)
        with _locked(staging.parent), signals_deferred():
            check_new(path, remedy=remedy)
            if not fills_folder:
                new.rename(path)
            elif new.is_dir():
                _move_all([(entry, path / entry.name) for entry in new.iterdir()])
            else:
                raise OutputError(f"{path}: this is a folder, but the output is a file; {remedy}")


@contextmanager
def atomic_file(path: Path) -> Iterator[Path]:
    """Yield a temporary path with the same file name, and replace ``path`` with that file when the block ends.

    Whatever ``path`` holds is overwritten, so a command must use :func:`output_file` instead. A symbolic link is
    followed. Raises OutputError if writing fails, in which case the old file is unchanged.
    """
    if path.exists() and not path.is_file() and not path.is_dir():
        yield path  # A device or a pipe, such as /dev/stdout, must be written directly.
        return
    target = path.resolve() if path.is_symlink() else path
    with _staging(target.parent) as staging:
        new = staging / path.name
        yield new
        _flush_to_disk(new)
        new.replace(target)


def check_output(
    folder: Path,
    name: str,
    *,
    planned: Collection[str] = (),
    remedy: str = CHOOSE_ANOTHER,
) -> None:
    """Raise OutputError if :func:`output_folder` would refuse to write the planned files. Nothing is written."""
    _check_is_folder(folder, remedy)
    with reporting_write_errors(folder):
        _check_conflicts(folder, planned, own_files(folder, name), remedy)


def check_new(path: Path, *, remedy: str = CHOOSE_ANOTHER) -> None:
    """Raise OutputError if :func:`new_path` would refuse to create ``path``. Nothing is written."""
    _check_is_folder(path.parent, remedy)
    if path.is_dir() and all(entry.name.startswith(STAGING_PREFIX) for entry in path.iterdir()):
        return
    if os.path.lexists(path):
        raise OutputError(f"{path}: this path already exists and is not overwritten; {remedy}")


def own_files(folder: Path, name: str) -> dict[str, str]:
    """Return the relative path and checksum of each file that was written under ``name`` and is unchanged since."""
    recorded = _read_manifest(folder).get(name, {})
    checksums = {file: _checksum(folder / file) for file in recorded if _is_regular_file(folder, file)}
    return {file: checksum for file, checksum in checksums.items() if checksum in recorded[file]}


def unused_path(path: Path) -> Path:
    """Return ``path`` if nothing exists there, or else the first free path among ``path-2``, ``path-3`` and so on."""
    candidates = (path if number == 1 else path.with_name(f"{path.name}-{number}") for number in count(1))
    return next(candidate for candidate in candidates if not os.path.lexists(candidate))


@contextmanager
def reporting_write_errors(folder: Path) -> Iterator[None]:
    """Turn a failure to write in ``folder`` into an OutputError that gives the folder, the cause and a remedy.

    A full disk is also recognized when another exception wraps it. Errors about other paths pass through unchanged.
    """
    folder = folder if folder.name else folder.absolute()  # A message that starts with "." is hard to understand.
    try:
        yield
    except Exception as error:
        cause: BaseException | None = error
        while cause is not None and not (isinstance(cause, OSError) and cause.errno in _DISK_FULL):
            cause = cause.__cause__
        if isinstance(cause, OSError):
            raise OutputError(
                f"{folder}: cannot write the output: {os.strerror(cause.errno or errno.ENOSPC)}. Existing files are "
                "unchanged. Free some space on that disk, or write to another one."
            ) from cause
        if isinstance(error, OSError) and isinstance(error.filename, str | Path):
            failed, destination = Path(error.filename).absolute(), folder.absolute()
            if failed.is_relative_to(destination) or destination.is_relative_to(failed):
                raise OutputError(
                    f"{folder}: cannot write the output: {error.strerror}. Existing files are unchanged. "
                    "Check the path and its permissions, or write to another folder."
                ) from error
        raise


def _publish(staging: Path, folder: Path, name: str, retain: Collection[str], remedy: str) -> None:
    """Move the staged files into ``folder`` in place of those last written under ``name``, or change nothing on
    failure.
    """
    source = staging / "new"
    paths = [path for path in sorted(source.rglob("*")) if path.is_file() and path != source / MANIFEST]
    new = {path.relative_to(source).as_posix(): _checksum(path) for path in paths}
    old = own_files(folder, name)
    _check_conflicts(folder, new, old, remedy)
    kept = {file: old[file] for file in old if file not in new and any(fnmatchcase(file, glob) for glob in retain)}
    removed = [file for file in old if file not in kept]

    # The interim manifest accepts both versions of each file, so the folder stays replaceable after kill -9.
    manifest = _read_manifest(folder)
    interim = {file: [files[file] for files in (old, new) if file in files] for file in old | new}
    _write_manifest(staging / "interim", manifest | {name: interim})
    _write_manifest(staging / "final", manifest | {name: {file: [value] for file, value in (kept | new).items()}})

    moves = [(folder / MANIFEST, staging / "previous")] if (folder / MANIFEST).exists() else []
    moves.append((staging / "interim", folder / MANIFEST))
    moves += [(folder / file, staging / "old" / file) for file in removed]
    # Top-level files such as summary.json go last, because other programs wait for them.
    moves += [(source / file, folder / file) for file in sorted(new, key=lambda file: (-file.count("/"), file))]
    with signals_deferred():
        try:
            _move_all(moves)
            with suppress(OSError):  # If this fails, the interim manifest stays, which is also valid.
                (staging / "final").replace(folder / MANIFEST)
        finally:
            for file in (*removed, *new):
                _remove_empty_folders(folder / parent for parent in PurePosixPath(file).parents[:-1])


def _move_all(moves: Collection[tuple[Path, Path]]) -> None:
    """Rename each source to its target. If one rename fails, undo the earlier ones."""
    done, targets = [], {target for _, target in moves}
    try:
        for source, target in moves:
            target.parent.mkdir(parents=True, exist_ok=True)
            # A file that a later move replaces is linked instead, so that readers never find it missing.
            if source not in targets or not _try_link(source, target):
                source.rename(target)
            done.append((source, target))
    except BaseException:
        for source, target in reversed(done):
            target.rename(source)
        raise


def _try_link(source: Path, target: Path) -> bool:
    """Create a hard link. Return False on file systems that have none, such as FAT."""
    try:
        target.hardlink_to(source)
    except OSError:
        return False
    return True


def _check_conflicts(folder: Path, files: Iterable[str], own: Collection[str], remedy: str) -> None:
    """Raise OutputError, naming the obstacles, unless every file can be written without touching a user's file."""
    obstacles = set()
    for file in files:
        parents = [folder / parent for parent in PurePosixPath(file).parents[:-1]]
        blocked = [path for path in parents if path.is_symlink() or (path.exists() and not path.is_dir())]
        if blocked:
            obstacles.add(blocked[-1])
        elif file not in own and os.path.lexists(folder / file):
            obstacles.add(folder / file)
    if not obstacles:
        return
    names = ", ".join(map(str, sorted(obstacles)[:_MAX_NAMES_IN_MESSAGE]))
    if len(obstacles) > _MAX_NAMES_IN_MESSAGE:
        names += f" and {len(obstacles) - _MAX_NAMES_IN_MESSAGE} more"
    these, them = ("this file", "it") if len(obstacles) == 1 else ("these files", "them")
    raise OutputError(
        f"{names}: the output would overwrite {these}, which this command did not write or which you have changed. "
        f"Nothing was written. Move {them} away, or {remedy}."
    )


def _check_is_folder(folder: Path, remedy: str) -> None:
    for path in (folder, *folder.parents):
        if os.path.lexists(path) and not path.is_dir():
            what = "a file" if path.exists() else "a broken symbolic link"
            raise OutputError(f"{path}: this is {what}, not a folder; {remedy}")


def _is_regular_file(folder: Path, file: str) -> bool:
    """Return whether a relative path leads to a regular file inside the folder without passing a symbolic link."""
    relative = PurePosixPath(file)
    if relative.is_absolute() or ".." in relative.parts or "\0" in file:
        return False
    parts = (relative, *relative.parents[:-1])
    return (folder / file).is_file() and not any((folder / part).is_symlink() for part in parts)


def _checksum(path: Path) -> str:
    digest = hashlib.sha256()
    with path.open("rb") as file:
        while block := file.read(2**18):
            digest.update(block)
    return digest.hexdigest()


def _read_manifest(folder: Path) -> _Manifest:
    path = folder / MANIFEST
    if not os.path.lexists(path):
        return {}
    try:
        if not _is_regular_file(folder, MANIFEST):
            raise ValueError("not a regular file")
        content = json.loads(path.read_bytes())
        if content["version"] != MANIFEST_VERSION:
            raise OutputError(
                f"{path}: this list of output files has format version {content['version']}, but this DGORL reads "
                f"version {MANIFEST_VERSION}. Upgrade DGORL, or write to another folder."
            )
        return {
            name: {file: list(checksums) for file, checksums in files.items()}
            for name, files in content["outputs"].items()
        }
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
        raise OutputError(
            f"{path}: this list of output files is damaged. Move it away, or write to another folder."
        ) from error


def _write_manifest(path: Path, manifest: _Manifest) -> None:
    text = json.dumps({"version": MANIFEST_VERSION, "outputs": manifest}, indent=1, sort_keys=True)
    path.write_text(text + "\n", encoding="utf-8")
    _flush_to_disk(path)


@contextmanager
def _staging(folder: Path) -> Iterator[Path]:
    """Yield a private folder inside ``folder``, which is on the same file system, and remove it afterward.

    Parent folders are created as needed, and are removed again if they stay empty.
    """
    with reporting_write_errors(folder):
        created = [path for path in (folder, *folder.parents) if not os.path.lexists(path)]
        staging = None
        try:
            with signals_deferred():
                folder.mkdir(parents=True, exist_ok=True)
                staging = Path(tempfile.mkdtemp(prefix=STAGING_PREFIX, dir=folder))
            with _locked(staging):
                (staging / ".in-use").touch()
                yield staging
            _remove_abandoned_staging(folder)
        finally:
            with signals_deferred():
                if staging is not None:
                    shutil.rmtree(staging, ignore_errors=True)
                _remove_empty_folders(created)


def _remove_abandoned_staging(folder: Path) -> None:
    """Remove the staging folders of processes that were killed. A running process holds a lock on its own."""
    for marker in list(folder.glob(f"{STAGING_PREFIX}*/.in-use")):
        with suppress(OSError), _locked(marker.parent, wait=False) as is_locked:
            if is_locked:
                shutil.rmtree(marker.parent)


def _remove_empty_folders(folders: Iterable[Path]) -> None:
    for folder in folders:
        with suppress(OSError):
            folder.rmdir()


@contextmanager
def _locked(folder: Path, *, wait: bool = True) -> Iterator[bool]:
    """Hold an advisory lock on a folder. Yield False if it is taken or the file system has no such locks."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        is_locked = False
        with suppress(OSError):
            fcntl.flock(descriptor, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
            is_locked = True
        yield is_locked
    finally:
        os.close(descriptor)


def _flush_to_disk(path: Path) -> None:
    with path.open("rb") as file:
        os.fsync(file.fileno())


@contextmanager
def signals_deferred() -> Iterator[None]:
    """Delay Ctrl-C and termination signals until the block ends, so that they cannot interrupt a series of renames."""
    if threading.current_thread() is not threading.main_thread():  # Python runs handlers only in the main thread.
        yield
        return
    received: list[int] = []
    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGALRM)
    handlers = {number: handler for number in numbers if (handler := signal.getsignal(number)) is not None}
    # A C library such as rclpy installs handlers that `signal` does not know, and so could not restore.
    sigaction = ctypes.CDLL(None).sigaction
    native = {number: ctypes.create_string_buffer(_SIGACTION_BYTES) for number in handlers}
    for number, action in native.items():
        sigaction(number, None, action)
    try:
        for number in handlers:
            signal.signal(number, lambda number, _frame: received.append(number))
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
            sigaction(number, native[number], None)
        for pending in received:
            signal.raise_signal(pending)
