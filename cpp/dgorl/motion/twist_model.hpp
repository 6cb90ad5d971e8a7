// An autoregressive model of a robot's twist, which is fitted to its recent odometry and used for prediction.
#pragma once

#include <vector>

#include "dgorl/motion/motion.hpp"

namespace dgorl {

// Each component of the twist evolves between samples as u' = mean + persistence (u - mean) + e + d.
// The error e ~ N(0, noise) is independent for each sample, while d ~ N(0, drift) is common to all predicted
// samples.
struct TwistModel {
  using Array = Eigen::Array3d;

  // `mean` is in [m/s, m/s, rad/s], and the two variances are in the squares of these units.
  Array mean, persistence, noise, drift;
  double length;             // duration of a sample [s]
  double position, heading;  // odometry variances per second [m^2/s, rad^2/s]
};

// The twist samples of one trajectory segment. A sample collects whole odometry rows until one reaches a
// keyframe time.
class TwistHistory {
 public:
  // Appends the next step. A step that was not measured, such as a bridged gap, discards the current sample.
  void append(const Step& step, bool measured);
  // Discards the samples that end at or before a timestamp.
  void forget(double stamp);
  // Fits the model for a prediction from `from` to `stamp` [s]. It uses the samples between `stamp` -
  // kFitHistory and `from`. `twist` is the odometry twist at `from`.
  TwistModel twist_model(const Vector3& twist, double from, double stamp, const MotionModel& model) const;

 private:
  struct Sample {
    double start = 0.0, end = 0.0;
    Vector3 mean = Vector3::Zero();  // mean twist of the sample
    Vector3 last = Vector3::Zero();  // twist of its last row
    double position = 0.0, heading = 0.0;
  };

  std::vector<Sample> samples_;
  Sample open_;
};

// Length of the fitted history [s]. Raw data is kept longer than this, however short the sliding window is.
constexpr double kFitHistory = 30.0;

}  // namespace dgorl
