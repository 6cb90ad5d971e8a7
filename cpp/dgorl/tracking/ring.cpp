#include "dgorl/tracking/ring.hpp"

#include <algorithm>

namespace dgorl {
namespace {

constexpr int kSamples = 64;
constexpr double kStep = 2.0 * kPi / kSamples;
// A measurement costs at most this many nats. An obstacle explains only a range that is too long.
constexpr double kLongCost = 3.0, kWrongCost = 6.0;
constexpr double kMargin = 4.0;         // Candidates that cost more nats than the best one are left out.
constexpr double kLeastContrast = 2.0;  // If no direction costs this much more, all of them fit.
// The ring's own range may be blocked or have an offset, so a candidate has at least this standard deviation
// [m].
constexpr double kLeastSigma = 0.5;
constexpr double kWidestAngle = 0.4;  // the largest standard deviation of a candidate along the ring [rad]

double planar_range(const Observation& z) {
  return std::sqrt(std::max(square(z.value) - square(z.height), square(Range::kNearest)));
}

double cost_of(const Sighting& other, const Sighting& ring, const Vector2& position, double speed_variance) {
  const Observation& z = other.z;
  const Vector2 apart = position - other.sensor.position();
  const double radius = planar_range(ring.z), moved = speed_variance * square(z.stamp - ring.z.stamp);
  const double own = square(z.sigma) + z.added_variance + z.added_slow_variance;
  const double between_samples = 0.5 * kStep * radius;
  if (z.type == FactorType::kBearing) {
    const double error =
        wrap(z.value + other.mirror_angle(position) + other.sensor.theta - std::atan2(apart.y(), apart.x()));
    const double variance = own + (moved + square(between_samples)) / (apart.squaredNorm() + 1e-6);
    return std::min(0.5 * square(error) / variance, kWrongCost);
  }
  // Along the ring, a range changes by at most the distance between the two antennas per radian.
  const double baseline = (other.sensor.position() - ring.sensor.position()).norm();
  const double excess = z.value - std::hypot(apart.norm(), z.height);
  const double variance = own + moved + square(between_samples * std::min(baseline / radius, 1.0));
  return std::min(0.5 * square(excess) / variance, excess > 0.0 ? kLongCost : kWrongCost);
}

}  // namespace

std::vector<TagMode> search_ring(const std::vector<Sighting>& sightings, double speed_variance) {
  const Sighting* ring = nullptr;
  for (const Sighting& each : sightings)
    if (each.z.type == FactorType::kRange && (!ring || each.z.value < ring->z.value)) ring = &each;
  if (!ring || sightings.size() < 2) return {};
  static const auto directions = [] {
    std::array<Vector2, kSamples> out;
    for (int k = 0; k < kSamples; ++k) out[k] = {std::cos(k * kStep), std::sin(k * kStep)};
    return out;
  }();
  const double radius = planar_range(ring->z);
  const auto position = [&](int k) -> Vector2 { return ring->sensor.position() + radius * directions[k]; };
  std::array<double, kSamples> costs{};
  for (int k = 0; k < kSamples; ++k)
    for (const Sighting& other : sightings)
      if (&other != ring) costs[k] += cost_of(other, *ring, position(k), speed_variance);
  const auto [least, most] = std::minmax_element(costs.begin(), costs.end());
  std::vector<TagMode> out;
  if (!(*most - *least >= kLeastContrast)) return out;
  for (int k = 0; k < kSamples; ++k) {
    const double before = costs[(k + kSamples - 1) % kSamples], after = costs[(k + 1) % kSamples];
    if (costs[k] >= before || costs[k] > after || costs[k] > *least + kMargin) continue;
    const double angle = std::clamp(kStep / std::sqrt(before - 2.0 * costs[k] + after), kStep, kWidestAngle);
    const Vector2 along = radius * angle * quarter_turn(directions[k]);
    out.push_back({std::exp(*least - costs[k]), position(k), Vector2::Zero(),
                   square(kLeastSigma) * Matrix2::Identity() + along * along.transpose()});
  }
  return out;
}

}  // namespace dgorl
