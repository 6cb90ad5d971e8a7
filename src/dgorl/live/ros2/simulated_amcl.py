"""A stand-in for AMCL on a simulated robot."""

from collections import deque
from typing import Any

import numpy as np

from dgorl import se2
from dgorl.live.ros2 import messages
from dgorl.logs.bags.antennas import frame_of
from dgorl.logs.bags.fix_messages import heading_of
from dgorl.logs.bags.mapping import MAP_FRAME
from dgorl.se2 import Array
from dgorl.simulation.fixes import MAP_SIGMA

T_MAP_WORLD = np.array([12.0, 5.0, 0.8])
"""The map's origin is not where a robot starts, so that the map differs from every ``odom`` frame."""
UPDATE_AFTER = (0.25, 0.25, 0.2)
"""As with AMCL's defaults, there is no new pose until the robot has moved this far (m, m, rad)."""
CONVERGES_WITHIN = (1.0, 1.0, 0.5)
"""The scans correct an initial pose that is this near the truth (m, m, rad). Any other stays wrong."""
CORRELATION = 0.9
"""That of the errors of two consecutive poses."""


class SimulatedAmcl:
    """Localizes a robot in a map, and is silent at rest. ``T_map_odom`` is the transform that it would publish.

    With ``is_lost``, it starts at AMCL's default pose, which is the origin of the map.
    """

    def __init__(self, seed: int, *, is_lost: bool = False) -> None:
        self.T_map_odom = np.zeros(3)
        self._random = np.random.default_rng([seed, *b"amcl"])
        self._sigmas = np.array([MAP_SIGMA[0], *MAP_SIGMA])
        self._error = self._random.normal(0.0, self._sigmas)
        self._last: Array | None = None
        self._T_map_world = T_MAP_WORLD
        self._initial_poses: deque[Array] = deque([np.zeros(3)] if is_lost else [], maxlen=1)

    def take_initial_pose(self, message: Any) -> None:
        """Restart from a PoseWithCovarianceStamped at the next update, unless it is invalid or in another frame."""
        pose = message.pose.pose
        theta = heading_of(pose.orientation, np.eye(4))
        if frame_of(message).lstrip("/") == MAP_FRAME and theta is not None:
            T_map_base = np.array([pose.position.x, pose.position.y, theta])
            if np.isfinite(T_map_base).all():
                self._initial_poses.append(T_map_base)

    def update(self, now: float, T_world_base: Array, T_odom_base: Array) -> messages.Message | None:
        """Return a PoseWithCovarianceStamped, if one is due."""
        if self._initial_poses:
            self._restart(self._initial_poses.pop(), T_world_base)
        if self._last is not None and (np.abs(se2.between(self._last, T_odom_base)) < UPDATE_AFTER).all():
            return None
        self._last = T_odom_base
        self._error = CORRELATION * self._error + np.sqrt(1 - CORRELATION**2) * self._random.normal(0.0, self._sigmas)
        T_map_base = se2.compose(self._T_map_world, T_world_base) + self._error
        self.T_map_odom = se2.compose(T_map_base, se2.inverse(T_odom_base))
        return messages.stamped_pose(messages.header(now, MAP_FRAME), T_map_base, np.diag(self._sigmas**2))

    def _restart(self, T_map_base: Array, T_world_base: Array) -> None:
        error = se2.between(se2.compose(T_MAP_WORLD, T_world_base), T_map_base)
        converges = (np.abs(error) < CONVERGES_WITHIN).all()
        self._T_map_world = T_MAP_WORLD if converges else se2.compose(T_map_base, se2.inverse(T_world_base))
        self._last = None  # AMCL publishes a pose with the next scan, even at rest.
