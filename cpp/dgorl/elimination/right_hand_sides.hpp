// A set of right-hand sides, stored in the layout that the tile kernels need.
#pragma once

#include <Eigen/Core>
#include <vector>

#include "dgorl/elimination/dense.hpp"

namespace dgorl {

// A zero-initialized matrix with one row per right-hand side and one column per variable.
class RightHandSides {
 public:
  RightHandSides(int count, int variables);

  auto matrix() { return values_.topLeftCorner(count_, values_.cols() - 1); }
  auto matrix() const { return values_.topLeftCorner(count_, values_.cols() - 1); }
  int count() const { return count_; }

  // Subtracts A b from `columns` columns starting at `column`, where A is the part of `left` starting at
  // column `at`. Only the rows [from, to) of b are used. See subtract_product.
  void subtract(int column, int columns, const RightHandSides& left, int at, Strided b, int from, int to,
                const Corner* corner = nullptr);

  // Subtracts A B', where A and B are `depth` columns of `left` and `right`, starting at the given columns.
  void subtract_inner(const RightHandSides& left, int at_left, const RightHandSides& right, int at_right,
                      int depth);

  // Subtracts A A' from the lower triangle only, which halves the work. The upper triangle is left undefined.
  void subtract_square(const RightHandSides& sides, int at, int depth);

 private:
  int stride() const { return static_cast<int>(values_.rows()); }

  int count_;
  Eigen::MatrixXd values_;  // Rows are padded to a multiple of three, and one extra column provides kPadding.
  std::vector<int> first_;
};

// Returns A B', with A and B as in RightHandSides::subtract_inner.
Eigen::MatrixXd inner(const RightHandSides& left, int at_left, const RightHandSides& right, int at_right,
                      int depth);
// Returns A A', where A is the first `depth` columns.
Eigen::MatrixXd square(const RightHandSides& sides, int depth);

}  // namespace dgorl
