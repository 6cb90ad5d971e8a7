// Weighs particles by a range, with the obstacles that the map has on the link of each.
#pragma once

#include "dgorl/monte_carlo/cloud.hpp"
#include "dgorl/monte_carlo/drive.hpp"

namespace dgorl::monte_carlo {

// Returns the density [1/m] of a range for each particle, averaged over the classes of the NLOS bias, and
// weighs those classes. `antenna` is the own one in the frame of a particle, and `origin` is that of the
// particles.
std::vector<float> predict_range(const MonteCarloModel& model, const std::vector<Particle>& particles,
                                 const std::vector<float>& weights, const LocatedRange& range,
                                 const Vector2& antenna, const Vector2& origin, NlosBiasClasses& nlos_bias);

}  // namespace dgorl::monte_carlo
