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
    drift_step_s: float = 20.0
    """The drift is applied in steps of this many seconds, because each step inverts the parameters' information."""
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

    max_skipped_s: float = 20.0
    """The calibration is solved for at least this often, because screening looks at each parameter on its own."""
    significant_change_sigmas: float = 1.0
    """New evidence is significant if it would move the parameters of one name by this many σ (RMS)."""
    significant_information_factor: float = 2.0
    """New evidence is also significant if it multiplies the information on them by this factor."""

    min_members_for_odometry: int = 3
    """The minimum number of trajectory segments, plus the world frame if known, that can calibrate odometry."""

    noise_prior_dof: float = 2.0
    """The weight of the prior of a noise level, in degrees of freedom."""
    max_block_square: float = 9.0
    """The upper limit (3σ, squared) on the square of the sum of whitened residuals over 5 s."""
    noise_memory_s: float = 100.0
    """The time constant with which the statistics of the sensor noise fade, because floors and loads change."""
    noise_confidence_sigmas: float = 1.64
    """A noise level is lowered only if it is below the assumed one by this many standard deviations."""
    shared_quantile_divisor: int = 3
    """All robot pairs share the noise level at the quantile 1 / this number, so that one bad link does not raise it."""
    max_misfit_inflation: float = 4.0
    """The residuals of a hypothesis raise a variance to at most this multiple of the scatter. It may be wrong."""
    min_scatter_differences: int = 20
    """The minimum number of differences between successive residuals that is needed to estimate their scatter."""
    scatter_clip_rms: float = 2.2
    """Differences between successive residuals are outliers above this multiple of their own RMS."""
    clipped_variance_share: float = 0.72
    """The share of their variance that Gaussian errors keep when they are clipped at ``scatter_clip_rms``."""
    max_noise_blocks: int = 100
    """The largest number of 5 s blocks of residuals that one checkpoint evaluates for noise levels, oldest first."""

    declared_type_probability: float = 0.9
    """The prior probability that a robot's odometry is as good as its declared type."""
    odd_robot_probability: float = 0.05
    """The prior probability that a robot's odometry differs from that of the robots that are declared alike."""
    odometry_fading: float = 0.85
    """The factor by which the log likelihood of an odometry model fades from one test to the next."""
    overlapping_window_weight: float = 0.4
    """The weight of a window's log likelihood if most of its data was in the previous test too."""
    max_odometry_evidence: float = 20.0
    """One window counts for at most this log likelihood against a model, so that a mishap is forgotten."""
    odometry_noise_quantiles: tuple[float, float] = (0.9, 0.99)
    """The quantiles of the posterior that are used as a robot's odometry noise above and below the configured one.

    The second is high because a window shows only short-term noise, and real odometry also drifts slowly.
    """
    overruling_variance_factor: float = 2.0
    """A declared odometry type loses its narrow priors if the odometry's variance is this many times too large."""
    typical_seconds_per_metre: float = 2.0
    """The noise of odometry models is compared for a drive at this pace."""
    typical_turn_per_metre: float = 0.4
    """The noise of odometry models is compared for a drive with this many radians of turning per meter."""
    settled_turns: int = 3
    """The checkpoints that a short window spans. Odometry noise has converged once as many tests have confirmed it."""
    large_team_turns: int = 6
    """A large component compares its odometry models only once in this many checkpoints."""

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
