// Converts odometry to motion increments with noise. This is the paper's motion model f, adapted to real
// wheel odometry.
//
// Odometry is integrated as piecewise constant twists. Unless a step states its own covariance, its variances
// grow with its duration t, its length l and its turn a:
//
// Q = diag(q_p^2 t + q_f^2 l, q_p^2 t + q_l^2 l, q_t^2 t + q_r^2 |a| + q_m^2 l)
#pragma once

#include <cstdint>
#include <vector>

#include "dgorl/elimination/arrays.hpp"
#include "dgorl/se2.hpp"

namespace dgorl {

constexpr double kKeyframesPerSecond = 2.0;  // Keyframes are at multiples of 0.5 s on the robot's clock.
constexpr double kMaxBridgedGap = 1.0;       // A longer odometry gap [s] ends a trajectory segment.

constexpr double kDiscontinuityFactor =
    5.0;  // Motion that exceeds the speed limits by this factor is an odometry discontinuity.
// The discontinuity test treats shorter rows as this long [s], because timestamps can arrive in bursts.
constexpr double kMinRowDuration = 0.1;

// A robot stays on the arc of a displacement for this long [s] from either end.
constexpr double kOnArc = 0.5;
// The largest change of the twist that the limits allow is this many standard deviations.
constexpr double kLimitSigmas = 4.0;

// Rows closer than this [s] count as contiguous. A double resolves a Unix timestamp only to 0.24
// microseconds.
constexpr double kRounding = 1e-6;

// The settings of dgorl.configuration.Motion, in the same order.
struct MotionModel {
  double linear_scale, angular_scale, lag;
  double heading_per_second, heading_per_radian, heading_per_metre;
  double forward_per_metre, lateral_per_metre, position_per_second;
  double maximum_speed, maximum_turn_rate, predicted_speed_sigma, predicted_turn_rate_sigma;
  double gyro_per_second, gyro_per_radian;
};

// What a step rests on: odometry, nothing but the twist before a gap, a jump that may not be motion, or the
// assumption that a robot stays in its place while it is switched off.
enum class StepKind : std::uint8_t { kMeasured, kGap, kJump, kOff };

// A constant-twist motion over [start, end], with the covariance of its right perturbation. `origin` is the
// start of the odometry row that made the step available. For a gap or a freeze, that is the row after it.
struct Step {
  double start, end, origin;
  Vector3 delta;
  Matrix3 covariance;
  bool gyro = false;  // whether a gyro measured the turn
  StepKind kind = StepKind::kMeasured;
  // A displacement says nothing about the path between its ends. The robot may leave the arc at this speed
  // [m/s], as a standard deviation.
  double detour_speed = 0.0;
};

// One odometry measurement as it was reported, called a row. It covers the time [start, end] in seconds. The
// epoch changes when the robot's odometry restarts.
struct OdometryRow {
  double start, end;
  std::int64_t epoch;
  bool twist;            // true if the values are a twist (v, 0, omega), false for a displacement
  Vector3 values;        // [m/s, m/s, rad/s] or [m, m, rad]
  double covariance[6];  // upper triangle of a displacement's covariance in its starting frame, or NaN
  bool gyro;             // whether a gyro measured the turn
};

constexpr double kOutage = 5.0;  // A longer displacement [s] bridges an outage.

// A slower robot [m/s] neither changes the errors of a radio link nor shows its heading.
constexpr double kParkedSpeed = 0.02;
constexpr double kTurnRadius = 0.3;  // A turn counts like the travel of a point at this distance [m].

// Returns whether a motion (x, y, heading) in some seconds is a standstill.
inline bool is_parked(const Vector3& motion, double seconds) {
  return motion.head<2>().norm() + kTurnRadius * std::abs(motion.z()) < kParkedSpeed * seconds;
}

// Returns the newest keyframe at or before a timestamp.
std::int64_t keyframe_before(double stamp);

Pose exp(const Vector3& twist);     // the pose that a twist reaches in unit time
Vector3 log(const Vector3& delta);  // the twist that reaches `delta` in unit time
// Returns the first `share` (0 to 1) of a constant-twist motion.
Vector3 fraction_of(const Vector3& delta, double share);

// Returns whether a row is far too fast to be the motion in its own time. It may be a reset, a pose
// correction, or odometry that catches up.
bool is_discontinuity(const OdometryRow& row, const MotionModel& model);

// Returns whether a discontinuity is only a jump of the heading. Any robot can have made such a turn in the
// last seconds, whereas a jump of the position needs a search.
bool is_heading_jump(const OdometryRow& row, const MotionModel& model);

// Converts a row to a step. It applies the configured scales and delay, and computes the covariance.
Step to_step(const OdometryRow& row, const MotionModel& model);

// Returns the part of a step after a timestamp within it.
Step part_after(const Step& step, double stamp);

// Returns Ad(d^-1), which maps a right perturbation from the start of the motion d to its end.
Matrix3 inverse_adjoint(const Pose& d);

// A composition of consecutive motions. Appending d with the noise Q updates the covariance S of the right
// perturbation to Ad(d^-1) S Ad(d^-1)' + Q.
struct UncertainMotion {
  Pose delta;
  Matrix3 covariance = Matrix3::Zero();

  void append(const Pose& d, const Matrix3& q);
};

// Returns the poses start, start * d1, start * d1 * d2, and so on.
std::vector<Vector3> chain(const Pose& start, const Rows<3>& deltas);

}  // namespace dgorl
