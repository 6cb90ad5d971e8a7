// The search on the site map: a particle filter of one robot's world pose, as in Monte Carlo localization
// (Dellaert et al., ICRA 1999). Its measurements are the free space and the ranges to located members.
#pragma once

#include "dgorl/map_search/cloud.hpp"
#include "dgorl/map_search/drive.hpp"

namespace dgorl::map_search {

// Returns the cloud after a drive. Without an `earlier` one, the particles begin wherever the robot may be,
// with the `first_misfit` [nats]. Returns nothing while that area is too large for them. The ranges also
// weigh the classes of the `excess`.
std::optional<Cloud> search_map(const MapSearchModel& model, const Cloud* earlier, double first_misfit,
                                const Drive& drive, ExcessClasses& excess, std::uint64_t seed);

}  // namespace dgorl::map_search
