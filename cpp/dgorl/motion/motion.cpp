#include "dgorl/motion/motion.hpp"

#include <algorithm>
#include <cmath>
#include <stdexcept>

namespace dgorl {
namespace {

// Returns sin(t) / t and (1 - cos t) / t, using a series near zero.
Vector2 sinc_terms(double t) {
  if (std::abs(t) < 1e-4) return {1.0 - t * t / 6.0, t / 2.0 - t * t * t / 24.0};
  return {std::sin(t) / t, (1.0 - std::cos(t)) / t};
}

// The odometry noise model, in which variances grow with time, rotation and distance.
Matrix3 odometry_noise(const Vector3& delta, double duration, const MotionModel& m, bool gyro) {
  const double distance = std::hypot(delta.x(), delta.y());
  const double from_time = square(m.position_per_second) * duration;
  const double turn = std::abs(delta.z());
  const double heading = gyro
                             ? square(m.gyro_per_second) * duration + square(m.gyro_per_radian) * turn
                             : square(m.heading_per_second) * duration + square(m.heading_per_radian) * turn +
                                   square(m.heading_per_metre) * distance;
  return Vector3(from_time + square(m.forward_per_metre) * distance,
                 from_time + square(m.lateral_per_metre) * distance, heading)
      .asDiagonal();
}

// The configured turn scale describes the wheels, so it does not apply to a gyro.
double angular_scale(const OdometryRow& row, const MotionModel& m) {
  return row.gyro ? 1.0 : m.angular_scale;
}

// Returns the time [s] at the limits that a row may take before it counts as a discontinuity.
double longest_time(const OdometryRow& row) {
  return kDiscontinuityFactor * std::max(row.end - row.start, kMinRowDuration);
}

bool is_too_far(const OdometryRow& row, const MotionModel& m) {
  const double time = row.twist ? row.end - row.start : 1.0;
  return row.values.head<2>().norm() * m.linear_scale * time > longest_time(row) * m.maximum_speed;
}

}  // namespace

std::int64_t keyframe_before(double stamp) {
  return static_cast<std::int64_t>(std::floor(stamp * kKeyframesPerSecond));
}

Pose exp(const Vector3& twist) {
  const Vector2 t = sinc_terms(twist.z());
  return {t.x() * twist.x() - t.y() * twist.y(), t.y() * twist.x() + t.x() * twist.y(), wrap(twist.z())};
}

Vector3 log(const Vector3& delta) {
  const double theta = wrap(delta.z());
  const Vector2 t = sinc_terms(theta);
  const double d = t.squaredNorm();
  return {(t.x() * delta.x() + t.y() * delta.y()) / d, (-t.y() * delta.x() + t.x() * delta.y()) / d, theta};
}

Vector3 fraction_of(const Vector3& delta, double share) {
  if (share >= 1.0) return delta;
  return exp(log(delta) * share).vec();
}

bool is_discontinuity(const OdometryRow& row, const MotionModel& m) {
  const double turned = row.twist ? row.values.z() * (row.end - row.start) : wrap(row.values.z());
  return is_too_far(row, m) ||
         std::abs(turned) * angular_scale(row, m) > longest_time(row) * m.maximum_turn_rate;
}

bool is_heading_jump(const OdometryRow& row, const MotionModel& m) {
  return !row.twist && is_discontinuity(row, m) && !is_too_far(row, m);
}

Step to_step(const OdometryRow& row, const MotionModel& m) {
  const double duration = row.end - row.start;
  // Wrap a displacement's rotation, because a difference of two headings is often off by a full turn.
  const double turned = row.twist ? row.values.z() : wrap(row.values.z());
  Vector3 motion(row.values.x() * m.linear_scale, row.values.y() * m.linear_scale,
                 turned * angular_scale(row, m));
  if (row.twist) motion *= duration;
  Step step{row.start + m.lag, row.end + m.lag, row.start + m.lag, motion, Matrix3::Zero(), row.gyro};
  const bool may_detour = !row.twist && !motion.isZero(0.0);
  if (may_detour) step.detour_speed = m.maximum_speed / kLimitSigmas;
  // A twist is integrated with the exponential map, and a displacement is used directly.
  if (row.twist) {
    step.covariance = odometry_noise(motion, duration, m, row.gyro);
    step.delta = exp(motion).vec();
  } else if (std::isnan(row.covariance[0])) {
    // Odometry also errs on the distance and the turns that cancel within the step.
    const double hidden = may_detour * std::max(duration - 2.0 * kOnArc, 0.0) / kLimitSigmas;
    const Vector3 path(motion.head<2>().norm() + hidden * m.maximum_speed, 0.0,
                       std::abs(motion.z()) + hidden * m.maximum_turn_rate);
    step.covariance = odometry_noise(path, duration, m, row.gyro);
  } else {
    // The covariance is supplied in the frame at the start of the step, but is needed in the frame at its
    // end.
    const double* q = row.covariance;
    Matrix3 start, turn = Matrix3::Identity();
    start << q[0], q[1], q[2], q[1], q[3], q[4], q[2], q[4], q[5];
    turn.topLeftCorner<2, 2>() = Pose(0.0, 0.0, -motion.z()).rotation();
    step.covariance = turn * start * turn.transpose();
  }
  return step;
}

Step part_after(const Step& step, double stamp) {
  const double share = (step.end - stamp) / (step.end - step.start);
  Step part = step;
  part.start = stamp;
  if (share < 1.0) part.delta = exp(log(step.delta) * share).vec(), part.covariance *= share;
  return part;
}

Matrix3 inverse_adjoint(const Pose& d) {
  const Vector2 turn = d.unrotate(quarter_turn(d.position()));
  Matrix3 ad;
  ad << d.c, d.s, turn.x(), -d.s, d.c, turn.y(), 0.0, 0.0, 1.0;
  return ad;
}

void UncertainMotion::append(const Pose& d, const Matrix3& q) {
  const Matrix3 back = inverse_adjoint(d);
  const Matrix3 moved = back * covariance * back.transpose() + q;
  covariance = 0.5 * (moved + moved.transpose());
  delta = delta * d;
}

std::vector<Vector3> chain(const Pose& start, const Rows<3>& deltas) {
  if (!start.vec().allFinite()) throw std::invalid_argument("start: must be finite");
  if (!deltas.allFinite()) throw std::invalid_argument("deltas: must be finite");
  std::vector<Vector3> out{start.vec()};
  Pose pose = start;
  for (Eigen::Index k = 0; k < deltas.rows(); ++k) {
    pose = pose * Pose(deltas.data() + 3 * k);
    out.push_back(pose.vec());
  }
  return out;
}

}  // namespace dgorl
