#include "dgorl/tracking/gaussian.hpp"

#include <algorithm>
#include <cmath>

#include "dgorl/elimination/vectors.hpp"

namespace dgorl {
namespace {

// Rows are padded with zeros to a multiple of this length, which leaves room to append states.
constexpr int kPadding = 4;

DGORL_INLINE void add_scaled(double* __restrict to, const double* __restrict from, double factor, int count) {
  for (int k = 0; k < count; ++k) to[k] += factor * from[k];
}

DGORL_CLONES void add_outer(double* matrix, const double* g, double sign, int rows, int stride) {
  for (int i = 0; i < rows; ++i, matrix += stride) {
    const double factor = sign * g[i];
    for (int k = 0; k < stride; k += kPadding) store(matrix + k, load(matrix + k) + factor * load(g + k));
  }
}

DGORL_CLONES void combine_rows(const Gaussian& gaussian, const LinearForm& h, double* out) {
  std::fill_n(out, gaussian.size(), 0.0);
  for (int k = 0; k < h.size; ++k) add_scaled(out, gaussian.row(h.index[k]), h.factor[k], gaussian.size());
}

DGORL_CLONES void interpolate(double* __restrict to, const double* __restrict from, double share,
                              std::size_t count) {
  for (std::size_t k = 0; k < count; ++k) to[k] += share * (from[k] - to[k]);
}

}  // namespace

Gaussian::Gaussian(const Eigen::VectorXd& mean, const Eigen::MatrixXd& covariance) {
  allocate(static_cast<int>(mean.size()));
  for (int i = 0; i < size(); ++i) {
    mean_[i] = mean[i];
    for (int j = 0; j < size(); ++j) open_row(i)[j] = 0.5 * (covariance(i, j) + covariance(j, i));
  }
}

void Gaussian::allocate(int size) {
  stride_ = (size + kPadding - 1) / kPadding * kPadding;
  mean_.assign(size, 0.0);
  covariance_.assign(static_cast<std::size_t>(stride_) * stride_, 0.0);
}

double Gaussian::covariance(const LinearForm& a, const LinearForm& b) const {
  double sum = 0.0;
  for (int k = 0; k < a.size; ++k) sum += a.factor[k] * b.dot(row(a.index[k]));
  return sum;
}

void Gaussian::times(const LinearForm& h, double* out) const { combine_rows(*this, h, out); }

void Gaussian::shift(const double* g, double by_mean, double by_covariance) {
  add_scaled(mean_.data(), g, by_mean, size());
  if (by_covariance == 0.0) return;
  std::vector<double> root(stride_);
  add_scaled(root.data(), g, std::sqrt(std::abs(by_covariance)), size());
  add_outer(covariance_.data(), root.data(), std::copysign(1.0, by_covariance), size(), stride_);
}

void Gaussian::add_covariance(int a, int b, double amount) { open_row(b)[a] = open_row(a)[b] += amount; }

void Gaussian::fade(int state, double kept, double variance) {
  mean_[state] *= kept;
  double* own = open_row(state);
  for (int j = 0; j < size(); ++j) open_row(j)[state] = own[j] *= kept;
  own[state] = kept * own[state] + variance;
}

void Gaussian::mirror(int rows) {
  for (int j = 1; j < size(); ++j)
    for (int i = 0; i < std::min(j, rows); ++i) open_row(j)[i] = row(i)[j];
}

void Gaussian::transform(const std::vector<LinearForm>& rows) {
  const int count = static_cast<int>(rows.size());
  std::vector<double> products(static_cast<std::size_t>(count) * size());
  for (int i = 0; i < count; ++i) times(rows[i], &products[i * size()]);
  for (int i = 0; i < count; ++i) {
    const double* product = &products[i * size()];
    std::copy(product + count, product + size(), open_row(i) + count);
    for (int j = i; j < count; ++j) open_row(i)[j] = rows[j].dot(product);
  }
  mirror(count);
}

void Gaussian::remove(const Eigen::MatrixX3d& motions, const Eigen::Matrix3Xd& fit) {
  // The result is P - N D - D' N', where D = L P - (L P L') N' / 2.
  const int count = static_cast<int>(motions.rows());
  Eigen::Matrix<double, 3, Eigen::Dynamic, Eigen::RowMajor> d(3, size());
  d.setZero();
  for (int i = 0; i < count; ++i)
    for (int k = 0; k < 3; ++k) add_scaled(d.row(k).data(), row(i), fit(k, i), size());
  const Eigen::Matrix3d fitted = d.leftCols(count).lazyProduct(fit.transpose());
  d.leftCols(count) -= 0.5 * fitted.lazyProduct(motions.transpose());
  for (int i = 0; i < count; ++i)
    for (int k = 0; k < 3; ++k) {
      add_scaled(open_row(i), d.row(k).data(), -motions(i, k), size());
      add_scaled(open_row(i), motions.col(k).data(), -d(k, i), count);
    }
  mirror(count);
}

void Gaussian::blend(const Gaussian& other, const double* offset, double share) {
  interpolate(covariance_.data(), other.covariance_.data(), share, covariance_.size());
  shift(offset, share, share * (1.0 - share));
}

int Gaussian::append(int parent, double weight, double variance) {
  const int state = size();
  if (state == stride_) {
    const Gaussian smaller = std::move(*this);
    allocate(state + 1);
    mean_ = smaller.mean_;
    for (int i = 0; i < state; ++i) std::copy_n(smaller.row(i), state, open_row(i));
  }
  mean_.push_back(weight * value(parent));
  if (parent != kNoState) {
    for (int j = 0; j < state; ++j) open_row(j)[state] = open_row(state)[j] = weight * row(parent)[j];
    variance += weight * weight * covariance(parent, parent);
  }
  open_row(state)[state] = variance;
  return state;
}

Gaussian Gaussian::select(const std::vector<int>& states) const {
  Gaussian out;
  out.allocate(static_cast<int>(states.size()));
  for (int i = 0; i < out.size(); ++i) {
    out.mean_[i] = mean_[states[i]];
    for (int j = 0; j < out.size(); ++j) out.open_row(i)[j] = covariance(states[i], states[j]);
  }
  return out;
}

}  // namespace dgorl
