// A linear test of whether the side on which two robots passed each other is certain.
//
// The distances measured between the two robots fit both sides equally well, and they are what creates a
// second optimum. All other information can tell the sides apart: priors, odometry, bearings, and ranges to
// other robots. The test therefore leaves the pair's own distances out, and predicts the pair's offset along
// its line of sight from the rest. If the current offset is d, the other side is at -d. For a prediction m
// with the variance s^2, the log odds of the current side are ((m + d)^2 - (m - d)^2) / 2s^2 = 2md / s^2.
#pragma once

#include <vector>

#include "dgorl/graph/graph.hpp"

namespace dgorl {

// Returns the log odds of the current side for each close pass between the poses first[k] and second[k].
// `owner` gives the robot of every pose. The distances of all these pairs of robots are left out together,
// because several of them may be flipped. Throws Undetermined if the other factors leave a pose
// unconstrained.
Vector side_log_odds(const Graph& graph, const std::vector<Pose>& poses, const Indices& owner,
                     const std::vector<int>& first, const std::vector<int>& second);

}  // namespace dgorl
