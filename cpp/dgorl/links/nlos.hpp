// What an obstacle does to a range. All models of NLOS share these values.
#pragma once

#include <algorithm>
#include <cmath>

namespace dgorl {

constexpr double kTypicalExcess = 0.8;   // by how much a blocked range is too long [m]
constexpr double kBlockedScatter = 0.1;  // Blocked ranges have this much additional noise [m].
constexpr double kExcessWalk = 0.1;      // its random walk [m/sqrt(s)]
// A smaller excess, in standard deviations of the range, does no harm and does not count as NLOS.
constexpr double kLeastExcessSigmas = 2.0;

// Returns the evidence for NLOS in the probability that a radio reports. Radios misjudge, so it is limited.
inline double radio_log_odds(double probability) {
  const double p = std::clamp(probability, 0.02, 0.98);
  return std::log(p / (1.0 - p));
}

}  // namespace dgorl
