// The likelihood of a graph's measurements under other noise levels of its odometry.
#pragma once

#include "dgorl/graph/graph.hpp"

namespace dgorl {

// Returns the log likelihood under each of K noise models, up to a common constant, with the poses integrated
// out. It equals the log likelihood of all innovations of a filter that is linearized at `poses`.
//
// The graph's M odometry factors connect the poses i and j. `factors` (K M x 3) multiplies the variances of
// their whitened residuals. Throws Undetermined if a pose is unconstrained.
std::vector<double> odometry_noise_evidence(const Graph& graph, const Pose* poses, const std::vector<int>& i,
                                            const std::vector<int>& j, const Rows<3>& factors);

}  // namespace dgorl
