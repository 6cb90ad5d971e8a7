"""The output formats of ``dgorl convert``, and what each can hold."""

from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from dgorl.errors import DgorlError, LogError
from dgorl.io.output_files import new_path
from dgorl.logs.convert import g2o, pyfg, tum
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.convert.odometry import with_fused_gyro, with_uniform_odometry
from dgorl.logs.convert.parts import MEASURED, ODOMETRY, PARTS, YAW_RATE, parts, without
from dgorl.logs.log import Log
from dgorl.logs.writer import write_folder

REMEDY = "name a new file or folder"


class Target(NamedTuple):
    """An output format of ``dgorl convert``.

    ``suffix`` is empty for a folder, and ``holds`` names the kinds of data that the format stores. ``lacks`` returns
    what else prevents writing a given log, as {name to pass to ``--drop``: reason}. ``prepare`` adapts a log to the
    format where that needs no ``--drop``, and describes the changes in the log's notes.
    """

    suffix: str
    holds: frozenset[str]
    write: Callable[..., None]
    lacks: Callable[[Log], dict[str, str]] = lambda _: {}
    prepare: Callable[[Log], Log] = lambda log: log


FILES = (".bag", ".db3", ".csv", ".txt", ".yaml", ".json", ".journal")
"""Suffixes that show that the user meant a file, although no output format has them."""
EVERYTHING = MEASURED | PARTS.keys()
TARGETS: Mapping[str, Target] = {
    "dgorl": Target("", EVERYTHING - {"settings", "live"}, write_folder, prepare=with_uniform_odometry),
    "pyfg": Target(
        ".pyfg",
        frozenset([ODOMETRY, "range", "truth", "starts", "beacons"]),
        pyfg.write_pyfg,
        pyfg.unsupported_data,
        pyfg.with_naming_note,
    ),
    "g2o": Target(".g2o", frozenset([ODOMETRY, "relative-pose", "starts"]), g2o.write_g2o, g2o.unsupported_data),
    "mcap": Target(".mcap", EVERYTHING - {"terrain"}, write_mcap),
    "tum": Target(".tum", frozenset([ODOMETRY, "truth", "starts"]), tum.write_tum, tum.unsupported_data),
}
"""The output formats, by the name that ``--to`` takes."""
TUMS = Target("", TARGETS["tum"].holds, tum.write_tums, tum.gaps)
"""The output format that is a folder with one TUM file per trajectory."""


def target_of(path: Path, to: str | None = None) -> Target:
    """Return the format named by ``to``, or else by the path's suffix. Raises DgorlError for an unsupported suffix."""
    if to is not None:
        return TUMS if to == "tum" and path.suffix != ".tum" else TARGETS[to]
    for target in TARGETS.values():
        if path.suffix == target.suffix:
            return target
    known = ", ".join(target.suffix for target in TARGETS.values() if target.suffix)
    if path.suffix.lower() in FILES:
        raise DgorlError(f"{path}: cannot write {path.suffix} files; use {known}, or a folder name for a DGORL log")
    return TARGETS["dgorl"]


def prepare_for_format(log: Log, target: Target, drop: Collection[str] = ()) -> Log:
    """Return the log as the output format ``target`` will store it, without the data named in ``drop``.

    The log's notes describe any changes. Raises LogError, which lists all other data that the format cannot hold.
    """
    if ODOMETRY in drop and target not in (TARGETS["tum"], TUMS):
        raise LogError(log.path, None, "only TUM trajectories can be written without odometry")
    unwritten = {"sensors"} - target.holds  # These settings still determine the covariances that are written.
    original = log
    present = parts(log)
    log = without(log, [name for name in drop if name not in unwritten])
    if YAW_RATE not in target.holds:
        log = with_fused_gyro(log)
    remaining = present if log is original else parts(log)
    missing = {name: what for name, what in remaining.items() if name in present and name not in target.holds}
    missing |= target.lacks(log)
    missing = {name: what for name, what in missing.items() if name not in drop}
    if missing:
        form = f"a {target.suffix} file" if target.suffix else "a folder of this format"
        listed = "; ".join(f"{name} ({what})" for name, what in missing.items())
        options = " ".join(f"--drop {name}" for name in missing)
        raise LogError(log.path, None, f"{form} cannot hold: {listed}. To leave that out: {options}")
    return target.prepare(log)


def write(log: Log, path: Path, target: Target, **options: Any) -> None:
    """Write a log to a new path, which appears only when it is complete. Raises DgorlError.

    ``options`` are passed on to the format's writer.
    """
    with new_path(path, remedy=REMEDY) as temporary:
        target.write(log, temporary, **options)
