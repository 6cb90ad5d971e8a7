// Finds stale ranges, which a driver repeats although the robots' motion should have changed them.
#pragma once

#include <cstdint>

namespace dgorl {

// Bit k says whether the range that came k ranges before the newest one is stale.
using StaleLabels = std::uint32_t;
constexpr int kLabeledRanges = 32;

class Staleness {
 public:
  // Takes the next range [m] with its standard deviation, and the sum of both robots' speeds [m/s]. Returns
  // the labels of the latest ranges, because a run of repetitions is recognized only after it has begun.
  StaleLabels update(double stamp, double range, double sigma, double speed);

 private:
  struct Sample {
    double stamp, range;
  };
  void follow_rate(const Sample& sample, double sigma);

  bool has_samples_ = false;
  Sample last_ = {}, recent_ = {}, older_ = {};  // The rate is measured from the older one.
  double rate_ = 0.0;                            // how fast the range has certainly been changing [m/s]
  int repeats_ = 0;                              // the length of the current run of identical values
  double expected_ = 0.0;                        // the change [m] that the rate predicts for that run
  StaleLabels labels_ = 0;
};

}  // namespace dgorl
