#include "dgorl/motion/freeze.hpp"

#include <algorithm>
#include <cmath>

#include "dgorl/motion/unknown_motion.hpp"

namespace dgorl {
namespace {

// The hardest braking of a ground robot [m/s^2, rad/s^2].
constexpr double kDeceleration = 5.0, kAngularDeceleration = 20.0;
constexpr double kCatchUpFactor = 2.0;  // Odometry that catches up exceeds the limits by this factor.

double catch_up_speed(const Vector3& twist, const MotionModel& m) {
  return kCatchUpFactor * std::max(m.maximum_speed, twist.head<2>().norm());
}

}  // namespace

bool outruns_limits(const Step& step, const Vector3& twist, const MotionModel& m) {
  const double turn_rate = kCatchUpFactor * std::max(m.maximum_turn_rate, std::abs(twist.z()));
  const double time = std::max(step.end - step.start, kMinRowDuration);
  return step.delta.head<2>().norm() > catch_up_speed(twist, m) * time ||
         std::abs(step.delta.z()) > turn_rate * time;
}

bool Freeze::is_abrupt(const OdometryRow& row, const Vector3& twist) {
  // A robot that brakes to a stop at the end of a row had its mean twist half a row earlier.
  const double time = 0.5 * std::max(row.end - row.start, kMinRowDuration);
  return twist.head<2>().norm() > kDeceleration * time || std::abs(twist.z()) > kAngularDeceleration * time;
}

bool Freeze::hold(const OdometryRow& row, const Step& step, const MotionModel& m) {
  if (step.start - start_ > kLongestFreeze) return false;
  if (repeats_pose(row)) {
    if (!has_jumped_) held_.push_back(step);
    return !has_jumped_;
  }
  const Pose total = caught_up_ * Pose(step.delta.data());
  if (row.twist || !outruns_limits(step, twist_, m) ||
      total.position().norm() > catch_up_speed(twist_, m) * (step.end - start_))
    return false;
  held_.push_back(step);
  caught_up_ = total;
  has_jumped_ = true;
  return true;
}

std::vector<Step> Freeze::resolve(const OdometryRow& row, const Step& step, const MotionModel& m) const {
  if (has_jumped_) return {uncertain_jump(caught_up_.vec(), start_, end(), step.start, m)};
  // After a reset or a missing row, the motion that the frozen pose has missed is never reported.
  const bool follows_gap = step.start - end() > 0.5 * (step.end - step.start);
  if (is_discontinuity(row, m) || (follows_gap && !repeats_pose(row)))
    return {bridge(twist_, start_, end(), step.start, m)};
  std::vector<Step> standstill = held_;
  for (Step& each : standstill) each.origin = step.start;
  return standstill;
}

}  // namespace dgorl
