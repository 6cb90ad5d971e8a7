// The factor graph of a sliding window: poses, the factors between them, and their linearization. Each pose
// belongs to a time slot, which is usually its keyframe.
#pragma once

#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "dgorl/graph/normal_equations.hpp"
#include "dgorl/graph/prior.hpp"
#include "dgorl/links/stretches.hpp"

namespace dgorl {

// The factors that were added in one call. They have the same type and kernel.
template <class Factor>
struct Group {
  std::vector<Factor> factors;
  std::vector<Edge> edges;
  Kernel kernel;
  std::shared_ptr<const Stretches> stretches = {};  // replaces the kernel of ranges if it is set
};

using AnyGroup = std::variant<Group<RelativePose>, Group<Range>, Group<Rssi>, Group<Bearing>, Prior>;

class Graph {
 public:
  Graph(const Indices& slots, const Flags& fixed, const Indices& first_beacon_pose, const Indices& linked)
      : layout_(slots, fixed, first_beacon_pose, linked) {}
  Graph(const Graph&) = delete;  // Priors hold a reference to the layout.
  Graph& operator=(const Graph&) = delete;

  // For invalid input, each add_* method throws std::invalid_argument, naming the argument and the row.
  void add_relative_poses(const Indices& i, const Indices& j, const Rows<3>& at_i, const Rows<3>& at_j,
                          const Rows<3>& delta, const Rows<9>& information, Kernel kernel);
  void add_odometry(const Indices& i, const Indices& j, const Rows<3>& delta, const Rows<9>& information);
  void add_ranges(const Indices& i, const Indices& j, const Rows<2>& at_i, const Rows<2>& at_j,
                  const Column& height, const Column& range, const Column& sigma, Kernel kernel);
  // Replaces the kernel of the ranges that were added last by the NLOS model of stretches.hpp.
  void judge_stretches(const Rows<3>& stretches);
  void add_rssi(const Indices& i, const Indices& j, const Rows<2>& at_i, const Rows<2>& at_j,
                const Column& height, const Column& rssi, const Column& rssi_at_1m, const Column& exponent,
                const Column& sigma, Kernel kernel);
  void add_bearings(const Indices& observer, const Indices& target, const Rows<3>& at_observer,
                    const Rows<2>& at_target, const Column& bearing, const Column& sigma, Kernel kernel);
  void add_prior(std::int64_t reference, const Indices& members, const Rows<3>& relative,
                 const Square& information, const Column& gradient, std::vector<Vector2> pivots);

  const Layout& layout() const { return layout_; }
  const std::vector<AnyGroup>& groups() const { return groups_; }
  std::vector<AnyGroup>& groups() { return groups_; }
  std::vector<Pose> poses(const Rows<3>& rows, const char* name) const;

  double cost(const Pose* poses) const;

  // Computes the whitened residuals of one group, which must not be a prior, and six derivatives per residual
  // with respect to both poses. Returns the number of residuals per factor.
  int derivatives(std::size_t group, const Pose* poses, std::vector<double>& residuals,
                  std::vector<double>& jacobians) const;

  // Returns the pull of each range of a group, with its probability of NLOS. The group must have stretches.
  std::vector<Stretches::Pull> pulls(std::size_t group, const Pose* poses, Weighting weighting) const;

  // Linearizes the factors that involve a pose before `slot`. With kNoSlot it uses all factors, including the
  // cost of those between fixed poses.
  void linearize(const Pose* poses, Weighting weighting, NormalEquations& normal,
                 std::int64_t slot = kNoSlot) const;

  // Returns, in ascending order, the free poses in or after `slot` that share a factor with an earlier pose.
  // A beacon is represented by its pose in `slot`.
  std::vector<int> touched(std::int64_t slot) const;

 private:
  // Adds the weak information that determines the headings of beacons.
  void add_beacon_headings(NormalEquations& normal) const;

  Layout layout_;
  std::vector<AnyGroup> groups_;
};

}  // namespace dgorl
