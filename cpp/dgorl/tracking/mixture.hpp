// The state of the tracker: a mixture of Gaussians over the poses, the calibration and the link errors of one
// component. Each Gaussian, with the discrete choices that led to it, is a hypothesis.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>

#include "dgorl/faults/link_test.hpp"
#include "dgorl/tracking/gaussian.hpp"
#include "dgorl/window/window.hpp"

namespace dgorl {

constexpr int kNoParameter = -1;

// The prior of a calibration parameter: `weight` times its parent, plus independent noise. A parent is the
// part that the robots of a team have in common.
struct ParameterModel {
  int parent;
  double weight, variance;
  double drift;             // the variance that it gains per second
  double calibrated_share;  // the factor on both variances if somebody has calibrated the team
  // The prior has a second mode, in which the noise has this mean, with these odds against the first.
  double other_mean, other_odds;
};

// The model of one source of measurements. Variances are in the square of its factor's unit.
struct SourceModel {
  int shift, gain, delay;  // the parameters that all its measurements share, as in ParameterRoles
  bool has_pair_offsets;   // whether a measurement has the offsets of both members, or only of the observer
  bool can_be_blocked;
  // The first guess of the white noise and its lower limit, as factors on a measurement's own variance.
  double white, least_white;
  double slow,
      least_slow;      // the same for the variance of a link's slow error, which is zero if there is none
  double link_offset;  // the variance of a link's drifting offset, beyond the offsets of its members
};

// What the tracker assumes about the sensors.
struct TrackerModel {
  std::vector<ParameterModel> parameters;
  std::vector<SourceModel> sources;
  double rssi_at_1m, exponent;  // the configured path-loss model
  // Without learning, the parameters only widen the covariance, and only the white noise can rise.
  bool learns;
  double calibrated_probability;
  int lowest_level, highest_level;  // see Hypothesis::levels
  // A relative pose jumps if it changes by more than these [m, m/m, rad].
  double jump_distance, jump_per_metre, jump_angle;
  // The probability that the ranges have the wrong scale if the wheels of all robots disagree with them.
  double wrong_scale_probability;
  double tag_offset;  // the prior variance of the range offset between a member and a tag
};

// What all hypotheses know about one member.
struct TrackedMember {
  bool is_beacon, is_surveyed;
  std::array<int, OdometryCalibration::kSize> odometry;  // its parameters, in the order of that struct
  std::vector<int> offsets;                              // its offset parameter for each source
  double stamp;                                          // the time [s] to which odometry has moved its pose
};

// What all hypotheses know about one link.
struct TrackedLink {
  LinkKey key;
  int state;                 // of its error; in a large team it is kNoState, and LinkBelief holds the error
  int offset = kNoState;     // the state of its offset
  double stamp = -INFINITY;  // of its last measurement [s]
  double sigma = 0.0, height = 0.0;  // of that measurement
};

// What one hypothesis knows about one link. Its error is a slow one while it is clear, and otherwise an
// excess.
struct LinkBelief {
  bool is_blocked = false;
  double error = 0.0, variance = 0.0;  // see TrackedLink::state
  // The weighted sum of its normalized innovations since the last checkpoint, and the variance of that sum.
  double innovations = 0.0, spread = 0.0;
  LinkTest test = {};
};

// A variance that is estimated from innovations.
struct Learned {
  double sum = 0.0, count = 0.0;

  // Returns the estimate, given a first guess that is worth some samples.
  double variance(double guess, double worth) const { return (sum + worth * guess) / (count + worth); }
  void add(double sample, double share) { sum += share * sample, count += share; }
};

// What one hypothesis has learned about one source. Index 0 is for clear links, and 1 for blocked ones.
struct SourceBelief {
  Learned white[2], slow;
  double changes[2] = {},
         seconds[2] = {};  // how often links have left each state, and how long they were in it
  double outliers = 0.0, count = 0.0;
  double variances = 0.0;  // the sum of the own variances of these `count` measurements
};

struct Hypothesis {
  // Each pose has the states x, y and heading, in a frame that all members share. The members' poses come
  // first. That of the world frame follows, if it is known, and then parameters and link errors.
  Gaussian gaussian;
  double weight = 0.0;  // the log probability of its choices and of all data so far
  // The odometry's standard deviations in position and in heading are 2^level times the configured ones.
  std::array<int, 2> levels = {};
  double usual_level = 0.0;    // the recent mean of the level in position
  bool is_calibrated = false;  // whether its parameters have the narrow priors of a calibrated team
  std::vector<LinkBelief> links = {};
  std::vector<SourceBelief> sources = {};
  // Each member's poses at the keyframes since the last checkpoint, and the measurements of that time that a
  // factor graph must leave out.
  std::vector<std::vector<Vector3>> paths = {};
  std::vector<RowKey> left_out = {};
  // Members whose velocities in the last step differed only by noise have the same number.
  std::vector<int> formations = {};
  // Within a step, the positions that the covariance changes in proportion if the whole team grows. See
  // `Mixture::begin_step`.
  std::vector<Vector2> scaled = {};

  // Returns how many members have the velocity of this one, including itself.
  int formation_size(int member) const {
    if (formations.empty()) return 1;
    return static_cast<int>(std::count(formations.begin(), formations.end(), formations[member]));
  }
  bool are_in_formation(std::size_t a, std::size_t b) const {
    return std::max(a, b) < formations.size() && formations[a] == formations[b];
  }
  double share_of(const ParameterModel& prior) const { return is_calibrated ? prior.calibrated_share : 1.0; }
  Vector3 noise_factors() const {
    return {std::ldexp(1.0, levels[0]), std::ldexp(1.0, levels[0]), std::ldexp(1.0, levels[1])};
  }
  Vector2 position(int pose) const { return {gaussian[3 * pose], gaussian[3 * pose + 1]}; }
  Pose pose(int pose) const { return {gaussian[3 * pose], gaussian[3 * pose + 1], gaussian[3 * pose + 2]}; }
  void set_pose(int pose, const Vector2& position, double heading) {
    gaussian[3 * pose] = position.x(), gaussian[3 * pose + 1] = position.y();
    gaussian[3 * pose + 2] = wrap(heading);
  }
  // Returns the mean of another hypothesis minus this one's. The first states are those of `poses` poses.
  std::vector<double> offset_of(const Hypothesis& other, int poses) const;
};

struct Mixture {
  std::shared_ptr<const TrackerModel> model;
  std::vector<TrackedMember> members;
  // The world is a member that never moves. Its pose has the world's axes, and lies at the point `anchor` of
  // the world frame. That point follows the team, because a distant origin would not move linearly.
  bool has_world;
  Vector2 anchor = Vector2::Zero();
  std::vector<int> parameter_states = {};  // A parameter gets its state when it first has an effect.
  std::vector<TrackedLink> links = {};
  std::map<LinkKey, int> link_numbers = {};
  std::vector<Hypothesis> hypotheses = {};  // the likeliest first
  std::size_t most_hypotheses = SIZE_MAX;   // a limit besides the one for the number of robots
  bool holds_offsets = false;               // whether the offsets of the members only widen the covariance
  int scale_state = kNoState;               // within a step, a state that gives the log of the team's size

  int size() const { return static_cast<int>(members.size()); }
  int poses() const { return size() + has_world; }
  const Hypothesis& best() const { return hypotheses.front(); }
  // Returns how many hypotheses are kept.
  std::size_t budget() const;
  // Returns the published share of each hypothesis.
  std::vector<double> shares() const;

  int state_of(int parameter) const {
    return parameter == kNoParameter ? kNoState : parameter_states[parameter];
  }
  // Returns the state of a parameter, which is added if it is new.
  int activate(int parameter);
  // Adds a hypothesis with the second mode of a parameter's prior for each one that has the first.
  void add_other_mode(int parameter);
  // Returns the index of a link in `links`, which is added if it is new.
  int find_link(const LinkKey& key);
  OdometryCalibration calibration_of(const Hypothesis& hypothesis, int member) const;
  // Returns a hypothesis's pose of a member in the frame of a factor graph, which is the world's if it is
  // known.
  Vector3 graph_pose(const Hypothesis& hypothesis, int member) const;
  // Returns the largest squared Mahalanobis distance between two hypotheses in one member's position or
  // heading.
  double pose_distance(const Hypothesis& one, const Hypothesis& other) const;

  // Removes the rigid motion that best fits the errors of the positions from each covariance. Ranges then
  // depend only on states with small errors, and all that is hard to observe is in the headings.
  void to_shape_frame();
  // A larger team with faster robots and shorter ranges gives the same measurements. That direction of the
  // state depends on the positions, so each correction of them would invent information on it, and the scale
  // would drift without bound. Between these two calls, a corrected position therefore counts as its old
  // value plus a correction that is proportional to the scale `state`. A step that has begun continues.
  void begin_step(int state);
  void end_step();
  // Merges the hypotheses that are alike. If too many remain, keeps those that are likely or different.
  void reduce();
  // Returns the marginal of some members, links and parameters, which the masks select.
  Mixture select(const std::vector<char>& of_members, std::vector<char> of_links,
                 const std::vector<char>& of_parameters) const;
};

// The published odds are raised to this power, because the models behind them are not exact.
constexpr double kTempering = 0.5;
constexpr double kUnknownHeading = 0.5;  // A heading with a larger variance [rad^2] is unknown.
constexpr double kDriving = 0.02;        // A slower robot [m/s] does not show its heading.

// Hypotheses this far behind the best are dropped [nats]. The second limit is for those with the same poses.
constexpr double kPruning = 15.0;
constexpr double kPruningAlike = 8.0;

}  // namespace dgorl
