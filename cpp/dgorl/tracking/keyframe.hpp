// The work on one mixture from a keyframe to the next, apart from its measurements. A track and its replicas
// all do this.
#pragma once

#include "dgorl/faults/blame.hpp"
#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

inline double time_of(std::int64_t keyframe) { return static_cast<double>(keyframe) / kKeyframesPerSecond; }
inline bool is_keyframe(double stamp) { return stamp == time_of(keyframe_before(stamp)); }

// Returns the end of the step that begins at `from`, which is at most `limit` [s].
double step_end(double from, double limit);

// The time [s] that one pass covers. It begins at or after its keyframe, and ends no later than the next one.
struct Span {
  std::int64_t keyframe;
  double from, to;
  std::vector<char> is_aside;  // for each member, at its beginning
};

// Returns the evidence for a fault of each member under one hypothesis.
std::vector<Blame> blame(const Mixture& mixture, const Hypothesis& h, const std::vector<char>& is_aside,
                         double now);

// Gives a mixture the frame of the `leader`, which may be itself, and begins its trials and splits.
void begin_span(Mixture& mixture, const Mixture& leader, const Component& component, const Span& span);

// Begins a step, and moves each member as far as its odometry is known at `to` [s]. Appends its motion to
// `moved`, if that is given. Returns the members that have reached a keyframe at `to`. A replica saves time
// by moving in one step from keyframe to keyframe, if it can.
std::vector<int> move_members(Mixture& mixture, const Component& component, double to,
                              std::vector<Pose>* moved);

// Appends the present poses of some members to the paths of all hypotheses.
void extend_paths(Mixture& mixture, const std::vector<int>& members);

// Drops the hypotheses that have failed numerically. Returns false if the best one has.
bool drop_diverged(Mixture& mixture);

// Concludes the probes, and lets the statistics fade.
void end_span(Mixture& mixture, const Span& span);

}  // namespace dgorl
