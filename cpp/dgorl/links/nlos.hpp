// What an obstacle does to a range. The tracker takes the size of a new excess from its statistics instead.
#pragma once

#include <algorithm>
#include <cmath>

namespace dgorl {

constexpr double kTypicalExcess = 0.8;   // by how much a blocked range is too long [m]
constexpr double kBlockedScatter = 0.1;  // Blocked ranges have this much additional noise [m].
constexpr double kExcessWalk = 0.1;      // its random walk [m/sqrt(s)]
// A smaller excess, in standard deviations of the range, does no harm and does not count as NLOS.
constexpr double kLeastExcessSigmas = 2.0;

// The mean time [s] for which an obstacle blocks a moving link: one that passes, such as a person, and one
// that stands, such as a rack. The burst filter finds the first kind, and the search's chain the second. The
// tracker meets both, so it starts from the time between them, and learns that of its site up to a limit.
// Without that limit, a wrong label would confirm itself.
constexpr double kPassingTime = 3.0, kStandingTime = 15.0, kBlockedTime = 6.0, kLongestBlockedTime = 20.0;
constexpr double kExcessJumpTime = 10.0;  // A blocked link meets another obstacle this often [s].

// Returns the evidence for NLOS in the probability that a radio reports. Radios misjudge, so it is limited.
inline double radio_log_odds(double probability) {
  const double p = std::clamp(probability, 0.02, 0.98);
  return std::log(p / (1.0 - p));
}

}  // namespace dgorl
