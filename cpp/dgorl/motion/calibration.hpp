// The odometry calibration model, which maps reported motion to actual motion.
#pragma once

#include <array>

#include "dgorl/motion/motion.hpp"

namespace dgorl {

// The sensor that measured a turn. A gyro's bias is unknown until the robot has first been at rest.
enum class TurnSource { kOdometry, kGyro, kGyroBeforeRest };

// The systematic errors of one robot's odometry. All values are zero for perfect odometry.
struct OdometryCalibration {
  // The number of values, and the indices of some of them.
  static constexpr int kSize = 13, kForward = 0, kDriving = 1, kInPlace = 2, kGyroScale = 7, kGyroBias = 8,
                       kLag = 10;
  static constexpr int kTurnScales[] = {kDriving, kInPlace, 3, kGyroScale};
  // A turn with a smaller radius [m] counts as turning in place, where wheels slip differently.
  static constexpr double kInPlaceRadius = 0.1;

  // Natural logarithms of actual over reported motion: for the forward speed, the turn rate while driving,
  // and the turn rate in place. `asymmetry` is added for left turns and subtracted for right turns.
  double forward, driving, in_place, asymmetry;
  // Rotation that is reported but does not happen, per distance [rad/m] and per time [rad/s].
  double curvature, yaw_rate_bias;
  double creep;  // fraction of the reported rotation that is spurious when the robot is nearly stationary
  double gyro_scale, gyro_bias;  // replace the turn scales and `yaw_rate_bias` where a gyro measured the turn
  double gyro_start_bias;        // adds to `gyro_bias` until the robot has first been at rest [rad/s]
  double lag;                    // delay of the actual motion behind the reported motion [s]
  Vector2 lever_arm;             // forward and left offset of the sensors from their configured position [m]

  OdometryCalibration() : OdometryCalibration(std::array<double, kSize>{}.data()) {}
  explicit OdometryCalibration(const double* p)
      : forward(p[0]),
        driving(p[1]),
        in_place(p[2]),
        asymmetry(p[3]),
        curvature(p[4]),
        yaw_rate_bias(p[5]),
        creep(p[6]),
        gyro_scale(p[7]),
        gyro_bias(p[8]),
        gyro_start_bias(p[9]),
        lag(p[kLag]),
        lever_arm(p[kLag + 1], p[kLag + 2]) {}

  // Returns the values in the order of the constructor's argument.
  std::array<double, kSize> values() const {
    return {forward,    driving,   in_place,        asymmetry, curvature,     yaw_rate_bias, creep,
            gyro_scale, gyro_bias, gyro_start_bias, lag,       lever_arm.x(), lever_arm.y()};
  }

  // Returns the parameters that apply to a turn that this sensor measured.
  OdometryCalibration with_turn_from(TurnSource source) const {
    OdometryCalibration out = *this;
    if (source == TurnSource::kOdometry) return out;
    out.driving = out.in_place = gyro_scale;
    out.yaw_rate_bias = gyro_bias + (source == TurnSource::kGyroBeforeRest ? gyro_start_bias : 0.0);
    out.asymmetry = out.curvature = out.creep = 0.0;
    return out;
  }

  // Returns the index of the scale that mainly applies to the turn of a twist.
  static int turn_scale_of(const Vector3& twist, bool has_gyro) {
    return has_gyro                                                        ? kGyroScale
           : twist.head<2>().norm() < kInPlaceRadius * std::abs(twist.z()) ? kInPlace
                                                                           : kDriving;
  }

  // The derivatives of an actual turn by the values of the same names.
  struct TurnDerivatives {
    double driving = 0.0, in_place = 0.0, asymmetry = 0.0, curvature = 0.0, yaw_rate_bias = 0.0, creep = 0.0;
  };

  // Returns the actual motion (x, y, theta) for a motion reported over a short duration [s]. A report of
  // exactly zero means that the robot is stationary, because a biased gyro would have reported some rotation.
  Vector3 corrected_motion(const Vector3& motion, double duration, TurnDerivatives* by = nullptr) const;

  // Like corrected_motion(), but returns the sensor pose, with the delay and the lever arm applied. `twist`
  // is the last reported twist.
  Vector3 sensor_pose(const Vector3& motion, double duration, const Vector3& twist) const;
};

}  // namespace dgorl
