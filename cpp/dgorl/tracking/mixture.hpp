// The state of the tracker: a mixture of Gaussians over the poses, the calibration and the link errors of one
// component. Each Gaussian, with the discrete choices that led to it, is a hypothesis. This is a Gaussian sum
// filter (Alspach and Sorenson, IEEE TAC 1972) whose hypotheses branch as in Reid (IEEE TAC 1979).
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <map>
#include <memory>

#include "dgorl/faults/link_test.hpp"
#include "dgorl/obstacles/map_matching.hpp"
#include "dgorl/obstacles/nlos_bias.hpp"
#include "dgorl/tracking/gaussian.hpp"
#include "dgorl/tracking/model.hpp"
#include "dgorl/tracking/state_layout.hpp"
#include "dgorl/window/window.hpp"

namespace dgorl {

// What the site map has shown about one member's path. See free_space.hpp.
struct MapMatching {
  RecentPath path = {};
  double travel = 0.0;    // since the last match [m]
  double count = 0.0;     // of its recent matches
  double failures = 0.0;  // in how many of them the map has not held
};

// What the ranges have shown about the size of the site's obstacles. See obstacles.hpp.
struct ObstacleSize {
  NlosBiasClasses classes = {};
  // The likely size [m] and its mean square [m^2] at the last keyframe. They are zero before the first range.
  double likely = 0.0, mean_square = 0.0;
  double saturation = 0.0;  // the probability of the classes that saturate
};

// What the odometry of one member has shown so far.
struct OdometryRecord {
  bool has_gyro = false;                 // whether a gyro has measured its last turn
  bool senses_turn = false;              // see Segment::senses_turn
  double moving = 0.0, repeating = 0.0;  // as in OdometrySum
  bool is_commanded = false;             // whether the repeats have counted as evidence
  bool is_slow = false;                  // whether its present speed may be creep
  double moved_at = INFINITY;            // when it last drove or turned [s]; infinity if that is unknown
  int unverified_keyframes = 0;          // at how many more keyframes its links must agree; see restarts.hpp
  bool has_shown_turns = false;          // whether its turn scale has ruled out the other odometry models
  MapMatching matching = {};
};

// What all hypotheses know about one source of a member's fixes.
struct FixSource {
  static constexpr int kYaw = 2, kDelay = 3;
  // The lasting error of the heading, x and y, in units of the stated standard deviations.
  std::array<int, 3> states = {kNoState, kNoState, kNoState};
  // The pose (x, y, yaw) of the measured frame beyond the stated one, and the age of a fix at its timestamp.
  std::array<int, 4> mount = {kNoState, kNoState, kNoState, kNoState};
  double scale = 1.0;        // the present factor on the variance of the lasting error
  double stamp = -INFINITY;  // of its last fix [s]
  bool is_coarse = false;  // whether that fix was a position whose error can drift as fast as a robot drives
  double gap = INFINITY;   // before that fix [s]
  double travel = 0.0;     // of its member since then [m]
  double followed = 0.0;   // the travel [m] between all fixes without a pause
  double wrong_since = INFINITY;     // since when [s] the team has contradicted it
  Vector3 error = Vector3::Zero();   // the fix minus the team's estimate at that time
  double degraded_since = INFINITY;  // since when [s] its lasting error has been far larger than stated
  bool has_agreed = false;           // whether any of its fixes has been accepted in this world frame

  bool is_wrong() const { return wrong_since < INFINITY; }
  bool is_degraded() const { return degraded_since < INFINITY; }
};

// How a member has been given its pose in the world frame, if that was not through the others.
struct PoseOrigin {
  double stamp = INFINITY;
  bool by_operator = false;
  bool was_off = false;  // whether it has been switched off since
};

// The parts of a member's height [m] that are not estimated. See height_offsets.hpp.
struct HeightRecord {
  double antenna = 0.0;
  double reported = 0.0;      // at the last keyframe, denoised
  double usual = NAN;         // its recent mean
  double usual_offset = 0.0;  // the recent mean of the best hypothesis's offset
};

// What all hypotheses know about one member.
struct TrackedMember {
  bool is_beacon, is_surveyed;
  std::array<int, OdometryCalibration::kSize> odometry;  // its parameters, in the order of that struct
  std::vector<int> offsets;                              // its offset parameter for each source
  double stamp;                                          // the time [s] to which odometry has moved its pose
  int robot = kNoRobot;                                  // All segments of one robot share an odometry model.
  std::vector<OdometryModel> odometry_models = {};       // A beacon has none.
  OdometryRecord odometry_record = {};
  std::array<FixSource, 2> fix_sources = {};  // without and with a heading
  PoseOrigin pose_origin = {};
  int turn_probe = kNoState;        // see first_turn.hpp
  Vector2 pivot = Vector2::Zero();  // see pivots.hpp
  int height_offset = kNoParameter;
  HeightRecord height = {};

  double fixed_at() const { return std::max(fix_sources[0].stamp, fix_sources[1].stamp); }
  // Returns whether a fix since a time [s] agrees with its pose.
  bool is_fixed_since(double since) const {
    return std::any_of(fix_sources.begin(), fix_sources.end(),
                       [&](const FixSource& each) { return each.stamp > since && !each.is_wrong(); });
  }
};

// What all hypotheses know about one link.
struct TrackedLink {
  LinkKey key;
  int state;                 // of its error; in a large team it is kNoState, and LinkBelief holds the error
  int offset = kNoState;     // the state of its offset
  double stamp = -INFINITY;  // of its last measurement [s]
  double sigma = 0.0, height = 0.0;  // of that measurement
  double length = 0.0;               // at that time [m]
  Obstacles obstacles = {};
  double obstacle_variance = 0.0;  // of their NLOS bias [m^2]
  bool has_heights = false;        // see Observation
};

// What one hypothesis knows about one link. Its error is a slow one while it is clear, and otherwise an
// NLOS bias.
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
  void add(double sample, double share) {
    sum += share * sample;
    count += share;
  }
};

// What one hypothesis has learned about one source. Index 0 is for clear links, and 1 for blocked ones.
struct SourceBelief {
  Learned white[2], slow;
  Learned scatter;  // the white noise that the ranges within the medians of clear links show
  double changes[2] = {},
         seconds[2] = {};  // how often links have left each state, and how long they were in it
  double outliers = 0.0, count = 0.0;
  double variances = 0.0;  // the sum of the own variances of these `count` measurements
};

constexpr int kMaxOddRobots = 64;  // Only this many robots have choices of their own.

// The discrete choices that last. Hypotheses that differ in them are never merged.
struct Choices {
  int team_model = 0;
  std::bitset<kMaxOddRobots> odd = {};  // the robots that have the odometry model kWideModel instead
  std::bitset<kMaxOddRobots> stalled = {}, lost = {},
                             lifted = {};    // the members whose wheels are in these states
  std::bitset<kMaxOddRobots> creeping = {};  // those whose odometry reports a tiny speed at rest
  // The standard deviations in position and in heading are 2^level times those of the odometry models.
  std::array<int, 2> levels = {};
  bool has_long_shadows = false;       // selects the correlation distance of shadowing
  bool is_cluttered = false;           // see obstacles.hpp
  bool has_fast_height_drift = false;  // see height_drift.hpp

  bool is_odd(int robot) const { return robot != kNoRobot && robot < kMaxOddRobots && odd[robot]; }
  int model_of(int robot) const { return is_odd(robot) ? kWideModel : team_model; }
  bool is_stalled(int member) const { return member < kMaxOddRobots && stalled[member]; }
  Wheels wheels_of(int member) const {
    if (member >= kMaxOddRobots) return Wheels::kRolling;
    if (stalled[member]) return Wheels::kStalled;
    return lost[member] ? Wheels::kLost : lifted[member] ? Wheels::kLifted : Wheels::kRolling;
  }
  void set_wheels(int member, Wheels wheels) {
    stalled[member] = wheels == Wheels::kStalled;
    lost[member] = wheels == Wheels::kLost;
    lifted[member] = wheels == Wheels::kLifted;
  }
  bool has_wheels_of(const Choices& other) const {
    return stalled == other.stalled && lost == other.lost && lifted == other.lifted;
  }
  bool operator==(const Choices& other) const {
    return team_model == other.team_model && odd == other.odd && has_wheels_of(other) &&
           creeping == other.creeping && levels == other.levels &&
           has_long_shadows == other.has_long_shadows && is_cluttered == other.is_cluttered &&
           has_fast_height_drift == other.has_fast_height_drift;
  }
};

struct Hypothesis {
  // See state_layout.hpp. The poses are in a frame that all members share.
  Gaussian gaussian;
  double weight = 0.0;  // the log probability of its choices and of all data so far
  Choices choices = {};
  double usual_level = 0.0;  // the recent mean of the level in position
  Recycled<LinkBelief> links = {};
  std::vector<SourceBelief> sources = {};
  // The poses at the keyframes since the last checkpoint, each with its member, and the measurements of that
  // time that a factor graph must leave out.
  std::vector<std::pair<int, Vector3>> paths = {};
  std::vector<RowKey> left_out = {};
  std::vector<std::pair<int, OdometryFault>> odometry_faults = {};  // the recent ones, each with its member
  std::map<int, double> widenings = {};  // by parameter, the factor on its prior variance if that exceeds 1
  // Members whose velocities in the last step differed only by noise have the same number.
  std::vector<int> formations = {};
  // Whether they all form one formation, whose rotation is too uncertain to be linearized.
  bool has_unknown_rotation = false;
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
  const ParameterPrior& prior_of(const ParameterModel& parameter) const {
    return parameter.priors[choices.model_of(parameter.robot)];
  }
  double widening_of(int parameter) const {
    return widenings.count(parameter) ? widenings.at(parameter) : 1.0;
  }
  // Returns the factors of the levels on the standard deviations in x, y and heading.
  Vector3 level_factors() const {
    const auto [position, heading] = choices.levels;
    return {std::ldexp(1.0, position), std::ldexp(1.0, position), std::ldexp(1.0, heading)};
  }
  // Returns the factors of the levels and of a member's odometry model, which says nothing about a gyro.
  Vector3 noise_factors(const TrackedMember& member) const {
    if (member.odometry_models.empty()) return level_factors();
    const Vector3& own = member.odometry_models[choices.model_of(member.robot)].noise;
    return level_factors().cwiseProduct(
        Vector3(own.x(), own.y(), member.odometry_record.has_gyro ? 1.0 : own.z()));
  }
  Vector2 position(int pose) const { return {gaussian[x_state(pose)], gaussian[y_state(pose)]}; }
  Pose pose(int pose) const {
    return {gaussian[x_state(pose)], gaussian[y_state(pose)], gaussian[heading_state(pose)]};
  }
  double heading_variance(int pose) const {
    return gaussian.covariance(heading_state(pose), heading_state(pose));
  }
  void set_pose(int pose, const Vector2& position, double heading) {
    gaussian[x_state(pose)] = position.x();
    gaussian[y_state(pose)] = position.y();
    gaussian[heading_state(pose)] = wrap(heading);
  }
  // Returns the mean of another hypothesis minus this one's. The first states are those of `poses` poses.
  std::vector<double> offset_of(const Hypothesis& other, int poses) const;
};

// What is known about the team's mirror image in height. See height_offsets.hpp.
struct VerticalMirror {
  bool is_folded = true;  // whether each hypothesis stands for its mirror image too
  double evidence = 0.0;  // of earlier climbs against these mirror images [nats]
  bool climbs = false;    // whether the reported heights have changed at the last keyframe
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
  double pruning = 11.0;                    // Hypotheses this far behind the best are dropped [nats].
  bool holds_offsets = false;               // whether the offsets of the members only widen the covariance
  bool is_coasting = false;                 // whether only odometry moves it, and no measurement corrects it
  int resolving = 0;  // for how many more keyframes the budget has room for the parts of an unknown heading
  int scale_state = kNoState;  // within a step, a state that gives the log of the team's size
  ObstacleSize obstacle_size = {};
  // The distinct states of the members' height offsets, among them kNoState. It is empty if none has one.
  std::vector<int> height_states = {};
  VerticalMirror mirror = {};
  bool is_replica = false;  // A replica has a smaller budget. See replicas.hpp.

  int size() const { return static_cast<int>(members.size()); }
  int poses() const { return size() + has_world; }
  Vector2 pivot_of(int pose) const { return pose < size() ? members[pose].pivot : Vector2(0.0, 0.0); }
  const Hypothesis& best() const { return hypotheses.front(); }
  // Returns whether a member stays in its place under a hypothesis, whatever its odometry reports.
  bool stands(const Hypothesis& h, int member) const {
    return h.choices.is_stalled(member) ||
           (member < kMaxOddRobots && h.choices.creeping[member] && members[member].odometry_record.is_slow);
  }
  // Returns for each member a label, which those share that measurements since a time [s] connect.
  std::vector<int> label_groups(double since) const;
  // Returns how many hypotheses are kept.
  std::size_t budget() const;
  // Returns for each hypothesis the index of the likeliest one of its mode.
  std::vector<std::size_t> modes() const;
  // Returns the published share of each hypothesis. The odds between modes are tempered.
  std::vector<double> shares() const;

  int state_of(int parameter) const {
    return parameter == kNoParameter ? kNoState : parameter_states[parameter];
  }
  // Returns the state of a parameter, which is added if it is new.
  int activate(int parameter);
  void list_height_states();
  // Returns the index of a link in `links`, which is added if it is new.
  int find_link(const LinkKey& key);
  OdometryCalibration calibration_of(const Hypothesis& hypothesis, int member) const;
  // Returns a hypothesis's pose of a member in the frame of a factor graph, which is the world's if it is
  // known.
  Vector3 graph_pose(const Hypothesis& hypothesis, int member) const;
  // Returns the largest squared Mahalanobis distance between two hypotheses in one member's position,
  // heading or height.
  double pose_distance(const Hypothesis& one, const Hypothesis& other) const;
  // Returns the same for the first `count` poses, without the heights. The hypotheses may be those of
  // replicas.
  double planar_distance(const Hypothesis& one, const Hypothesis& other, int count) const;

  // Removes the rigid motion that best fits the errors of the positions from each covariance. Ranges then
  // depend only on states with small errors, and all that is hard to observe is in the headings. All
  // hypotheses get the frame of the `leader`, which is this mixture or one that has just done the same.
  void to_shape_frame(const Mixture& leader);
  // A larger team with faster robots and shorter ranges gives the same measurements. That direction of the
  // state depends on the positions, so each correction of them would invent information on it, and the scale
  // would drift without bound. Between these two calls, a corrected position therefore counts as its old
  // value plus a correction that is proportional to the scale `state`. A step that has begun continues.
  void begin_step(int state);
  void end_step();
  // Prunes the unlikely hypotheses, merges those that are alike, and truncates the rest to the budget.
  void reduce();
  // Replaces the hypotheses by one that has their published moments, and the choices of the best.
  void collapse();
  // Gives an empty mixture the hypotheses of another one. The lists hold the index in `other` of each pose
  // and of each parameter, or -1. A new pose is zero, and the rest of `other` is marginalized. Only the
  // marked links are kept.
  void inherit(const Mixture& other, const std::vector<int>& poses_there,
               const std::vector<int>& parameters_there, const std::vector<char>& is_link_kept);
  // Returns the marginal of some members, links and parameters, which the masks select.
  Mixture marginal(const std::vector<char>& of_members, const std::vector<char>& of_links,
                   const std::vector<char>& of_parameters, bool keeps_world = true) const;
};

// Squared Mahalanobis distances between poses: the largest within a mode, and the largest that is computed.
constexpr double kSameMode = 9.0, kDistinct = 25.0;
constexpr double kUnknownHeading = 0.5;  // A heading with a larger variance [rad^2] is unknown.
constexpr int kHeadings = 8;             // An unknown heading is split into this many hypotheses.

// A hypothesis this far behind one with the same poses is dropped [nats].
constexpr double kPruningAlike = 8.0;

}  // namespace dgorl
