// Finds the uncertain directions of a peer's pose.
#pragma once

#include <array>
#include <vector>

#include "dgorl/motion/motion.hpp"

namespace dgorl {

// Returns the principal axes of a peer's covariance of (x, y, theta) whose standard deviations exceed the
// limits `position` [m] and `heading` [rad], largest first. `peer` is its position in the ego's frame. Each
// axis is given by its distance, bearing and heading components. A non-finite variance means that the
// coordinate is unknown.
std::vector<std::array<double, 3>> weak_axes(const Vector2& peer, Matrix3 covariance, double position,
                                             double heading);

}  // namespace dgorl
