"""Tests whether the ranges confirm the travel from which a hypothesis derives a robot's heading.

Before its initialization, no tracker judges a robot's wheels. If they report travel while it stands, the optimizer
points that travel where the ranges object least, and the heading then looks certain.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, Optima
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.store.segments import SegmentKey


def find_standing(graph: HypothesisGraph, optima: Optima, keys: Iterable[SegmentKey]) -> set[SegmentKey]:
    """Return those of the single robots among ``keys`` that more likely stood than made their reported travel."""
    return {key for key in keys if (key,) in graph.bodies and _has_stood(graph, optima, key)}


def _has_stood(graph: HypothesisGraph, optima: Optima, key: SegmentKey) -> bool:
    window, poses = graph.window, optima.poses[0].copy()
    offset, _, count = window.layout[key]
    own = poses[offset : offset + count, :2]
    if not window.has_moved(key) or np.ptp(own, axis=0).max() > SEARCH.doubted_travel_m:
        return False
    i, j, delta, information = window.problem.odometry
    delta = delta.copy()
    delta[(offset <= i) & (i < offset + count), :2], own[:] = 0.0, own.mean(axis=0)
    standing = replace(
        graph, window=replace(window, problem=replace(window.problem, odometry=(i, j, delta, information)))
    )
    try:
        return bool(standing.optimize(poses[None], optima.values[0], SEARCH.coarse_tolerance).mass[0] > optima.mass[0])
    except Undetermined:
        return False
