// Clutter is many thin obstacles, such as rows of racks. Each adds too little to a range for its onset to
// show, but together they add a share of the link's length. That share has a mean, which looks like a scale
// of all ranges, and a part that wanders from link to link, which reveals the clutter.
//
// Ranges do not reveal the mean, so the published covariance includes its uncertainty. The sizes come from
// simulated racks that are heavier than measured ones, but the hypothesis helps among both. The share of
// links that look blocked is no measure of the risk, because a misled tracker sees few of them.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Returns the mean share by which clutter lengthens the ranges under a hypothesis.
inline double clutter_excess(const TrackerModel& model, const Hypothesis& h) {
  return h.choices.is_cluttered ? model.statistics.clutter_excess : 0.0;
}

// Returns the variance [m^2] that it adds to the offset of a link with some length [m].
inline double clutter_variance(const TrackerModel& model, const Hypothesis& h, double length) {
  return h.choices.is_cluttered ? square(model.statistics.clutter_sigma * length) : 0.0;
}

// Returns the mean of that variance over the links of a source, under the best hypothesis.
double mean_clutter_variance(const Mixture& mixture, std::size_t source);

// Adds a copy of the best hypothesis with clutter if it has none, and otherwise one without.
void try_other_clutter(Mixture& mixture, std::size_t source);

}  // namespace dgorl
