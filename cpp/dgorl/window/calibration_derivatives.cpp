#include "dgorl/window/calibration_derivatives.hpp"

#include <stdexcept>

namespace dgorl {

std::vector<double> odometry_derivatives(const Window& window, const Rows<3>& errors,
                                         const Rows<OdometryCalibration::kSize>& calibration, int count,
                                         double step) {
  const std::vector<Member>& members = window.component->members;
  if (count < 0 || count > OdometryCalibration::kSize)
    throw std::invalid_argument("count: must be a number of odometry parameters");
  Eigen::Index steps = 0;
  for (std::size_t k = 0; k < members.size(); ++k)
    steps += members[k].is_beacon ? 0 : window.spans[k].count - 1;
  if (errors.rows() != steps) throw std::invalid_argument("errors: must have one row per step of a robot");

  std::vector<double> out(3 * steps * count);
  Eigen::Index row = 0;
  for (std::size_t k = 0; k < members.size(); ++k) {
    if (members[k].is_beacon) continue;
    const OdometryCalibration current(calibration.row(k).data());
    std::vector<OdometryCalibration> changed;
    for (int parameter = 0; parameter < count; ++parameter) {
      auto values = calibration.row(k).eval();
      values[parameter] += step;
      changed.emplace_back(values.data());
    }
    const Window::Span& span = window.spans[k];
    for (std::int64_t keyframe = span.first; keyframe + 1 < span.first + span.count; ++keyframe, ++row) {
      const KeyframeInterval& reported = members[k].segment->interval(keyframe);
      const auto corrected = [&](const OdometryCalibration& by) {
        return by.with_turn_from(reported.gyro).corrected_motion(reported.delta, 1.0 / kKeyframesPerSecond);
      };
      const Vector3 error = errors.row(row), expected = corrected(current);
      const Vector2 actual = Pose(expected.data()).transform(error.head<2>());
      for (int parameter = 0; parameter < count; ++parameter) {
        const Pose other(corrected(changed[parameter]).data());
        const Vector2 moved = other.unrotate(actual - other.position()) - error.head<2>();
        const Vector3 change(moved.x(), moved.y(), expected.z() - other.theta);
        for (int axis = 0; axis < 3; ++axis) out[(3 * row + axis) * count + parameter] = change[axis] / step;
      }
    }
  }
  return out;
}

// A lag moves the body back along its twist, and a lever arm moves the sensor along the body's axes.
// Perturbing the body's offset B from its keyframe by xi equals perturbing that keyframe by Ad(B) xi.
std::vector<double> mounting_derivatives(const Window& window, const Measurements& measurements,
                                         const Rows<6>& jacobians) {
  std::vector<double> out(6 * measurements.stamp.size());
  for (std::size_t k = 0; k < measurements.stamp.size(); ++k)
    for (int end = 0; end < 2; ++end) {
      const Ends& ends = end == 0 ? measurements.a : measurements.b;
      const Vector3 by_keyframe = jacobians.row(k).segment<3>(3 * end), &twist = ends.twist[k];
      const Pose body(ends.body[k].data());
      const Vector2 by_position = body.unrotate(by_keyframe.head<2>());
      const double by_heading = by_keyframe.z() - by_keyframe.head<2>().dot(quarter_turn(body.position()));
      double* own = &out[6 * k + 3 * end];
      own[0] = -by_position.dot(twist.head<2>()) - by_heading * twist.z();
      if (window.first_beacon_pose[ends.pose[k]] < 0) own[1] = by_position.x(), own[2] = by_position.y();
    }
  return out;
}

}  // namespace dgorl
