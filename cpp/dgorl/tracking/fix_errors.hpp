// The errors of a source of fixes that outlast a single fix: its mount, its delay and its lasting error.
#pragma once

#include "dgorl/tracking/observation.hpp"

namespace dgorl {

// Moves the errors of a source to the time of its next fix.
void age_source(Mixture& mixture, const Fix& fix, FixSource& source);

// Draws the lasting error again, with a variance of at least `scale` times the stated one.
void enlarge_error(Mixture& mixture, const Fix& fix, FixSource& source, double scale);

// Notes how large the lasting error of a source without a heading is after a fix. If it is far larger than
// stated, the odometry may be what is wrong, so the source's group becomes less certain in that direction.
void review_error(Mixture& mixture, const Fix& fix, FixSource& source);

}  // namespace dgorl
