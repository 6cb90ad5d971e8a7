// The branches that change a hypothesis's Choices: each robot's odometry model, the team's levels of
// noise, and the length of shadows. With those of wheels.hpp, they make the tracker a jump Markov system, as
// in Blom and Bar-Shalom (IEEE TAC 1988).
#pragma once

#include "dgorl/tracking/prediction.hpp"

namespace dgorl {

// Adds a copy of the best hypothesis with other choices, and returns it. Returns null if such a trial is
// under way. Trials must not add up, or the choices would wander off while the measurements say nothing about
// them.
Hypothesis* begin_trial(Mixture& mixture, const Choices& choices, double cost);

// Replaces the only hypothesis of a new mixture by one for each odometry model that the team may have.
void split_by_odometry_model(Mixture& mixture);

// Adds a member's step to its record of exact repeats, which only velocity commands have. Once they are
// evident, the odometry models that allow for commands gain weight.
void weigh_repeats(Mixture& mixture, int member, const OdometryStep& step);

// Adds copies of the best hypothesis with more and with less noise. `kind` indexes Choices::levels.
void try_other_levels(Mixture& mixture, int kind);

// Adds a copy of the best hypothesis in which a member leaves the team's odometry model, or returns to it.
void try_other_odometry_model(Mixture& mixture, int member);

// Adds a copy of the best hypothesis for each other odometry model that the team may have. A model may have
// lost on a straight path for its noise, and yet have the right turn scale.
void try_other_team_models(Mixture& mixture);

// Adds a copy of the best hypothesis with the other correlation distance of shadowing.
void try_other_shadowing(Mixture& mixture);

// Gives the offsets of a source a heavy tail, by widening the prior of each one that has proved large. This
// is a step of expectation maximization for Student's distribution (Lange, Little and Taylor, JASA 1989).
// Robots that stay far apart cannot tell an offset from a longer distance, so the published covariance
// includes that tail until the ranges show the offset.
void widen_offsets(Mixture& mixture, std::size_t source);

// Notes that the estimates of the offsets already have that tail, as those from an earlier track do.
void mark_offsets_widened(Mixture& mixture);

}  // namespace dgorl
