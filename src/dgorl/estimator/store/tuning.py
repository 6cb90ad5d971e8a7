"""The limits and time spans of the measurement store."""

from dataclasses import dataclass


@dataclass(frozen=True)
class StoreTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    max_rate_per_pair: int = 50
    """The maximum number of measurements of one kind per second that one robot contributes about one other robot."""
    max_rate_per_robot: int = 200
    """The maximum number of measurements of one kind per second that a robot contributes about all its peers."""
    exchange_gap_s: float = 5.0
    """Reports of one exchange follow each other within this time. A later report with that number is a new exchange."""
    missing_odometry_s: float = 1.0
    """Odometry that is later than this is missing, and the robot is then located as a tag.

    An ordinary network delays it by up to two updates. A prediction over that time is about as good as a range.
    """
    start_delay_s: float = 10.0
    """A known initial pose applies only if odometry begins within this time. After that, the robot may have moved."""
    beacon_hold_s: float = 60.0
    """Beacon trajectories continue this long after the last odometry, so that robots can relocalize after a pause."""
    frame_beacons: int = 16
    """Without robots, only this many surveyed beacons are tracked, whose joint covariance is quadratic in their number.

    They hold the world frame. Tags never correct a beacon, so the others need only their surveyed positions.
    """
    beacon_motion_sigma: float = 2e-4
    """The standard deviation of a beacon's motion in half a second, in meters and radians.

    It adds up to 7 mm in ten minutes.
    """


STORE = StoreTuning()
