"""UWB radios that measure one instant at a time, for robots whose paths are not known in advance.

Their errors have the model of ``links``, which needs the whole paths.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from math import exp, inf, sqrt

import numpy as np

from dgorl.measurements import Range
from dgorl.se2 import Array
from dgorl.simulation.floors.walls import Walls
from dgorl.simulation.links import (
    MULTIPATH_DRIFT_M,
    MULTIPATH_DRIFT_TIME_S,
    MULTIPATH_SIGMA_M,
    MULTIPATH_TIME_S,
    SHORTEST_RANGE_M,
)

LEAST_TRAVEL_M = 0.001
"""The multipath of a link stays as it is until one of its ends has moved this far."""


@dataclass(frozen=True)
class RadioModel:
    """The errors and the reach of a radio, in meters. The defaults are those of recorded UWB radios."""

    sigma: float = 0.03
    """The white noise, which each range states."""
    bias: float = 0.05
    """The standard deviation of each device's constant bias."""
    reach: float = 60.0
    """The longest range in free space."""


class SimulatedRadios:
    """A radio on each robot, and at the world position (x, y, z) of each anchor. ``walls`` obstruct their links."""

    def __init__(
        self,
        robots: Sequence[str],
        anchors: Mapping[str, Sequence[float]],
        walls: Walls | None,
        model: RadioModel,
        random: np.random.Generator,
    ) -> None:
        self._names = [*robots, *anchors]
        self._anchors = np.array(list(anchors.values()), float).reshape(-1, 3)
        self._walls = walls
        self._model = model
        self._random = random
        pairs = [pair for pair in combinations(range(len(self._names)), 2) if pair[0] < len(robots)]
        self._links = np.array(pairs, int).reshape(-1, 2)
        self._has_anchor = self._links[:, 1] >= len(robots)
        self._biases = random.normal(0.0, model.bias, len(self._names))[self._links].sum(axis=1)
        self._rough, fresh, self._drift = random.normal(size=(3, len(pairs)))
        self._smooth = (self._rough + fresh) / sqrt(2)
        self._moved_to = np.full((len(self._names), 3), inf)
        self._stamp = -inf
        self._rounds = 0

    def measure(self, stamp: float, positions: Array) -> list[Range]:
        """Return a range for each link in reach, given the robots' antennas (N, 3) in the world at ``stamp`` seconds.

        A robot whose position is NaN has no ranges. Two robots take turns in measuring their link.
        """
        radios = np.vstack([positions, self._anchors])
        self._advance_multipath(stamp, radios)
        self._rounds += 1
        noise = self._random.normal(0.0, self._model.sigma, len(self._links))
        errors = self._biases + MULTIPATH_SIGMA_M * self._smooth + MULTIPATH_DRIFT_M * self._drift + noise
        sources, targets = self._links.T
        separations = radios[sources] - radios[targets]
        distances = np.linalg.norm(separations, axis=1)
        heard = np.flatnonzero(distances <= self._model.reach)
        if self._walls is not None and len(heard):
            ends = radios[self._links[heard], :2]
            behind = self._walls.obstruct(ends[:, 0], ends[:, 1])
            errors[heard] += behind.nlos_bias_m
            heard = heard[distances[heard] <= behind.shorten(self._model.reach)]
        values = np.maximum(distances + errors, SHORTEST_RANGE_M)[heard].tolist()
        is_in_order = self._has_anchor[heard] | (self._rounds % 2 == 1)
        links = np.where(is_in_order[:, None], self._links[heard], self._links[heard, ::-1]).tolist()
        return [
            Range(self._names[a], self._names[b], stamp, value, self._model.sigma)
            for (a, b), value in zip(links, values, strict=True)
        ]

    def _advance_multipath(self, stamp: float, radios: Array) -> None:
        """Let the slow errors of the links that have moved change. Each has unit variance."""
        has_moved = np.linalg.norm(radios - self._moved_to, axis=1) > LEAST_TRAVEL_M
        self._moved_to[has_moved] = radios[has_moved]
        moved = has_moved[self._links].any(axis=1)
        elapsed_s = abs(stamp - self._stamp)
        self._stamp = stamp
        first, second = self._random.normal(size=(2, int(moved.sum())))
        kept = exp(-elapsed_s / MULTIPATH_TIME_S)
        self._rough[moved] = kept * self._rough[moved] + sqrt(1 - kept**2) * first
        gain = (1 - kept**2) / sqrt(1 + kept**2)
        self._smooth[moved] = kept * self._smooth[moved] + gain * self._rough[moved]
        kept = exp(-elapsed_s / MULTIPATH_DRIFT_TIME_S)
        self._drift[moved] = kept * self._drift[moved] + sqrt(1 - kept**2) * second
