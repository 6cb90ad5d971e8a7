#include "dgorl/monte_carlo/drive.hpp"

#include <Eigen/LU>
#include <map>
#include <utility>

namespace dgorl::monte_carlo {
namespace {

// A ring rests on so many ranges of its link, because a single one may be an outlier.
constexpr int kRingRanges = 3;
// A ring allows for an NLOS bias of this length [m], or of this share of the range, and for so many sigmas.
constexpr double kRingNlosBias = 4.0, kRingNlosBiasShare = 0.4, kRingSigmas = 4.0;

constexpr double kLongestLeg = 20.0;  // No robot drives this far [m] between two keyframes.

// What one link has measured so far.
struct LinkRecord {
  double stamp;
  double share;  // that it has gathered since it last counted
  int count = 0;
  Ring ring = {};
};

std::vector<Leg> read_legs(const Window& window, int member, std::int64_t first) {
  const Window::Span& span = window.spans[member];
  const Segment& segment = *window.component->members[member].segment;
  std::vector<Leg> legs;
  for (std::size_t k = 0; k < window.from.size(); ++k) {
    const std::int64_t keyframe = span.first + window.from[k] - span.offset;
    if (window.member_of(window.from[k]) != member || keyframe < first) continue;
    const Vector3 variances = window.information[k].inverse().diagonal();
    legs.push_back({Pose(window.delta[k].data()), variances.head<2>().mean(), variances.z(),
                    segment.turn_source_of(keyframe)});
  }
  return legs;
}

// Widens the ring of a link so that it holds the start, from which the own antenna is `away` so far [m].
void widen_ring(LinkRecord& link, const LocatedRange& range, double away) {
  if (link.count++ == 0) link.ring.center = range.other;
  const double margin = away + kRingSigmas * range.sigma + (range.other - link.ring.center).norm();
  const double nlos_bias = std::max(kRingNlosBias, kRingNlosBiasShare * range.value) + std::abs(range.height);
  link.ring.inner = std::min(link.ring.inner, std::max(range.value - nlos_bias - margin, 0.0));
  link.ring.outer = std::max(link.ring.outer, range.value + margin);
}

}  // namespace

double Drive::length() const {
  double sum = 0.0;
  for (const Leg& leg : legs) sum += leg.motion.position().norm();
  return sum;
}

Drive read_drive(const MonteCarloModel& model, const Window& window, int member, std::int64_t first,
                 const std::vector<Peer>& peers) {
  std::vector<Leg> legs = read_legs(window, member, first);
  const auto is_unknown = [&](const Leg& leg) {
    return !(leg.position_variance < square(model.tuning.lost_sigma_m) &&
             leg.motion.position().norm() < kLongestLeg && leg.heading_variance < kPi);
  };
  const auto known = std::find_if(legs.rbegin(), legs.rend(), is_unknown).base();
  Drive drive{{known, legs.end()}, {}, known != legs.begin()};
  const std::int64_t first_pose = window.index(member, first + (known - legs.begin()));
  const Pose start(window.initial[first_pose].data());
  const auto locate = [&](const Ends& ends, std::size_t k) {
    return Pose(window.initial[ends.pose[k]].data()).transform(ends.at[k].head<2>());
  };
  for (std::size_t source = 0; source < window.component->sources.size(); ++source) {
    if (window.component->sources[source].type != FactorType::kRange) continue;
    const double unit = window.component->sources[source].unit;
    const Measurements& all = window.measurements(source);
    std::map<int, LinkRecord> links;
    for (std::size_t k = 0; k < all.stamp.size(); ++k) {
      const bool is_first_end = window.member_of(all.a.pose[k]) == member;
      const Ends& own = is_first_end ? all.a : all.b;
      const Ends& other = is_first_end ? all.b : all.a;
      const int peer = window.member_of(other.pose[k]);
      if (window.member_of(own.pose[k]) != member || !std::isfinite(peers[peer].sigma)) continue;
      const std::int64_t leg = own.pose[k] - first_pose;
      if (leg >= static_cast<std::int64_t>(drive.legs.size())) continue;

      LinkRecord& link = links.try_emplace(peer, LinkRecord{all.stamp[k], 1.0}).first->second;
      const double speed = own.twist[k].head<2>().norm() + other.twist[k].head<2>().norm();
      const double travel = speed * (all.stamp[k] - std::exchange(link.stamp, all.stamp[k]));
      link.share = std::min(link.share + travel / model.tuning.independent_travel_m, 1.0);
      const Vector2 newest = window.initial[window.spans[peer].newest()].head<2>();
      const Vector2 from_start = start.unrotate(locate(own, k) - start.position());
      const double drifted = (leg < 0 ? from_start.norm() : 0.0) +
                             (peers[peer].is_new ? (locate(other, k) - newest).norm() : 0.0);
      const double variance = square(unit * all.sigma[k]) + square(model.tuning.drift_share * drifted) +
                              model.tuning.peer_variance_factor * square(peers[peer].sigma);
      const LocatedRange range{leg < 0 ? from_start : own.at[k].head<2>(),
                               locate(other, k),
                               unit * all.value[k],
                               std::sqrt(variance),
                               all.height[k],
                               link.share};
      if (leg >= 0 && link.count < kRingRanges) widen_ring(link, range, from_start.norm());
      if (link.share < model.tuning.least_share) continue;
      link.share = 0.0;
      if (leg >= 0) drive.legs[leg].ranges.push_back(range);
      if (leg < 0 && peers[peer].is_new && !drive.is_cut) drive.earlier.push_back(range);
    }
    for (const auto& [peer, link] : links)
      if (link.count == kRingRanges && (!drive.start || link.ring.area() < drive.start->area()))
        drive.start = link.ring;
  }
  return drive;
}

}  // namespace dgorl::monte_carlo
