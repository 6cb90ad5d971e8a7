"""The tuning values of the guard."""

from dataclasses import dataclass

from dgorl.drive_permit import HARMLESS_SPEED


@dataclass(frozen=True)
class GuardTuning:
    """The times, margins and gains of the guard. They were chosen with recorded indoor UWB errors."""

    oldest_estimate_s: float = 1.0
    """An older estimate stops the robot. Updates come twice as often by default."""
    oldest_own_odometry_s: float = 1.5
    """So does older odometry of the robot itself. The slowest that the estimator supports has 1 Hz."""
    cycle_s: float = 0.1
    """Data of this age is as new as a control cycle can have it."""
    late_odometry_s: float = 0.35
    """With older odometry, the commands say more about the robot's present motion."""
    reaction_s: float = 0.3
    """The least time from a measurement until the wheels respond, for an estimate without any age."""
    harmless_speed: float = HARMLESS_SPEED - 0.02
    """The speed in m/s wherever something may be. It is harmless even if the base drives 15 % too fast."""
    first_ranges_s: float = 3.0
    """The robot has that speed for this long after its start, unless it has ranges to all members by then."""
    starting_s: float = 6.0
    """For this long after its start, a robot with a goal in the team frame takes the rests of its maneuvers."""

    assumed_latency_s: float = 1.0
    """A base follows its commands this late, until its odometry has shown otherwise."""
    latency_tolerance: float = 1.3
    latency_evidence: float = 0.002
    """A delay fits if its squared error is at most this factor of the least one, plus this many m²/s."""
    latency_memory_s: float = 10.0
    """The errors fade within this much time of changing speed."""
    ignored_s: float = 0.6
    """The wheels ignore a command if they still stand this long after it should have taken effect."""
    widest_dead_band: float = 0.45
    """A base that ignores this speed in m/s does not drive in that direction at all."""
    usual_dead_band: float = 0.25
    """Nor does it reverse if it ignores this speed backward, and twice the one that it ignores forward."""
    dead_band_growth: float = 1.3
    short_move_m: float = 0.04
    """A short move has this factor of the ignored speed, and about this length."""
    dead_band_memory_s: float = 60.0
    """After this time, slow commands are tried again, because the base may only have been blocked."""

    scatter_ranges: int = 31
    """The scatter of a tag's link is the median over this many ranges."""
    largest_clear_scatter_m: float = 0.1
    blocked_scatter_ratio: float = 1.7
    """A link is blocked if it scatters this many times as much as when it was clear, which is at most the first."""
    excess_per_scatter: float = 14.0
    longest_blockage_m: float = 1.8
    """Its ranges may then be too long by this factor of the added scatter, and at most by what a body adds."""

    oldest_peer_odometry_s: float = 0.9
    """A peer with older odometry may move in any way. Live agents send theirs every 0.5 s."""
    silence_s: float = 1.2
    """A peer without odometry and ranges for this long has fallen silent."""
    same_split_s: float = 10.0
    """Peers that fall silent within this time count as one part of a split team."""
    sure_reach_m: float = 5.0
    """Two radios that measure each other have ranges within this distance, even through a wall."""
    gap_share: float = 0.4
    """Two robots that have ranges, but lack each other's odometry, each stop within this share of their gap."""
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
    tail_sigmas: float = 0.5
    """Within this many σ of a sample of that place, the robot has the harmless speed."""
    out_of_reach_m: float = 15.0
    """A peer that has traveled this far without any range has left the reach of the radios."""
    reach_share: float = 0.9
    """One that falls silent beyond that distance, and beyond this share of the longest range, may still be driving."""
    longest_wait_s: float = 60.0
    """A robot waits this long before a dead peer's place or a vanished echo. Somebody may have taken that away."""
    maneuver_room_m: float = 3.0
    """A robot that lacks the pose for its boundary may creep this far to find it. A maneuver needs that much room."""
    wall_gap_m: float = 0.05
    """The gap to a mapped wall or a point beside the robot. It is small, so that a robot fits through doors."""
    middle_m: float = 0.1
    """A robot is in the middle of a passage if its distances to both sides differ by less than this."""
    blind_zone_m: float = 1.0
    steady_echo_s: float = 1.0
    """An echo that has lasted this long, and ends within that distance of the robot, has entered a blind zone."""
    echo_memory_s: float = 4.0
    """Any other echo stops the robot for this long after its end. A detour leads past its place in that time."""
    largest_smear_m: float = 0.2
    """A scan may be a cycle late. An echo that the robot's turn displaces by more than this is not remembered."""
    echo_sigmas: float = 3.0
    """An echo within this many σ of a peer's body comes from that peer."""
    pushing_s: float = 1.5
    """A robot that pushes for this long without advancing has touched something."""
    contact_memory_s: float = 10.0
    """It tries again after this time, because an emergency stop feels the same."""

    unexplained_speed: float = 0.1
    """A distance may change this much faster than the odometry of both robots says, in m/s."""
    excess_s: float = 2.5
    largest_excess_m: float = 0.8
    """The excess of a reflection fades with this time constant, and is at most this long."""
    largest_jump_m: float = 3.0
    agreeing_ranges: int = 5
    """No obstacle lengthens a range by this much at once. Such ranges count only if this many agree."""
    carrying_speed: float = 3.0
    """Nobody carries a robot faster, in m/s."""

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
    long_tolerance: float = 0.7
    """For the same reason, it weighs against a particle with only this share of its error."""
    lost_m: float = 0.45
    lost_after_s: float = 1.5
    """The particles restart if the ranges are this much shorter at once, or this much longer for this long."""
    position_drift: float = 0.06
    silent_drift: float = 0.03
    heading_drift: float = 0.12
    """Odometry errs by this many meters and radians per √m of travel. This includes what few particles need.

    Those of a silent peer are not weighted, so they get only the ``silent_drift``.
    """
    turn_scale_sigma: float = 0.03
    veer_sigma: float = 0.015
    """The robot's own heading errs by this share of its turns, and by this many radians per meter."""
    wheel_walk: float = 0.01
    gyro_walk: float = 0.002
    """The heading of a team frame also errs at random, by this many radians per √m with wheels, and with a gyro."""
    commanded_drift: float = 0.3
    """If only its commands tell its motion, that heading errs by this many radians per √rad."""
    ring_drift: float = 0.05
    """A silent peer's region widens by this share of the robot's travel, and at most by ``forgotten_sigma_m``."""
    fresh_share: float = 0.08
    """This share of the particles gets a random bearing per meter of travel, in case all others are wrong."""
    peer_speed: float = 0.7
    speed_change_rate: float = 0.5
    start_rate: float = 0.15
    wander: float = 0.7
    """A peer without odometry has up to this speed in m/s, and turns by ``wander`` in rad/√s.

    A body that is faster than 1 m/s has that many times the speed. It changes its speed this often per second while
    it moves, and at the ``start_rate`` while it stands.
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
    """That to a located peer need not exceed this where its ranges agree with its pose."""
    height_sigmas: float = 3.0
    """A robot passes over a peer only if that is lower by this many σ."""
    bearing_tail: float = 1.25
    """The last bearing of a peer that falls silent counts with this multiple of its σ, because nothing corrects it."""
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
    creep_retreat: float = 2.5
    """Within the margin, a creep must lead this many times as steeply away, because its bearing is rough."""
    patience_s: float = 3.0
    impatience: float = 0.05
    largest_impatience: float = 0.4
    """After standing for this long, that cosine grows by this much per second, and at most by the last value."""
    passing_speed: float = 0.12
    passing_gain: float = 0.6
    """Beside a peer with ranges alone, the speed is at most this in m/s, plus this per meter beyond a gap."""
    passing_gap_m: float = 0.2
    """A path leaves this much more than the margin to such a peer, which gains more time than it costs."""
    least_gap_m: float = 0.25
    approach_m: float = 0.06
    """Within the least gap, a robot blames its own motion if the distance shrinks by this much."""

    horizon_s: float = 4.0
    """The planner looks this far ahead."""
    replanning_s: float = 0.25
    """It keeps its direction for this long. The speed limits apply in every cycle."""
    predicted_s: float = 1.5
    """A peer keeps its velocity for about this long."""
    slowest_detour: float = 0.3
    """A slower robot looks as far ahead as one with this speed in m/s."""
    detour_gap_m: float = 0.15
    silent_gap_m: float = 0.45
    """A path leaves at least this gap to each sample of a peer, and this one to that of a silent peer."""
    forgiven_m: float = 0.1
    """A path that intrudes this far is worth a quarter of a free one."""
    free_enough: float = 0.9
    """The direct path is taken if it is worth this much, and no direction allows more speed."""
    time_cost: float = 0.5
    slowness_weight: float = 0.3
    """A path that loses the whole horizon is worth this much less. This share of a slow first leg counts as lost."""
    openness_weight: float = 0.8
    persistence: float = 0.3
    right_bonus: float = 0.02
    """The worth of the highest safe speed, of the last direction, and of the right, on which robots pass each other."""
    turn_gain: float = 2.5
    turn_rate: float = 1.5
    """A robot turns at this rate per radian of heading error, in 1/s, and at most at this rate in rad/s."""
    rolling_turn_rad: float = 0.5
    """A smaller turn costs no time."""
    reversing_rad: float = 2.0
    backing_speed: float = 0.4
    """A robot reverses into a detour that is farther from its heading, at up to this speed in m/s."""
    backing_m: float = 0.6
    """It tries to advance again after this distance."""
    stalled_s: float = 0.5
    backing_cost: float = 0.1
    """It reverses only after it has stalled for this long, and such a path is worth this much less."""
    inferred_goal_m: float = 2.5
    """The goal of a controller is taken to lie this far along its course."""
    intent_memory_s: float = 10.0
    new_goal_rad: float = 2.5
    """Its speed and direction from before a detour fade with this time constant, unless it turns this far away."""
    rejoining_s: float = 2.0
    """The time constant once the detour has ended."""
    arrival_m: float = 0.1
    """A robot stops within half of this from its goal, and sets off again beyond all of it and the goal's σ."""
    futile_s: float = 5.0
    """A hindered robot is blocked if it has come no closer to its goal for this long."""
    known_bearing: float = 0.9
    """An obstacle can occupy a goal if the mean of its possible directions is this long."""


TUNING = GuardTuning()
