"""A stand-in for AMCL on a simulated robot."""

from __future__ import annotations

import numpy as np

from dgorl import se2
from dgorl.live.ros2 import messages
from dgorl.se2 import Array
from dgorl.simulation.fixes import MAP_SIGMA

MAP_FRAME = "map"
T_MAP_WORLD = np.array([12.0, 5.0, 0.8])
"""The map's origin is not where a robot starts, so that the map differs from every ``odom`` frame."""
UPDATE_AFTER = (0.25, 0.25, 0.2)
"""As with AMCL's defaults, there is no new pose until the robot has moved this far (m, m, rad)."""
CORRELATION = 0.9
"""That of the errors of two consecutive poses."""


class SimulatedAmcl:
    """Localizes a robot in a map, and is silent at rest. ``T_map_odom`` is the transform that it would publish."""

    def __init__(self, seed: int) -> None:
        self.T_map_odom = np.zeros(3)
        self._random = np.random.default_rng([seed, *b"amcl"])
        self._sigmas = np.array([MAP_SIGMA[0], *MAP_SIGMA])
        self._error = self._random.normal(0.0, self._sigmas)
        self._last: Array | None = None

    def update(self, now: float, T_world_base: Array, T_odom_base: Array) -> messages.Message | None:
        """Return a PoseWithCovarianceStamped, if one is due."""
        if self._last is not None and (np.abs(se2.between(self._last, T_odom_base)) < UPDATE_AFTER).all():
            return None
        self._last = T_odom_base
        self._error = CORRELATION * self._error + np.sqrt(1 - CORRELATION**2) * self._random.normal(0.0, self._sigmas)
        T_map_base = se2.compose(T_MAP_WORLD, T_world_base) + self._error
        self.T_map_odom = se2.compose(T_map_base, se2.inverse(T_odom_base))
        covariance = np.zeros(36)
        covariance[[0, 7, 35]] = self._sigmas**2
        pose = {"pose": messages.planar_pose(T_map_base.tolist()), "covariance": covariance.tolist()}
        return {"header": messages.header(now, MAP_FRAME), "pose": pose}
