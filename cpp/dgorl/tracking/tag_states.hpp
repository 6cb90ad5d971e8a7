// The layout of a tag's mixture, which its filter and its shared errors both use.
#pragma once

#include "dgorl/tracking/observation.hpp"

namespace dgorl {

// The mixture has two members: the tag, and the members' frame, which is exact and carries their sensors.
inline constexpr int kTag = 0, kFrame = 1;
// Its parameters are the tag's velocity, its range offset, and the shift of the present sighting by a shared
// error or a mirror. Their states follow those of the two poses.
inline constexpr int kOffset = 2, kShift = 3;
inline constexpr int kVelocityState = 6, kOffsetState = kVelocityState + kOffset,
                     kShiftState = kVelocityState + kShift;

inline constexpr double kRecent = 1.0;  // Sightings count as simultaneous within this time [s].

// The error that all of a member's sightings of one kind share has a link of its own.
inline LinkKey shared_link(const Observation& z) {
  return {z.source, kTag, kFrame, -1 - z.link[3] / (256 * 256)};
}
inline bool is_shared(const TrackedLink& link) { return link.key[3] < 0; }

}  // namespace dgorl
