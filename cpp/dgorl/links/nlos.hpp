// What an obstacle does to a range. The tracker, its fault test and the link models of the graphs share
// these.
#pragma once

#include <algorithm>
#include <cmath>

namespace dgorl {

// The mean and the standard deviation of a new NLOS bias [m], by which a blocked range is too long. Behind
// one to three racks and in a furnished flat, the measured NLOS biases above kLeastNlosBias have medians of
// 0.4 to 0.6 m.
constexpr double kTypicalNlosBias = 0.5, kNlosBiasSigma = 0.5;
constexpr double kLeastNlosBias = 0.2;  // A smaller NLOS bias [m] is a slow error.
constexpr double kLargestUsualNlosBias = kTypicalNlosBias + 2.0 * kNlosBiasSigma;
constexpr double kBlockedScatter = 0.1;  // Blocked ranges have this much additional noise [m].
constexpr double kNlosBiasWalk = 0.1;    // its random walk [m/sqrt(s)]
// A smaller NLOS bias, in standard deviations of the range, does no harm and does not count as NLOS.
constexpr double kLeastNlosBiasSigmas = 2.0;

// The mean time [s] for which an obstacle that stands, such as a rack, blocks a moving link. The tracker also
// meets those that pass, so it starts from a shorter time, and learns that of its site up to a limit. Without
// that limit, a wrong label would confirm itself.
constexpr double kStandingTime = 15.0, kBlockedTime = 6.0, kLongestBlockedTime = 20.0;
constexpr double kClearTime = 42.0;  // the fitted mean time [s] for which a link stays clear
constexpr double kBlockedShare = kStandingTime / (kClearTime + kStandingTime);  // on a site that is not known
constexpr double kNlosBiasJumpTime = 10.0;  // A blocked link meets another obstacle this often [s].

// Returns the evidence for NLOS in the probability that a radio reports. Radios misjudge, so it is limited.
inline double radio_log_odds(double probability) {
  const double p = std::clamp(probability, 0.02, 0.98);
  return std::log(p / (1.0 - p));
}

}  // namespace dgorl
