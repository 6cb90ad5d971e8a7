#include "dgorl/motion/unknown_motion.hpp"

#include <algorithm>
#include <cmath>
#include <complex>
#include <vector>

namespace dgorl {
namespace {

using Complex = std::complex<double>;

// The limit of acceleration, as the time constant [s] with which a robot can change its twist. It is short,
// because the last twist is a mean over its row and therefore already a little old.
constexpr double kResponseTime = 0.05;
constexpr double kHorizon = 10.0;       // After this time [s], the last twist says nothing about the motion.
constexpr double kLongestArc = 0.5;     // The path is summed from arcs of at most this duration [s].
constexpr double kDrivingSpeed = 0.25;  // The pose of a disturbed tracker wanders more slowly [m/s].
constexpr double kMinUnknownVariance = 1e-12;  // [m^2, rad^2]

// That a jump was no motion is an error of this many standard deviations. Its odds of 1 in 90 are too high
// for the search to dismiss it, so a single jump is never believed without measurements that confirm it.
constexpr double kJumpSigmas = 3.0;

// Returns the standard deviation of a speed or turn rate after it was `rate`. At worst, the robot goes to its
// limit in the opposite direction. A robot that exceeds the limit has shown that its own is higher.
double rate_sigma(double rate, double limit, double least) {
  return std::max((std::max(limit, rate) + rate) / kLimitSigmas, least);
}

// Returns E[exp(i theta)] for a Gaussian theta.
Complex unit(double mean, double variance) { return std::polar(std::exp(-0.5 * variance), mean); }

// Returns the moments of a motion whose constant twist has the variance `speed` in x and y, and `turn` in its
// turn rate. The position is the complex number p = sum_j displacement exp(i heading_j), whose moments are
// exact for any heading variance.
UncertainMotion moments(const Vector3& twist, double duration, double speed, double turn) {
  const int n = std::max(1, static_cast<int>(std::ceil(duration / kLongestArc - 1e-9)));
  const double length = duration / n, half = 0.5 * twist.z() * length;
  const double chord = std::abs(half) < 1e-4 ? 1.0 - half * half / 6.0 : std::sin(half) / half;
  const Complex displacement = length * chord * Complex(twist.x(), twist.y());
  const auto direction = [&](double time) { return unit(twist.z() * time, turn * square(time)); };
  Complex mean = 0.0, with_heading = 0.0, squared = 0.0;
  double modulus = 0.0;
  for (int j = 0; j < n; ++j) {
    const double middle = (j + 0.5) * length;
    const Complex expected = displacement * direction(middle);
    mean += expected;
    with_heading += Complex(0.0, turn * middle * duration) * expected;
  }
  // E[|p|^2] depends on the difference of two arcs' times, and E[p^2] on their sum.
  for (int k = 1 - n; k < n; ++k) {
    const double pairs = n - std::abs(k);
    modulus +=
        pairs * (std::norm(displacement) + 2.0 * square(length) * speed) * direction(k * length).real();
    squared += pairs * displacement * displacement * direction((n + k) * length);
  }
  // The covariance of x and y follows from E[|p|^2] and E[p^2] by subtracting the products of the means.
  const double xx = 0.5 * (modulus + squared.real()) - mean.real() * mean.real();
  const double yy = 0.5 * (modulus - squared.real()) - mean.imag() * mean.imag();
  const double xy = 0.5 * squared.imag() - mean.real() * mean.imag();
  const double xt = with_heading.real(), yt = with_heading.imag();
  Matrix3 covariance, rotation = Matrix3::Identity();
  covariance << xx, xy, xt, xy, yy, yt, xt, yt, turn * square(duration);
  const Pose delta(mean.real(), mean.imag(), wrap(twist.z() * duration));
  // Rotate the covariance from the starting frame into the right tangent space of the end pose.
  rotation.topLeftCorner<2, 2>() = delta.rotation();
  return {delta, rotation.transpose() * covariance * rotation};
}

Matrix3 diagonal(double position, double heading) {
  return Vector3(position, position, heading).asDiagonal();
}

}  // namespace

UncertainMotion unknown_motion(const Vector3& twist, double duration, const MotionModel& m) {
  const double horizon = std::min(duration, kHorizon), rest = duration - horizon;
  const double reached = horizon / (horizon + kResponseTime);  // the mean share of the change in that time
  const double speed = reached * rate_sigma(twist.head<2>().norm(), m.maximum_speed, m.predicted_speed_sigma);
  const double turn =
      reached * rate_sigma(std::abs(twist.z()), m.maximum_turn_rate, m.predicted_turn_rate_sigma);
  UncertainMotion out = moments(twist, horizon, square(speed), square(turn));
  out.covariance += diagonal(square(m.position_per_second) * horizon + kMinUnknownVariance,
                             square(m.heading_per_second) * horizon + kMinUnknownVariance);
  out.covariance +=
      diagonal(square(m.maximum_speed * rest), square(std::min(m.maximum_turn_rate * rest, kPi)));
  return out;
}

Step bridge(const Vector3& twist, double start, double end, double origin, const MotionModel& model) {
  const UncertainMotion motion = unknown_motion(twist, end - start, model);
  return {start, end, origin, motion.delta.vec(), motion.covariance, false, StepKind::kGap};
}

Step uncertain_jump(const Vector3& jump, double start, double end, double origin, const MotionModel& model) {
  const Vector3 delta(jump.x(), jump.y(), wrap(jump.z()));
  const Matrix3 covariance = unknown_motion(Vector3::Zero(), end - start, model).covariance +
                             diagonal(delta.head<2>().squaredNorm(), square(delta.z())) / square(kJumpSigmas);
  return {start, end, origin, delta, covariance, false, StepKind::kJump};
}

Step heading_jump(const Step& reported, const Vector3& twist, const MotionModel& model) {
  const Step jump = uncertain_jump(reported.delta, reported.start, reported.end, reported.origin, model);
  if (twist.head<2>().norm() <= kDrivingSpeed) return jump;
  Step reset = bridge(twist, reported.start, reported.end, reported.origin, model);
  reset.covariance = jump.covariance;
  return reset;
}

}  // namespace dgorl
