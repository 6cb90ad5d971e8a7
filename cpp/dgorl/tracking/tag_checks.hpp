// Tests the two things that a tag's filter takes on trust: its top speed, and the positions of the anchors.
// If either is wrong, the filter explains the ranges by obstacles, and its covariance does not show that.
#pragma once

#include "dgorl/tracking/reader.hpp"

namespace dgorl {

class TagChecks {
 public:
  explicit TagChecks(double top_speed) : top_speed_(top_speed) {}

  // Takes the next range. `residual` [m] is that range minus the distance at which the filter has put the
  // tag. It is NaN if the tag is not found, or if the sensor is no anchor.
  void add(const Sighting& range, double residual);
  // Drops the links that have been silent since before this time [s].
  void forget(double before);

  // Whether a range has just changed faster than the top speed allows.
  bool is_too_fast() const { return newest_ < too_fast_until_; }
  // Whether the ranges of an anchor have a lasting misfit, and too few others confirm the position.
  bool has_anchor_misfit() const;

 private:
  enum class Fit { kUnknown, kFits, kShort, kLong };

  // Successive steps of a range in one direction, each of which exceeds the top speed by some meters.
  struct Run {
    int steps = 0;
    bool is_rising = false;
    double excess = 0.0, largest_excess = 0.0;
  };

  struct Link {
    std::int64_t key;
    double stamp;
    // The range at which the present step began.
    double step_stamp, step_range, step_height;
    Vector2 step_sensor;
    Run run = {};
    double residual = NAN;
    Fit fit = Fit::kUnknown;
    double misfit_s = 0.0;  // grows while the ranges do not fit, and shrinks while they do
  };

  void test_speed(Link& link, const Sighting& range);
  void test_fit(Link& link, const Sighting& range, double residual);
  Fit classify(const Observation& z, double residual) const;
  bool is_current(const Link& link) const;

  std::vector<Link> links_;
  double top_speed_, newest_ = -INFINITY, too_fast_until_ = -INFINITY, first_tested_ = INFINITY;
};

}  // namespace dgorl
