#include "dgorl/elimination/right_hand_sides.hpp"

#include <algorithm>

namespace dgorl {

constexpr int kStrip = 64;  // number of columns that stay in cache while all right-hand sides are multiplied

RightHandSides::RightHandSides(int count, int variables)
    : count_(count),
      values_(Eigen::MatrixXd::Zero((count + 2) / 3 * 3, variables + 1)),
      first_(static_cast<std::size_t>(stride() / 3), 0) {}

void RightHandSides::subtract(int column, int columns, const RightHandSides& left, int at, Strided b,
                              int from, int to, const Corner* corner) {
  if (count_ == 0) return;
  const PanelRows rows{left.values_.col(at).data(), stride(), stride(), left.first_.data()};
  subtract_product(values_.col(column).data(), stride(), rows, b, columns, from, to, corner);
}

void RightHandSides::subtract_inner(const RightHandSides& left, int at_left, const RightHandSides& right,
                                    int at_right, int depth) {
  if (right.count_ == 0) return;
  const Strided b{right.values_.col(at_right).data(), right.stride(), 1};
  for (int from = 0; from < depth; from += kStrip)
    subtract(0, right.count_, left, at_left, b, from, std::min(from + kStrip, depth));
}

void RightHandSides::subtract_square(const RightHandSides& sides, int at, int depth) {
  constexpr int kWide = 12;
  for (int from = 0; from < depth; from += kStrip)
    for (int c = 0; c < count_; c += kWide) {
      const double* rows = &sides.values_(c, at);
      subtract_product(&values_(c, c), stride(), {rows, stride(), stride() - c, first_.data()},
                       {rows, stride(), 1}, std::min(kWide, count_ - c), from,
                       std::min(from + kStrip, depth));
    }
}

Eigen::MatrixXd square(const RightHandSides& sides, int depth) {
  RightHandSides lower(sides.count(), sides.count());
  lower.subtract_square(sides, 0, depth);
  return (-lower.matrix()).selfadjointView<Eigen::Lower>();
}

Eigen::MatrixXd inner(const RightHandSides& left, int at_left, const RightHandSides& right, int at_right,
                      int depth) {
  RightHandSides out(left.count(), right.count());
  out.subtract_inner(left, at_left, right, at_right, depth);
  return -out.matrix();
}

}  // namespace dgorl
