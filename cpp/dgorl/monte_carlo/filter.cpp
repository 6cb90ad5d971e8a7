#include "dgorl/monte_carlo/filter.hpp"

#include <algorithm>
#include <utility>

#include "dgorl/monte_carlo/random.hpp"
#include "dgorl/monte_carlo/ranging.hpp"

namespace dgorl::monte_carlo {
namespace {

constexpr int kAreaSamples = 4000;  // So many points measure the free share of an area.
constexpr double kMostDraws = 2e6;  // This bounds the time for an area that is nearly solid.
// A shorter motion [m] is noise at rest, which meets no wall.
constexpr double kLeastMotion = 0.02;

void rotate(Particle& p, float c, float s) {
  const float turned_c = c * p.c - s * p.s;
  p.s = s * p.c + c * p.s;
  p.c = turned_c;
}

// Turns a particle by a small angle [rad]. The series of the tangent is exact enough up to a radian.
void turn(Particle& p, float angle) {
  const float t = 0.5F * angle * (1.0F + angle * angle / 12.0F);
  const float inverse = 1.0F / (1.0F + t * t);
  rotate(p, (1.0F - t * t) * inverse, 2.0F * t * inverse);
}

// Returns the relative error of a scale, given its logarithm. A scale stays above a half, because no wall
// would refute a particle that stands, or that turns the other way.
float to_scale_error(float log_scale) { return log_scale + 0.5F * log_scale * log_scale; }

// Returns a number with unit variance that is mostly near zero, given a normal one. Most drivers calibrate
// their gyro at power-up, but some do not.
float mostly_small(float normal) { return normal * normal * normal / std::sqrt(15.0F); }

// Renews a part of the systematic errors, and keeps their mean and their variance, as Liu and West do (in
// Sequential Monte Carlo Methods in Practice, 2001). A little of the prior returns, or they would freeze.
void scatter_errors(std::vector<Particle>& particles, const MonteCarloTuning& tuning, Random& random) {
  const auto count = static_cast<double>(particles.size());
  const double kept = std::sqrt(1.0 - square(tuning.error_jitter) - square(tuning.error_renewal));
  for (int k = 0; k < kErrors; ++k) {
    double mean = 0.0;
    double squares = 0.0;
    for (const Particle& p : particles) {
      mean += p.errors[k] / count;
      squares += square(p.errors[k]) / count;
    }
    const double variance = std::max(squares - square(mean), 0.0);
    const double sigma = std::sqrt(square(tuning.error_jitter) * variance + square(tuning.error_renewal));
    for (Particle& p : particles)
      p.errors[k] = static_cast<float>(mean + kept * (p.errors[k] - mean) + sigma * random.normal());
  }
}

void draw_heading(Particle& p, Random& random) {
  const auto heading = static_cast<float>(2.0 * kPi * random.uniform());
  p.c = std::cos(heading);
  p.s = std::sin(heading);
}

// Returns particles that cover the free space of a ring, or of the whole map. There are none if it is too
// large.
std::vector<Particle> draw_particles(const MonteCarloModel& model, const std::optional<Ring>& ring,
                                     const Vector2& origin, Random& random) {
  const ObstacleGrid& map = *model.site.map;
  const MonteCarloTuning& tuning = model.tuning;
  const bool uses_ring = ring && ring->area() < map.area();
  const auto draw = [&]() -> Vector2 {
    const double u = random.uniform();
    const double v = random.uniform();
    if (!uses_ring) return map.position_at(u, v);
    const double radius = std::sqrt(square(ring->inner) + u * ring->area() / kPi);
    return Pose(ring->center.x(), ring->center.y(), 2.0 * kPi * v).transform({radius, 0.0});
  };
  const double area = uses_ring ? ring->area() : map.area();
  int free = 0;
  for (int k = 0; k < kAreaSamples; ++k) free += map.is_free(draw());
  const double density =
      std::min(tuning.first_density, tuning.most_first_particles * kAreaSamples / (free * area));
  std::vector<Particle> particles;
  if (free == 0 || density < tuning.least_density) return particles;
  const double draws =
      std::min(std::max(density * area, tuning.most_particles * kAreaSamples / free), kMostDraws);
  for (double k = 0.0; k < draws; ++k) {
    const Vector2 position = draw();
    if (!map.is_free(position)) continue;
    const Eigen::Vector2f own = (position - origin).cast<float>();
    Particle& p = particles.emplace_back(Particle{own.x(), own.y(), 1.0F, 0.0F, 0.0F, {}});
    draw_heading(p, random);
    for (float& error : p.errors) error = random.normal();
  }
  return particles;
}

// The legs since the particles last moved. They move in longer steps, which saves time.
struct Pending {
  Pose motion = {};
  double position_variance = 0.0, heading_variance = 0.0;
  double distance = 0.0, duration = 0.0;
  TurnSource turn_source = TurnSource::kOdometry;

  void add(const Leg& leg, const MonteCarloTuning& tuning) {
    motion = motion * leg.motion;
    position_variance += leg.position_variance + square(tuning.turning_noise) * std::abs(leg.motion.theta);
    heading_variance += leg.heading_variance;
    distance += leg.motion.position().norm();
    duration += leg.motion.vec().isZero() ? 0.0 : 1.0 / kKeyframesPerSecond;
    turn_source = leg.turn_source;
  }
};

class Filter {
 public:
  Filter(const MonteCarloModel& model, std::vector<Particle> particles, const FilterRecord& record,
         NlosBiasClasses& nlos_bias, Random random)
      : model_(model),
        tuning_(model.tuning),
        particles_(std::move(particles)),
        weights_(normalize_weights(particles_)),
        record_(record),
        nlos_bias_(nlos_bias),
        random_(random) {}

  Cloud follow(const Drive& drive) {
    for (const LocatedRange& range : drive.earlier) weigh(range);
    for (const Leg& leg : drive.legs) {
      for (const LocatedRange& range : leg.ranges) weigh(range);
      pending_.add(leg, tuning_);
      if (pending_.distance >= tuning_.step_m || std::abs(pending_.motion.theta) >= tuning_.step_rad) move();
    }
    if (pending_.duration > 0.0) move();
    if (static_cast<double>(particles_.size()) > tuning_.most_particles) resample();
    return {particles_, record_, tuning_};
  }

 private:
  void move() {
    const Pending step = std::exchange(pending_, {});
    const ErrorSigmas& sigmas =
        step.turn_source == TurnSource::kOdometry ? model_.with_wheels : model_.with_gyro;
    const auto as_float = [](double value) { return static_cast<float>(value); };
    const float speed_sigma = as_float(sigmas[kSpeedScale]);
    const float turn_sigma = as_float(sigmas[kTurnScale]);
    const float turned = as_float(step.motion.theta);
    const float by_bias = as_float(sigmas[kYawRateBias] * step.duration);
    const bool is_unrested = step.turn_source == TurnSource::kGyroBeforeRest;
    const float by_start_bias = as_float(is_unrested ? model_.start_bias_sigma * step.duration : 0.0);
    const float by_curvature = as_float(sigmas[kCurvature] * step.motion.x);
    const float position_noise = as_float(std::sqrt(step.position_variance));
    const float heading_noise = as_float(std::sqrt(step.heading_variance));
    const Eigen::Vector4f motion =
        Eigen::Vector4d(step.motion.x, step.motion.y, step.motion.c, step.motion.s).cast<float>();
    const bool meets_walls = step.motion.position().norm() > kLeastMotion;
    double survival = 0.0;
    for (std::size_t k = 0; k < particles_.size(); ++k) {
      Particle& p = particles_[k];
      const Vector2 from = record_.origin + Vector2(p.x, p.y);
      const float bias = p.errors[kYawRateBias];
      turn(p, turned * to_scale_error(turn_sigma * p.errors[kTurnScale]) + by_bias * bias +
                  by_start_bias * mostly_small(bias) + by_curvature * p.errors[kCurvature] +
                  heading_noise * random_.normal());
      const float scale = 1.0F + to_scale_error(speed_sigma * p.errors[kSpeedScale]);
      p.x += scale * (p.c * motion[0] - p.s * motion[1]) + position_noise * random_.normal();
      p.y += scale * (p.s * motion[0] + p.c * motion[1]) + position_noise * random_.normal();
      rotate(p, motion[2], motion[3]);
      const float cost = meets_walls ? wall_cost(from, record_.origin + Vector2(p.x, p.y)) : 0.0F;
      p.log_weight -= cost;
      survival += cost == 0.0F ? weights_[k] : weights_[k] * std::exp(-cost);
    }
    record_.travel += step.distance;
    conclude_weighing(std::log(survival) + tuning_.chance_cost_per_m * step.distance);
  }

  float wall_cost(const Vector2& from, const Vector2& to) const {
    const double solid = model_.site.map->solid_length(from, to);
    return static_cast<float>(tuning_.wall_cost * std::min(solid / tuning_.wall_thickness_m, 1.0));
  }

  void weigh(const LocatedRange& range) {
    const std::vector<float> densities =
        predict_range(model_, particles_, weights_, range, pending_.motion.transform(range.antenna),
                      record_.origin, nlos_bias_);
    const auto share = static_cast<float>(range.share);
    double density = 0.0;
    for (std::size_t k = 0; k < particles_.size(); ++k) {
      particles_[k].log_weight += share * std::log(densities[k]);
      density += weights_[k] * densities[k];
    }
    const double span = std::max(range.value, 0.0) + tuning_.chance_sigmas * range.sigma;
    conclude_weighing(range.share * std::log(density * span));
  }

  // `gain` is the log likelihood of the last measurement beyond that of chance. Its sum is Page's test.
  void conclude_weighing(double gain) {
    record_.misfit = std::max(record_.misfit - gain, 0.0);
    weights_ = normalize_weights(particles_);
    double squares = 0.0;
    for (const float weight : weights_) squares += weight * weight;
    const double least = std::min(0.5 * static_cast<double>(particles_.size()), tuning_.most_particles);
    if (1.0 / squares < least) resample();
  }

  // Calls `take` for each of so many particles, which systematic resampling chooses.
  template <class Take>
  void choose(double count, const Take& take) {
    double next = random_.uniform();
    double sum = 0.0;
    for (std::size_t k = 0; k < particles_.size(); ++k)
      for (sum += count * weights_[k]; next < std::min(sum, count); ++next) take(particles_[k]);
  }

  // The number grows with the bins that the particles occupy, as in KLD-sampling (Fox, IJRR 2003).
  double count_needed() {
    std::vector<bool> is_occupied(kBins);
    double bins = 0.0;
    choose(tuning_.least_particles, [&](const Particle& p) {
      const std::uint32_t bin = bin_of(p, tuning_.bin_m, tuning_.bin_rad);
      bins += !is_occupied[bin];
      is_occupied[bin] = true;
    });
    return std::clamp(tuning_.particles_per_bin * bins, tuning_.least_particles, tuning_.most_particles);
  }

  // Copies of one particle part by a jitter. Until the robot has driven, resampling would invent a heading.
  void resample() {
    const Matrix3 spread = find_moments(particles_, weights_).covariance;
    const double position_sigma = std::sqrt(spread(0, 0) + spread(1, 1));
    const auto jitter = [&](double sigma, double most) {
      return static_cast<float>(std::min(tuning_.jitter_share * sigma, most));
    };
    const float position_jitter = jitter(position_sigma, tuning_.jitter_m);
    const float heading_jitter = jitter(std::sqrt(spread(2, 2)), tuning_.jitter_rad);
    const double count = count_needed();
    std::vector<Particle> chosen;
    chosen.reserve(static_cast<std::size_t>(count));
    choose(count, [&](Particle p) {
      p.x += position_jitter * random_.normal();
      p.y += position_jitter * random_.normal();
      turn(p, heading_jitter * random_.normal());
      if (record_.travel < tuning_.orienting_travel_m) draw_heading(p, random_);
      p.log_weight = 0.0F;
      chosen.push_back(p);
    });
    scatter_errors(chosen, tuning_, random_);
    particles_ = std::move(chosen);
    weights_.assign(particles_.size(), 1.0F / static_cast<float>(particles_.size()));
  }

  const MonteCarloModel& model_;
  const MonteCarloTuning& tuning_;
  std::vector<Particle> particles_;
  std::vector<float> weights_;
  FilterRecord record_;
  NlosBiasClasses& nlos_bias_;
  Random random_;
  Pending pending_;
};

}  // namespace

std::optional<Cloud> localize_on_map(const MonteCarloModel& model, const Cloud* earlier, double first_misfit,
                                     const Drive& drive, NlosBiasClasses& nlos_bias, std::uint64_t seed) {
  if (drive.is_cut) earlier = nullptr;
  if (!earlier && !drive.start && drive.length() < model.tuning.blind_travel_m) return {};
  Random random(seed);
  const FilterRecord record =
      earlier ? earlier->record() : FilterRecord{model.site.map->position_at(0.5, 0.5), 0.0, first_misfit};
  std::vector<Particle> particles =
      earlier ? earlier->particles() : draw_particles(model, drive.start, record.origin, random);
  if (particles.empty()) return {};
  return Filter(model, std::move(particles), record, nlos_bias, random).follow(drive);
}

}  // namespace dgorl::monte_carlo
