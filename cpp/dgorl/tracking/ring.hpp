// Finds the positions that fit a few simultaneous measurements of a tag.
#pragma once

#include "dgorl/tracking/tag.hpp"

namespace dgorl {

// Returns the likely candidates on the ring of the shortest range, each with its share. There are none if all
// directions fit, as with one antenna. The tag's speed has the variance `speed_variance` along each axis.
std::vector<TagMode> search_ring(const std::vector<Sighting>& sightings, double speed_variance);

}  // namespace dgorl
