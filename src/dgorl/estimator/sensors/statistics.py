"""The statistical values of the tracker, and the priors that it shares with the factor graphs, as data.

Each number names its origin. A *measured* one compares recordings with their ground truth, and is rounded up. A
*fitted* one is adjusted to the tracker's results, as ``benchmarks/fit`` does. A *chosen* one rests on judgment.

The core keeps those that it shares with the link and fault tests, and its thresholds for telling motion from noise.

A value is a standard deviation unless its name says otherwise. A scale is a natural logarithm, so 0.02 is 2 %. A cost
is a negative log probability in nats. A noise is a random walk, per √m, per √s or as its text says.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from dgorl.configuration import DeclaredType


@dataclass(frozen=True, kw_only=True)
class OdometryModel:
    """The errors of one odometry model. The first seven fields are priors of the parameters of these names."""

    speed_scale: float
    turn_scale: float
    turn_asymmetry: float
    curvature: float
    """In rad/m."""
    yaw_rate_bias: float
    """In rad/s."""
    lag: float
    """In seconds."""
    creep: float
    """The share of a very slow turn that is drift. No range shows it, so only a declared type selects its model."""
    forward_noise: float
    """In m/√m."""
    lateral_noise: float
    """In m/√m."""
    heading_noise: float
    """In radians, after driving one meter and turning half a radian in two seconds."""
    turning_noise: float
    """In m/√rad. A robot that turns does not pivot exactly about its origin."""
    typical_turn_scale: float = 1.0  # chosen
    """The median of the true turn divided by the reported one."""
    command_log_odds: float = 0.0  # chosen
    """The evidence for this odometry model if the twists of a team repeat exactly, as only commands do."""


@dataclass(frozen=True)
class OdometryModels:
    """The odometry models. Their scales and drifts are those of twelve real platforms, somewhat widened."""

    inertial: OdometryModel = OdometryModel(
        speed_scale=0.025,  # measured
        turn_scale=0.006,  # measured
        turn_asymmetry=0.001,  # measured
        curvature=0.0002,  # measured
        yaw_rate_bias=0.0003,  # measured
        lag=0.07,  # measured
        creep=0.07,  # chosen
        forward_noise=0.025,  # fitted
        lateral_noise=0.025,  # fitted
        heading_noise=0.005,  # fitted
        turning_noise=0.012,  # chosen
    )
    """A gyro or a camera measures the turn."""
    drifting: OdometryModel = OdometryModel(
        speed_scale=0.1,  # measured
        turn_scale=0.015,  # measured
        turn_asymmetry=0.002,  # measured
        curvature=0.002,  # measured
        yaw_rate_bias=0.004,  # measured
        lag=0.1,  # measured
        creep=0.07,  # chosen
        forward_noise=0.06,  # chosen
        lateral_noise=0.06,  # chosen
        heading_noise=0.012,  # chosen
        turning_noise=0.035,  # chosen
    )
    """The same with a gyro that has a bias, or a camera that misjudges distances."""
    encoders: OdometryModel = OdometryModel(
        speed_scale=0.03,  # measured
        turn_scale=0.03,  # measured
        turn_asymmetry=0.006,  # measured
        curvature=0.006,  # measured
        yaw_rate_bias=0.0005,  # measured
        lag=0.1,  # measured
        creep=0.014,  # chosen
        forward_noise=0.02,  # fitted
        lateral_noise=0.014,  # fitted
        heading_noise=0.013,  # fitted
        turning_noise=0.012,  # chosen
    )
    """Wheels that grip."""
    slipping: OdometryModel = OdometryModel(
        speed_scale=0.045,  # measured
        turn_scale=0.06,  # measured
        turn_asymmetry=0.015,  # measured
        curvature=0.012,  # measured
        yaw_rate_bias=0.0005,  # measured
        lag=0.1,  # measured
        creep=0.014,  # chosen
        forward_noise=0.035,  # chosen
        lateral_noise=0.035,  # chosen
        heading_noise=0.033,  # fitted
        turning_noise=0.025,  # chosen
    )
    """Omni wheels, a car's steering, or skid steering whose driver corrects the turns."""
    skidding: OdometryModel = OdometryModel(
        speed_scale=0.045,  # measured
        turn_scale=0.12,  # measured
        turn_asymmetry=0.015,  # measured
        curvature=0.01,  # measured
        yaw_rate_bias=0.0005,  # measured
        lag=0.2,  # measured
        creep=0.014,  # chosen
        forward_noise=0.045,  # chosen
        lateral_noise=0.03,  # chosen
        heading_noise=0.064,  # fitted
        turning_noise=0.06,  # chosen
        typical_turn_scale=0.6,  # measured
    )
    """Skid steering without that correction, which turns 0.45 to 0.70 of what its wheels report."""
    poor: OdometryModel = OdometryModel(
        speed_scale=0.065,  # measured
        turn_scale=0.16,  # measured
        turn_asymmetry=0.02,  # measured
        curvature=0.022,  # measured
        yaw_rate_bias=0.003,  # measured
        lag=0.17,  # measured
        creep=0.7,  # chosen
        forward_noise=0.06,  # chosen
        lateral_noise=0.025,  # chosen
        heading_noise=0.08,  # fitted
        turning_noise=0.025,  # chosen
        command_log_odds=10.0,  # chosen
    )
    """Velocity commands, and anything else that is far off."""


def _odds_of_models() -> dict[DeclaredType | None, dict[str, float]]:
    inertial = {"inertial": 1.0, "drifting": 0.2}  # chosen
    return {
        None: {"encoders": 1.0, "poor": 0.2, "slipping": 0.6},  # chosen
        "differential": {"encoders": 1.0, "poor": 0.1},  # chosen
        "skid_steer": {"skidding": 1.0, "poor": 0.05, "slipping": 0.25},  # chosen
        "omnidirectional": {"slipping": 1.0, "poor": 0.1},  # chosen
        "ackermann": {"slipping": 1.0, "poor": 0.4, "skidding": 0.2},  # chosen
        "gyro_aided": inertial,
        "visual_inertial": inertial,
        "commanded": {"poor": 1.0},  # chosen
    }


def _odds_of_skidding() -> dict[DeclaredType | None, dict[str, float]]:
    return {None: {"encoders": 0.05, "slipping": 0.03}, "skid_steer": {"encoders": 0.25}}  # chosen


@dataclass(frozen=True)
class SensorPriors:
    """The priors of the other calibration parameters: of the part that a team shares, and of each robot's own."""

    gyro_scale: float = 0.012  # chosen
    gyro_bias_rad_s: float = 0.0004  # chosen
    """What remains after the estimate at a standstill."""
    gyro_start_bias_rad_s: float = 0.02  # chosen
    """The rest, until the first standstill."""
    lever_arm_m: float = 0.04  # chosen
    shared_range_offset_m: float = 0.126  # fitted
    own_range_offset_m: float = 0.067  # fitted
    """The offset of a pair is the sum of those of its two radios, each of which includes the shared one."""
    least_wide_offset_m: float = 1.0  # chosen
    """A smaller offset of a link lies within 4 σ of the narrow prior, whose heavy tail then suffices."""
    wide_offset_share: float = 0.15  # chosen
    offset_doubts_m: tuple[float, float] = (0.6, 0.85)  # chosen
    """While both priors fit equally, the wide one has this share of the published covariance, within these limits of σ.

    An error of 2 σ under the wide prior then stays within 5 published σ. There is no doubt if the two priors' distances
    differ by less than the upper limit, and the ranges soon show a much larger difference.
    """
    least_offset_gain: float = 0.25  # chosen
    """Wide offsets that gain less are not covered, or a column with good radios would never have a small σ."""
    unusual_range_m: float = 50.0  # chosen
    """Few robots are this far from all peers, so an antenna delay that was never set explains it equally well."""
    found_range_offset_m: float = 0.4  # chosen
    """The error of each radio's offset once a wide one has been found."""
    largest_uwb_noise_m: float = 0.3  # chosen
    """The statistics of multipath hold up to this white noise. Beyond it, the clutter grows in proportion."""
    coarseness_of_multipath: float = 2.0  # chosen
    """With this many times that noise, multipath mimics wide offsets. They are then only covered, and never adopted."""
    range_scale: float = 0.002  # chosen
    """Without two surveyed beacons, a wider prior only lets the ranges take the blame for an error of all wheels."""
    surveyed_range_scale: float = 0.027  # chosen
    range_delay_s: float = 0.13  # measured
    """Three of seven public recordings of UWB radios have a delay of 0.13 to 0.21 s."""
    rssi_at_1m_db: float = 11.0  # chosen
    path_loss_exponent: float = 0.9  # chosen
    """These priors include both WiFi (about −40 dBm at 1 m) and BLE (about −60 dBm)."""
    rssi_offset_db: float = 2.5  # chosen
    rssi_link_offset_db: float = 1.5  # chosen
    """The offset of each radio, and the rest of a pair's. The tracker counts the latter as shadowing."""
    bearing_offset_rad: float = 0.1  # chosen
    fix_mount_m: float = 0.3  # chosen
    """Each coordinate of the point that a source of fixes measures, unless it is supplied."""


@dataclass(frozen=True)
class FilterStatistics:
    """The values that the core reads as they are."""

    slow_time_s: float = 1.5  # fitted
    """The correlation time of the slow error of a clear range or a bearing."""
    link_offset_time_s: float = 19.0  # fitted
    """That of a link's offset, which depends on the directions of its antennas and on what surrounds them."""
    parked_aging: float = 0.002  # chosen
    """The errors of a range age by this share of the time while both ends are parked. Real ones stay within 2 cm."""
    offset_freedom: float = 3.0  # chosen
    """Range offsets have Student's distribution with these degrees of freedom, because few radios are calibrated."""
    white_noise_samples: float = 30.0  # chosen
    slow_error_samples: float = 3.0  # chosen
    blocked_noise_samples: float = 10.0  # chosen
    """The first guess of each noise is worth this many measurements."""
    hidden_slow_factor: float = 2.0  # measured
    """What the ranges show of their slow variance is multiplied by this, up to the usual variance.

    The poses absorb a part of that error. Of recorded errors of 0.07 m, the tracker finds about 0.05 m.
    """
    noise_memory_s: float = 200.0  # chosen
    """The statistics of the noise fade within this time, because floors, loads and surroundings change."""
    level_memory_s: float = 10.0  # chosen
    """A level of the odometry noise becomes usual for the fault test within this time."""
    clipping_sigmas: float = 4.0  # chosen
    """An innovation counts toward a statistic with at most this size."""
    freedom: float = 12.0  # chosen
    """Innovations have Student's distribution with these degrees of freedom."""
    outlier_share: float = 0.005  # chosen
    outlier_samples: float = 100.0  # chosen
    """The first guess of the share of outliers is worth this many measurements."""
    outlier_scale_m: float = 2.0  # chosen
    """The scale of their Cauchy distribution."""

    large_nlos_bias_share: float = 0.1  # chosen
    large_nlos_bias_m: float = 2.7  # chosen
    large_nlos_bias_sigma_m: float = 2.0  # chosen
    """The share, mean and σ of the rare NLOS bias that is far larger than those of ``links/nlos.hpp``."""
    partial_jump_share: float = 0.5  # chosen
    partial_jump_sigma_m: float = 1.0  # chosen
    """In this share of its jumps, a link enters or leaves one of several obstacles, and changes by so much."""
    clutter_bias: float = 0.03  # fitted
    clutter_sigma: float = 0.024  # fitted
    """The mean and the σ of the share that clutter adds to a range, apart from the obstacles whose onsets show."""
    clutter_travel_m: float = 22.0  # fitted
    """That share decorrelates while both ends of its link together travel this far."""
    clutter_cost: float = 5.0  # chosen
    """The cost of the start and the end of clutter."""
    clutter_time_s: float = 120.0  # chosen
    """The end of clutter is tried once in this time."""
    uncluttered_length_m: float = 3.0  # chosen
    clutter_steps_per_m_s: float = 1.0 / 90.0  # chosen
    """Beyond this length, a moving link in clutter has an obstacle every 6 m, of which each changes once in 15 s."""
    nlos_report_time_s: float = 0.5  # chosen
    """A radio's reports of NLOS are independent after this time."""

    raising_cost: float = 3.0  # chosen
    lowering_cost: float = 5.0  # chosen
    """The cost of a change to more or to less odometry noise. Too little noise does more harm."""
    supplied_noise_cost: float = 4.5  # chosen
    """The cost of a change to more noise if the user has supplied it."""
    odd_robot_cost: float = 5.8  # fitted
    """The cost of one robot's leaving the odometry model of its team."""
    other_turn_scale_cost: float = 3.1  # chosen
    """That of one robot's skidding although its team does not, or the reverse. It is as likely as a skidding team."""
    team_change_cost: float = 7.0  # chosen
    """That of the whole team's change to another odometry model."""
    failure_cost: float = 8.0  # chosen
    recovery_cost: float = 1.0  # chosen
    """The cost of the start and the end of a short failure of one robot's odometry."""
    failure_position_noise: float = 0.2  # chosen
    failure_heading_noise: float = 0.5  # measured
    """The noise of such odometry, in m/√s and rad/√s. In a physics engine, slipping wheels miss 0.43 rad a second."""
    stall_cost: float = 9.0  # chosen
    stall_end_cost: float = 2.0  # chosen
    """The cost of the start and the end of a stall in any one second."""
    odometry_fault_change_cost: float = 2.0  # chosen
    """That of a change from a stall to a failure, or back."""
    lifting_cost: float = 2.0  # chosen
    """That of a gyro missing turns during a failure, as when its robot is lifted or hit hard."""
    least_stall_speed: float = 0.05  # chosen
    """No stall begins below this reported speed in m/s, because the ranges could not disprove it."""
    stall_position_noise: float = 0.05  # measured
    stall_heading_noise: float = 0.1  # measured
    """The noise of a stalled robot in m/√s and rad/√s, as measured on robots in a physics engine."""
    creep_speed: float = 0.04  # chosen
    creep_cost: float = 1.0  # chosen
    """Below this reported speed in m/s, a robot may stand at this cost. Some odometry has an offset at rest."""
    odometry_fault_memory_s: float = 30.0  # chosen
    """The tracker can revise an odometry fault until this long after its end."""

    fault_cost: float = 6.0  # chosen
    """The cost of a fault of one robot at one time, which neither an obstacle nor an odometry fault explains."""
    confirming_keyframes: float = 3.0  # chosen
    """After a restart or a first fix, the links of a robot get this many keyframes to object to its pose."""
    largest_second_order_m: float = 0.05  # chosen
    """A Gaussian is split once the second-order term of a range or of a path exceeds this length."""

    short_shadowing_m: float = 1.5  # chosen
    long_shadowing_m: float = 5.0  # chosen
    """Shadowing decorrelates while both radios together travel one of these distances, which depends on the site."""
    shadowing_cost: float = 2.0  # chosen
    """The cost of a change from one to the other."""

    height_walk: float = 0.023  # measured
    """The drift of a height offset in m/√s. It is the RMS of eight runs of visual-inertial odometry on EuRoC."""
    fast_height_walk: float = 0.12  # chosen
    """The other rate that competes with it. A barometer can drift by 2 m in five minutes."""

    tempering: float = 0.65  # fitted
    """The published odds between modes are raised to this power, because the model is not exact."""

    map_error_travel_m: float = 5.0  # chosen
    """The error of a fix with a heading comes from a map or a dock. It changes while its robot travels this far."""
    gnss_error_time_s: float = 40.0  # measured
    """The error of a fix without a heading changes in this time, as that of GNSS does."""
    gnss_shared_share: float = 0.5  # chosen
    """All receivers on a site have this share of their variance in common."""
    wrong_fix_sigmas: float = 5.0  # chosen
    wrong_fix_m: float = 0.5  # chosen
    wrong_fix_rad: float = 0.2  # chosen
    """A wrong fix is so many σ off, and by one of these amounts. Smaller errors may come from timestamps or mounts."""
    fix_pause_s: float = 10.0  # chosen
    """After this time without a fix, a source is silent, and its next fix is judged without regard to the last."""
    fix_yaw_rad: float = 0.05  # chosen
    fix_delay_s: float = 0.15  # chosen
    """The prior σ of the rotation of a source's frame, and of the age of its fixes at their timestamps."""
    gnss_freedom: float = 1.0  # fitted
    """The lasting error of a position has Student's distribution with these degrees of freedom."""
    large_error_sigmas: float = 12.0  # measured
    """After an outage, that error has so many times its stated σ. In the NCLT recordings, it is about 40 m."""
    large_error_time_s: float = 40.0  # fitted
    """Its variance returns to the usual one within this time, unless the error stays large."""
    recovered_error_scale: float = 5.0  # chosen
    """A source is no longer reported as degraded once that variance is below this multiple of the stated one."""
    usual_error_sigmas: float = 3.0  # chosen
    disagreement_time_s: float = 120.0  # chosen
    """A larger error may be the odometry's. In this time, the world position gains the square of it as variance."""
    longest_error_s: float = 240.0  # measured
    """A source is wrong if its error stays large for longer. The longest in the NCLT recordings lasts 218 s."""

    tag_velocity_time_s: float = 10.0  # chosen
    """The correlation time of a tag's velocity."""
    tag_rebirth_cost: float = 12.0  # chosen
    """The cost of any other position that fits the newest measurements of a tag."""
    tag_turn_cost: float = 3.0  # chosen
    """The cost of a sharp turn that leads to a tag's mirror image."""
    tag_turn_time_s: float = 1.5  # chosen
    """Both cost more if the tag could not have reached that position in this time."""
    tag_antenna_time_s: float = 1000.0  # chosen
    """The correlation time of the range offset of one antenna that measures a tag."""
    tag_body_bias_m: float = 0.4  # chosen
    tag_body_sigma_m: float = 0.2  # chosen
    """The mean and the σ of the NLOS bias that a body adds to the ranges of all antennas of a robot."""
    tag_single_antenna_share: float = 0.2  # chosen
    """One of a robot's antennas is blocked alone this often, relative to all of them together."""
    tag_bearing_walk_rad: float = 0.1  # chosen
    """The noise in rad/√s of the error of a bearing that has wrapped or is reflected."""


@dataclass(frozen=True)
class ObstacleStatistics:
    """What racks and walls do to ranges. ``cpp/dgorl/obstacles/site.hpp`` describes the model."""

    nlos_bias_m: float = 0.2  # chosen
    nlos_bias_log_sigma: float = 1.0  # chosen
    """The median and the logarithmic σ of the mean NLOS bias of one obstacle, over all sites.

    Real chairs add 0.01 m, and loaded racks 0.22 to 0.25 m. Blocked links in a real office have a median of 0.84 m.
    """
    nlos_bias_sigma_m: float = 0.12  # chosen
    nlos_bias_sigma_share: float = 0.2  # chosen
    """The σ of that mean within a class. It is this share of the class's size if that is more."""
    nlos_bias_travel_m: float = 6.0  # chosen
    """A link weighs the classes once in this travel of both ends. Until then, it crosses the same obstacles."""
    nlos_bias_memory: float = 100.0  # chosen
    """The classes are weighed by so many of these counts, because a site has different parts."""
    mapped_spread: float = 2.0  # measured
    """The variance of one obstacle's NLOS bias, divided by its squared mean. Those racks have 1.9 to 3.1."""
    mapped_travel_m: float = 3.0  # chosen
    """The NLOS bias decorrelates while both ends of its link together travel this far."""
    blur_m: float = 0.15  # chosen
    """The σ by which the rays scatter around each antenna, for errors of the map and of the poses."""
    largest_sigma_m: float = 3.0  # chosen
    """A world position that is less certain could lie in another aisle, so the map does not apply to it."""
    clear_length_m: float = 3.0  # chosen
    spacing_m: float = 10.0  # chosen
    largest_count: float = 1.0  # chosen
    """Without a world pose, a link has the map's mean number of obstacles for its length, within these limits.

    It is clear up to the first length, and then meets at most one obstacle in the second, up to that count. A long
    range arrives only through few obstacles, as along an aisle.
    """
    unmapped_spread: float = 3.0  # chosen
    unmapped_travel_m: float = 12.0  # chosen
    """The spread and the travel without a world pose. They include the error of the number of obstacles."""
    longest_run: float = 20.0  # chosen
    """Where an NLOS bias has no state, its variance counts once for each range that shares it, up to this number."""
    longest_searched_run: float = 10.0  # chosen
    """That limit in a graph without world poses. The search needs the changes of a range, which the NLOS bias keeps."""
    matched_length_m: float = 5.0  # chosen
    """The odometry gives the shape of this much of a path to about ``blur_m``."""
    matching_travel_m: float = 1.0  # chosen
    """That path is matched with the map whenever its robot has driven this far. Wall crossings fade over as much."""
    wall_crossing_cost: float = 1.5  # chosen
    """The cost in nats of a wall, or a meter of an obstacle, in each of the four matches of a path that crosses it.

    A mapped door may have opened. Twice this cost would hold a pose back by a meter there.
    """
    map_failure_share: float = 1e-4  # chosen
    map_failure_samples: float = 5.0  # chosen
    """The least share of paths for which the map does not hold at all, and how many matches that guess is worth."""
    map_failure_memory_m: float = 50.0  # chosen
    """That share is estimated over this much of each robot's travel."""


@dataclass(frozen=True)
class TrackerStatistics:
    """Everything that the tracker assumes about robots and sensors that it has not seen yet."""

    odometry_models: OdometryModels = OdometryModels()
    model_odds: Mapping[DeclaredType | None, Mapping[str, float]] = field(default_factory=_odds_of_models)
    """For each odometry type, the odds of its models: the usual one, the one with the widest priors, and others."""
    skid_odds: Mapping[DeclaredType | None, Mapping[str, float]] = field(default_factory=_odds_of_skidding)
    """The odds of the noise of these models with the turn scale of skidding, which straight driving does not show."""
    sensors: SensorPriors = SensorPriors()
    filter: FilterStatistics = FilterStatistics()
    obstacles: ObstacleStatistics = ObstacleStatistics()

    shared_share: float = 0.5  # chosen
    shared_mounting_share: float = 0.96  # chosen
    """The share of a prior variance that the robots of a team have in common, and the same for lags and lever arms."""
    shared_turn_share: float = 0.9  # chosen
    """That of the turn scale in a factor graph, which has no odometry models that let the whole team skid."""
    drift_time_s: float = 1000.0  # chosen
    """A parameter drifts by the standard deviation of a robot's own part in this time."""
    gyro_bias_walk: float = 6e-5  # chosen
    """The drift of a gyro's bias in rad/s/√s."""
    slip_s2_m: float = 0.045  # chosen
    """The noise in m/√m for each m/s² of acceleration, along it. Tires slip in proportion to their traction force."""
    supplied_share: float = 0.37  # chosen
    """A parameter whose value the user has supplied has this share of its usual standard deviation."""
    wrong_declaration_odds: float = 0.02  # chosen
    """The odds against sensors being exact although all their noise and calibration are supplied."""
    wrong_scale_probability: float = 1 / 3  # chosen
    """The probability that the ranges are at fault if all wheels disagree with them, and nothing else gives a scale."""
    optimism_factor: float = 2.0  # chosen
    """The factor on a covariance that has lost a correlation, such as that of a pose with the calibration."""
    odometry_levels: tuple[int, int] = (-2, 3)  # chosen
    """The odometry noise lies between these powers of two times that of its model."""

    slow_range_error_m: float = 0.07  # fitted
    slow_bearing_error_rad: float = 0.02  # chosen
    """The first guesses of the slow error of a clear link, which multipath and antenna patterns cause."""
    link_offset_m: float = 0.062  # fitted
    """The part of a range's offset that neither radio explains."""
    least_white_share: float = 0.01  # chosen
    """The white noise and the shadowing keep at least this share of their assumed variance."""
    least_slow_share: float = 0.3  # chosen
    """The same for the slow error of ranges and bearings, which the poses can hide."""

    def odometry_models_of(self, kind: DeclaredType | None) -> list[tuple[OdometryModel, float]]:
        """Return the odometry models that an odometry type allows, with their odds."""
        odometry_models = self.odometry_models
        kind = kind if kind in self.model_odds else None
        turns = {name: getattr(odometry_models.skidding, name) for name in ("typical_turn_scale", "turn_scale")}
        return [(getattr(odometry_models, name), odds) for name, odds in self.model_odds[kind].items()] + [
            (replace(getattr(odometry_models, name), **turns), odds)
            for name, odds in self.skid_odds.get(kind, {}).items()
        ]


STATISTICS = TrackerStatistics()
