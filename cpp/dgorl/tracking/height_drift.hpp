// How the height offsets change. A height is odometry: it drifts, and it may have changed unseen in a gap.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Widens the offsets by their drift between two times [s], and by the gaps in the reported heights.
void age_height_offsets(Mixture& mixture, const Component& component, double from, double to);

// Tries the other rate of their drift.
void try_other_height_drift(Mixture& mixture);

}  // namespace dgorl
