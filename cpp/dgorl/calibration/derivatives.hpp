// Derivatives of a sliding window's factors with respect to the calibration parameters.
#pragma once

#include "dgorl/window/window.hpp"

namespace dgorl {

// The index of each of `count` calibration parameters by its role. A role without a parameter has the index
// `count`.
struct ParameterRoles {
  struct OfSource {
    std::vector<std::int64_t> offsets;  // n x n, for each pair of members
    // For all pairs: the RSSI at 1 m, the range scale or path-loss exponent, and the delay.
    std::int64_t shift, gain, delay;
  };
  std::int64_t count, members;
  std::vector<std::int64_t> odometry;  // n x OdometryCalibration::kSize
  std::vector<OfSource> sources;

  std::int64_t of_odometry(int member, int k) const {
    return odometry[member * OdometryCalibration::kSize + k];
  }
  // Throws std::invalid_argument unless the window has these members and sources.
  void expect_match(const Window& window) const;
};

// The nonzero derivatives of one residual by the calibration parameters.
struct ParameterRow {
  struct Term {
    std::int64_t parameter;
    double value;
  };
  void append(const ParameterRoles& roles, std::int64_t parameter, double value) {
    if (parameter < roles.count && value != 0.0) terms_.at(size_++) = {parameter, value};
  }
  const Term* begin() const { return terms_.data(); }
  const Term* end() const { return terms_.data() + size_; }

 private:
  std::array<Term, OdometryCalibration::kSize> terms_;
  std::size_t size_ = 0;
};

// One column for each parameter of OdometryCalibration that changes the motion.
using MotionDerivatives = Eigen::Matrix<double, 3, OdometryCalibration::kLag>;

// Returns the derivatives of `error`, the error pose of a member's odometry step from a keyframe to the next.
MotionDerivatives motion_derivatives(const Member& member, std::int64_t keyframe, const Vector3& error);

// Returns the same for the step that follows a pose of a window, but a scale applies only to the motion that
// stands out from the noise. A smaller scale would otherwise explain the noise away, so a straight drive
// would shrink the turn scale (regression dilution).
MotionDerivatives denoised_motion_derivatives(const Window& window, std::int64_t pose, const Vector3& error);

// A factor's whitened residual, with its derivatives by both poses, by an offset of the measured value in the
// factor's unit, and by the gain of its source.
struct ScalarResidual {
  double value;
  Row by_poses;
  double by_offset, by_gain;
};
ScalarResidual evaluate(const Range& factor, const Pose& a, const Pose& b, const Component& component);
ScalarResidual evaluate(const Rssi& factor, const Pose& a, const Pose& b, const Component& component);
ScalarResidual evaluate(const Bearing& factor, const Pose& a, const Pose& b, const Component& component);

// Returns the derivatives of the residual of one measurement of a window.
ParameterRow measurement_derivatives(const Window& window, const ParameterRoles& roles, std::size_t source,
                                     std::size_t row, const ScalarResidual& residual);

}  // namespace dgorl
