#include "dgorl/obstacles/map_matching.hpp"

#include <Eigen/Cholesky>
#include <Eigen/LU>
#include <algorithm>

namespace dgorl {
namespace {

// Points lie this far apart [m], and keep this clearance. They thus miss no wall, however thin it is.
constexpr double kPathSpacing = 0.1;
constexpr int kPointsPerCrossing = 10;  // Each meter inside an obstacle is a further crossing.
constexpr int kMostCrossings = 3;       // With so many, only a failure of the map explains a path.

// The samples of a pose's error follow Student's distribution, because a misled tracker is overconfident.
constexpr int kSamplePairs = 128;
constexpr double kSampleFreedom = 8.0;
constexpr double kFarthestSample = 5.0;  // in standard deviations
// Each sample stands for a Gaussian with this variance, so that a single fitting one gives no certainty.
constexpr double kSampleVariance = 1.0 / 16.0;

struct PoseSample {
  Vector3 error;
  double weight;
};

// Returns a number of Halton's sequence, which fills the unit interval evenly.
double halton(int index, int base) {
  return index == 0 ? 0.0 : (index % base + halton(index / base, base)) / base;
}

// Returns samples with exactly the prior's moments. A path that meets no obstacle then changes nothing.
std::vector<PoseSample> draw_pose_samples() {
  std::vector<PoseSample> samples;
  double total = 0.0;
  Matrix3 squares = Matrix3::Zero();
  for (int k = 1; k <= kSamplePairs; ++k) {
    const double quantile = (k - 0.5) / kSamplePairs;
    const double radius = kFarthestSample * std::pow(quantile, 0.75);
    const double volume = std::pow(radius, 3) / quantile;
    const double density =
        std::pow(1.0 + square(radius) / (kSampleFreedom - 2.0), -0.5 * (kSampleFreedom + 3.0));
    const double height = halton(k, 2);
    const double angle = 2.0 * kPi * halton(k, 3);
    const double width = std::sqrt(1.0 - square(height));
    const Vector3 error = radius * Vector3(width * std::cos(angle), width * std::sin(angle), height);
    const double weight = density * volume;
    samples.push_back({error, weight});
    samples.push_back({-error, weight});
    total += 2.0 * weight;
    squares += 2.0 * weight * error * error.transpose();
  }
  const Matrix3 root = Matrix3(squares / total / (1.0 - kSampleVariance)).llt().matrixL();
  for (PoseSample& sample : samples) sample = {root.inverse() * sample.error, sample.weight / total};
  return samples;
}

// A wall crossing fades in and out at the ends of the path, so that its sum over all matches does not depend
// on when it begins. A door that the map shows closed would otherwise push back each pose that reaches it.
double weigh_crossing(const ObstacleStatistics& statistics, double behind) {
  return std::min(std::min(behind, statistics.matched_length_m - behind) / statistics.matching_travel_m, 1.0);
}

double count_crossings(const Site& site, const Pose& pose, const std::vector<Vector2>& points) {
  const double size = static_cast<double>(points.size());
  double crossings = 0.0;
  for (std::size_t k = 0; k < points.size() && crossings < kMostCrossings;) {
    const double free_points = site.map->clearance_inside(pose.transform(points[k])) / kPathSpacing;
    const bool touches = free_points < 1.0;
    if (touches)
      crossings += weigh_crossing(site.statistics, kPathSpacing * (size - static_cast<double>(k) - 0.5));
    k += touches ? kPointsPerCrossing : static_cast<int>(std::min(free_points, size));
  }
  return crossings;
}

// How far a path can move without touching an obstacle. This spares most samples their walk along it.
class Leeway {
 public:
  Leeway(const ObstacleGrid& map, const Pose& pose, const std::vector<Vector2>& points) {
    for (const Vector2& point : points) {
      room_ = std::min(room_, map.clearance_inside(pose.transform(point)) - kPathSpacing);
      reach_ = std::max(reach_, point.norm());
    }
  }

  bool allows(const Vector3& shift) const {
    return shift.head<2>().norm() + reach_ * std::abs(shift.z()) < room_;
  }

 private:
  double room_ = INFINITY;
  double reach_ = 0.0;
};

}  // namespace

void RecentPath::extend(const Pose& motion, double length) {
  end_ = end_ * motion;
  if (points_.empty() || !(motion.position().norm() < length)) points_ = {end_.position()};
  while ((end_.position() - points_.back()).norm() > kPathSpacing)
    points_.push_back(points_.back() + kPathSpacing * (end_.position() - points_.back()).normalized());
  const auto most = static_cast<std::ptrdiff_t>(length / kPathSpacing);
  if (points_.end() - points_.begin() > most) points_.erase(points_.begin(), points_.end() - most);
}

std::vector<Vector2> RecentPath::points() const {
  std::vector<Vector2> out;
  for (const Vector2& point : points_) out.push_back(end_.unrotate(point - end_.position()));
  return out;
}

PathMatch match_path(const Site& site, const std::vector<Vector2>& points, const Vector3& mean,
                     const Matrix3& root, double map_failure) {
  static const std::vector<PoseSample> samples = draw_pose_samples();
  const Leeway leeway(*site.map, Pose(mean.data()), points);
  const auto fit = [&](double crossings) {
    if (crossings == 0.0) return 1.0;
    return crossings < kMostCrossings ? std::exp(-site.statistics.wall_crossing_cost * crossings) : 0.0;
  };
  double total = 0.0;
  Vector3 sum = Vector3::Zero();
  Matrix3 squares = Matrix3::Zero();
  for (const auto& [error, prior] : samples) {
    const Vector3 shift = root * error;
    const Vector3 pose = mean + shift;
    const double crossings = leeway.allows(shift) ? 0.0 : count_crossings(site, Pose(pose.data()), points);
    const double weight = prior * (map_failure + (1.0 - map_failure) * fit(crossings));
    total += weight;
    sum += weight * error;
    squares += weight * error * error.transpose();
  }
  const Vector3 center = sum / total;
  const Matrix3 scatter = squares / total - center * center.transpose();
  return {total, map_failure / total, center, scatter + kSampleVariance * Matrix3::Identity()};
}

}  // namespace dgorl
