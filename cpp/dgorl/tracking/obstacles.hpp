// The obstacles that the tracker expects on a link. On a site with a map, they follow obstacles/site.hpp.
// The classes of obstacles/nlos_bias.hpp give the variance of their NLOS bias, and the prior of the state
// that holds its mean. On any other site, the tracker can only suspect clutter.
//
// Clutter is many thin obstacles, such as rows of racks. Each adds too little to a range for its onset to
// show, but together they add a share of the link's length. That share has a mean, which looks like a scale
// of all ranges, and a part that wanders from link to link, which reveals the clutter.
//
// Ranges do not reveal the mean, so the published covariance includes its uncertainty. The sizes are those
// of light clutter, which is found soon and also helps among heavy racks. Larger ones would lose to the
// hypothesis of a clear site in most warehouses. The share of links that look blocked is no measure of the
// risk, because a misled tracker sees few of them.
#pragma once

#include "dgorl/tracking/observation.hpp"

namespace dgorl {

// The obstacles on the link of one range under the best hypothesis, and their change since its last range.
struct LinkObstacles {
  Obstacles present = {};  // as they act
  double mapped_count = 0.0;
  Detour detour = {};
  // Whether the map has obstacles on the link, and those of this site may add more than a link's own offset.
  bool may_pass_for_offset = false;
  // The variance [m^2] of the random part of their NLOS bias now and at the last range, and the covariance of
  // both.
  double variance = 0.0, earlier_variance = 0.0, covariance = 0.0;
  double run = 1.0;      // how many successive ranges share that part
  double novelty = 0.0;  // the share of an independent range as which this one weighs the classes

  // A state holds the sum of that part and of another error, which has a constant variance and keeps a share
  // of itself. Returns the factor on that state, and the variance that it gains.
  std::pair<double, double> fade_with(double other_variance, double other_kept) const;
};

// The link's ends have been `moving` for so long [s] since its last range. Without a site, there are no
// obstacles.
LinkObstacles follow_obstacles(const Mixture& mixture, const Observation& z, const TrackedLink& link,
                               double moving);

// Adds the mean NLOS bias of some obstacles to what a hypothesis expects of a range from a source with a
// site.
void expect_nlos_bias(const Mixture& mixture, const Hypothesis& h, const SourceModel& source,
                      const Obstacles& obstacles, Expectation& expected);

// Weighs the classes of the NLOS bias by a range, of which the best hypothesis has `expected` no NLOS bias
// and no error of its link. Without obstacles, it would have the variance `noise` [m^2].
void weigh_nlos_bias_classes(Mixture& mixture, const SourceModel& source, const LinkObstacles& obstacles,
                             const Expectation& expected, double noise);

// Returns the mean square size [m^2] of the classes beyond that of the likely one. It is zero where no range
// can weigh them, because the largest ones would widen every link for good.
double variance_of_classes(const Mixture& mixture, const ObstacleStatistics& statistics);

// Exchanges the prior of the mean NLOS bias for that of its likely class. The other states follow that mean.
void adopt_nlos_bias_classes(Mixture& mixture, std::size_t source);

// Takes over the classes of the NLOS bias, which other ranges of the site have weighed too.
void replace_nlos_bias_classes(Mixture& mixture, const NlosBiasClasses& classes);

// Starts the mean NLOS bias and its classes from an earlier estimate.
void recall_nlos_bias(Mixture& mixture, const SourceModel& source, double beyond_typical, double variance);

// Returns the mean share by which clutter lengthens the ranges under a hypothesis.
inline double clutter_bias(const TrackerModel& model, const Hypothesis& h) {
  return h.choices.is_cluttered ? model.statistics.clutter_bias : 0.0;
}

// Returns the variance [m^2] that it adds to the offset of a link with some length [m].
inline double clutter_variance(const TrackerModel& model, const Hypothesis& h, double length) {
  return h.choices.is_cluttered ? square(model.statistics.clutter_sigma * length) : 0.0;
}

// Returns the share of that part which a range keeps, if its ends have been `moving` for so long [s] since
// the last one.
double kept_clutter(const FilterStatistics& statistics, const Observation& z, double moving);

// Returns the mean of that variance over the links of a source, under the best hypothesis.
double mean_clutter_variance(const Mixture& mixture, std::size_t source);

// Adds a copy of the best hypothesis with clutter if it has none, and otherwise one without.
void try_other_clutter(Mixture& mixture, std::size_t source);

}  // namespace dgorl
