// A robot's set of odometry rows and the segments built from them, which do not depend on the order of
// arrival.
#pragma once

#include <array>
#include <deque>

#include "dgorl/motion/segment.hpp"

namespace dgorl {

class Odometry {
 public:
  // A row holds the start, end, epoch, flags (1 for a twist, plus 2 for a gyro), three values, and six
  // covariance entries or NaN.
  using Row = std::array<double, 13>;
  // Parses a row. Throws std::invalid_argument if it is not finite or does not end after it starts.
  static OdometryRow parsed(const Row& row);

  explicit Odometry(const MotionModel& model, bool stays_when_off = false)
      : trajectory_(model, stays_when_off) {}

  const Trajectory& trajectory() const { return trajectory_; }
  std::size_t size() const { return rows_.size(); }
  Row operator[](std::size_t k) const;
  // Returns the number of added rows that were discontinuities.
  std::int64_t jumps() const { return jumps_; }

  bool has(const Row& row) const;
  // Adds rows, and returns the timestamp from which the segmentation has changed. The result is infinity if
  // existing segments were only extended, and minus infinity if a late row caused all to be rebuilt.
  double add(std::vector<Row> rows);
  // Lets a robot that is switched off stand until the first keyframe from a timestamp on, and returns whether
  // it does.
  bool stay_until(double stamp);
  // Lets the robot fly from a timestamp on, and returns whether its segments have been rebuilt for that.
  bool fly_from(double stamp);
  // Replaces the rows that end after a timestamp.
  void replace(double since, std::vector<Row> rows);
  // forget() discards the rows that end before a keyframe, and rewind() those that end after a timestamp.
  void forget(std::int64_t before);
  void rewind(double since);

 private:
  bool is_jump(const Row& row) const;
  std::vector<Row> take_all();
  void append(const std::vector<Row>& rows);

  // The rows in lexicographic order, which is by start time. Odometry can arrive at 100 Hz, so covariances
  // are stored only from the first row that supplies one. `covariances_` therefore corresponds to the last
  // entries of `rows_`.
  std::deque<std::array<double, 7>> rows_;
  std::deque<std::array<double, 6>> covariances_;
  Trajectory trajectory_;
  std::int64_t jumps_ = 0;
};

}  // namespace dgorl
