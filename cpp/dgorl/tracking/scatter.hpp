// How the measurements that one median averages differ from each other.
//
// Their mean has so little white noise that its innovation mostly shows other errors. Their differences show
// that noise alone, once the motion between them is removed.
#pragma once

#include <algorithm>

namespace dgorl {

class Scatter {
 public:
  // Adds a value at a time [s]. Both should be relative to those of one measurement, which limits rounding.
  void add(double value, double time, double sigma) {
    const double weight = 1.0 / (sigma * sigma);
    weights_ += weight;
    values_ += weight * value;
    times_ += weight * time;
    value_squares_ += weight * value * value;
    products_ += weight * value * time;
    time_squares_ += weight * time * time;
  }

  // Returns the sum of the squared whitened residuals from the best line with this slope.
  double squares(double rate) const {
    const double sum = values_ - rate * times_;
    const double squares = value_squares_ - 2.0 * rate * products_ + rate * rate * time_squares_;
    return std::max(squares - sum * sum / weights_, 0.0);
  }

 private:
  double weights_ = 0.0, values_ = 0.0, times_ = 0.0;
  double value_squares_ = 0.0, products_ = 0.0, time_squares_ = 0.0;
};

}  // namespace dgorl
