#include "dgorl/tracking/clutter.hpp"

#include "dgorl/tracking/trials.hpp"

namespace dgorl {
namespace {

bool can_show_clutter(const TrackedLink& link, std::size_t source) {
  return link.key[0] == static_cast<std::int64_t>(source) && link.offset != kNoState;
}

// Moves the states to where they would be if the ranges had always been too long by a further share. The
// covariance with the state of their `scale` gives that direction. No expected range changes.
void discount_ranges(Gaussian& gaussian, int scale, double share) {
  std::vector<double> cross(gaussian.size());
  gaussian.times(LinearForm().add(scale, 1.0), cross.data());
  if (!(cross[scale] > 0.0)) return;
  gaussian.add_rank_one(cross.data(), -share / cross[scale], 0.0);
  gaussian[scale] += share;
}

void limit_slow_error(Learned& slow, double variance) {
  slow.sum = std::min(slow.sum, slow.count * variance);
}

}  // namespace

double mean_clutter_variance(const Mixture& mixture, std::size_t source) {
  double sum = 0.0;
  int count = 0;
  for (const TrackedLink& link : mixture.links) {
    if (!can_show_clutter(link, source)) continue;
    sum += clutter_variance(*mixture.model, mixture.best(), link.length);
    ++count;
  }
  return count > 0 ? sum / count : 0.0;
}

void try_other_clutter(Mixture& mixture, std::size_t source) {
  const TrackerModel& model = *mixture.model;
  const int scale = mixture.state_of(model.sources[source].gain);
  const auto can_show = [&](const TrackedLink& link) { return can_show_clutter(link, source); };
  if (scale == kNoState || std::none_of(mixture.links.begin(), mixture.links.end(), can_show)) return;
  Choices choices = mixture.best().choices;
  choices.is_cluttered = !choices.is_cluttered;
  // Clutter that goes unnoticed raises the odometry noise and the slow error, so its trial takes that back.
  if (choices.is_cluttered) choices.levels[0] = std::min(choices.levels[0], 0);
  Hypothesis* trial = begin_trial(mixture, choices, model.statistics.clutter_cost);
  if (trial == nullptr) return;
  if (choices.is_cluttered) limit_slow_error(trial->sources[source].slow, model.sources[source].least_slow);
  const double added = clutter_excess(model, *trial) - clutter_excess(model, mixture.best());
  // Where surveyed beacons or fixes have measured the scale, it has already absorbed the mean excess.
  const double prior = trial->prior_of(model.parameters[model.sources[source].gain]).variance;
  const double unmeasured = std::min(trial->gaussian.covariance(scale, scale) / prior, 1.0);
  discount_ranges(trial->gaussian, scale, unmeasured * added);
  trial->gaussian[scale] += (1.0 - unmeasured) * added;
}

}  // namespace dgorl
