// Judges one link from its innovations: whether it is blocked, and how much it suggests a faulty robot.
//
// The innovations of a link that is left out all share one prediction error, so they are not independent
// evidence. The test follows their level, and judges the stretch since the level last jumped as one
// observation.
#pragma once

#include <limits>

namespace dgorl {

// One measurement compared with its prediction. The unit is the measurement's standard deviation.
struct Innovation {
  double stamp;
  double excess;          // positive if the measured distance is longer than predicted
  double predicted;       // variance of the prediction
  double per_metre;       // change of the measurement with the distance
  double nlos_share;      // prior probability of NLOS, or zero if this kind of measurement is never blocked
  double radio_log_odds;  // evidence for NLOS from the radio itself
  bool is_burst;          // whether the link filter has seen it jump up
};

struct LinkTest {
  // The times between which the link turned out to be blocked, because its level then dropped for good.
  double blocked_from = 0.0, blocked_until = 0.0;
  // The starts of the current stretch and of the one before it, and the step between their levels.
  double began = 0.0, began_before = 0.0, last_step = 0.0, samples = 0.0;
  double stamp = -std::numeric_limits<double>::infinity();
  double level = 0.0, variance = 0.0;  // the current excess, and its variance
  double predicted = 0.0;              // variance of the prediction after the last measurement
  double onset = 0.0;                  // 1 right after an upward jump, and fading with time
  // The recent change of the excess apart from isolated jumps, and the variance that odometry noise gives it.
  double drift = 0.0, drift_variance = 0.0;
  double strain = 0.0;  // the evidence for a fault that earlier drift has accumulated
  double nlos_log_odds = -1.0;
  // The log likelihood ratio of a faulty robot against a healthy one that is in the open, or behind an
  // obstacle.
  double fault_in_open = 0.0, fault_behind_obstacle = 0.0;
  double failing_since = 0.0, failures = 0.0;  // the current run of measurements that suggest a fault

  bool is_blocked() const { return nlos_log_odds > 0.0; }
  void observe(const Innovation& innovation);
  // Records that the filter has used the last measurement, which has moved the prediction by `change`.
  void absorb(double change, double remaining_variance);

 private:
  void follow_level(const Innovation& innovation);
  void judge(const Innovation& innovation, double dt);
};

}  // namespace dgorl
