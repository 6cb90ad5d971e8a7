// The tracker's measurement models: what a hypothesis expects of a range, an RSSI value, a bearing or a pose.
#pragma once

#include "dgorl/tracking/mixture.hpp"
#include "dgorl/tracking/scatter.hpp"

namespace dgorl {

// Where one end of a measurement was, relative to its member's pose in the mixture and according to odometry.
struct SensorPlace {
  int member;  // The world has the index after the last member.
  // The pose and the twist at `shift` seconds before the timestamp. Only the rest of a lag is linearized.
  Vector3 offset = Vector3::Zero(), twist = Vector3::Zero();
  double shift = 0.0;
  int turn_scale = OdometryCalibration::kDriving;  // the scale that applies to these turns
  Vector2 antenna = Vector2::Zero();
  double noise = 0.0;   // the variance [m^2] of the odometry between the timestamp and the member's pose
  double detour = 0.0;  // see Segment::detour_at
};

// A range, an RSSI value or a bearing, in the unit of its factor.
struct Observation {
  int source;
  FactorType type;
  LinkKey link;
  SensorPlace a, b;
  double stamp, value, sigma;
  double height = 0.0;
  double added_variance = 0.0;       // from uncertain heights and unknown motion
  double added_slow_variance = 0.0;  // from the pose of a sensor that the mixture does not estimate
  bool is_polar = false;  // whether the errors are arcs around the sensor, which do not change a range
  bool has_outliers = true;
  double radio_log_odds = 0.0;                     // the radio's own evidence for NLOS
  std::vector<RowKey> averaged = {}, strays = {};  // the rows that it stands for; see medians.hpp
  bool has_heights = false;                        // whether it depends on the heights of its ends
  // The part of `height` that the members have reported [m], and its variance.
  double reported_height = 0.0, height_variance = 0.0;
  Scatter scatter = {};  // of the averaged rows

  double samples() const { return static_cast<double>(std::max<std::size_t>(averaged.size(), 1)); }
};

// A known or measured pose of the member b relative to the member a.
struct PoseObservation {
  SensorPlace a, b;
  PoseLink link;
  RowKey key;
};

struct FixObservation {
  SensorPlace place;
  Fix fix;
  // A known initial pose is a single fix without a source. It is in the factor graph too, under this key.
  std::optional<RowKey> key = {};
};

// The pose of a sensor in the common frame, with the derivatives of its x, y and heading by the states.
struct SensorPose {
  Pose pose;
  LinearForm rows[3];
  double rest = 0.0;  // the variance [m^2] of its position that the rows leave out
  Vector2 velocity = Vector2::Zero();
};

// `delay` is the parameter by which a measurement is older than its timestamp. Only radios and cameras have a
// `lever_arm`.
SensorPose locate_sensor(const Mixture& mixture, const Hypothesis& hypothesis, const SensorPlace& place,
                         int delay, bool has_lever_arm);

// The measured minus the expected value without the link's error, and the derivatives of the expected value.
struct Expectation {
  double residual;
  LinearForm row;
  double per_metre;     // the change of the value with the positions; negative if it falls with the distance
  double second_order;  // the variance of what the linearization leaves out
  double bend = 0.0;    // the part of that variance which successive ranges share
  double rate = 0.0;    // the change of the expected value per second
};

// Gives the parameters that a measurement depends on their states.
void activate_parameters(Mixture& mixture, const Observation& observation);

Expectation expect(const Mixture& mixture, const Hypothesis& hypothesis, const Observation& observation);

// Returns the three axes of a relative pose, each divided by its standard deviation.
std::array<Expectation, 3> expect(const Mixture& mixture, const Hypothesis& hypothesis,
                                  const PoseObservation& observation);

// Returns the product of `whiten` with x, y and the heading of a fix, without its lasting error.
std::array<Expectation, 3> expect(const Mixture& mixture, const Hypothesis& hypothesis,
                                  const FixObservation& observation, const FixSource& source,
                                  const Matrix3& whiten);

// Returns the covariance of the three whitened innovations of a relative pose or a fix.
Matrix3 innovation_covariance(const Hypothesis& hypothesis, const std::array<Expectation, 3>& axes);

}  // namespace dgorl
