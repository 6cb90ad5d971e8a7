"""Gives the baselines the same gyro-aided odometry that DGORL uses."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any

from dgorl.estimate import Estimate
from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.measurements import Measurement, Movement, YawRate
from dgorl.replay import TeamEstimator


class TeamGyroFusion:
    """Fuses the yaw rates of every robot into that robot's odometry."""

    def __init__(self) -> None:
        self._gyros: defaultdict[str, GyroFusion] = defaultdict(GyroFusion)

    def fuse(self, measurements: Iterable[Measurement]) -> Iterator[Measurement]:
        """Yield the measurements with gyro-aided odometry and without yaw rates. They must be in time order."""
        for measurement in measurements:
            if isinstance(measurement, YawRate):
                self._gyros[measurement.robot].add(measurement)
            elif isinstance(measurement, Movement) and measurement.robot in self._gyros:
                yield self._gyros[measurement.robot].fuse(measurement)
            else:
                yield measurement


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
