#include "dgorl/obstacles/site.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <vector>

namespace dgorl {
namespace {

constexpr int kRays = 6;
constexpr double kLengthStep = 3.0;  // The mean counts belong to multiples of this length [m].
// So many links of each length are sampled, from at most so many positions on the map.
constexpr std::size_t kSampledLinks = 512, kMostPositions = 32768;
// The first path passes around an edge with hardly any NLOS bias. Obstacles therefore count with this power
// of the share of the rays that are blocked. It is fitted on three lidar maps, and fits a real office too.
constexpr double kGrazingPower = 2.0;
using RayEnds = std::array<Vector2, kRays>;

// Returns points on a circle that have zero mean and unit covariance. Sets with different numbers of `turns`
// are uncorrelated. The `phase` keeps them off the axes, along which most walls run.
RayEnds sample_circle(int turns, double phase) {
  RayEnds out;
  for (int k = 0; k < kRays; ++k)
    out[k] = Pose(0.0, 0.0, phase + 2.0 * kPi * turns * k / kRays).rotate({std::sqrt(2.0), 0.0});
  return out;
}

// Returns poses that cover the free space evenly. They follow a Kronecker sequence, so they need no seed.
std::vector<Pose> sample_free_space(const ObstacleGrid& map) {
  std::vector<Pose> out;
  for (std::size_t k = 1; k <= kMostPositions && out.size() < kSampledLinks; ++k) {
    const auto share = [&](double prime) {
      return std::fmod(static_cast<double>(k) * std::sqrt(prime), 1.0);
    };
    const Vector2 position = map.position_at(share(2.0), share(3.0));
    if (map.is_free(position)) out.emplace_back(position.x(), position.y(), 2.0 * kPi * share(5.0));
  }
  return out;
}

}  // namespace

Site::Site(const ObstacleStatistics& statistics_, std::shared_ptr<const ObstacleGrid> map_)
    : statistics(statistics_), map(std::move(map_)) {
  const std::vector<Pose> starts = sample_free_space(*map);
  for (std::size_t k = 1; k < mean_counts.size(); ++k) {
    // The previous length counts as one link, and thus stands in where the map has none of this length.
    double sum = mean_counts[k - 1];
    double links = 1.0;
    for (const Pose& start : starts) {
      const Vector2 end = start.transform({kLengthStep * static_cast<double>(k), 0.0});
      if (!map->is_free(end)) continue;
      sum += map->count_between(start.position(), end);
      ++links;
    }
    mean_counts[k] = sum / links;
  }
}

Obstacles Site::along(double length) const {
  const double steps = std::fmin(length / kLengthStep, static_cast<double>(mean_counts.size() - 1));
  const std::size_t k = std::min(static_cast<std::size_t>(steps), mean_counts.size() - 2);
  const double on_map =
      mean_counts[k] + (steps - static_cast<double>(k)) * (mean_counts[k + 1] - mean_counts[k]);
  const double heard =
      std::clamp((length - statistics.clear_length_m) / statistics.spacing_m, 0.0, statistics.largest_count);
  Obstacles out;
  out.count = std::min(on_map, heard);
  out.spread = statistics.unmapped_spread * out.count;
  out.travel = statistics.unmapped_travel_m;
  return out;
}

// The rays do not spread with `sigma`. They would begin behind the walls of a corridor, where its robots
// cannot be, and spoil the clear links along it.
Obstacles Site::between(const Vector2& a, const Vector2& b, double sigma) const {
  if (sigma > statistics.largest_sigma_m) return along((b - a).norm());
  static const RayEnds around_a = sample_circle(1, 0.3);
  static const RayEnds around_b = sample_circle(2, 1.1);
  double sum = 0.0;
  double squares = 0.0;
  double blocked = 0.0;
  for (int k = 0; k < kRays; ++k) {
    const int count =
        map->count_between(a + statistics.blur_m * around_a[k], b + statistics.blur_m * around_b[k]);
    sum += count;
    squares += square(count);
    blocked += count > 0;
  }
  const double weight = std::pow(blocked / kRays, kGrazingPower) / kRays;
  Obstacles out;
  out.count = weight * sum;
  const double count_variance = weight * squares - square(out.count);
  out.spread = statistics.mapped_spread * out.count + count_variance;
  out.travel = statistics.mapped_travel_m;
  out.is_mapped = true;
  return out;
}

}  // namespace dgorl
