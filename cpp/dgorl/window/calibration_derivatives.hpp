// Derivatives of a sliding window's factors with respect to the robots' calibration parameters.
#pragma once

#include "dgorl/window/window.hpp"

namespace dgorl {

// Returns the derivatives (M, 3, count) of the robots' M odometry errors with respect to the first `count`
// parameters of OdometryCalibration, as forward differences of size `step`. `errors` holds the error pose of
// each odometry step, without those of beacons. `calibration` holds the parameters of each member.
std::vector<double> odometry_derivatives(const Window& window, const Rows<3>& errors,
                                         const Rows<OdometryCalibration::kSize>& calibration, int count,
                                         double step);

// Returns the derivatives (M, 6) of M scalar residuals with respect to the lag and the two lever arm
// coordinates of their first robot, and then of their second robot. `jacobians` holds the derivatives with
// respect to the two keyframe poses. A beacon has no lever arm.
std::vector<double> mounting_derivatives(const Window& window, const Measurements& measurements,
                                         const Rows<6>& jacobians);

}  // namespace dgorl
