// Trajectory segments (class Segment). A segment is a continuous part of a robot's trajectory without an
// odometry restart or a long gap, stored as keyframes that preintegrated odometry connects.
#pragma once

#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
#include <optional>
#include <vector>

#include "dgorl/motion/calibration.hpp"
#include "dgorl/motion/freeze.hpp"

namespace dgorl {

// The position of a timestamp on a segment: the preceding keyframe, and the pose in that keyframe's frame.
struct Location {
  std::int64_t keyframe;
  Pose offset;
};

// The preintegrated odometry between two consecutive keyframes.
struct KeyframeInterval {
  Vector3 delta;
  Matrix3 information;
  Matrix3 measured, bridged;  // parts of the covariance from measured odometry and from bridged gaps
  bool gyro;                  // whether a gyro measured most of the interval

  // Returns the information with the measured standard deviations in x, y and heading scaled by `factors`.
  Matrix3 information_with(const Vector3& factors) const;
};

// The plain sums of some odometry steps, each in its own frame.
struct OdometrySum {
  Vector3 motion = Vector3::Zero();
  double sideways = 0.0;  // the distance [m] traveled to either side of the arcs that the turns describe
  Matrix3 measured = Matrix3::Zero(), bridged = Matrix3::Zero();  // as in KeyframeInterval
  // The time [s] in motion, and the part of it in which a twist exactly repeats the one before.
  double moving = 0.0, repeating = 0.0;
  bool is_off = false;  // whether the robot was switched off in any of the steps
};

// The time [s] from the last odometry of a robot that was switched off to its next one, or to infinity.
struct OffPeriod {
  double since, until;
};

// Holds odometry steps in time order, split at the keyframes. Keyframe k is at k / 2 s. The first keyframe is
// the last one at or before `begin`, and the robot counts as stationary until `begin`.
class Segment {
 public:
  Segment(double begin, std::int64_t epoch);

  const double begin;
  const std::int64_t epoch;
  std::int64_t number = -1;  // the index by which the caller's arrays refer to this segment
  // The time at which the robot's gyro first measured its bias at rest, or infinity.
  double rested_at = -std::numeric_limits<double>::infinity();
  bool is_gyro_aided = false;  // whether the declared odometry type says that its turns come from a gyro

  bool empty() const { return pieces_.empty(); }
  std::int64_t first() const { return first_; }
  std::int64_t last() const { return first_ + static_cast<std::int64_t>(intervals_.size()); }
  double end() const;
  // Returns the twist of the last odometry step that starts before a timestamp, or zero if there is none.
  // A jump says nothing about the twist, so it gives zero too.
  Vector3 twist_at(double stamp) const;

  // Returns the standard deviation [m] of the robot's distance from its reported path just before a
  // timestamp. It is zero except within a long displacement.
  double detour_at(double stamp) const;

  // Whether a gyro measured the turn just before a timestamp.
  bool uses_gyro(double stamp) const;
  // Whether that turn is real even if the wheels slip or stall.
  bool senses_turn(double stamp) const { return is_gyro_aided || uses_gyro(stamp); }
  TurnSource turn_source(bool gyro, double stamp) const {
    return !gyro               ? TurnSource::kOdometry
           : stamp < rested_at ? TurnSource::kGyroBeforeRest
                               : TurnSource::kGyro;
  }
  // Returns the source of the turn from a keyframe to the next.
  TurnSource turn_source_of(std::int64_t keyframe) const {
    return turn_source(interval(keyframe).gyro, static_cast<double>(keyframe + 1) / kKeyframesPerSecond);
  }
  // Returns the motion from a keyframe to the next, corrected with an odometry calibration.
  Vector3 corrected_motion(std::int64_t keyframe, const OdometryCalibration& calibration) const;
  // Returns the time, at most `stamp`, up to which odometry that started before `stamp` covers this segment.
  // Returns -infinity if there is no such odometry.
  double covered_until(double stamp) const;
  // The same without the standstill that is assumed while the robot is switched off.
  double reported_until(double stamp) const;
  // Whether the robot was switched off just before a timestamp.
  bool is_off(double stamp) const;
  bool ends_off() const { return !off_periods_.empty() && off_periods_.back().until == INFINITY; }
  // Returns the periods that have not ended before the first keyframe.
  const std::vector<OffPeriod>& off_periods() const { return off_periods_; }
  // Returns the first time at or after `stamp` at which more odometry is available, or infinity. A bridged
  // gap becomes available only at its end.
  double next_odometry(double stamp) const;
  // Returns the newest keyframe that is reached by odometry that started before `stamp`.
  std::int64_t newest(double stamp) const;
  const KeyframeInterval& interval(std::int64_t keyframe) const { return intervals_[keyframe - first_]; }

  // Appends the next step, and completes the keyframe intervals that end within it.
  void append(const Step& step);
  // Continues the segment with a standstill up to a timestamp, if its odometry has fallen silent at rest.
  void stay_until(double stamp);
  // Ends the segment with a jump that it cannot hold. A prediction past its start includes its covariance.
  void end_with(const Step& jump) { last_jump_ = jump; }
  // Locates a timestamp, which must lie between `begin` and end().
  Location locate(double stamp) const;
  // Returns the mean twist over the `duration` seconds before `stamp`. If the actual motion lags the
  // odometry, the robot has not yet made this motion. `duration` should be near that lag, and at most one
  // keyframe interval.
  Vector3 recent_twist(double stamp, double duration = 0.3) const;
  // Returns the sum of the steps between two timestamps.
  OdometrySum sum(double from, double to) const;
  // Returns the reported pose at an earlier timestamp, relative to the pose at `stamp`.
  Pose earlier_pose(double stamp, double earlier) const;
  // Returns a model whose predicted sigmas also cover how much the twist has recently changed from one
  // keyframe interval to the next. Only odometry that started before `stamp` is used.
  MotionModel with_recent_changes(double stamp, MotionModel model) const;
  // Predicts the motion from the end of the available odometry to `stamp`.
  UncertainMotion predict(double stamp, const MotionModel& model) const;
  // Returns the motion from the newest keyframe to `stamp`, using prediction beyond the available odometry.
  UncertainMotion propagate(double stamp, const MotionModel& model) const;
  // Returns the same motion, corrected with the odometry calibration `calibration`.
  UncertainMotion propagate(double stamp, const MotionModel& model, OdometryCalibration calibration) const;
  // Discards everything before a keyframe. The segment keeps its identity (`begin`, `epoch` and `number`).
  void forget(std::int64_t before);
  // Returns a copy that predicts the same motion from `stamp` on, without the older odometry.
  std::shared_ptr<Segment> tail(double stamp) const;
  // Returns a copy that gives the same locations, turn sources and recent twists between two timestamps.
  std::shared_ptr<Segment> excerpt(double from, double to) const;
  // Returns an empty segment with the same identity and the same first keyframe.
  std::shared_ptr<Segment> restarted() const;

 private:
  struct Piece {
    Step step;
    std::int64_t keyframe;
    Pose offset;  // pose at the start of the piece, in the keyframe's frame
    double detour;
    bool is_moving, repeats;
  };

  // Returns the last piece that starts before a timestamp, or null.
  const Piece* piece_before(double stamp) const;
  // Returns the first piece that ends after a timestamp, and the first one of a keyframe.
  std::deque<Piece>::const_iterator piece_after(double stamp) const;
  std::deque<Piece>::const_iterator first_piece_of(std::int64_t keyframe) const;
  bool has_jump(double from, double to) const;

  std::int64_t first_;
  std::deque<Piece> pieces_;
  std::vector<KeyframeInterval> intervals_;
  // motion since the last keyframe, with all noise and with only the noise of bridged gaps
  UncertainMotion open_, open_bridged_;
  double jumps_until_ = -std::numeric_limits<double>::infinity();  // the end of the last jump [s]
  std::optional<Step> last_jump_;
  std::vector<OffPeriod> off_periods_;
  double open_gyro_ = 0.0;  // time with a gyro minus time without one, since the last keyframe [s]
};

// All segments of one robot, built from its odometry rows in time order.
class Trajectory {
 public:
  explicit Trajectory(const MotionModel& model, bool stays_when_off = false)
      : model_(model), stays_when_off_(stays_when_off) {}

  const std::vector<std::shared_ptr<Segment>>& segments() const { return segments_; }
  const MotionModel& model() const { return model_; }

  // Appends rows in time order. Overlaps are trimmed, and gaps up to kMaxBridgedGap are bridged. A jump that
  // the robot can have made becomes an uncertain step. Any other discontinuity is dropped and starts a new
  // segment, as a new epoch and a longer gap do.
  void extend(const std::vector<OdometryRow>& rows);
  // If the robot stays when it is off, see Segment::stay_until. A row at rest then continues the segment.
  void stay_until(double stamp);
  bool ends_off() const { return !segments_.empty() && segments_.back()->ends_off(); }
  // From this time [s] on, the robot flies. It may then exceed its speed limit, if it gets there gradually.
  double flies_since = std::numeric_limits<double>::infinity();
  // Returns the model for a row that follows one with a speed [m/s], which is infinite if it is unknown.
  MotionModel model_for(const OdometryRow& row, double speed_before) const;
  // Clears all steps so that they can be rebuilt. A segment that forget() has truncated keeps its identity.
  void restart();
  void forget(std::int64_t before);

 private:
  void add(const OdometryRow& row);
  // Appends a step to the newest segment, and bridges any gap before it from the time `origin` on.
  void append(Step step, double origin);

  MotionModel model_;
  bool stays_when_off_;
  std::vector<std::shared_ptr<Segment>> segments_;
  std::shared_ptr<Segment> root_;  // empty copy of a truncated first segment, from which restart() begins
  bool jumped_ = false;            // whether the last row was dropped as a discontinuity
  std::optional<Freeze> freeze_;
  double speed_ = std::numeric_limits<double>::infinity();  // of the last row [m/s]
};

}  // namespace dgorl
