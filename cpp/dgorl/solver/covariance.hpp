// Joint covariances of poses, which are blocks of the inverse Hessian.
#pragma once

#include <stdexcept>
#include <vector>

#include "dgorl/graph/graph.hpp"

namespace dgorl {

// Thrown if the factors do not constrain a pose. Python receives it as dgorl.errors.Undetermined.
class Undetermined : public std::domain_error {
 public:
  using std::domain_error::domain_error;
};

// Returns the joint covariance of the selected poses, which may be in any slots and any order. Fixed poses
// have zero blocks. Factorizes `normal` into `cholesky`, and throws Undetermined if a pose is unconstrained.
Matrix joint_covariance(const Layout& layout, const NormalEquations& normal, BlockCholesky& cholesky,
                        const std::vector<int>& select);

// Returns the joint covariance (6 x 6) of each pair (first[k], second[k]) in rows 6k to 6k + 5. Fixed poses
// have zero blocks. The poses of a pair must be in the same or adjacent slots, so that one pass over the
// slots serves all pairs. Throws std::invalid_argument if they are not, and Undetermined like
// joint_covariance.
Matrix pair_covariances(const Layout& layout, const NormalEquations& normal, BlockCholesky& cholesky,
                        const std::vector<int>& first, const std::vector<int>& second);

// L^-1 E, where H = L L' and E selects some poses. In each chain, the blocks before the oldest selected pose
// are zero and are omitted, so only the end of the Cholesky factor is needed.
class Selection {
 public:
  Selection(const Layout& layout, const BlockCholesky& cholesky, const std::vector<int>& select);
  // Returns E'H^-1 E = (L^-1 E)'(L^-1 E).
  Matrix covariance() const;
  // Returns -E'H^-1 S = -(L^-1 E)'(L^-1 S), given the transpose of L^-1 S.
  Matrix sensitivity(const RightHandSides& whitened) const;

 private:
  const Layout& layout_;
  std::vector<int> at_;  // each block's first column in `values_`, or -1 for an omitted block
  RightHandSides values_;
};

// Returns the variance c'H^-1 c of each of some linear combinations c of the poses. Throws Undetermined like
// joint_covariance.
Vector combination_variances(const Graph& graph, const Pose* poses, RightHandSides combinations);

// Converts pose indices to int. Throws std::invalid_argument, naming the argument, if one is out of range.
std::vector<int> checked_selection(const Layout& layout, const Indices& select, const char* name = "select");

[[noreturn]] void throw_undetermined(int pose);

}  // namespace dgorl
