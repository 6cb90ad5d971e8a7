// Predicts a robot's motion, with its covariance, for the time that its odometry does not cover yet.
#pragma once

#include "dgorl/motion/twist_model.hpp"

namespace dgorl {

constexpr double kPredictionHorizon =
    10.0;  // Beyond this horizon [s], only the speed limits bound the prediction.

// Predicts the motion over `duration` [s] after an odometry row with the given twist.
UncertainMotion prediction(const TwistModel& twists, const Vector3& twist, double duration,
                           const MotionModel& model);

}  // namespace dgorl
