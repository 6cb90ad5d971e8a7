// The pivot of a member is the point of its body that its position states describe. It is usually the origin.
//
// A parked robot can turn about its only antenna without changing any range. Its origin then lies on a
// circle, which no Gaussian represents, and each correction would invent information on its heading. While
// the tracker advances, a member with an unknown heading therefore has its pivot at that antenna.
#pragma once

#include "dgorl/tracking/mixture.hpp"
#include "dgorl/window/window.hpp"

namespace dgorl {

// Returns the pivot that suits each member, in its body frame [m].
std::vector<Vector2> choose_pivots(const Mixture& mixture, const Component& component);

// Changes the position states to those of other pivots. This loses no information.
void move_pivots(Mixture& mixture, const std::vector<Vector2>& pivots);

// Moves all pivots to the origins, and returns where they were.
std::vector<Vector2> reset_pivots(Mixture& mixture);

// Returns the mean square [m^2] by which the circle of a member's origin leaves its tangent, or zero if the
// heading is known.
Matrix2 spread_around_antenna(const Hypothesis& h, const Component& component, int member);

}  // namespace dgorl
