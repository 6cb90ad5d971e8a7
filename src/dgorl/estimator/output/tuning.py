"""The tuning values of the published estimate."""

from dataclasses import dataclass


@dataclass(frozen=True)
class OutputTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    prediction_overlap_s: float = 1.5
    """A prediction also reads this many seconds of the odometry that its update used, for twists and gyro biases."""
    drivable_heading_sigma_rad: float = 0.5
    """No robot may drive with a less certain heading. This is twice the σ of a pose from RViz, which must suffice."""
    side_sigmas: float = 2.0
    """A located peer is at least this many σ away. Otherwise it may be on the other side of the robot."""
    unexplained_excess_m: float = 1.0
    clear_width_m: float = 0.3
    """A robot was moved if none of its links fits, and one is that much too long but passes all walls by this."""
    blamed_sigma_ratio: float = 1.1
    """Late odometry is blamed for a status only if it has widened σ by this factor, and has not just tipped it over."""
    least_accuracy_share: float = 1 / 3
    """That never asks for less than this share of ``status.accuracy``, because a drone may be right above another."""
    different_clocks_s: float = 60.0
    """A robot is taken to use two clocks if its odometry and its other measurements are further apart than this."""
    log_odds_sigma: float = 2.0
    """The standard deviation, in nats, of the log odds between two hypotheses.

    The log odds are uncertain because the Laplace approximation treats each optimum as Gaussian. With this value, the
    published odds are the computed odds to the power of 0.62. Exponents of 0.5 to 0.6 were best calibrated in 140
    simulated RSSI and range logs.
    """
    missed_mode_probability: float = 0.01
    """The probability that none of the published candidate poses of an ambiguous peer is correct.

    In simulation, that held for up to 0.6% of updates.
    """
    bounds_width_sigmas: float = 6.0
    """In a multilateration, the bounds of a distance span this many σ. They include the radio's unknown offset."""
    circle_misfit_sigmas: float = 1.5
    """A larger residual rejects a multilateration. With few beacons, the fit absorbs most of an NLOS error."""
    rival_position_cost: float = 12.0
    """Another position fits the ranges too if its χ² exceeds that of the best by less than this."""
    fresh_range_s: float = 2.0
    """An older range does not bound the distance. Robots at walking speed have then moved by meters."""
    late_range_s: float = 10.0
    """The guard gets ranges up to this age, because it allows for the motion since."""
    bounding_ranges: int = 4
    bounding_span_s: float = 0.6
    """The bounds use this many ranges within this time. They outvote an outlier, and cover both directions."""
    range_margin_sigmas: float = 3.0
    range_margin_m: float = 0.3
    """A clear range errs by at most this many of its σ, plus this much for its slow error and its unknown offset."""
    chain_lever_arm_m: float = 20.0
    """The lever arm in meters that converts heading σ to position σ when chains of relative poses are compared."""
    kept_frame_poses: int = 32
    """This many announced poses of a robot are kept, which is enough for updates that are 15 s behind."""
    reference_return_s: float = 60.0
    """Other robots propagate the team frame for at most this long after its reference has returned.

    Locating the reference again takes about half that time.
    """
    min_chain_weight: float = 0.05
    """The smallest covariance intersection weight of one relative pose in a chain, as a fraction of the largest.

    The last pose may have only a heading error, which does not move the peer and would give it a weight of zero.
    """


OUTPUT = OutputTuning()
