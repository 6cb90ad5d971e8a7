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
// The squared Mahalanobis distances from the track at which a replica begins to disagree, and fully does. Its
// smaller differences only stem from having half of the data.
constexpr double kAgrees = 2.0, kDisagrees = 6.0;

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

Replicas replicate(const Mixture& track) { return Replicas(track.size() > 1 ? kReplicas : 0, {track}); }

void begin_span(Replicas& replicas, const Mixture& track, const Component& component, const Span& span) {
  std::vector<Vector2> pivots;
  for (const TrackedMember& member : track.members) pivots.push_back(member.pivot);
  for (Replica& replica : replicas) {
    for (int k = 0; k < track.size(); ++k)
      replica.mixture.members[k].odometry_record.unverified_keyframes =
          track.members[k].odometry_record.unverified_keyframes;
    move_pivots(replica.mixture, pivots);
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
    if (!drop_diverged(replica.mixture) || replica.misfit > kRefuted) replica = {track};
    for (Hypothesis& h : replica.mixture.hypotheses) {  // No factor graph reads these.
      h.paths.clear();
      h.left_out.clear();
    }
  }
}

Pool pool(const Mixture& track, const Replicas& replicas) {
  const double each = 1.0 / static_cast<double>(replicas.size() + 1);
  Pool out(track);
  double agreeing = 1.0 - each;
  for (const Replica& replica : replicas) {
    std::vector<double> shares;  // They are costly, and mostly not needed.
    for (std::size_t k = 0; k < replica.mixture.hypotheses.size(); ++k) {
      const Hypothesis& h = replica.mixture.hypotheses[k];
      const double distance = track.planar_distance(track.best(), h, track.poses());
      if (distance <= kAgrees) continue;
      if (shares.empty()) shares = replica.mixture.shares();
      const double share = each * shares[k] * std::min((distance - kAgrees) / (kDisagrees - kAgrees), 1.0);
      out.entries.push_back({&replica.mixture, &h, share});
      agreeing -= share;
    }
  }
  const std::vector<std::size_t> modes = track.modes();
  double of_best = 0.0;
  for (std::size_t k = 0; k < modes.size(); ++k) of_best += modes[k] == 0 ? out.entries[k].share : 0.0;
  for (std::size_t k = 0; k < modes.size(); ++k)
    out.entries[k].share *= modes[k] == 0 ? each + std::max(agreeing, 0.0) / of_best : each;
  return out;
}

}  // namespace dgorl
