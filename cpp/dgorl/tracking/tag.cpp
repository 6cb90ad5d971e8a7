#include "dgorl/tracking/tag.hpp"

#include <Eigen/LU>
#include <algorithm>

#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/ring.hpp"
#include "dgorl/tracking/splitting.hpp"
#include "dgorl/tracking/trials.hpp"

namespace dgorl {
namespace {

// The mixture has two members: the tag, and the members' frame, which is exact and carries their sensors.
constexpr int kTag = 0, kFrame = 1;
// Its parameters are the tag's velocity and its range offset. Their states follow those of the two poses.
constexpr int kOffset = 2, kVelocityState = 6, kOffsetState = kVelocityState + kOffset;

constexpr double kTopSpeedSigmas = 2.0;  // The top speed is this many standard deviations of the velocity.
// The accelerations of a tag that curves are up to 2^level times as large, as in Choices::levels. One
// robot cannot tell a lag from slow errors of its links, so they are twice as large again.
constexpr int kHighestLevel = 1;
constexpr std::size_t kBudget = 8;
constexpr double kPruning = 15.0;  // This must exceed the cost of a rebirth [nats].
constexpr double kRecent = 1.0;    // Sightings count as simultaneous within this time [s].
constexpr double kTurnTime = 1.5;  // A sharp turn reaches a near mirror image in this time [s].
constexpr double kNearLine = 1.0;  // A sensor further from a line [m] soon resolves the flip.
constexpr double kSameCandidate =
    4.0;  // Within this squared Mahalanobis distance, a hypothesis covers a candidate.
// A hypothesis is lost if its standard deviation exceeds both of these: a length [m], and a share of its
// distance from the nearest sensor. It then lies on a ring, which a few Gaussians cannot cover.
constexpr double kLostSigma = 2.0, kLostAngle = 0.5;

std::shared_ptr<const TrackerModel> model_of_tag(const TrackerModel& members, double speed_variance) {
  TrackerModel model = members;
  model.learns = true;
  model.lowest_level = 0;
  model.highest_level = kHighestLevel;
  model.parameters.clear();
  for (const double variance : {speed_variance, speed_variance, members.tag_offset})
    model.parameters.push_back({kNoParameter, kNoRobot, {{0.0, 0.0, variance, 0.0}}});
  for (SourceModel& source : model.sources) source.shift = source.gain = source.delay = kNoParameter;
  return std::make_shared<const TrackerModel>(std::move(model));
}

TagMode mode_of(const Hypothesis& h, double share) {
  const Gaussian& g = h.gaussian;
  Matrix2 covariance;
  covariance << g.covariance(0, 0), g.covariance(0, 1), g.covariance(1, 0), g.covariance(1, 1);
  return {share, h.position(kTag), {g[kVelocityState], g[kVelocityState + 1]}, covariance};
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

// Turns the straight step of a correction from `before` into an arc around `center`, and the covariance with
// it. Otherwise the ranges from there would seem to cross the old ellipse at an angle, and to give a
// direction.
void bend_correction(Hypothesis& h, const Vector2& before, const Vector2& center) {
  const Vector2 arm = before - center, step = h.position(kTag) - before;
  if (arm.squaredNorm() <= step.squaredNorm()) return;
  const Pose turn(center.x(), center.y(), quarter_turn(arm).dot(step) / arm.squaredNorm());
  h.set_pose(kTag, turn.transform(arm * (1.0 + arm.dot(step) / arm.squaredNorm())), 0.0);
  thread_local std::vector<LinearForm> rows(2);
  rows[0].size = rows[1].size = 0;
  rows[0].add(0, turn.c).add(1, -turn.s);
  rows[1].add(0, turn.s).add(1, turn.c);
  h.gaussian.transform(rows);
}

}  // namespace

Sighting SensorLocator::locate(Observation z, bool has_several_antennas) {
  const Hypothesis& best = members_.best();
  const Gaussian& g = best.gaussian;
  const int member = z.a.member;
  const SourceModel& source = members_.model->sources[z.source];
  const SensorPose sensor = locate_sensor(members_, best, z.a, source.delay, true);
  Doubt& doubt = doubts_[member];
  if (std::isnan(doubt.position)) {
    doubt = {0.5 * (g.variance(sensor.rows[0]) + g.variance(sensor.rows[1])), g.variance(sensor.rows[2])};
    const std::vector<double> shares = members_.shares();
    for (std::size_t k = 1; k < shares.size(); ++k) {
      const Hypothesis& h = members_.hypotheses[k];
      doubt.position += 0.5 * shares[k] * (h.position(member) - best.position(member)).squaredNorm();
      doubt.heading += shares[k] * square(wrap(h.gaussian[3 * member + 2] - g[3 * member + 2]));
    }
  }
  const int offset = members_.members[member].offsets[z.source];
  Sighting out{z, member, sensor.pose, NAN};
  out.z.value -= g.value(members_.state_of(source.shift)) + g.value(members_.state_of(offset));
  if (z.type == FactorType::kBearing) {
    out.z.added_slow_variance += doubt.heading;
    if (offset != kNoParameter)
      out.z.added_slow_variance += g.variance(LinearForm().add(members_.state_of(offset), 1.0));
    return out;
  }
  if (members_.state_of(offset) != kNoState) {
    // The tag's radio is taken to be like those of the members.
    const ParameterModel& parameter = members_.model->parameters[offset];
    const int common = members_.state_of(parameter.parent);
    out.z.value -= g.value(common);
    out.offset_variance = best.prior_of(parameter).variance +
                          g.variance(LinearForm().add(members_.state_of(offset), 1.0).add(common, 1.0));
  }
  out.z.value *= std::exp(g.value(members_.state_of(source.gain)));
  // The antennas of one robot share the error of its position, so that does not blur their direction.
  out.z.added_slow_variance +=
      has_several_antennas ? z.a.antenna.squaredNorm() * doubt.heading : doubt.position;
  out.z.added_variance += sensor.rest;
  return out;
}

Tag::Tag(const TrackerModel& members, std::string name_, double top_speed, double stamp)
    : name(std::move(name_)),
      since(stamp),
      speed_variance_(square(top_speed / kTopSpeedSigmas)),
      stamp_(stamp) {
  TrackedMember member{true, false, {}, std::vector<int>(members.sources.size(), kNoParameter), stamp};
  member.odometry.fill(kNoParameter);
  mixture_ = {model_of_tag(members, speed_variance_), {member, member}, false};
  mixture_.most_hypotheses = kBudget;
  mixture_.pruning = kPruning;
  mixture_.parameter_states = {kVelocityState, kVelocityState + 1, kOffsetState};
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
  const int size = is_found() ? mixture_.best().gaussian.size() : kOffsetState + 1;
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
    const double variance =
        speed_variance_ * std::ldexp(1.0, 2 * (h.choices.levels[0] + mixture_.holds_offsets));
    for (int axis = 0, v = kVelocityState; axis < 2; ++axis, ++v) {
      g[axis] += reach * g[v];
      g[v] *= 1.0 - lost;
      g.add_covariance(axis, axis, variance * square(velocity_time) * of_position);
      g.add_covariance(axis, v, variance * reach * lost);
      g.add_covariance(v, v, variance * lost * (2.0 - lost));
    }
  }
}

void Tag::observe(Sighting sighting) {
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
  if (!is_found()) return;
  // One robot cannot tell the tag's offset from its distance, and would move it to where it seems slowest.
  z.is_polar = mixture_.holds_offsets = has_one_observer();
  // A branch inherits the path of its parent, which so carries the position from before the correction.
  if (z.is_polar)
    for (Hypothesis& h : mixture_.hypotheses) h.paths = {{h.pose(kTag).vec()}};
  sightings_ += 1.0;
  misfits_ += !correct(mixture_, z, true).is_steady;
  Vector2 center = Vector2::Zero();
  for (const Sighting& each : newest_) center += each.sensor.position() / newest_.size();
  for (Hypothesis& h : mixture_.hypotheses) {
    if (z.is_polar) bend_correction(h, h.paths[0][0].head<2>(), center);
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
  const TrackerModel& model = *mixture_.model;
  jumps +=
      (all.position - expected_).norm() > std::max(model.jump_distance, model.jump_per_metre * nearest) &&
      is_confirmed();
  expected_ = all.position;
  velocity_ = all.velocity;
}

void Tag::branch() {
  // One robot measures the direction so poorly that the estimate would lag behind a curve by meters.
  if (is_found() && (has_one_observer() || mixture_.best().choices.levels[0] > 0))
    try_other_levels(mixture_, 0);
  reflect();
  split();
  search();
  if (is_found()) mixture_.reduce();
}

// If all sensors lie near one line, a turn on it gives the same ranges as a straight path across it.
void Tag::reflect() {
  if (!is_found() || newest_.size() < 2 || (newest_.size() > 2 && has_one_observer())) return;
  Vector2 origin = Vector2::Zero(), along = Vector2::Zero();
  for (const Sighting& a : newest_)
    for (const Sighting& b : newest_)
      if (const Vector2 apart = b.sensor.position() - a.sensor.position(); apart.norm() > along.norm()) {
        origin = a.sensor.position();
        along = apart;
      }
  if (along.norm() < Range::kNearest) return;
  for (const Sighting& each : newest_)
    if (std::abs(quarter_turn(along).normalized().dot(each.sensor.position() - origin)) > kNearLine) return;
  const Matrix2 flip = 2.0 * along * along.transpose() / along.squaredNorm() - Matrix2::Identity();
  Hypothesis image = mixture_.best();
  const TagMode best = mode_of(image, 1.0);
  const Vector2 position = origin + flip * (best.position - origin), velocity = flip * best.velocity;
  const double by_turn =
      0.5 * (position - best.position).squaredNorm() / (speed_variance_ * square(kTurnTime));
  const FilterStatistics& statistics = mixture_.model->statistics;
  image.weight -= std::min(statistics.tag_rebirth_cost, statistics.tag_turn_cost + by_turn);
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
    Bend largest;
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
  const double least = was_found ? mixture_.best().weight - mixture_.model->statistics.tag_rebirth_cost : 0.0;
  for (const TagMode& candidate : search_ring(newest_, speed_variance_)) {
    const auto covers = [&](const Hypothesis& h) {
      return h.weight >= least - 1.0 && squared_distance(candidate, h.position(kTag)) <= kSameCandidate;
    };
    if (!was_found || std::none_of(mixture_.hypotheses.begin(), mixture_.hypotheses.end(), covers))
      add_hypothesis(candidate, was_found ? least : std::log(candidate.share));
  }
  if (was_found || !is_found()) return;
  found_at_ = stamp_;
  sightings_ = misfits_ = 0.0;
  ++jumps;
}

void Tag::forget_links(double before) {
  std::vector<char> is_kept;
  for (const TrackedLink& link : mixture_.links) is_kept.push_back(link.stamp >= before);
  if (is_found()) mixture_ = mixture_.marginal({1, 1}, is_kept, {1, 1, 1});
}

bool Tag::is_confirmed() const { return stamp_ - found_at_ >= kRecent; }

std::vector<TagMode> Tag::modes() const {
  std::vector<TagMode> out;
  if (!is_found()) return out;
  const std::vector<double> shares = mixture_.shares();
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
  if (out.size() == 2) out.pop_back();
  return out;
}

}  // namespace dgorl
