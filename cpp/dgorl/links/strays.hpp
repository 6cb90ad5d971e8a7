// Finds the ranges that their neighbors in time do not confirm, such as the absurd values of collided
// exchanges.
//
// A robust kernel ignores them near the right solution, but the search's averages and convex kernels do not.
#pragma once

#include <vector>

#include "dgorl/store/table.hpp"

namespace dgorl {

// Returns whether each of some rows of a table of ranges is a stray. They must be in time order.
std::vector<char> find_strays(const std::vector<const Measurement*>& rows, const Table& table);

}  // namespace dgorl
