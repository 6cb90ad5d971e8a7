// Monte Carlo localization: a particle filter of one robot's world pose on the site map
// (Dellaert et al., ICRA 1999). Its measurements are the free space and the ranges to located members.
#pragma once

#include "dgorl/monte_carlo/cloud.hpp"
#include "dgorl/monte_carlo/drive.hpp"

namespace dgorl::monte_carlo {

// Returns the cloud after a drive. Without an `earlier` one, the particles begin wherever the robot may be,
// with the `first_misfit` [nats]. Returns nothing while that area is too large for them. The ranges also
// weigh the classes of the `nlos_bias`.
std::optional<Cloud> localize_on_map(const MonteCarloModel& model, const Cloud* earlier, double first_misfit,
                                     const Drive& drive, NlosBiasClasses& nlos_bias, std::uint64_t seed);

}  // namespace dgorl::monte_carlo
