#include "dgorl/tracking/restarts.hpp"

#include <set>

#include "dgorl/tracking/splitting.hpp"

namespace dgorl {
namespace {

// Two links lie along the same axis if the cosine of their angle exceeds this in size.
constexpr double kSameAxis = 0.7;

int count_agreements(const Mixture& mixture) {
  return static_cast<int>(mixture.model->statistics.confirming_keyframes);
}

// The evidence of one member's recent links on its position.
struct Votes {
  int member;
  std::set<std::int64_t> clear = {}, blocked = {}, faulty = {};  // the peers with such links
  bool is_fresh = false;
};

bool is_clear(const LinkBelief& belief) { return !belief.is_blocked && belief.test.fault_in_open < 0.0; }

Votes count_votes(const Mixture& mixture, int member, double since) {
  Votes out{member};
  for (std::size_t k = 0; k < mixture.links.size(); ++k) {
    const TrackedLink& link = mixture.links[k];
    const LinkBelief& belief = mixture.best().links[k];
    if ((link.key[1] != member && link.key[2] != member) || link.stamp < since - kMeasuredWithin) continue;
    const std::int64_t peer = link.key[1] == member ? link.key[2] : link.key[1];
    (is_clear(belief) ? out.clear : out.blocked).insert(peer);
    out.is_fresh |= is_clear(belief) && link.stamp > since;
    if (belief.test.fault_behind_obstacle > 0.0) out.faulty.insert(peer);
  }
  return out;
}

bool is_verified(const Mixture& mixture, std::int64_t member) {
  return mixture.members[member].odometry_record.unverified_keyframes == 0;
}

// Returns whether clear links rule out the move that a faulty one suggests. A move toward or away from that
// peer would change all links along the same axis. Unverified members may have moved together, so they cannot
// outvote a verified one.
bool is_outvoted(const Mixture& mixture, const Votes& votes, std::int64_t faulty) {
  const Hypothesis& best = mixture.best();
  const auto direction = [&](std::int64_t peer) {
    return (best.position(static_cast<int>(peer)) - best.position(votes.member)).normalized().eval();
  };
  const auto objects = [&](std::int64_t peer) {
    return peer != faulty && std::abs(direction(peer).dot(direction(faulty))) > kSameAxis &&
           (is_verified(mixture, peer) || !is_verified(mixture, faulty));
  };
  return std::count_if(votes.clear.begin(), votes.clear.end(), objects) > 1;
}

// A move around one peer looks like an obstacle to the others, so one peer cannot outvote them. But an
// unverified peer that fits nobody is no witness against a member that fits somebody.
bool is_agreed(const Mixture& mixture, const Votes& votes, double since) {
  const auto is_witness = [&](std::int64_t peer) {
    return votes.clear.empty() || is_verified(mixture, peer) ||
           !count_votes(mixture, static_cast<int>(peer), since).clear.empty();
  };
  const auto refutes = [&](std::int64_t peer) {
    return !is_outvoted(mixture, votes, peer) && is_witness(peer);
  };
  if (std::any_of(votes.faulty.begin(), votes.faulty.end(), refutes)) return false;
  return votes.clear.size() > 1 || std::none_of(votes.blocked.begin(), votes.blocked.end(), is_witness);
}

}  // namespace

void switch_off(Mixture& mixture, int member) {
  mixture.members[member].odometry_record.unverified_keyframes = count_agreements(mixture);
  mixture.members[member].pose_origin.was_off = true;
  const int bias = mixture.members[member].odometry[OdometryCalibration::kGyroBias];
  if (mixture.state_of(bias) == kNoState) return;
  for (Hypothesis& h : mixture.hypotheses)
    h.gaussian.fade(mixture.state_of(bias), 0.0, h.prior_of(mixture.model->parameters[bias]).variance);
}

LinkSupport find_link_support(const Mixture& mixture, int member, double now) {
  LinkSupport out;
  for (std::size_t k = 0; k < mixture.links.size(); ++k) {
    const TrackedLink& link = mixture.links[k];
    if (link.key[1] != member && link.key[2] != member) continue;
    out.measured_at = std::max(out.measured_at, link.stamp);
    const TrackedMember& peer = mixture.members[link.key[1] == member ? link.key[2] : link.key[1]];
    double& fitted_at = peer.is_surveyed ? out.anchor_at : out.peer_at;
    if (is_clear(mixture.best().links[k])) fitted_at = std::max(fitted_at, link.stamp);
  }
  const Votes votes = count_votes(mixture, member, now);
  out.is_agreed = !votes.clear.empty() && is_agreed(mixture, votes, now);
  return out;
}

void note_source(Mixture& mixture, int member, bool has_heading) {
  FixSource& source = mixture.members[member].fix_sources[has_heading];
  source.stamp = mixture.members[member].stamp;
  source.has_agreed = true;
}

void note_pose_origin(Mixture& mixture, int member, bool by_operator, bool is_unverified) {
  TrackedMember& tracked = mixture.members[member];
  tracked.pose_origin = {tracked.stamp, by_operator};
  if (is_unverified) tracked.odometry_record.unverified_keyframes = count_agreements(mixture);
}

void confirm_restarted(Mixture& mixture, double since) {
  for (int member = 0; member < mixture.size(); ++member) {
    int& unverified_keyframes = mixture.members[member].odometry_record.unverified_keyframes;
    if (unverified_keyframes == 0) continue;
    const Votes votes = count_votes(mixture, member, since);
    if (!is_agreed(mixture, votes, since))
      unverified_keyframes = count_agreements(mixture);
    else if (votes.is_fresh || mixture.members[member].is_fixed_since(since - kMeasuredWithin))
      --unverified_keyframes;
  }
}

}  // namespace dgorl
