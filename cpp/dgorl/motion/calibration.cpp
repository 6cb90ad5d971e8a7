#include "dgorl/motion/calibration.hpp"

#include <algorithm>

namespace dgorl {
namespace {

constexpr double kZeroMotion = 1e-9;  // Smaller motions [m, rad] are rounding error between equal poses.

// A robot that reports less than these speeds [m/s, rad/s] may be stationary with a drifting gyro.
constexpr double kCreepSpeed = 0.04, kCreepTurn = 0.1;

// Returns sin(a) / a. For the usual small angles, the series is exact to rounding.
double sinc(double a) {
  const double u = a * a;
  if (u > 1e-2) return std::sin(a) / a;
  return 1.0 - u * (1.0 / 6 - u * (1.0 / 120 - u * (1.0 / 5040 - u * (1.0 / 362880))));
}

}  // namespace

Vector3 OdometryCalibration::corrected_motion(const Vector3& motion, double duration,
                                              TurnDerivatives* by) const {
  if (motion.isZero(kZeroMotion)) return motion;
  const double x = motion.x(), y = motion.y(), theta = motion.z();
  const double turned = theta - curvature * x - yaw_rate_bias * duration;
  // Blend the turn scales for driving and for turning in place. The first dominates at a large turn radius.
  const double chord = x * x + y * y;
  const double share = chord / std::max(chord + square(kInPlaceRadius * theta), 1e-12);
  const double relative_speed = (chord / square(kCreepSpeed) + square(theta / kCreepTurn)) / square(duration);
  const double creeping = relative_speed < 1.0 ? square(1.0 - relative_speed) : 0.0;
  const double real = 1.0 - creep * creeping, side = turned * real > 0.0 ? 1.0 : -1.0;
  const double scale = std::exp(share * driving + (1.0 - share) * in_place + side * asymmetry);
  const double turn = turned * real * scale;
  if (by != nullptr)
    *by = {share * turn,      (1.0 - share) * turn,     side * turn,
           -x * real * scale, -duration * real * scale, -creeping * turned * scale};
  // The chord of an arc is rotated by half the turn angle, and is shorter than the arc by the sinc of that
  // half.
  const double length_scale = std::exp(forward) * sinc(0.5 * turn) / sinc(0.5 * theta);
  const Vector2 position = length_scale * Pose(0.0, 0.0, 0.5 * (turn - theta)).rotate({x, y});
  return {position.x(), position.y(), turn};
}

Vector3 OdometryCalibration::sensor_pose(const Vector3& motion, double duration, const Vector3& twist) const {
  const Vector3 end = corrected_motion(motion, duration), delayed = -lag * twist;
  Vector2 shift = Pose(0.0, 0.0, end.z() + 0.5 * delayed.z()).rotate(delayed.head<2>());
  if (!lever_arm.isZero(0.0)) shift += Pose(0.0, 0.0, end.z() + delayed.z()).rotate(lever_arm);
  return end + Vector3(shift.x(), shift.y(), delayed.z());
}

}  // namespace dgorl
