// The difference between the two directions of a ranging link.
//
// In single-sided two-way ranging, unequal crystals make a range too long in one direction and too short by
// the same amount in the other. Half the difference between successive ranges in opposite directions measures
// that error without any pose.
#pragma once

#include <array>
#include <cstdint>
#include <limits>

namespace dgorl {

class Asymmetry {
 public:
  // Takes the next range [m], and returns its error due to its direction [m]. `speed` [m/s] bounds the rate
  // at which the distance changes.
  double update(double stamp, double range, double sigma, bool is_reversed, double speed);

 private:
  static constexpr int kKept = 31;
  struct Sample {
    double stamp = -std::numeric_limits<double>::infinity(), range = 0.0;
  };

  std::array<Sample, 2> newest_ = {};     // one for each direction
  std::array<float, kKept> halves_ = {};  // the latest half differences, forward minus reversed [m]
  std::int64_t count_ = 0;
  // Crystals drift slowly, so this median does not follow a jump. That is the fault of one direction.
  double settled_ = 0.0;
  double error_ = 0.0;
};

}  // namespace dgorl
