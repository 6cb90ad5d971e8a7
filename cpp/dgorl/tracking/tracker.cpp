#include "dgorl/tracking/tracker.hpp"

#include <algorithm>
#include <optional>

#include "dgorl/faults/blame.hpp"
#include "dgorl/solver/covariance.hpp"
#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/first_turn.hpp"
#include "dgorl/tracking/fixes.hpp"
#include "dgorl/tracking/free_space.hpp"
#include "dgorl/tracking/obstacles.hpp"
#include "dgorl/tracking/pivots.hpp"
#include "dgorl/tracking/reader.hpp"
#include "dgorl/tracking/restarts.hpp"
#include "dgorl/tracking/splitting.hpp"
#include "dgorl/tracking/tags.hpp"
#include "dgorl/tracking/trials.hpp"
#include "dgorl/tracking/wheels.hpp"

namespace dgorl {
namespace {

// Poses move in this many steps per second. A measurement refers to the pose at the end of its step.
constexpr double kStepsPerSecond = 4.0;
// Other levels of the noise in position and in heading are tried in turn, each once in this many keyframes.
constexpr std::int64_t kTrialPeriod = 6;
// From this budget on, there is room for the odometry faults of each robot beside the other hypotheses.
constexpr std::size_t kRoomForOdometryFaults = 16;
constexpr double kTurning = 0.1;  // A smaller turn between two keyframes [rad] shows no turn scale.
constexpr double kLargestParameter = 200.0;  // No sensor has such an error, in any unit.
constexpr double kMaxLinkMisfit = 25.0;      // limits the influence of one link on the misfit
constexpr double kForgottenLink = 30.0;      // A link that has been silent for longer [s] loses its state.
// The cache covers this many keyframes, which is more than one checkpoint serves. A track is large, so it
// keeps only those of the last few.
constexpr std::size_t kMaxCached = 13, kKeptTracks = 3;

double time_of(std::int64_t keyframe) { return static_cast<double>(keyframe) / kKeyframesPerSecond; }

double step_end(double from, double limit) {
  return std::min((std::floor(from * kStepsPerSecond) + 1.0) / kStepsPerSecond, limit);
}

bool is_keyframe(double stamp) { return stamp == time_of(keyframe_before(stamp)); }

void extend_paths(Mixture& mixture, const std::vector<int>& members) {
  for (Hypothesis& h : mixture.hypotheses)
    for (const int k : members) h.paths.emplace_back(k, mixture.graph_pose(h, k));
}

// Moves each member as far as its odometry is known at `to` [s], and appends its motion to `moved`. Members
// whose odometry was late catch up first. Returns the members that have reached a keyframe at `to`.
std::vector<int> move_members(Mixture& mixture, const Component& component, double to,
                              std::vector<Pose>& moved) {
  std::vector<double> limits;
  std::vector<int> arrived;
  for (const Member& member : component.members) limits.push_back(member.segment->covered_until(to));
  while (true) {
    double end = INFINITY;
    for (int k = 0; k < mixture.size(); ++k)
      if (mixture.members[k].stamp < limits[k]) end = std::min(end, step_end(mixture.members[k].stamp, to));
    if (end == INFINITY) return arrived;
    std::vector<OdometryStep> steps(mixture.size());
    std::vector<int> at_keyframe;
    for (int k = 0; k < mixture.size(); ++k) {
      TrackedMember& member = mixture.members[k];
      const double until = std::min(end, limits[k]);
      if (member.stamp >= until) continue;
      if (!member.is_beacon) steps[k] = read_step(*component.members[k].segment, member.stamp, until);
      weigh_repeats(mixture, k, steps[k]);
      member.odometry_record.senses_turn = component.members[k].segment->senses_turn(until);
      if (steps[k].sum.is_off) switch_off(mixture, k);
      double& moved_at = member.odometry_record.moved_at;
      const bool has_moved = !is_parked(steps[k].delta, until - member.stamp);
      moved_at = has_moved ? until : std::min(moved_at, member.stamp);
      if (has_moved) add_travel(member, steps[k].delta);
      member.stamp = until;
      if (is_keyframe(until)) (until < to ? at_keyframe : arrived).push_back(k);
    }
    const std::vector<Vector2> pivots = reset_pivots(mixture);  // Odometry describes the origin.
    const std::vector<Vector3> motions = predict(mixture, steps);
    move_pivots(mixture, pivots);
    for (int k = 0; k < mixture.size(); ++k) {
      moved[k] = moved[k] * Pose(motions[k].data());
      extend_recent_path(mixture, k, steps[k], motions[k]);
    }
    extend_paths(mixture, at_keyframe);
  }
}

// Returns the scale of the ranges, or else that of a robot's speed, or kNoState.
int find_scale_state(const Mixture& mixture, const Component& component) {
  std::vector<int> parameters;
  for (std::size_t k = 0; k < component.sources.size(); ++k)
    if (component.sources[k].type == FactorType::kRange) parameters.push_back(mixture.model->sources[k].gain);
  for (const TrackedMember& member : mixture.members)
    parameters.push_back(member.odometry[OdometryCalibration::kForward]);
  for (const int parameter : parameters)
    if (mixture.state_of(parameter) != kNoState) return mixture.state_of(parameter);
  return kNoState;
}

// What the links of the last seconds can show.
struct LinkEvidence {
  std::vector<char> is_measured;
  // Whether a member has precise fixes, or ranges whose blockage is modeled. Without them, a failure of its
  // odometry would only stand in for the errors of its links.
  std::vector<char> is_ranged;
  bool has_shadowing = false;
};

LinkEvidence find_evidence(const Mixture& mixture, const Component& component, double now) {
  LinkEvidence out{std::vector<char>(mixture.size()), std::vector<char>(mixture.size())};
  for (const TrackedLink& link : mixture.links) {
    if (now - link.stamp > kMeasuredWithin) continue;
    out.is_measured[link.key[1]] = out.is_measured[link.key[2]] = 1;
    const auto number = static_cast<std::size_t>(link.key[0]);
    if (number >= component.sources.size()) continue;
    const SourceModel& source = mixture.model->sources[number];
    if (source.can_be_blocked) out.is_ranged[link.key[1]] = out.is_ranged[link.key[2]] = 1;
    out.has_shadowing |= component.sources[number].type == FactorType::kRssi && source.slow > 0.0;
  }
  for (int k = 0; k < mixture.size(); ++k)
    for (const FixSource& source : mixture.members[k].fix_sources) {
      if (source.stamp <= now - kMeasuredWithin || source.is_wrong()) continue;
      out.is_measured[k] = 1;
      out.is_ranged[k] |= !source.is_coarse;
    }
  return out;
}

std::vector<char> find_aside(const Track& track) {
  std::vector<char> is_aside;
  for (const Aside& aside : track.aside) is_aside.push_back(aside.holds_at(track.stamp));
  return is_aside;
}

// Returns the evidence for a fault of each member under one hypothesis.
std::vector<Blame> blame(const Track& track, const Hypothesis& h) {
  LinkTests tests;
  for (std::size_t k = 0; k < track.mixture.links.size(); ++k)
    tests.emplace_back(track.mixture.links[k].key, &h.links[k].test);
  return blame_members(tests, find_aside(track), track.stamp);
}

bool has_room_for_odometry_faults(const Mixture& mixture) {
  return mixture.budget() >= kRoomForOdometryFaults;
}

// Returns the members whose odometry faults are tried. Without room for all, that is the one whose links fit
// worst.
std::vector<char> find_endangered(const Track& track) {
  std::vector<char> out(track.mixture.size(), has_room_for_odometry_faults(track.mixture));
  if (out.front()) return out;
  const std::vector<Blame> blames = blame(track, track.mixture.best());
  const auto worst = std::max_element(blames.begin(), blames.end(),
                                      [](const Blame& a, const Blame& b) { return a.evidence < b.evidence; });
  out[worst - blames.begin()] = worst->evidence > 0.0;
  return out;
}

// Returns whether the other choice of clutter is tried at a keyframe. A site stays cluttered while its
// links are calm for a while, so the end of clutter is tried rarely.
bool questions_clutter(const Mixture& mixture, std::int64_t keyframe) {
  const std::int64_t rarely =
      std::max(keyframe_before(mixture.model->statistics.clutter_time_s), kTrialPeriod);
  return (keyframe + 1) % (mixture.best().choices.is_cluttered ? rarely : kTrialPeriod) == 0;
}

// Prepares the mixture for the time from a keyframe to `to` [s].
void begin_keyframe(Track& track, const Component& component, std::int64_t keyframe, double to) {
  Mixture& mixture = track.mixture;
  const std::vector<char> is_endangered = find_endangered(track);
  const LinkEvidence evidence = find_evidence(mixture, component, time_of(keyframe));
  const std::int64_t phase = (keyframe % kTrialPeriod + kTrialPeriod) % kTrialPeriod;
  follow_heights(mixture, component, time_of(keyframe));
  mixture.to_shape_frame();
  mixture.begin_step(find_scale_state(mixture, component));
  std::vector<double> speeds(mixture.size());  // zero unless measurements show how a member drives
  bool is_turning = false;
  for (int k = 0; k < mixture.size(); ++k) {
    if (mixture.members[k].is_beacon) continue;
    const Segment& segment = *component.members[k].segment;
    const double from = mixture.members[k].stamp, until = segment.covered_until(to);
    const OdometrySum sum = segment.sum(from, until);
    const Vector3 twist = sum.motion / std::max(until - from, kRounding);
    const bool questions_wheels = (phase + k) % 2 == 1;
    if (questions_wheels) try_recoveries(mixture, k, twist);
    try_creep(mixture, k, twist);
    if (!evidence.is_measured[k]) continue;
    const Vector2 swing = sum.motion.z() * quarter_turn(mixture.members[k].pivot);
    const double speed = (sum.motion.head<2>() + swing).norm() * kKeyframesPerSecond;
    if (speed > kParkedSpeed) speeds[k] = speed;
    is_turning |= !mixture.members[k].odometry_record.has_gyro && std::abs(sum.motion.z()) > kTurning;
    if (sum.moving == 0.0) continue;
    if (!questions_wheels) try_other_odometry_model(mixture, k);
    // A member whose links already fit badly has no time to lose.
    if (evidence.is_ranged[k] && is_endangered[k] &&
        (questions_wheels || !has_room_for_odometry_faults(mixture)))
      try_odometry_faults(mixture, k, twist);
  }
  const bool is_driving = *std::max_element(speeds.begin(), speeds.end()) > 0.0;
  if (is_driving && phase % (kTrialPeriod / 2) == 0) try_other_levels(mixture, phase > 0);
  if (is_driving && phase == 1 && evidence.has_shadowing && mixture.model->learns)
    try_other_shadowing(mixture);
  if (is_turning) try_other_team_models(mixture);
  for (std::size_t k = 0; k < component.sources.size(); ++k) {
    if (component.sources[k].type != FactorType::kRange) continue;
    widen_offsets(mixture, k);
    adopt_nlos_bias_classes(mixture, k);
    if (is_driving && questions_clutter(mixture, keyframe)) try_other_clutter(mixture, k);
  }
  split_wide_hypotheses(mixture, speeds, time_of(keyframe));
  mixture.reduce();
}

bool has_diverged(const Mixture& mixture, const Hypothesis& h) {
  double sum = h.weight, largest = 0.0;
  for (int k = 0; k < h.gaussian.size(); ++k) sum += h.gaussian[k] + h.gaussian.covariance(k, k);
  for (const int state : mixture.parameter_states)
    largest = std::max(largest, std::abs(h.gaussian.value(state)));
  return !std::isfinite(sum) || largest > kLargestParameter;
}

// An unlikely hypothesis that fails numerically must not cost the others their track.
void drop_diverged(Mixture& mixture) {
  if (has_diverged(mixture, mixture.best()))
    throw Undetermined("the measurements exceed the tracker's precision");
  std::vector<Hypothesis>& all = mixture.hypotheses;
  const auto is_lost = [&](const Hypothesis& h) { return has_diverged(mixture, h); };
  all.erase(std::remove_if(all.begin() + 1, all.end(), is_lost), all.end());
}

// Returns the mean poses of the members, in the world frame if that is known.
std::vector<Pose> locate_members(const Mixture& mixture) {
  std::vector<Pose> poses = mean_poses(mixture);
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

double log_total_weight(const Mixture& mixture) {
  double sum = 0.0;
  for (const Hypothesis& h : mixture.hypotheses) sum += std::exp(h.weight - mixture.best().weight);
  return mixture.best().weight + std::log(sum);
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

// Advances a track to the time `to` [s], which is at most the next keyframe. Returns as `update_suspects`
// does. If `scores` is given, it receives those of the scalar measurements.
bool advance(Track& track, const Component& component, const Reader& reader, double to,
             std::vector<Score>* scores = nullptr) {
  Mixture& mixture = track.mixture;
  const std::int64_t keyframe = keyframe_before(track.stamp);
  const auto is_used = [&](int a, int b, double stamp) {
    return !track.aside[a].holds_at(stamp) && !track.aside[b].holds_at(stamp);
  };
  move_pivots(mixture, choose_pivots(mixture, component));
  begin_keyframe(track, component, keyframe, to);
  std::vector<Pose> expected = locate_members(mixture);
  for (Tag& tag : track.tags) tag.branch();
  while (track.stamp < to) {
    const double from = std::exchange(track.stamp, step_end(track.stamp, to));
    mixture.begin_step(find_scale_state(mixture, component));
    const std::vector<int> arrived = move_members(mixture, component, track.stamp, expected);
    for (const FixObservation& z : reader.fixes(mixture, from, track.stamp)) {
      const LinkInnovation found = correct(mixture, z, !track.aside[z.fix.member].holds_at(z.fix.stamp));
      trace_world_pose(track, TracedMeasurement::kFix, z.fix.member, z.fix.stamp, found);
    }
    for (const PoseObservation& z : reader.poses(mixture, from, track.stamp))
      correct(mixture, z, is_used(z.link.a, z.link.b, z.link.stamp_b));
    for (const Observation& z : reader.observations(mixture, from, track.stamp)) {
      const double before = scores ? log_total_weight(mixture) : 0.0;
      const Verdict verdict = correct(mixture, z, is_used(z.a.member, z.b.member, z.stamp));
      if (track.trace)
        track.trace->push_back(trace_of(z, verdict.innovation, component.sources[z.source].unit));
      if (!scores) continue;
      double factor = 0.0;
      for (const int end : {z.a.member, z.b.member})
        factor = std::max(factor, mixture.best().noise_factors(mixture.members[end]).maxCoeff());
      scores->push_back(
          {z.a.member, z.b.member, log_total_weight(mixture) - before, verdict.is_clear, std::log2(factor)});
    }
    for (const int k : arrived) {
      if (track.aside[k].holds_at(track.stamp)) continue;
      if (const std::optional<LinkInnovation> found = keep_in_free_space(mixture, k))
        trace_world_pose(track, TracedMeasurement::kMapMatch, k, track.stamp, *found);
    }
    mixture.end_step();
    if (!mixture.is_coasting) follow_tags(track, component, reader, from);
    extend_paths(mixture, arrived);
  }
  drop_diverged(mixture);
  count_jumps(track, expected, locate_members(mixture));
  reset_pivots(mixture);
  for (Tag& tag : track.tags) tag.conclude(to);
  confirm_restarted(mixture, time_of(keyframe));
  conclude_probes(mixture);
  fade_statistics(mixture, to - time_of(keyframe));
  return update_suspects(track);
}

// Returns the end of the next span after `from` [s] in which anything can happen, which skips long pauses.
double next_stop(const Component& component, double from, double now) {
  double next = now;
  for (const Member& member : component.members) next = std::min(next, member.segment->next_odometry(from));
  return std::min(time_of(keyframe_before(next) + 1), now);
}

std::shared_ptr<const Track> with_each_gaussian(Track track, void (Gaussian::*change)()) {
  for (Hypothesis& h : track.mixture.hypotheses) (h.gaussian.*change)();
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
  std::vector<char> links;
  for (const TrackedLink& link : mixture.links) links.push_back(stamp - link.stamp <= kForgottenLink);
  Track out{mixture.marginal(members, links, parameters, keeps_world), stamp, {}, {}};
  out.jumps.setZero(out.mixture.size(), out.mixture.size());
  const auto is_old = [&](const auto& each) {
    return each.second.end < stamp - mixture.model->statistics.odometry_fault_memory_s;
  };
  for (Hypothesis& h : out.mixture.hypotheses) {
    for (LinkBelief& link : h.links) link.innovations = link.spread = 0.0;
    h.odometry_faults.erase(std::remove_if(h.odometry_faults.begin(), h.odometry_faults.end(), is_old),
                            h.odometry_faults.end());
  }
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
  const std::vector<char> all_members(mixture.size(), 1), no_links(mixture.links.size(), 0);
  const std::vector<char> all_parameters(mixture.parameter_states.size(), 1);
  Track out{mixture.marginal(all_members, no_links, all_parameters), stamp, std::vector<Aside>(aside.size()),
            jumps};
  out.mixture.collapse();
  out.mixture.is_coasting = true;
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
      count_jumps(*track, locate_members(discarded->mixture), locate_members(track->mixture));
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
  first.trace.emplace();
  return *Tracker(std::move(first)).run(component, now)->trace;
}

Published publish(const Track& track, const Component& component) {
  const Mixture& mixture = track.mixture;
  const std::vector<Poses> parts = poses_at(mixture, component, track.stamp, true);
  Poses whole = mix(parts, mixture.shares());
  add_kidnappings(track, whole);
  Published out;
  for (const Tag& tag : track.tags) out.tags.push_back(tag.modes());
  const bool has_replaced = add_tags(track, component, out.tags, whole, out.with_tags);
  out.team = to_team(whole, mixture);
  if (has_replaced) return out;
  for (const auto& [share, poses] : find_modes(parts, mixture))
    out.modes.emplace_back(share, to_team(poses, mixture));
  return out;
}

}  // namespace dgorl
