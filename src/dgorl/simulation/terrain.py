"""A smooth random landscape and altimeter measurements of it.

The elevation is a Gaussian random field with covariance relief² · exp(-d²/2ℓ²), where ℓ is the correlation length. It
is approximated by a sum of plane waves with random wave vectors.
"""

from collections.abc import Iterator

import numpy as np

from dgorl.logs.elevation import Altitude, Terrain
from dgorl.se2 import Array
from dgorl.simulation.scenario import CELLS_PER_TERRAIN_LENGTH, Scenario

WAVES = 300
"""Number of plane waves that are summed to make a random terrain."""
CHUNK = 4096
"""Number of points that are evaluated at once, which bounds the memory use."""


class Landscape:
    """The true elevation of a scenario's terrain at every position."""

    def __init__(self, scenario: Scenario) -> None:
        random = scenario.generator("terrain")
        self._scenario = scenario
        self._waves = random.normal(0.0, 1.0 / scenario.terrain_length, (2, WAVES))
        self._phases = random.uniform(0.0, 2.0 * np.pi, WAVES)

    def heights(self, points: Array) -> Array:
        """Return the elevation (K,) at world positions (K, 2), in meters."""
        scale = self._scenario.relief * np.sqrt(2.0 / WAVES)
        parts = [points[k : k + CHUNK] for k in range(0, len(points), CHUNK)]
        return np.asarray(
            scale * np.concatenate([np.cos(part @ self._waves + self._phases).sum(axis=1) for part in parts])
        )

    def map(self) -> Terrain:
        """Return an elevation map of the simulated area, extended on all sides by the terrain's correlation length."""
        length = self._scenario.terrain_length
        size = self._scenario.area + 2.0 * length
        line = np.linspace(
            -length, self._scenario.area + length, int(np.ceil(size / length * CELLS_PER_TERRAIN_LENGTH)) + 1
        )
        x, y = np.meshgrid(line, line)
        return Terrain(line, line, self.heights(np.column_stack([x.ravel(), y.ravel()])).reshape(x.shape))

    def altitudes(self, poses: Array, stamps: Array) -> Iterator[Altitude]:
        """Yield one altimeter measurement per robot and step, given poses (T, N, 3) at ``stamps`` (T,)."""
        sigma = self._scenario.altimeter_sigma
        truth = self.heights(poses[:, :, :2].reshape(-1, 2)).reshape(poses.shape[:2])
        draws = [self._scenario.generator(f"altitude {name}").normal(size=len(stamps)) for name in self._scenario.names]
        measured = truth + sigma * np.stack(draws, axis=1)
        for stamp, row in zip(stamps, measured, strict=True):
            for name, height in zip(self._scenario.names, row, strict=True):
                yield Altitude(name, float(stamp), float(height), sigma)
