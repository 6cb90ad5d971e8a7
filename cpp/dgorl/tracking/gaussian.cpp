#include "dgorl/tracking/gaussian.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "dgorl/elimination/vectors.hpp"

namespace dgorl {
namespace {

// Rows are padded with zeros to a multiple of this length, which leaves room to append states.
constexpr int kRowMultiple = 4;

DGORL_INLINE void add_scaled(double* __restrict to, const double* __restrict from, double factor, int count) {
  for (int k = 0; k < count; ++k) to[k] += factor * from[k];
}

// Replaces the first two of three rows by `turn` times all three.
DGORL_INLINE void turn_rows(const Eigen::Matrix<double, 2, 3>& turn, double* rows, int stride) {
  for (double* at = rows; at != rows + stride; at += 4) {
    const Vector4 x = load(at), y = load(at + stride), heading = load(at + 2 * stride);
    store(at, turn(0, 0) * x + turn(0, 1) * y + turn(0, 2) * heading);
    store(at + stride, turn(1, 0) * x + turn(1, 1) * y + turn(1, 2) * heading);
  }
}

// Applies a form to `count` rows that lie `step` apart. It computes four sums at once, which hides the
// latency of the additions, so `out` needs room for `count` rounded up to a multiple of four.
DGORL_INLINE void apply_to_rows(const LinearForm& form, const double* rows, int step, int count,
                                double* out) {
  for (int i = 0; i < count; i += 4) {
    const auto row = [&](int k) { return rows + std::min(i + k, count - 1) * step; };
    const double *a = row(0), *b = row(1), *c = row(2), *d = row(3);
    Vector4 sums = {};
    for (int k = 0; k < form.size; ++k) {
      const int j = form.index[k];
      sums += form.factor[k] * Vector4{a[j], b[j], c[j], d[j]};
    }
    store(out + i, sums);
  }
}

// Adds to the tiles of 4 rows and `kWidth` vectors at (i, j), and copies them to their mirror image.
template <int kWidth>
DGORL_INLINE void add_to_tiles(double* matrix, int stride, int i, int j, const double* factors,
                               const double* roots, int count) {
  Vector4 sums[kWidth][4];
  for (int w = 0; w < kWidth; ++w)
    for (int r = 0; r < 4; ++r) sums[w][r] = load(matrix + (i + r) * stride + j + 4 * w);
  for (int k = 0; k < count; ++k)
    for (int w = 0; w < kWidth; ++w)
      for (int r = 0; r < 4; ++r) sums[w][r] += factors[4 * k + r] * load(roots + k * stride + j + 4 * w);
  for (int w = 0; w < kWidth; ++w) {
    const auto& [a, b, c, d] = sums[w];
    for (int r = 0; r < 4; ++r) {
      store(matrix + (i + r) * stride + j + 4 * w, sums[w][r]);
      store(matrix + (j + 4 * w + r) * stride + i, Vector4{a[r], b[r], c[r], d[r]});
    }
  }
}

// `factors` is room for four numbers per product.
DGORL_CLONES void add_products(double* matrix, int stride, const double* roots, const double* signs,
                               int count, double* factors) {
  for (int i = 0; i < stride; i += 4) {
    for (int k = 0; k < count; ++k) store(factors + 4 * k, signs[k] * load(roots + k * stride + i));
    int j = i;
    for (; j + 8 <= stride; j += 8) add_to_tiles<2>(matrix, stride, i, j, factors, roots, count);
    if (j < stride) add_to_tiles<1>(matrix, stride, i, j, factors, roots, count);
  }
}

template <int kWidth>
DGORL_INLINE void combine_columns(const double* const* rows, const double* factors, int count, int j,
                                  double* out) {
  Vector4 sums[kWidth];
  for (int w = 0; w < kWidth; ++w) sums[w] = Vector4{};
  for (int k = 0; k < count; ++k)
    for (int w = 0; w < kWidth; ++w) sums[w] += factors[k] * load(rows[k] + j + 4 * w);
  for (int w = 0; w < kWidth; ++w) store(out + j + 4 * w, sums[w]);
}

// Writes a weighted sum of some rows to `out`, which has `size` entries. The last block overlaps the one
// before it.
DGORL_INLINE void combine_rows(const double* const* rows, const double* factors, int count, int size,
                               double* out) {
  int j = 0;
  for (; j + 32 <= size; j += 32) combine_columns<8>(rows, factors, count, j, out);
  for (; j < size && size >= 16; j += 16)
    combine_columns<4>(rows, factors, count, std::min(j, size - 16), out);
  for (; j < size && size >= 4; j += 4) combine_columns<1>(rows, factors, count, std::min(j, size - 4), out);
  for (; j < size; ++j) {
    out[j] = 0.0;
    for (int k = 0; k < count; ++k) out[j] += factors[k] * rows[k][j];
  }
}

}  // namespace

Gaussian::Gaussian(const Eigen::VectorXd& mean) {
  allocate(static_cast<int>(mean.size()));
  std::copy_n(mean.data(), size(), mean_.data());
}

void Gaussian::allocate(int size) {
  stride_ = (size + kRowMultiple - 1) / kRowMultiple * kRowMultiple;
  mean_.assign(size, 0.0);
  covariance_.assign(static_cast<std::size_t>(stride_) * stride_, 0.0);
}

Eigen::Matrix2d Gaussian::covariance_of_difference(int a, int b) const {
  const auto apart = [&](const double* values) {
    return Eigen::Vector2d(values[a] - values[b], values[a + 1] - values[b + 1]);
  };
  Eigen::Matrix2d sum;
  for (int k = 0; k < 2; ++k) sum.col(k) = apart(row(a + k)) - apart(row(b + k));
  for (int k = 0; k < pending_; ++k) {
    const Eigen::Vector2d part = apart(root(k));
    sum.noalias() += (signs_[k] * part) * part.transpose();
  }
  return sum;
}

double Gaussian::covariance(const LinearForm& a, const LinearForm& b) const {
  double sum = 0.0;
  for (int k = 0; k < a.size; ++k) sum += a.factor[k] * b.dot(row(a.index[k]));
  for (int k = 0; k < pending_; ++k) sum += signs_[k] * a.dot(root(k)) * b.dot(root(k));
  return sum;
}

double Gaussian::variance_of_sum(int first, int step, int count) const {
  const auto sum_of = [&](const double* values) {
    double sum = 0.0;
    for (int k = 0; k < count; ++k) sum += values[first + k * step];
    return sum;
  };
  double sum = 0.0;
  for (int k = 0; k < count; ++k) sum += sum_of(row(first + k * step));
  for (int k = 0; k < pending_; ++k) sum += signs_[k] * sum_of(root(k)) * sum_of(root(k));
  return sum;
}

DGORL_CLONES void Gaussian::times(const LinearForm& h, double* out) const {
  std::array<const double*, LinearForm::kCapacity + kMaxPending> rows;
  std::array<double, LinearForm::kCapacity + kMaxPending> factors;
  for (int k = 0; k < h.size; ++k) {
    rows[k] = row(h.index[k]);
    factors[k] = h.factor[k];
  }
  apply_to_rows(h, roots_.data(), stride_, pending_, &factors[h.size]);
  for (int k = 0; k < pending_; ++k) {
    rows[h.size + k] = root(k);
    factors[h.size + k] *= signs_[k];
  }
  combine_rows(rows.data(), factors.data(), h.size + pending_, size(), out);
}

DGORL_CLONES void Gaussian::add_rank_one(const double* g, double by_mean, double by_covariance) {
  add_scaled(mean_.data(), g, by_mean, size());
  if (by_covariance != 0.0) add_product(g, by_covariance);
}

DGORL_CLONES void Gaussian::add_product(const double* g, double factor) {
  if (pending_ == kMaxPending) settle();
  roots_.reserve(kMaxPending * stride_);
  roots_.resize((pending_ + 1) * stride_);
  const double scale = std::sqrt(std::abs(factor));
  store(&roots_[roots_.size() - kRowMultiple], Vector4{});
  combine_rows(&g, &scale, 1, size(), &roots_[pending_ * stride_]);
  signs_[pending_++] = std::copysign(1.0, factor);
}

void Gaussian::settle() {
  if (pending_ == 0) return;
  std::array<double, 4 * kMaxPending> factors;
  add_products(covariance_.data(), stride_, roots_.data(), signs_.data(), pending_, factors.data());
  pending_ = 0;
  roots_ = Numbers();
}

void Gaussian::add_covariance(int a, int b, double amount) { open_row(b)[a] = open_row(a)[b] += amount; }

void Gaussian::fade(int state, double kept, double variance) {
  mean_[state] *= kept;
  double* own = open_row(state);
  for (int j = 0; j < size(); ++j) open_row(j)[state] = own[j] *= kept;
  own[state] = kept * own[state] + variance;
  for (int k = 0; k < pending_; ++k) roots_[k * stride_ + state] *= kept;
}

DGORL_CLONES void Gaussian::mirror(int rows) {
  for (int i = 0, n = stride_; i < rows; i += 4) {
    double *top = open_row(i), *left = open_row(0) + i;
    for (int r = 1; r < 4; ++r)
      for (int c = 0; c < r; ++c) top[r * n + i + c] = top[c * n + i + r];
    for (int j = i + 4; j < n; ++j)
      store(left + j * n, Vector4{top[j], top[n + j], top[2 * n + j], top[3 * n + j]});
  }
}

DGORL_CLONES void Gaussian::transform(const std::vector<LinearForm>& rows) {
  settle();
  const int count = static_cast<int>(rows.size());
  Numbers products(static_cast<std::size_t>(count + 1) * stride_);
  double* column = &products[count * stride_];
  for (int i = 0; i < count; ++i) times(rows[i], &products[i * stride_]);
  for (int j = 0; j < count; ++j) {
    std::copy_n(&products[j * stride_ + count], size() - count, open_row(j) + count);
    apply_to_rows(rows[j], products.data(), stride_, j + 1, column);
    for (int i = 0; i <= j; ++i) open_row(i)[j] = column[i];
  }
  mirror(count);
}

void Gaussian::shear(int state, const std::vector<double>& factors) {
  // With the state's variance v and its row r, P gains (r + v f)(r + v f)' / v - r r' / v.
  Numbers before(size()), after(size());
  times(LinearForm().add(state, 1.0), before.data());
  const double variance = before[state];
  if (!(variance > 0.0)) return;
  for (int k = 0; k < size(); ++k) after[k] = before[k] + variance * factors[k];
  add_product(after.data(), 1.0 / variance);
  add_product(before.data(), -1.0 / variance);
}

DGORL_CLONES void Gaussian::change_frame(const Eigen::Matrix2Xd& turns, const Eigen::MatrixX3d& motions,
                                         const Eigen::Matrix3Xd& fit) {
  settle();
  const int count = static_cast<int>(motions.rows());
  for (int x = 0; x < count; x += 3) turn_rows(turns.middleCols<3>(x), open_row(x), stride_);
  for (int x = 0; x < count; x += 3) {
    const Eigen::Matrix<double, 2, 3> turn = turns.middleCols<3>(x);
    for (int i = 0; i < count; ++i) {
      Eigen::Map<Eigen::Vector3d> pose(open_row(i) + x);
      pose.head<2>() = (turn * pose).eval();
    }
  }
  // The result is P - N D - D' N', where D = L P - (L P L') N' / 2.
  Eigen::Matrix<double, 3, Eigen::Dynamic, Eigen::RowMajor> d(3, size());
  std::vector<const double*> rows(count);
  for (int i = 0; i < count; ++i) rows[i] = row(i);
  const Eigen::MatrixX3d weights = fit.transpose();
  for (int k = 0; k < 3; ++k)
    combine_rows(rows.data(), weights.col(k).data(), count, size(), d.row(k).data());
  const Eigen::Matrix3d fitted = d.leftCols(count).lazyProduct(fit.transpose());
  d.leftCols(count) -= 0.5 * fitted.lazyProduct(motions.transpose());
  for (int i = 0; i < count; ++i)
    for (int k = 0; k < 3; ++k) {
      if (motions(i, k) != 0.0) add_scaled(open_row(i), d.row(k).data(), -motions(i, k), size());
      add_scaled(open_row(i) + i, &motions(i, k), -d(k, i), count - i);
    }
  mirror(count);
}

DGORL_CLONES void Gaussian::blend(const Gaussian& other, const double* offset, double share) {
  for (std::size_t k = 0; k < covariance_.size(); ++k)
    covariance_[k] += share * (other.covariance_[k] - covariance_[k]);
  for (double& each : roots_) each *= std::sqrt(1.0 - share);
  for (int k = 0; k < other.pending_; ++k) add_product(other.root(k), share * other.signs_[k]);
  add_rank_one(offset, share, share * (1.0 - share));
}

int Gaussian::append(int parent, double weight, double variance) {
  settle();
  const int state = size();
  if (state == stride_) {
    const Gaussian smaller = std::exchange(*this, {});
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

Gaussian Gaussian::marginal(const std::vector<int>& states) const {
  std::vector<int> all(size());
  std::iota(all.begin(), all.end(), 0);
  if (states == all && pending_ == 0) return *this;
  Gaussian out;
  out.allocate(static_cast<int>(states.size()));
  for (int i = 0; i < out.size(); ++i) {
    if (states[i] == kNoState) continue;
    out.mean_[i] = mean_[states[i]];
    for (int j = 0; j < out.size(); ++j)
      if (states[j] != kNoState) out.open_row(i)[j] = covariance(states[i], states[j]);
  }
  return out;
}

void Gaussian::pack() {
  Numbers triangle(static_cast<std::size_t>(size()) * (size() + 1) / 2);
  double* next = triangle.data();
  for (int i = 0; i < size(); ++i) next = std::copy(row(i) + i, row(i) + size(), next);
  covariance_ = std::move(triangle);
}

void Gaussian::unpack() {
  const Numbers triangle =
      std::exchange(covariance_, Numbers(static_cast<std::size_t>(stride_) * stride_, 0.0));
  const double* next = triangle.data();
  for (int i = 0; i < size(); next += size() - i++) std::copy_n(next, size() - i, open_row(i) + i);
  mirror(size());
}

}  // namespace dgorl
