"""The tuning values of online calibration."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class CalibrationTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    volume_tolerance: float = 1e-3
    """The step tolerance, in meters and radians, when finding how a parameter changes the posterior's volume."""
    volume_iterations: int = 50
    """The iteration limit when finding how a parameter changes the volume of the posterior of the poses."""

    drift_time_s: float = 1000.0
    """A parameter drifts by its own standard deviation in this many seconds, as loads, floors and batteries change."""
    max_value_sigmas: float = 10.0
    """The limit of a parameter, in prior standard deviations.

    A first window far from its optimum suggests absurd values.
    """
    max_step_sigmas: float = 1.0
    """The limit of a parameter's change per checkpoint, in prior standard deviations."""
    max_information: float = 1e8
    """The limit of the information matrix, in units of the prior. It keeps rounding errors small."""
    max_information_vector: float = 1e3
    """The limit of the information vector, in units of the prior. It keeps rounding errors small."""
    range_scale_share: float = 0.6
    """The share of the team's mean odometry speed error that is counted as uncertainty of the range scale.

    If the odometry of all robots disagrees with the ranges, the ranges may be the ones that are wrong.
    """
    mixture_passes: int = 2
    """The number of passes over the groups of parameters when their mixture prior is approximated."""

    min_members_for_odometry: int = 3
    """The minimum number of trajectory segments, plus the world frame if known, that can calibrate odometry."""

    noise_memory_s: float = 100.0
    """The time constant with which the statistics of the sensor noise fade, because floors and loads change."""
    noise_confidence_sigmas: float = 1.64
    """The search raises a noise level only if the scatter exceeds it by this many standard deviations."""
    min_scatter_differences: int = 20
    """An estimate of the noise needs at least this many measurements."""
    scatter_clip_rms: float = 2.2
    """Differences between successive residuals are outliers above this multiple of their own RMS."""
    clipped_variance_share: float = 0.72
    """The share of their variance that Gaussian errors keep when they are clipped at ``scatter_clip_rms``."""

    typical_fading_db: float = 3.0
    """The standard deviation of fast fading that is typical of WiFi and BLE indoors."""
    typical_shadowing_db: float = 5.0
    """The standard deviation of shadowing that is typical of WiFi and BLE indoors."""
    rssi_noise_log_sigma: float = 0.5
    """The prior standard deviation of the natural logarithm of the fading's and of the shadowing's size."""
    no_shadowing_probability: float = 0.05
    """Prior probability that there is no correlated shadowing at all, as in free space and in many simulators."""
    shadowing_distance_m: float = 5.0
    """The correlation distance of shadowing in meters, as in the link model of the core.

    It is not estimated, because the poses absorb the slow errors that would reveal it.
    """
    shadowing_block_s: float = 2.0
    """RSSI residuals are averaged over this time, which is short enough to leave the shadowing constant."""
    shadowing_span_s: float = 30.0
    """The variances of fading and shadowing are estimated from the RSSI residuals of this time span."""
    rssi_variance_quantile: float = 0.75
    """The quantile of the posterior that is used as a variance of RSSI. It is above the median to be cautious."""
    max_shadowing_pairs: int = 40
    """The maximum number of robot pairs that are evaluated in one sliding window."""

    pair_offset_db: float = 2.0
    """Standard deviation of the offset of one pair of radios, in dB."""

    path_loss_block_s: float = 10.0
    """To initialize the path-loss model, a robot is given one position for each time block of this length."""
    path_loss_lookback_s: float = 120.0
    """The path-loss model is initialized from RSSI that is at most this old."""
    max_path_loss_blocks: int = 40
    """The path-loss model is initialized from at most this many time blocks, which bounds the cost for large teams."""
    correlated_path_loss_blocks: float = 2.0
    """This many time blocks of RSSI count as one, because device offsets and shadowing persist between them."""
    min_path_loss_beacons: int = 4
    """The path-loss model is initialized from at least this many beacons, as it and a position have four unknowns."""
    beacon_area_margin: float = 0.1
    """Robots are assumed to start among the beacons, or outside them by at most this share of their extent."""
    position_grid_cells: int = 21
    """The number of grid cells along each axis of the area in which a robot's position is searched."""


CALIBRATION = CalibrationTuning()
