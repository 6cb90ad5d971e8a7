// The sliding window of a component, as flat arrays. A component is a set of trajectory segments, called its
// members, that are localized relative to one another in one factor graph.
#pragma once

#include <array>
#include <optional>

#include "dgorl/graph/graph.hpp"
#include "dgorl/store/table.hpp"

namespace dgorl {

// One trajectory segment of a component, with the calibration of its robot's sensors.
struct Member {
  std::shared_ptr<const Segment> segment;
  std::int64_t first;  // keyframe of the first pose
  std::vector<Vector3> poses;
  bool is_beacon;  // A beacon is stationary, so its poses share their variables.
  std::optional<OdometryCalibration> calibration;
  std::optional<Vector3> noise;   // scales the odometry standard deviations in x, y and heading
  std::vector<Vector3> antennas;  // positions in the body frame [m]; empty means one at the origin
};

enum class FactorType { kRange, kRssi, kBearing };

// The measurements of one kind, with their factor type, kernel and corrections.
struct Source {
  std::shared_ptr<const Table> table;
  FactorType type;
  double unit;  // converts values and standard deviations to the factor's unit
  Kernel kernel;
  // A measurement between members a and b is corrected to scale * (value - offset(a, b)), and its standard
  // deviation is multiplied by noise(a, b).
  double scale;
  Matrix offset, noise;
  double correlated_share = 0.0;  // share of the variance that is spatially correlated shadowing
};

// A marginalization prior on the members' poses at one keyframe. The reference is a member, or -1 for the
// world. The arrays are row-major.
struct MarginalPrior {
  std::int64_t keyframe, reference;
  std::vector<std::int64_t> members;
  std::vector<double> relative, information, gradient;
};

// The inputs of a sliding window. `world` is true if the component is also localized in the world frame.
// `rssi_at_1m` [dBm] and `exponent` are the path-loss model.
struct Component {
  std::vector<Member> members;
  bool world;
  MotionModel motion;
  double rssi_at_1m, exponent;
  std::vector<Source> sources = {};
  std::vector<MarginalPrior> priors = {};
};

// One end of each measurement: the index of its keyframe pose, the sensor and body poses in that keyframe's
// frame, and the body's twist.
struct Ends {
  std::vector<std::int64_t> pose;
  std::vector<Vector3> at, body, twist;
};

// A range that the link filter labeled as NLOS or stale, and that is therefore left out of the graph.
struct Discarded {
  int a, b;  // member indices
  double stamp;
  bool stale;  // True for a stale (repeated) range, and false for an NLOS range.
};

// The corrected measurements of one source within a window, with one entry per measurement in each array.
// `height` is the height difference of the two antennas [m].
struct Measurements {
  std::vector<Discarded> discarded;
  std::vector<double> stamp, value, sigma, height;
  std::vector<std::int64_t> antennas;  // identifies each measurement's pair of antennas
  Ends a, b;
};

// The poses and measurements of one sliding window. Poses are grouped by member, which is one robot's
// trajectory segment, and the pose of the world frame is last. The arrays are copies, so later changes to
// segments and tables do not affect them.
struct Window {
  struct Span {
    std::int64_t offset, first, count;  // index and keyframe of a member's first pose, and its pose count
    std::int64_t newest() const { return offset + count - 1; }
  };

  // Builds the window with the measurements from `low` to `limit` [s]. With `grow`, odometry extends each
  // member up to `limit`. Throws std::invalid_argument if a member has poses outside its segment's keyframes.
  Window(std::shared_ptr<const Component> component, double low, double limit, bool grow);

  // Returns the index of a member's pose at a keyframe, or that of the world for member -1. Throws
  // std::invalid_argument if there is no such pose.
  std::int64_t index(std::int64_t member, std::int64_t keyframe) const;
  // Builds the factor graph. The world is fixed, or the first pose if there is no world. The groups of
  // factors are, in order, the odometry, each measurement source and the priors.
  std::unique_ptr<Graph> graph() const;

  std::shared_ptr<const Component> component;
  std::vector<Span> spans;
  std::int64_t base;                                   // keyframe of slot 0
  std::vector<std::int64_t> slots, first_beacon_pose;  // see the constructor of Layout
  std::vector<Vector3> initial;
  std::vector<std::int64_t> from, to;  // pose indices of the odometry factors, ordered by member
  std::vector<Vector3> delta;
  std::vector<Matrix3> information;
  std::vector<Measurements> measurements;  // one entry per source

 private:
  void add_member(const Member& member, std::int64_t last);
  Measurements read(const Source& source, double low, double limit) const;
};

}  // namespace dgorl
