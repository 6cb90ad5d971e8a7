// The model of standing obstacles, which the tracker and all factor graphs share.
//
// Each of the n obstacles on a link lengthens its range by a random NLOS bias. The mean bias of one obstacle
// is a calibration parameter of the site (see nlos_bias.hpp). The rest changes with the travel of the link's
// ends, and not with time. A map gives n if the world positions of both ends are known. Otherwise n is the
// mean over the links of that length on the map, up to what a radio still hears.
#pragma once

#include <array>
#include <memory>

#include "dgorl/obstacles/grid.hpp"

namespace dgorl {

// The fields of the Python class ObstacleStatistics that the core reads. That class explains them.
// clang-format off
#define DGORL_OBSTACLE_STATISTICS(X) \
  X(nlos_bias_m) X(nlos_bias_log_sigma) X(nlos_bias_sigma_m) X(nlos_bias_sigma_share) X(nlos_bias_memory) \
  X(nlos_bias_travel_m) X(mapped_spread) X(mapped_travel_m) X(blur_m) X(largest_sigma_m) \
  X(clear_length_m) X(spacing_m) X(unmapped_spread) X(unmapped_travel_m) X(longest_run) \
  X(largest_count) X(longest_searched_run) X(matched_length_m) X(matching_travel_m) X(wall_crossing_cost) \
  X(map_failure_share) X(map_failure_samples) X(map_failure_memory_m)
// clang-format on

struct ObstacleStatistics {
#define DGORL_DECLARE(name) double name;
  DGORL_OBSTACLE_STATISTICS(DGORL_DECLARE)
#undef DGORL_DECLARE
};

// The obstacles on one link.
struct Obstacles {
  double count = 0.0;   // their expected number
  double spread = 0.0;  // the variance of their NLOS bias, in units of the squared mean bias of one
  double travel = 1.0;  // The NLOS bias decorrelates while both ends together travel this far [m].
  bool is_mapped = false;
};

// An estimate of the mean NLOS bias of one obstacle [m], with its variance.
struct ObstacleBias {
  double mean = 0.0, variance = 0.0;

  // Returns the variance [m^2] of the random part of the NLOS bias of some obstacles.
  double variance_behind(const Obstacles& obstacles) const {
    return (square(mean) + variance) * obstacles.spread;
  }
};

struct Site {
  Site() = default;
  Site(const ObstacleStatistics& statistics, std::shared_ptr<const ObstacleGrid> map);

  ObstacleStatistics statistics = {};
  std::shared_ptr<const ObstacleGrid> map;
  std::array<double, 12> mean_counts = {};  // on the links of the map, by evenly spaced lengths

  // Returns the obstacles on a link of which only the length [m] is known.
  Obstacles along(double length) const;
  // Returns those between two world positions. The less certain one has the root mean square error `sigma`
  // [m].
  Obstacles between(const Vector2& a, const Vector2& b, double sigma = 0.0) const;
};

// Returns how many successive ranges share one NLOS bias, if the link's ends `travel` so far [m] between two.
inline double count_sharing(const Obstacles& obstacles, double travel) {
  return 1.0 / std::tanh(0.5 * travel / obstacles.travel);
}

}  // namespace dgorl
