"""Gives the baselines the same gyro-aided odometry that DGORL uses."""

from typing import Any

from dgorl.estimate import Estimate
from dgorl.measurements import Measurement
from dgorl.replay import TeamEstimator
from dgorl.tools.calibration.gyro_fusion import TeamGyroFusion


class GyroAided:
    """Wraps an estimator that cannot use yaw rates, and passes it gyro-aided odometry instead."""

    def __init__(self, estimator: TeamEstimator) -> None:
        self._estimator = estimator
        self._fusion = TeamGyroFusion()

    def add(self, measurement: Measurement) -> None:
        """Add a measurement of any robot."""
        for fused in self._fusion.fuse([measurement]):
            self._estimator.add(fused)

    def update(self, now: float) -> Any:
        """Update the wrapped estimator to the time ``now``, and return its state for use with ``view``."""
        return self._estimator.update(now)

    def view(self, robot: str, state: Any, now: float) -> Estimate:
        """Return the estimates of all peers in the body frame of ``robot``."""
        return self._estimator.view(robot, state, now)
