#include "dgorl/window/motion_derivatives.hpp"

#include <algorithm>
#include <array>

namespace dgorl {
namespace {

constexpr int kDenoisedSteps = 10;     // on each side of a step
constexpr double kSignalSigmas = 3.0;  // A larger motion is not noise.
// The median change between noisy steps is 0.95 σ. Twice that bounds σ, although it comes from few steps.
constexpr double kSigmasPerMedianChange = 2.0;

MotionDerivatives differentiate(const Member& member, std::int64_t keyframe) {
  constexpr double kStep = 1e-4;  // of the forward differences
  const OdometryCalibration current = member.calibration.value_or(OdometryCalibration());
  const Vector3 expected = member.segment->corrected_motion(keyframe, current);
  MotionDerivatives out;
  for (int parameter = 0; parameter < out.cols(); ++parameter) {
    auto values = current.values();
    values[parameter] += kStep;
    const OdometryCalibration changed(values.data());
    out.col(parameter) = (member.segment->corrected_motion(keyframe, changed) - expected) / kStep;
  }
  if (is_stalled(member.odometry_faults, keyframe))
    out.topRows(member.segment->interval(keyframe).gyro ? 2 : 3).setZero();
  return out;
}

}  // namespace

MotionDerivatives motion_derivatives(const Window& window, std::int64_t pose) {
  const int member = window.member_of(pose);
  const Window::Span& span = window.spans[member];
  const auto step = [&](std::int64_t from) { return window.delta[from - member]; };
  // Only noise in the reported steps shrinks a scale. Commanded velocities have large errors, but no scatter.
  const auto scatter = [&](int axis) {
    std::array<double, 2 * kDenoisedSteps> changes{};
    int n = 0;
    const std::int64_t last = std::min<std::int64_t>(pose + kDenoisedSteps, span.newest() - 1);
    for (std::int64_t from = std::max<std::int64_t>(pose - kDenoisedSteps, span.offset); from < last; ++from)
      changes[n++] = std::abs(step(from + 1)[axis] - step(from)[axis]);
    std::nth_element(changes.begin(), changes.begin() + n / 2, changes.begin() + n);
    return square(kSigmasPerMedianChange * changes[n / 2]);
  };
  const Vector3 most(scatter(0), 0.0, scatter(2));
  const auto variance = [&](std::int64_t from, int axis) {
    return std::min(1.0 / window.information[from - member](axis, axis), most[axis]);
  };
  // Sum the steps in a growing span around this one. A turn counts if any of the sums is significant.
  Vector3 sum = Vector3::Zero();
  double turn_variance = 0.0, count = 0.0;
  bool has_turned = false;
  const auto add = [&](std::int64_t from) {
    if (from < span.offset || from >= span.newest()) return;
    sum += step(from), turn_variance += variance(from, 2), count += 1.0;
  };
  for (int reach = 0; reach <= kDenoisedSteps; ++reach) {
    add(pose - reach);
    if (reach > 0) add(pose + reach);
    has_turned |= square(sum.z()) > square(kSignalSigmas) * turn_variance;
  }
  MotionDerivatives out = differentiate(window.component->members[member], window.base + window.slots[pose]);
  if (!has_turned)
    for (const int scale : OdometryCalibration::kTurnScales) out.col(scale).setZero();
  // A speed that differs from the mean only by noise is replaced by the mean.
  const double forward = step(pose).x(), mean = sum.x() / count,
               noise = square(kSignalSigmas) * variance(pose, 0);
  if (square(forward - mean) < noise && square(forward) > noise) out.col(0) *= mean / forward;
  return out;
}

}  // namespace dgorl
