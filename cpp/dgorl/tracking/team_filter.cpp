#include "dgorl/tracking/team_filter.hpp"

namespace dgorl {

DGORL_CLONES void add_scaled(double* __restrict to, const double* __restrict from, double factor,
                             Eigen::Index count) {
  for (Eigen::Index k = 0; k < count; ++k) to[k] += factor * from[k];
}

TeamFilter::TeamFilter(std::vector<Pose> poses, const Matrix& covariance, const RowMatrix& sensitivity)
    : poses_(std::move(poses)),
      origin_(poses_.front().position()),
      covariance_(covariance),
      sensitivity_(sensitivity) {
  for (int k = 0; k < static_cast<int>(poses_.size()); ++k) {
    const Matrix3 map = to_error(k);
    covariance_.middleRows<3>(3 * k) = map.lazyProduct(covariance_.middleRows<3>(3 * k)).eval();
    covariance_.middleCols<3>(3 * k) = covariance_.middleCols<3>(3 * k).lazyProduct(map.transpose()).eval();
    sensitivity_.middleRows<3>(3 * k) = map.lazyProduct(sensitivity_.middleRows<3>(3 * k)).eval();
  }
}

Matrix3 TeamFilter::to_error(int member) const {
  const Pose& x = poses_[member];
  const Vector2 p = x.position() - origin_;
  return (Matrix3() << x.c, -x.s, p.y(), x.s, x.c, -p.x(), 0.0, 0.0, 1.0).finished();
}

Matrix3 TeamFilter::from_error(int member) const {
  const Pose& x = poses_[member];
  const Vector2 turn = x.unrotate(quarter_turn(x.position() - origin_));
  return (Matrix3() << x.c, x.s, turn.x(), -x.s, x.c, turn.y(), 0.0, 0.0, 1.0).finished();
}

void TeamFilter::move(int member, const Pose& delta, const Matrix3& noise, const RowMatrix& sensitivity) {
  poses_[member] = poses_[member] * delta;
  const Matrix3 map = to_error(member);
  covariance_.block<3, 3>(3 * member, 3 * member) += map * noise * map.transpose();
  sensitivity_.middleRows<3>(3 * member) += map.lazyProduct(sensitivity);
}

TeamFilter::Prediction TeamFilter::predict(int a, int b, const Row& row, const RowVector& direct) {
  const int ends[2] = {a, b};
  Vector3 h[2] = {{row.i[0], row.i[1], row.i[2]}, {row.j[0], row.j[1], row.j[2]}};
  cross_.setZero(covariance_.rows());
  response_ = direct;
  for (int end = 0; end < 2; ++end) {
    if (ends[end] < 0) continue;
    h[end] = from_error(ends[end]).transpose() * h[end];
    for (int axis = 0, k = 3 * ends[end]; axis < 3; ++axis, ++k) {
      add_scaled(cross_.data(), covariance_.col(k).data(), h[end][axis], cross_.size());
      add_scaled(response_.data(), sensitivity_.row(k).data(), h[end][axis], response_.size());
    }
  }
  of_poses_ = 0.0;
  for (int end = 0; end < 2; ++end)
    if (ends[end] >= 0) of_poses_ += h[end].dot(cross_.segment<3>(3 * ends[end]));
  of_poses_ = std::max(of_poses_, 0.0);
  return {of_poses_, response_.squaredNorm()};
}

void TeamFilter::correct(double residual, double noise) {
  const double per_total = 1.0 / (of_poses_ + noise);
  for (Eigen::Index k = 0; k < cross_.size(); ++k) {
    const double gain = cross_[k] * per_total;
    add_scaled(covariance_.col(k).data(), cross_.data(), -gain, cross_.size());
    add_scaled(sensitivity_.row(k).data(), response_.data(), -gain, response_.size());
  }
  for (int k = 0; k < static_cast<int>(poses_.size()); ++k) {
    const Vector3 step = from_error(k) * cross_.segment<3>(3 * k) * (-residual * per_total);
    poses_[k] = poses_[k].exp(step.x(), step.y(), step.z());
  }
}

Vector2 TeamFilter::transverse_variances(int a, int b) const {
  const auto block = [&](int i, int j) -> Matrix3 { return covariance_.block<3, 3>(3 * i, 3 * j); };
  const Matrix3 relative = block(a, a) + block(b, b) - block(a, b) - block(b, a);
  const Vector2 across = quarter_turn(poses_[b].position() - poses_[a].position()).normalized();
  const auto at = [&](int member) {
    const Vector3 row(across.x(), across.y(), across.dot(quarter_turn(poses_[member].position() - origin_)));
    return std::max(row.dot(relative * row), 0.0);
  };
  return {at(b), at(a)};
}

Matrix TeamFilter::covariance() const {
  Matrix out = covariance_;
  for (int k = 0; k < static_cast<int>(poses_.size()); ++k) {
    const Matrix3 map = from_error(k);
    out.middleRows<3>(3 * k) = map.lazyProduct(out.middleRows<3>(3 * k)).eval();
    out.middleCols<3>(3 * k) = out.middleCols<3>(3 * k).lazyProduct(map.transpose()).eval();
  }
  return 0.5 * (out + out.transpose());
}

RowMatrix TeamFilter::sensitivity() const {
  RowMatrix out(sensitivity_.rows(), sensitivity_.cols());
  for (int k = 0; k < static_cast<int>(poses_.size()); ++k)
    out.middleRows<3>(3 * k) = from_error(k).lazyProduct(sensitivity_.middleRows<3>(3 * k));
  return out;
}

}  // namespace dgorl
