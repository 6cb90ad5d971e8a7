"""The estimated noise of the measurements and of the odometry."""

from typing import NamedTuple


class Noise(NamedTuple):
    """The noise of one kind of measurement, which has a white part and a slow part that lasts for seconds or meters."""

    white: float
    """The variance of the white part, divided by the variance that the measurements state."""
    slow: float
    """The variance of the slow part, in the square of the measurement's unit."""
    stated: float
    """The mean variance that the measurements state."""
    samples: float
    """The effective number of measurements behind this estimate."""
    clutter: float = 0.0
    """The mean variance that clutter adds to a range, in m²."""

    @property
    def total(self) -> float:
        """The variance of both parts, divided by the stated one."""
        return self.white + self.slow / self.stated


class OdometryNoise(NamedTuple):
    """The standard deviations of a robot's odometry divided by the configured ones, and their relative uncertainty."""

    position: float
    heading: float
    spread: float
