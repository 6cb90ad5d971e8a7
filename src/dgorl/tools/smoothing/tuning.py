"""The tuning values of smoothing."""

from dataclasses import dataclass


@dataclass(frozen=True)
class SmoothingTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    fault_margin_s: float = 1.0
    """A robot's data is left out this long before and after a fault, because the time of a fault is uncertain."""
    tracking_window_s: float = 20.0
    """While the initial guess is extended, the new poses are optimized together with this much of the known ones."""
    dead_reckoning_sigma_m: float = 0.3
    """The error of a pose that is not optimized yet, which widens the first judgment of NLOS."""
    weak_sigma_m: float = 1000.0
    """The position σ of the priors that keep unconstrained poses determined. Their heading σ is π."""
    tolerance: float = 1e-4
    """An optimization of the poses ends when its step is below this size, in meters and radians."""
    constrained_tolerance: float = 0.03
    """The estimate of a formation has converged when its step is below this size, in meters and radians."""
    max_constrained_iterations: int = 8
    """The iteration limit for the estimate of a formation, which usually converges in two or three steps."""

    max_rounds: int = 12
    """The limit on the rounds that alternate between the poses and the calibration with the noise levels."""
    converged_sigmas: float = 0.3
    """The calibration and noise levels have converged when none changes by this many standard deviations."""
    max_value_sigmas: float = 10.0
    """The limit of a parameter, in prior standard deviations.

    A first solution far from its optimum suggests absurd values.
    """
    max_step_sigmas: float = 1.0
    """The limit of a parameter's change per round, in prior standard deviations."""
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

    noise_block_s: float = 15.0
    """The variance is estimated from sums of residuals over this time, which reveals correlated errors.

    A smoothed pose averages over about this time, so the noise of such sums decides its accuracy.
    """
    noise_probes: int = 48
    """The number of random vectors with which the redundancy of each kind of residual is estimated."""
    noise_prior_dof: float = 4.0
    """The weight, in degrees of freedom, with which a noise level is drawn toward that of similar sensors."""
    max_block_square: float = 16.0
    """The limit (4σ) on a block's squared sum of odometry residuals, so that a fault does not count as noise."""
    max_measurement_square: float = 4.0
    """The same limit (2σ) for measurements. A wider kernel would admit more of their outliers, and so widen again."""
    least_scatter_share: float = 0.25
    """The scatter of single ranges has at least this share of the replay's variance, so that noise is not NLOS."""
    least_variance_factor: float = 1e-3
    """The lower limit of a noise level. Exact simulated data would otherwise make the graph singular."""

    ambiguity_margin_s: float = 30.0
    """Rival solutions for a stretch that was not confirmed live are optimized with this much data on each side."""
    max_searches: int = 3
    """The limit on how often the whole log is optimized, if a rival solution turns out to be better."""
    max_rival_guesses: int = 8
    """At most this many close passes, and this many live hypotheses, are tried for one such stretch."""

    misfit_sigmas: float = 3.0
    """A measurement with a larger residual does not fit."""
    misfit_share: float = 0.3
    """A robot is inconsistent in a block in which more than this share of its measurements do not fit."""
    min_misfits: int = 4
    """Fewer measurements that do not fit are taken for outliers."""
    misfit_odometry_square: float = 70.0
    """A robot is also inconsistent if a block's 30 squared odometry residuals exceed this χ² quantile of 10⁻⁴."""

    beacon_height_sigmas: float = 2.0
    """The surveyed heights of beacons replace the assumed ones if they differ by this many σ, as an RMS."""

    formation_blocks: int = 3
    """Robots form a formation once they have no relative motion for this many blocks of 5 s in a row."""


SMOOTHING = SmoothingTuning()
