"""The thresholds with which repairs are tried and accepted. A gain is a log likelihood ratio, in nats."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Tuning:
    """The noise models are the estimator's. These values only bound the work and say how much evidence is enough."""

    window_s: float = 60.0
    """A window is about this long. On shorter paths, a mirror image often fits as well."""
    shortest_log_s: float = 12.0
    most_windows: int = 4
    most_members: int = 5
    """These two bound the work, however long the log and however large the team is."""
    range_period_s: float = 0.5
    """A window keeps one range of each link in this time. The errors of closer ones are mostly shared."""
    least_ranges: int = 20
    least_travel_m: float = 1.0
    """A window says nothing about the odometry without this many ranges, and a robot that drives this far."""
    margin_s: float = 15.0
    """A window holds this much more odometry at both ends, for the repairs that shift timestamps."""
    start_sigmas: tuple[float, float, float] = (0.3, 0.3, 0.15)
    """The tracker starts from the poses of the search with this uncertainty, in meters and radians."""
    least_sigma_m: float = 0.005
    """Ranges that state a smaller σ get the usual one, because another check reports them."""
    least_coverage: float = 0.7
    """A repair may leave some ranges without odometry. Below this share, the missing ones count as unexplained."""

    strained_level: float = 0.6
    sound_level: float = 1.4
    misfit_level: float = 2.3
    """The tracker multiplies the odometry noise by two to the power of its level, which is at most 3.

    Above the first mean level, all repairs are tried. Above the second, none is written. The third is a problem.
    """
    slow_errors_m: tuple[float, float, float] = (0.15, 0.25, 0.35)
    """The same three limits for the slow error of clear ranges, unless their white noise is larger."""
    clear_shares: tuple[float, float, float] = (0.7, 0.3, 0.15)
    """The same for the share of a robot's ranges that are neither blocked nor outliers."""
    shortfalls: tuple[float, float, float] = (1.25, 1.6, 2.4)
    usual_scatter_m: float = 0.1
    """The same for the log density that a range loses against pure white noise, which counts as at least this σ."""
    clean_share: float = 0.95
    """A good fit is clean if this share of every robot's ranges is clear."""
    least_clear_share: float = 0.45
    """Below this share, the ranges prove no repair, because the model of NLOS can explain nearly any error."""

    least_evidence: float = 1.5
    """The tracker judges a repair from this gain in the search on, whose noise models are wider."""
    least_gain: float = 20.0
    """A repair must make the ranges this much likelier, which allows for the hundreds that are tried."""
    backed_gain: float = 6.0
    """This gain, or 3.5 σ, suffices with a clue, and for a large error in a clean fit. Such a loss refutes a repair."""
    least_gain_per_range: float = 0.02
    """Errors of the noise model add up with the number of ranges, so a repair without a clue must also gain this."""
    common_gain_per_range: float = 0.1
    """A small error of the whole team must gain this, and so must guessed heights of several names.

    A smaller speed also means less noise, and heights damp the drift of the odometry. Both gain a little.
    """
    parameter_cost: float = 4.0
    """A more complex repair must gain this much more for each further parameter."""
    suspicion_gains_per_range: tuple[float, float] = (0.1, 0.3)
    """An unproved repair is mentioned from these gains on, if the windows fit after it and if they do not."""
    suspected_offsets_m: tuple[float, ...] = (1.0, 1.5, 2.0, 2.5, 3.0, 4.0)
    suspected_offset_gain: float = 3.0
    """These offsets of all ranges are mentioned from this gain, or 2.5 σ, on. A tape measure settles the question."""
    most_loss: float = 0.25
    """The windows that a repair makes worse may lose this share of its gain."""
    least_shadow_m: float = 0.3
    """An antenna has a shadow if its ranges are this much too long in one direction."""
    least_height_m: float = 1.0
    """A smaller error of an antenna's height is no mistake, because it hardly changes the ranges."""
    rigid_s: float = 30.0
    """Heights are guessed from pieces of the odometry of this length, over which it hardly drifts."""
    culprit_gain_per_range: float = 0.15
    """One robot is blamed if the others fit without it, and this much better than without any other."""
    tie_share: float = 0.03
    """Repairs fit alike if their gains differ by less than this share, or than the cost of a parameter."""
    wrong_start_loss_per_range: float = 0.15
    """Initial poses are wrong if the ranges fit this much worse from them than from the best poses."""
    most_work: int = 540_000
    setup_work: int = 500
    tracker_work: int = 3
    """After this much work, only clues are followed. A search costs its ranges and the setup, and a fit more."""
    quick_work: int = 50_000
    """The same limit for the quick check of `dgorl run`. It allows about 30 searches of five robots."""
    most_repairs: int = 3
    most_suspects: int = 2
    """Repairs with parameters are tried for this many robots, whose ranges fit worst."""
    finalists: int = 3
    """The search scores all repairs of a round, and the tracker this many of the best."""

    replay_s: float = 120.0
    """The proof replays this much of the log, and judges its second half."""
    most_faults: float = 0.2
    """At most this share of the repaired estimates may report a faulty robot or a model mismatch."""
    range_tolerance_m: float = 0.5
    """The replay explains a range that is within this distance and 3 σ of its poses. That allows for a radio's bias."""
    most_short: float = 0.1
    """At most this share of a name's ranges may be too short for the replay's poses. No obstacle shortens a range."""
    most_lost: float = 0.15
    """The repairs may lower the share of sound, located estimates by this much, as a later initialization can."""


TUNING = Tuning()
