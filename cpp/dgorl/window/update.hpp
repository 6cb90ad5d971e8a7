// Propagates the optimized poses of a sliding window, and their covariance, to the current time.
#pragma once

#include "dgorl/window/window.hpp"

namespace dgorl {

// Moves the joint covariance of each member's pose at one of the `keyframes` to its newest pose, without
// noise.
Matrix move_to_newest(const Window& window, const std::vector<Pose>& poses, const Indices& keyframes,
                      const Matrix& covariance);

// The poses of the members, followed by the world if present, with the joint covariance of their right
// perturbations.
struct Team {
  std::vector<Pose> poses;
  Matrix covariance;
};

// Propagates the newest poses and their joint `covariance` to `now`, by odometry and then by prediction.
Team propagate_team(const Window& window, const std::vector<Pose>& poses, const Matrix& covariance,
                    double now);

}  // namespace dgorl
