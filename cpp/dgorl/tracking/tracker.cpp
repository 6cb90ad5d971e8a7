#include "dgorl/tracking/tracker.hpp"

#include <algorithm>
#include <optional>

#include "dgorl/solver/covariance.hpp"
#include "dgorl/tracking/fixes.hpp"
#include "dgorl/tracking/free_space.hpp"
#include "dgorl/tracking/pivots.hpp"
#include "dgorl/tracking/reader.hpp"
#include "dgorl/tracking/restarts.hpp"
#include "dgorl/tracking/splitting.hpp"
#include "dgorl/tracking/tags.hpp"

namespace dgorl {
namespace {

constexpr double kMaxLinkMisfit = 25.0;  // limits the influence of one link on the misfit
constexpr double kForgottenLink = 30.0;  // A link that has been silent for longer [s] loses its state.
// The cache covers this many keyframes, which is more than one checkpoint serves. A track is large, so it
// keeps only those of the last few.
constexpr std::size_t kMaxCached = 13, kKeptTracks = 3;

std::vector<char> find_aside(const Track& track) {
  std::vector<char> is_aside;
  for (const Aside& aside : track.aside) is_aside.push_back(aside.holds_at(track.stamp));
  return is_aside;
}

std::vector<Blame> blame(const Track& track, const Hypothesis& h) {
  return blame(track.mixture, h, find_aside(track), track.stamp);
}

// Returns the published mean poses of the members, in the world frame if that is known.
std::vector<Pose> locate_members(const Track& track) {
  const Mixture& mixture = track.mixture;
  std::vector<Pose> poses = mean_poses(pool(mixture, track.replicas));
  if (!mixture.has_world) return poses;
  const Pose world = poses.back();
  poses.pop_back();
  for (Pose& pose : poses) {
    const Vector2 position = mixture.anchor + world.unrotate(pose.position() - world.position());
    pose = Pose(position.x(), position.y(), pose.theta - world.theta);
  }
  return poses;
}

// Counts a jump for each relative pose and each world pose that differs too much between two sets of poses.
void count_jumps(Track& track, const std::vector<Pose>& expected, const std::vector<Pose>& found) {
  const TrackerModel& model = *track.mixture.model;
  const auto has_jumped = [&](int a, int b) {
    const Vector2 before = expected[a].unrotate(expected[b].position() - expected[a].position());
    const Vector2 after = found[a].unrotate(found[b].position() - found[a].position());
    const double turn = wrap(found[b].theta - found[a].theta - expected[b].theta + expected[a].theta);
    const bool has_heading = !track.mixture.members[b].is_beacon;
    return !track.mixture.members[a].is_beacon &&
           ((after - before).norm() > std::max(model.jump_distance, model.jump_per_metre * before.norm()) ||
            (has_heading && std::abs(turn) > model.jump_angle));
  };
  for (int a = 0; a < track.mixture.size(); ++a)
    for (int b = a + 1; b < track.mixture.size(); ++b)
      track.jumps(a, b) += has_jumped(a, b) || has_jumped(b, a);
  for (int k = 0; k < track.mixture.size() && track.mixture.has_world; ++k) {
    if (track.mixture.members[k].is_beacon) continue;
    track.jumps(k, k) += (found[k].position() - expected[k].position()).norm() > model.jump_distance ||
                         std::abs(wrap(found[k].theta - expected[k].theta)) > model.jump_angle;
  }
}

// A robot whose ranges are all too long may have been moved by about as much, instead of being behind an
// obstacle. That branch has no pose to follow, so only its second moment is added.
void add_kidnappings(const Track& track, Poses& poses) {
  const Mixture& mixture = track.mixture;
  const Hypothesis& h = mixture.best();
  std::vector<double> largest(mixture.size());
  std::vector<char> is_confirmed(mixture.size());
  for (std::size_t k = 0; k < mixture.links.size(); ++k) {
    const TrackedLink& link = mixture.links[k];
    if (link.sigma == 0.0 || track.stamp - link.stamp > kMeasuredWithin) continue;
    const double nlos_bias = link.state == kNoState ? h.links[k].error : h.gaussian[link.state];
    for (const std::int64_t end : {link.key[1], link.key[2]}) {
      is_confirmed[end] |= !h.links[k].is_blocked;
      largest[end] = std::max(largest[end], nlos_bias);
    }
  }
  for (int k = 0; k < mixture.size(); ++k) {
    if (is_confirmed[k] || largest[k] == 0.0 || mixture.members[k].is_beacon) continue;
    const FilterStatistics& statistics = mixture.model->statistics;
    const double log_odds = blame(track, h)[k].evidence - statistics.fault_cost;
    const double share = 1.0 / (1.0 + std::exp(-statistics.tempering * log_odds));
    poses.covariance.diagonal().segment<2>(x_state(k)).array() += share * square(largest[k]);
  }
}

// An odometry fault is no reason to exclude a robot. A hypothesis that explains the links by one limits the
// evidence against each member.
void excuse_odometry_faults(const Track& track, std::vector<Blame>& blames) {
  const Hypothesis& best = track.mixture.best();
  for (const Hypothesis& h : track.mixture.hypotheses) {
    if (h.choices.has_wheels_of(best.choices)) continue;
    const std::vector<Blame> others = blame(track, h);
    for (std::size_t k = 0; k < blames.size(); ++k)
      blames[k].evidence = std::min(blames[k].evidence, others[k].evidence + best.weight - h.weight);
  }
}

// Returns false if a further member must be set aside.
bool update_suspects(Track& track) {
  const Mixture& mixture = track.mixture;
  const double now = track.stamp;
  const double fault_cost = mixture.model->statistics.fault_cost;
  const std::vector<char> is_aside = find_aside(track);
  std::vector<Blame> blames = blame(track, mixture.best());
  if (!select_suspects(blames, is_aside, fault_cost).empty()) excuse_odometry_faults(track, blames);
  for (int k = 0; k < mixture.size(); ++k)
    if (is_aside[k] && now > track.aside[k].detected && blames[k].fits) track.aside[k].until = now;
  bool is_unchanged = true;
  for (const int k : select_suspects(blames, is_aside, fault_cost)) {
    Aside& aside = track.aside[k];
    if (now <= aside.detected && aside.since < INFINITY) continue;  // An earlier pass has decided this.
    aside = {std::min(aside.since, blames[k].onset), now, INFINITY, blames[k].evidence};
    is_unchanged = false;
  }
  return is_unchanged;
}

TracedMeasurement trace_of(const Observation& z, const LinkInnovation& found, double unit) {
  return {z.stamp,  z.source, z.a.member, z.b.member, found.value / unit, std::sqrt(found.variance) / unit,
          found.use};
}

void trace_world_pose(Track& track, int source, int member, double stamp, const LinkInnovation& found) {
  if (!track.trace) return;
  const int world = track.mixture.size();
  track.trace->push_back({stamp, source, member, world, found.value, std::sqrt(found.variance), found.use});
}

// Corrects a track and its replicas with fixes and relative poses.
void correct_by_poses(Track& track, const std::vector<FixObservation>& fixes,
                      const std::vector<PoseObservation>& poses) {
  for (const FixObservation& z : fixes) {
    const bool is_used = !track.aside[z.fix.member].holds_at(z.fix.stamp);
    const LinkInnovation found = correct(track.mixture, track.replicas, z, is_used);
    trace_world_pose(track, TracedMeasurement::kFix, z.fix.member, z.fix.stamp, found);
  }
  for (const PoseObservation& z : poses) {
    const bool is_used = track.uses(z.link.a, z.link.b, z.link.stamp_b);
    track.for_each_mixture([&](Mixture& mixture) { correct(mixture, z, is_used); });
  }
}

Score score_of(const Mixture& mixture, const Observation& z, const Verdict& verdict) {
  double factor = 0.0;
  for (const int end : {z.a.member, z.b.member})
    factor = std::max(factor, mixture.best().noise_factors(mixture.members[end]).maxCoeff());
  return {z.a.member, z.b.member, verdict.log_density, verdict.is_clear, std::log2(factor)};
}

void match_with_map(Track& track, int member) {
  if (track.aside[member].holds_at(track.stamp)) return;
  if (const std::optional<LinkInnovation> found = keep_in_free_space(track.mixture, member))
    trace_world_pose(track, TracedMeasurement::kMapMatch, member, track.stamp, *found);
  for (Replica& replica : track.replicas) keep_in_free_space(replica.mixture, member);
}

// Advances a track to the time `to` [s], which is at most the next keyframe. Returns as `update_suspects`
// does. If `scores` is given, it receives those of the scalar measurements.
bool advance(Track& track, const Component& component, const Reader& reader, double to,
             std::vector<Score>* scores = nullptr) {
  Mixture& mixture = track.mixture;
  const Span span{keyframe_before(track.stamp), track.stamp, to, find_aside(track)};
  move_pivots(mixture, choose_pivots(mixture, component));
  begin_span(mixture, mixture, component, span);
  begin_span(track.replicas, mixture, component, span);
  std::vector<Pose> expected = locate_members(track);
  std::vector<Median> waiting = reader.medians(mixture, span.from, to);
  for (Tag& tag : track.tags) tag.branch();
  while (track.stamp < to) {
    const double from = std::exchange(track.stamp, step_end(track.stamp, to));
    const std::vector<int> arrived = move_members(mixture, component, track.stamp, &expected);
    const std::vector<FixObservation> fixes = reader.fixes(mixture, from, track.stamp);
    const std::vector<PoseObservation> poses = reader.poses(mixture, from, track.stamp);
    const std::vector<Observation> scalars = reader.take_reached(mixture, waiting, track.stamp);
    // A replica's step continues until a measurement, which saves passes over its covariances.
    const bool ends = track.stamp == to || !fixes.empty() || !poses.empty() || !scalars.empty();
    for (Replica& replica : track.replicas)
      if (ends) move_members(replica.mixture, component, track.stamp, nullptr);
    correct_by_poses(track, fixes, poses);
    for (const Observation& z : scalars) {
      const Verdict verdict =
          correct(mixture, track.replicas, z, span, track.uses(z.a.member, z.b.member, z.stamp));
      if (track.trace)
        track.trace->push_back(trace_of(z, verdict.innovation, component.sources[z.source].unit));
      if (scores) scores->push_back(score_of(mixture, z, verdict));
    }
    for (const int k : arrived) match_with_map(track, k);
    mixture.end_step();
    for (Replica& replica : track.replicas)
      if (ends) replica.mixture.end_step();
    if (!mixture.is_coasting) follow_tags(track, component, reader, from);
    extend_paths(mixture, arrived);
  }
  if (!drop_diverged(mixture)) throw Undetermined("the measurements exceed the tracker's precision");
  for (Tag& tag : track.tags) tag.conclude(to);
  confirm_restarted(mixture, time_of(span.keyframe));
  renew_refuted(track.replicas, mixture);
  count_jumps(track, expected, locate_members(track));
  track.for_each_mixture([&](Mixture& each) { end_span(each, span); });
  return update_suspects(track);
}

// Returns the marginal with which a mixture continues after a checkpoint at `now` [s].
Mixture restart(const Mixture& mixture, const std::vector<char>& members, const std::vector<char>& parameters,
                bool keeps_world, double now) {
  std::vector<char> links;
  for (const TrackedLink& link : mixture.links) links.push_back(now - link.stamp <= kForgottenLink);
  Mixture out = mixture.marginal(members, links, parameters, keeps_world);
  const auto is_old = [&](const auto& each) {
    return each.second.end < now - mixture.model->statistics.odometry_fault_memory_s;
  };
  for (Hypothesis& h : out.hypotheses) {
    for (LinkBelief& link : h.links) link.innovations = link.spread = 0.0;
    h.odometry_faults.erase(std::remove_if(h.odometry_faults.begin(), h.odometry_faults.end(), is_old),
                            h.odometry_faults.end());
  }
  return out;
}

Mixture coast(const Mixture& mixture) {
  const std::vector<char> all_members(mixture.size(), 1), no_links(mixture.links.size(), 0);
  const std::vector<char> all_parameters(mixture.parameter_states.size(), 1);
  Mixture out = mixture.marginal(all_members, no_links, all_parameters);
  out.collapse();
  out.is_coasting = true;
  return out;
}

// Returns the end of the next span after `from` [s] in which anything can happen, which skips long pauses.
double next_stop(const Component& component, double from, double now) {
  double next = now;
  for (const Member& member : component.members) next = std::min(next, member.segment->next_odometry(from));
  return std::min(time_of(keyframe_before(next) + 1), now);
}

std::shared_ptr<const Track> with_each_gaussian(Track track, void (Gaussian::*change)()) {
  track.for_each_mixture([&](Mixture& mixture) {
    for (Hypothesis& h : mixture.hypotheses) (h.gaussian.*change)();
  });
  return std::make_shared<const Track>(std::move(track));
}

}  // namespace

std::pair<double, double> Track::misfit() const {
  double sum = 0.0, count = 0.0;
  for (const LinkBelief& link : mixture.best().links)
    if (link.spread > 0.0) {
      sum += std::min(square(link.innovations) / link.spread, kMaxLinkMisfit);
      count += 1.0;
    }
  return {sum, count};
}

Window Track::window(Component component, double low) const {
  const Hypothesis& best = mixture.best();
  for (const auto& [member, pose] : best.paths) component.members[member].poses.push_back(pose);
  for (int k = 0; k < mixture.size(); ++k) {
    std::vector<Vector3>& poses = component.members[k].poses;
    if (mixture.members[k].is_beacon) std::fill(poses.begin(), poses.end(), mixture.graph_pose(best, k));
    component.members[k].odometry_faults.clear();
  }
  for (const auto& [member, odometry_fault] : best.odometry_faults)
    component.members[member].odometry_faults.push_back(odometry_fault);
  component.left_out.insert(component.left_out.end(), best.left_out.begin(), best.left_out.end());
  std::sort(component.left_out.begin(), component.left_out.end());
  return {std::make_shared<Component>(std::move(component)), low, stamp};
}

Track Track::restarted(const std::vector<char>& members, const std::vector<char>& parameters,
                       bool keeps_world) const {
  Track out{restart(mixture, members, parameters, keeps_world, stamp), stamp, {}, {}};
  out.jumps.setZero(out.mixture.size(), out.mixture.size());
  for (const Replica& replica : replicas)
    if (out.mixture.size() > 1)
      out.replicas.push_back(
          {restart(replica.mixture, members, parameters, keeps_world, stamp), replica.misfit});
  for (int k = 0; k < mixture.size(); ++k)
    if (members[k]) out.aside.push_back(aside[k].holds_at(stamp) ? Aside{aside[k].since, stamp} : Aside{});
  for (const Tag& tag : tags) {
    if (!tag.is_found() && tag.count_observers() == 0) continue;
    out.tags.emplace_back(tag).forget_links(stamp - kForgottenLink);
    out.tags.back().jumps = 0;
  }
  return out;
}

Track Track::coasting() const {
  Track out{coast(mixture), stamp, std::vector<Aside>(aside.size()), jumps};
  for (const Replica& replica : replicas) out.replicas.push_back({coast(replica.mixture)});
  return out;
}

std::shared_ptr<const Track> Tracker::start() const {
  return is_packed_ ? with_each_gaussian(*start_, &Gaussian::unpack) : start_;
}

void Tracker::forget() {
  cache_.clear();
  if (!std::exchange(is_packed_, true)) start_ = with_each_gaussian(*start_, &Gaussian::pack);
}

std::shared_ptr<const Track> Tracker::run(const Component& component, double now) {
  start_ = start();
  is_packed_ = false;
  const Reader reader(component, start_->mixture);
  std::shared_ptr<const Track> done = start_;
  std::size_t index = 0;
  double reached = done->stamp;
  for (std::size_t k = 0; k < cache_.size() && reached < now; ++k) {
    const double to = next_stop(component, reached, now);
    if (cache_[k].inputs != reader.inputs(std::exchange(reached, to), to)) break;
    if (cache_[k].after) {
      done = cache_[k].after;
      index = k + 1;
    }
  }
  if (done->stamp >= now) return done;
  // A look back must not evict the newer tracks.
  bool is_cached = cache_.empty() || cache_.back().after->stamp <= now;
  if (is_cached) cache_.resize(index);
  auto track = std::make_shared<Track>(*done);
  std::optional<Track> discarded;  // the last track before a repetition, whose jumps have been published
  while (track->stamp < now) {
    const double from = track->stamp, to = next_stop(component, from, now);
    track->stamp = std::max(from, time_of(keyframe_before(std::nextafter(to, -INFINITY))));
    const bool is_unchanged = advance(*track, component, reader, to);
    if (discarded && discarded->stamp == to) {
      track->jumps = discarded->jumps;
      count_jumps(*track, locate_members(*discarded), locate_members(*track));
      discarded.reset();
    }
    if (!is_unchanged) {
      // Every repetition moves the detection of some member to a later time, so this ends.
      std::vector<Aside> aside = track->aside;
      for (Aside& each : aside) each.until = INFINITY;
      if (!discarded) discarded = std::move(*track);
      *track = *start_;
      track->aside = std::move(aside);
      is_cached = false;
    } else if (is_cached && is_keyframe(to) && cache_.size() < kMaxCached) {
      if (cache_.size() >= kKeptTracks) cache_[cache_.size() - kKeptTracks].after.reset();
      cache_.push_back({reader.inputs(from, to), track});
      if (to < now) track = std::make_shared<Track>(*track);
    }
  }
  return track;
}

std::pair<Track, std::vector<Score>> Tracker::score(const Component& component, double now) const {
  const std::shared_ptr<const Track> first = start();
  const Reader reader(component, first->mixture);
  Track track = *first;
  track.replicas.clear();
  std::vector<Score> scores;
  while (track.stamp < now) {
    const double to = next_stop(component, track.stamp, now);
    track.stamp = std::max(track.stamp, time_of(keyframe_before(std::nextafter(to, -INFINITY))));
    track.aside.assign(track.aside.size(), {});
    advance(track, component, reader, to, &scores);
    for (Hypothesis& h : track.mixture.hypotheses) {  // Every branch would copy this growing history.
      h.left_out.clear();
      h.paths.clear();
    }
  }
  return {std::move(track), std::move(scores)};
}

std::vector<TracedMeasurement> Tracker::trace(const Component& component, double now) const {
  Track first = *start();
  first.replicas.clear();
  first.trace.emplace();
  return *Tracker(std::move(first)).run(component, now)->trace;
}

Published publish(const Track& track, const Component& component) {
  const Mixture& mixture = track.mixture;
  const Pool all = pool(mixture, track.replicas);
  const std::vector<Poses> parts = poses_at(all, component, track.stamp, true);
  Poses whole = pool_moments(parts, all);
  add_kidnappings(track, whole);
  Published out;
  for (const Tag& tag : track.tags) out.tags.push_back(tag.modes());
  const bool has_replaced = add_tags(track, component, out.tags, whole, out.with_tags);
  out.team = to_team(whole, mixture);
  if (has_replaced) return out;
  for (const auto& [share, poses] : find_modes(parts, all))
    out.modes.emplace_back(share, to_team(poses, mixture));
  return out;
}

}  // namespace dgorl
