"""The tuning values of the guard."""

from dataclasses import dataclass


@dataclass(frozen=True)
class GuardTuning:
    """The times, margins and gains of the guard. They were chosen with recorded indoor UWB errors."""

    oldest_estimate_s: float = 1.0
    """An older estimate stops the robot. Updates come twice as often by default."""
    oldest_own_odometry_s: float = 1.5
    """So does older odometry of the robot itself. The slowest that the estimator supports has 1 Hz."""
    reaction_s: float = 0.3
    """The time from a measurement until the wheels respond, for an estimate without any age."""

    oldest_peer_odometry_s: float = 0.9
    """A peer with older odometry may move in any way. Live agents send theirs every 0.5 s."""
    silence_s: float = 1.2
    """A peer without odometry and ranges for this long is taken to stand where it was."""
    largest_pose_sigma_m: float = 0.4
    largest_tag_sigma_m: float = 0.15
    """A more uncertain position says less about the next meter than the ranges do. A tag has no odometry."""
    contradiction_m: float = 0.25
    doubt_s: float = 1.5
    """If the ranges differ this much from a pose, the guard also follows these ranges for this long."""
    reach_m: float = 3.0
    """Particles follow a peer from this far beyond the stopping distance, so that they know its side in time."""
    fastest_speed: float = 30.0
    """A faster command, in m/s, does not widen that reach."""
    forgotten_sigma_m: float = 1.5
    """The place of a silent peer is forgotten once it is this uncertain."""

    unexplained_speed: float = 0.1
    """A distance may change this much faster than the odometry of both robots says, in m/s."""
    excess_s: float = 2.5
    largest_excess_m: float = 0.8
    """The excess of a reflection fades with this time constant, and is at most this long."""

    particles: int = 192
    renewal_s: float = 0.3
    """The particles of a peer are resampled and scattered this often."""
    range_sigma_m: float = 0.05
    """The white noise of a range."""
    range_drift: float = 0.14
    """Multipath changes the error of a range by this many meters per √m that the two robots travel."""
    range_drift_at_rest: float = 0.02
    """The same in meters per √s."""
    largest_growth_m: float = 0.12
    """A longer range counts as only this much too long, because reflections lengthen ranges."""
    lost_m: float = 0.45
    lost_after_s: float = 1.5
    """The particles restart if the ranges are this much shorter at once, or this much longer for this long."""
    position_drift: float = 0.06
    silent_drift: float = 0.03
    heading_drift: float = 0.12
    """Odometry errs by this many meters and radians per √m of travel. This includes what few particles need.

    Those of a silent peer are not weighted, so they get only the ``silent_drift``.
    """
    fresh_share: float = 0.08
    """This share of the particles gets a random bearing per meter of travel, in case all others are wrong."""
    peer_speed: float = 0.7
    speed_change_rate: float = 0.5
    start_rate: float = 0.15
    wander: float = 0.7
    """A peer without odometry has up to this speed in m/s, and turns by ``wander`` in rad/√s.

    It changes its speed this often per second while it moves, and at the ``start_rate`` while it stands.
    """
    near_speed_share: float = 0.15
    near_speed_gain: float = 1.0
    """A near peer has a guard too. It has this share of its speed at the least gap, and this much more per meter."""
    coasting_s: float = 0.5
    """A peer that loses power stops as if it had kept its speed for up to this long."""

    pose_margin_m: float = 0.12
    pose_sigmas: float = 2.0
    """The gap to a located peer is this margin plus this many σ of its distance."""
    range_margin_m: float = 0.42
    """The gap to a peer that is known by its ranges alone. It covers their unknown offset and their slow errors."""
    calibrated_margin_m: float = 0.3
    """The same for a peer that has been located before, so that the offset is known."""
    silent_margin_m: float = 0.08
    silent_sigmas: float = 2.3
    """The gap to a silent peer, and how many σ of its distance are added."""
    bearing_sigmas: float = 1.0
    """The speed toward a peer counts with this many σ of its uncertainty."""
    retreat_gain: float = 1.5
    largest_retreat: float = 0.5
    """Within a margin, a robot must drive away: by this cosine per meter of depth, and at most by this."""
    creep_speed: float = 0.1
    """A standing robot learns no bearing, so it may creep at this speed in m/s near an unlocated peer."""
    creep_cosine: float = 0.1
    """It may not creep in a direction whose expected cosine to the peer is larger."""
    patience_s: float = 3.0
    impatience: float = 0.05
    largest_impatience: float = 0.4
    """After standing for this long, that cosine grows by this much per second, and at most by the last value."""
    passing_speed: float = 0.12
    passing_gain: float = 0.6
    """Beside a peer with ranges alone, the speed is at most this in m/s, plus this per meter beyond a gap."""
    least_gap_m: float = 0.25
    approach_m: float = 0.06
    """Within the least gap, a robot blames its own motion if the distance shrinks by this much."""

    course_s: float = 0.4
    """The wanted course is the heading that the wanted command reaches after this time."""
    horizon_s: float = 3.0
    """A detour begins if the wanted course meets an obstacle within this time."""
    slowest_detour: float = 0.3
    """A slower robot looks as far ahead as one with this speed in m/s."""
    threat_weight: float = 1.0
    """The share of the speed that it costs to head straight for an obstacle."""
    detour_gap_m: float = 0.12
    """A detour leaves this much more than the margin, so that it needs no braking."""
    detour_cost: float = 0.45
    right_bonus: float = 0.05
    side_bonus: float = 0.27
    """The shares of the speed that a radian off the course costs, and that the right and the present side are worth."""
    turn_gain: float = 3.0
    turn_rate: float = 1.5
    """A detour turns at this rate per radian of heading error, in 1/s, and at most at this rate in rad/s."""
    spot_turn_s: float = 3.0
    """A detour ends once the controller has wanted only to turn for this long."""
    cruise_decay: float = 0.015
    """The speed that was wanted before a detour is forgotten at this rate, in m/s²."""
    course_share: float = 0.7
    """The wanted speed is taken to fall with the cosine of the heading error. This share of that error counts."""
    largest_heading_error: float = 1.3
    """A detour turns no further than to this error in radians, which leaves a quarter of the speed."""
    unreachable_rad: float = 0.25
    """A robot at that limit has stalled if its detour needs this much more."""
    turn_lag_s: float = 0.15
    """A turn goes on for this long after its command has ended."""
    reversing_rad: float = 2.0
    """A robot reverses if the open direction is farther from its heading."""
    stalled_share: float = 0.25
    stalled_s: float = 0.8
    """A robot that is slower than this share of what it could be for this long on a detour backs away."""
    attempts: int = 5
    hopeless_rad: float = 1.0
    """A stalled robot tries the other side after this many attempts, or if its course lies this far over there."""
    facing_rad: float = 0.5
    """The course is known well enough for that while it is this close to the heading."""
    rounding_s: float = 10.0
    wrong_side_rad: float = 2.0
    """It keeps to its side for this long, by avoiding this sector on the other side of the obstacle."""
    known_bearing: float = 0.7
    """It gives that up if the mean of the obstacle's possible directions is shorter."""
    backing_speed: float = 0.4
    backing_m: float = 0.5
    backing_s: float = 3.5
    backing_rad: float = 2.7
    """It does so at up to this speed in m/s, by this distance or for this long, and at this angle to its course."""


TUNING = GuardTuning()
