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

// Marginalizes the poses before `slot`, which must be below kNoSlot. Throws Undetermined if one of them is
// unconstrained.
Marginal marginalize(const Graph& graph, const Pose* poses, std::int64_t slot);

}  // namespace dgorl
