"""Saves a simulated log without ever losing a recording.

A log that this release simulated is replaced if it is unchanged. A log that only looks simulated, such as one from an
earlier release, is moved to another folder first. Any other log is left alone, and saving fails.
"""

import os
import re
from collections.abc import Collection
from pathlib import Path

from dgorl.errors import OutputError
from dgorl.io.output_files import CHOOSE_ANOTHER, check_output, output_folder, own_files, unused_path
from dgorl.logs.log import Log
from dgorl.logs.writer import FILES, write_folder
from dgorl.occupancy.files import MAP_FILES, list_map_files, write_map
from dgorl.occupancy.grid import OccupancyMap

SIMULATED = "Simulated by dgorl, which may replace this log with another."
"""The comment in the first line of a simulated log's team.yaml."""

_OUTPUT_NAME = "simulated log"
_LOG_FILES = ("team.yaml", *FILES, *MAP_FILES)
_SIMULATED_TEAM = re.compile(r"robots: \[r1,\s+r2(,\s+r\d+)*\]\nstart:\n.*^start_stamp: 0\.0$", re.DOTALL | re.M)
"""Matches the team.yaml of simulated logs from releases that did not mark them with a comment."""


def check_replaceable(folder: Path, floor: Path | None = None) -> None:
    """Raise OutputError if a log must not be saved in ``folder``, or would displace the map ``floor``."""
    displaced = {os.path.realpath(folder / name) for name in MAP_FILES}
    for file in () if floor is None else list_map_files(floor):
        if os.path.realpath(file) in displaced:
            raise OutputError(f"{file}: the simulated log would replace this file of the floor; {CHOOSE_ANOTHER}")
    _files_to_move_aside(folder, ())


def save_simulated(log: Log, folder: Path, site_map: OccupancyMap | None = None) -> Path | None:
    """Write a simulated log. Return the folder to which an earlier log was moved, or None if nothing was moved.

    The ``site_map`` is written even if the log does not declare it.
    Raises OutputError if ``folder`` holds a recording or unrelated files, or if writing fails.
    """
    writes_map = bool(site_map or log.configuration.get("site_map"))
    kept = MAP_FILES if not writes_map and _holds_users_map(folder) else ()
    old_files = _files_to_move_aside(folder, kept)
    backup = None
    with output_folder(folder, _OUTPUT_NAME, retain=kept) as staging:
        write_folder(log, staging, SIMULATED)
        if site_map is not None:
            write_map(site_map, staging)
        if old_files:
            target = folder.resolve()
            backup = unused_path(target.with_name(f"{target.name}-old"))
            backup.mkdir()
            for name in old_files:
                (folder / name).rename(backup / name)
    return backup


def _holds_users_map(folder: Path) -> bool:
    """Return whether a file with the name of a simulated map was written or edited by the user."""
    own = own_files(folder, _OUTPUT_NAME)
    return any(os.path.lexists(folder / name) and name not in own for name in MAP_FILES)


def _files_to_move_aside(folder: Path, kept: Collection[str]) -> list[str]:
    """Return the files of an earlier log that must be saved. Raises OutputError if the folder must not be used."""
    check_output(folder, _OUTPUT_NAME)
    present = [name for name in _LOG_FILES if name not in kept and os.path.lexists(folder / name)]
    if not present and folder.is_dir() and any(not entry.name.startswith(".") for entry in folder.iterdir()):
        raise OutputError(f"{folder}: this folder holds other files and no simulated log; {CHOOSE_ANOTHER}")
    if own_files(folder, _OUTPUT_NAME).keys() >= set(present):
        return []
    if not looks_simulated(folder):
        raise OutputError(f"{folder}: this folder holds a log that was not simulated; {CHOOSE_ANOTHER}")
    return present


def looks_simulated(folder: Path) -> bool:
    """Return whether a path is a log folder that the simulator of any release wrote."""
    team = folder / "team.yaml"
    text = team.read_text(encoding="utf-8", errors="replace") if team.is_file() else ""
    return SIMULATED in text or (_SIMULATED_TEAM.match(text) is not None and (folder / "groundtruth.csv").is_file())
