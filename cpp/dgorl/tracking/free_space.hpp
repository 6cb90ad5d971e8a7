// Keeps the world poses in the free space of a site map, by the paths of obstacles/map_matching.hpp.
//
// Each hypothesis is weighed by the fit of a path, and takes the moments of the poses that fit. This is
// assumed density filtering. The team learns how often its paths contradict the map, so that a wrong map
// loses its effect.
#pragma once

#include <optional>

#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/prediction.hpp"

namespace dgorl {

// Appends a step to a member's path. `motion` is that step under the best hypothesis.
void extend_recent_path(Mixture& mixture, int member, const OdometryStep& step, const Vector3& motion);

// Corrects the mixture with a member's path, if that has grown enough since the last time. Returns
// how far the match has moved the best position [m], with the variance that this position had before.
std::optional<LinkInnovation> keep_in_free_space(Mixture& mixture, int member);

}  // namespace dgorl
