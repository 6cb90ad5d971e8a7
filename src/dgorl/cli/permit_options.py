"""The options of the drive permit, which ``dgorl agent`` and ``dgorl ros2`` share."""

from dataclasses import dataclass
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal, Optional

from tyro.conf import arg

from dgorl.errors import ConfigurationError

if TYPE_CHECKING:
    from dgorl.configuration import Configuration
    from dgorl.permit.settings import PermitSettings

LARGEST_PEER_RADIUS_M = 2.0
LARGEST_ROBOT_RADIUS_M = 5.0

Meters = Annotated[Optional[float], arg(metavar="METERS", help_behavior_hint="")]  # noqa: UP045


@dataclass(frozen=True, kw_only=True)
class PermitOptions:
    """The size of a robot, and the limits of its drive permit."""

    max_sigma: Meters = None
    """The largest standard deviation of the position at which the robot has a drive permit (default: 0.7)."""
    robot_radius: Meters = None
    """The radius of this robot, for its margin to the walls and its distance to peers (default: `bodies`, or 0.22)."""
    peer_radius: Meters = None
    """The radius of a peer as an obstacle (default: `bodies`, or 0.3)."""
    small_margin: Literal["slow", "stop", "ignore"] = "slow"
    """Whether a small margin to the walls of the site map limits the speed, revokes the drive permit, or neither."""
    harmless_speed: Annotated[float, arg(metavar="M/S")] = 0.15
    """The speed limit at a small margin, and near a peer that is not located."""


def check_permit_options(options: PermitOptions) -> None:
    """Raise ConfigurationError for a value that no robot can have."""
    if options.max_sigma is not None and not 0 < options.max_sigma < inf:
        raise ConfigurationError(f"--max-sigma must be a positive number of meters, got {options.max_sigma:g}")
    if options.robot_radius is not None and not 0 < options.robot_radius <= LARGEST_ROBOT_RADIUS_M:
        expected = f"more than 0 and at most {LARGEST_ROBOT_RADIUS_M:g} meters"
        raise ConfigurationError(f"--robot-radius must be {expected}, got {options.robot_radius:g}")
    if options.peer_radius is not None and not 0 <= options.peer_radius <= LARGEST_PEER_RADIUS_M:
        expected = f"from 0 to {LARGEST_PEER_RADIUS_M:g} meters"
        raise ConfigurationError(f"--peer-radius must be {expected}, got {options.peer_radius:g}")
    if not 0 < options.harmless_speed < inf:
        remedy = "For a stop, use `--small-margin stop`."
        raise ConfigurationError(f"--harmless-speed must be positive, got {options.harmless_speed:g}. {remedy}")


def read_permit_settings(options: PermitOptions, configuration: Configuration, team: Path) -> PermitSettings:
    """Return the settings for checked options, a team file and its ``configuration``. Raises ConfigurationError."""
    from dgorl.permit.settings import PermitSettings  # Importing late keeps --help and usage errors fast.

    sigma = PermitSettings.max_sigma if options.max_sigma is None else options.max_sigma
    settings = PermitSettings(
        configuration, sigma, options.robot_radius, options.peer_radius, options.small_margin, options.harmless_speed
    )
    if options.small_margin == "stop" and not settings.has_margin:
        raise ConfigurationError(
            f"{team}: `--small-margin stop` needs the walls of a map. Add `site_map` to this file."
        )
    return settings
