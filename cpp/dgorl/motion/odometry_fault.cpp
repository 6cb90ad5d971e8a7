#include "dgorl/motion/odometry_fault.hpp"

#include <Eigen/LU>
#include <algorithm>

namespace dgorl {
namespace {

constexpr double kKeyframeSpan = 1.0 / kKeyframesPerSecond;

double middle_after(std::int64_t keyframe) { return (static_cast<double>(keyframe) + 0.5) * kKeyframeSpan; }

bool covers(const OdometryFault& odometry_fault, double stamp) {
  return odometry_fault.start < stamp && stamp < odometry_fault.end;
}

}  // namespace

bool is_stalled(const OdometryFaults& odometry_faults, std::int64_t keyframe) {
  return std::any_of(odometry_faults.begin(), odometry_faults.end(), [&](const OdometryFault& each) {
    return each.wheels == Wheels::kStalled && covers(each, middle_after(keyframe));
  });
}

void apply_odometry_faults(const OdometryFaults& odometry_faults, std::int64_t keyframe, bool has_gyro,
                           Vector3& motion, Matrix3& information) {
  const double middle = middle_after(keyframe);
  Matrix3 added = Matrix3::Zero();
  for (const OdometryFault& each : odometry_faults) {
    if (covers(each, middle)) added.diagonal() += each.variances(kKeyframeSpan, has_gyro);
    // A stall begins and ends between two keyframes, so any part of the steps beside them may be real.
    const double from_border = std::min(std::abs(middle - each.start), std::abs(middle - each.end));
    const Vector3 doubted = motion - in_stall(motion, has_gyro);
    if (each.wheels == Wheels::kStalled && from_border < kKeyframeSpan)
      added += doubted * doubted.transpose() / 3.0;
  }
  if (is_stalled(odometry_faults, keyframe)) motion = in_stall(motion, has_gyro);
  if (added.isZero(0.0)) return;
  const Matrix3 widened = (information.inverse() + added).inverse();
  information = 0.5 * (widened + widened.transpose());
}

}  // namespace dgorl
