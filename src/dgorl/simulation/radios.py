"""UWB radios that measure one instant at a time, for robots whose paths are not known in advance.

Their errors have the model of ``links``, which needs the whole paths, and rare outliers.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, product
from math import exp, inf, sqrt

import numpy as np

from dgorl.configuration import Configuration
from dgorl.errors import ConfigurationError
from dgorl.measurements import Range
from dgorl.se2 import Array
from dgorl.sensing.radio import antennas_of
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
LEAST_OUTLIER_M = 0.5
OUTLIER_SPREAD_M = 0.5
"""The size of an outlier exceeds the least by an exponential distribution with this mean."""
SHORT_OUTLIER_SHARE = 0.2
"""Most recorded outliers are too long."""


@dataclass(frozen=True)
class RadioModel:
    """The errors and the reach of a radio, in meters. The defaults are those of recorded UWB radios."""

    sigma: float = 0.03
    """The white noise, which each range states."""
    bias: float = 0.05
    """The standard deviation of each device's constant bias."""
    reach: float = 60.0
    """The longest range in free space."""
    multipath: float = 1.0
    """A factor on the slow errors."""
    outlier_share: float = 0.003
    """In nine public recordings, up to 0.8 % of the ranges are half a meter off their neighbors. This is the median."""

    @staticmethod
    def ideal(sigma: float) -> RadioModel:
        """Return a radio that has only white noise."""
        return RadioModel(sigma, bias=0.0, multipath=0.0, outlier_share=0.0)


def locate_anchors(configuration: Configuration) -> dict[str, tuple[float, float, float]]:
    """Return the world position (x, y, z) of the antenna of each surveyed beacon."""
    surveyed = {name: at for name, at in configuration.beacons.items() if at is not None}
    return {name: (at[0], at[1], antennas_of(configuration, name)[""][2]) for name, at in surveyed.items()}


def expect_anchors(count: int, option: str, remedy: str) -> None:
    """Raise ConfigurationError if radios that measure only anchors have none. ``option`` has chosen these radios."""
    if not count:
        raise ConfigurationError(f"{option} leaves no range at all, because there is no surveyed anchor; {remedy}")


class SimulatedRadios:
    """A radio on each robot and tag, and at the world position (x, y, z) of each anchor. ``walls`` obstruct the links.

    A robot with several antennas is listed once for each, and ``antennas`` then names them. They share its bias.
    Robots measure all other radios. With ``anchors_only``, robots and tags measure the anchors, and nothing else.
    """

    def __init__(
        self,
        robots: Sequence[str],
        anchors: Mapping[str, Sequence[float]],
        walls: Walls | None,
        model: RadioModel,
        random: np.random.Generator,
        *,
        antennas: Sequence[str | None] = (),
        tags: Sequence[str] = (),
        anchors_only: bool = False,
    ) -> None:
        self._names = names = [*robots, *tags, *anchors]
        self._antennas = dict(enumerate(antennas))
        self._anchors = np.array(list(anchors.values()), float).reshape(-1, 3)
        self._walls = walls
        self._model = model
        self._random = random
        (self._outlier_random,) = random.spawn(1)
        pairs = [(a, b) for a, b in combinations(range(len(names)), 2) if a < len(robots) and names[a] != names[b]]
        first_anchor = len(robots) + len(tags)
        if anchors_only:
            pairs += product(range(len(robots), first_anchor), range(first_anchor, len(names)))
        self._links = np.array(pairs, int).reshape(-1, 2)
        # The other links still draw their errors, so a team without tags has the same ranges to anchors either way.
        self._is_measured = self._links[:, 1] >= (first_anchor if anchors_only else 0)
        self._is_one_way = self._links[:, 1] >= len(robots)
        biases = {name: random.normal(0.0, model.bias) for name in dict.fromkeys(names)}
        self._biases = np.array([biases[name] for name in names])[self._links].sum(axis=1)
        self._rough, fresh, self._drift = random.normal(size=(3, len(pairs)))
        self._smooth = (self._rough + fresh) / sqrt(2)
        self._moved_to = np.full((len(self._names), 3), inf)
        self._stamp = -inf
        self._rounds = 0

    def measure(self, stamp: float, positions: Array) -> list[Range]:
        """Return a range for each link in reach, given the antennas (N, 3) in the world at ``stamp`` seconds.

        Those of the tags follow the robots'. One at NaN has no ranges. Two robots take turns in measuring their link.
        """
        radios = np.vstack([positions, self._anchors])
        self._advance_multipath(stamp, radios)
        self._rounds += 1
        noise = self._random.normal(0.0, self._model.sigma, len(self._links))
        multipath = MULTIPATH_SIGMA_M * self._smooth + MULTIPATH_DRIFT_M * self._drift
        errors = self._biases + self._model.multipath * multipath + noise + self._draw_outliers()
        sources, targets = self._links.T
        separations = radios[sources] - radios[targets]
        distances = np.linalg.norm(separations, axis=1)
        heard = np.flatnonzero(self._is_measured & (distances <= self._model.reach))
        if self._walls is not None and len(heard):
            ends = radios[self._links[heard], :2]
            behind = self._walls.obstruct(ends[:, 0], ends[:, 1])
            errors[heard] += behind.nlos_bias_m
            heard = heard[distances[heard] <= behind.shorten(self._model.reach)]
        values = np.maximum(distances + errors, SHORTEST_RANGE_M)[heard].tolist()
        is_in_order = self._is_one_way[heard] | (self._rounds % 2 == 1)
        links = np.where(is_in_order[:, None], self._links[heard], self._links[heard, ::-1]).tolist()
        names = self._names
        antennas = self._antennas
        return [
            Range(names[a], names[b], stamp, value, self._model.sigma, None, antennas.get(a), antennas.get(b))
            for (a, b), value in zip(links, values, strict=True)
        ]

    def _draw_outliers(self) -> Array:
        """Return a further error in meters for each link, which is nearly always zero."""
        count = len(self._links)
        chances, sides = self._outlier_random.uniform(size=(2, count))
        sizes = LEAST_OUTLIER_M + self._outlier_random.exponential(OUTLIER_SPREAD_M, count)
        return np.where(chances < self._model.outlier_share, np.copysign(sizes, sides - SHORT_OUTLIER_SHARE), 0.0)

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
