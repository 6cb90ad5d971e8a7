// The height offsets. A member's height is the reported one plus its offset, which is a calibration
// parameter.
//
// Ranges show only the squares of the differences in height. The team's mirror image in a horizontal plane
// therefore fits them as well as the team, until its members climb relative to each other. Meanwhile the
// mixture is folded: each hypothesis stands for its mirror image too. Separate hypotheses would halve the
// budget, and chance would decide between them in the end.
#pragma once

#include <optional>

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Gives the offsets of all members their states.
void activate_height_offsets(Mixture& mixture);

// Returns whether a member is the first segment of its robot, and has an offset.
bool owns_height_offset(const Mixture& mixture, int member);

// Returns a folded mixture with each mirror image as a hypothesis of its own, or nothing for any other. A new
// member's known level is not mirrored with the team, so it must meet both images.
std::optional<Mixture> with_mirror_images(const Mixture& mixture);

// Folds or unfolds the mixture at the keyframe at `now` [s].
void follow_heights(Mixture& mixture, const Component& component, double now);

// Returns the reported height [m] at `stamp` without most of its white noise, from the rows up to `until`
// [s]. That noise would pass for climbs that no range shows, and so shrink the estimated differences in
// height.
double denoise_height(const std::vector<Height>& rows, double stamp, double until);

// Returns the direction in which the offset of the member a exceeds that of the member b.
LinearForm offset_above(const Mixture& mixture, int a, int b);

// The offsets of all members [m], over the hypotheses and their mirror images.
struct HeightOffsets {
  Eigen::VectorXd mean;
  Matrix covariance;
  Matrix of_one_side;  // the covariance if the mirror images were ruled out
};

// Returns these moments. They are empty if no member has an offset.
HeightOffsets moments_of_height_offsets(const Mixture& mixture);

}  // namespace dgorl
