// The numerical work of a checkpoint, in one elimination of a window's poses from the oldest to the newest.
//
// It passes the prior on the old poses on its way, and ends with the covariance of the newest poses and with
// the evidence on the calibration parameters. With H = L L', these keep the information K - Y'Y, where Y =
// L^-1 S. That product is left to the caller, whose BLAS computes it faster.
#pragma once

#include "dgorl/calibration/equations.hpp"
#include "dgorl/solver/marginalize.hpp"

namespace dgorl {

struct Elimination {
  // The prior that replaces the poses before the slot. The parameters come last, and their block is K of the
  // old factors.
  Marginal marginal;
  ParameterEquations equations;  // K, the gradient at the optimal poses, and Y' in place of the coupling
  int undetermined = -1;         // an unconstrained pose, if there is one; only the prior is valid then
  Matrix covariance = {};        // of the selected poses, given the parameters
  Matrix sensitivity = {};       // -H^-1 S (3m x p) for the selected poses
};

// Linearizes at `poses`, and eliminates those before `slot`. Unless `select` is empty, it then goes on to the
// end. `parameters` may be null. Throws Undetermined if a pose before `slot` is unconstrained.
Elimination eliminate(const Graph& graph, const Pose* poses, std::int64_t slot,
                      const std::vector<int>& select, const WindowParameters* parameters);

}  // namespace dgorl
