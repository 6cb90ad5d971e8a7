"""Decides which files of a result folder belong to DGORL, so that a new run replaces only those."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from dgorl.logs.convert.tum import tum_stem
from dgorl.measurements import WORLD

RESULTS = "results"
"""The name under which ``run``, ``demo`` and ``fleet`` record their files in the manifest of a folder."""
REPORT = "report.html"
TRACE_FILES = ("innovations.csv", "weights.csv")

_TABLES = ("formation.csv", "calibration.csv", "events.csv", "links.csv", "team_frame.csv")
FLOOR_FIGURE = "figures/floor.png"
_AGENT_SUFFIXES = ("key", "journal", "journal-mark", "jsonl", "log")


def planned_files(
    egos: Iterable[str], members: Iterable[str], *, with_report: bool = True, has_map: bool = False
) -> list[str]:
    """Return the relative paths that a run with these ego robots and team members (robots and beacons) may write."""
    files, peers = ["summary.json", *_TABLES], [*members, WORLD]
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


def _read_summary(folder: Path) -> dict[str, Any]:
    path = folder / "summary.json"
    try:
        summary = json.loads(path.read_bytes()) if path.is_file() else None
    except OSError, ValueError, RecursionError:
        return {}
    return summary if isinstance(summary, dict) else {}
