// The one model of motion that no odometry has measured, because the odometry is late, lost or rejected.
#pragma once

#include "dgorl/motion/motion.hpp"

namespace dgorl {

// Returns the mean and covariance of a robot's motion in the `duration` [s] after it had the given twist.
//
// The twist changes by a random amount, which then lasts. Its spread is never below what the robot's
// limits allow, because a calm past does not rule out a sharp turn.
UncertainMotion unknown_motion(const Vector3& twist, double duration, const MotionModel& model);

// Returns the unknown motion from `start` to `end` as a step, which becomes available at `origin`.
Step bridge(const Vector3& twist, double start, double end, double origin, const MotionModel& model);

// Returns a step in which the odometry has jumped by `jump`. The jump is the best guess, but it may be a
// reset instead of motion. The covariance covers both, so that the measurements between robots decide.
Step uncertain_jump(const Vector3& jump, double start, double end, double origin, const MotionModel& model);

// Returns the step for a jump of the heading of a robot that had the given twist. Odometry that reports
// driving has missed no turn, so the best guess is then that the jump is a reset. The covariance covers both.
Step heading_jump(const Step& reported, const Vector3& twist, const MotionModel& model);

}  // namespace dgorl
