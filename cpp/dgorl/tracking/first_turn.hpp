// One robot may skid although its team does not, or the reverse. Its first turn then leaves its heading far
// off, and a mixture has no room for that hypothesis about each robot.
//
// A probe stands in for it. That is a state for a constant error of the robot's turn scales, whose prior is
// too narrow to affect the estimate. Its moments still tell what the measurements say about such an error,
// and how it would move the poses, as in the two-stage filter of Friedland (IEEE TAC 1969).
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Gives a member whose wheels turn its probe, unless it has one or needs none.
void begin_probe(Mixture& mixture, int member);

// Notes which members have shown their turn scales. Their probes go at the next checkpoint.
void conclude_probes(Mixture& mixture);

// Notes that a parameter is known with some variance from an earlier track, which may have shown a turn
// scale.
void recall_turn_scale(Mixture& mixture, int parameter, double variance);

// Returns what a change of the team's odometry model costs because it contradicts turn scales that members
// have shown.
double cost_of_shown_turns(const Mixture& mixture, int team_model);

// Returns what a member's other turn scales add to the second moment of the poses, as a factor on c c'. Here
// c is the covariance of the poses with its probe.
double weigh_other_turn_scales(const Mixture& mixture, const Hypothesis& h, int member);

}  // namespace dgorl
