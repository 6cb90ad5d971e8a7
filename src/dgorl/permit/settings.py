"""What the drive permit must know about a robot, and the limits that its user has chosen."""

from dataclasses import dataclass, field
from typing import Literal

from dgorl.body_settings import body_of
from dgorl.configuration import Configuration, site_map_of
from dgorl.drive_permit import HARMLESS_SPEED
from dgorl.estimate import Estimate
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.occupancy.margin import NAV2_RADIUS_M

PEER_RADIUS_M = 0.3
PADDING_M = PEER_RADIUS_M - NAV2_RADIUS_M
"""A peer of unknown size has that radius. Nav2 needs this much more than the true one to leave a close peer."""

MarginResponse = Literal["slow", "stop", "ignore"]


@dataclass(frozen=True)
class PermitSettings:
    """The size of a robot and its limits. The ``configuration`` is that of its team."""

    configuration: Configuration = field(default_factory=Configuration)
    max_sigma: float = 0.7
    """The largest σ of the position at which the robot may drive, in meters. A pose from RViz has 0.5 m."""
    robot_radius: float | None = None
    peer_radius: float | None = None
    """In meters. They override the radii of the team's ``bodies``."""
    small_margin: MarginResponse = "slow"
    """What follows from a small margin to the walls of the site map."""
    harmless_speed: float = HARMLESS_SPEED
    """The speed limit in m/s."""

    @property
    def has_margin(self) -> bool:
        """Whether the walls are known, so that there is a margin."""
        return site_map_of(self.configuration) is not None

    def radius_of(self, robot: str) -> float:
        """Return the radius in meters of the robot that gets the permit."""
        return self.robot_radius or body_of(self.configuration, robot).radius or NAV2_RADIUS_M

    def radius_of_peer(self, name: str, padding_m: float = 0.0) -> float:
        """Return the radius of a peer in meters. The padding is added to one that the team's settings state."""
        if self.peer_radius is not None:
            return self.peer_radius
        stated = body_of(self.configuration, name).radius
        return PEER_RADIUS_M if stated is None else stated + padding_m

    def find_contact(self, estimate: Estimate, peer: str) -> float:
        """Return the distance in meters at which the robot of an estimate touches a peer."""
        return self.radius_of(estimate.robot) + self.radius_of_peer(peer)

    def top_speed_of(self, robot: str) -> float:
        """Return the speed in m/s that a robot never exceeds, according to the team's settings."""
        return motion_settings(self.configuration, robot).maximum_speed
