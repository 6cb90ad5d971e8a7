"""Decides which files of a result folder belong to DGORL, so that a new run replaces only those."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from dgorl.evaluation import output
from dgorl.logs.convert.tum import tum_stem
from dgorl.measurements import WORLD

RESULTS = "results"
"""The name under which ``run``, ``demo`` and ``fleet`` record their files in the manifest of a folder."""
REPORT = "report.html"
TRACE_FILES = ("innovations.csv", "weights.csv")

_TABLE_HEADERS = {
    "formation.csv": output.FORMATION_HEADER,
    "calibration.csv": output.CALIBRATION_HEADER,
    "events.csv": output.EVENTS_HEADER,
    "links.csv": output.LINKS_HEADER,
    "team_frame.csv": output.TEAM_FRAME_HEADER,
}
FLOOR_FIGURE = "figures/floor.png"
_AGENT_SUFFIXES = ("key", "journal", "journal-mark", "jsonl", "log")
_RELEASE_WITHOUT_MANIFEST = "0.1.0"
"""The results of a later release lack their manifest only if they were copied, so they may have been edited."""
_SIGNATURE_BYTES = 1024
_MAX_WRITING_TIME_S = 600.0
"""A file that is this much newer than summary.json was not written by the same run, so the user has edited it."""


def planned_files(
    egos: Iterable[str], members: Iterable[str], *, with_report: bool = True, has_map: bool = False
) -> list[str]:
    """Return the relative paths that a run with these ego robots and team members (robots and beacons) may write."""
    files, peers = ["summary.json", *_TABLE_HEADERS], [*members, WORLD]
    if with_report:
        files += [REPORT, "figures/trajectories.png", "figures/calibration.png"]
    if with_report and has_map:
        files.append(FLOOR_FIGURE)
    for ego in egos:
        files += [f"figures/error_{ego}.png"] if with_report else []
        if ego != WORLD:
            files += [f"relative/{WORLD}/{name}" for name in (f"{ego}.csv", *_tum_files(ego))]
        for peer in peers:
            if peer != ego:
                files += [f"relative/{ego}/{name}" for name in (f"{peer}.csv", *_tum_files(peer))]
                files.append(f"hypotheses/{ego}/{peer}.csv")
    return files


def smoothed_files(robots: Iterable[str]) -> list[str]:
    """Return the relative paths that ``--smooth`` may write in addition to :func:`planned_files`."""
    return ["beacons.csv", *(f"trajectories/{name}" for robot in robots for name in _tum_files(robot))]


def _tum_files(robot: str) -> tuple[str, str]:
    return f"{tum_stem(robot)}.tum", f"{tum_stem(robot)}.truth.tum"


def fleet_files(robots: Iterable[str]) -> list[str]:
    """Return the relative paths that ``dgorl fleet`` may write in addition to :func:`planned_files`."""
    agents = [f"live/{robot}.{suffix}" for robot in robots for suffix in _AGENT_SUFFIXES]
    return ["final.json", "live/team.yaml", "live/faults.json", *agents]


def log_of(folder: Path) -> Path | None:
    """Return the path of the log whose results the folder holds, or None if the folder has no summary.json.

    If summary.json was written by another program, return the folder itself, which is not the path of any log.
    """
    if not (folder / "summary.json").exists():
        return None
    log = _read_summary(folder).get("log")
    return Path(log) if isinstance(log, str) else folder


def unrecorded_results(folder: Path) -> Iterator[Path]:
    """Yield the result files of an older DGORL release, which did not keep a list of the files that it wrote.

    A file is recognized only if summary.json accounts for its name, it starts like a file of that kind, and it was
    written at about the same time as summary.json.
    """
    summary = _read_summary(folder)
    try:
        if summary["versions"]["dgorl"] != _RELEASE_WITHOUT_MANIFEST:
            return
        peers = {peer for scores in summary["egos"].values() for peer in scores["peers"]}
        names = planned_files(summary["egos"], {*summary["robots"], *peers})
        if _starts_with_text(folder / "live/team.yaml", "team: fleet\n"):
            names += fleet_files(summary["robots"])
            names += [f"live/{robot}.journal-{suffix}" for robot in summary["robots"] for suffix in ("wal", "shm")]
    except (KeyError, TypeError, AttributeError):
        return
    finished = (folder / "summary.json").stat().st_mtime + _MAX_WRITING_TIME_S
    for name in names:
        path = folder / name
        if _starts_with_text(path, _signature(name)) and path.stat().st_mtime <= finished:
            yield path


def _signature(name: str) -> str:
    """Return text that occurs near the start of the result file with this name. It is empty if there is none."""
    if name.endswith(".png"):
        return "Matplotlib"
    if name.endswith(".csv") and "/" in name:
        return output.HEADER if name.startswith("relative/") else output.HYPOTHESES_HEADER
    return {REPORT: "<title>DGORL report</title>", "final.json": '{"stamp": ', **_TABLE_HEADERS}.get(name, "")


def _starts_with_text(path: Path, text: str) -> bool:
    """Return whether the path is a readable file that has the text within its first kilobyte."""
    try:
        if not path.is_file():
            return False
        with path.open("rb") as file:
            return text.encode() in file.read(_SIGNATURE_BYTES)
    except OSError:
        return False


def _read_summary(folder: Path) -> dict[str, Any]:
    path = folder / "summary.json"
    try:
        summary = json.loads(path.read_bytes()) if path.is_file() else None
    except (OSError, ValueError, RecursionError):
        return {}
    return summary if isinstance(summary, dict) else {}
