#include "dgorl/tracking/pivots.hpp"

#include <algorithm>

namespace dgorl {
namespace {

// Returns the position of a member's antennas in the plane, or zero if they differ and so show its heading.
Vector2 find_only_antenna(const Member& member) {
  if (member.antennas.empty() || member.is_beacon) return Vector2::Zero();
  const Vector2 first = member.antennas.front().head<2>();
  const auto is_there = [&](const Vector3& antenna) { return antenna.head<2>().isApprox(first); };
  return std::all_of(member.antennas.begin(), member.antennas.end(), is_there) ? first : Vector2(0.0, 0.0);
}

// `shift` is the new pivot minus the old one.
void shift_pivot(Hypothesis& h, int member, const Vector2& shift) {
  const Vector2 arm = h.pose(member).rotate(shift);
  std::vector<double> by_heading(h.gaussian.size());
  for (int axis = 0; axis < 2; ++axis) {
    h.gaussian[pose_state(member, axis)] += arm[axis];
    by_heading[pose_state(member, axis)] = quarter_turn(arm)[axis];
  }
  h.gaussian.shear(heading_state(member), by_heading);
  if (!h.scaled.empty()) h.scaled[member] += arm;
}

}  // namespace

std::vector<Vector2> choose_pivots(const Mixture& mixture, const Component& component) {
  std::vector<Vector2> pivots;
  for (int k = 0; k < mixture.size(); ++k) {
    const auto is_unknown = [&](const Hypothesis& h) { return h.heading_variance(k) > kUnknownHeading; };
    const bool can_turn = std::any_of(mixture.hypotheses.begin(), mixture.hypotheses.end(), is_unknown);
    pivots.push_back(can_turn ? find_only_antenna(component.members[k]) : Vector2(0.0, 0.0));
  }
  return pivots;
}

void move_pivots(Mixture& mixture, const std::vector<Vector2>& pivots) {
  for (int k = 0; k < mixture.size(); ++k) {
    const Vector2 shift = pivots[k] - mixture.members[k].pivot;
    if (shift.isZero(0.0)) continue;
    for (Hypothesis& h : mixture.hypotheses) shift_pivot(h, k, shift);
    mixture.members[k].pivot = pivots[k];
  }
}

std::vector<Vector2> reset_pivots(Mixture& mixture) {
  std::vector<Vector2> before;
  for (const TrackedMember& member : mixture.members) before.push_back(member.pivot);
  move_pivots(mixture, std::vector<Vector2>(mixture.size(), Vector2::Zero()));
  return before;
}

Matrix2 spread_around_antenna(const Hypothesis& h, const Component& component, int member) {
  const double variance = h.heading_variance(member);
  if (variance <= kUnknownHeading) return Matrix2::Zero();
  const Vector2 arm = h.pose(member).rotate(find_only_antenna(component.members[member]));
  // This is the mean of (1 - cos e)^2 for a Gaussian heading error e.
  const double share = 1.5 - 2.0 * std::exp(-0.5 * variance) + 0.5 * std::exp(-2.0 * variance);
  return share * arm * arm.transpose();
}

}  // namespace dgorl
