// Marginalizes the oldest slots onto the poses that share factors with them, by a Schur complement.
#pragma once

#include <vector>

#include "dgorl/graph/graph.hpp"

namespace dgorl {

struct Marginal {
  std::vector<int> kept;  // pose indices in ascending order
  Matrix information;
  Vector gradient;  // with respect to the right perturbations of the kept poses
};

// Marginalizes the poses before `slot`, which must be below kNoSlot. `coupling` (p x variables) is the
// Hessian block between p calibration parameters and the poses, from the factors that involve an eliminated
// pose. The forward substitution is applied to it. The parameters come last in the result. Their block of the
// information is zero, and their gradient holds only the Schur complement's correction.
Marginal marginalize(const Graph& graph, const Pose* poses, std::int64_t slot, RightHandSides& coupling);

}  // namespace dgorl
