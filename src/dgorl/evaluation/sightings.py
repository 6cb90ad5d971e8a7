"""Converts the results of a replay, or a folder from ``dgorl run``, into relative poses for export."""

from __future__ import annotations

from itertools import compress
from pathlib import Path

import numpy as np

from dgorl.errors import DgorlError
from dgorl.evaluation.records import Records
from dgorl.logs.columns import Column, Layout
from dgorl.logs.convert.views import PeerSeries
from dgorl.logs.table import read_table
from dgorl.logs.time_span import TimeSpan

COVARIANCE = ("var_xx", "var_xy", "var_xt", "var_xy", "var_yy", "var_yt", "var_xt", "var_yt", "var_tt")
"""The CSV columns of a 3x3 covariance matrix, in row-major order."""
_NUMBERS = tuple(map(Column, dict.fromkeys(("t", "x", "y", "theta", *COVARIANCE))))
_COLUMNS = (*_NUMBERS, Column("status", type="text"), Column("reason", type="text"))
_LAYOUT = Layout(",".join(column.name for column in _COLUMNS), _COLUMNS)


def of_records(records: Records) -> list[PeerSeries]:
    """Return the estimates of every ego robot for each of its peers."""
    return [
        PeerSeries(r.ego, r.peer, r.t, r.pose, r.covariance, tuple(map(str, r.status)), r.reason)
        for r in records.between_robots()
    ]


def of_folder(folder: Path) -> list[PeerSeries]:
    """Read the files ``relative/EGO/PEER.csv``. Raises DgorlError if there are none or if one is damaged."""
    files = sorted(folder.glob("relative/*/*.csv"))
    if not files:
        raise DgorlError(f"{folder}: this folder holds no results of `dgorl run` (relative/EGO/PEER.csv is missing)")
    return [_read(file) for file in files if file.stem != "world"]


def within(series: PeerSeries, span: TimeSpan) -> PeerSeries:
    """Return the estimates in a span of time."""
    kept = np.array([stamp in span for stamp in series.t], bool)
    status = tuple(compress(series.status, kept))
    reason = tuple(compress(series.reason, kept))
    return PeerSeries(
        series.ego, series.peer, series.t[kept], series.pose[kept], series.covariance[kept], status, reason
    )


def _read(path: Path) -> PeerSeries:
    table = read_table(path, [_LAYOUT])
    pose, covariance = (
        np.column_stack([table.numbers[name] for name in names]) for names in (("x", "y", "theta"), COVARIANCE)
    )
    status, reason = (tuple(table.texts[name].array()) for name in ("status", "reason"))
    return PeerSeries(
        path.parent.name, path.stem, table.numbers["t"], pose, covariance.reshape(-1, 3, 3), status, reason
    )
