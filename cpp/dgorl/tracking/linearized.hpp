// The tracker's models as dense matrices, so that tests can compare their Jacobians with finite differences.
#pragma once

#include "dgorl/tracking/tracker.hpp"

namespace dgorl {

struct LinearizedModel {
  Eigen::VectorXd values;
  Matrix jacobian;  // by all states
};

// Both functions evaluate the best hypothesis at its mean plus `shift`, without any covariance.

// Returns the poses after one step from the track's time to `to` [s].
LinearizedModel linearize_motion(const Track& track, const Component& component, double to,
                                 const Eigen::VectorXd& shift);

// Returns the expected minus the measured values since `from` [s]: of the scalar measurements, the relative
// poses and the fixes.
LinearizedModel linearize_measurements(const Track& track, const Component& component, double from,
                                       const Eigen::VectorXd& shift);

}  // namespace dgorl
