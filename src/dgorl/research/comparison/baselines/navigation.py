"""Terrain-relative navigation with split covariance intersection, after Wiktor and Rock (ICRA 2020).

Each robot compares its altimeter with a known elevation map in a point-mass filter, and approximates the result by a
Gaussian. It fuses measurements of its peers by split covariance intersection.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.logs.elevation import Altitude, Terrain
from dgorl.research.comparison.baselines.beliefs import Belief, advance
from dgorl.research.comparison.baselines.intersection import SplitIntersectionTeam
from dgorl.se2 import Array

EXTENT = 4.0
"""The grid of the point-mass filter extends this many standard deviations from the mean position."""

LINES = 33
"""The number of points along each axis of the point-mass filter's grid."""


class TerrainTeam(SplitIntersectionTeam):
    """Split covariance intersection with altimeter updates.

    ``altitudes`` covers the whole log. Each altitude is used once the robot's odometry reaches its timestamp.
    """

    def __init__(self, configuration: Configuration, terrain: Terrain, altitudes: Sequence[Altitude]) -> None:
        super().__init__(configuration)
        self._terrain = terrain
        self._waiting: dict[str, list[Altitude]] = {}
        for altitude in sorted(altitudes, key=lambda m: m.stamp, reverse=True):
            self._waiting.setdefault(altitude.robot, []).append(altitude)

    def _sense(self, until: float, now: float) -> None:
        for robot, waiting in self._waiting.items():
            belief = self._beliefs.get(robot)
            if belief is None:
                continue
            known = min(belief.segment.core.covered_until(now), until)
            while waiting and waiting[-1].stamp <= known:
                altitude = waiting.pop()
                keyframe, offset = belief.segment.core.locate(altitude.stamp)
                if keyframe >= belief.keyframe:
                    belief = altimeter_update(advance(belief, keyframe), offset, altitude, self._terrain)
            self._beliefs[robot] = belief


def altimeter_update(belief: Belief, offset: Array, altitude: Altitude, terrain: Terrain) -> Belief:
    """Return the belief after an altimeter measurement that was taken at the pose ``offset`` (3,) in its frame.

    The heading is updated through its correlation with the position. Outside of the map, the elevation is assumed to
    have the mean and variance of the map. The altimeter noise is independent, so with P⁺ = FP the dependent part
    becomes FDFᵀ, as in the linear case.
    """
    p = belief.covariance
    c, s = np.cos(belief.pose[2]), np.sin(belief.pose[2])
    rotation = np.array([[c, -s], [s, c]])
    by_pose = rotation @ np.array([[1.0, 0.0, -offset[1]], [0.0, 1.0, offset[0]]])
    spread = by_pose @ p @ by_pose.T
    line = np.linspace(-EXTENT, EXTENT, LINES)
    white = np.stack(np.meshgrid(line, line), axis=-1).reshape(-1, 2)
    steps = white @ np.linalg.cholesky(spread).T
    mass = -0.5 * np.sum(white**2, axis=1) + _log_likelihood(
        terrain, se2.compose(belief.pose, offset)[:2] + steps, altitude
    )
    mass = np.exp(mass - mass.max())
    mass /= mass.sum()
    mean = mass @ steps
    centered = steps - mean
    posterior = (centered * mass[:, None]).T @ centered
    gain = np.linalg.solve(spread, by_pose @ p).T
    after = p - gain @ (spread - posterior) @ gain.T
    after = (after + after.T) / 2
    shrink = np.linalg.solve(p, after).T
    dependent = shrink @ belief.dependent @ shrink.T
    independent = after - dependent
    # Several positions fit the measurement, so the covariance grew.
    if np.linalg.eigvalsh(independent)[0] < 0:
        dependent, independent = after, np.zeros((3, 3))
    pose = se2.compose(belief.pose, se2.exp(gain @ mean))
    return replace(belief, pose=pose, dependent=dependent, independent=independent)


def _log_likelihood(terrain: Terrain, points: Array, altitude: Altitude) -> Array:
    heights = terrain.at(points)
    mean, spread = terrain.middle
    is_outside = np.isnan(heights)
    sigma = np.where(is_outside, np.hypot(altitude.sigma, spread), altitude.sigma)
    return np.asarray(-0.5 * ((altitude.height - np.where(is_outside, mean, heights)) / sigma) ** 2 - np.log(sigma))
