// The factor types. Each returns its whitened residual, which is e / sigma, or U e with U'U = information. On
// request it also computes the Jacobians with respect to the right perturbations of its two poses.
#pragma once

#include <Eigen/Core>
#include <algorithm>

#include "dgorl/elimination/vectors.hpp"
#include "dgorl/se2.hpp"

namespace dgorl {

// One row of a Jacobian: three derivatives for each of the two poses, each padded with a zero.
struct Row {
  Vector4 i, j;

  DGORL_INLINE Row operator*(double factor) const { return {i * factor, j * factor}; }
  DGORL_INLINE Row operator+(const Row& other) const { return {i + other.i, j + other.j}; }
};

// The term that Newton's Hessian adds to that of Gauss-Newton: sum_k e_k d2e_k, with second derivatives along
// x += R xi_xy, theta += xi_theta. It equals left[0]' right[0] + left[1]' right[1], plus one diagonal term
// for each heading.
struct Curvature {
  Row left[2], right[2];
  double heading_i, heading_j;
};

// A relative pose factor with the error e = vec(delta^-1 (X_i B_i)^-1 (X_j B_j)). With Z = B_i delta, this is
// (R_i'(p_j + R_j t_Bj - p_i) - t_Z, theta_j + theta_Bj - theta_i - theta_Z), apart from the constant
// rotation of Z, which is folded into `root`.
struct RelativePose {
  static constexpr int kDim = 3;
  Vector2 at_j, target;
  double angle;
  Matrix3 root;

  RelativePose(const Pose& T_i_at, const Pose& T_j_at, const Pose& delta, const Matrix3& upper_root);

  // Computes the curvature of v = R_i'(p_j + R_j t - p_i), weighted by `pull`, where arm = R_i'R_j t.
  static void set_curvature(const Pose& x_i, const Pose& x_j, const Vector2& arm, const Vector2& v,
                            const Vector2& pull, Curvature* out) {
    const Vector2 turn = quarter_turn(pull);
    const Vector2 in_j = x_j.unrotate(x_i.rotate(turn));
    out->left[0] = out->right[1] = {triple(0.0, 0.0, 1.0), Vector4{}};
    out->left[1] =
        out->right[0] = {triple(-turn.x(), -turn.y(), 0.0), triple(in_j.x(), in_j.y(), pull.dot(arm))};
    out->heading_i = -pull.dot(v);
    out->heading_j = -pull.dot(arm);
  }

  Vector3 operator()(const Pose& x_i, const Pose& x_j, Row* jac, Curvature* curvature) const {
    const Vector2 arm_j = x_j.rotate(at_j);
    const Vector2 v = x_i.unrotate(x_j.position() + arm_j - x_i.position());
    const Vector2 t = v - target;
    if (jac) {
      // These are the cosine and sine of R_i'R_j.
      const double c = x_i.c * x_j.c + x_i.s * x_j.s, s = x_i.c * x_j.s - x_i.s * x_j.c;
      const Vector2 turn_j = x_i.unrotate(quarter_turn(arm_j));
      const Row x{triple(-1.0, 0.0, v.y()), triple(c, -s, turn_j.x())};
      const Row y{triple(0.0, -1.0, -v.x()), triple(s, c, turn_j.y())};
      const Row heading{triple(0.0, 0.0, -1.0), triple(0.0, 0.0, 1.0)};
      for (int k = 0; k < 3; ++k) jac[k] = x * root(k, 0) + y * root(k, 1) + heading * root(k, 2);
    }
    const Vector3 e =
        root.col(0) * t.x() + root.col(1) * t.y() + root.col(2) * wrap(x_j.theta - x_i.theta - angle);
    if (curvature)
      set_curvature(x_i, x_j, x_i.unrotate(arm_j), v, {root.col(0).dot(e), root.col(1).dot(e)}, curvature);
    return e;
  }
};

using Scalar = Eigen::Matrix<double, 1, 1>;

// The vector ab from a point b on body j to a point a on body i. Every scalar factor depends on this vector.
struct PointPair {
  const Pose &x_i, &x_j;
  Vector2 arm_i, arm_j, ab;

  PointPair(const Pose& pose_i, const Pose& pose_j, const Vector2& at_i, const Vector2& at_j)
      : x_i(pose_i),
        x_j(pose_j),
        arm_i(pose_i.rotate(at_i)),
        arm_j(pose_j.rotate(at_j)),
        ab((pose_i.position() - pose_j.position()) + (arm_i - arm_j)) {}

  // Returns the derivatives of the projection of ab onto a direction.
  DGORL_INLINE Row along(const Vector2& direction) const { return x() * direction.x() + y() * direction.y(); }
  DGORL_INLINE Row x() const { return {triple(x_i.c, -x_i.s, -arm_i.y()), triple(-x_j.c, x_j.s, arm_j.y())}; }
  DGORL_INLINE Row y() const { return {triple(x_i.s, x_i.c, arm_i.x()), triple(-x_j.s, -x_j.c, -arm_j.x())}; }

  // Computes the curvature from the residual's gradient and Hessian in ab, both multiplied by the residual.
  void curvature(const Vector2& slope, const Matrix2& hessian, Curvature* out) const {
    *out = {{along(hessian.col(0)), along(hessian.col(1))}, {x(), y()}, -slope.dot(arm_i), slope.dot(arm_j)};
  }
};

// A range factor with the residual e = (d - r) / sigma, where d is the slant distance between two antennas.
struct Range {
  static constexpr int kDim = 1;
  static constexpr double kNearest = 1e-3;  // [m] keeps the gradient finite where the antennas coincide
  Vector2 at_i, at_j;
  double height_squared, range, weight;

  Range(const Vector2& a, const Vector2& b, double height, double value, double sigma)
      : at_i(a), at_j(b), height_squared(height * height), range(value), weight(1.0 / sigma) {}

  Scalar operator()(const Pose& x_i, const Pose& x_j, Row* jac, Curvature* curvature) const {
    const PointPair pair(x_i, x_j, at_i, at_j);
    const double d = std::sqrt(pair.ab.squaredNorm() + height_squared);
    const Scalar e((d - range) * weight);
    if (jac) {
      const double per_d = 1.0 / std::max(d, kNearest);
      const Vector2 unit = pair.ab * per_d;
      *jac = pair.along(weight * unit);
      if (curvature) {
        const double scale = e[0] * weight;
        pair.curvature(scale * unit, scale * per_d * (Matrix2::Identity() - unit * unit.transpose()),
                       curvature);
      }
    }
    return e;
  }
};

// An RSSI factor with the residual e = (RSSI - (A - 10 eta log10 d)) / sigma. Its gradient is de/da = (10 eta
// / ln 10)(a - b) / d^2 / sigma.
struct Rssi {
  static constexpr int kDim = 1;
  // Below this squared distance [m^2], log d^2 is continued along its tangent. Clamping it instead would put
  // a kink in the cost, at which the optimization of the whole team stalls.
  static constexpr double kNearestSquared = 0.01;
  Vector2 at_i, at_j;
  double height_squared, excess, decay, weight;  // excess = RSSI - A, and decay = 10 eta / ln 10

  Rssi(const Vector2& a, const Vector2& b, double height, double value, double sigma, double at_1m,
       double exponent)
      : at_i(a),
        at_j(b),
        height_squared(height * height),
        excess(value - at_1m),
        decay(10.0 * exponent / std::log(10.0)),
        weight(1.0 / sigma) {}

  Scalar operator()(const Pose& x_i, const Pose& x_j, Row* jac, Curvature* curvature) const {
    const PointPair pair(x_i, x_j, at_i, at_j);
    const double slant = pair.ab.squaredNorm() + height_squared, d2 = std::max(slant, kNearestSquared);
    const Scalar e((excess + 0.5 * decay * (std::log(d2) + (slant - d2) * (1.0 / kNearestSquared))) * weight);
    if (jac) {
      const double per_d2 = 1.0 / d2, scale = weight * decay * per_d2;
      *jac = pair.along(scale * pair.ab);
      if (curvature) {
        const Vector2 slope = (e[0] * scale) * pair.ab;
        const double falls = slant < d2 ? 0.0 : 2.0 * per_d2;
        pair.curvature(slope, e[0] * scale * Matrix2::Identity() - falls * slope * pair.ab.transpose(),
                       curvature);
      }
    }
    return e;
  }
};

// A factor for the bearing of a point on the target, measured in the observer's frame X_i B_i.
struct Bearing {
  static constexpr int kDim = 1;
  // [m^2] keeps the gradient finite where the points coincide
  static constexpr double kNearestSquared = 1e-6;
  Vector2 at_i, at_j;
  double angle, weight;  // angle = heading of B_i + measured bearing

  Bearing(const Vector3& observer, const Vector2& target, double value, double sigma)
      : at_i(observer.head<2>()), at_j(target), angle(observer.z() + value), weight(1.0 / sigma) {}

  Scalar operator()(const Pose& x_i, const Pose& x_j, Row* jac, Curvature* curvature) const {
    const PointPair pair(x_i, x_j, at_i, at_j);
    const Vector2& ab = pair.ab;
    const Scalar e(wrap(std::atan2(-ab.y(), -ab.x()) - x_i.theta - angle) * weight);
    if (jac) {
      const double per_d2 = 1.0 / std::max(ab.squaredNorm(), kNearestSquared);
      const Vector2 slope = quarter_turn(ab) * (weight * per_d2);
      *jac = pair.along(slope);
      jac->i[2] -= weight;
      if (curvature) {
        const Matrix2 half = (-per_d2 * e[0]) * ab * slope.transpose();
        pair.curvature(e[0] * slope, half + half.transpose(), curvature);
      }
    }
    return e;
  }
};

}  // namespace dgorl
