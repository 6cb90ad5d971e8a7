// The branches that no measurement causes: narrower Gaussians, and other levels of noise and calibration.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

constexpr double kMeasuredWithin =
    5.0;  // A link that has been silent for longer [s] gives no reason to branch.

// Splits each likely hypothesis that is too wide to be linearized at the time `now` [s]. Either a member
// drives with an uncertain heading, or a range bends too much across it, as in a close pass or a column.
// `speeds` [m/s] is zero for the members that stand or that nobody measures.
void split_wide_hypotheses(Mixture& mixture, const std::vector<double>& speeds, double now);

// Adds copies of the best hypothesis with more and with less odometry noise. `kind` indexes
// Hypothesis::levels.
void try_other_levels(Mixture& mixture, int kind);

// Adds a copy of the best hypothesis with the other answer to whether somebody has calibrated the team.
void try_other_calibration(Mixture& mixture);

}  // namespace dgorl
