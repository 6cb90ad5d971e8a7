// How much one obstacle of a site lengthens a range. That size differs by a factor of a hundred between
// chairs and masonry, so it has classes. Every range weighs them, by its scatter as well as by its mean.
#pragma once

#include <array>

#include "dgorl/obstacles/site.hpp"

namespace dgorl {

// The evidence for each class. Each size is twice the one before, and one is the typical size.
//
// Each size also has a class whose NLOS bias saturates. A lidar draws furniture as many pieces and an unseen
// room as one, and only the least hindered signals pass many walls. Two obstacles then add as much as in the
// proportional class.
class NlosBiasClasses {
 public:
  static constexpr int kSizes = 8, kTypical = 3, kCount = 2 * kSizes;
  using Values = std::array<double, kCount>;

  // Returns the evidence that has led from the prior to an estimate of the size.
  static NlosBiasClasses around(const ObstacleStatistics& statistics, const ObstacleBias& estimate);
  static double size_of(const ObstacleStatistics& statistics, int number) {
    return std::ldexp(statistics.nlos_bias_m, number % kSizes - kTypical);
  }
  // Returns as how many obstacles a `count` acts on a site that saturates with some probability.
  static double acting_count(double count, double saturation);

  // Adds a range that has these `densities`, and counts as a `share` of an independent one.
  void weigh(const ObstacleStatistics& statistics, const Values& densities, double share);

  Values probabilities(const ObstacleStatistics& statistics) const;
  // Returns the geometric mean of the size [m], which unlikely classes hardly change.
  double likely_size(const ObstacleStatistics& statistics) const;
  double mean_square_size(const ObstacleStatistics& statistics) const;
  double saturation(const ObstacleStatistics& statistics) const;

 private:
  Values log_likelihoods_ = {};
};

// Obstacles hide the direct path with the probability `share`. The range then follows a reflection, whose
// NLOS bias is exponential with this `mean` [m].
struct Detour {
  double share = 0.0, mean = 1.0;

  // The map has an expected `count` of obstacles on the link. They usually add this `nlos_bias` [m].
  static Detour behind(double count, double nlos_bias);
};

// Returns the probability density [1/m] of the `error` [m] of a range under one class. That error is beyond
// its distance and its offsets. The map has an expected `count` of obstacles on its link. Either the signal
// passes them, or their NLOS bias is exponential. A person may block any link, and a few ranges follow a
// reflection. All else adds noise with the standard deviation `sigma` [m].
double range_density(const ObstacleStatistics& statistics, int number, double error, double sigma,
                     double count);

}  // namespace dgorl
