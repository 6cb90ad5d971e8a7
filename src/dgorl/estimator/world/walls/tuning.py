"""The tuning values of the test against the walls."""

from dataclasses import dataclass


@dataclass(frozen=True)
class WallTuning:
    """Values that are the same for every team."""

    path_m: float = 8.0
    """This much of a path is laid at its pose. Crossings add up over the checkpoints, so more gains nothing."""
    path_s: float = 30.0
    """The path is no older than this, as is the data by which the search finds a pose."""
    spacing_m: float = 0.1
    clearance_m: float = 0.08
    """The points of a path lie this far apart, and touch an obstacle at this distance. They thus miss no thin wall."""
    tolerance_sigmas: float = 2.5
    least_shift_m: float = 0.2
    least_turn_rad: float = 0.04
    scale_error: float = 0.04
    """To fit, a path may be moved by so many σ of its pose, and by at least these errors of the map and odometry."""
    largest_sigma_m: float = 0.6
    largest_sigma_rad: float = 0.2
    """A less certain pose is not tested, because nearly any path would fit within its tolerance."""
    crossing_size_m: float = 1.5
    """Touching points within this distance are one wall crossing, as with one removed pallet or one opened door."""
    rival_shifts_m: tuple[float, ...] = (1.0, 2.0, 3.0)
    confirming_share: float = 0.5
    """The walls support a path that fits, if this share of its copies at those distances does not."""
    least_confirmed_m: float = 3.0
    """A shorter path supports nothing, because it fits into any room."""
    largest_map_shift_m: float = 4.0
    """The shift that reconciles a robot's fixes with the map is searched up to this distance along each axis."""


WALLS = WallTuning()
