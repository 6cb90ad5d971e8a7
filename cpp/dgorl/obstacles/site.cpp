#include "dgorl/obstacles/site.hpp"

#include <algorithm>
#include <array>

namespace dgorl {
namespace {

constexpr int kRays = 6;
// The first path passes around an edge with hardly any excess. Obstacles therefore count with this power of
// the share of the rays that are blocked. It is fitted on three lidar maps, and fits a real office too.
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

}  // namespace

Obstacles Site::along(double length) const {
  Obstacles out;
  out.count =
      std::clamp((length - statistics.clear_length_m) / statistics.spacing_m, 0.0, statistics.largest_count);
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
