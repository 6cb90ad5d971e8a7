// Derivatives of a sliding window's factors with respect to the robots' calibration parameters.
#pragma once

#include "dgorl/window/window.hpp"

namespace dgorl {

// One column for each parameter of OdometryCalibration that changes the motion.
using MotionDerivatives = Eigen::Matrix<double, 3, OdometryCalibration::kLag>;

// Returns the derivatives of `error`, the error pose of a member's odometry step from a keyframe to the next.
MotionDerivatives motion_derivatives(const Member& member, std::int64_t keyframe, const Vector3& error);

// Returns the derivatives of a scalar residual with respect to the lag and the two lever arm coordinates of
// the robot at one of its ends. `by_keyframe` is the derivative with respect to that robot's keyframe pose.
Vector3 mounting_derivatives(const Window& window, const Ends& ends, std::size_t row,
                             const Vector3& by_keyframe);

}  // namespace dgorl
