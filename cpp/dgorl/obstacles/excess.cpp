#include "dgorl/obstacles/excess.hpp"

#include <algorithm>
#include <numeric>

#include "dgorl/links/nlos.hpp"

namespace dgorl {
namespace {

constexpr double kPassingShare = kBlockedTime / (kClearTime + kBlockedTime);
constexpr double kOutlierDensity = 2e-4;  // One range in 250 lies anywhere within 20 m [1/m].
constexpr double kNegligibleMean = 0.05;  // An exponential with this mean, in sigmas of the noise, is zero.
// Only this share of the links that the map shows blocked has an excess. Other obstacles are low or of glass,
// or the line only grazes them. Without it, a few such links would pass for light walls, which misleads far
// more than walls that are taken for too heavy.
constexpr double kOpaqueShare = 0.7;
// Each obstacle hides the direct path with this probability. The range then follows a reflection, whose
// excess is so many times longer. In a real office, one in 20 ranges behind several walls is 18 m too long.
constexpr double kDetourShare = 0.02, kDetourFactor = 8.0;
// A saturating excess grows with this power of the count, and so few sites are expected to have one.
constexpr double kSaturationPower = 0.4, kSaturationLogOdds = -1.5;
const double kClassStep = std::log(2.0);

double normal_density(double x, double sigma) {
  return std::exp(-0.5 * square(x / sigma)) / (sigma * std::sqrt(2.0 * kPi));
}

// Returns the density of the sum of normal noise and an exponential with some mean.
double skewed_density(double x, double sigma, double mean) {
  if (mean < kNegligibleMean * sigma) return normal_density(x - mean, sigma);
  const double ratio = sigma / mean;
  const double argument = (ratio - x / sigma) / std::sqrt(2.0);
  if (argument > 20.0) return 0.0;  // The factors below would overflow and underflow.
  return 0.5 / mean * std::exp(0.5 * square(ratio) - x / mean) * std::erfc(argument);
}

double log_prior_of_size(const ObstacleStatistics& statistics, int number) {
  const double log_ratio = std::log(ExcessClasses::size_of(statistics, number) / statistics.excess_m);
  return -0.5 * square(log_ratio / statistics.excess_log_sigma);
}

}  // namespace

Detour Detour::behind(double count, double excess) {
  return {std::min(kDetourShare * count, 0.5), kDetourFactor * excess};
}

double range_density(const ObstacleStatistics& statistics, int number, double error, double sigma,
                     double count) {
  const auto with_people = [&](double mean) {
    const double alone = skewed_density(error, sigma, mean);
    return alone + kPassingShare * (skewed_density(error, sigma, mean + kTypicalExcess) - alone);
  };
  const double clear = with_people(0.0);
  if (count == 0.0) return clear + kOutlierDensity;
  const double acting = ExcessClasses::acting_count(std::max(count, 1.0), number >= ExcessClasses::kSizes);
  const double mean = ExcessClasses::size_of(statistics, number) * acting;
  const double direct = with_people(mean);
  const Detour detour = Detour::behind(count, mean);
  const double blocked = direct + detour.share * (skewed_density(error, sigma, detour.mean) - direct);
  return clear + kOpaqueShare * std::min(count, 1.0) * (blocked - clear) + kOutlierDensity;
}

double ExcessClasses::acting_count(double count, double saturation) {
  if (saturation == 0.0) return count;
  const double saturated =
      2.0 * std::pow(0.5 * std::max(count, 1.0), kSaturationPower) * std::min(count, 1.0);
  return count + saturation * (saturated - count);
}

ExcessClasses ExcessClasses::around(const ObstacleStatistics& statistics, const ObstacleExcess& estimate) {
  const double size = std::max(estimate.mean, size_of(statistics, 0));
  const double variance = std::clamp(estimate.variance / square(size), square(0.5 * kClassStep),
                                     square(statistics.excess_log_sigma));
  ExcessClasses out;
  for (int k = 0; k < kCount; ++k)
    out.log_likelihoods_[k] =
        -0.5 * square(std::log(size_of(statistics, k) / size)) / variance - log_prior_of_size(statistics, k);
  return out;
}

void ExcessClasses::weigh(const ObstacleStatistics& statistics, const Values& densities, double share) {
  const double kept = std::exp(-share / statistics.excess_memory);
  for (int k = 0; k < kCount; ++k)
    log_likelihoods_[k] = kept * log_likelihoods_[k] + share * std::log(densities[k]);
}

ExcessClasses::Values ExcessClasses::probabilities(const ObstacleStatistics& statistics) const {
  Values out = log_likelihoods_;
  for (int k = 0; k < kCount; ++k)
    out[k] += log_prior_of_size(statistics, k) + (k < kSizes ? 0.0 : kSaturationLogOdds);
  const double best = *std::max_element(out.begin(), out.end());
  for (double& each : out) each = std::exp(each - best);
  const double total = std::accumulate(out.begin(), out.end(), 0.0);
  for (double& each : out) each /= total;
  return out;
}

double ExcessClasses::likely_size(const ObstacleStatistics& statistics) const {
  const Values shares = probabilities(statistics);
  double steps = 0.0;
  for (int k = 0; k < kCount; ++k) steps += shares[k] * (k % kSizes - kTypical);
  return statistics.excess_m * std::exp2(steps);
}

double ExcessClasses::mean_square_size(const ObstacleStatistics& statistics) const {
  const Values shares = probabilities(statistics);
  double sum = 0.0;
  for (int k = 0; k < kCount; ++k) sum += shares[k] * square(size_of(statistics, k));
  return sum;
}

double ExcessClasses::saturation(const ObstacleStatistics& statistics) const {
  const Values shares = probabilities(statistics);
  return std::accumulate(shares.begin() + kSizes, shares.end(), 0.0);
}

}  // namespace dgorl
