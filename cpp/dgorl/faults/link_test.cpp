#include "dgorl/faults/link_test.hpp"

#include "dgorl/links/nlos.hpp"
#include "dgorl/motion/motion.hpp"

namespace dgorl {
namespace {

constexpr double kRangeJumpSigmas = 3.0;
constexpr double kLeastSamples = 5.0;  // Fewer measurements at a new level may be outliers.
constexpr double kMaxJumpGap = 3.0;    // After a longer gap [s], a jump cannot be told from drift.
// An upward jump is this much evidence for an obstacle, in log odds, and is forgotten within this time [s].
constexpr double kOnsetEvidence = 4.0, kOnsetMemory = 30.0;
// This share of predictions is wrong by three times their standard deviation, because odometry has heavy
// tails.
constexpr double kWideShare = 0.03;
// The drift of a level is summed over this time [s]. Obstacles and calibration errors give it this standard
// deviation [m], and no robot's odometry is wrong by more than this speed [m/s].
constexpr double kDriftMemory = 3.0, kUsualDrift = 0.12, kLargestDrift = 2.0;
constexpr double kAbsurdJump = kLargestUsualNlosBias + kLargestDrift * kMaxJumpGap;  // [m]
constexpr double kFaultScale = 1.0;  // typical error of a distance to a faulty robot [m]
constexpr double kLeastNlosShare = 0.05, kShareBehindObstacle = 0.7;
// A few wrong measurements may be of another robot or a glitch of the radio. A link's evidence for a fault is
// therefore limited by the number of its failures and by their duration [1/s].
constexpr double kPerFailure = 2.5, kInstant = 4.0, kPerSecond = 3.0;
constexpr double kFitting =
    -1.0;  // A fault leaves some distances unchanged, so a link that fits says little.

double log_sum(double a, double b) { return std::max(a, b) + std::log1p(std::exp(-std::abs(a - b))); }

double log_normal(double x, double variance) {
  return -0.5 * (x * x / variance + std::log(2.0 * kPi * variance));
}

// The log density of an excess in line of sight.
double log_clear(double excess, double variance) {
  return log_sum(std::log(1.0 - kWideShare) + log_normal(excess, variance),
                 std::log(kWideShare) + log_normal(excess, 9.0 * variance));
}

// The log density of an excess if one of the two robots is faulty.
double log_faulty(double excess, double variance, double per_metre) {
  const double scale = std::max(kFaultScale * per_metre, 3.0 * std::sqrt(variance));
  return -std::log(kPi * scale * (1.0 + square(excess / scale)));
}

// The log density of an excess in NLOS. It is flat up to the largest usual one, and decays beyond that.
double log_blocked(double excess, double variance, double per_metre) {
  const double sigma = std::sqrt(variance), flat = kLargestUsualNlosBias * per_metre + sigma;
  const double tail = kNlosBiasSigma * per_metre + sigma;
  const double above_least = 0.5 * std::erfc((kLeastNlosBiasSigmas - excess) / (std::sqrt(2.0) * sigma));
  return std::log(std::max(above_least, 1e-300) / (flat + tail)) - std::max(excess - flat, 0.0) / tail;
}

// The log probability that the range follows a reflection, plus the log density of its excess.
double log_detour(double excess, double variance, const Innovation& v) {
  const double is_longer = 0.5 * std::erfc(-excess / std::sqrt(2.0 * variance));
  return std::log(v.detour_share * is_longer / v.detour_mean) - std::max(excess, 0.0) / v.detour_mean;
}

}  // namespace

void LinkTest::observe(const Innovation& v) {
  const double dt = std::clamp(v.stamp - stamp, 0.0, kMaxJumpGap);
  follow_level(v);
  stamp = v.stamp, predicted = v.predicted;
  judge(v, dt);
}

void LinkTest::follow_level(const Innovation& v) {
  const double dt = std::max(v.stamp - stamp, 0.0), step = v.excess - level;
  if (dt > kMaxJumpGap) {
    level = v.excess, variance = 1.0, samples = v.samples;
    onset = last_step = drift = drift_variance = 0.0;
    return;
  }
  // Corrections and odometry noise change the prediction by about as much as they change its variance.
  const double change = std::abs(v.predicted - predicted), kept = std::exp(-dt / kDriftMemory);
  variance += change + square(kNlosBiasWalk * v.per_metre) * dt;
  drift *= kept, drift_variance = square(kept) * drift_variance + v.usual_share * change;
  onset *= std::exp(-dt / kOnsetMemory);
  const double noise = 1.0 + (is_blocked() ? square(kBlockedScatter * v.per_metre) : 0.0);
  if (square(step) > square(kRangeJumpSigmas) * (variance + noise)) {
    // A jump soon after another one either ends an outlier, or is part of a fast drift. If no motion and no
    // obstacle can explain it, the two measurements do not confirm each other.
    const bool is_absurd = std::abs(step) > kAbsurdJump * v.per_metre;
    if (is_absurd) failures = 0.0;
    const bool is_settled = samples >= kLeastSamples;
    if (is_settled)
      last_step = 0.0;
    else if (step * last_step > 0.0 && !is_absurd)
      drift += std::clamp(step, -kLargestDrift * v.per_metre * dt, kLargestDrift * v.per_metre * dt);
    if (step * drift < 0.0) drift += std::clamp(step, -std::abs(drift), std::abs(drift));
    last_step += step, onset = step > 0.0 ? 1.0 : 0.0;
    level = v.excess, variance = 1.0, samples = 0.0;
  } else {
    const double gain = variance / (variance + noise);
    level += gain * step, drift += gain * step, variance *= 1.0 - gain;
    if (samples < kLeastSamples) last_step += gain * step;
  }
  samples += v.samples;
}

void LinkTest::judge(const Innovation& v, double dt) {
  // Part of a sensor's noise lasts for seconds, and does not average out in the level.
  const double spread = predicted + variance + 0.5;
  const double clear = log_clear(level, spread);
  double in_open = clear, behind_obstacle = clear;
  if (v.nlos_share > 0.0) {
    const double blocked = log_blocked(level, spread, v.per_metre),
                 prior = std::log(v.nlos_share / (1.0 - v.nlos_share));
    nlos_log_odds = prior + onset * kOnsetEvidence + v.radio_log_odds + blocked - clear;
    const auto mixed = [&](double share) {
      return log_sum(std::log1p(-share) + clear, std::log(share) + blocked);
    };
    in_open = mixed(std::max(v.nlos_share, kLeastNlosShare)), behind_obstacle = mixed(kShareBehindObstacle);
  }
  // A kidnapping shows in the level. Wrong odometry shows in its drift, even while the filter follows it.
  const double usual = drift_variance + 1.0 + square(kUsualDrift * v.per_metre);
  const double drifting = log_faulty(drift, usual, v.per_metre) - log_clear(drift, usual);
  strain = std::max(strain + drifting * dt / kDriftMemory, 0.0);
  const double faulty = log_faulty(level, spread, v.per_metre);
  const double detour = v.detour_share > 0.0 ? log_detour(level, spread, v) : -INFINITY;
  // The NLOS bias of a blocked range can drift too, the more often the more obstacles there are. That of a
  // reflection drifts like a fault, because its signal arrives from another direction.
  const auto evidence = [&](double direct, double power) {
    const double sound = log_sum(std::log1p(-v.detour_share) + direct, detour);
    const double most = std::min(is_blocked() ? -power * std::log(v.nlos_share) : INFINITY, sound - detour);
    return drifting > 0.0 ? std::max(faulty - sound, 0.0) + std::min(drifting + strain, most)
                          : faulty - sound;
  };
  const bool fails = evidence(in_open, 1.0) > 0.0;
  if (fails && failures == 0.0) failing_since = stamp;
  failures = fails ? failures + v.samples : 0.0;
  const double most = std::min(kPerFailure * failures, kInstant + kPerSecond * (stamp - failing_since));
  fault_in_open = std::clamp(evidence(in_open, 1.0), kFitting, most);
  fault_behind_obstacle = std::clamp(evidence(behind_obstacle, 0.5), kFitting, most);
}

void LinkTest::absorb(double change, double remaining_variance) {
  level -= change;
  predicted = remaining_variance;
}

void LinkTest::end_nlos_bias() {
  if (drift < 0.0) drift = strain = failures = fault_in_open = fault_behind_obstacle = 0.0;
}

}  // namespace dgorl
