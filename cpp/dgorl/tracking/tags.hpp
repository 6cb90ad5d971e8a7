// Connects the tags of a track with its members.
#pragma once

#include "dgorl/tracking/reader.hpp"
#include "dgorl/tracking/tracker.hpp"

namespace dgorl {

// Passes the sightings after `from` [s] to the tags, once the members have reached the time of the track. A
// radio gets its tag at its first sighting, and a member gets one when its odometry goes missing.
void follow_tags(Track& track, const Component& component, const Reader& reader, double from);

// Gives each member without odometry the position of its tag, and returns whether there was any. `all`
// becomes Published::with_tags.
bool add_tags(const Track& track, const Component& component, const std::vector<std::vector<TagMode>>& modes,
              Poses& members, SeparatePoses& all);

}  // namespace dgorl
