// What Monte Carlo localization assumes. Python supplies every value: see
// estimator/world/monte_carlo/tuning.py.
#pragma once

#include <array>

#include "dgorl/obstacles/nlos_bias.hpp"

namespace dgorl::monte_carlo {

// The fields of the Python class MonteCarloTuning that the core reads. That class explains them.
// clang-format off
#define DGORL_MONTE_CARLO_TUNING(X) \
  X(first_density) X(least_density) X(most_first_particles) X(most_particles) X(least_particles) \
  X(particles_per_bin) X(bin_m) X(bin_rad) X(blind_travel_m) X(step_m) X(step_rad) X(turning_noise) \
  X(lost_sigma_m) X(wall_thickness_m) X(wall_cost) X(independent_travel_m) X(least_share) X(peer_variance_factor) \
  X(drift_share) X(orienting_travel_m) X(jitter_share) X(jitter_m) X(jitter_rad) X(error_jitter) \
  X(error_renewal) X(chance_sigmas) X(chance_cost_per_m) X(mode_m) X(mode_rad)
// clang-format on

struct MonteCarloTuning {
#define DGORL_DECLARE(name) double name;
  DGORL_MONTE_CARLO_TUNING(DGORL_DECLARE)
#undef DGORL_DECLARE
};

// The systematic errors that each particle has.
enum SensorError { kSpeedScale, kTurnScale, kYawRateBias, kCurvature, kRangeOffset, kSensorErrors };
using ErrorSigmas = std::array<double, kSensorErrors>;

struct MonteCarloModel {
  MonteCarloTuning tuning;
  Site site;
  ErrorSigmas with_wheels, with_gyro;  // by the sensor that measures the turn
  double start_bias_sigma;             // of a gyro that has not been at rest yet [rad/s]
};

}  // namespace dgorl::monte_carlo
