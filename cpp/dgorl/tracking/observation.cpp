#include "dgorl/tracking/observation.hpp"

#include <Eigen/Cholesky>
#include <algorithm>

#include "dgorl/tracking/height_offsets.hpp"
#include "dgorl/tracking/obstacles.hpp"

namespace dgorl {
namespace {

using Calibration = OdometryCalibration;

// Robots with the same velocity whose headings differ by more than this [rad] really face different ways.
constexpr double kAlikeHeadings = 0.6;

// Adds the derivatives of `by` . (x, y, heading) of a sensor. Its three rows list the same states.
void add_sensor(LinearForm& to, const SensorPose& sensor, const Vector3& by) {
  for (int k = 0; k < sensor.rows[0].size; ++k)
    to.add(sensor.rows[0].index[k], by.x() * sensor.rows[0].factor[k] + by.y() * sensor.rows[1].factor[k] +
                                        by.z() * sensor.rows[2].factor[k]);
}

// Adds the derivatives of a sensor's position and heading by one state.
inline void add_state(SensorPose& to, int state, const Vector2& by_position, double by_heading) {
  if (state == kNoState) return;
  const double by[] = {by_position.x(), by_position.y(), by_heading};
  for (int axis = 0; axis < 3; ++axis) {
    LinearForm& row = to.rows[axis];
    row.index[row.size] = state;
    row.factor[row.size++] = by[axis];
  }
}

// How a member moves from its pose in the mixture to the time of a measurement, in the common frame.
struct SensorMotion {
  Vector2 moved, velocity;
  double turned, rate;
  double heading;  // at that time
};

int odometry_state(const Mixture& mixture, const SensorPlace& place, int parameter) {
  if (place.member == mixture.size()) return kNoState;
  return mixture.state_of(mixture.members[place.member].odometry[parameter]);
}

SensorMotion move_sensor(const Mixture& mixture, const Hypothesis& h, const SensorPlace& place, int delay) {
  const auto value = [&](int k) { return h.gaussian.value(odometry_state(mixture, place, k)); };
  const bool is_stalled = h.choices.is_stalled(place.member);
  const bool turns = !is_stalled || mixture.members[place.member].odometry_record.senses_turn;
  const double speed_scale = mixture.stands(h, place.member) ? 0.0 : std::exp(value(Calibration::kForward)),
               turn_scale = turns ? std::exp(value(place.turn_scale)) : 0.0;
  const double earlier = value(Calibration::kLag) + h.gaussian.value(mixture.state_of(delay)) - place.shift;
  const Pose member = h.pose(place.member);
  const Vector2 velocity =
      speed_scale * member.rotate(Pose(0.0, 0.0, place.offset.z()).rotate(place.twist.head<2>()));
  const double turned = turn_scale * (place.offset.z() - earlier * place.twist.z());
  return {speed_scale * member.rotate(place.offset.head<2>()) - earlier * velocity, velocity, turned,
          turn_scale * place.twist.z(), member.theta + turned};
}

// The pose follows from the `own` motion, and the derivatives from the `denoised` one.
SensorPose linearize(const Mixture& mixture, const Hypothesis& h, const SensorPlace& place, int delay,
                     bool has_lever_arm, const SensorMotion& own, const SensorMotion& denoised) {
  const Gaussian& g = h.gaussian;
  const int x = x_state(place.member);
  const int y = y_state(place.member);
  const int heading = heading_state(place.member);
  // Each correction of a lever arm would seem to show an unknown heading, so such a member lies at its
  // sensor.
  has_lever_arm &= g.covariance(heading, heading) <= kUnknownHeading;
  const auto state = [&](int k) {
    return has_lever_arm || k <= Calibration::kLag ? odometry_state(mixture, place, k) : kNoState;
  };
  const int ahead = state(Calibration::kLag + 1), left = state(Calibration::kLag + 2);
  const Pose body(0.0, 0.0, own.heading);
  const Vector2 pivot = mixture.pivot_of(place.member);
  const Vector2 to_pivot = pivot.isZero(0.0) ? pivot : h.pose(place.member).rotate(pivot);
  const Vector2 arm = body.rotate(place.antenna + Vector2(g.value(ahead), g.value(left)));
  const Vector2 position = h.position(place.member) - to_pivot + own.moved + arm;

  SensorPose out;
  out.pose = body;
  out.pose.x = position.x();
  out.pose.y = position.y();
  out.velocity = own.velocity + own.rate * quarter_turn(arm);
  const auto add = [&](int at, const Vector2& by_position, double by_heading) {
    add_state(out, at, by_position, by_heading);
  };
  const Pose axes = denoised.heading == own.heading ? body : Pose(0.0, 0.0, denoised.heading);
  add(x, {1.0, 0.0}, 0.0);
  add(y, {0.0, 1.0}, 0.0);
  add(heading, quarter_turn(denoised.moved + arm - to_pivot), 1.0);
  add(state(Calibration::kForward), denoised.moved, 0.0);
  if (!h.scaled.empty())  // The estimated lever arm grows with the team too, but a configured one does not.
    add(mixture.scale_state,
        position + to_pivot - h.scaled[place.member] - denoised.moved - body.rotate(place.antenna), 0.0);
  add(state(place.turn_scale), own.turned * quarter_turn(arm), own.turned);
  for (const int each : {state(Calibration::kLag), mixture.state_of(delay)})
    add(each, -denoised.velocity - own.rate * quarter_turn(arm), -own.rate);
  add(ahead, axes.rotate({1.0, 0.0}), 0.0);
  add(left, axes.rotate({0.0, 1.0}), 0.0);
  const double factor = place.noise > 0.0 ? h.noise_factors(mixture.members[place.member]).x() : 0.0;
  out.rest = place.noise * square(factor) + square(place.detour) +
             (own.moved + arm - to_pivot).squaredNorm() *
                 std::min(0.5 * square(g.covariance(heading, heading)), 2.0);
  return out;
}

// Returns the sensors at both ends of a measurement. Two members of a formation get the same translation in
// the derivatives, even in a bend, and the same heading if theirs are alike. The noise of their
// odometry would otherwise shrink their speed scales, pass for a lever arm, and seem to show the formation's
// rotation.
std::array<SensorPose, 2> locate_ends(const Mixture& mixture, const Hypothesis& h, const SensorPlace& a,
                                      const SensorPlace& b, int delay, bool has_lever_arm) {
  const SensorMotion of_a = move_sensor(mixture, h, a, delay), of_b = move_sensor(mixture, h, b, delay);
  SensorMotion for_a = of_a, for_b = of_b;
  if (h.are_in_formation(a.member, b.member)) {
    for_a.moved = for_b.moved = 0.5 * (of_a.moved + of_b.moved);
    for_a.velocity = for_b.velocity = 0.5 * (of_a.velocity + of_b.velocity);
    if (const double gap = wrap(of_b.heading - of_a.heading); std::abs(gap) < kAlikeHeadings)
      for_a.heading = for_b.heading = of_a.heading + 0.5 * gap;
  }
  return {linearize(mixture, h, a, delay, has_lever_arm, of_a, for_a),
          linearize(mixture, h, b, delay, has_lever_arm, of_b, for_b)};
}

// Returns the frame that a source of fixes measures, at the time that a fix really describes.
SensorPose locate_source(const Mixture& mixture, const Hypothesis& h, SensorPlace place,
                         const FixSource& source) {
  const auto [ahead, left, yaw, delay] = source.mount;
  place.antenna += Vector2(h.gaussian.value(ahead), h.gaussian.value(left));
  place.shift -= h.gaussian.value(delay);
  const SensorMotion motion = move_sensor(mixture, h, place, kNoParameter);
  SensorPose out = linearize(mixture, h, place, kNoParameter, false, motion, motion);
  const Pose body(0.0, 0.0, motion.heading);
  add_state(out, ahead, body.rotate({1.0, 0.0}), 0.0);
  add_state(out, left, body.rotate({0.0, 1.0}), 0.0);
  add_state(out, yaw, Vector2::Zero(), 1.0);
  add_state(out, delay, -motion.velocity - motion.rate * quarter_turn(body.rotate(place.antenna)),
            -motion.rate);
  out.pose = Pose(out.pose.x, out.pose.y, motion.heading + h.gaussian.value(yaw));
  return out;
}

// Compares a `measured` pose of b in the frame of a with the expected one, along the rows of `whiten`.
std::array<Expectation, 3> compare_pose(const SensorPose& a, const SensorPose& b, const Vector3& measured,
                                        const Matrix3& whiten) {
  const Vector2 seen = a.pose.unrotate(b.pose.position() - a.pose.position());
  Vector3 residual = measured - Vector3(seen.x(), seen.y(), 0.0);
  residual.z() = wrap(residual.z() - b.pose.theta + a.pose.theta);
  Matrix3 by_b = Matrix3::Identity();
  by_b.topLeftCorner<2, 2>() = a.pose.rotation().transpose();
  Matrix3 by_a = -by_b;
  by_a.topRightCorner<2, 1>() = -quarter_turn(seen);
  std::array<Expectation, 3> out;
  for (int k = 0; k < 3; ++k) {
    out[k] = {whiten.row(k).dot(residual), {}, whiten.row(k).head<2>().norm(), 0.0};
    add_sensor(out[k].row, a, (whiten.row(k) * by_a).transpose());
    add_sensor(out[k].row, b, (whiten.row(k) * by_b).transpose());
  }
  return out;
}

// Adds the effect of the height offsets on a distance [m] whose ends are `height` apart. They differ by
// `rise`, which has this variance.
void add_height_offsets(Expectation& e, double variance, const LinearForm& rise, double height,
                        double distance) {
  const double slope = height / distance;
  for (int k = 0; k < rise.size; ++k) e.row.add(rise.index[k], e.per_metre * slope * rise.factor[k]);
  // An error of either sign lengthens a level link, on average by this much.
  const double lengthening = e.per_metre * (1.0 - square(slope)) * variance / (2.0 * distance);
  e.residual -= lengthening;
  e.bend += 2.0 * square(lengthening);
  e.second_order += 2.0 * square(lengthening);
}

}  // namespace

SensorPose locate_sensor(const Mixture& mixture, const Hypothesis& h, const SensorPlace& place, int delay,
                         bool has_lever_arm) {
  const SensorMotion own = move_sensor(mixture, h, place, delay);
  return linearize(mixture, h, place, delay, has_lever_arm, own, own);
}

void activate_parameters(Mixture& mixture, const Observation& z) {
  const SourceModel& source = mixture.model->sources[z.source];
  for (const int parameter : {source.shift, source.gain, source.delay, source.obstacle_bias})
    mixture.activate(parameter);
  for (const SensorPlace* end : {&z.a, &z.b}) {
    const TrackedMember& member = mixture.members[end->member];
    if (end == &z.a || source.has_pair_offsets) mixture.activate(member.offsets[z.source]);
    // A lever arm of centimeters changes no RSSI noticeably.
    const int last = z.type == FactorType::kRssi ? Calibration::kLag : Calibration::kSize - 1;
    for (int k = Calibration::kLag; k <= last; ++k) mixture.activate(member.odometry[k]);
  }
}

Expectation expect(const Mixture& mixture, const Hypothesis& h, const Observation& z) {
  const SourceModel& source = mixture.model->sources[z.source];
  const auto [a, b] = locate_ends(mixture, h, z.a, z.b, source.delay, true);
  const Vector2 apart = b.pose.position() - a.pose.position();
  const double planar = std::max(apart.norm(), Range::kNearest);
  LinearForm rise;
  if (z.has_heights && !mixture.height_states.empty()) rise = offset_above(mixture, z.a.member, z.b.member);
  const double height = z.height + h.gaussian.value(rise);
  const double distance = std::sqrt(square(planar) + square(height));
  const Vector2 along = apart / planar;
  const Matrix2 of_offset = h.gaussian.covariance_of_difference(x_state(z.a.member), x_state(z.b.member));
  const double across_variance = std::max(quarter_turn(along).dot(of_offset * quarter_turn(along)), 0.0);
  const int gain = mixture.state_of(source.gain);

  Expectation e;
  e.residual = z.value;
  Vector2 by_position;
  if (z.type == FactorType::kRange) {
    const double scale = std::exp(clutter_bias(*mixture.model, h) - h.gaussian.value(gain));
    e.residual -= scale * distance;
    e.per_metre = scale;
    by_position = scale * apart / distance;
    e.row.add(gain, -scale * distance);
    e.bend = z.is_polar ? 0.0 : 2.0 * square(across_variance / (2.0 * distance));
    e.second_order = e.bend;
  } else {
    // Both a logarithm and an angle bend by the variance of the positions over their squared distance.
    const double along_variance = std::max(along.dot(of_offset * along), 0.0);
    const double squared = std::max(square(distance), Rssi::kNearestSquared);
    if (z.type == FactorType::kRssi) {
      const double decibels = 10.0 / std::log(10.0),
                   decay = decibels * (mixture.model->exponent + h.gaussian.value(gain));
      // Without the mean of the second-order term, the estimated team would shrink.
      const double spread = squared + across_variance + along_variance;
      const double logarithm = 0.5 * std::log(squared) + 0.5 * (across_variance - along_variance) / spread;
      e.residual -= mixture.model->rssi_at_1m - decay * logarithm;
      e.per_metre = -decay / std::sqrt(squared);
      by_position = -decay * apart / squared;
      e.row.add(gain, -decibels * logarithm);
      e.second_order =
          0.5 * square(decay) * (square(across_variance) + square(along_variance)) / square(squared);
    } else {
      e.residual -= std::atan2(apart.y(), apart.x()) - a.pose.theta;
      e.per_metre = 1.0 / planar;
      by_position = quarter_turn(along) / planar;
      e.second_order = across_variance * along_variance / square(squared);
    }
  }
  if (rise.size > 0) add_height_offsets(e, h.gaussian.variance(rise), rise, height, distance);
  e.second_order += square(e.per_metre) * (a.rest + b.rest);
  e.rate = by_position.dot(b.velocity - a.velocity);
  add_sensor(e.row, a, {-by_position.x(), -by_position.y(), z.type == FactorType::kBearing ? -1.0 : 0.0});
  add_sensor(e.row, b, {by_position.x(), by_position.y(), 0.0});
  const int of_b = source.has_pair_offsets ? mixture.members[z.b.member].offsets[z.source] : kNoParameter;
  for (const int parameter : {source.shift, mixture.members[z.a.member].offsets[z.source], of_b}) {
    e.residual -= h.gaussian.value(mixture.state_of(parameter));
    e.row.add(mixture.state_of(parameter), 1.0);
  }
  if (z.type == FactorType::kBearing) e.residual = wrap(e.residual);
  return e;
}

std::array<Expectation, 3> expect(const Mixture& mixture, const Hypothesis& h, const PoseObservation& z) {
  const auto [a, b] = locate_ends(mixture, h, z.a, z.b, kNoParameter, false);
  // The information refers to a right perturbation of the measured pose.
  Matrix3 to_error = Matrix3::Identity();
  to_error.topLeftCorner<2, 2>() = Pose(z.link.delta.data()).rotation().transpose();
  return compare_pose(a, b, z.link.delta, Matrix3(z.link.information.llt().matrixU()) * to_error);
}

std::array<Expectation, 3> expect(const Mixture& mixture, const Hypothesis& h, const FixObservation& z,
                                  const FixSource& source, const Matrix3& whiten) {
  const SensorPose world = locate_sensor(mixture, h, {mixture.size()}, kNoParameter, false);
  const SensorPose robot = locate_source(mixture, h, z.place, source);
  const Vector3 anchor(mixture.anchor.x(), mixture.anchor.y(), 0.0);
  std::array<Expectation, 3> out = compare_pose(world, robot, z.fix.pose - anchor, whiten);
  for (Expectation& axis : out) axis.second_order = square(axis.per_metre) * robot.rest;
  return out;
}

Matrix3 innovation_covariance(const Hypothesis& h, const std::array<Expectation, 3>& axes) {
  Matrix3 out;
  for (int i = 0; i < 3; ++i) {
    for (int j = 0; j <= i; ++j) out(i, j) = out(j, i) = h.gaussian.covariance(axes[i].row, axes[j].row);
    out(i, i) += 1.0 + axes[i].second_order;
  }
  return out;
}

}  // namespace dgorl
