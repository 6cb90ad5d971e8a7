"""Says which setting each calibration parameter corrects, and how. Both ``run`` and ``calibrate`` use this table."""

from collections.abc import Callable
from operator import add, mul, sub
from typing import NamedTuple

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.odometry import motion_settings


class Setting(NamedTuple):
    """A setting that some ``parameters`` of the calibration correct. The first of them is the main one.

    ``correct`` returns the new setting, given the configured one and the estimated parameter.
    """

    section: str
    name: str
    parameters: tuple[str, ...]
    correct: Callable[[float, float], float]
    unit: str = ""

    @property
    def is_per_robot(self) -> bool:
        """Whether each robot can have its own value under ``devices``."""
        return self.section == "motion" and self.correct is mul

    def value_in(self, configuration: Configuration, robot: str = "") -> float:
        """Return the value in effect. A ``robot`` may have its own, or that of its odometry type."""
        section = motion_settings(configuration, robot) if self.is_per_robot else getattr(configuration, self.section)
        return float(getattr(section, self.name))


def _overwrite(configured: float, estimated: float) -> float:
    return estimated


LINEAR_SCALE = Setting("motion", "linear_scale", ("speed_scale",), mul)
ANGULAR_SCALE = Setting("motion", "angular_scale", ("turn_scale", "spot_turn_scale"), mul)
RANGE_OFFSET = Setting("ranging", "offset", ("range_bias",), sub, " m")
RSSI_AT_1M = Setting("radio", "rssi_at_1m_dbm", ("rssi_at_1m",), _overwrite, " dBm")
BEARING_OFFSET = Setting("bearings", "offset", ("bearing_offset",), sub, " rad")
SETTINGS = (
    LINEAR_SCALE,
    ANGULAR_SCALE,
    Setting("motion", "lag", ("lag",), add, " s"),
    RANGE_OFFSET,
    Setting("ranging", "scale", ("range_scale",), mul),
    RSSI_AT_1M,
    Setting("radio", "path_loss_exponent", ("path_loss_exponent",), _overwrite),
    BEARING_OFFSET,
)
