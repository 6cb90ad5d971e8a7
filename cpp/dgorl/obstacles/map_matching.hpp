// The recent path is the last few meters of a robot's travel, as its odometry gives them. No robot drives
// through an obstacle, so a site map rules out the poses at which the path would cross one. This is map
// matching.
#pragma once

#include <vector>

#include "dgorl/obstacles/site.hpp"

namespace dgorl {

class RecentPath {
 public:
  // Appends a motion in the body frame, and keeps at most `length` [m].
  void extend(const Pose& motion, double length);
  // Returns evenly spaced points in the robot's present frame.
  std::vector<Vector2> points() const;

 private:
  Pose end_;
  std::vector<Vector2> points_;
};

// What a site map says about a pose. Errors are whitened, so their prior has zero mean and unit covariance.
struct PathMatch {
  double likelihood;
  double map_failure;  // the probability that the map does not hold for this path
  Vector3 mean;
  Matrix3 covariance;
};

// Weighs the world poses `mean` + `root` * error by the obstacles on the `points` of their path.
// `map_failure` is the prior probability that the map does not hold for it.
PathMatch match_path(const Site& site, const std::vector<Vector2>& points, const Vector3& mean,
                     const Matrix3& root, double map_failure);

}  // namespace dgorl
