#include "dgorl/tracking/mixture.hpp"

#include <algorithm>
#include <climits>
#include <numeric>
#include <utility>

namespace dgorl {
namespace {

// The budget for up to so many robots. A hypothesis costs the cube of their number or more, whereas the many
// links of a large team leave little doubt.
struct Budget {
  int robots;
  std::size_t of_track, of_replica;
};
constexpr Budget kBudgets[] = {{3, 32, 4}, {4, 24, 6}, {6, 16, 6}, {8, 8, 4}, {12, 4, 2}, {INT_MAX, 2, 1}};
// In a larger team, and beyond this number of links, a link's error is estimated apart from the poses.
constexpr int kMaxRobotsWithLinkStates = 12, kMaxLinkStates = 72;
// Among more pairs, the offsets of clear links average out, and their states would be costly.
constexpr int kMaxPairsWithLinkOffsets = 28;
constexpr double kSamePosition = 1e-3;  // Positions that differ by this variance [m^2] count as equal.
// The weights of members in the shape frame, where a robot has 1. Surveyed beacons are the best frame, and a
// robot without odometry for kStale seconds is left behind.
constexpr double kSurveyedWeight = 1e3, kMinorWeight = 1e-3, kStale = 2.0;
// A member that no link of this age [s] connects to the others has almost no weight, however far away it is.
constexpr double kLinkedWithin = 10.0, kUnlinkedWeight = 1e-7;
// A heading counts like a position at this squared distance [m^2]. It holds the frame while the robots are
// close.
constexpr double kHeadingWeight = 0.25;
constexpr double kForgottenFix =
    10.0;  // After so many correlation distances, a fix's error loses its states.

int count_robots(const Mixture& mixture) {
  return static_cast<int>(std::count_if(mixture.members.begin(), mixture.members.end(),
                                        [](const TrackedMember& member) { return !member.is_beacon; }));
}

// Returns how many pairs of members have a robot, and so can have a link.
int count_pairs(const Mixture& mixture) {
  const int robots = count_robots(mixture);
  return robots * (robots - 1) / 2 + robots * (mixture.size() - robots);
}

// Marks the largest group of members that measurements since a time [s] connect, or all if there are none.
std::vector<char> find_linked_group(const Mixture& mixture, double since) {
  const std::vector<int> group = mixture.label_groups(since);
  std::vector<int> sizes(mixture.size());
  for (const int each : group) ++sizes[each];
  const auto largest = std::max_element(sizes.begin(), sizes.end());
  std::vector<char> out;
  for (const int each : group) out.push_back(*largest == 1 || each == largest - sizes.begin());
  return out;
}

// The rigid motion that best fits the members' errors, by weighted least squares.
class ShapeFit {
 public:
  explicit ShapeFit(const Mixture& mixture) : mixture_(mixture) {
    double newest = -INFINITY;
    for (const TrackedMember& member : mixture.members)
      if (!member.is_beacon) newest = std::max(newest, member.stamp);
    for (const TrackedMember& member : mixture.members)
      weights_.push_back(member.is_surveyed && mixture.has_world ? kSurveyedWeight
                         : member.stamp < newest - kStale        ? kMinorWeight
                                                                 : 1.0);
    const std::vector<char> is_linked = find_linked_group(mixture, newest - kLinkedWithin);
    for (int k = 0; k < mixture.size(); ++k)
      if (!is_linked[k]) weights_[k] = kUnlinkedWeight;
    total_ = std::accumulate(weights_.begin(), weights_.end(), 0.0);
  }

  Vector2 center(const Hypothesis& h) const {
    Vector2 sum = Vector2::Zero();
    for (int k = 0; k < mixture_.size(); ++k) sum += weights_[k] / total_ * h.position(k);
    return sum;
  }

  // Returns the angle by which a hypothesis must turn to fit another one.
  double angle(const Hypothesis& h, const Hypothesis& to) const {
    const Vector2 own = center(h), other = center(to);
    Vector2 sum = Vector2::Zero();
    for (int k = 0; k < mixture_.size(); ++k) {
      const Vector2 a = h.position(k) - own, b = to.position(k) - other;
      const Pose turn(0.0, 0.0, to.gaussian[heading_state(k)] - h.gaussian[heading_state(k)]);
      sum +=
          weights_[k] * Vector2(a.dot(b), quarter_turn(a).dot(b)) + of_heading(k) * Vector2(turn.c, turn.s);
    }
    return std::atan2(sum.y(), sum.x());
  }

  // Removes it from a covariance, after the `turns` of `Gaussian::change_frame`.
  void remove_from(Hypothesis& h, const Eigen::Matrix2Xd& turns) const {
    const Vector2 middle = center(h);
    Eigen::MatrixX3d motions(count_states(mixture_.poses()), 3);
    Eigen::Matrix3Xd fit = Eigen::Matrix3Xd::Zero(3, motions.rows());
    double inertia = 1e-12;
    for (int k = 0; k < mixture_.poses(); ++k) {
      const Vector2 arm = quarter_turn(h.position(k) - middle);
      motions.middleRows<3>(x_state(k)) << 1.0, 0.0, arm.x(), 0.0, 1.0, arm.y(), 0.0, 0.0, 1.0;
      if (k == mixture_.size()) break;
      const double w = weights_[k];
      fit.middleCols<3>(x_state(k)) << w / total_, 0.0, 0.0, 0.0, w / total_, 0.0, w * arm.x(), w * arm.y(),
          of_heading(k);
      inertia += w * arm.squaredNorm() + of_heading(k);
    }
    fit.row(2) /= inertia;
    h.gaussian.change_frame(turns, motions, fit);
  }

 private:
  double of_heading(int k) const {
    return mixture_.members[k].is_beacon ? 0.0 : kHeadingWeight * weights_[k];
  }

  const Mixture& mixture_;
  std::vector<double> weights_;
  double total_;
};

}  // namespace

std::vector<double> Hypothesis::offset_of(const Hypothesis& other, int poses) const {
  std::vector<double> offset(gaussian.size());
  for (int k = 0; k < gaussian.size(); ++k) offset[k] = other.gaussian[k] - gaussian[k];
  for (int k = 0; k < poses; ++k) offset[heading_state(k)] = wrap(offset[heading_state(k)]);
  return offset;
}

std::vector<int> Mixture::label_groups(double since) const {
  std::vector<int> labels(size());
  std::iota(labels.begin(), labels.end(), 0);
  for (const TrackedLink& link : links) {
    const int one = labels[link.key[1]], other = labels[link.key[2]];
    if (link.stamp > since && one != other) std::replace(labels.begin(), labels.end(), one, other);
  }
  return labels;
}

std::size_t Mixture::budget() const {
  const int robots = count_robots(*this);
  const Budget* row = kBudgets;
  while (robots > row->robots) ++row;
  const std::size_t least = resolving > 0 ? kHeadings : 1;
  return std::min(std::max(is_replica ? row->of_replica : row->of_track, least), most_hypotheses);
}

std::vector<std::size_t> Mixture::modes() const {
  std::vector<std::size_t> out(hypotheses.size());
  for (std::size_t k = 0; k < out.size(); ++k) {
    std::size_t first = 0;
    while (first < k && (out[first] != first || pose_distance(hypotheses[first], hypotheses[k]) > kSameMode))
      ++first;
    out[k] = first;
  }
  return out;
}

std::vector<double> Mixture::shares() const {
  const std::vector<std::size_t> mode_of = modes();
  std::vector<double> out, of_mode(hypotheses.size());
  for (const Hypothesis& h : hypotheses) out.push_back(std::exp(h.weight - best().weight));
  for (std::size_t k = 0; k < out.size(); ++k) of_mode[mode_of[k]] += out[k];
  for (std::size_t k = 0; k < out.size(); ++k)
    if (out[k] > 0.0) out[k] *= std::pow(of_mode[mode_of[k]], model->statistics.tempering - 1.0);
  const double total = std::accumulate(out.begin(), out.end(), 0.0);
  for (double& share : out) share /= total;
  return out;
}

int Mixture::activate(int parameter) {
  if (parameter == kNoParameter || parameter_states[parameter] != kNoState) return state_of(parameter);
  const int parent = activate(model->parameters[parameter].parent);
  for (Hypothesis& h : hypotheses) {
    const ParameterPrior& prior = h.prior_of(model->parameters[parameter]);
    parameter_states[parameter] = h.gaussian.append(parent, prior.weight, prior.variance);
    h.gaussian[parameter_states[parameter]] += prior.mean;
  }
  return parameter_states[parameter];
}

void Mixture::list_height_states() {
  height_states.clear();
  for (const TrackedMember& member : members) {
    const int state = state_of(member.height_offset);
    if (std::count(height_states.begin(), height_states.end(), state) == 0) height_states.push_back(state);
  }
  if (height_states == std::vector<int>{kNoState}) height_states.clear();
}

int Mixture::find_link(const LinkKey& key) {
  const auto [entry, is_new] = link_numbers.try_emplace(key, static_cast<int>(links.size()));
  if (!is_new) return entry->second;
  const auto source = static_cast<std::size_t>(key[0]);
  const bool has_error = source < model->sources.size() &&
                         (model->sources[source].slow > 0.0 || model->sources[source].can_be_blocked);
  const bool has_state = has_error && count_robots(*this) <= kMaxRobotsWithLinkStates &&
                         std::count_if(links.begin(), links.end(), [](const TrackedLink& link) {
                           return link.state != kNoState;
                         }) < kMaxLinkStates;
  links.push_back({key, has_state ? best().gaussian.size() : kNoState});
  const double offset = has_state ? model->sources[source].link_offset : 0.0;
  const bool has_obstacles = has_state && model->sources[source].site;
  const bool has_offset = has_obstacles || (offset > 0.0 && count_pairs(*this) <= kMaxPairsWithLinkOffsets);
  for (Hypothesis& h : hypotheses) {
    h.links.emplace_back();
    if (has_state) h.gaussian.append(kNoState, 0.0, 0.0);
    if (has_offset) links.back().offset = h.gaussian.append(kNoState, 0.0, offset);
  }
  return entry->second;
}

OdometryCalibration Mixture::calibration_of(const Hypothesis& h, int member) const {
  std::array<double, OdometryCalibration::kSize> values;
  for (int k = 0; k < OdometryCalibration::kSize; ++k)
    values[k] = h.gaussian.value(state_of(members[member].odometry[k]));
  return OdometryCalibration(values.data());
}

Vector3 Mixture::graph_pose(const Hypothesis& h, int member) const {
  const double heading = h.gaussian[heading_state(member)];
  const Vector2 origin = h.pose(member).transform(-pivot_of(member));
  if (!has_world) return {origin.x(), origin.y(), wrap(heading)};
  const Pose world = h.pose(size());
  const Vector2 position = anchor + world.unrotate(origin - world.position());
  return {position.x(), position.y(), wrap(heading - world.theta)};
}

double Mixture::planar_distance(const Hypothesis& one, const Hypothesis& other, int count) const {
  const Gaussian& g = one.gaussian;
  double most = 0.0;
  for (int k = 0; k < count && most < kDistinct; ++k) {
    const int x = x_state(k);
    const int y = y_state(k);
    const int heading = heading_state(k);
    const double a = g.covariance(x, x) + kSamePosition, b = g.covariance(x, y),
                 c = g.covariance(y, y) + kSamePosition;
    const Vector2 d = other.position(k) - one.position(k);
    most = std::max(
        {most, (c * d.x() * d.x() - 2.0 * b * d.x() * d.y() + a * d.y() * d.y()) / (a * c - b * b),
         square(wrap(other.gaussian[heading] - g[heading])) / (g.covariance(heading, heading) + 1e-9)});
  }
  return most;
}

double Mixture::pose_distance(const Hypothesis& one, const Hypothesis& other) const {
  const Gaussian& g = one.gaussian;
  double most = planar_distance(one, other, size());
  // Only differences in height are observable, so each offset is compared with the next.
  for (std::size_t k = 0; k < height_states.size() && most < kDistinct; ++k) {
    const int own = height_states[k];
    const int next = height_states[(k + 1) % height_states.size()];
    const double change =
        other.gaussian.value(own) - other.gaussian.value(next) - g.value(own) + g.value(next);
    const double variance = g.variance(LinearForm().add(own, 1.0).add(next, -1.0));
    most = std::max(most, square(change) / (variance + kSamePosition));
  }
  return most;
}

void Mixture::to_shape_frame(const Mixture& leader) {
  const ShapeFit fit(*this);
  const Hypothesis& reference = leader.best();
  const Vector2 center = fit.center(reference);
  Vector2 step = leader.anchor - anchor;
  if (has_world && &leader == this) step = best().pose(size()).unrotate(center - best().position(size()));
  anchor += step;
  Eigen::Matrix2Xd turns(2, count_states(poses()));
  for (Hypothesis& h : hypotheses) {
    // Hypotheses can be compared only in a common frame, which is that of the leader's best one.
    const Pose turn(center.x(), center.y(), &h == &reference ? 0.0 : fit.angle(h, reference));
    const Vector2 middle = fit.center(h);
    for (int k = 0; k < poses(); ++k) {
      const Vector2 move = k == size() ? turn.rotate(h.pose(k).rotate(step)) : Vector2(0.0, 0.0);
      h.set_pose(k, turn.transform(h.position(k) - middle) + move, h.gaussian[heading_state(k)] + turn.theta);
      turns.middleCols<3>(x_state(k)) << turn.rotation(), quarter_turn(move);
    }
    fit.remove_from(h, turns);
  }
}

void Mixture::begin_step(int state) {
  if (std::exchange(scale_state, state) != kNoState) return;
  for (Hypothesis& h : hypotheses)
    for (int k = 0; k < poses() && state != kNoState; ++k) h.scaled.push_back(h.position(k));
}

void Mixture::end_step() {
  std::vector<double> factors(best().gaussian.size());
  for (Hypothesis& h : hypotheses) {
    for (std::size_t k = 0; k < h.scaled.size(); ++k)
      Eigen::Map<Vector2>{&factors[x_state(static_cast<int>(k))]} =
          h.position(static_cast<int>(k)) - h.scaled[k];
    if (scale_state != kNoState) h.gaussian.shear(scale_state, factors);
    h.scaled.clear();
    h.gaussian.settle();
  }
  scale_state = kNoState;
}

void Mixture::inherit(const Mixture& other, const std::vector<int>& poses_there,
                      const std::vector<int>& parameters_there, const std::vector<char>& is_link_kept) {
  std::vector<int> states, poses_here(other.poses(), -1), kept_links;
  const auto keep = [&](int state) {
    if (state != kNoState) states.push_back(state);
    return state == kNoState ? kNoState : static_cast<int>(states.size()) - 1;
  };
  for (int k = 0; k < poses(); ++k) {
    const int there = poses_there[k];
    if (there >= 0) poses_here[there] = k;
    for (int axis = 0; axis < 3; ++axis) states.push_back(there < 0 ? kNoState : pose_state(there, axis));
  }
  for (const int there : parameters_there) parameter_states.push_back(keep(other.state_of(there)));
  list_height_states();
  for (const SourceModel& source : model->sources)
    if (state_of(source.obstacle_bias) != kNoState) obstacle_size = other.obstacle_size;
  for (std::size_t k = 0; k < other.links.size(); ++k) {
    TrackedLink link = other.links[k];
    for (const int end : {1, 2}) link.key[end] = poses_here[link.key[end]];
    if (!is_link_kept[k] || link.key[1] < 0 || link.key[2] < 0) continue;
    link.state = keep(link.state);
    link.offset = keep(link.offset);
    link_numbers[link.key] = static_cast<int>(links.size());
    links.push_back(link);
    kept_links.push_back(static_cast<int>(k));
  }
  for (int k = 0; k < size(); ++k) {
    const bool is_probed = poses_there[k] >= 0 && !members[k].odometry_record.has_shown_turns;
    members[k].turn_probe = is_probed ? keep(other.members[poses_there[k]].turn_probe) : kNoState;
    const bool stays_in_world = has_world && poses_there[k] >= 0;
    members[k].fix_sources = {};
    members[k].pose_origin = {};
    if (stays_in_world) {
      members[k].fix_sources = other.members[poses_there[k]].fix_sources;
      members[k].pose_origin = other.members[poses_there[k]].pose_origin;
    }
    for (FixSource& source : members[k].fix_sources) {
      const bool is_forgotten = source.travel > kForgottenFix * model->statistics.map_error_travel_m;
      for (int& state : source.states) state = is_forgotten ? kNoState : keep(state);
      for (int& state : source.mount) state = keep(state);
    }
  }
  for (const Hypothesis& h : other.hypotheses) {
    Hypothesis part{
        h.gaussian.marginal(states), h.weight - other.best().weight, h.choices, h.usual_level, {}, h.sources};
    for (const int k : kept_links) part.links.push_back(h.links[k]);
    part.choices.odd.reset();
    part.choices.stalled = part.choices.lost = part.choices.lifted = part.choices.creeping = {};
    for (const auto& [there, odometry_fault] : h.odometry_faults) {
      const int member = poses_here[there];
      if (member < 0 || member >= kMaxOddRobots) continue;
      part.odometry_faults.emplace_back(member, odometry_fault);
      part.choices.set_wheels(member, h.choices.wheels_of(there));
    }
    for (int k = 0; k < size(); ++k) {
      const int there = poses_there[k], robot = there < 0 ? kNoRobot : other.members[there].robot;
      if (!h.formations.empty()) part.formations.push_back(there < 0 ? -1 - k : h.formations[there]);
      if (robot == kNoRobot) continue;
      if (std::max(there, k) < kMaxOddRobots) part.choices.creeping[k] = h.choices.creeping[there];
      if (h.choices.is_odd(robot) && members[k].robot < kMaxOddRobots) part.choices.odd.set(members[k].robot);
    }
    for (const auto& [there, factor] : h.widenings) {
      const auto here = std::find(parameters_there.begin(), parameters_there.end(), there);
      if (here != parameters_there.end())
        part.widenings[static_cast<int>(here - parameters_there.begin())] = factor;
    }
    hypotheses.push_back(std::move(part));
  }
}

Mixture Mixture::marginal(const std::vector<char>& of_members, const std::vector<char>& of_links,
                          const std::vector<char>& of_parameters, bool keeps_world) const {
  Mixture out{model, {}, has_world && keeps_world, keeps_world ? anchor : Vector2(0.0, 0.0)};
  out.is_coasting = is_coasting;
  out.most_hypotheses = most_hypotheses;
  out.resolving = resolving;
  out.pruning = pruning;
  out.is_replica = is_replica;
  out.mirror = mirror;
  out.holds_offsets = holds_offsets;
  std::vector<int> kept_poses, kept_parameters;
  for (int k = 0; k < poses(); ++k) {
    if (k < size() ? !of_members[k] : !keeps_world) continue;
    if (k < size()) out.members.push_back(members[k]);
    kept_poses.push_back(k);
  }
  for (std::size_t k = 0; k < of_parameters.size(); ++k)
    kept_parameters.push_back(of_parameters[k] ? static_cast<int>(k) : kNoParameter);
  out.inherit(*this, kept_poses, kept_parameters, of_links);
  return out;
}

}  // namespace dgorl
