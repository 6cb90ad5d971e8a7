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

double travel_of(const Observation& z, double moving) {
  return moving * (z.a.twist.head<2>().norm() + z.b.twist.head<2>().norm());
}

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

ObstacleSize summarize(const ObstacleStatistics& statistics, const NlosBiasClasses& classes) {
  return {classes, classes.likely_size(statistics), classes.mean_square_size(statistics),
          classes.saturation(statistics)};
}

// Returns the prior variance [m^2] of the mean NLOS bias within a class of some size [m].
double variance_within(const ObstacleStatistics& statistics, double size) {
  return square(std::max(statistics.nlos_bias_sigma_m, statistics.nlos_bias_sigma_share * size));
}

ObstacleSize find_size(const Mixture& mixture, const ObstacleStatistics& statistics) {
  const ObstacleSize& known = mixture.obstacle_size;
  return known.likely > 0.0 ? known : summarize(statistics, known.classes);
}

// Errors of the counts bias the estimated mean toward zero, so the variance does not shrink below that of the
// class.
double variance_behind(const Mixture& mixture, const SourceModel& source, const Obstacles& obstacles) {
  const ObstacleStatistics& statistics = source.site->statistics;
  const Gaussian& gaussian = mixture.best().gaussian;
  const int state = mixture.state_of(source.obstacle_bias);
  const double size =
      std::max(statistics.nlos_bias_m + gaussian.value(state), find_size(mixture, statistics).likely);
  const double of_mean = state == kNoState ? 0.0 : gaussian.covariance(state, state);
  const double of_classes = obstacles.is_mapped ? variance_of_classes(mixture, statistics) : 0.0;
  return ObstacleBias{size, of_mean + of_classes}.variance_behind(obstacles);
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
  const ObstacleStatistics& statistics = source.site->statistics;
  LinkObstacles out;
  out.present = find_obstacles(mixture, z, source);
  out.mapped_count = out.present.is_mapped ? out.present.count : 0.0;
  const bool shows_classes = mixture.model->learns && out.mapped_count > 0.0;
  if (shows_classes) {
    out.present.count = NlosBiasClasses::acting_count(out.mapped_count, mixture.obstacle_size.saturation);
    out.present.spread *= out.present.count / out.mapped_count;
  }
  if (out.mapped_count > 0.0) {
    const double size = std::sqrt(find_size(mixture, statistics).mean_square);
    out.detour = Detour::behind(out.mapped_count, size * std::max(out.present.count, 1.0));
  }
  out.variance = variance_behind(mixture, source, out.present);
  out.earlier_variance = link.obstacle_variance;
  const bool is_continued = moving <= kLongestFollowed && out.present.is_mapped == link.obstacles.is_mapped;
  out.novelty = shows_classes;
  if (is_continued && moving == 0.0) {  // A correction of the poses moves no obstacle onto a parked link.
    out.present = link.obstacles;
    out.variance = std::max(variance_behind(mixture, source, out.present), link.obstacle_variance);
  }
  out.may_pass_for_offset = out.present.is_mapped && out.present.count > 0.0 &&
                            find_size(mixture, statistics).mean_square > source.link_offset;
  if (!is_continued) return out;
  const double travel = travel_of(z, moving);
  out.covariance = std::exp(-travel / out.present.travel) * std::min(out.variance, out.earlier_variance);
  out.run = std::min(count_sharing(out.present, travel), statistics.longest_run);
  out.novelty *= std::min(travel / statistics.nlos_bias_travel_m, 1.0);
  return out;
}

void expect_nlos_bias(const Mixture& mixture, const Hypothesis& h, const SourceModel& source,
                      const Obstacles& obstacles, Expectation& expected) {
  const int state = mixture.state_of(source.obstacle_bias);
  expected.residual -= (source.site->statistics.nlos_bias_m + h.gaussian.value(state)) * obstacles.count;
  // A team that awaits its world pose takes the mean as given. Its errors must not correlate with that mean.
  if (obstacles.is_mapped) expected.row.add(state, obstacles.count);
}

void weigh_nlos_bias_classes(Mixture& mixture, const SourceModel& source, const LinkObstacles& obstacles,
                             const Expectation& expected, double noise) {
  const ObstacleStatistics& statistics = source.site->statistics;
  const double of_poses = std::max(mixture.best().gaussian.variance(expected.row), 0.0);
  const double sigma = std::sqrt(noise + of_poses + expected.second_order);
  NlosBiasClasses::Values densities;
  for (int k = 0; k < NlosBiasClasses::kCount; ++k)
    densities[k] = range_density(statistics, k, expected.residual, sigma, obstacles.mapped_count);
  mixture.obstacle_size.classes.weigh(statistics, densities, obstacles.novelty);
}

double variance_of_classes(const Mixture& mixture, const ObstacleStatistics& statistics) {
  if (!mixture.has_world || !mixture.model->learns) return 0.0;
  const ObstacleSize size = find_size(mixture, statistics);
  return std::max(size.mean_square - square(size.likely), 0.0);
}

void adopt_nlos_bias_classes(Mixture& mixture, std::size_t number) {
  const SourceModel& source = mixture.model->sources[number];
  const int state = mixture.state_of(source.obstacle_bias);
  if (!source.site || state == kNoState) return;
  const ObstacleStatistics& statistics = source.site->statistics;
  ObstacleSize& size = mixture.obstacle_size;
  const double before = size.likely > 0.0 ? size.likely : NlosBiasClasses().likely_size(statistics);
  size = summarize(statistics, size.classes);
  if (size.likely == before) return;
  std::vector<double> cross(mixture.best().gaussian.size());
  const double prior = variance_within(statistics, before);
  const double widening = std::max(variance_within(statistics, size.likely) - prior, 0.0);
  for (Hypothesis& h : mixture.hypotheses) {
    h.gaussian.times(LinearForm().add(state, 1.0), cross.data());
    const double scale = std::max(prior, cross[state]);
    h.gaussian.add_rank_one(cross.data(), (size.likely - before) / scale, widening / square(scale));
  }
}

void replace_nlos_bias_classes(Mixture& mixture, const NlosBiasClasses& classes) {
  for (std::size_t k = 0; k < mixture.model->sources.size(); ++k) {
    const SourceModel& source = mixture.model->sources[k];
    if (!source.site || !mixture.model->learns) continue;
    mixture.activate(source.obstacle_bias);
    mixture.obstacle_size.classes = classes;
    adopt_nlos_bias_classes(mixture, k);
  }
}

void recall_nlos_bias(Mixture& mixture, const SourceModel& source, double beyond_typical, double variance) {
  const ObstacleStatistics& statistics = source.site->statistics;
  const ObstacleBias estimate{statistics.nlos_bias_m + beyond_typical, variance};
  mixture.obstacle_size = summarize(statistics, NlosBiasClasses::around(statistics, estimate));
  const int state = mixture.activate(source.obstacle_bias);
  for (Hypothesis& h : mixture.hypotheses) {
    h.gaussian.fade(state, 0.0,
                    std::min(variance, variance_within(statistics, mixture.obstacle_size.likely)));
    h.gaussian[state] = beyond_typical;
  }
}

double kept_clutter(const FilterStatistics& statistics, const Observation& z, double moving) {
  if (moving > kLongestFollowed) return std::exp(-moving / statistics.link_offset_time_s);
  return std::exp(-travel_of(z, moving) / statistics.clutter_travel_m);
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
  const double added = clutter_bias(model, *trial) - clutter_bias(model, mixture.best());
  // Where surveyed beacons or fixes have measured the scale, it has already absorbed the mean NLOS bias.
  const double prior = trial->prior_of(model.parameters[model.sources[source].gain]).variance;
  const double unmeasured = std::min(trial->gaussian.covariance(scale, scale) / prior, 1.0);
  discount_ranges(trial->gaussian, scale, unmeasured * added);
  trial->gaussian[scale] += (1.0 - unmeasured) * added;
}

}  // namespace dgorl
