#include "dgorl/elimination/block_cholesky.hpp"

#include <algorithm>
#include <cstring>

#include "dgorl/elimination/dense.hpp"
#include "dgorl/elimination/panel_cholesky.hpp"
#include "dgorl/elimination/vectors.hpp"

namespace dgorl {
namespace {

constexpr int kSmall = 48;  // Panels up to this width are cleared entirely, including above the diagonal.

// Reads one pose's diagonal block of the Cholesky factor, whose columns are `stride` apart.
Corner corner_of(const double* block, int stride) {
  return {block[1],
          block[2],
          block[stride + 2],
          {1.0 / block[0], 1.0 / block[stride + 1], 1.0 / block[2 * stride + 2]}};
}

// Computes x -= A y, where A is the matrix (rows x 3) at `a`.
DGORL_INLINE void subtract_columns(double* x, const double* a, int stride, int rows,
                                   const Eigen::Vector3d& y) {
  const double *b = a + stride, *c = b + stride;
  int r = 0;
  for (; r + 4 <= rows; r += 4)
    store(x + r, load(x + r) - (load(a + r) * y[0] + load(b + r) * y[1] + load(c + r) * y[2]));
  for (; r < rows; ++r) x[r] -= a[r] * y[0] + b[r] * y[1] + c[r] * y[2];
}

// Computes y -= A' x, where A is the matrix (rows x 3) at `a`.
DGORL_INLINE void subtract_dots(Eigen::Vector3d& y, const double* a, int stride, int rows, const double* x) {
  Vector4 sum[3] = {};
  int r = rows;
  for (; r >= 4; r -= 4)
    for (int j = 0; j < 3; ++j) sum[j] += load(a + j * stride + r - 4) * load(x + r - 4);
  for (int j = 0; j < 3; ++j) y[j] -= (sum[j][0] + sum[j][1]) + (sum[j][2] + sum[j][3]);
  while (r-- > 0)
    for (int j = 0; j < 3; ++j) y[j] -= a[j * stride + r] * x[r];
}

DGORL_CLONES
void substitute(const Layout& layout, const double* values, double* x) {
  double* border = x + (layout.has_border() ? layout.border().start : 0);
  // Forward substitution: solve L y = x from the oldest slot on, one pose at a time.
  for (int b = 0; b < layout.blocks(); ++b) {
    const Panel& p = layout.panel(b);
    const int near = p.size + p.next;
    for (int k = 0; k < p.size; k += 3) {
      const double* column = values + p.offset + k * p.rows;
      const Corner corner = corner_of(column + k, p.rows);
      double* pose = x + p.start + k;
      Eigen::Vector3d y;
      pose[0] = y[0] = pose[0] * corner.inverse[0];
      pose[1] = y[1] = (pose[1] - corner.below10 * y[0]) * corner.inverse[1];
      pose[2] = y[2] = (pose[2] - corner.below20 * y[0] - corner.below21 * y[1]) * corner.inverse[2];
      subtract_columns(pose + 3, column + k + 3, p.rows, p.end[k / 3] - k - 3, y);
      if (p.rows > near) subtract_columns(border, column + near, p.rows, p.rows - near, y);
    }
  }
  // Back substitution: solve L' x = y from the newest slot back.
  for (int b = layout.blocks() - 1; b >= 0; --b) {
    const Panel& p = layout.panel(b);
    const int near = p.size + p.next;
    for (int k = p.size - 3; k >= 0; k -= 3) {
      const double* column = values + p.offset + k * p.rows;
      const Corner corner = corner_of(column + k, p.rows);
      double* pose = x + p.start + k;
      Eigen::Vector3d y(pose);
      if (p.rows > near) subtract_dots(y, column + near, p.rows, p.rows - near, border);
      subtract_dots(y, column + k + 3, p.rows, p.end[k / 3] - k - 3, pose + 3);
      pose[2] = y[2] * corner.inverse[2];
      pose[1] = (y[1] - corner.below21 * pose[2]) * corner.inverse[1];
      pose[0] = (y[0] - corner.below20 * pose[2] - corner.below10 * pose[1]) * corner.inverse[0];
    }
  }
}

}  // namespace

ConstBlock BlockCholesky::diagonal(int block) const {
  const Panel& p = layout_.panel(block);
  return {values_.data() + p.offset, p.size, p.size, Eigen::OuterStride<>(p.rows)};
}

Eigen::Matrix3d BlockCholesky::rest(const BlockLocation& location) const {
  if (location.offset < 0) return Eigen::Matrix3d::Zero();
  return Eigen::Map<const Eigen::Matrix3d, 0, Eigen::OuterStride<>>(values_.data() + location.offset,
                                                                    Eigen::OuterStride<>(location.stride));
}

void BlockCholesky::spread(const Buffer& hessian, int block) {
  const Panel& p = layout_.panel(block);
  double* panel = values_.data() + p.offset;
  if (p.size <= kSmall)
    std::fill_n(panel, p.size * p.rows, 0.0);
  else
    for (int c = 0; c < p.size; ++c) std::fill_n(panel + c * p.rows + c / 3 * 3, p.rows - c / 3 * 3, 0.0);
  const int stride = p.rows;
  for (const Panel::Entry& entry : p.entries) {
    const double* from = hessian.data() + kEntry * entry.number;
    double* to = values_.data() + entry.offset;
    for (int c = 0; c < 3; ++c) std::memcpy(to + c * stride, from + 4 * c, 3 * sizeof(double));
  }
  for (int c = 0; c < p.size; ++c) diagonal_[p.start + c] = panel[c * (p.rows + 1)];
}

int BlockCholesky::factorize(const Buffer& hessian, double damping, std::int64_t slot) {
  // Each panel is filled just before the preceding slot updates it, so that it is still in cache.
  if (layout_.has_border()) spread(hessian, layout_.blocks() - 1);
  for (int b = 0; b < layout_.blocks(); ++b) {
    const Panel& p = layout_.panel(b);
    if (p.slot != kNoSlot && (b == 0 || layout_.panel(b - 1).next == 0))
      spread(hessian, b);  // This block starts a chain.
    if (!p.before(slot)) continue;
    if (p.next > 0) spread(hessian, b + 1);
    const int failed = factorize_panel(layout_, b, diagonal_.data() + p.start, damping, values_.data());
    if (failed >= 0) return p.poses[failed / 3];
  }
  return -1;
}

void BlockCholesky::forward_block(RightHandSides& x, int block, int at, int border) const {
  const Panel& p = layout_.panel(block);
  const double* panel = values_.data() + p.offset;
  const int near = p.size + p.next;
  for (int k = 0; k < p.size; k += 3) {
    const Corner corner = corner_of(panel + k * (p.rows + 1), p.rows);
    x.subtract(at + k, 3, x, at, {panel + k, p.rows, 1}, p.first[k / 3], k, &corner);
  }
  for (int k = p.size; k < p.rows; k += 3)
    x.subtract(k < near ? at + k : border + k - near, 3, x, at, {panel + k, p.rows, 1}, p.first[k / 3],
               p.size);
}

void BlockCholesky::forward(RightHandSides& x, std::int64_t end) const {
  const int border = layout_.has_border() ? layout_.border().start : 0;
  for (int b = 0; b < layout_.blocks(); ++b)
    if (const Panel& p = layout_.panel(b); p.before(end)) forward_block(x, b, p.start, border);
}

void BlockCholesky::solve(Vector& x) const { substitute(layout_, values_.data(), x.data()); }

}  // namespace dgorl
