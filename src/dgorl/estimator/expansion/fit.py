"""Whether a hypothesis explains the data. Verification corrects a wrong one, so this only looks for faulty robots."""

from collections.abc import Sequence

import numpy as np

from dgorl import _core
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import Group
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array

Keys = frozenset[SegmentKey]


def find_faults(window: Window, poses: Array, now: float, bodies: Sequence[Group]) -> Keys:
    """Return the robots whose recent residuals at ``poses`` (N, 3) the tracker's fault test would not accept.

    A hypothesis may declare any long range blocked, but an obstacle's NLOS bias begins abruptly and then varies slowly.
    """
    body = np.array([next(k for k, keys in enumerate(bodies) if key in keys) for key in window.layout])
    rows = [np.zeros((0, 8))]
    for k, (s, stamps) in enumerate(zip(window.problem.scalars, window.stamps, strict=True)):
        residual, jacobian = native.measurement_residuals(window.problem, poses, k)
        a, b, antennas = window.links(s)
        share = _core.BLOCKED_SHARE if s.kind == "range" else 0.0
        columns = np.broadcast_arrays(k, a, b, antennas, stamps, -residual, np.hypot(*jacobian[:, 3:5].T), share)
        rows.append(np.column_stack(columns)[(body[a] != body[b]) & (stamps > now - SEARCH.fit_window_s)])
    series = np.concatenate(rows)
    ordered = series[np.argsort(series[:, 4], kind="stable")]
    onsets = _core.find_faults(ordered, len(body), STATISTICS.filter.fault_cost)
    faulty = [bodies[k] for k in body[np.isfinite(onsets)]]
    faulty = list(bodies) if faulty and len(bodies) == 2 else faulty  # Of two that disagree, the smaller is blamed.
    return frozenset(key for keys in faulty if len(keys) == min(map(len, faulty)) for key in keys)
