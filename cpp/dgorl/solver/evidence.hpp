// The Laplace approximation of the posterior mass around an optimum.
#pragma once

#include <vector>

#include "dgorl/solver/border.hpp"

namespace dgorl {

struct Evidence {
  double log_determinant = 0.0;  // of H + Pi, restricted to the free poses
  Matrix covariance;             // joint covariance of the selected poses under H + Pi
  Matrix considered;             // the part of it that the parameters of a border cause
};

// Pi is a weak prior with zero gradient. It adds one row of `pi` to the diagonal for each pose in `soft`, so
// that H is invertible in unobserved directions. Throws Undetermined if a pose is still unconstrained. The
// parameters of the graph's `border`, if it is given, count among the variables of H.
Evidence evidence(const Graph& graph, const Pose* poses, const std::vector<int>& select,
                  const std::vector<int>& soft, const Rows<3>& pi, const Border* border = nullptr);

}  // namespace dgorl
