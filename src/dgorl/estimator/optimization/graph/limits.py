"""Constraints on the poses of a sliding window, from the configured limits on team diameter, speed and workspace."""

from collections.abc import Iterable
from itertools import combinations

import numpy as np

from dgorl.configuration import Limits
from dgorl.estimator.optimization.constraints import Constraints, box, concatenate_constraints, disc, distances
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.times import KEYFRAMES_PER_SECOND


def constraints(limits: Limits, window: Window) -> Constraints:
    """Return the constraints on every keyframe of a window. Workspace limits apply only if it contains the world."""
    parts = []
    if limits.diameter is not None:
        parts += [distances(*pair, limits.diameter) for pair in _pair_simultaneous_poses(window)]
    if limits.speed is not None:
        for offset, _, count in window.layout.values():
            i = np.arange(offset, offset + count - 1)
            parts.append(distances(i, i + 1, limits.speed / KEYFRAMES_PER_SECOND))
    if window.world is not None:
        free = np.flatnonzero(~window.problem.fixed)
        if limits.disc is not None:
            x, y, radius = limits.disc
            parts.append(disc(window.world, free, (x, y), radius))
        if limits.box is not None:
            parts.append(box(window.world, free, limits.box[:2], limits.box[2:]))
    return concatenate_constraints(parts)


def _pair_simultaneous_poses(window: Window) -> Iterable[tuple[Indices, Indices]]:
    """Yield, for each pair of segments of different robots, the indices of their poses at common keyframes."""
    for (a, (at_a, first_a, count_a)), (b, (at_b, first_b, count_b)) in combinations(window.layout.items(), 2):
        first, last = max(first_a, first_b), min(first_a + count_a, first_b + count_b)
        if a.robot != b.robot and first < last:
            keyframes = np.arange(first, last)
            yield at_a + keyframes - first_a, at_b + keyframes - first_b
