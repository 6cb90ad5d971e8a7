// How much one obstacle of a site lengthens a range. That size differs by a factor of a hundred between
// chairs and masonry, so it has classes. Every range weighs them, by its scatter as well as by its mean.
#pragma once

#include <array>

#include "dgorl/obstacles/site.hpp"

namespace dgorl {

// Returns the probability density [1/m] of the `error` [m] of a range, beyond its distance and its offsets.
// The map has an expected `count` of obstacles on its link. Either the signal passes them, or each adds
// `size` [m] on average, in an exponential sum. A person may block any link, and a few ranges follow a
// reflection. All else adds noise with the standard deviation `sigma` [m].
double range_density(double error, double sigma, double count, double size);

// The evidence for each class. Each has twice the size of the one before, and one has the typical size.
class ExcessClasses {
 public:
  static constexpr int kCount = 8, kTypical = 3;
  using Values = std::array<double, kCount>;

  // Returns the evidence that has led from the prior to an estimate of the size.
  static ExcessClasses around(const ObstacleStatistics& statistics, const ObstacleExcess& estimate);
  static double size_of(const ObstacleStatistics& statistics, int number) {
    return std::ldexp(statistics.excess_m, number - kTypical);
  }

  // Adds a range that has these `densities`, and counts as a `share` of an independent one.
  void weigh(const ObstacleStatistics& statistics, const Values& densities, double share);

  Values probabilities(const ObstacleStatistics& statistics) const;
  // Returns the geometric mean of the size [m], which unlikely classes hardly change.
  double likely_size(const ObstacleStatistics& statistics) const;
  double mean_square_size(const ObstacleStatistics& statistics) const;

 private:
  Values log_likelihoods_ = {};
};

}  // namespace dgorl
