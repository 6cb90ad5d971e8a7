"""The tuning values of the sliding window, its marginalization and the merging of components."""

from dataclasses import dataclass


@dataclass(frozen=True)
class GraphTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    checkpoint_tolerance: float = 1e-6
    """A merge or a published graph is optimized until its step is below this size, in meters and radians."""
    update_tolerance: float = 1e-2
    """A quick optimization of a hypothesis ends when its step is below this size, in meters and radians.

    Convergence is quadratic, so the remaining error is much smaller. No checkpoint starts from this result.
    """
    unknown_heading_sigma_rad: float = 0.4
    """The heading of a stationary robot counts as unknown if its σ exceeds this angle in radians."""

    second_order_inflation: float = 3.5
    """The factor by which the second-order covariance term is inflated before it is published.

    The offset from the tangent is the square of a bearing error, so its tail is heavier than that of a Gaussian with
    the same second moment. With a factor of 3, a bearing error of 3σ gives an offset of 3σ, and bearing errors have
    somewhat heavy tails themselves. Without inflation, only 91.7 % of errors lie inside the 95 % ellipse, and 0.7 %
    exceed 5σ.
    """

    obstructed_share: float = 0.01
    """A site has obstacles if at least this share of its ranges is reported as NLOS."""

    max_joint_segments: int = 24
    """The largest number of trajectory segments that are processed together. Larger sets are split into parts."""
    max_part_segments: int = 12
    """The largest number of trajectory segments in each part of a set that is split."""

    min_weak_prior_sigma_m: float = 5.0
    """The lower bound on the position σ of the weak priors that keep a graph of several components determined."""

    min_agreeing_sightings: int = 3
    """At least this many sightings or relative poses must agree before components are merged."""
    max_compared_sightings: int = 9
    """Only this many of the newest sightings are compared, because a component drifts until it is optimized."""
    agreement_distance_m: float = 0.3
    """Two measured positions agree if they differ by less than this distance."""
    agreement_range_fraction: float = 0.1
    """Measured positions also agree if they differ by less than this fraction of the range, as bearing errors do."""

    agreement_angle_rad: float = 0.35
    """Two relative poses agree only if their headings differ by less than this angle."""

    min_map_sightings: int = 4
    """To align two maps, at least this many sightings of two or more beacons must fit."""
    min_baseline_m: float = 1.0
    """Two beacons define a direction only if they are at least this far apart."""
    unknown_height_share: float = 0.5
    """The share of its prior σ with which a height offset widens the ranges until it is tracked.

    Without it, the search finds that some drones fit nowhere. Half the σ suffices, because the kernels are robust.
    """


GRAPH = GraphTuning()
