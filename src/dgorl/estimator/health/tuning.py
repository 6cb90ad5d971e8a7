"""The tuning values of fault detection and exclusion."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class HealthTuning:
    """Thresholds and time spans of the fault tests."""

    false_alarm_probability: float = 1e-4
    """The false alarm probability per checkpoint. It is divided among all tests at that checkpoint."""
    nlos_fraction: float = 1 / 3
    """This fraction of a robot's measurements, those with the largest residuals, may be undetected NLOS."""
    outlier_sigmas: float = 3.0
    """A larger normalized residual is an outlier. Sums of squares count it as no larger than this."""
    removal_checkpoints: int = 2
    """A robot is removed once it is suspected at this many consecutive checkpoints. A single one can be chance."""

    change_point_lookback_s: float = 10.0
    """The onset of a fault in the measurements is searched for within this many seconds before a checkpoint."""
    min_measurements_after_change: int = 2
    """A robot's measurements count as faulty from some time on only if this many later ones are outliers.

    A single one could be a misidentified robot.
    """
    min_reference_measurements: int = 30
    """A robot is tested only if the team's outlier rate can be estimated from this many other measurements."""
    max_residual_sigmas: float = 1e4
    """Normalized residuals are clipped to this size, so that their tail probability stays numerically accurate."""
    update_outlier_sigmas: float = 5.0
    """Between checkpoints, a robot is tested only if some of its new residuals exceed this size."""
    min_update_outliers: int = 3
    """The number of residuals above ``update_outlier_sigmas`` that starts a test between checkpoints."""
    undetectable_s: float = 1.0
    """A checkpoint has too little evidence to detect a kidnapping in this time before it."""

    odometry_lookback_s: float = 30.0
    """Odometry is tested over this long, because the ranges may reveal a wrong step only much later."""
    same_step_keyframes: int = 2
    """Two checkpoints suspect the same odometry step if their keyframes differ by at most this number."""
    max_burst_s: float = 8.0
    """The longest NLOS burst that can explain a contradicted odometry step, as in the link model of the core."""
    burst_margin: float = 7.0
    """An odometry step is blamed only if it explains the cost better than an NLOS burst by this χ² value.

    It is 2 ln 33, because the link model expects 33 bursts for every jump of a distance.
    """
    reoptimize_fraction: float = 0.25
    """An odometry step is tested by optimizing without it only if its linearized χ² statistic is this close to failing.

    The value is a fraction of the test's threshold.
    """
    removed_step_weight: float = 1e-9
    """The factor on the information of a removed odometry step. It keeps the graph determined."""
    reoptimized_robots: int = 12
    """When an odometry step is tested by removing it, only this many of the nearest robots are optimized again.

    The others add little and cost much.
    """
    test_tolerance: float = 1e-3
    """The step tolerance in meters and radians of optimizations that only serve a test."""
    test_iterations: int = 30
    """The iteration limit of optimizations that only serve a test. Stopping early can only overestimate the cost."""
    sampled_steps: int = 16
    """The degrees of freedom of a robot's odometry residuals are estimated from about this many steps.

    Neighboring steps are similar.
    """

    min_fit_measurements: int = 3
    """The fit of a robot is tested only if at least this many of its measurements count."""
    misfit_wait_checkpoints: int = 4
    """Once a robot has fitted no hypothesis at this many consecutive checkpoints, the others are merged without it."""
    tie_margin: float = 1.0
    """Two suspects cannot be told apart if leaving either out changes −2 log likelihood by at most this much."""
    min_leave_one_out_members: int = 4
    """The leave-one-out test needs this many robots. In a smaller team, removing any robot makes the others fit."""
    max_left_out: int = 5
    """The leave-one-out test leaves out this many of the worst-fitting robots in turn."""
    max_left_out_in_part: int = 2
    """The value of ``max_left_out`` in teams that are too large to search at once. It is low to save computing time."""
    initial_span_s: float = 30.0
    """The leave-one-out test reinitializes the remaining robots from the measurements of this time span."""
    max_span_s: float = 60.0
    """The time span of the leave-one-out test grows up to this length while the suspicion lasts."""
    min_span_s: float = 5.0
    """The leave-one-out test is skipped if the robots have less common data than this."""
    retry_interval_s: float = 60.0
    """If leaving out no robot helps, that test is repeated only after this time, because NLOS is the likely cause."""
    retry_misfit_factor: float = 1.25
    """The leave-one-out test is repeated early if the misfit grows by this factor, as it does with a real fault."""
    good_fit_probability: float = 0.05
    """The remaining robots fit well if fault-free measurements would fit worse with at least this probability."""
    exclusion_hold_s: float = 30.0
    """An excluded robot is reported as inconsistent until it has fitted for this long."""


HEALTH = HealthTuning()
