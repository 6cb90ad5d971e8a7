#include "dgorl/tracking/replicas.hpp"

#include <algorithm>

#include "dgorl/tracking/pivots.hpp"

namespace dgorl {
namespace {

constexpr int kReplicas = 2;
constexpr double kUniformHeading = kPi * kPi / 3.0;  // the variance of a uniform angle [rad^2]
// With half of the data, a sound replica predicts each measurement a little worse than its track. One that
// has lost this much beyond that allowance is refuted [nats].
constexpr double kAllowance = 0.5, kRefuted = 30.0;
// Until then, its share falls by a factor of e with each such loss [nats].
constexpr double kFading = 3.0;

Replica copy_of(const Mixture& track) {
  Replica out{track};
  out.mixture.is_replica = true;
  out.mixture.reduce();
  return out;
}

bool follows_pause(const Mixture& track, const Observation& z, const Span& span) {
  const auto known = track.link_numbers.find(z.link);
  return known == track.link_numbers.end() || track.links[known->second].stamp <= time_of(span.keyframe - 1);
}

// The mean of a heading that nothing has shown is arbitrary, so a difference in it is no disagreement.
void share_arbitrary_headings(Mixture& replica, const Hypothesis& best) {
  for (int k = 0; k < replica.size(); ++k) {
    if (best.heading_variance(k) < kUniformHeading) continue;
    for (Hypothesis& h : replica.hypotheses)
      if (h.heading_variance(k) >= kUniformHeading)
        h.gaussian[heading_state(k)] = best.gaussian[heading_state(k)];
  }
}

}  // namespace

Replicas replicate(const Mixture& track) {
  return Replicas(track.size() > 1 ? kReplicas : 0, copy_of(track));
}

void begin_span(Replicas& replicas, const Mixture& track, const Component& component, const Span& span) {
  std::vector<Vector2> pivots;
  for (const TrackedMember& member : track.members) pivots.push_back(member.pivot);
  for (Replica& replica : replicas) {
    for (int k = 0; k < track.size(); ++k)
      replica.mixture.members[k].odometry_record.unverified_keyframes =
          track.members[k].odometry_record.unverified_keyframes;
    move_pivots(replica.mixture, pivots);
    for (Hypothesis& h : replica.mixture.hypotheses) {  // Its budget has no room to try these.
      h.choices.levels = track.best().choices.levels;
      h.choices.has_long_shadows = track.best().choices.has_long_shadows;
      h.choices.has_fast_height_drift = track.best().choices.has_fast_height_drift;
    }
    begin_span(replica.mixture, track, component, span);
    share_arbitrary_headings(replica.mixture, track.best());
  }
}

Verdict correct(Mixture& track, Replicas& replicas, const Observation& z, const Span& span, bool is_used) {
  const bool is_for_all = follows_pause(track, z, span);
  const Verdict verdict = correct(track, z, is_used);
  for (std::size_t k = 0; k < replicas.size(); ++k) {
    const std::int64_t turn = span.keyframe + z.link[1] + z.link[2] + static_cast<std::int64_t>(k);
    if (!is_for_all && turn % kReplicas != 0) continue;
    Replica& replica = replicas[k];
    const double loss = verdict.log_density - correct(replica.mixture, z, is_used).log_density;
    replica.misfit = std::max(replica.misfit + loss - kAllowance, 0.0);
  }
  return verdict;
}

void renew_refuted(Replicas& replicas, const Mixture& track) {
  for (Replica& replica : replicas) {
    const bool has_other_wheels = !replica.mixture.best().choices.has_wheels_of(track.best().choices);
    if (has_other_wheels || replica.misfit > kRefuted || !drop_diverged(replica.mixture))
      replica = copy_of(track);
    for (Hypothesis& h : replica.mixture.hypotheses) {  // No factor graph reads these.
      h.paths.clear();
      h.left_out.clear();
    }
  }
}

Pool pool(const Mixture& track, const Replicas& replicas) {
  Pool out(track);
  double total = 1.0;
  for (const Replica& replica : replicas) {
    const double share = std::exp(-replica.misfit / kFading);
    for (Pool::Entry entry : Pool(replica.mixture).entries) {
      entry.share *= share;
      out.entries.push_back(entry);
    }
    total += share;
  }
  for (Pool::Entry& entry : out.entries) entry.share /= total;
  return out;
}

}  // namespace dgorl
