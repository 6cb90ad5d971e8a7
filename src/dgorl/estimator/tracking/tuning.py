"""The tuning values of the tracker's procedures. What it assumes about the sensors is in ``sensors.statistics``."""

from dataclasses import dataclass


@dataclass(frozen=True)
class TrackingTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    correlated_measurements: float = 4.0
    """A factor graph has no slow errors. It counts their variance this many times, because measurements share them."""
    least_odometry_error: float = 0.05
    """The share of a robot's reported motion that is uncertain even if its estimated scales are 1."""

    replay_s: float = 30.0
    """A new track starts up to this many seconds before its merge."""
    graph_update_s: float = 10.0
    """An update that optimizes the factor graph keeps the poses of at least this many seconds."""
    edge_age_s: float = 5.0
    """The published graph lists only measurements that are at most this many seconds old."""

    split_sigma_m: float = 10.0
    """Groups without contact split at this σ of their relative position, which is too wide to linearize a range."""

    jump_factor: float = 2.0
    """A correction is a jump if it exceeds this many times the status limits, which ordinary ones can reach."""
    fix_outlier_s: float = 1.5
    """Fixes that are wrong for a shorter time are only left out, and not reported."""
    misfit_fading: float = 0.7
    """The factor by which the consistency statistic of the innovations fades from one checkpoint to the next."""
    widening_sigmas: float = 2.0
    """A covariance is widened if that statistic exceeds its mean plus this many standard deviations."""
    reported_widening: float = 2.0
    """A peer's reason names a covariance that the innovations have widened by more than this factor."""


TRACKING = TrackingTuning()
