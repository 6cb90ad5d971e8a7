"""The tuning values of the maneuver planner."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Tuning:
    """The constants of the maneuver planner. Settings that depend on the robots are in ``Configuration``."""

    link_window_s: float = 5.0
    """Two robots are linked if one has measured the other within this time."""
    median_count: int = 5
    """The distance between two robots is the median of this many newest measurements, to reject two outliers."""
    distance_sigmas: float = 1.5
    """The safety margin on a measured distance between two robots, in standard deviations of a single measurement."""
    pose_sigmas: float = 2.0
    """The safety margin on an estimated relative pose in the clearance check, in standard deviations."""
    linear_angle_rad: float = 1.0
    """The largest uncertainty of a heading or bearing, in radians, that a few sigma points can represent."""
    shortest_duration_s: float = 1.0
    """A robot slows down until its maneuver is safe for this long, which covers a late update and braking."""
    gap_m: float = 0.2
    """Unless the clearance is supplied, it leaves at least this much between two bodies."""
    planning_margin_m: float = 0.5
    """A plan prefers this much room beyond the clearance, so that the robots rarely have to slow down."""
    retreat_spans_s: tuple[float, ...] = (5.0, 10.0)
    """Cars that are too close drive back to where they were one or two plans ago."""
    retreat_gain_m: float = 0.15
    """They do so if they were this much farther apart then. They stop if they come this much closer instead."""
    crowd_margin_m: float = 0.3
    """A robot has left a crowd once its neighbors are this much farther away than the clearance."""
    turn_s: float = 10.0
    """The robots of a crowd take turns of this length."""
    turns_per_round: int = 8
    """All but one of this many turns go to the robots with the fewest neighbors."""
    baseline_s: float = 2.0
    standing_m: float = 0.02
    """A robot leaves a crowd only while its neighbors have stayed within this distance for this long."""
    probing_speed_m_s: float = 0.04
    leaving_speed_m_s: float = 0.2
    """It has the first speed until its ranges show that its direction leads away, and then the second."""
    passing_cosine: float = 0.35
    """A direction with this cosine to a neighbor comes only 6 % closer to it."""
    starting_s: float = 180.0
    """``maneuvers.radius`` holds for this long after a robot's odometry has begun."""
    radius_share: float = 0.85
    """Arcs keep within this share of the radius, which leaves room for delays and for the errors of the odometry."""
    speed_shares: tuple[float, ...] = (1.0, 0.7, 0.5, 0.3, 0.15)
    """The shares of its speed with which an arc is tried, until it keeps within the radius."""
    rest_s: float = 2.5
    """A robot rests for this long once its gyro's bias is being measured, which averages the noise to 0.02°/s."""
    longest_rest_s: float = 6.0
    """No rest is requested later than this after a robot's first odometry, which may never report a standstill."""
    opening_turns: tuple[float, ...] = (0.9, -0.45, 0.65, -1.0, 0.3, -0.75)
    """The turn rates of successive robots without hypotheses, as shares of ``maneuvers.turn_rate``.

    Each robot adds a sinusoid to its ranges, whose phase gives a bearing. Only different frequencies can be separated.
    """
    candidate_turns: tuple[float, ...] = (0.0, 0.3, -0.3, 0.6, -0.6, 1.0, -1.0)
    """The turn rates among which each robot's maneuver is chosen, as shares of ``maneuvers.turn_rate``."""
    scored_links: int = 2
    """A robot's maneuver is optimized for only this many of its nearest untracked peers, which bounds the cost."""
    scored_hypotheses: int = 4
    """A plan tries to tell apart this many of the most probable hypotheses."""
    resolved_uncertainty: float = 0.9
    """Robots stop exploring once their uncertainty is below this fraction of the status limits.

    At 1 they would start and stop repeatedly.
    """
    marginal_uncertainty: float = 0.8
    """Above this fraction of the status limits, maneuvers are prepared in case a peer is lost within the next 5 s."""
    formation_heading_rad: float = 0.5
    formation_speed_share: float = 0.35
    """A robot follows a leader in formation if its heading and its mean speed differ by less than these two values."""
    formation_speed_m_s: float = 0.05
    """A formation that is slower than this, in m/s, gains uncertainty too slowly to need a maneuver."""
    weave_candidates: int = 3
    """At most this many followers are considered for a weave, a brief detour that reveals a formation's rotation."""
    weave_shares: tuple[float, ...] = (0.5, 0.75, 1.0)
    """The sizes that are tried for a robot's detour from its formation, as fractions of ``maneuvers.weave``."""
    weave_target: float = 0.8
    """A detour from a formation suffices if it lowers the uncertainty to this fraction of ``maneuvers.warning``."""
    weave_gain: float = 0.97
    """A detour from a formation is not worth driving if it leaves more than this fraction of the uncertainty."""


TUNING = Tuning()
