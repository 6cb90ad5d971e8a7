// Odometry faults: the times in which a robot does not move as its odometry reports. The tracker finds them,
// and every factor graph uses them.
#pragma once

#include <vector>

#include "dgorl/motion/segment.hpp"

namespace dgorl {

// A stalled robot stands, whatever its wheels report. One whose odometry is lost slips, or is pushed. One
// that is lifted or hit hard also turns in ways that its gyro misses.
enum class Wheels : std::uint8_t { kRolling, kStalled, kLost, kLifted };

struct OdometryFault {
  double start, end;  // [s]; the end is infinite while it lasts
  Wheels wheels;
  // The noise that it adds to the position [m/sqrt(s)], and to the heading without and with a gyro
  // [rad/sqrt(s)].
  double position_noise, heading_noise, gyro_noise;

  // Returns the variances that it adds to a step.
  Vector3 variances(double duration, bool has_gyro) const {
    return duration *
           Vector3(position_noise, position_noise, has_gyro ? gyro_noise : heading_noise).cwiseAbs2();
  }
};

using OdometryFaults = std::vector<OdometryFault>;

// Returns what remains of a reported motion or twist in a stall.
inline Vector3 in_stall(const Vector3& reported, bool has_gyro) {
  return {0.0, 0.0, has_gyro ? reported.z() : 0.0};
}

// Returns whether a robot is stalled from a keyframe to the next.
bool is_stalled(const OdometryFaults& odometry_faults, std::int64_t keyframe);

// Corrects the motion and the information of the odometry from a keyframe to the next.
void apply_odometry_faults(const OdometryFaults& odometry_faults, std::int64_t keyframe, bool has_gyro,
                           Vector3& motion, Matrix3& information);

}  // namespace dgorl
