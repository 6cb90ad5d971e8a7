// Corrects a mixture with a fix, unless the team contradicts its source.
#pragma once

#include "dgorl/tracking/correction.hpp"

namespace dgorl {

// A fix has a lasting error and white noise, each with the stated covariance, because no source says which of
// them it means. All hypotheses share the verdict on a source, so that none can win by following a wrong one.
// Returns the distance between the fix and the position that the best hypothesis has expected.
LinkInnovation correct(Mixture& mixture, const FixObservation& observation, bool is_used);

// Lets the errors of a member's sources age by one step of its odometry.
void add_travel(TrackedMember& member, const Vector3& step);

}  // namespace dgorl
