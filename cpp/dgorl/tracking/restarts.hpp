// Poses that are unconfirmed until fresh measurements agree. A member may have been moved while it was
// switched off, and the fix that has given it its pose may be wrong.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Notes that a member is switched off. Its gyro will start with another bias.
void switch_off(Mixture& mixture, int member);

// Counts the measurements after a time [s] toward the confirmation of the members that have restarted.
void confirm_restarted(Mixture& mixture, double since);

// Notes that a fix has given a member its pose. If that `is_awaited`, its links must confirm it.
void place_by_fix(Mixture& mixture, int member, bool has_heading, bool is_awaited);

}  // namespace dgorl
