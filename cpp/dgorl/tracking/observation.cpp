#include "dgorl/tracking/observation.hpp"

#include <Eigen/Cholesky>
#include <algorithm>

namespace dgorl {
namespace {

using Calibration = OdometryCalibration;

// Adds the derivatives of `by` . (x, y, heading) of a sensor. Its three rows list the same states.
void add_sensor(LinearForm& to, const SensorPose& sensor, const Vector3& by) {
  for (int k = 0; k < sensor.rows[0].size; ++k)
    to.add(sensor.rows[0].index[k], by.x() * sensor.rows[0].factor[k] + by.y() * sensor.rows[1].factor[k] +
                                        by.z() * sensor.rows[2].factor[k]);
}

// Returns the variance of the offset between two members along a direction.
double offset_variance(const Hypothesis& h, int a, int b, const Vector2& direction) {
  LinearForm form;
  form.add(3 * a, direction.x()).add(3 * a + 1, direction.y());
  form.add(3 * b, -direction.x()).add(3 * b + 1, -direction.y());
  return std::max(h.gaussian.variance(form), 0.0);
}

}  // namespace

SensorPose locate_sensor(const Mixture& mixture, const Hypothesis& h, const SensorPlace& place, int delay,
                         bool has_lever_arm) {
  const Gaussian& g = h.gaussian;
  const int x = 3 * place.member;
  const auto state = [&](int k) {
    const bool exists = place.member < mixture.size() && (has_lever_arm || k <= Calibration::kLag);
    return exists ? mixture.state_of(mixture.members[place.member].odometry[k]) : kNoState;
  };
  const int speed = state(Calibration::kForward), turn = state(place.turn_scale),
            lag = state(Calibration::kLag);
  const int ahead = state(Calibration::kLag + 1), left = state(Calibration::kLag + 2);
  const int late = mixture.state_of(delay);

  const double speed_scale = std::exp(g.value(speed)), turn_scale = std::exp(g.value(turn));
  const double earlier = g.value(lag) + g.value(late) - place.shift;
  const double turned = turn_scale * (place.offset.z() - earlier * place.twist.z());
  const Pose member = h.pose(place.member), body(0.0, 0.0, member.theta + turned);
  const Vector2 velocity =
      speed_scale * member.rotate(Pose(0.0, 0.0, place.offset.z()).rotate(place.twist.head<2>()));
  const Vector2 moved = speed_scale * member.rotate(place.offset.head<2>()) - earlier * velocity;
  const Vector2 arm = body.rotate(place.antenna + Vector2(g.value(ahead), g.value(left)));
  const Vector2 position = member.position() + moved + arm;

  SensorPose out{body, {}};
  out.pose.x = position.x(), out.pose.y = position.y();
  const auto add = [&](int at, const Vector2& by_position, double by_heading) {
    if (at == kNoState) return;
    const double by[] = {by_position.x(), by_position.y(), by_heading};
    for (int axis = 0; axis < 3; ++axis) {
      LinearForm& row = out.rows[axis];
      row.index[row.size] = at, row.factor[row.size++] = by[axis];
    }
  };
  add(x, {1.0, 0.0}, 0.0), add(x + 1, {0.0, 1.0}, 0.0), add(x + 2, quarter_turn(moved + arm), 1.0);
  add(speed, moved, 0.0), add(turn, turned * quarter_turn(arm), turned);
  const double rate = turn_scale * place.twist.z();
  for (const int each : {lag, late}) add(each, -velocity - rate * quarter_turn(arm), -rate);
  add(ahead, body.rotate({1.0, 0.0}), 0.0), add(left, body.rotate({0.0, 1.0}), 0.0);
  out.rest = place.noise * square(h.noise_factors().x()) + square(place.detour) +
             (moved + arm).squaredNorm() * std::min(0.5 * square(g.covariance(x + 2, x + 2)), 2.0);
  return out;
}

void activate_parameters(Mixture& mixture, const Observation& z) {
  const SourceModel& source = mixture.model->sources[z.source];
  for (const int parameter : {source.shift, source.gain, source.delay}) mixture.activate(parameter);
  for (const SensorPlace* end : {&z.a, &z.b}) {
    const TrackedMember& member = mixture.members[end->member];
    if (end == &z.a || source.has_pair_offsets) mixture.activate(member.offsets[z.source]);
    for (int k = Calibration::kLag; k < Calibration::kSize; ++k) mixture.activate(member.odometry[k]);
  }
}

Expectation expect(const Mixture& mixture, const Hypothesis& h, const Observation& z) {
  const SourceModel& source = mixture.model->sources[z.source];
  const SensorPose a = locate_sensor(mixture, h, z.a, source.delay, true),
                   b = locate_sensor(mixture, h, z.b, source.delay, true);
  const Vector2 apart = b.pose.position() - a.pose.position();
  const double planar = std::max(apart.norm(), Range::kNearest);
  const double distance = std::sqrt(square(planar) + square(z.height));
  const Vector2 along = apart / planar;
  const double across_variance = offset_variance(h, z.a.member, z.b.member, quarter_turn(along));
  const int gain = mixture.state_of(source.gain);

  Expectation e{z.value, {}, 0.0, 0.0};
  Vector2 by_position;
  if (z.type == FactorType::kRange) {
    const double scale = std::exp(-h.gaussian.value(gain));
    e.residual -= scale * distance, e.per_metre = scale, by_position = scale * apart / distance;
    e.row.add(gain, -scale * distance);
    e.second_order = z.is_polar ? 0.0 : 2.0 * square(across_variance / (2.0 * distance));
  } else {
    // Both a logarithm and an angle bend by the variance of the positions over their squared distance.
    const double along_variance = offset_variance(h, z.a.member, z.b.member, along);
    const double squared = std::max(square(distance), Rssi::kNearestSquared);
    if (z.type == FactorType::kRssi) {
      const double decibels = 10.0 / std::log(10.0),
                   decay = decibels * (mixture.model->exponent + h.gaussian.value(gain));
      // Without the mean of the second-order term, the estimated team would shrink.
      const double spread = squared + across_variance + along_variance;
      const double logarithm = 0.5 * std::log(squared) + 0.5 * (across_variance - along_variance) / spread;
      e.residual -= mixture.model->rssi_at_1m - decay * logarithm;
      e.per_metre = -decay / std::sqrt(squared), by_position = -decay * apart / squared;
      e.row.add(gain, -decibels * logarithm);
      e.second_order =
          0.5 * square(decay) * (square(across_variance) + square(along_variance)) / square(squared);
    } else {
      e.residual -= std::atan2(apart.y(), apart.x()) - a.pose.theta;
      e.per_metre = 1.0 / planar, by_position = quarter_turn(along) / planar;
      e.second_order = across_variance * along_variance / square(squared);
    }
  }
  e.second_order += square(e.per_metre) * (a.rest + b.rest);
  add_sensor(e.row, a, {-by_position.x(), -by_position.y(), z.type == FactorType::kBearing ? -1.0 : 0.0});
  add_sensor(e.row, b, {by_position.x(), by_position.y(), 0.0});
  const int of_b = source.has_pair_offsets ? mixture.members[z.b.member].offsets[z.source] : kNoParameter;
  for (const int parameter : {source.shift, mixture.members[z.a.member].offsets[z.source], of_b}) {
    e.residual -= h.gaussian.value(mixture.state_of(parameter));
    e.row.add(mixture.state_of(parameter), 1.0), e.offsets.add(mixture.state_of(parameter), 1.0);
  }
  if (z.type == FactorType::kBearing) e.residual = wrap(e.residual);
  return e;
}

std::array<Expectation, 3> expect(const Mixture& mixture, const Hypothesis& h, const PoseObservation& z) {
  const SensorPose a = locate_sensor(mixture, h, z.a, kNoParameter, false),
                   b = locate_sensor(mixture, h, z.b, kNoParameter, false);
  const Vector2 seen = a.pose.unrotate(b.pose.position() - a.pose.position());
  const Vector2 origin = z.a.member == mixture.size() ? mixture.anchor : Vector2(0.0, 0.0);
  Vector3 residual = z.link.delta - Vector3(seen.x() + origin.x(), seen.y() + origin.y(), 0.0);
  residual.z() = wrap(residual.z() - b.pose.theta + a.pose.theta);
  Matrix3 by_b = Matrix3::Identity(), to_error = Matrix3::Identity();
  by_b.topLeftCorner<2, 2>() = a.pose.rotation().transpose();
  Matrix3 by_a = -by_b;
  by_a.topRightCorner<2, 1>() = -quarter_turn(seen);
  // The information refers to a right perturbation of the measured pose.
  to_error.topLeftCorner<2, 2>() = Pose(z.link.delta.data()).rotation().transpose();
  const Matrix3 whiten = Matrix3(z.link.information.llt().matrixU()) * to_error;
  std::array<Expectation, 3> out;
  for (int k = 0; k < 3; ++k) {
    out[k] = {whiten.row(k).dot(residual), {}, whiten.row(k).head<2>().norm(), 0.0};
    add_sensor(out[k].row, a, (whiten.row(k) * by_a).transpose());
    add_sensor(out[k].row, b, (whiten.row(k) * by_b).transpose());
  }
  return out;
}

}  // namespace dgorl
