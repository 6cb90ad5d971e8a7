"""The tuning values of the tracker's Python side. Those of the filter are at the top of its C++ files."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True)
class TrackingTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    slow_range_sigma_m: float = 0.06
    """The first guess of the slow error of a clear link, which multipath and antenna patterns cause."""
    link_drift_sigma_m: float = 0.04
    """The part of that error that lasts for tens of seconds, which adds to the link's offset."""
    slow_bearing_sigma_rad: float = 0.02
    """The first guess of the slow error of bearings."""
    least_white_noise: float = 0.01
    """The white noise and the shadowing keep at least this share of their assumed variance."""
    least_slow_error: float = 0.3
    """The same for the slow error of ranges and bearings, which the poses can hide."""
    correlated_measurements: float = 4.0
    """A factor graph has no slow errors. It counts their variance this many times, because measurements share them."""
    odometry_levels: tuple[int, int] = (-2, 3)
    """The odometry noise lies between these powers of two times the configured standard deviation."""
    calibrated_probabilities: tuple[float, float] = (0.03, 0.98)
    """The prior probability that a team is calibrated: usually, and if its noise and calibration are all supplied."""
    calibrated_share: float = 0.15
    """The odometry errors of a calibrated team have this share of their usual standard deviation.

    The turn scales are exempt unless the user has supplied a scale. Accurate straight driving says nothing about them.
    """
    prior_factors: Mapping[str, float] = field(
        default_factory=lambda: {
            "gyro_bias": 0.3,
            "lag": 1.3,
            "lever_arm": 0.7,
            "lever_arm_left": 0.7,
            "range_bias": 0.55,
        }
    )
    """Factors on the σ of priors with long tails, for which one Gaussian must stand.

    With its full variance, the slow errors of real ranges would pass for a gyro bias or a lever arm, and a wrong
    pose for a range offset. A lag is wider, because ranges cannot tell it from their own delay, and one of the two
    usually has all of the error.
    """
    undeclared_factors: Mapping[str, float] = field(
        default_factory=lambda: {"yaw_rate_bias": 0.4, "curvature": 0.5, "turn_asymmetry": 0.7}
    )
    """The same for odometry without a declared type. A type has factors of its own."""
    skid_odds: float = 0.1
    """The odds that a team without declared odometry types is skid-steered."""
    undeclared_turn_factor: float = 2.5
    """The factor on the σ of a robot's own turn scales without a declared type, because robots may then differ."""
    declared_turn_factor: float = 0.87
    """The factor on the σ of turn scales with a declared type, which removes their tail for unknown skid steering."""
    range_scale_factors: tuple[float, float] = (0.1, 1.5)
    """The factor on the prior σ of the range scale without and with two surveyed beacons, which alone can observe it.

    Without them, a wider prior only lets the ranges take the blame for an error that all wheels share. Calibrated
    wheels can observe it too, so a calibrated team has the wide prior.
    """
    wrong_scale_probability: float = 1 / 3
    """The probability that the ranges are at fault if all wheels disagree with them, and nothing else gives a scale."""

    handover_variance_factor: float = 2.0
    """A factor graph ignores slow errors, so its covariance is multiplied by this factor when a track starts."""
    handover_labels_s: float = 10.0
    """A new track adopts the graph's labels of the ranges of this many seconds."""
    graph_update_s: float = 10.0
    """An update that optimizes the factor graph keeps the poses of at least this many seconds."""

    jump_factor: float = 2.0
    """A correction is a jump if it exceeds this many times the status limits, which ordinary ones can reach."""
    misfit_fading: float = 0.7
    """The factor by which the consistency statistic of the innovations fades from one checkpoint to the next."""
    widening_sigmas: float = 2.0
    """A covariance is widened if that statistic exceeds its mean plus this many standard deviations."""


TRACKING = TrackingTuning()
