#include "dgorl/tracking/height_drift.hpp"

#include "dgorl/tracking/height_offsets.hpp"
#include "dgorl/tracking/trials.hpp"

namespace dgorl {
namespace {

// Adds a variance [m^2] to a member's offset and to its prior, by which the mirror images are weighed.
void widen_height_offset(const Mixture& mixture, Hypothesis& h, int member, double variance) {
  const int parameter = mixture.members[member].height_offset;
  h.gaussian.add_covariance(mixture.state_of(parameter), mixture.state_of(parameter), variance);
  const double prior = h.prior_of(mixture.model->parameters[parameter]).variance;
  h.widenings[parameter] = h.widening_of(parameter) + variance / prior;
}

}  // namespace

void age_height_offsets(Mixture& mixture, const Component& component, double from, double to) {
  const FilterStatistics& statistics = mixture.model->statistics;
  for (int k = 0; k < mixture.size() && !mixture.height_states.empty(); ++k) {
    if (!owns_height_offset(mixture, k) || !mixture.model->learns) continue;
    const Member& member = component.members[k];
    // Without any sensor, a level changes only on the way.
    if (!has_reported(member.heights, to) && mixture.members[k].odometry_record.moved_at < from) continue;
    const double of_gaps = variance_of_gaps(member.heights, from, to);
    for (Hypothesis& h : mixture.hypotheses) {
      const double walk =
          h.choices.has_fast_height_drift ? statistics.fast_height_walk : statistics.height_walk;
      widen_height_offset(mixture, h, k, square(walk) * (to - from) + of_gaps);
    }
  }
}

void try_other_height_drift(Mixture& mixture) {
  // In level flight, a faster drift would let an offset pass to its mirror image and back.
  if (mixture.mirror.is_folded && !mixture.best().choices.has_fast_height_drift) return;
  const FilterStatistics& statistics = mixture.model->statistics;
  Choices choices = mixture.best().choices;
  choices.has_fast_height_drift = !choices.has_fast_height_drift;
  begin_trial(mixture, choices,
              choices.has_fast_height_drift ? statistics.raising_cost : statistics.lowering_cost);
}

}  // namespace dgorl
