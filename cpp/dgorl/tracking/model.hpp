// What the tracker assumes about the sensors. Python supplies every value: see
// estimator/sensors/statistics.py.
#pragma once

#include <optional>
#include <vector>

#include "dgorl/links/nlos.hpp"
#include "dgorl/obstacles/site.hpp"
#include "dgorl/se2.hpp"

namespace dgorl {

constexpr int kNoParameter = -1, kNoRobot = -1;

// The fields of the Python class FilterStatistics, which explains them.
// clang-format off
#define DGORL_FILTER_STATISTICS(X) \
  X(slow_time_s) X(link_offset_time_s) X(offset_freedom) X(white_noise_samples) X(slow_error_samples) \
  X(hidden_slow_factor) X(other_turn_scale_cost) X(fault_cost) X(confirming_keyframes) \
  X(largest_second_order_m) \
  X(blocked_noise_samples) X(noise_memory_s) X(level_memory_s) X(clipping_sigmas) X(freedom) \
  X(outlier_share) X(outlier_samples) X(outlier_scale_m) X(parked_aging) \
  X(large_nlos_bias_share) X(large_nlos_bias_m) \
  X(large_nlos_bias_sigma_m) X(partial_jump_share) X(partial_jump_sigma_m) \
  X(clutter_bias) X(clutter_sigma) X(clutter_cost) X(clutter_time_s) \
  X(clutter_travel_m) X(uncluttered_length_m) X(clutter_steps_per_m_s) \
  X(nlos_report_time_s) X(raising_cost) X(lowering_cost) X(supplied_noise_cost) X(odd_robot_cost) \
  X(team_change_cost) X(failure_cost) X(recovery_cost) \
  X(failure_position_noise) X(failure_heading_noise) X(stall_cost) X(stall_end_cost) \
  X(odometry_fault_change_cost) X(lifting_cost) X(least_stall_speed) X(stall_position_noise) \
  X(stall_heading_noise) X(creep_speed) X(creep_cost) X(odometry_fault_memory_s) X(short_shadowing_m) \
  X(long_shadowing_m) X(shadowing_cost) X(tempering) \
  X(map_error_travel_m) X(gnss_error_time_s) X(gnss_shared_share) X(wrong_fix_sigmas) X(wrong_fix_m) \
  X(wrong_fix_rad) X(fix_pause_s) X(fix_yaw_rad) X(fix_delay_s) X(gnss_freedom) X(usual_error_sigmas) \
  X(large_error_sigmas) X(large_error_time_s) X(disagreement_time_s) X(longest_error_s) \
  X(recovered_error_scale) X(height_walk) X(fast_height_walk) \
  X(tag_velocity_time_s) X(tag_rebirth_cost) X(tag_turn_cost) X(tag_turn_time_s) X(tag_single_antenna_share) \
  X(tag_antenna_time_s) X(tag_body_bias_m) X(tag_body_sigma_m) X(tag_bearing_walk_rad)
// clang-format on

struct FilterStatistics {
#define DGORL_DECLARE(name) double name;
  DGORL_FILTER_STATISTICS(DGORL_DECLARE)
#undef DGORL_DECLARE
};

// A calibration parameter is `mean` plus `weight` times its parent, plus independent noise.
struct ParameterPrior {
  double mean, weight, variance;
  double drift;  // the variance that it gains per second
};

struct ParameterModel {
  int parent;                          // the part that the robots of a team have in common
  int robot;                           // whose odometry model selects the prior; by default the team's
  std::vector<ParameterPrior> priors;  // for each odometry model
};

// What an odometry model implies for one member, apart from the priors of its parameters.
struct OdometryModel {
  Vector3 noise;            // the factors on the configured standard deviations in x, y and heading
  double turning_noise;     // the noise in position that turns cause [m/sqrt(rad)]
  double slip;              // that which accelerations cause [m/sqrt(m) per m/s^2]
  double command_log_odds;  // the evidence for this odometry model if the odometry repeats its twists exactly
};

// Every robot has its own list of odometry models. The second is always the one with the widest priors.
constexpr int kWideModel = 1;

// The model of one source of measurements. Variances are in the square of its factor's unit.
struct SourceModel {
  int shift, gain, delay;  // the parameters that all its measurements share, as in ParameterRoles
  bool has_pair_offsets;   // whether a measurement has the offsets of both members, or only of the observer
  bool can_be_blocked;
  // The first guess of the white noise and its lower limit, as factors on a measurement's own variance.
  double white, least_white;
  // The same for the variance of a link's slow error, which is zero if there is none.
  double slow, least_slow;
  double link_offset;        // the variance of a link's drifting offset, beyond the offsets of its members
  bool starts_cluttered;     // whether an earlier track has found clutter
  double usual_slow;         // the slow variance of typical sensors, if the poses can hide a part of it
  std::optional<Site> site;  // of ranges on a site with a map
  int obstacle_bias;  // the parameter by which the mean NLOS bias of an obstacle differs from the typical one
};

struct TrackerModel {
  FilterStatistics statistics;
  std::vector<ParameterModel> parameters;
  std::vector<SourceModel> sources;
  std::vector<double> odometry_probabilities;  // that all robots have the odometry model with this index
  double rssi_at_1m, exponent;                 // the configured path-loss model
  // Without learning, the parameters only widen the covariance, and only the white noise can rise.
  bool learns;
  int lowest_level, highest_level;  // see Choices::levels
  // A relative pose jumps if it changes by more than these [m, m/m, rad].
  double jump_distance, jump_per_metre, jump_angle;
  // The probability that the ranges have the wrong scale if the wheels of all robots disagree with them.
  double wrong_scale_probability;
  double tag_offset;               // the prior variance of the range offset between a member and a tag
  double antenna_offset;           // that of the offset of each single antenna that measures a tag
  double routine_step;             // A map may step by this much [m] at any time.
  double clear_time = kClearTime;  // the first guess of the mean time [s] for which a link stays clear
};

}  // namespace dgorl
