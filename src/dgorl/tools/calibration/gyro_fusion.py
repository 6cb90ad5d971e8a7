"""Gives a whole log the same gyro-aided odometry that the estimator uses."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.measurements import Measurement, Movement, YawRate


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
