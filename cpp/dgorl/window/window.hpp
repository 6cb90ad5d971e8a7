// The sliding window of a component, as flat arrays. A component is a set of trajectory segments, called its
// members, that are localized relative to one another in one factor graph.
#pragma once

#include <algorithm>
#include <array>
#include <optional>

#include "dgorl/graph/graph.hpp"
#include "dgorl/motion/odometry_fault.hpp"
#include "dgorl/obstacles/site.hpp"
#include "dgorl/store/heights.hpp"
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
  std::vector<Height> heights;
  OdometryFaults odometry_faults = {};
  double height_offset = 0.0;   // as estimated [m]; the tracker has its own states instead
  double unknown_offset = 0.0;  // the variance [m^2] of an offset that has not been estimated yet
};

// A radio that the tracker follows while it has no odometry. It may be that of a member.
struct Radio {
  std::string name;
  int member;        // the index of its newest segment, or -1
  double top_speed;  // [m/s]
  std::vector<Vector3> antennas;
  std::vector<Height> heights;
  bool is_tag;           // whether it never has odometry
  double boresight;      // the direction [rad] that its bearing sensor faces if that is mirrored, or else NaN
  bool starts_in_front;  // whether a tag is ahead of that sensor when it is first found
  // A surveyed anchor measures tags without being a member. It has a position in the world, with a sigma [m].
  Vector2 place = {NAN, NAN};
  double place_sigma = NAN;

  bool is_anchor() const { return !std::isnan(place_sigma); }
};

// The antenna of both ends of a range that is part of a measured position. It lies at the body's origin.
constexpr int kOrigin = 255;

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
  double delay = 0.0;             // by how much a measurement is older than its timestamp [s]
  // The part of `offset` that no radio explains, or nothing. The tracker estimates only the other part.
  Matrix link_offset = {};
};

// A known or measured pose of member b relative to member a, which is -1 for the world.
struct PoseLink {
  int a, b;
  double stamp_a, stamp_b;
  Vector3 delta;
  Matrix3 information;
  bool is_measured;
};

// Identifies a measurement by its timestamp, its reported value, the numbers of its two segments, its pair of
// antennas and its source. A relative pose has the value x and the source -1.
using RowKey = std::array<double, 6>;
RowKey key_of(const Measurement& row, std::size_t source);

// A measured position or pose of a member in the world frame. Only the tracker reads it.
struct Fix {
  int member;
  double stamp;
  Vector3 pose;
  Matrix3 covariance;  // in the axes of the world
  bool has_heading;
  Vector2 antenna = Vector2::Zero();
  double mount_sigma =
      0.0;  // of each coordinate of the antenna [m]; zero if the source is not calibrated online
};

// What a factor graph knows about the obstacles.
struct KnownSite {
  Site model;
  ObstacleBias nlos_bias;
  bool is_located;  // whether the members' poses are estimates in the world frame, and not mere guesses
};

// The inputs of a sliding window. `world` is true if the component is also localized in the world frame.
// `rssi_at_1m` [dBm] and `exponent` are the path-loss model.
struct Component {
  std::vector<Member> members;
  bool world;
  MotionModel motion;
  double rssi_at_1m, exponent;
  std::vector<Source> sources = {};
  std::vector<PoseLink> links = {};
  std::vector<Fix> fixes = {};
  std::vector<Radio> radios = {};     // sorted by name
  std::vector<RowKey> left_out = {};  // sorted measurements that tests have rejected
  std::optional<KnownSite> site = {};

  // Returns the index of a radio, or -1.
  int find_radio(const std::string& name) const {
    const auto found = std::partition_point(radios.begin(), radios.end(),
                                            [&](const Radio& each) { return each.name < name; });
    return found != radios.end() && found->name == name ? static_cast<int>(found - radios.begin()) : -1;
  }
  bool is_left_out(const RowKey& key) const {
    return std::binary_search(left_out.begin(), left_out.end(), key);
  }
  RowKey key_of(const PoseLink& link) const {
    const auto number = [&](int k) {
      return k < 0 ? -1.0 : static_cast<double>(members.at(k).segment->number);
    };
    return {link.stamp_b, link.delta.x(), number(link.a), number(link.b), 0.0, -1.0};
  }
};

// Returns by how much an error of one meter in the height difference changes a measurement.
double height_slope(const Component& component, const Source& source, double value, double height);

// One end of each measurement: the index of its keyframe pose, the sensor and body poses in that keyframe's
// frame, and the body's twist.
struct Ends {
  std::vector<std::int64_t> pose;
  std::vector<Vector3> at, body, twist;
};

// A measurement that is left out of the graph.
struct Discarded {
  int a, b;  // member indices
  double stamp;
  bool stale;  // whether it is a repeated range
};

// The corrected measurements of one source within a window, with one entry per measurement in each array.
// `height` is the height difference of the two antennas [m].
struct Measurements {
  std::vector<Discarded> discarded;
  std::vector<double> stamp, value, sigma, height;
  std::vector<std::int64_t> antennas;  // identifies each measurement's pair of antennas
  std::vector<double> nlos;            // the probability of NLOS that the radio reports
  std::vector<RowKey> key;
  Ends a, b;
};

// The relative poses within a window. `link` indexes Component::links.
struct RelativePoses {
  std::vector<std::int64_t> link, i, j;
  std::vector<Vector3> at_i, at_j;
};

// The poses and measurements of one sliding window. Poses are grouped by member, which is one robot's
// trajectory segment, and the pose of the world frame is last. The arrays are copies, so later changes to
// segments and tables do not affect them.
struct Window {
  struct Span {
    std::int64_t offset, first, count;  // index and keyframe of a member's first pose, and its pose count
    std::int64_t newest() const { return offset + count - 1; }
  };

  // Builds the window with the measurements from `low` to `limit` [s]. Throws std::invalid_argument if a
  // member has poses outside its segment's keyframes.
  Window(std::shared_ptr<const Component> component, double low, double limit);

  // Returns the index of a member's pose at a keyframe, or that of the world for member -1. Throws
  // std::invalid_argument if there is no such pose.
  std::int64_t index(std::int64_t member, std::int64_t keyframe) const;
  // Returns the member that a pose belongs to, or -1 for the world.
  int member_of(std::int64_t pose) const { return owners_[pose]; }
  // Returns the measurements of one source. Most updates never ask for them, so the first call computes them.
  // Two threads must not call this at once.
  const Measurements& measurements(std::size_t source) const;

  std::shared_ptr<const Component> component;
  std::vector<Span> spans;
  std::int64_t base;                                   // keyframe of slot 0
  std::vector<std::int64_t> slots, first_beacon_pose;  // see the constructor of Layout
  std::vector<Vector3> initial;
  std::vector<std::int64_t> from, to;  // pose indices of the odometry factors, ordered by member
  std::vector<Vector3> delta;
  std::vector<Matrix3> information;
  RelativePoses relative_poses;

 private:
  // A copy of a row of a table, with the members at its ends.
  struct Row {
    Measurement measured;
    int a, b;
    bool is_stale, is_stray;
  };
  // What the measurements are computed from.
  struct Unread {
    std::vector<std::vector<Row>> rows;                    // for each source
    std::vector<std::shared_ptr<const Segment>> segments;  // for each member
  };

  void add_member(const Member& member);
  void copy_unread(double low);
  std::vector<Row> select(const Source& source, double low) const;
  Measurements read(std::size_t number) const;
  void discount_obstacles(const Source& source, Measurements& ranges) const;
  void add_link(std::size_t number, double limit);

  double limit_;
  std::vector<int> owners_;
  mutable Unread unread_;
  mutable std::vector<Measurements> measurements_;  // one entry per source, or none before they are read
};

}  // namespace dgorl
