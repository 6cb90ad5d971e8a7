// The normal equations of calibration parameters, which many factors share.
#pragma once

#include <cstdint>
#include <vector>

namespace dgorl {

// One whitened residual, with six derivatives for its two poses and one for each of `count` parameters.
struct ParameterRow {
  double residual, weight;
  const std::int64_t* poses;
  const double* by_poses;
  std::size_t count;
  const std::int64_t* parameters;
  const double* by_parameters;
};

// Accumulates the pose-parameter block S (poses, 3, unknowns), the parameter block K (unknowns, unknowns) and
// the gradient of the parameters. All arrays are row-major.
struct ParameterSums {
  std::vector<double> coupling, information, gradient;

  ParameterSums(std::size_t poses, std::size_t parameters)
      : coupling(3 * poses * parameters), information(parameters * parameters), gradient(parameters) {}

  void add(const ParameterRow& row);
};

}  // namespace dgorl
