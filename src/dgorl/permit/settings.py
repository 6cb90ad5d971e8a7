"""What the drive permit must know about a robot, and the limits that its user has chosen."""

from dataclasses import dataclass, field
from typing import Literal

from dgorl.configuration import Configuration, site_map_of
from dgorl.drive_permit import HARMLESS_SPEED
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.occupancy.margin import NAV2_RADIUS_M

MarginResponse = Literal["slow", "stop", "ignore"]


@dataclass(frozen=True)
class PermitSettings:
    """The size of a robot and its limits. The ``configuration`` is that of its team."""

    configuration: Configuration = field(default_factory=Configuration)
    max_sigma: float = 0.7
    """The largest σ of the position at which the robot may drive, in meters. A pose from RViz has 0.5 m."""
    robot_radius: float = NAV2_RADIUS_M
    peer_radius: float = 0.3
    """In meters, as the robot's own."""
    small_margin: MarginResponse = "slow"
    """What follows from a small margin to the walls of the site map."""
    harmless_speed: float = HARMLESS_SPEED
    """The speed limit in m/s."""

    @property
    def has_margin(self) -> bool:
        """Whether the walls are known, so that there is a margin."""
        return site_map_of(self.configuration) is not None

    def top_speed_of(self, robot: str) -> float:
        """Return the speed in m/s that a robot never exceeds, according to the team's settings."""
        return motion_settings(self.configuration, robot).maximum_speed
