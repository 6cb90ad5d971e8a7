#include "dgorl/calibration/derivatives.hpp"

#include <algorithm>
#include <array>

namespace dgorl {
namespace {

constexpr int kDenoisedSteps = 10;     // on each side of a step
constexpr double kSignalSigmas = 3.0;  // A larger motion is not noise.
// The median change between noisy steps is 0.95 σ. Twice that bounds σ, although it comes from few steps.
constexpr double kSigmasPerMedianChange = 2.0;

// Returns the derivatives of a residual by the lag and the lever arm of the robot at one of its ends.
//
// A lag moves the body back along its twist, and a lever arm moves the sensor along the body's axes.
// Perturbing the body's offset B from its keyframe by xi equals perturbing that keyframe by Ad(B) xi.
Vector3 mounting_derivatives(const Ends& ends, std::size_t row, const Vector4& by_keyframe) {
  const Vector3& twist = ends.twist[row];
  const Pose body(ends.body[row].data());
  const Vector2 by_shift(by_keyframe[0], by_keyframe[1]), by_position = body.unrotate(by_shift);
  const double by_heading = by_keyframe[2] - by_shift.dot(quarter_turn(body.position()));
  return {-by_position.dot(twist.head<2>()) - by_heading * twist.z(), by_position.x(), by_position.y()};
}

template <class Factor>
ScalarResidual linearize(const Factor& factor, const Pose& a, const Pose& b) {
  ScalarResidual out{0.0, {}, factor.weight, 0.0};
  out.value = factor(a, b, &out.by_poses, nullptr)[0];
  return out;
}

}  // namespace

void ParameterRoles::expect_match(const Window& window) const {
  if (static_cast<std::int64_t>(window.spans.size()) != members ||
      window.measurements.size() != sources.size())
    throw std::invalid_argument("roles: must have the members and sources of the component");
}

MotionDerivatives motion_derivatives(const Member& member, std::int64_t keyframe, const Vector3& error) {
  constexpr double kStep = 1e-4;  // of the forward differences
  const OdometryCalibration current = member.calibration.value_or(OdometryCalibration());
  const Vector3 expected = member.segment->corrected_motion(keyframe, current);
  const Vector2 actual = Pose(expected.data()).transform(error.head<2>());
  MotionDerivatives out = MotionDerivatives::Zero();
  for (int parameter = 0; parameter < out.cols(); ++parameter) {
    auto values = current.values();
    values[parameter] += kStep;
    const Vector3 changed = member.segment->corrected_motion(keyframe, OdometryCalibration(values.data()));
    if (changed == expected) continue;
    const Pose other(changed.data());
    const Vector2 moved = other.unrotate(actual - other.position()) - error.head<2>();
    out.col(parameter) = Vector3(moved.x(), moved.y(), expected.z() - other.theta) / kStep;
  }
  return out;
}

MotionDerivatives denoised_motion_derivatives(const Window& window, std::int64_t pose, const Vector3& error) {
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
  MotionDerivatives out =
      motion_derivatives(window.component->members[member], window.base + window.slots[pose], error);
  if (!has_turned)
    for (const int scale : OdometryCalibration::kTurnScales) out.col(scale).setZero();
  // A speed that differs from the mean only by noise is replaced by the mean.
  const double forward = step(pose).x(), mean = sum.x() / count,
               noise = square(kSignalSigmas) * variance(pose, 0);
  if (square(forward - mean) < noise && square(forward) > noise) out.col(0) *= mean / forward;
  return out;
}

ScalarResidual evaluate(const Range& factor, const Pose& a, const Pose& b, const Component&) {
  ScalarResidual out = linearize(factor, a, b);
  out.by_gain = -factor.range * factor.weight;
  return out;
}

ScalarResidual evaluate(const Rssi& factor, const Pose& a, const Pose& b, const Component& component) {
  ScalarResidual out = linearize(factor, a, b);
  out.by_offset = -out.by_offset;
  out.by_gain = (out.value - factor.excess * factor.weight) / component.exponent;
  return out;
}

ScalarResidual evaluate(const Bearing& factor, const Pose& a, const Pose& b, const Component&) {
  return linearize(factor, a, b);
}

ParameterRow measurement_derivatives(const Window& window, const ParameterRoles& roles, std::size_t source,
                                     std::size_t row, const ScalarResidual& residual) {
  const Measurements& r = window.measurements[source];
  const ParameterRoles::OfSource& own = roles.sources[source];
  const int a = window.member_of(r.a.pose[row]), b = window.member_of(r.b.pose[row]);
  const double by_offset = residual.by_offset * window.component->sources[source].unit;
  const Vector3 at_a = mounting_derivatives(r.a, row, residual.by_poses.i),
                at_b = mounting_derivatives(r.b, row, residual.by_poses.j);
  ParameterRow out;
  out.append(roles, own.offsets[a * roles.members + b], by_offset);
  out.append(roles, own.shift, by_offset);
  out.append(roles, own.gain, residual.by_gain);
  out.append(roles, own.delay, at_a[0] + at_b[0]);  // A late measurement is like a lag of both robots.
  for (int k = 0; k < 3; ++k) {
    out.append(roles, roles.of_odometry(a, OdometryCalibration::kLag + k), at_a[k]);
    out.append(roles, roles.of_odometry(b, OdometryCalibration::kLag + k), at_b[k]);
  }
  return out;
}

}  // namespace dgorl
