// Odometry whose pose freezes, as it does when a tracker is lost or a driver stalls.
#pragma once

#include <vector>

#include "dgorl/motion/motion.hpp"

namespace dgorl {

constexpr double kLongestFreeze = 8.0;  // A pose that repeats for longer [s] counts as a standstill.

inline bool repeats_pose(const OdometryRow& row) { return !row.twist && row.values.isZero(0.0); }

// Returns whether a step is as fast as only odometry is that catches up. The robot had the given twist
// before.
bool outruns_limits(const Step& step, const Vector3& twist, const MotionModel& model);

// Holds back the rows of a pose that has stopped changing faster than a robot can brake. Until the next rows
// show what happened, the odometry therefore counts as late, and not as a standstill.
class Freeze {
 public:
  // Returns whether a robot with the given twist cannot have been stationary in the next row.
  static bool is_abrupt(const OdometryRow& row, const Vector3& twist);

  Freeze(double start, const Vector3& twist) : start_(start), twist_(twist) {}

  double end() const { return held_.empty() ? start_ : held_.back().end; }
  // Takes the next row and its step if the pose is still frozen or is catching up, and returns whether it
  // did.
  bool hold(const OdometryRow& row, const Step& step, const MotionModel& model);
  // Returns the steps from the start of the freeze to the first row that was not held.
  std::vector<Step> resolve(const OdometryRow& row, const Step& step, const MotionModel& model) const;

 private:
  double start_;
  Vector3 twist_;
  std::vector<Step> held_;
  Pose caught_up_;
  bool has_jumped_ = false;
};

}  // namespace dgorl
