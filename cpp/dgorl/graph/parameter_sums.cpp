#include "dgorl/graph/parameter_sums.hpp"

namespace dgorl {

void ParameterSums::add(const ParameterRow& row) {
  const std::size_t p = gradient.size();
  double *first = &coupling[3 * row.poses[0] * p], *second = &coupling[3 * row.poses[1] * p];
  for (std::size_t a = 0; a < row.count; ++a) {
    const double weighted = row.weight * row.by_parameters[a];
    if (weighted == 0.0) continue;
    const std::int64_t column = row.parameters[a];
    gradient[column] += weighted * row.residual;
    for (int k = 0; k < 3; ++k) {
      first[k * p + column] += weighted * row.by_poses[k];
      second[k * p + column] += weighted * row.by_poses[3 + k];
    }
    double* own = &information[column * p];
    for (std::size_t b = 0; b < row.count; ++b) own[row.parameters[b]] += weighted * row.by_parameters[b];
  }
}

}  // namespace dgorl
