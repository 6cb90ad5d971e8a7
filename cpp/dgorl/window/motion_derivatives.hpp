// Derivatives of a sliding window's odometry steps with respect to the calibration parameters.
#pragma once

#include "dgorl/window/window.hpp"

namespace dgorl {

// One column for each parameter of OdometryCalibration that changes the motion.
using MotionDerivatives = Eigen::Matrix<double, 3, OdometryCalibration::kLag>;

// Returns the derivatives of the step that follows a pose of a window. A scale applies only to the motion
// that stands out from the noise. A smaller scale would otherwise explain the noise away, so a straight drive
// would shrink the turn scale (regression dilution).
MotionDerivatives motion_derivatives(const Window& window, std::int64_t pose);

}  // namespace dgorl
