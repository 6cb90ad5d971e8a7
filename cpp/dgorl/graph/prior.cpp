#include "dgorl/graph/prior.hpp"

#include <algorithm>

namespace dgorl {
namespace {

// Returns three scratch vectors in thread-local memory, so that iterations do not allocate.
Eigen::Map<Matrix> scratch(Eigen::Index size) {
  static thread_local std::vector<double> values;
  values.resize(3 * size);
  return {values.data(), size, 3};
}

// Turns the identity and its negative into the derivatives of a member's internal delta by its pose and by
// the reference.
void differentiate(const Pose& x_ref, const Pose& x, Matrix3& by_member, Matrix3& by_reference) {
  by_member.topLeftCorner<2, 2>() = x_ref.rotation().transpose() * x.rotation();
  by_reference.topRightCorner<2, 1>() = -quarter_turn(x_ref.unrotate(x.position() - x_ref.position()));
}

}  // namespace

Prior::Prior(const Layout& layout, int reference, std::vector<int> members, std::vector<Pose> relative,
             const Matrix& information, const Vector& gradient, std::vector<Vector2> pivots)
    : layout_(layout),
      reference_(reference),
      members_(std::move(members)),
      variables_(members_),
      relative_(std::move(relative)),
      information_(information),
      gradient_(gradient),
      arms_(std::move(pivots)) {
  if (reference >= 0) variables_.push_back(reference);
  for (int pose : variables_) first_slot_ = std::min(first_slot_, layout.slot(pose));
  for (std::size_t k = 0; k < relative_.size(); ++k) {
    const Matrix2 r = relative_[k].rotation();
    const auto at = static_cast<Eigen::Index>(3 * k);
    information_.middleRows<2>(at) = r * information_.middleRows<2>(at).eval();
    information_.middleCols<2>(at) = information_.middleCols<2>(at).eval() * r.transpose();
    gradient_.segment<2>(at) = r * gradient_.segment<2>(at).eval();
    if (!arms_.empty()) arms_[k] = relative_[k].rotate(arms_[k]);
  }
}

Vector2 Prior::turned_arm(std::size_t member, double turn) const {
  return Pose(0.0, 0.0, turn).rotate(arms_[member]);
}

void Prior::delta(const Pose* poses, Eigen::Ref<Vector> out) const {
  const Pose origin;
  const Pose& x_ref = reference_ >= 0 ? poses[reference_] : origin;
  for (std::size_t k = 0; k < members_.size(); ++k) {
    const Pose &x = poses[members_[k]], &z = relative_[k];
    out.segment<2>(3 * k) = x_ref.unrotate(x.position() - x_ref.position()) - z.position();
    const double turn = wrap(x.theta - x_ref.theta - z.theta);
    out[3 * k + 2] = turn;
    if (!arms_.empty())
      out.segment<2>(3 * k) += turned_arm(k, turn) - arms_[k] - turn * quarter_turn(arms_[k]);
  }
}

double Prior::cost(const Pose* poses) const {
  auto workspace = scratch(gradient_.size());
  auto d = workspace.col(0), product = workspace.col(1);
  delta(poses, d);
  product.noalias() = information_ * d;
  return d.dot(0.5 * product + gradient_);
}

void Prior::add(int a, int b, const Matrix3& block, NormalEquations& normal) const {
  int row = a;
  const int entry = layout_.entry(a, b, &row);
  if (entry >= 0) normal.add(entry, row == a ? block : Matrix3(block.transpose()));
}

// A member's part of delta depends only on its own pose and the reference. J'HJ therefore reduces to one
// product of 3x3 blocks per pair of members.
void Prior::linearize(const Pose* poses, bool newton, NormalEquations& normal) const {
  auto workspace = scratch(gradient_.size());
  auto d = workspace.col(0), product = workspace.col(1), pull = workspace.col(2);
  delta(poses, d);
  product.noalias() = information_ * d;
  pull = product + gradient_;
  normal.cost += d.dot(0.5 * product + gradient_);
  const Pose origin;
  const Pose& x_ref = reference_ >= 0 ? poses[reference_] : origin;
  const std::size_t m = members_.size();
  static thread_local std::vector<Matrix3> kept;
  kept.assign(m, Matrix3::Identity());
  kept.resize(2 * m, -Matrix3::Identity());
  Matrix3 *by_member = kept.data(), *by_reference = by_member + m;
  // Returns the second derivative of a pivot's term by the member's heading, weighted by `pull`.
  const auto curvature = [&](std::size_t a) {
    Matrix3 out = Matrix3::Zero();
    out(2, 2) = -pull.segment<2>(3 * a).dot(turned_arm(a, d[3 * a + 2]));
    return out;
  };
  const bool has_curvature = newton && !arms_.empty();
  for (std::size_t a = 0; a < m; ++a) {
    differentiate(x_ref, poses[members_[a]], by_member[a], by_reference[a]);
    if (!arms_.empty()) {
      const Vector2 by_turn = quarter_turn(turned_arm(a, d[3 * a + 2]) - arms_[a]);
      by_member[a].topRightCorner<2, 1>() += by_turn;
      by_reference[a].topRightCorner<2, 1>() -= by_turn;
    }
    if (layout_.fixed(members_[a])) continue;
    if (has_curvature) add(members_[a], members_[a], curvature(a), normal);
    normal.gradient.segment<3>(layout_.start(members_[a])) +=
        by_member[a].transpose() * pull.segment<3>(3 * a);
    for (std::size_t b = 0; b <= a; ++b)
      add(members_[b], members_[a],
          by_member[b].transpose() * information_.block<3, 3>(3 * b, 3 * a) * by_member[a], normal);
  }
  if (reference_ < 0 || layout_.fixed(reference_)) return;
  for (std::size_t a = 0; a < m; ++a) {
    Matrix3 left = Matrix3::Zero();
    for (std::size_t b = 0; b < m; ++b)
      left += by_reference[b].transpose() * information_.block<3, 3>(3 * b, 3 * a);
    Matrix3 with_member = left * by_member[a], with_itself = left * by_reference[a];
    // Add the second derivatives of delta, weighted by `pull`. All involve the reference's heading.
    if (newton) {
      const Vector2 turn = quarter_turn(pull.segment<2>(3 * a));
      with_member.bottomLeftCorner<1, 2>() += turn.transpose() * by_member[a].topLeftCorner<2, 2>();
      with_itself.topRightCorner<2, 1>() -= turn;
      with_itself.bottomLeftCorner<1, 2>() -= turn.transpose();
      with_itself(2, 2) +=
          turn.dot(by_reference[a].topRightCorner<2, 1>() + by_member[a].topRightCorner<2, 1>());
    }
    if (has_curvature) {
      with_member -= curvature(a);
      with_itself += curvature(a);
    }
    normal.gradient.segment<3>(layout_.start(reference_)) +=
        by_reference[a].transpose() * pull.segment<3>(3 * a);
    add(reference_, members_[a], with_member, normal);
    add(reference_, reference_, with_itself, normal);
  }
}

}  // namespace dgorl
