#include "dgorl/tracking/obstacles.hpp"

#include "dgorl/tracking/trials.hpp"

namespace dgorl {
namespace {

bool can_show_clutter(const TrackedLink& link, std::size_t source) {
  return link.key[0] == static_cast<std::int64_t>(source) && link.offset != kNoState;
}

// Moves the states to where they would be if the ranges had always been too long by a further share. The
// covariance with the state of their `scale` gives that direction. No expected range changes.
void discount_ranges(Gaussian& gaussian, int scale, double share) {
  std::vector<double> cross(gaussian.size());
  gaussian.times(LinearForm().add(scale, 1.0), cross.data());
  if (!(cross[scale] > 0.0)) return;
  gaussian.add_rank_one(cross.data(), -share / cross[scale], 0.0);
  gaussian[scale] += share;
}

void limit_slow_error(Learned& slow, double variance) {
  slow.sum = std::min(slow.sum, slow.count * variance);
}

// After a longer drive [s] without a range, the present speeds do not tell how far a link's ends have
// traveled.
constexpr double kLongestFollowed = 5.0;

// Returns the world position of an antenna under the best hypothesis, and its root mean square error [m].
std::pair<Vector2, double> locate_in_world(const Mixture& mixture, const SensorPlace& place, int delay) {
  const Hypothesis& h = mixture.best();
  const Pose world = h.pose(mixture.size());
  const Vector2 arm = locate_sensor(mixture, h, place, delay, true).pose.position() - world.position();
  double variance = 0.0;
  for (int axis = 0; axis < 2; ++axis) {
    LinearForm row;
    row.add(pose_state(place.member, axis), 1.0).add(pose_state(mixture.size(), axis), -1.0);
    row.add(heading_state(mixture.size()), -quarter_turn(arm)[axis]);
    variance += h.gaussian.variance(row);
  }
  return {mixture.anchor + world.unrotate(arm), std::sqrt(std::max(variance, 0.0))};
}

Obstacles find_obstacles(const Mixture& mixture, const Observation& z, const SourceModel& source) {
  const Hypothesis& best = mixture.best();
  if (!mixture.has_world)
    return source.site->along((best.position(z.b.member) - best.position(z.a.member)).norm());
  const auto [a, sigma_a] = locate_in_world(mixture, z.a, source.delay);
  const auto [b, sigma_b] = locate_in_world(mixture, z.b, source.delay);
  return source.site->between(a, b, std::max(sigma_a, sigma_b));
}

ObstacleExcess estimate_excess(const Mixture& mixture, const Hypothesis& h, const SourceModel& source) {
  const double typical = source.site->statistics.excess_m;
  const int state = mixture.state_of(source.obstacle_excess);
  if (state == kNoState) return {typical, 0.0};
  return {typical + h.gaussian[state], h.gaussian.covariance(state, state)};
}

}  // namespace

std::pair<double, double> LinkObstacles::fade_with(double other_variance, double other_kept) const {
  const double shared = other_kept * other_variance + covariance;
  const double factor = shared > 0.0 ? shared / (other_variance + earlier_variance) : 0.0;
  return {factor, std::max(other_variance + variance - factor * shared, 0.0)};
}

LinkObstacles follow_obstacles(const Mixture& mixture, const Observation& z, const TrackedLink& link,
                               double moving) {
  const SourceModel& source = mixture.model->sources[z.source];
  if (!source.site) return {};
  LinkObstacles out;
  out.present = find_obstacles(mixture, z, source);
  out.variance = estimate_excess(mixture, mixture.best(), source).variance_behind(out.present);
  out.earlier_variance = link.obstacle_variance;
  const bool is_continued = moving <= kLongestFollowed && out.present.is_mapped == link.obstacles.is_mapped;
  if (!is_continued) return out;
  if (moving == 0.0) {  // A correction of the poses moves no obstacle onto a parked link.
    out.present = link.obstacles;
    out.variance = link.obstacle_variance;
  }
  const double travel = moving * (z.a.twist.head<2>().norm() + z.b.twist.head<2>().norm());
  out.covariance = std::exp(-travel / out.present.travel) * std::min(out.variance, out.earlier_variance);
  out.run = std::min(count_sharing(out.present, travel), source.site->statistics.longest_run);
  return out;
}

void expect_excess(const Mixture& mixture, const Hypothesis& h, const SourceModel& source,
                   const Obstacles& obstacles, Expectation& expected) {
  expected.residual -= estimate_excess(mixture, h, source).mean * obstacles.count;
  // A team that awaits its world pose takes the mean as given. Its errors must not correlate with that mean.
  if (obstacles.is_mapped) expected.row.add(mixture.state_of(source.obstacle_excess), obstacles.count);
}

double mean_clutter_variance(const Mixture& mixture, std::size_t source) {
  double sum = 0.0;
  int count = 0;
  for (const TrackedLink& link : mixture.links) {
    if (!can_show_clutter(link, source)) continue;
    sum += clutter_variance(*mixture.model, mixture.best(), link.length);
    ++count;
  }
  return count > 0 ? sum / count : 0.0;
}

void try_other_clutter(Mixture& mixture, std::size_t source) {
  const TrackerModel& model = *mixture.model;
  if (model.sources[source].site) return;
  const int scale = mixture.state_of(model.sources[source].gain);
  const auto can_show = [&](const TrackedLink& link) { return can_show_clutter(link, source); };
  if (scale == kNoState || std::none_of(mixture.links.begin(), mixture.links.end(), can_show)) return;
  Choices choices = mixture.best().choices;
  choices.is_cluttered = !choices.is_cluttered;
  // Clutter that goes unnoticed raises the odometry noise and the slow error, so its trial takes that back.
  if (choices.is_cluttered) choices.levels[0] = std::min(choices.levels[0], 0);
  Hypothesis* trial = begin_trial(mixture, choices, model.statistics.clutter_cost);
  if (trial == nullptr) return;
  if (choices.is_cluttered) limit_slow_error(trial->sources[source].slow, model.sources[source].least_slow);
  const double added = clutter_excess(model, *trial) - clutter_excess(model, mixture.best());
  // Where surveyed beacons or fixes have measured the scale, it has already absorbed the mean excess.
  const double prior = trial->prior_of(model.parameters[model.sources[source].gain]).variance;
  const double unmeasured = std::min(trial->gaussian.covariance(scale, scale) / prior, 1.0);
  discount_ranges(trial->gaussian, scale, unmeasured * added);
  trial->gaussian[scale] += (1.0 - unmeasured) * added;
}

}  // namespace dgorl
