"""The tuning values of the expansion, from candidate poses to the acceptance of a hypothesis."""

from dataclasses import dataclass


@dataclass(frozen=True)
class SearchTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    time_bins: int = 24
    """For the search, the measurements of one kind between two robots are averaged into about this many time bins."""
    min_bin_width_s: float = 1.0
    """The shortest time bin, in seconds, in which the search averages measurements."""
    odometry_variance_factor: float = 5.0
    """The search multiplies the odometry variance by this factor, because neighboring measurements share that noise."""

    annulus_count: int = 8
    """A sampled pose of a robot must lie inside this many rings around the robots that measured its range."""
    annulus_sigmas: float = 3.0
    """The half width c, in standard deviations, of the ring in which a measured range places a robot.

    For a range d with the relative σ s, its radii are d·exp(∓cs).
    """
    grid_relative_width: float = 0.15
    """The ring in which a range places a robot is widened by this relative σ, for the spacing of sampled poses."""
    max_log_radius_ratio: float = 10.0
    """The largest log ratio between a measured range and the outer radius of the ring in which it places a robot."""
    min_measured_distance_m: float = 0.05
    """Shorter measured distances are raised to this value, because the search divides by them."""
    max_compared_measurements: int = 12
    """At most this many measurements of each kind are used to score a combination of two robots' candidate poses."""

    max_expansions: int = 5000
    """The A* search over combinations of candidate poses expands at most this many nodes, to bound time and memory."""
    fallback_beam_width: int = 100
    """The width of the beam search that continues the A* search after ``max_expansions`` nodes."""

    max_candidate_graphs: int = 20
    """The number of best combinations of the robots' candidate poses that are taken from the A* search."""
    reseed_candidates: int = 3
    """The number of candidate poses that are kept when one robot is searched for again while the others are fixed."""
    coarse_guesses: int = 20
    """The number of initial guesses that are optimized on the coarse graph (one pose per 5 s) with a convex kernel."""
    refined_guesses: int = 7
    """The number of optima of the coarse graph that are refined there with the configured kernels."""
    full_guesses: int = 3
    """The number of optima of the coarse graph that go on to the full graph, which costs ten times as much."""
    warm_samples: int = 6
    """The number of samples that are drawn around the best hypothesis."""

    max_bodies_for_triples: int = 12
    """Three neighboring robots or merged groups are mirrored together only if there are at most this many in all."""
    max_reflections: int = 16
    """The number of initial guesses with a mirrored subset of the team.

    Those with the smallest range errors are used.
    """
    tried_headings: int = 4
    """The number of evenly spaced headings that are tried for a robot that is mirrored or whose heading is unknown."""
    max_reflection_error_m: float = 3.0
    """When mirrored initial guesses are ranked, range errors are clipped to this many meters.

    Their headings are only approximate.
    """

    max_search_rounds: int = 4
    """The maximum number of search rounds around the best hypothesis. Each round starts from the previous best."""

    coarse_keyframes: int = 10
    """The number of keyframes between two poses of the coarse graph, on which initial guesses are optimized cheaply."""
    coarse_link_period_s: float = 1.0
    """The coarse graph keeps one measurement of each link in this time, if they have a robust kernel."""
    guess_sigma_m: float = 0.25
    """The error of an initial guess, which widens ranges that may be blocked until the guess has converged."""
    coarse_tolerance: float = 1e-2
    """The step tolerance on the coarse graph, in meters and radians. Its optima are only initial guesses."""
    coarse_iterations: int = 20
    """The maximum number of linear solves for one optimum of the coarse graph."""
    copy_tolerance: float = 0.1
    """Two guesses have reached the same optimum if no pose differs by more than this, in meters and radians."""
    hopeless_ratio: float = 4.0
    hopeless_nats: float = 100.0
    """A guess is dropped if its convex cost exceeds the best one by this multiple of it, plus this much.

    The margin is wide, because that cost knows no blocked link and no calibration.
    """
    variation_iterations: int = 8
    """A variation of the best optimum is dropped unless it is new and plausible after this many linear solves."""
    large_component_iterations: int = 100
    """The iteration limit when a large component is optimized on its coarse graph."""

    hypothesis_tolerance: float = 1e-4
    """The optimization of a hypothesis at a checkpoint ends when its step is below this size, in meters and radians."""
    hypothesis_iterations: int = 30
    """The maximum number of linear solves for one optimum of the full graph."""

    max_calibrated_segments: int = 12
    """In a larger set, all hypotheses share one calibration. Its many links hardly let a wrong one absorb an error."""
    least_scale: float = 0.05
    """The lower limit of a hypothesis's factor on an odometry scale, whose logarithm must exist."""

    offset_checkpoints: int = 3
    offset_window_s: float = 90.0
    """While wide offsets may fit, they are weighed once in this many checkpoints, by the data of this many seconds."""
    negligible_offset_nats: float = 1.0
    """Wide offsets that gain less on the coarse graph, and give the same distances, skip the full graph."""
    usual_shortest_distance_m: float = 3.0
    """The first guess of a wide offset is that the shortest ranges have this true length."""
    guessed_levels: int = 3
    refined_levels: int = 2
    """Distant levels are tried for this many robots, and the best so many of these guesses are refined."""

    max_hypotheses: int = 8
    """The largest number of alternative arrangements that are kept for robots that are not merged yet."""
    pruning_margin: float = 14.0
    """A hypothesis is dropped if its log probability mass is this far below the best."""
    coarse_pruning_margin: float = 30.0
    """The pruning margin in log probability mass on a coarse graph.

    It is wider because these masses are less accurate.
    """
    tie_margin: float = 0.02
    """A new optimum replaces a known duplicate only if its log probability mass is higher by this much."""
    calibration_probability: float = 0.9
    """A hypothesis with at least this probability can estimate the path-loss model."""

    update_keyframes: int = 20
    """Updates optimize only this many of the newest keyframes of a hypothesis. The older ones become a prior."""
    max_plausible_hypotheses: int = 4
    """With more plausible hypotheses than this, the search may have missed the mirror image of a beacon's position."""

    same_optimum_sigmas: float = 3.0
    """Two optima are treated as the same if their Mahalanobis distance is at most this value."""
    acceptance_probability: float = 0.999
    """The probability that a relative pose must reach, at consecutive checkpoints, to be accepted."""
    confirmations: int = 2
    """The number of consecutive checkpoints needed to accept a relative pose, or to report a segment as faulty."""
    max_pair_sigma_ratio: float = 0.25
    """A pair of robots is well determined if its position σ is at most this fraction of its distance."""
    min_ratio_distance_m: float = 5.0
    """When a position σ is compared with a distance, shorter distances are raised to this value."""
    max_heading_sigma_rad: float = 0.5
    """With a larger relative heading σ, two components may still rotate freely relative to each other."""
    max_group_sigma_ratio: float = 0.5
    """Two components may still rotate freely if a position σ is larger than this fraction of the distance."""

    lost_while_apart: float = 0.001
    """The probability that a robot's odometry has failed while no peer measured it."""

    fit_window_s: float = 30.0
    """A hypothesis is tested over this long, because the ranges may reveal wrong odometry only much later."""

    max_excerpt_segments: int = 6
    """When a large team is searched in subsets, at most this many robots represent a group that is already merged."""
    part_confirmations: int = 4
    """The value of ``confirmations`` when a subset of a large team is searched, which lacks some measurements."""
    part_lifetime_checkpoints: int = 6
    """If a subset of a large team is still unmerged after this many checkpoints, its robots are regrouped."""

    idle_window_s: float = 10.0
    """While no robot moves, the hypothesis keeps only the measurements of this many most recent seconds."""

    straightness_factor: float = 2.0
    """A path counts as straight if it deviates from a line by at most this many times the effect of odometry noise."""
    max_drift_fraction: float = 0.05
    """The largest plausible deviation of odometry from a straight line, as a fraction of the extent of the path."""

    verification_window_s: float = 30.0
    """A verification searches the data of this many seconds."""
    max_verified_segments: int = 8
    """A larger component is verified in neighborhoods of this many segments."""
    coarse_accuracy_share: float = 0.5
    """A solution stands at once if all optima of the coarse graph lie within this share of the accuracy from it."""
    contradiction_nats: float = 14.0
    """A solution is contradicted if another one lowers the cost of the recent data by this much."""
    blocked_nats_per_s: float = 0.5
    """A wrong solution gains this much for each second in which it makes a blocked link look clear.

    It is the typical gain of 32 false contradictions among simulated racks. The tracker has seen such a blockage begin.
    """

    close_pass_distance_m: float = 3.0
    """Two robots that come within this distance in meters have a close pass."""
    deformation_sigma_keyframes: float = 8.0
    """The σ of the Gaussian weight with which a trajectory is deformed around a close pass."""
    max_close_passes: int = 3
    """The maximum number of close passes that are tried. The closest ones are chosen."""


SEARCH = SearchTuning()
