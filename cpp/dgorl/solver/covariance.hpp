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

// Describes how the optimal poses depend on p calibration parameters.
struct Response {
  Matrix lost_information;  // S'H^-1 S (p x p), the information lost to the unknown poses
  Matrix sensitivity;       // -H^-1 S (3m x p), the derivative of the selected poses by the parameters
};

// `coupling` is S' (p x variables), the Hessian block between the parameters and the poses. Throws
// Undetermined like joint_covariance.
Response response(const Layout& layout, const NormalEquations& normal, BlockCholesky& cholesky,
                  RightHandSides coupling, const std::vector<int>& select);

// Converts pose indices to int. Throws std::invalid_argument, naming the argument, if one is out of range.
std::vector<int> checked_selection(const Layout& layout, const Indices& select, const char* name = "select");

[[noreturn]] void throw_undetermined(int pose);

}  // namespace dgorl
