#include "dgorl/links/range_filter.hpp"

#include <algorithm>
#include <cmath>

#include "dgorl/links/nlos.hpp"
#include "dgorl/se2.hpp"

namespace dgorl {
namespace {

// Transition rates of the link state: an NLOS burst begins about every 30 s.
constexpr double kBurstRate = 1.0 / 30.0, kRecoveryRate = 1.0 / kPassingTime;  // [1/s]
// Without poses, a bias cannot be told from the distance for longer than this [s]. The tracking filter and
// the hypotheses judge longer stretches.
constexpr double kLongestBurst = 8.0;
// The NLOS bias: standard deviation [m] and random walk [m/sqrt(s)].
constexpr double kBiasSigma = 0.6, kBiasWalk = 0.05;
// Single ranges are wrong in either direction with this probability. The distance itself jumps at this rate
// [1/s], when a robot is kidnapped or the link starts inside a burst. Both errors spread over kSpread [m].
constexpr double kOutlierShare = 0.01, kJumpRate = 1e-3, kSpread = 10.0;
// Acceleration that odometry does not show [m/s^2], and the time for which an acceleration persists [s].
constexpr double kUnmodeledAcceleration = 0.1, kPersistence = 0.5;
constexpr double kRateSigma = 2.0;  // prior of the range rate [m/s]
constexpr double kMaxGap = 2.0;     // After a longer gap [s], the filter restarts.
// Discarding a good range costs less than using a biased one, so this probability of NLOS is enough.
constexpr double kDiscard = 0.3;
constexpr double kPruned = 16.0;  // Paths this far below the best log probability are dropped.
constexpr int kWarmUp = 8;  // number of measurements that the noise estimate needs before labeling starts
constexpr double kLogTwoPi = 1.8378770664093453;

}  // namespace

void RangeFilter::Path::predict(double dt, double q) {
  distance += rate * dt;
  dd += dt * (2.0 * dr + dt * rr) + q * dt * dt * dt / 3.0;
  dr += dt * rr + q * dt * dt / 2.0;
  db += dt * rb;
  rr += q * dt;
  if (!is_nlos()) return;
  bb += square(kBiasWalk) * dt;
  burst += dt;
  if (burst <= kLongestBurst) return;
  distance += bias;
  dd += 2.0 * db + bb;
  dr += rb;
  clear_bias();
}

void RangeFilter::Path::clear_bias() {
  bias = db = rb = bb = 0.0;
  burst = -1.0;
  age = 0;
}

void RangeFilter::Path::start_burst() {
  clear_bias();
  bias = kTypicalExcess;
  bb = square(kBiasSigma);
  burst = 0.0;
}

void RangeFilter::Path::restart(double range, double variance) {
  clear_bias();
  distance = range;
  dd = variance;
  dr = 0.0;
  rr = square(kRateSigma);
}

void RangeFilter::Path::correct(double range, double variance) {
  const double d = dd + db, r = dr + rb, b = db + bb, total = d + b + variance;
  const double innovation = range - distance - bias;
  const double inlier = -0.5 * (square(innovation) / total + std::log(total) + kLogTwoPi);
  const double outlier = std::log(kOutlierShare / kSpread);
  score += std::max(inlier, outlier);
  if (inlier < outlier) return;
  distance += d * innovation / total;
  rate += r * innovation / total;
  bias += b * innovation / total;
  dd -= d * d / total;
  dr -= d * r / total;
  db -= d * b / total;
  rr -= r * r / total;
  rb -= r * b / total;
  bb -= b * b / total;
}

// A link that is noisier than stated must not look like a series of bursts. The median second difference
// measures the noise, and the two edges of a burst hardly change it.
double RangeFilter::noise_variance(double range, double sigma) {
  if (count_ < 2) return square(sigma);
  differences_[(count_ - 2) % kDifferences] =
      static_cast<float>(std::abs(range - 2.0 * ranges_[0] + ranges_[1]) / sigma);
  auto sorted = differences_;
  const auto size = std::min<std::int64_t>(count_ - 1, kDifferences);
  std::nth_element(sorted.begin(), sorted.begin() + size / 2, sorted.begin() + size);
  constexpr double kMedianOfGaussian = 1.652;  // 0.6745 sqrt(6)
  return square(sigma * std::max(sorted[size / 2] / kMedianOfGaussian, 1.0));
}

// The distance accelerates when a robot changes speed or turns, and by up to v^2 / d in a close pass.
double RangeFilter::acceleration_density(double dt, const LinkMotion& motion) const {
  double change = 0.0;
  for (int k = 0; k < 4; ++k) change += square(motion.velocity[k] - motion_.velocity[k]);
  const Path& best = paths_[0];
  const double across = std::max(square(motion.speed) - square(best.rate), 0.0);
  const double from_close_pass = across / std::max(best.distance, 0.3);
  return change / std::max(dt, 0.1) + kPersistence * (square(kUnmodeledAcceleration) +
                                                      square(motion.turning) + square(from_close_pass) / 3.0);
}

void RangeFilter::branch(double dt, double range, double variance, double density) {
  std::array<Path, 4 * kPaths> next;
  int size = 0;
  const auto keep = [&](Path path, double log_prior) {
    path.score += log_prior;
    path.correct(range, variance);
    path.nlos = path.nlos << 1U | (path.is_nlos() ? 1U : 0U);
    ++path.age;
    if (!path.is_nlos() || square(std::max(path.bias, 0.0)) > square(kLeastExcessSigmas) * variance)
      next[size++] = path;
  };
  const double step = std::max(dt, 0.01);
  const double log_burst = std::log(kBurstRate * step), log_recovery = std::log(kRecoveryRate * step);
  for (int k = 0; k < live_; ++k) {
    Path path = paths_[k];
    path.predict(dt, density);
    keep(path, -(path.is_nlos() ? kRecoveryRate : kBurstRate) * dt);
    Path changed = path;
    changed.start_burst();
    keep(changed, log_burst);
    if (path.is_nlos()) {
      changed = path;
      changed.clear_bias();
      keep(changed, log_recovery);
    }
    if (k > 0) continue;
    path.restart(range, variance);
    path.score += std::log(kJumpRate * step / kSpread);
    path.nlos <<= 1U;
    next[size++] = path;
  }
  // Paths that made the same last transition have nearly the same future, so only the better one is kept.
  std::array<bool, 4 * kPaths> used = {};
  double best = 0.0;
  for (live_ = 0; live_ < kPaths; ++live_) {
    int pick = -1;
    for (int k = 0; k < size; ++k)
      if (!used[k] && (pick < 0 || next[k].score > next[pick].score)) pick = k;
    if (pick < 0 || (live_ > 0 && next[pick].score < best - kPruned)) break;
    if (live_ == 0) best = next[pick].score;
    paths_[live_] = next[pick];
    paths_[live_].score -= best;
    for (int k = 0; k < size; ++k)
      used[k] = used[k] || (next[k].age == next[pick].age && next[k].is_nlos() == next[pick].is_nlos());
  }
}

std::uint32_t RangeFilter::nlos_labels() const {
  std::array<double, LinkLabels::kLength> weight = {};
  double total = 0.0;
  for (int k = 0; k < live_; ++k) {
    const double probability = std::exp(paths_[k].score);
    total += probability;
    int lag = 0;
    for (std::uint32_t bits = paths_[k].nlos; bits != 0; bits >>= 1U, ++lag)
      weight[lag] += (bits & 1U) * probability;
  }
  std::uint32_t labels = 0;
  for (int lag = 0; lag < LinkLabels::kLength; ++lag)
    if (weight[lag] > kDiscard * total) labels |= 1U << lag;
  return labels;
}

// Identical values are legitimate while the distance is constant. They are stale once it should have changed.
bool RangeFilter::is_stale(double dt, double range, double sigma, const LinkMotion& motion) {
  if (count_ == 0 || range != ranges_[0]) {
    repeats_ = 0;
    return false;
  }
  if (repeats_++ == 0) {
    const Path& best = paths_[0];
    rate_before_ = std::max(std::abs(best.rate) - std::sqrt(best.rr), 0.0);
    expected_ = 0.0;
  }
  expected_ += std::min<double>(rate_before_, motion.speed) * dt;
  return repeats_ >= 3 && expected_ > 3.0 * sigma;
}

LinkLabels RangeFilter::update(double dt, double range, double sigma, const LinkMotion& motion) {
  const bool stale = is_stale(dt, range, sigma, motion);
  stale_ <<= 1U;
  if (stale) stale_ |= repeats_ >= LinkLabels::kLength ? ~0U : (1U << repeats_) - 1U;
  const double variance = noise_variance(range, sigma);
  if (count_ == 0 || dt > kMaxGap || stale) {
    paths_[0].restart(range, stale ? square(kSpread) : variance);
    paths_[0].rate = 0.0;
    paths_[0].nlos <<= 1U;
    live_ = 1;
  } else {
    branch(dt, range, variance, acceleration_density(dt, motion));
  }
  ranges_ = {range, ranges_[0]};
  motion_ = motion;
  return {++count_ > kWarmUp ? nlos_labels() : 0U, stale_};
}

}  // namespace dgorl
