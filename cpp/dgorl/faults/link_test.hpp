// Judges from the innovations of one link how much it suggests a faulty robot.
//
// The innovations of a link all share one prediction error, so they are not independent
// evidence. The test follows their level, and judges the stretch since the level last jumped as one
// observation.
#pragma once

#include <array>
#include <cstdint>
#include <limits>

namespace dgorl {

// Identifies a link: its source, both members and its pair of antennas. Relative poses come after the last
// source, with one link for each axis.
using LinkKey = std::array<std::int64_t, 4>;

// One measurement compared with its prediction. The unit is the measurement's standard deviation.
struct Innovation {
  double stamp;
  double excess;          // positive if the measured distance is longer than predicted
  double predicted;       // variance of the prediction
  double per_metre;       // change of the measurement with the distance
  double nlos_share;      // prior probability of NLOS, or zero if this kind of measurement is never blocked
  double radio_log_odds;  // evidence for NLOS from the radio itself
  // The share of the odometry noise that is usual. The tracker can explain a fault by a sudden rise of that
  // noise.
  double usual_share = 1.0;
  // The probability that mapped obstacles hide the direct path, and the mean NLOS bias of the reflection.
  double detour_share = 0.0, detour_mean = 1.0;
  double samples = 1.0;  // the number of measurements that agree on it
};

struct LinkTest {
  double last_step = 0.0, samples = 0.0;  // the last jump of the level, and the measurements since then
  double stamp = -std::numeric_limits<double>::infinity();
  double level = 0.0, variance = 0.0;  // the current excess, and its variance
  double predicted = 0.0;              // variance of the prediction after the last measurement
  double onset = 0.0;                  // 1 right after an upward jump, and fading with time
  // The recent change of the excess apart from isolated jumps, and the variance that odometry noise gives it.
  double drift = 0.0, drift_variance = 0.0;
  double strain = 0.0;  // the evidence for a fault that earlier drift has accumulated
  double nlos_log_odds = -1.0;
  // The log likelihood ratio of a faulty robot against a sound one that is in the open, or behind an
  // obstacle.
  double fault_in_open = 0.0, fault_behind_obstacle = 0.0;
  double failing_since = 0.0, failures = 0.0;  // the current run of measurements that suggest a fault

  void observe(const Innovation& innovation);
  // Records that the tracker has used the last measurement, which has moved the prediction by `change`.
  void absorb(double change, double remaining_variance);
  // Records that the link has become clear. An NLOS bias may fade gradually, which is no drift of the robots.
  void end_nlos_bias();

 private:
  bool is_blocked() const { return nlos_log_odds > 0.0; }
  void follow_level(const Innovation& innovation);
  void judge(const Innovation& innovation, double dt);
};

}  // namespace dgorl
