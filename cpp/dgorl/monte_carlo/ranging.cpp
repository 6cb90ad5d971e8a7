#include "dgorl/monte_carlo/ranging.hpp"

#include <algorithm>

namespace dgorl::monte_carlo {
namespace {

constexpr int kMostObstacles = 5, kSizes = NlosBiasClasses::kSizes;
// The rays of a fan end this share of the blur apart, and each particle uses so many neighboring ones.
constexpr double kRaySpacing = 0.7;
constexpr int kRays = 3, kMostDirections = 4096;
// The table of densities begins so many sigmas below zero. Its steps grow with the error, from this share of
// a sigma on, so that its last entry lies at about 250 sigmas.
constexpr double kShortestError = 5.0, kFirstStep = 0.25;
constexpr int kEvenSteps = 48, kSteps = 128;
constexpr double kCurve = 0.15;
// A size whose particles have less than this weight is judged at the poses of all particles.
constexpr double kLeastWeight = 0.002;

// Rays in all directions from the located end of a range. Each is cast when the first particle needs it,
// because that costs far less than one ray for each particle.
class Fan {
 public:
  Fan(const Site& site, const Vector2& center, double reach)
      : site_(site),
        center_(center),
        reach_(reach),
        rays_(kRays * static_cast<std::size_t>(
                          std::clamp(2.0 * kPi * reach / (kRays * kRaySpacing * site.statistics.blur_m), 8.0,
                                     1.0 * kMostDirections / kRays))) {}

  // Returns the number of obstacles on each ray that passes near a point, which is given from the center.
  std::array<int, kRays> count_to(float x, float y) {
    const float distance = std::sqrt(x * x + y * y);
    const auto first = static_cast<std::size_t>(turn_of(x, y) * static_cast<float>(rays_.size()));
    std::array<int, kRays> counts = {};
    for (int k = 0; k < kRays; ++k)
      for (const float entry : ray((first + k + rays_.size() - kRays / 2) % rays_.size()))
        counts[k] += entry < distance;
    return counts;
  }

 private:
  using Entries = std::array<float, kMostObstacles>;  // the distances [m] at which obstacles begin

  // Returns a number from zero to one that grows with the direction, and is far cheaper than its angle.
  static float turn_of(float x, float y) {
    const float part = x / (std::abs(x) + std::abs(y) + 1e-9F);
    return y < 0.0F ? 0.75F + 0.25F * part : 0.25F - 0.25F * part;
  }

  static Vector2 direction_of(double turn) {
    const double x = turn < 0.5 ? 1.0 - 4.0 * turn : 4.0 * turn - 3.0;
    return Vector2(x, std::copysign(1.0 - std::abs(x), 0.5 - turn)).normalized();
  }

  const Entries& ray(std::size_t number) {
    if (!rays_[number]) rays_[number] = cast(number);
    return *rays_[number];
  }

  // Neighboring rays begin beside each other, because the located end is blurred too.
  Entries cast(std::size_t number) const {
    const Vector2 direction =
        direction_of((static_cast<double>(number) + 0.5) / static_cast<double>(rays_.size()));
    const double aside =
        kRaySpacing * site_.statistics.blur_m * (static_cast<int>(number % kRays) - kRays / 2);
    const Vector2 from = center_ + aside * quarter_turn(direction);
    const std::vector<double> found =
        site_.map->find_entries(from, center_ + reach_ * direction, kMostObstacles);
    Entries entries;
    entries.fill(INFINITY);
    std::copy(found.begin(), found.end(), entries.begin());
    return entries;
  }

  const Site& site_;
  Vector2 center_;
  double reach_;
  std::vector<std::optional<Entries>> rays_;
};

// Returns a range offset in its standard deviations, given a normal number. Uncalibrated radios can be a
// meter off.
float with_heavy_tails(float normal) { return normal * (1.0F + normal * normal / 8.0F); }

// Returns the error of an entry of the table in sigmas, and the nearest entry of an error.
double error_at(int step) {
  const double even = kFirstStep * step - kShortestError;
  return even + kFirstStep * kCurve * square(std::max(step - kEvenSteps, 0));
}

int step_of(float sigmas) {
  constexpr auto kTwice = static_cast<float>(2.0 * kCurve);
  float step = (sigmas + static_cast<float>(kShortestError)) / static_cast<float>(kFirstStep);
  if (step > kEvenSteps)
    step = kEvenSteps + (std::sqrt(1.0F + 2.0F * kTwice * (step - kEvenSteps)) - 1.0F) / kTwice;
  return static_cast<int>(std::clamp(step + 0.5F, 0.0F, kSteps - 1.0F));
}

// Gives each particle one size of the NLOS bias, by the quantile of its error. A pose behind heavy walls
// then pays for their prior once, and not with each range.
class SizeChoice {
 public:
  explicit SizeChoice(const NlosBiasClasses::Values& probabilities) {
    double below = 0.0;
    for (int size = 0; size < kSizes - 1; ++size) {
      below += probabilities[size] + probabilities[size + kSizes];
      const double share = std::clamp(below, 1e-9, 1.0 - 1e-9);
      limits_[size] = static_cast<float>(kLogisticScale * std::log(share / (1.0 - share)));
    }
  }

  int of(const Particle& p) const {
    int size = 0;
    for (const float limit : limits_) size += p.errors[kNlosBiasSize] > limit;
    return size;
  }

 private:
  static constexpr double kLogisticScale =
      0.59;  // This logistic distribution is within 0.01 of the normal one.
  std::array<float, kSizes - 1> limits_;
};

// The weight of the particles of each size. A class is judged at the poses of its own particles, because the
// others have moved to where their size fits, and would confirm whichever size leads.
struct SizeWeights {
  std::array<double, kSizes> own = {};
  double all = 0.0;
  bool is_used = false;

  void add(int size, double weight) {
    own[size] += weight;
    all += weight;
    is_used = true;
  }
  double of_class(int number) const { return own[number % kSizes] + kLeastWeight * all; }
};

}  // namespace

std::vector<float> predict_range(const MonteCarloModel& model, const std::vector<Particle>& particles,
                                 const std::vector<float>& weights, const LocatedRange& range,
                                 const Vector2& antenna, const Vector2& origin, NlosBiasClasses& nlos_bias) {
  const ObstacleStatistics& statistics = model.site.statistics;
  const auto offset_sigma = static_cast<float>(model.with_wheels[kRangeOffset]);
  Fan fan(model.site, range.other,
          std::max(range.value, 0.0) + kShortestError * (range.sigma + offset_sigma));
  const Eigen::Vector2f other = (range.other - origin).cast<float>();
  const Eigen::Vector2f arm = antenna.cast<float>();
  const auto square_height = static_cast<float>(square(range.height));

  // The particles fall into few cells of a table, so the densities are computed only for those.
  std::vector<std::array<std::uint16_t, kRays>> cells(particles.size());
  const SizeChoice sizes(nlos_bias.probabilities(statistics));
  std::vector<SizeWeights> in_cells((kMostObstacles + 1) * kSteps);
  SizeWeights in_all;
  for (std::size_t k = 0; k < particles.size(); ++k) {
    const Particle& p = particles[k];
    const float x = p.x + p.c * arm.x() - p.s * arm.y() - other.x();
    const float y = p.y + p.s * arm.x() + p.c * arm.y() - other.y();
    const float expected =
        std::sqrt(x * x + y * y + square_height) + offset_sigma * with_heavy_tails(p.errors[kRangeOffset]);
    const int step = step_of(static_cast<float>((range.value - expected) / range.sigma));
    const std::array<int, kRays> counts = step == 0 ? std::array<int, kRays>{} : fan.count_to(x, y);
    const int size = sizes.of(p);
    in_all.add(size, weights[k]);
    for (int ray = 0; ray < kRays; ++ray) {
      cells[k][ray] = static_cast<std::uint16_t>(counts[ray] * kSteps + step);
      in_cells[cells[k][ray]].add(size, weights[k] / kRays);
    }
  }

  NlosBiasClasses::Values of_classes = {};
  const double saturation = nlos_bias.saturation(statistics);
  std::vector<std::array<float, kSizes>> table(in_cells.size());
  for (std::size_t cell = 0; cell < in_cells.size(); ++cell) {
    if (!in_cells[cell].is_used) continue;
    const auto count = static_cast<int>(cell / kSteps);
    const double error = range.sigma * error_at(static_cast<int>(cell % kSteps));
    for (int k = 0; k < NlosBiasClasses::kCount; ++k) {
      const double density = range_density(statistics, k, error, range.sigma, count);
      const double share = k < kSizes ? 1.0 - saturation : saturation;
      table[cell][k % kSizes] += static_cast<float>(share * density / kRays);
      of_classes[k] += density * in_cells[cell].of_class(k) / in_all.of_class(k);
    }
  }
  nlos_bias.weigh(statistics, of_classes,
                  range.share * model.tuning.independent_travel_m / statistics.nlos_bias_travel_m);

  std::vector<float> densities(particles.size());
  for (std::size_t k = 0; k < particles.size(); ++k) {
    const int size = sizes.of(particles[k]);
    for (const std::uint16_t cell : cells[k]) densities[k] += table[cell][size];
  }
  return densities;
}

}  // namespace dgorl::monte_carlo
