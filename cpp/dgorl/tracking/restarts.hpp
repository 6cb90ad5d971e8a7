// Poses that are unverified until fresh measurements agree. A member may have been moved while it was
// switched off, and the fix that has given it its pose may be wrong.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Notes that a member is switched off. Its gyro will start with another bias.
void switch_off(Mixture& mixture, int member);

// Counts the measurements after a time [s] toward the confirmation of the members that have restarted.
void confirm_restarted(Mixture& mixture, double since);

// What the links of a member say about its position. Times are in seconds.
struct LinkSupport {
  double measured_at = -INFINITY;  // when it last had any measurement
  // When a link to a surveyed beacon, and one to any other member, last fitted without an NLOS bias.
  double anchor_at = -INFINITY, peer_at = -INFINITY;
  bool is_agreed = false;  // whether its recent links would confirm a restart
};

LinkSupport find_link_support(const Mixture& mixture, int member, double now);

// Notes that the world frame rests on a source of a member's fixes.
void note_source(Mixture& mixture, int member, bool has_heading);

// Notes that a fix or an operator has given a member its pose just now. If that `is_unverified`, its links
// must agree with it.
void note_pose_origin(Mixture& mixture, int member, bool by_operator, bool is_unverified);

}  // namespace dgorl
