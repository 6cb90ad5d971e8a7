#include "dgorl/obstacles/nlos_bias.hpp"

#include <algorithm>
#include <numeric>

#include "dgorl/links/nlos.hpp"

namespace dgorl {
namespace {

constexpr double kPassingShare = kBlockedTime / (kClearTime + kBlockedTime);
constexpr double kOutlierDensity = 2e-4;  // One range in 250 lies anywhere within 20 m [1/m].
constexpr double kNegligibleMean = 0.05;  // An exponential with this mean, in sigmas of the noise, is zero.
// Only this share of the links that the map shows blocked has an NLOS bias. Other obstacles are low or of
// glass, or the line only grazes them. Without it, a few such links would pass for light walls, which
// misleads far more than walls that are taken for too heavy.
constexpr double kOpaqueShare = 0.7;
// Each obstacle hides the direct path with this probability. The range then follows a reflection, whose
// NLOS bias is so many times longer. In a real office, one in 20 ranges behind several walls is 18 m too
// long.
constexpr double kDetourShare = 0.02, kDetourFactor = 8.0;
// A saturating NLOS bias grows with this power of the count, and so few sites are expected to have one.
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
  const double log_ratio = std::log(NlosBiasClasses::size_of(statistics, number) / statistics.nlos_bias_m);
  return -0.5 * square(log_ratio / statistics.nlos_bias_log_sigma);
}

}  // namespace

Detour Detour::behind(double count, double nlos_bias) {
  return {std::min(kDetourShare * count, 0.5), kDetourFactor * nlos_bias};
}

double range_density(const ObstacleStatistics& statistics, int number, double error, double sigma,
                     double count) {
  const auto with_people = [&](double mean) {
    const double alone = skewed_density(error, sigma, mean);
    return alone + kPassingShare * (skewed_density(error, sigma, mean + kTypicalNlosBias) - alone);
  };
  const double clear = with_people(0.0);
  if (count == 0.0) return clear + kOutlierDensity;
  const double acting =
      NlosBiasClasses::acting_count(std::max(count, 1.0), number >= NlosBiasClasses::kSizes);
  const double mean = NlosBiasClasses::size_of(statistics, number) * acting;
  const double direct = with_people(mean);
  const Detour detour = Detour::behind(count, mean);
  const double blocked = direct + detour.share * (skewed_density(error, sigma, detour.mean) - direct);
  return clear + kOpaqueShare * std::min(count, 1.0) * (blocked - clear) + kOutlierDensity;
}

double NlosBiasClasses::acting_count(double count, double saturation) {
  if (saturation == 0.0) return count;
  const double saturated =
      2.0 * std::pow(0.5 * std::max(count, 1.0), kSaturationPower) * std::min(count, 1.0);
  return count + saturation * (saturated - count);
}

NlosBiasClasses NlosBiasClasses::around(const ObstacleStatistics& statistics, const ObstacleBias& estimate) {
  const double size = std::max(estimate.mean, size_of(statistics, 0));
  const double variance = std::clamp(estimate.variance / square(size), square(0.5 * kClassStep),
                                     square(statistics.nlos_bias_log_sigma));
  NlosBiasClasses out;
  for (int k = 0; k < kCount; ++k)
    out.log_likelihoods_[k] =
        -0.5 * square(std::log(size_of(statistics, k) / size)) / variance - log_prior_of_size(statistics, k);
  return out;
}

void NlosBiasClasses::weigh(const ObstacleStatistics& statistics, const Values& densities, double share) {
  const double kept = std::exp(-share / statistics.nlos_bias_memory);
  for (int k = 0; k < kCount; ++k)
    log_likelihoods_[k] = kept * log_likelihoods_[k] + share * std::log(densities[k]);
}

NlosBiasClasses::Values NlosBiasClasses::probabilities(const ObstacleStatistics& statistics) const {
  Values out = log_likelihoods_;
  for (int k = 0; k < kCount; ++k)
    out[k] += log_prior_of_size(statistics, k) + (k < kSizes ? 0.0 : kSaturationLogOdds);
  const double best = *std::max_element(out.begin(), out.end());
  for (double& each : out) each = std::exp(each - best);
  const double total = std::accumulate(out.begin(), out.end(), 0.0);
  for (double& each : out) each /= total;
  return out;
}

double NlosBiasClasses::likely_size(const ObstacleStatistics& statistics) const {
  const Values shares = probabilities(statistics);
  double steps = 0.0;
  for (int k = 0; k < kCount; ++k) steps += shares[k] * (k % kSizes - kTypical);
  return statistics.nlos_bias_m * std::exp2(steps);
}

double NlosBiasClasses::mean_square_size(const ObstacleStatistics& statistics) const {
  const Values shares = probabilities(statistics);
  double sum = 0.0;
  for (int k = 0; k < kCount; ++k) sum += shares[k] * square(size_of(statistics, k));
  return sum;
}

double NlosBiasClasses::saturation(const ObstacleStatistics& statistics) const {
  const Values shares = probabilities(statistics);
  return std::accumulate(shares.begin() + kSizes, shares.end(), 0.0);
}

}  // namespace dgorl
