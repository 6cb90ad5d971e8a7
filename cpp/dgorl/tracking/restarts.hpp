// Members that stay in their place while they are switched off. Somebody may have moved them meanwhile, so
// their poses are unconfirmed until fresh measurements agree.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Notes that a member is switched off. Its gyro will start with another bias.
void switch_off(Mixture& mixture, int member);

// Counts the measurements after a time [s] toward the confirmation of the members that have restarted.
void confirm_restarted(Mixture& mixture, double since);

}  // namespace dgorl
