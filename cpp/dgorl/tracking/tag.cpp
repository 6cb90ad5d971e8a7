#include "dgorl/tracking/tag.hpp"

#include <Eigen/LU>
#include <algorithm>
#include <numeric>
#include <utility>

#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/ring.hpp"
#include "dgorl/tracking/splitting.hpp"
#include "dgorl/tracking/tag_states.hpp"
#include "dgorl/tracking/trials.hpp"

namespace dgorl {
namespace {

constexpr double kTopSpeedSigmas = 2.0;  // The top speed is this many standard deviations of the velocity.
// The accelerations of a tag that curves are up to 2^level times as large, as in Choices::levels. If the
// sightings leave much to the prediction, they are twice as large again.
constexpr int kHighestLevel = 1;
constexpr std::size_t kBudget = 8;
constexpr double kPruning = 15.0;  // This must exceed the cost of a rebirth [nats].
// A sensor further from a line [m] soon resolves the flip. On one robot, a smaller distance does.
constexpr double kNearLine = 1.0, kNearOwnLine = 0.05;
// Within this squared Mahalanobis distance, a hypothesis covers a candidate.
constexpr double kSameCandidate = 4.0;
// A hypothesis is lost if its standard deviation exceeds both of these: a length [m], and a share of its
// distance from the nearest sensor. It then lies on a ring, which a few Gaussians cannot cover.
constexpr double kLostSigma = 2.0, kLostAngle = 0.5;

std::shared_ptr<const TrackerModel> model_of_tag(const TrackerModel& members, double speed_variance,
                                                 bool has_several_antennas) {
  TrackerModel model = members;
  model.learns = true;
  model.lowest_level = 0;
  model.highest_level = kHighestLevel;
  model.parameters.clear();
  for (const double variance : {speed_variance, speed_variance, members.tag_offset, 0.0})
    model.parameters.push_back({kNoParameter, kNoRobot, {{0.0, 0.0, variance, 0.0}}});
  if (has_several_antennas) {
    // The members estimate the delay of a robot's only antenna. Each of several is a link offset that lasts.
    model.statistics.link_offset_time_s = model.statistics.tag_antenna_time_s;
    model.clear_time /= model.statistics.tag_single_antenna_share;
  }
  for (SourceModel& source : model.sources) {
    source.shift = kShift;
    source.gain = source.delay = source.obstacle_bias = kNoParameter;
    source.site.reset();
    if (has_several_antennas && source.link_offset > 0.0) source.link_offset = members.antenna_offset;
  }
  return std::make_shared<const TrackerModel>(std::move(model));
}

Vector2 velocity_of(const Hypothesis& h) {
  return {h.gaussian[kVelocityState], h.gaussian[kVelocityState + 1]};
}

TagMode mode_of(const Hypothesis& h, double share) {
  const Gaussian& g = h.gaussian;
  Matrix2 covariance;
  covariance << g.covariance(0, 0), g.covariance(0, 1), g.covariance(1, 0), g.covariance(1, 1);
  return {share, h.position(kTag), velocity_of(h), covariance};
}

TagMode combine(const TagMode& a, const TagMode& b) {
  const double total = a.share + b.share, share = b.share / total;
  const Vector2 apart = b.position - a.position;
  return {total, a.position + share * apart, a.velocity + share * (b.velocity - a.velocity),
          (1.0 - share) * (a.covariance + share * apart * apart.transpose()) + share * b.covariance};
}

double squared_distance(const TagMode& from, const Vector2& to) {
  return (to - from.position).dot(from.covariance.inverse() * (to - from.position));
}

// The antennas of one robot: their positions around their center, and the links of their ranges.
struct Antennas {
  Vector2 center = Vector2::Zero();
  std::vector<Vector2> arms;
  std::vector<int> links;
};

Antennas antennas_of(const Mixture& mixture, const std::vector<Sighting>& sightings) {
  Antennas out;
  for (const Sighting& each : sightings) {
    const auto link = mixture.link_numbers.find(each.z.link);
    if (each.z.type != FactorType::kRange || link == mixture.link_numbers.end()) continue;
    out.arms.push_back(each.sensor.position());
    out.links.push_back(link->second);
  }
  if (out.arms.size() >= LinearForm::kCapacity) out.arms.resize(LinearForm::kCapacity - 1);
  if (out.arms.empty()) out.center = sightings.front().sensor.position();
  for (const Vector2& each : out.arms) out.center += each / out.arms.size();
  for (Vector2& each : out.arms) each -= out.center;
  return out;
}

// Turns the straight step of a correction into an arc around the antennas. One robot hardly sees a rotation
// of the tag about it, together with the tag's velocity and with link errors that resemble the opposite
// rotation. That direction of the state depends on the estimate, so the covariance must follow the
// correction, as in an invariant filter (Barrau and Bonnabel, IEEE TAC 2017). Otherwise the ranges would seem
// to reveal it.
void bend_correction(const Mixture& mixture, Hypothesis& h, const Vector2& position_before,
                     const Vector2& velocity_before, const Antennas& antennas) {
  const Vector2 arm = position_before - antennas.center, step = h.position(kTag) - position_before;
  if (arm.squaredNorm() <= step.squaredNorm()) return;
  const Vector2 angle_per_meter = quarter_turn(arm) / arm.squaredNorm();
  const Pose turn(antennas.center.x(), antennas.center.y(), angle_per_meter.dot(step));
  h.set_pose(kTag, turn.transform(arm * (1.0 + arm.dot(step) / arm.squaredNorm())), 0.0);
  thread_local std::vector<LinearForm> rows;
  rows.resize(h.gaussian.size());
  for (int k = 0; k < h.gaussian.size(); ++k) {
    rows[k].size = 0;
    rows[k].add(k, 1.0);
  }
  const Matrix2 change = turn.rotation() - Matrix2::Identity();
  const Matrix2 shear = quarter_turn(velocity_of(h) - velocity_before) * angle_per_meter.transpose();
  for (int axis = 0; axis < 2; ++axis) {
    rows[axis].add(0, change(axis, 0)).add(1, change(axis, 1));
    rows[kVelocityState + axis].add(0, shear(axis, 0)).add(1, shear(axis, 1));
  }
  Matrix2 inertia = square(kNearOwnLine) * Matrix2::Identity();
  for (const Vector2& each : antennas.arms) inertia += each * each.transpose();
  const Matrix2 mixing = change * inertia.inverse();
  for (std::size_t i = 0; i < antennas.arms.size(); ++i)
    for (std::size_t j = 0; j < antennas.arms.size(); ++j) {
      const int a = antennas.links[i], b = antennas.links[j];
      const TrackedLink &to = mixture.links[a], &from = mixture.links[b];
      const double factor = antennas.arms[i].dot(mixing * antennas.arms[j]);
      if (to.offset != kNoState) rows[to.offset].add(from.offset, factor);
      if (to.state != kNoState && !h.links[a].is_blocked && !h.links[b].is_blocked)
        rows[to.state].add(from.state, factor);
    }
  h.gaussian.transform(rows);
}

}  // namespace

Tag::Tag(const TrackerModel& members, std::string name_, double top_speed, double stamp)
    : name(std::move(name_)),
      checks(top_speed),
      speed_variance_(square(top_speed / kTopSpeedSigmas)),
      stamp_(stamp) {
  TrackedMember member{true, false, {}, std::vector<int>(members.sources.size(), kNoParameter), stamp};
  member.odometry.fill(kNoParameter);
  models_ = {model_of_tag(members, speed_variance_, false), model_of_tag(members, speed_variance_, true)};
  mixture_ = {models_[0], {member, member}, false};
  mixture_.most_hypotheses = kBudget;
  mixture_.pruning = kPruning;
  mixture_.parameter_states = {kVelocityState, kVelocityState + 1, kOffsetState, kShiftState};
  for (std::size_t k = 0; k < members.sources.size(); ++k)
    if (members.sources[k].has_pair_offsets) mixture_.members[kTag].offsets[k] = kOffset;
}

// The hypothesis inherits only what the best one has learned about the noise.
void Tag::add_hypothesis(const TagMode& at, double weight) {
  if (!is_found()) {
    mixture_.links.clear();
    mixture_.link_numbers.clear();
  }
  const TrackerModel& model = *mixture_.model;
  const int size = is_found() ? mixture_.best().gaussian.size() : kShiftState + 1;
  Hypothesis h{Gaussian(Eigen::VectorXd::Zero(size)), weight};
  h.sources = is_found() ? mixture_.best().sources : std::vector<SourceBelief>(model.sources.size());
  h.links.resize(mixture_.links.size());
  Gaussian& g = h.gaussian;
  for (int axis = 0; axis < 2; ++axis) {
    g[axis] = at.position[axis];
    g[kVelocityState + axis] = at.velocity[axis];
    g.add_covariance(axis, axis, at.covariance(axis, axis));
    g.add_covariance(kVelocityState + axis, kVelocityState + axis, speed_variance_);
  }
  g.add_covariance(0, 1, at.covariance(0, 1));
  g.add_covariance(kOffsetState, kOffsetState, std::fmin(offset_variance_, model.tag_offset));
  for (std::size_t k = 0; k < mixture_.links.size(); ++k) {
    const TrackedLink& link = mixture_.links[k];
    if (is_shared(link)) continue;
    const SourceModel& source = model.sources[link.key[0]];
    h.links[k].variance = slow_variance(model, h, link.key[0]);
    if (link.state != kNoState) g.add_covariance(link.state, link.state, h.links[k].variance);
    if (link.offset != kNoState) g.add_covariance(link.offset, link.offset, source.link_offset);
  }
  mixture_.hypotheses.push_back(std::move(h));
}

void Tag::start_from(const TagMode& known) {
  add_hypothesis(known, 0.0);
  expected_ = known.position;
  velocity_ = known.velocity;
}

void Tag::predict(double stamp) {
  const double time = stamp - stamp_;
  if (!(time > 0.0)) return;
  stamp_ = stamp;
  expected_ += time * velocity_;
  const double fading = std::exp(-time / kRecent);
  sightings_ *= fading;
  misfits_ *= fading;
  // These are the exact moments of the integrated process. The series avoids cancellation in short steps.
  const double velocity_time = mixture_.model->statistics.tag_velocity_time_s;
  const double x = time / velocity_time, lost = -std::expm1(-x), reach = velocity_time * lost;
  const double of_position = x < 1e-3 ? 2.0 * x * x * x / 3.0 : 2.0 * (x - lost) - square(lost);
  thread_local std::vector<LinearForm> rows(kOffsetState);
  for (int k = 0; k < kOffsetState; ++k) {
    rows[k].size = 0;
    rows[k].add(k, k < kVelocityState ? 1.0 : 1.0 - lost);
  }
  for (int axis = 0; axis < 2; ++axis) rows[axis].add(kVelocityState + axis, reach);
  for (Hypothesis& h : mixture_.hypotheses) {
    Gaussian& g = h.gaussian;
    g.transform(rows);
    const double variance = speed_variance_ * std::ldexp(1.0, 2 * (h.choices.levels[0] + is_agile_));
    for (int axis = 0, v = kVelocityState; axis < 2; ++axis, ++v) {
      g[axis] += reach * g[v];
      g[v] *= 1.0 - lost;
      g.add_covariance(axis, axis, variance * square(velocity_time) * of_position);
      g.add_covariance(axis, v, variance * reach * lost);
      g.add_covariance(v, v, variance * lost * (2.0 - lost));
    }
  }
}

void Tag::observe(Sighting sighting, bool is_of_anchor) {
  Observation& z = sighting.z;
  z.link[1] = kTag;
  z.link[2] = kFrame;
  z.a = {kFrame, sighting.sensor.vec()}, z.b = {kTag};
  predict(z.stamp);
  measured = std::max(measured, z.stamp);
  if (!std::isnan(sighting.offset_variance)) offset_variance_ = sighting.offset_variance;
  const auto known =
      std::find_if(newest_.begin(), newest_.end(), [&](const Sighting& s) { return s.z.link == z.link; });
  (known == newest_.end() ? newest_.emplace_back(sighting) : *known) = sighting;
  mixture_.model = models_[sighting.has_several_antennas];
  if (is_found()) {
    // One robot cannot tell the tag's offset from its distance, and would move it to where it seems slowest.
    z.is_polar = mixture_.holds_offsets = has_one_observer();
    correct_with(sighting);
  }
  if (z.type != FactorType::kRange) return;
  const Vector2 position = is_of_anchor && is_found() ? mixture_.best().position(kTag) : Vector2(NAN, NAN);
  checks.add(sighting, z.value - std::hypot((position - sighting.sensor.position()).norm(), z.height));
}

void Tag::correct_with(const Sighting& sighting) {
  const Observation& z = sighting.z;
  branch_on_shared_error(sighting);
  for (Hypothesis& h : mixture_.hypotheses) {
    // A branch inherits the path of its parent, which so carries the position and the velocity from before.
    h.paths = {{kTag, h.pose(kTag).vec()}, {kTag, Vector3(velocity_of(h).x(), velocity_of(h).y(), 0.0)}};
    h.gaussian[kShiftState] -= sighting.mirror_angle(h.position(kTag));
  }
  const Verdict verdict = correct(mixture_, z, true);
  sightings_ += 1.0;
  misfits_ += !verdict.is_steady;
  is_doubted_ |= !verdict.is_clear;
  const Antennas antennas = z.is_polar ? antennas_of(mixture_, newest_) : Antennas();
  for (Hypothesis& h : mixture_.hypotheses) {
    h.gaussian.fade(kShiftState, 0.0, 0.0);
    if (z.is_polar)
      bend_correction(mixture_, h, h.paths[0].second.head<2>(), h.paths[1].second.head<2>(), antennas);
    h.left_out.clear();
    h.paths.clear();
  }
}

bool Tag::has_one_observer() const {
  return std::all_of(newest_.begin(), newest_.end(),
                     [&](const Sighting& each) { return each.member == newest_.front().member; });
}

void Tag::conclude(double stamp) {
  const double elapsed = stamp - mixture_.members[kTag].stamp;
  predict(stamp);
  mixture_.members[kTag].stamp = stamp;
  fade_statistics(mixture_, elapsed);
  const auto is_old = [&](const Sighting& each) { return stamp - each.z.stamp > kRecent; };
  newest_.erase(std::remove_if(newest_.begin(), newest_.end(), is_old), newest_.end());
  if (!is_found()) return;
  const TagMode best = mode_of(mixture_.best(), 1.0), all = modes().front();
  double nearest = newest_.empty() ? 0.0 : INFINITY;
  for (const Sighting& each : newest_)
    nearest = std::min(nearest, (each.sensor.position() - best.position).norm());
  const double widest = std::max(kLostSigma, kLostAngle * nearest);
  if (!(best.covariance.trace() <= square(widest) && all.position.allFinite() && all.covariance.allFinite()))
    return mixture_.hypotheses.clear();
  const bool is_too_fast = best.velocity.squaredNorm() > square(kTopSpeedSigmas) * speed_variance_;
  const bool is_doubted = std::exchange(is_doubted_, false) || is_too_fast || is_contradicted();
  doubted_ = std::max(doubted_ + (is_doubted ? elapsed : -elapsed), 0.0);
  const TrackerModel& model = *mixture_.model;
  jumps +=
      (all.position - expected_).norm() > std::max(model.jump_distance, model.jump_per_metre * nearest) &&
      is_confirmed();
  expected_ = all.position;
  velocity_ = all.velocity;
}

void Tag::branch() {
  // One robot measures the direction so poorly that the estimate would lag behind a curve by meters. And of
  // two mirror images, the one that happens to curve less would win within a minute.
  is_agile_ = has_one_observer() || can_flip();
  // When a link becomes blocked, each mirror image needs room for that branch, or it loses for good.
  mixture_.most_hypotheses = can_flip() ? 2 * kBudget : kBudget;
  if (is_found() && (is_agile_ || mixture_.best().choices.levels[0] > 0)) try_other_levels(mixture_, 0);
  reflect();
  split();
  search();
  if (is_found()) mixture_.reduce();
}

std::optional<Pose> Tag::mirror_line() const {
  Vector2 origin = Vector2::Zero(), along = Vector2::Zero();
  for (const Sighting& a : newest_)
    for (const Sighting& b : newest_)
      if (const Vector2 apart = b.sensor.position() - a.sensor.position(); apart.norm() > along.norm()) {
        origin = a.sensor.position();
        along = apart;
      }
  for (const Sighting& each : newest_) {
    if (each.z.type != FactorType::kBearing) continue;
    if (!each.is_mirrored()) return {};
    origin = each.sensor.position();
    along = quarter_turn(each.ahead());
  }
  if (along.norm() < Range::kNearest) return {};
  const Pose line(origin.x(), origin.y(), std::atan2(along.y(), along.x()));
  const double tolerance = has_one_observer() ? kNearOwnLine : kNearLine;
  for (const Sighting& each : newest_)
    if (std::abs(line.unrotate(each.sensor.position() - origin).y()) > tolerance) return {};
  return line;
}

// The tag may have left the best hypothesis by a sharp turn, or at any time since that began to fit badly.
double Tag::reach_cost(const Vector2& position) const {
  TagMode reached = mode_of(mixture_.best(), 1.0);
  const double time = mixture_.model->statistics.tag_turn_time_s + doubted_;
  reached.covariance.diagonal().array() += speed_variance_ * square(time);
  return 0.5 * squared_distance(reached, position);
}

// A turn on the mirror line gives the same sightings as a straight path across it.
void Tag::reflect() {
  const std::optional<Pose> line = mirror_line();
  if (!is_found() || !line) return;
  const Vector2 origin = line->position(), along(line->c, line->s);
  const Matrix2 flip = 2.0 * along * along.transpose() - Matrix2::Identity();
  Hypothesis image = mixture_.best();
  const TagMode best = mode_of(image, 1.0);
  const Vector2 position = origin + flip * (best.position - origin), velocity = flip * best.velocity;
  image.weight -= mixture_.model->statistics.tag_turn_cost + reach_cost(position);
  for (const Hypothesis& h : mixture_.hypotheses)
    if (h.weight >= image.weight && squared_distance(mode_of(h, 1.0), position) <= kSameCandidate) return;
  std::vector<LinearForm> rows(kOffsetState);
  for (int k = 2; k < kVelocityState; ++k) rows[k].add(k, 1.0);
  for (int axis = 0; axis < 2; ++axis) {
    for (const int x : {0, kVelocityState}) rows[x + axis].add(x, flip(axis, 0)).add(x + 1, flip(axis, 1));
    image.gaussian[axis] = position[axis];
    image.gaussian[kVelocityState + axis] = velocity[axis];
  }
  image.gaussian.transform(rows);
  mixture_.hypotheses.push_back(std::move(image));
}

void Tag::split() {
  if (!is_found() || has_one_observer()) return;
  const double least = mixture_.best().weight - kSplitMargin;
  for (std::size_t k = 0, count = mixture_.hypotheses.size(); k < count; ++k) {
    const Hypothesis& h = mixture_.hypotheses[k];
    if (h.weight < least) continue;
    Bend largest(mixture_);
    for (const Sighting& each : newest_) {
      const Vector2 apart = h.position(kTag) - each.sensor.position(),
                    side = quarter_turn(apart).normalized();
      largest.consider(h, LinearForm().add(0, side.x()).add(1, side.y()),
                       std::hypot(apart.norm(), each.z.height));
    }
    largest.split(mixture_, k);
  }
}

void Tag::search() {
  const bool was_found = is_found();
  for (const TagMode& candidate : search_ring(newest_, speed_variance_)) {
    const auto is_behind = [&](const Sighting& s) {
      return s.starts_in_front && s.mirror_angle(candidate.position) != 0.0;
    };
    if (found_at_ == -INFINITY && !was_found && std::any_of(newest_.begin(), newest_.end(), is_behind))
      continue;
    const double weight = was_found ? mixture_.best().weight - mixture_.model->statistics.tag_rebirth_cost -
                                          reach_cost(candidate.position)
                                    : std::log(candidate.share);
    const auto covers = [&](const Hypothesis& h) {
      return h.weight >= weight - 1.0 && squared_distance(candidate, h.position(kTag)) <= kSameCandidate;
    };
    if (!was_found || std::none_of(mixture_.hypotheses.begin(), mixture_.hypotheses.end(), covers))
      add_hypothesis(candidate, weight);
  }
  if (was_found || !is_found()) return;
  found_at_ = stamp_;
  sightings_ = misfits_ = doubted_ = 0.0;
  ++jumps;
}

void Tag::forget_links(double before) {
  checks.forget(before);
  std::vector<char> is_kept;
  for (const TrackedLink& link : mixture_.links) is_kept.push_back(link.stamp >= before);
  if (is_found()) mixture_ = mixture_.marginal({1, 1}, is_kept, {1, 1, 1, 1});
}

bool Tag::is_confirmed() const { return stamp_ - found_at_ >= kRecent; }

std::vector<TagMode> Tag::modes() const {
  std::vector<TagMode> out;
  if (!is_found()) return out;
  std::vector<double> shares = mixture_.shares();
  if (can_flip()) {  // Only the motion model tells mirror images apart, so their odds are tempered again.
    for (double& share : shares) share = std::pow(share, mixture_.model->statistics.tempering);
    const double total = std::accumulate(shares.begin(), shares.end(), 0.0);
    for (double& share : shares) share /= total;
  }
  out.push_back(mode_of(mixture_.best(), shares[0]));
  out.push_back(out.front());
  for (std::size_t k = 1; k < shares.size(); ++k) {
    const TagMode part = mode_of(mixture_.hypotheses[k], shares[k]);
    const auto same = std::find_if(out.begin() + 1, out.end(), [&](const TagMode& mode) {
      return squared_distance(mode, part.position) <= kSameMode;
    });
    if (same == out.end())
      out.push_back(part);
    else
      *same = combine(*same, part);
    out.front() = combine(out.front(), part);
  }
  std::stable_sort(out.begin() + 1, out.end(),
                   [](const auto& a, const auto& b) { return a.share > b.share; });
  out.resize(out.size() == 2 ? 1 : std::min(out.size(), 1 + kBudget));
  return out;
}

}  // namespace dgorl
