#include "dgorl/window/directions.hpp"

#include <Eigen/Eigenvalues>

namespace dgorl {
namespace {

constexpr double kUnknown = 1e12;  // substitutes for an infinite variance

}  // namespace

std::vector<std::array<double, 3>> weak_axes(const Vector2& peer, Matrix3 covariance, double position,
                                             double heading) {
  for (int k = 0; k < 3; ++k) {
    if (std::isfinite(covariance(k, k))) continue;
    covariance.row(k).setZero();
    covariance.col(k).setZero();
    covariance(k, k) = kUnknown;
  }
  const Vector2 u = (peer.isZero(0.0) ? Vector2::UnitX() : peer.normalized()) / position;
  Matrix3 polar;
  polar << u.x(), u.y(), 0.0, -u.y(), u.x(), 0.0, 0.0, 0.0, 1.0 / heading;
  const Eigen::SelfAdjointEigenSolver<Matrix3> axes(Matrix3(polar * covariance * polar.transpose()));
  std::vector<std::array<double, 3>> out;
  for (int k = 2; k >= 0 && axes.eigenvalues()[k] > 1.0; --k)
    out.push_back({axes.eigenvectors()(0, k), axes.eigenvectors()(1, k), axes.eigenvectors()(2, k)});
  return out;
}

}  // namespace dgorl
