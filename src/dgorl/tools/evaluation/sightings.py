"""Converts the results of a replay, or a folder from ``dgorl run``, into poses for export."""

from dataclasses import replace
from itertools import compress
from pathlib import Path

import numpy as np

from dgorl.errors import DgorlError
from dgorl.logs.columns import Column, Layout
from dgorl.logs.convert.views import PeerSeries, Series, WorldSeries
from dgorl.logs.table import Table, read_table
from dgorl.logs.time_span import TimeSpan
from dgorl.measurements import WORLD
from dgorl.se2 import Array
from dgorl.tools.evaluation.records import Records

COVARIANCE = ("var_xx", "var_xy", "var_xt", "var_xy", "var_yy", "var_yt", "var_xt", "var_yt", "var_tt")
"""The CSV columns of a 3x3 covariance matrix, in row-major order."""
_NUMBERS = tuple(map(Column, dict.fromkeys(("t", "x", "y", "theta", *COVARIANCE))))


def of_records(records: Records) -> list[Series]:
    """Return the estimates of every ego robot for each of its peers, and its own poses in the world frame."""
    found: list[Series] = [
        PeerSeries(r.ego, r.peer, r.t, r.pose, r.covariance, tuple(map(str, r.status)), r.reason, r.height)
        for r in records.between_robots()
    ]
    for robot, own in records.team_poses.items():
        if in_world := {stamp: each for stamp, each in sorted(own.items()) if each.frame == WORLD}:
            poses = np.array([each.pose for each in in_world.values()])
            covariances = np.array([each.covariance for each in in_world.values()])
            found.append(WorldSeries(robot, np.array(list(in_world)), poses, covariances))
    return found


def of_folder(folder: Path) -> list[Series]:
    """Read ``relative/EGO/PEER.csv`` and ``team_frame.csv``. Raises DgorlError if there are none or one is damaged."""
    files = sorted(folder.glob("relative/*/*.csv"))
    if not files:
        raise DgorlError(f"{folder}: this folder holds no results of `dgorl run` (relative/EGO/PEER.csv is missing)")
    peers = [_read_peer(file) for file in files if file.stem != "world"]
    own = folder / "team_frame.csv"
    egos = sorted({file.parent.name for file in files})
    return [*peers, *(_read_world_poses(own, egos) if own.exists() else ())]


def within(series: Series, span: TimeSpan) -> Series:
    """Return the estimates in a span of time."""
    kept = np.array([stamp in span for stamp in series.t], bool)
    part = replace(series, t=series.t[kept], pose=series.pose[kept], covariance=series.covariance[kept])
    if isinstance(part, WorldSeries):
        return part
    height = None if part.height is None else part.height[kept]
    return replace(
        part, status=tuple(compress(part.status, kept)), reason=tuple(compress(part.reason, kept)), height=height
    )


def _read_peer(path: Path) -> PeerSeries:
    table = _read_poses(path, "status", "reason")
    status, reason = (tuple(table.texts[name].array()) for name in ("status", "reason"))
    height = np.column_stack([table.numbers["z"], table.numbers["z_sigma"]]) if "z_sigma" in table else None
    return PeerSeries(path.parent.name, path.stem, *_poses_in(table), status, reason, height)


def _read_world_poses(path: Path, egos: list[str]) -> list[WorldSeries]:
    table = _read_poses(path, "robot", "frame")
    robots, frames = (table.texts[name].array() for name in ("robot", "frame"))
    t, pose, covariance = _poses_in(table)
    # A name that looks like a formula was written with a leading apostrophe.
    rows = {ego: np.isin(robots, [ego, f"'{ego}"]) & (frames == WORLD) for ego in egos}
    return [WorldSeries(robot, t[own], pose[own], covariance[own]) for robot, own in rows.items() if own.any()]


def _read_poses(path: Path, *texts: str) -> Table:
    """Read a table of poses with covariances, which also has some columns of text."""
    columns = (*_NUMBERS, *(Column(name, type="text") for name in texts))
    return read_table(
        path, [Layout(",".join(column.name for column in columns), columns, (Column("z"), Column("z_sigma")))]
    )


def _poses_in(table: Table) -> tuple[Array, Array, Array]:
    """Return the times (T,), the poses (T, 3) and their covariances (T, 3, 3)."""
    pose, covariance = (
        np.column_stack([table.numbers[name] for name in names]) for names in (("x", "y", "theta"), COVARIANCE)
    )
    return table.numbers["t"], pose, covariance.reshape(-1, 3, 3)
