#include "dgorl/tracking/team_filter.hpp"

#include <cstring>

namespace dgorl {

namespace {

constexpr double kUnknownHeading = 0.4;  // A heading with a larger standard deviation [rad] is unknown.

using Floats = float __attribute__((vector_size(32), aligned(4), may_alias));

// Adds to `Parts` vectors from the entry k on.
template <int Parts, class Lanes, class T>
DGORL_INLINE void add_vectors(T* to, const T* const* values, const T* factors, int terms, Eigen::Index k) {
  constexpr int kLanes = sizeof(Lanes) / sizeof(T);
  Lanes sums[Parts], next;
  for (int part = 0; part < Parts; ++part) std::memcpy(&sums[part], to + k + kLanes * part, sizeof(Lanes));
  for (int term = 0; term < terms; ++term)
    for (int part = 0; part < Parts; ++part) {
      std::memcpy(&next, values[term] + k + kLanes * part, sizeof(Lanes));
      sums[part] += factors[term] * next;
    }
  for (int part = 0; part < Parts; ++part) std::memcpy(to + k + kLanes * part, &sums[part], sizeof(Lanes));
}

template <class T>
DGORL_CLONES void add_terms(T* to, const T* const* values, const T* factors, int terms, Eigen::Index count) {
  typedef T Lanes __attribute__((vector_size(32)));
  constexpr int kLanes = sizeof(Lanes) / sizeof(T);
  Eigen::Index k = 0;
  for (; k + 8 * kLanes <= count; k += 8 * kLanes) add_vectors<8, Lanes>(to, values, factors, terms, k);
  for (; k + 2 * kLanes <= count; k += 2 * kLanes) add_vectors<2, Lanes>(to, values, factors, terms, k);
  for (; k + kLanes <= count; k += kLanes) add_vectors<1, Lanes>(to, values, factors, terms, k);
  for (; k < count; ++k) add_vectors<1, T>(to, values, factors, terms, k);
}

// Subtracts factor * v * v' from a square matrix.
DGORL_CLONES void subtract_outer(double* __restrict matrix, const double* __restrict v, double factor,
                                 Eigen::Index count) {
  for (Eigen::Index column = 0; column < count; ++column, matrix += count) {
    const double gain = factor * v[column];
    for (Eigen::Index row = 0; row < count; ++row) matrix[row] -= gain * v[row];
  }
}

DGORL_CLONES double squared_norm(const float* values, Eigen::Index count) {
  Floats sums = {};
  Eigen::Index k = 0;
  for (; k + 8 <= count; k += 8) {
    const Floats each = *reinterpret_cast<const Floats*>(values + k);
    sums += each * each;
  }
  double total = 0.0;
  for (int lane = 0; lane < 8; ++lane) total += sums[lane];
  for (; k < count; ++k) total += values[k] * values[k];
  return total;
}

// Adds `map` times three rows of `from` to three rows of `to`.
void add_mapped(RowMatrix& to, Eigen::Index first, const Matrix3& map, const RowMatrix& from,
                Eigen::Index source) {
  for (int row = 0; row < 3; ++row) {
    Combination<float> sum;
    for (int k = 0; k < 3; ++k) sum.append(from.row(source + k).data(), map(row, k));
    sum.add_to(to.row(first + row).data(), to.cols());
  }
}

}  // namespace

RowMatrix padded(const Square& matrix) {
  RowMatrix out = RowMatrix::Zero(matrix.rows(), (matrix.cols() + 15) / 16 * 16);
  out.leftCols(matrix.cols()) = matrix.cast<float>();
  return out;
}

template <class T>
void Combination<T>::add_to(T* to, Eigen::Index count) const {
  add_terms(to, values_.data(), factors_.data(), size_, count);
}
template class Combination<float>;

TeamFilter::TeamFilter(std::vector<Pose> poses, const Matrix& covariance, const RowMatrix& sensitivity)
    : poses_(std::move(poses)),
      origin_(poses_.front().position()),
      covariance_(covariance),
      sensitivity_(RowMatrix::Zero(sensitivity.rows(), sensitivity.cols())),
      gains_(covariance.rows(), kMaxDeferred),
      responses_(kMaxDeferred, sensitivity.cols()) {
  for (int k = 0; k < static_cast<int>(poses_.size()); ++k) {
    const Matrix3 map = to_error(k);
    covariance_.middleRows<3>(3 * k) = map.lazyProduct(covariance_.middleRows<3>(3 * k)).eval();
    covariance_.middleCols<3>(3 * k) = covariance_.middleCols<3>(3 * k).lazyProduct(map.transpose()).eval();
    add_mapped(sensitivity_, 3 * k, map, sensitivity, 3 * k);
  }
  find_unknown_headings();
}

void TeamFilter::find_unknown_headings() {
  const int n = static_cast<int>(poses_.size());
  const auto is_unknown = [&](int a, int b) {
    const int i = 3 * a + 2, j = 3 * b + 2;
    return covariance_(i, i) + covariance_(j, j) - 2.0 * covariance_(i, j) >
           kUnknownHeading * kUnknownHeading;
  };
  is_turnable_.assign(n, 0);
  bool is_any = false;
  for (int k = 1; k < n; ++k) is_any |= is_unknown(0, k);
  double least = INFINITY;
  for (int a = 0; is_any && a < n; ++a) {
    double sum = 0.0;
    for (int b = 0; b < n; ++b) sum += a == b ? 0.0 : transverse_variances(a, b)[0];
    if (sum < least) least = sum, reference_ = a;
  }
  for (int k = 0; is_any && k < n; ++k) is_turnable_[k] = static_cast<char>(is_unknown(reference_, k));
}

void TeamFilter::transport(int member, const Vector2& shift) {
  const Vector2 by_turn = -quarter_turn(shift);
  const int at = 3 * member, other = 3 * reference_ + 2;
  for (int axis = 0; axis < 2; ++axis)
    covariance_.row(at + axis) += by_turn[axis] * (covariance_.row(at + 2) - covariance_.row(other));
  for (int axis = 0; axis < 2; ++axis)
    covariance_.col(at + axis) += by_turn[axis] * (covariance_.col(at + 2) - covariance_.col(other));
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
  add_mapped(sensitivity_, 3 * member, map, sensitivity, 0);
}

TeamFilter::Prediction TeamFilter::predict(int a, int b, const Row& row, const RowVector& direct) {
  const int ends[2] = {a, b};
  Vector3 h[2] = {{row.i[0], row.i[1], row.i[2]}, {row.j[0], row.j[1], row.j[2]}};
  cross_.setZero(covariance_.rows());
  Combination<double> cross;
  Combination<float> response;
  std::array<double, kMaxDeferred> absorbed = {};
  for (int end = 0; end < 2; ++end) {
    if (ends[end] < 0) continue;
    h[end] = from_error(ends[end]).transpose() * h[end];
    for (int axis = 0, k = 3 * ends[end]; axis < 3; ++axis, ++k) {
      cross.append(covariance_.col(k).data(), h[end][axis]);
      response.append(sensitivity_.row(k).data(), h[end][axis]);
      for (int each = 0; each < deferred_; ++each) absorbed[each] += h[end][axis] * gains_(k, each);
    }
  }
  for (int each = 0; each < deferred_; ++each) response.append(responses_.row(each).data(), -absorbed[each]);
  cross.add_to(cross_.data(), cross_.size());
  responses_.row(deferred_) = direct;
  float* const by_calibration = responses_.row(deferred_).data();
  response.add_to(by_calibration, direct.size());
  of_poses_ = 0.0;
  for (int end = 0; end < 2; ++end)
    if (ends[end] >= 0) of_poses_ += h[end].dot(cross_.segment<3>(3 * ends[end]));
  of_poses_ = std::max(of_poses_, 0.0);
  return {of_poses_, squared_norm(by_calibration, direct.size())};
}

void TeamFilter::correct(double residual, double noise) {
  const double per_total = 1.0 / (of_poses_ + noise);
  subtract_outer(covariance_.data(), cross_.data(), per_total, cross_.size());
  gains_.col(deferred_) = cross_ * per_total;
  if (++deferred_ == kMaxDeferred) flush();
  for (int k = 0; k < static_cast<int>(poses_.size()); ++k) {
    const Vector3 step = from_error(k) * cross_.segment<3>(3 * k) * (-residual * per_total);
    const Vector2 before = poses_[k].position();
    poses_[k] = poses_[k].exp(step.x(), step.y(), step.z());
    if (is_turnable_[k]) transport(k, poses_[k].position() - before);
  }
}

void TeamFilter::flush() {
  for (Eigen::Index k = 0; k < sensitivity_.rows(); ++k) {
    Combination<float> change;
    for (int each = 0; each < deferred_; ++each) change.append(responses_.row(each).data(), -gains_(k, each));
    change.add_to(sensitivity_.row(k).data(), sensitivity_.cols());
  }
  deferred_ = 0;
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
  RowMatrix out = RowMatrix::Zero(sensitivity_.rows(), sensitivity_.cols());
  for (int k = 0; k < static_cast<int>(poses_.size()); ++k)
    add_mapped(out, 3 * k, from_error(k), sensitivity_, 3 * k);
  return out;
}

}  // namespace dgorl
