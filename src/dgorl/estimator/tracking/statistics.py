"""The statistical values of the tracker, as data. ``benchmarks/fit`` fits some of them to logs with ground truth.

The core keeps those that it shares with the link and fault tests, and its thresholds for telling motion from noise.

A value is a standard deviation unless its name says otherwise. A scale is a natural logarithm, so 0.02 is 2 %. A cost
is a negative log probability in nats. A noise is a random walk, per √m, per √s or as its text says.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from dgorl.configuration import DeclaredType
from dgorl.estimator.sensors.odometry import SKID_TURN_SCALE


@dataclass(frozen=True)
class OdometryClass:
    """The errors of one class of odometry. The first six fields are the priors of the parameters of these names."""

    speed_scale: float
    turn_scale: float
    turn_asymmetry: float
    curvature: float
    """In rad/m."""
    yaw_rate_bias: float
    """In rad/s."""
    lag: float
    """In seconds."""
    forward_noise: float
    """In m/√m."""
    lateral_noise: float
    """In m/√m."""
    heading_noise: float
    """In radians, after driving one meter and turning half a radian in two seconds."""
    turning_noise: float
    """In m/√rad. A robot that turns does not pivot exactly about its origin."""
    typical_turn_scale: float = 1.0
    """The median of the true turn divided by the reported one."""
    command_log_odds: float = 0.0
    """The evidence for this class if the twists of a team repeat exactly, as only commands do."""


@dataclass(frozen=True)
class OdometryClasses:
    """The classes of odometry. Their scales and drifts are those of twelve real platforms, somewhat widened."""

    inertial: OdometryClass = OdometryClass(0.025, 0.006, 0.001, 0.0002, 0.0003, 0.07, 0.025, 0.025, 0.005, 0.012)
    """A gyro or a camera measures the turn."""
    drifting: OdometryClass = OdometryClass(0.1, 0.015, 0.002, 0.002, 0.004, 0.1, 0.06, 0.06, 0.012, 0.035)
    """The same with a gyro that has a bias, or a camera that misjudges distances."""
    encoders: OdometryClass = OdometryClass(0.03, 0.03, 0.006, 0.006, 0.0005, 0.1, 0.02, 0.014, 0.013, 0.012)
    """Wheels that grip."""
    slipping: OdometryClass = OdometryClass(0.045, 0.06, 0.015, 0.012, 0.0005, 0.1, 0.035, 0.035, 0.033, 0.025)
    """Omni wheels, a car's steering, or skid steering whose driver corrects the turns."""
    skidding: OdometryClass = OdometryClass(
        0.045, 0.12, 0.015, 0.01, 0.0005, 0.2, 0.045, 0.03, 0.064, 0.06, typical_turn_scale=SKID_TURN_SCALE
    )
    """Skid steering without that correction."""
    overturning: OdometryClass = OdometryClass(
        0.045, 0.12, 0.015, 0.01, 0.0005, 0.2, 0.02, 0.014, 0.064, 0.012, typical_turn_scale=SKID_TURN_SCALE
    )
    """The same with the position noise of encoders, so that accurate positions in a turn do not rule out skidding."""
    poor: OdometryClass = OdometryClass(0.065, 0.16, 0.02, 0.022, 0.003, 0.17, 0.06, 0.025, 0.08, 0.025, 1.0, 10.0)
    """Velocity commands, and anything else that is far off."""


def _odds_of_classes() -> dict[DeclaredType | None, dict[str, float]]:
    inertial = {"inertial": 1.0, "drifting": 0.2}
    return {
        None: {"encoders": 1.0, "poor": 0.2, "slipping": 0.6, "overturning": 0.05},
        "differential": {"encoders": 1.0, "poor": 0.1},
        "skid_steer": {"skidding": 1.0, "poor": 0.05, "slipping": 0.25, "overturning": 0.25},
        "omnidirectional": {"slipping": 1.0, "poor": 0.1},
        "ackermann": {"slipping": 1.0, "poor": 0.4, "skidding": 0.2},
        "gyro_aided": inertial,
        "visual_inertial": inertial,
        "commanded": {"poor": 1.0},
    }


@dataclass(frozen=True)
class SensorPriors:
    """The priors of the other calibration parameters: of the part that a team shares, and of each robot's own."""

    gyro_scale: float = 0.012
    gyro_bias_rad_s: float = 0.0004
    """What remains after the estimate at a standstill."""
    gyro_start_bias_rad_s: float = 0.015
    """The rest, until the first standstill."""
    creep: float = 0.7
    """The share of a very slow turn that is drift. A declared odometry type narrows it."""
    lever_arm_m: float = 0.04
    shared_range_offset_m: float = 0.126
    own_range_offset_m: float = 0.067
    """The offset of a pair is the sum of those of its two radios, each of which includes the shared one."""
    range_scale: float = 0.002
    """Without two surveyed beacons, a wider prior only lets the ranges take the blame for an error of all wheels."""
    surveyed_range_scale: float = 0.027
    range_delay_s: float = 0.13
    """Three of seven public recordings of UWB radios have a delay of 0.13 to 0.21 s."""
    rssi_at_1m_db: float = 11.0
    path_loss_exponent: float = 0.9
    rssi_offset_db: float = 2.5
    bearing_offset_rad: float = 0.1


@dataclass(frozen=True)
class FilterStatistics:
    """The values that the core reads as they are."""

    slow_time_s: float = 1.5
    """The correlation time of the slow error of a clear range or a bearing."""
    link_offset_time_s: float = 19.0
    """That of a link's offset, which depends on the directions of its antennas and on what surrounds them."""
    white_noise_samples: float = 30.0
    slow_error_samples: float = 3.0
    blocked_noise_samples: float = 10.0
    """The first guess of each noise is worth this many measurements."""
    noise_memory_s: float = 200.0
    """The statistics of the noise fade within this time, because floors, loads and surroundings change."""
    level_memory_s: float = 10.0
    """A level of the odometry noise becomes usual for the fault test within this time."""
    clipping_sigmas: float = 4.0
    """An innovation counts toward a statistic with at most this size."""
    freedom: float = 12.0
    """Innovations have Student's distribution with these degrees of freedom."""
    outlier_share: float = 0.005
    outlier_samples: float = 100.0
    """The first guess of the share of outliers is worth this many measurements."""
    outlier_scale_m: float = 2.0
    """The scale of their Cauchy distribution."""

    clear_time_s: float = 42.0
    blocked_time_s: float = 6.0
    """The first guesses of the mean time for which a link stays clear or blocked."""
    longest_blocked_time_s: float = 20.0
    """The limit on the latter, without which a wrong label would confirm itself."""
    excess_m: float = 0.9
    excess_sigma_m: float = 0.5
    """The mean and the standard deviation of a new excess."""
    large_excess_share: float = 0.1
    large_excess_m: float = 2.7
    large_excess_sigma_m: float = 2.0
    """The same for the rare obstacle that causes a much larger one."""
    least_excess_m: float = 0.2
    """A smaller excess is a slow error."""
    excess_time_s: float = 10.0
    """The mean time between jumps from one excess to another."""
    partial_jump_share: float = 0.5
    partial_jump_sigma_m: float = 1.0
    """In this share of its jumps, a link enters or leaves one of several obstacles, and changes by so much."""
    nlos_report_time_s: float = 0.5
    """A radio's reports of NLOS are independent after this time."""

    raising_cost: float = 3.0
    lowering_cost: float = 5.0
    """The cost of a change to more or to less odometry noise. Too little noise does more harm."""
    supplied_noise_cost: float = 4.5
    """The cost of a change to more noise if the user has supplied it."""
    odd_robot_cost: float = 5.8
    """The cost of one robot's leaving the class of its team."""
    team_change_cost: float = 7.0
    """That of the whole team's change to another class."""
    first_turn_cost: float = 3.0
    first_turn_rad: float = 1.5
    """The same until one robot has turned this far. Accurate straight driving says little about the turn scale."""
    failure_cost: float = 8.0
    recovery_cost: float = 1.0
    """The cost of the start and the end of a short failure of one robot's odometry."""
    failure_position_noise: float = 0.2
    failure_heading_noise: float = 0.2
    """The noise of such odometry, in m/√s and rad/√s."""
    stall_cost: float = 9.0
    stall_end_cost: float = 2.0
    """The cost of the start and the end of a stall in any one second."""
    accident_change_cost: float = 2.0
    """That of a change from a stall to a failure, or back."""
    lifting_cost: float = 2.0
    """That of a gyro missing turns during a failure, as when its robot is lifted or hit hard."""
    least_stall_speed: float = 0.05
    """No stall begins below this reported speed in m/s, because the ranges could not disprove it."""
    stall_position_noise: float = 0.05
    stall_heading_noise: float = 0.1
    """The noise of a stalled robot in m/√s and rad/√s, as measured on robots in a physics engine."""
    creep_speed: float = 0.04
    creep_cost: float = 1.0
    """Below this reported speed in m/s, a robot may stand at this cost. Some odometry has an offset at rest."""
    accident_memory_s: float = 30.0
    """The tracker can revise an accident until this long after its end."""

    short_shadowing_m: float = 1.5
    long_shadowing_m: float = 5.0
    """Shadowing decorrelates while both radios together travel one of these distances, which depends on the site."""
    shadowing_cost: float = 2.0
    """The cost of a change from one to the other."""

    tempering: float = 0.65
    """The published odds between modes are raised to this power, because the model is not exact."""

    tag_velocity_time_s: float = 10.0
    """The correlation time of a tag's velocity."""
    tag_rebirth_cost: float = 12.0
    """The cost of any other position that fits the newest measurements of a tag."""
    tag_turn_cost: float = 3.0
    """The cost of a sharp turn that leads to a tag's mirror image."""
    tag_turn_time_s: float = 1.5
    """Both cost more if the tag could not have reached that position in this time."""
    tag_antenna_time_s: float = 1000.0
    """The correlation time of the range offset of one antenna that measures a tag."""
    tag_body_excess_m: float = 0.4
    tag_body_sigma_m: float = 0.2
    """The mean and the standard deviation of the excess that a body adds to the ranges of all antennas of a robot."""
    tag_single_antenna_share: float = 0.2
    """One of a robot's antennas is blocked alone this often, relative to all of them together."""
    tag_bearing_walk_rad: float = 0.1
    """The noise in rad/√s of the error of a bearing that has wrapped or is reflected."""


@dataclass(frozen=True)
class TrackerStatistics:
    """Everything that the tracker assumes about robots and sensors that it has not seen yet."""

    classes: OdometryClasses = OdometryClasses()
    class_odds: Mapping[DeclaredType | None, Mapping[str, float]] = field(default_factory=_odds_of_classes)
    """For each odometry type, the odds of its classes: the usual one, the one with the widest priors, and others."""
    sensors: SensorPriors = SensorPriors()
    filter: FilterStatistics = FilterStatistics()

    shared_share: float = 0.5
    shared_mounting_share: float = 0.96
    """The share of a prior variance that the robots of a team have in common, and the same for lags and lever arms."""
    drift_time_s: float = 1000.0
    """A parameter drifts by the standard deviation of a robot's own part in this time."""
    gyro_bias_walk: float = 6e-5
    """The drift of a gyro's bias in rad/s/√s."""
    slip_s2_m: float = 0.045
    """The noise in m/√m for each m/s² of acceleration, along it. Tires slip in proportion to their traction force."""
    supplied_share: float = 0.37
    """A parameter whose value the user has supplied has this share of its usual standard deviation."""
    wrong_declaration_odds: float = 0.02
    """The odds against sensors being exact although all their noise and calibration are supplied."""
    wrong_scale_probability: float = 1 / 3
    """The probability that the ranges are at fault if all wheels disagree with them, and nothing else gives a scale."""
    odometry_levels: tuple[int, int] = (-2, 3)
    """The odometry noise lies between these powers of two times that of its class."""

    slow_range_error_m: float = 0.07
    slow_bearing_error_rad: float = 0.02
    """The first guesses of the slow error of a clear link, which multipath and antenna patterns cause."""
    link_offset_m: float = 0.062
    """The part of a range's offset that neither radio explains."""
    least_white_share: float = 0.01
    """The white noise and the shadowing keep at least this share of their assumed variance."""
    least_slow_share: float = 0.3
    """The same for the slow error of ranges and bearings, which the poses can hide."""


STATISTICS = TrackerStatistics()
