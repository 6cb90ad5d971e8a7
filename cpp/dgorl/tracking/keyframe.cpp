#include "dgorl/tracking/keyframe.hpp"

#include <algorithm>

#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/first_turn.hpp"
#include "dgorl/tracking/fixes.hpp"
#include "dgorl/tracking/free_space.hpp"
#include "dgorl/tracking/height_drift.hpp"
#include "dgorl/tracking/height_offsets.hpp"
#include "dgorl/tracking/obstacles.hpp"
#include "dgorl/tracking/pivots.hpp"
#include "dgorl/tracking/restarts.hpp"
#include "dgorl/tracking/splitting.hpp"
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
constexpr double kLargestParameter = 500.0;  // No sensor has such an error, in any unit.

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
  bool has_heights = false;  // whether a member has ranges, heights and a height offset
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
  for (int k = 0; k < mixture.size(); ++k)
    out.has_heights |=
        out.is_ranged[k] && has_reported(component.members[k].heights, now) && owns_height_offset(mixture, k);
  return out;
}

bool has_room_for_odometry_faults(const Mixture& mixture) {
  return mixture.budget() >= kRoomForOdometryFaults;
}

// Returns the members whose odometry faults are tried. Without room for all, that is the one whose links fit
// worst.
std::vector<char> find_endangered(const Mixture& mixture, const Span& span) {
  std::vector<char> out(mixture.size(), has_room_for_odometry_faults(mixture));
  if (out.front() || mixture.is_replica) return out;
  const std::vector<Blame> blames = blame(mixture, mixture.best(), span.is_aside, span.from);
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

bool has_diverged(const Mixture& mixture, const Hypothesis& h) {
  double sum = h.weight, largest = 0.0;
  for (int k = 0; k < h.gaussian.size(); ++k) sum += h.gaussian[k] + h.gaussian.covariance(k, k);
  const std::vector<int>& heights = mixture.height_states;  // These may count from sea level.
  for (const int state : mixture.parameter_states)
    if (std::find(heights.begin(), heights.end(), state) == heights.end())
      largest = std::max(largest, std::abs(h.gaussian.value(state)));
  return !std::isfinite(sum) || largest > kLargestParameter;
}

}  // namespace

double step_end(double from, double limit) {
  return std::min((std::floor(from * kStepsPerSecond) + 1.0) / kStepsPerSecond, limit);
}

std::vector<Blame> blame(const Mixture& mixture, const Hypothesis& h, const std::vector<char>& is_aside,
                         double now) {
  LinkTests tests;
  for (std::size_t k = 0; k < mixture.links.size(); ++k)
    tests.emplace_back(mixture.links[k].key, &h.links[k].test);
  return blame_members(tests, is_aside, now);
}

void begin_span(Mixture& mixture, const Mixture& leader, const Component& component, const Span& span) {
  const std::int64_t keyframe = span.keyframe;
  const std::vector<char> is_endangered = find_endangered(mixture, span);
  const LinkEvidence evidence = find_evidence(mixture, component, time_of(keyframe));
  const std::int64_t phase = (keyframe % kTrialPeriod + kTrialPeriod) % kTrialPeriod;
  follow_heights(mixture, component, time_of(keyframe));
  age_height_offsets(mixture, component, span.from, span.to);
  mixture.to_shape_frame(leader);
  mixture.begin_step(find_scale_state(mixture, component));
  std::vector<double> speeds(mixture.size());  // zero unless measurements show how a member drives
  bool is_turning = false;
  for (int k = 0; k < mixture.size(); ++k) {
    if (mixture.members[k].is_beacon) continue;
    const Segment& segment = *component.members[k].segment;
    const double from = mixture.members[k].stamp, until = segment.covered_until(span.to);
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
  if (is_driving && phase == 4 && evidence.has_heights && mixture.model->learns)
    try_other_height_drift(mixture);
  for (std::size_t k = 0; k < component.sources.size(); ++k) {
    if (component.sources[k].type != FactorType::kRange) continue;
    widen_offsets(mixture, k);
    adopt_nlos_bias_classes(mixture, k);
    if (is_driving && questions_clutter(mixture, keyframe)) try_other_clutter(mixture, k);
  }
  split_wide_hypotheses(mixture, speeds, time_of(keyframe));
  mixture.reduce();
}

// Members whose odometry was late catch up first.
std::vector<int> move_members(Mixture& mixture, const Component& component, double to,
                              std::vector<Pose>* moved) {
  mixture.begin_step(find_scale_state(mixture, component));
  std::vector<double> limits;
  std::vector<int> arrived;
  for (const Member& member : component.members) limits.push_back(member.segment->covered_until(to));
  while (true) {
    double from = INFINITY;
    for (int k = 0; k < mixture.size(); ++k)
      if (mixture.members[k].stamp < limits[k]) from = std::min(from, mixture.members[k].stamp);
    if (from == INFINITY) return arrived;
    const double end =
        mixture.is_replica ? std::min(time_of(keyframe_before(from) + 1), to) : step_end(from, to);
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
      if (moved) (*moved)[k] = (*moved)[k] * Pose(motions[k].data());
      extend_recent_path(mixture, k, steps[k], motions[k]);
    }
    extend_paths(mixture, at_keyframe);
  }
}

void extend_paths(Mixture& mixture, const std::vector<int>& members) {
  for (Hypothesis& h : mixture.hypotheses)
    for (const int k : members) h.paths.emplace_back(k, mixture.graph_pose(h, k));
}

bool drop_diverged(Mixture& mixture) {
  if (has_diverged(mixture, mixture.best())) return false;
  std::vector<Hypothesis>& all = mixture.hypotheses;
  const auto is_lost = [&](const Hypothesis& h) { return has_diverged(mixture, h); };
  all.erase(std::remove_if(all.begin() + 1, all.end(), is_lost), all.end());
  return true;
}

void end_span(Mixture& mixture, const Span& span) {
  reset_pivots(mixture);
  conclude_probes(mixture);
  fade_statistics(mixture, span.to - time_of(span.keyframe));
}

}  // namespace dgorl
