"""Chooses the folder for a command's results, and keeps results out of log folders."""

from itertools import count
from pathlib import Path

from dgorl.errors import OutputError
from dgorl.tools.evaluation.result_folder import log_of

DEFAULT_PARENT = Path("out")


def default_folder(log: Path) -> Path:
    """Return ``out/NAME`` for a log called NAME, or ``out/NAME-2`` and so on if that is used by another log."""
    source = log.resolve()
    name = source.stem if log.is_file() else source.name
    folders = (DEFAULT_PARENT / (name if number == 1 else f"{name}-{number}") for number in count(1))
    return next(
        folder
        for folder in folders
        if not is_log_folder(folder) and folder.resolve() != source and (log_of(folder) or log).resolve() == source
    )


def check_outside_logs(out: Path, *logs: Path | None) -> Path:
    """Return ``out``. Raises OutputError if it is a log folder, or lies inside one of the given logs."""
    remedy = "results would mix with its files, so choose another folder with --out"
    if is_log_folder(out):
        raise OutputError(f"{out}: this folder holds a log; {remedy}")
    resolved = out.resolve()
    ancestors = [path for path in (resolved, *resolved.parents) if path.exists()]
    for log in logs:
        if log is not None and log.is_dir() and any(path.samefile(log) for path in ancestors):
            raise OutputError(f"{out}: this folder is part of the log {log}; {remedy}")
    return out


def is_log_folder(path: Path) -> bool:
    """Return whether the path is a DGORL log folder or an MRCLAM data set."""
    return any((path / name).is_file() for name in ("Barcodes.dat", "odometry.csv"))
