// A dense marginalization prior on several poses, called its members, relative to a reference pose.
#pragma once

#include <vector>

#include "dgorl/graph/normal_equations.hpp"

namespace dgorl {

// The cost is delta' H delta / 2 + g' delta, with delta_j = vec(Z_j^-1 X_ref^-1 X_j). Internally, delta is
// expressed in the reference frame as (R_ref'(p_j - p_ref) - t_Z, theta_j - theta_ref - theta_Z), and H and g
// are rotated by Z to match.
//
// A member can have a pivot a in its body frame. With the heading deviation e, its position deviation then
// gains (R(e) - I - e J) a. That term is of second order, and makes a turn about the pivot a straight line.
class Prior {
 public:
  // A reference of -1 gives a prior on the members' absolute poses. `pivots` may be empty.
  Prior(const Layout& layout, int reference, std::vector<int> members, std::vector<Pose> relative,
        const Matrix& information, const Vector& gradient, std::vector<Vector2> pivots);

  double cost(const Pose* poses) const;
  void linearize(const Pose* poses, bool newton, NormalEquations& normal) const;
  std::int64_t first_slot() const { return first_slot_; }
  const std::vector<int>& variables() const { return variables_; }

 private:
  void delta(const Pose* poses, Eigen::Ref<Vector> out) const;
  Vector2 turned_arm(std::size_t member, double turn) const;
  // Adds a block to the Hessian at the rows of pose a and the columns of pose b.
  void add(int a, int b, const Matrix3& block, NormalEquations& normal) const;

  const Layout& layout_;
  int reference_;
  std::vector<int> members_, variables_;
  std::vector<Pose> relative_;
  Matrix information_;
  Vector gradient_;
  std::vector<Vector2> arms_;  // from each member to its pivot, at Z and in the reference frame
  std::int64_t first_slot_ = kNoSlot;
};

}  // namespace dgorl
