#include "dgorl/monte_carlo/cloud.hpp"

#include <algorithm>
#include <numeric>

namespace dgorl::monte_carlo {
namespace {

constexpr std::size_t kMostModes = 8;
constexpr double kLeastModeShare = 0.002;
constexpr int kShifts = 3;  // A mode's center follows the mean of its particles this often.
// The stored units per radian, per nat and per standard deviation.
constexpr float kPerRadian = INT16_MAX / 3.1416F, kPerNat = 12.0F, kPerSigma = 32.0F;

// The poses within a distance and an angle of a center.
class Neighborhood {
 public:
  Neighborhood(const Pose& center, double distance, double angle)
      : center_(center), square_distance_(square(distance)), cosine_(angle < kPi ? std::cos(angle) : -2.0) {}

  bool contains(const Particle& p) const {
    return square(p.x - center_.x) + square(p.y - center_.y) <= square_distance_ &&
           p.c * center_.c + p.s * center_.s >= cosine_;
  }

 private:
  Pose center_;
  double square_distance_, cosine_;
};

// Returns the pose of a particle in the bin with the most weight.
Pose find_densest(const std::vector<Particle>& particles, const std::vector<std::uint32_t>& bins,
                  const std::vector<float>& weights) {
  std::vector<float> sums(kBins);
  for (std::size_t k = 0; k < bins.size(); ++k) sums[bins[k]] += weights[k];
  std::size_t best = 0;
  for (std::size_t k = 0; k < bins.size(); ++k)
    if (std::pair(sums[bins[k]], weights[k]) > std::pair(sums[bins[best]], weights[best])) best = k;
  return {particles[best].x, particles[best].y, std::atan2(particles[best].s, particles[best].c)};
}

// This is mean shift with a flat kernel. A robot that has not driven has modes of its position only.
std::vector<Mode> find_modes(const std::vector<Particle>& particles, const FilterRecord& record,
                             const MonteCarloTuning& tuning) {
  const double angle = record.travel < tuning.orienting_travel_m ? kPi : tuning.mode_rad;
  std::vector<float> rest = normalize_weights(particles);
  std::vector<std::uint32_t> bins;
  for (const Particle& p : particles) bins.push_back(bin_of(p, 0.5 * tuning.mode_m, angle));
  std::vector<Mode> modes;
  std::vector<float> own(rest.size());
  while (modes.size() < kMostModes && std::accumulate(rest.begin(), rest.end(), 0.0) > kLeastModeShare) {
    Mode mode{0.0, find_densest(particles, bins, rest).vec(), {}};
    for (int shift = 0; shift < kShifts; ++shift) {
      const Neighborhood near(Pose(mode.pose.data()), tuning.mode_m, angle);
      for (std::size_t k = 0; k < own.size(); ++k) own[k] = near.contains(particles[k]) ? rest[k] : 0.0F;
      mode = find_moments(particles, own);
    }
    if (!(mode.share > kLeastModeShare)) break;
    for (std::size_t k = 0; k < own.size(); ++k) rest[k] -= own[k];
    mode.pose.head<2>() += record.origin;
    modes.push_back(mode);
  }
  std::stable_sort(modes.begin(), modes.end(),
                   [](const Mode& a, const Mode& b) { return a.share > b.share; });
  return modes;
}

float find_best(const std::vector<Particle>& particles) {
  float best = -INFINITY;
  for (const Particle& p : particles) best = std::max(best, p.log_weight);
  return best;
}

}  // namespace

Cloud::Cloud(const std::vector<Particle>& particles, const FilterRecord& record,
             const MonteCarloTuning& tuning)
    : record_(record), modes_(find_modes(particles, record, tuning)) {
  const float best = find_best(particles);
  stored_.reserve(particles.size());
  for (const Particle& p : particles) {
    const float cost = std::round(kPerNat * (best - p.log_weight));
    if (cost > UINT8_MAX) continue;
    const auto heading = static_cast<std::int16_t>(std::lround(kPerRadian * std::atan2(p.s, p.c)));
    Stored& stored = stored_.emplace_back(Stored{p.x, p.y, heading, static_cast<std::uint8_t>(cost), {}});
    for (int k = 0; k < kErrors; ++k)
      stored.errors[k] =
          static_cast<std::int8_t>(std::lround(std::clamp(kPerSigma * p.errors[k], -127.0F, 127.0F)));
  }
}

std::vector<Particle> Cloud::particles() const {
  std::vector<Particle> out;
  out.reserve(stored_.size());
  for (const Stored& stored : stored_) {
    const float heading = static_cast<float>(stored.heading) / kPerRadian;
    const float log_weight = -static_cast<float>(stored.cost) / kPerNat;
    Particle& p =
        out.emplace_back(Particle{stored.x, stored.y, std::cos(heading), std::sin(heading), log_weight, {}});
    for (int k = 0; k < kErrors; ++k) p.errors[k] = static_cast<float>(stored.errors[k]) / kPerSigma;
  }
  return out;
}

double Cloud::share_near(const Pose& pose, double distance, double angle) const {
  const Neighborhood near(Pose(pose.x - record_.origin.x(), pose.y - record_.origin.y(), pose.theta),
                          distance, angle);
  const std::vector<Particle> all = particles();
  const std::vector<float> weights = normalize_weights(all);
  double share = 0.0;
  for (std::size_t k = 0; k < all.size(); ++k) share += near.contains(all[k]) ? weights[k] : 0.0;
  return share;
}

std::vector<float> normalize_weights(const std::vector<Particle>& particles) {
  const float best = find_best(particles);
  std::vector<float> weights;
  weights.reserve(particles.size());
  for (const Particle& p : particles) weights.push_back(std::exp(p.log_weight - best));
  const auto total = static_cast<float>(std::accumulate(weights.begin(), weights.end(), 0.0));
  for (float& weight : weights) weight /= total;
  return weights;
}

Mode find_moments(const std::vector<Particle>& particles, const std::vector<float>& weights) {
  double total = 0.0;
  Eigen::Vector4d sum = Eigen::Vector4d::Zero();
  for (std::size_t k = 0; k < weights.size(); ++k) {
    const Particle& p = particles[k];
    total += weights[k];
    sum += weights[k] * Eigen::Vector4d(p.x, p.y, p.c, p.s);
  }
  if (total == 0.0) return {0.0, Vector3::Zero(), Matrix3::Zero()};
  const Pose mean(sum[0] / total, sum[1] / total, std::atan2(sum[3], sum[2]));
  Matrix3 covariance = Matrix3::Zero();
  for (std::size_t k = 0; k < weights.size(); ++k) {
    if (weights[k] == 0.0F) continue;
    const Particle& p = particles[k];
    const Vector3 error(p.x - mean.x, p.y - mean.y, p.s * mean.c - p.c * mean.s);
    covariance += weights[k] / total * error * error.transpose();
  }
  // The sine of an error understates a large one, unlike the circular variance.
  const double length = std::clamp(sum.tail<2>().norm() / total, std::exp(-0.5 * square(kPi)), 1.0);
  covariance(2, 2) = std::max(covariance(2, 2), -2.0 * std::log(length));
  return {total, mean.vec(), covariance};
}

std::uint32_t bin_of(const Particle& particle, double side, double angle) {
  const auto cell = [](double value) {
    return static_cast<std::uint32_t>(static_cast<std::int64_t>(std::floor(value)));
  };
  const std::uint32_t direction = cell(0.5 + particle.c / angle) * 31U + cell(0.5 + particle.s / angle);
  const std::uint32_t mixed =
      cell(particle.x / side) * 73856093U ^ cell(particle.y / side) * 19349663U ^ direction * 83492791U;
  return mixed * 2654435761U >> 16U;
}

}  // namespace dgorl::monte_carlo
