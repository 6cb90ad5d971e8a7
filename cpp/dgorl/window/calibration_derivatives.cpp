#include "dgorl/window/calibration_derivatives.hpp"

namespace dgorl {

MotionDerivatives motion_derivatives(const Member& member, std::int64_t keyframe, const Vector3& error) {
  constexpr double kStep = 1e-4;  // of the forward differences
  const OdometryCalibration current = member.calibration.value_or(OdometryCalibration());
  const Vector3 expected = member.segment->corrected_motion(keyframe, current);
  const Vector2 actual = Pose(expected.data()).transform(error.head<2>());
  MotionDerivatives out = MotionDerivatives::Zero();
  for (int parameter = 0; parameter < out.cols(); ++parameter) {
    auto values = current.values();
    values[parameter] += kStep;
    const Vector3 changed = member.segment->corrected_motion(keyframe, OdometryCalibration(values.data()));
    if (changed == expected) continue;
    const Pose other(changed.data());
    const Vector2 moved = other.unrotate(actual - other.position()) - error.head<2>();
    out.col(parameter) = Vector3(moved.x(), moved.y(), expected.z() - other.theta) / kStep;
  }
  return out;
}

// A lag moves the body back along its twist, and a lever arm moves the sensor along the body's axes.
// Perturbing the body's offset B from its keyframe by xi equals perturbing that keyframe by Ad(B) xi.
Vector3 mounting_derivatives(const Window& window, const Ends& ends, std::size_t row,
                             const Vector3& by_keyframe) {
  const Vector3& twist = ends.twist[row];
  const Pose body(ends.body[row].data());
  const Vector2 by_position = body.unrotate(by_keyframe.head<2>());
  const double by_heading = by_keyframe.z() - by_keyframe.head<2>().dot(quarter_turn(body.position()));
  const double by_lag = -by_position.dot(twist.head<2>()) - by_heading * twist.z();
  if (window.first_beacon_pose[ends.pose[row]] >= 0) return {by_lag, 0.0, 0.0};  // A beacon has no lever arm.
  return {by_lag, by_position.x(), by_position.y()};
}

}  // namespace dgorl
