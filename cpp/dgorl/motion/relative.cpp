#include "dgorl/motion/relative.hpp"

#include <algorithm>
#include <cmath>

namespace dgorl {

using Eigen::Index;

Eigen::MatrixXd propagate_covariance(const Eigen::MatrixXd& covariance,
                                     const std::vector<UncertainMotion>& motions) {
  Eigen::MatrixXd out = covariance;
  for (std::size_t j = 0; j < motions.size(); ++j) {
    const Matrix3 back = inverse_adjoint(motions[j].delta);
    const Index at = static_cast<Index>(3 * j);
    out.middleRows<3>(at) = (back * out.middleRows<3>(at)).eval();
    out.middleCols<3>(at) = (out.middleCols<3>(at) * back.transpose()).eval();
    out.block<3, 3>(at, at) += motions[j].covariance;
  }
  return 0.5 * (out + out.transpose());
}

Matrix3 rotate_covariance(double angle, const Matrix3& covariance) {
  Matrix3 turn = Matrix3::Identity();
  turn.topLeftCorner<2, 2>() = Pose(0.0, 0.0, angle).rotation();
  const Matrix3 out = turn * covariance * turn.transpose();
  return 0.5 * (out + out.transpose());  // Rounding breaks the symmetry when variances are large.
}

Matrix3 with_second_order(const Vector2& position, const Matrix3& covariance, double factor) {
  const double square = std::max(position.squaredNorm(), 1e-12);
  const Vector2 across = quarter_turn(position);
  const double spread = across.dot(covariance.topLeftCorner<2, 2>() * across);
  const double bearing = std::max(spread, 0.0) / (square * square);  // variance of the bearing [rad^2]
  // This is E[(1 - cos delta)^2] for a Gaussian bearing error delta.
  const double share = std::max(0.5 * std::expm1(-2.0 * bearing) - 2.0 * std::expm1(-0.5 * bearing), 0.0);
  Matrix3 out = covariance;
  out.topLeftCorner<2, 2>() += factor * share * position * position.transpose();
  out(1, 0) = out(0, 1);  // Rounding breaks the symmetry, and only the upper triangle is written.
  return out;
}

std::vector<Relative> relative_to(const std::vector<Pose>& poses, const Eigen::MatrixXd& covariance,
                                  std::size_t ego) {
  const Pose& own = poses[ego];
  const Index e = static_cast<Index>(3 * ego);
  const Matrix3 own_covariance = covariance.block<3, 3>(e, e);
  std::vector<Relative> out;
  for (std::size_t j = 0; j < poses.size(); ++j) {
    const Index at = static_cast<Index>(3 * j);
    const Vector2 p = own.unrotate(poses[j].position() - own.position());
    const Pose pose(p.x(), p.y(), wrap(poses[j].theta - own.theta));
    // The right perturbation of T is xi_j - Ad(T^-1) xi_ego. Its covariance is then rotated into the ego's
    // frame.
    const Matrix3 back = inverse_adjoint(pose);
    const Matrix3 cross = covariance.block<3, 3>(at, e) * back.transpose();
    const Matrix3 tangent =
        covariance.block<3, 3>(at, at) - cross - cross.transpose() + back * own_covariance * back.transpose();
    Matrix3 turn = Matrix3::Identity();
    turn.topLeftCorner<2, 2>() = pose.rotation();
    const Matrix3 rotated = turn * tangent * turn.transpose();
    out.push_back({pose, 0.5 * (rotated + rotated.transpose())});
  }
  return out;
}

}  // namespace dgorl
