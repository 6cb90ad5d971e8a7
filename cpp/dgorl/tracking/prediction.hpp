// Moves the poses of a mixture by odometry.
//
// Odometry noise looks like relative motion, which would make a rigid formation seem observable. Robots whose
// velocities differ only by noise therefore move as one rigid body in the Jacobians.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// The odometry of one member for a short time. A duration of zero leaves the member where it is.
struct OdometryStep {
  double duration = 0.0;
  Vector3 delta = Vector3::Zero();  // the reported motion
  TurnSource source = TurnSource::kOdometry;
  OdometrySum sum = {}, recent = {};       // of this step, and of the last seconds including it
  Vector2 acceleration = Vector2::Zero();  // in the robot's frame [m/s^2]
};

OdometryStep read_step(const Segment& segment, double from, double to);

// A calibrated motion, with its derivatives by the parameters of OdometryCalibration that change a motion.
struct CalibratedMotion {
  Vector3 motion;
  Eigen::Matrix<double, 3, OdometryCalibration::kLag> by_parameters;
};
CalibratedMotion calibrate_motion(const OdometryStep& step, const OdometryCalibration& calibration);

// Moves every member by its step, and returns the motions of the best hypothesis.
std::vector<Vector3> predict(Mixture& mixture, const std::vector<OdometryStep>& steps);

// Adds the covariance `noise` of a right perturbation to a pose.
void add_pose_noise(Hypothesis& hypothesis, int pose, const Matrix3& noise);

}  // namespace dgorl
