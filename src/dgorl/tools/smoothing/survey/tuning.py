"""The tuning values of the survey. A value is a standard deviation unless its name says otherwise."""

from dataclasses import dataclass


@dataclass(frozen=True)
class SurveyTuning:
    """Values that are the same for every site."""

    common_offset_m: float = 0.3
    """The offset that all ranges share."""
    own_offset_m: float = 0.1
    """The further offset of each radio."""
    range_scale: float = 0.01
    range_delay_s: float = 0.1
    least_slow_error_m: float = 0.05
    """The error that multipath gives a link in one cell. Driving there again does not average it out."""
    least_cell_m: float = 1.0
    max_cells: int = 600
    least_cells: int = 16
    """The work grows with the square of the cells, so the first limits them, unless each anchor has fewer."""
    least_noise_m: float = 0.04
    first_noise_m: float = 0.5
    """The noise that is assumed until the initial guess fits."""
    static_noise_m: float = 0.1
    """The least error of the median range between two anchors, which includes that link's multipath."""
    noise_distance_m: float = 15.0
    """A link of this length has twice the variance of a short one, because it is weaker and more often blocked."""
    long_width: float = 1.0
    short_width: float = 3.0
    """The widths in σ of the Cauchy kernel for ranges that are too long, as obstacles make them, and too short."""
    max_rate_hz: float = 5.0
    """Faster ranges of one link are thinned, because they repeat the same error."""

    anchor_rise_m: float = 1.0
    """An anchor of unknown height is expected this far above the antennas that measure it. This is no σ."""
    own_height_m: float = 1.0
    shared_height_m: float = 1.0
    """The parts of the error of that expectation that each anchor has alone, and that all share."""
    untested_height_m: float = 3.0
    """A stated height until the survey has tested it. It only chooses between above and below the path."""
    height_step_m: float = 0.3
    """Damps each round's change of a height, on which the ranges depend far from linearly."""
    tape_m: float = 0.05
    """The least error of a position or a height that the user states."""
    blunder_share: float = 0.1
    blunder_m: float = 1.0
    """The share of stated positions with a gross error, such as a misread tape or a changed mount, and that error."""
    free_m: float = 30.0
    """The weak prior at the current value that keeps an unconstrained position determined."""

    odometry_prior_factor: float = 3.0
    """The factor on the tracker's priors of the odometry's scales and drifts. It stands in for their heavy tails."""
    tag_step_m: float = 0.25
    """The change of a tag's step from one keyframe to the next, which is an acceleration of 1 m/s²."""
    max_tag_gap_s: float = 3.0
    """A tag's path ends after this time without a range, and no range is interpolated over a longer time."""

    window_s: float = 15.0
    """The initial guess extends a path by dead reckoning for this time, before the ranges correct it."""
    growth_factor: float = 1.5
    """It places the anchors again whenever the path has grown by this factor."""
    heading_baseline_sigmas: float = 10.0
    """Two fixes without a heading show one if they are this many σ apart."""
    better_guess_share: float = 0.05
    """A later initial guess wins if it lowers the cost by this share. Correlated errors explain smaller differences."""
    least_ranges: int = 4
    """An anchor has this many unknowns, so fewer ranges cannot place it."""
    rough_rounds: int = 4
    max_rounds: int = 12
    """The limits on the rounds that renew the weights, the noise levels and the linearization of the heights."""
    converged_m: float = 0.005

    rival_cost: float = 5.0
    """Another position of an anchor is plausible unless it costs this many nats more."""
    likely_rival_cost: float = 2.2
    """With less, its probability exceeds 10 %, and the survey is refused."""
    rival_distance_m: float = 0.5
    rival_sigmas: float = 2.0
    """It is another position only beyond both limits. The anchor's ellipse covers a nearer one."""
    pattern_m: float = 0.05
    pattern_offset_m: float = 0.15
    """The errors of a position and of an offset that the antennas' patterns cause. No residual shows them."""

    misfit_m: float = 1.0
    max_misfit_share: float = 0.25
    """A survey has failed if a larger share of the ranges misses it by ``misfit_m``.

    On twelve real recordings, good surveys had up to 14 %, and failed ones over 39 %.
    """
    max_unexplained_share: float = 0.5
    """It has also failed if most ranges miss it even with their slow errors."""
    clear_sigmas: float = 5.0
    """A range that is further from the common offset is blocked, and does not count for its anchor's offset."""
    max_anchor_misfit_share: float = 0.4
    """An anchor with a larger share is reported."""
    max_sigma_share: float = 1.0
    """An anchor is not placed if its σ exceeds this share of its median range, where an ellipse has no meaning."""
    doubtful_position_m: float = 0.5
    doubtful_height_m: float = 0.25
    """An anchor with a larger σ is reported."""
    max_entry_miss_share: float = 0.25
    """Entries define no frame if most of them miss the survey by this share of their spread."""
    contradiction_sigmas: float = 3.5
    least_contradiction_m: float = 0.3
    """An entry is contradicted if it differs from the survey by more than both."""
    least_checked_entries: int = 4
    """Fewer entries cannot outvote a wrong one, because a turn about one neighbor hides its error from that one."""


SURVEY = SurveyTuning()
