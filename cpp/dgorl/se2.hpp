// SE(2) poses and angle wrapping. T_a_b maps frame b into frame a, and perturbations are applied on the
// right.
#pragma once

#include <Eigen/Core>
#include <cmath>

namespace dgorl {

using Vector2 = Eigen::Vector2d;
using Vector3 = Eigen::Vector3d;
using Matrix2 = Eigen::Matrix2d;
using Matrix3 = Eigen::Matrix3d;

constexpr double kPi = 3.14159265358979323846;

inline double square(double x) { return x * x; }

// Wraps an angle to (-pi, pi]. Most angles are already in range, which saves the slow std::remainder.
inline double wrap(double angle) {
  if (angle > -kPi && angle <= kPi) return angle;
  const double r = std::remainder(angle, 2.0 * kPi);
  return r <= -kPi ? kPi : r;
}

// Rotates a vector by 90 degrees. This is the generator of rotations: d/dtheta R v = R quarter_turn(v).
inline Vector2 quarter_turn(const Vector2& v) { return {-v.y(), v.x()}; }

// A pose that caches the cosine and sine of its heading, because every factor on the pose needs them.
struct Pose {
  double x = 0.0, y = 0.0, theta = 0.0, c = 1.0, s = 0.0;

  Pose() = default;
  Pose(double x_, double y_, double theta_)
      : x(x_), y(y_), theta(theta_), c(std::cos(theta_)), s(std::sin(theta_)) {}
  explicit Pose(const double* xyt) : Pose(xyt[0], xyt[1], xyt[2]) {}

  Vector2 position() const { return {x, y}; }
  Vector2 rotate(const Vector2& v) const { return {c * v.x() - s * v.y(), s * v.x() + c * v.y()}; }
  Vector2 unrotate(const Vector2& v) const { return {c * v.x() + s * v.y(), c * v.y() - s * v.x()}; }
  Vector2 transform(const Vector2& v) const { return position() + rotate(v); }
  Matrix2 rotation() const { return (Matrix2() << c, -s, s, c).finished(); }
  Vector3 vec() const { return {x, y, theta}; }

  Pose operator*(const Pose& other) const {
    const Vector2 p = transform(other.position());
    return {p.x(), p.y(), wrap(theta + other.theta)};
  }

  // Returns X * Exp(xi). Unlike an additive update, it moves a whole team rigidly in one step of any length.
  Pose exp(double xi_x, double xi_y, double xi_theta) const {
    // Compute sin(t) / t and (1 - cos t) / t. For the usual small angles, the series is exact to rounding.
    const double t = xi_theta, u = t * t;
    const bool small = u < 1e-3;
    const double a = small ? 1.0 - u * (1.0 / 6 - u * (1.0 / 120 - u * (1.0 / 5040))) : std::sin(t) / t;
    const double b =
        small ? t * (0.5 - u * (1.0 / 24 - u * (1.0 / 720 - u * (1.0 / 40320)))) : (1.0 - std::cos(t)) / t;
    return retract(a * xi_x - b * xi_y, b * xi_x + a * xi_y, t);
  }

  // Returns X * xi, with xi read as a pose. This equals X * Exp(xi) to first order and is cheaper.
  Pose retract(double xi_x, double xi_y, double xi_theta) const {
    const Vector2 p = transform({xi_x, xi_y});
    return {p.x(), p.y(), wrap(theta + xi_theta)};
  }
};

}  // namespace dgorl
