#include "dgorl/tracking/replicas.hpp"

#include <algorithm>

#include "dgorl/tracking/fixes.hpp"
#include "dgorl/tracking/pivots.hpp"

namespace dgorl {
namespace {

constexpr int kReplicas = 2;
constexpr double kUniformHeading = kPi * kPi / 3.0;  // the variance of a uniform angle [rad^2]
// With half of the data, a sound replica predicts each measurement a little worse than its track. One that
// has lost this much beyond that allowance is refuted [nats].
constexpr double kAllowance = 0.5, kRefuted = 30.0;
// Until then, its share falls by a factor of e with each such loss [nats].
constexpr double kFading = 10.0;
// A replica's choices are outdated once the track has them only this far behind its best ones [nats].
constexpr double kOutdated = 3.0;
// A link whose ends have stood for this time [s] holds no more news. It only tests the replicas, whose few
// hypotheses would otherwise drift toward any pose that explains its error.
constexpr double kSettled = 5.0;

// Gives some choices the rates of noise and drift of others, which leave no trace in a Gaussian's states.
Choices with_rates_of(Choices choices, const Choices& other) {
  choices.levels = other.levels;
  choices.has_long_shadows = other.has_long_shadows;
  choices.has_fast_height_drift = other.has_fast_height_drift;
  return choices;
}

// Returns a replica with those hypotheses of a track that have the choices of its best one.
Replica copy_of(const Mixture& track) {
  Replica out{track};
  std::vector<Hypothesis>& all = out.mixture.hypotheses;
  const auto differs = [&](const Hypothesis& h) { return !(h.choices == track.best().choices); };
  all.erase(std::remove_if(all.begin(), all.end(), differs), all.end());
  out.mixture.is_replica = true;
  out.mixture.reduce();
  return out;
}

bool has_outdated_choices(const Mixture& replica, const Mixture& track) {
  const Choices& own = replica.best().choices;
  return std::none_of(track.hypotheses.begin(), track.hypotheses.end(), [&](const Hypothesis& h) {
    return h.weight > track.best().weight - kOutdated && with_rates_of(own, h.choices) == h.choices;
  });
}

// Returns by how much a replica's innovation is less likely than its track's [nats].
double loss_between(const Mixture& track, const LinkInnovation& of_track, const LinkInnovation& of_replica) {
  const double freedom = track.model->statistics.freedom;
  return log_student(of_track.value, of_track.variance, freedom) -
         log_student(of_replica.value, of_replica.variance, freedom);
}

bool is_settled(const Mixture& track, const Observation& z) {
  const auto stands = [&](int k) { return track.members[k].odometry_record.moved_at < z.stamp - kSettled; };
  return z.reported_height == 0.0 && stands(z.a.member) && stands(z.b.member);
}

void add_loss(Replica& replica, double loss) {
  replica.misfit = std::max(replica.misfit + loss - kAllowance, 0.0);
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
    for (Hypothesis& h : replica.mixture.hypotheses)
      h.choices = with_rates_of(h.choices, track.best().choices);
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
    const bool is_only_tested = !is_for_all && is_settled(track, z);
    const Verdict own = correct(replica.mixture, z, is_used && !is_only_tested);
    add_loss(replica, is_only_tested ? loss_between(track, verdict.innovation, own.innovation)
                                     : verdict.log_density - own.log_density);
  }
  return verdict;
}

LinkInnovation correct(Mixture& track, Replicas& replicas, const FixObservation& z, bool is_used) {
  const LinkInnovation found = correct(track, z, is_used);
  for (Replica& replica : replicas) {
    const LinkInnovation own = correct(replica.mixture, z, is_used);
    if (found.use == LinkUse::kClear) add_loss(replica, loss_between(track, found, own));
    // Only the track decides whether a source is wrong, and how wrong.
    const bool is_degraded = track.members[z.fix.member].fix_sources[z.fix.has_heading].is_degraded();
    if (found.use != own.use || is_degraded) replica.misfit = INFINITY;
  }
  return found;
}

void renew_refuted(Replicas& replicas, const Mixture& track) {
  for (Replica& replica : replicas) {
    if (has_outdated_choices(replica.mixture, track) || !(replica.misfit <= kRefuted) ||
        !drop_diverged(replica.mixture))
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
