#include "dgorl/tracking/prediction.hpp"

#include <algorithm>

#include "dgorl/motion/relative.hpp"
#include "dgorl/tracking/first_turn.hpp"
#include "dgorl/tracking/wheels.hpp"

namespace dgorl {
namespace {

using Calibration = OdometryCalibration;

constexpr double kMotionSpan = 2.0;     // Motion is told from noise over this time [s].
constexpr double kVelocitySpan = 0.25;  // An acceleration is the change between two spans of this time [s].
// Motion within this many standard deviations of none is noise.
constexpr double kSignificant = 3.0;
// The same for a turn. Each noisy step that passes for one shrinks the turn scales, and a straight path has
// hundreds of steps and nothing that corrects them.
constexpr double kSignificantTurn = 4.0;
// Headings that differ by more than this standard deviation [rad] do not make two velocities count as equal.
constexpr double kLargestHeadingGap = 0.1;
// The rotation of a formation can be linearized up to this standard deviation [rad].
constexpr double kLinearRotation = 0.15;
// A parameter gets a state once it changes a step by this much [m, rad] per unit.
constexpr double kLeastEffect = 1e-3;
// A robot that reports this share of its motion sideways has wheels that slip sideways as much as forward.
constexpr double kSideways = 0.02;
// A raised level also applies to this noise [m, rad] after one meter, so that it can correct a configured
// zero.
constexpr double kLeastNoise = 0.01;
// The same for a gyro [rad] after one second. It is chosen. A gyro's noise does not grow with distance, or a
// fast vehicle could explain a gentle bend by it.
constexpr double kLeastGyroNoise = 0.001;
// Tilt and timing add this share of the turn in each second. It is the median of five recorded Warthogs.
constexpr double kGyroScaleNoise = 0.04;

// Gives the robots whose velocities differ only by noise the same number in `h.formations`. Their `recent`
// moves are in the common frame.
void find_formations(const Mixture& mixture, Hypothesis& h, const std::vector<OdometryStep>& steps,
                     const std::vector<Vector2>& recent) {
  const int n = static_cast<int>(steps.size());
  std::vector<int>& group = h.formations;
  group.resize(n);
  std::vector<double> noise(n);
  // A stationary robot shares no move, because that would seem to show its heading.
  const auto is_driving = [&](int k) { return recent[k].norm() > kParkedSpeed * kMotionSpan; };
  for (int a = 0; a < n; ++a) {
    const double limit = square(kSignificant * std::max(h.noise_factors(mixture.members[a]).x(), 1.0));
    group[a] = a;
    noise[a] = limit * steps[a].recent.measured.diagonal().head<2>().maxCoeff();
    for (int b = 0; b < a && is_driving(a); ++b) {
      if (steps[b].duration != steps[a].duration || !is_driving(b) || group[a] == group[b]) continue;
      const Gaussian& g = h.gaussian;
      const double gap = g.covariance(heading_state(a), heading_state(a)) +
                         g.covariance(heading_state(b), heading_state(b)) -
                         2.0 * g.covariance(heading_state(a), heading_state(b));
      const double of_headings =
          square(kSignificant) * recent[a].squaredNorm() * std::min(gap, square(kLargestHeadingGap));
      if ((recent[a] - recent[b]).squaredNorm() < noise[a] + noise[b] + of_headings)
        std::replace(group.begin(), group.begin() + a + 1, int{group[a]}, int{group[b]});
    }
  }
}

// The motion of a formation in one step.
struct FormationMotion {
  Vector2 center = Vector2::Zero(), move = Vector2::Zero();
  double turn = 0.0;                   // the mean of its members' significant turns [rad]
  double moment = 0.0, inertia = 0.0;  // Their ratio is the rotation that best fits its members' moves.

  // A column in a bend rotates as fast as its members turn. Other formations keep their direction in a turn.
  // The moves only choose between these two, so their noise does not pass for a rotation.
  double rotation() const { return std::abs(moment - inertia * turn) < std::abs(moment) ? turn : 0.0; }
};

// Returns the moves that the members would make if each formation were rigid.
//
// Derivatives that are taken at noisy steps find information in the noise, and would pin down the rotation of
// a formation. `moves` are in the common frame, and have led to the present poses.
std::vector<Vector2> denoise_moves(const Hypothesis& h, const std::vector<Vector2>& moves,
                                   const std::vector<double>& turns) {
  const int n = static_cast<int>(moves.size());
  const auto halfway = [&](int k) { return Vector2(h.position(k) - 0.5 * moves[k]); };
  std::vector<FormationMotion> motions(n);
  for (int k = 0; k < n; ++k) {
    FormationMotion& motion = motions[h.formations[k]];
    const double size = h.formation_size(k);
    motion.center += halfway(k) / size;
    motion.move += moves[k] / size;
    motion.turn += turns[k] / size;
  }
  const auto across = [&](int k) { return quarter_turn(halfway(k) - motions[h.formations[k]].center); };
  for (int k = 0; k < n; ++k) {
    motions[h.formations[k]].moment += across(k).dot(moves[k]);
    motions[h.formations[k]].inertia += across(k).squaredNorm();
  }
  std::vector<Vector2> out(n);
  for (int k = 0; k < n; ++k) {
    const FormationMotion& motion = motions[h.formations[k]];
    out[k] = motion.move + motion.rotation() * across(k);
  }
  return out;
}

// Returns whether a turn stands out from the noise. Otherwise a smaller scale would explain the noise away.
// A lowered level does not count, because a scale that has shrunk would lower it further.
bool is_significant_turn(const OdometryStep& step, double factor) {
  const double limit = square(kSignificantTurn * std::max(factor, 1.0));
  const double turn = step.sum.motion.z(), noise = limit * step.sum.measured(2, 2);
  // A gentle curve shows only over several steps. A turn that has ended says nothing about this step.
  const bool continues = square(turn - step.recent.motion.z() * step.duration / kMotionSpan) < noise;
  return square(turn) >= noise ||
         (continues && square(step.recent.motion.z()) >= limit * step.recent.measured(2, 2));
}

// Returns the turn [rad] to add so that the noise of a reported turn has the best hypothesis's turn scale. A
// smaller scale would otherwise shrink that noise, and win wherever the ranges show no turn. A significant
// turn's noise is its difference from the mean of its formation.
double rescale_turn_noise(const Mixture& mixture, const Hypothesis& h, const std::vector<OdometryStep>& steps,
                          int member, bool is_significant) {
  if (steps[member].source != TurnSource::kOdometry) return 0.0;
  double noise = is_significant ? 0.0 : steps[member].delta.z();
  for (int k = 0; k < mixture.size() && is_significant; ++k)
    if (h.are_in_formation(member, k))
      noise += (steps[member].delta.z() - steps[k].delta.z()) / h.formation_size(member);
  const int scale = mixture.state_of(mixture.members[member].odometry[Calibration::kDriving]);
  return noise * (std::exp(mixture.best().gaussian.value(scale)) - std::exp(h.gaussian.value(scale)));
}

// Returns the covariance of the right perturbation that a step adds.
Matrix3 step_noise(const Mixture& mixture, const Hypothesis& h, int number, const OdometryStep& step,
                   const Vector3& motion) {
  const FilterStatistics& statistics = mixture.model->statistics;
  const TrackedMember& member = mixture.members[number];
  const Vector3 factors = h.noise_factors(member), levels = h.level_factors();
  Matrix3 noise = step.sum.measured.cwiseProduct(factors * factors.transpose());
  if (step.recent.sideways > kSideways * step.recent.motion.head<2>().norm())
    noise(1, 1) = std::max(noise(0, 0), noise(1, 1));
  if (!member.odometry_models.empty()) {
    const OdometryModel& own = member.odometry_models[h.choices.model_of(member.robot)];
    const Vector2 slip = square(own.slip) * motion.head<2>().norm() * step.acceleration.cwiseAbs2();
    noise.diagonal().head<2>().array() += slip.array() + square(own.turning_noise) * std::abs(motion.z());
  }
  const Vector3 raised = (levels.array() - 1.0).max(0.0).matrix();
  Vector3 least = Vector3::Constant(square(kLeastNoise) * motion.head<2>().norm());
  if (member.odometry_record.has_gyro)
    least.z() =
        square(kLeastGyroNoise) * step.sum.moving + square(kGyroScaleNoise * motion.z()) / step.duration;
  noise.diagonal() += least.cwiseProduct(raised.cwiseAbs2());
  if (const Wheels wheels = h.choices.wheels_of(number); wheels != Wheels::kRolling) {
    // Only wheels that spin shake a stalled robot.
    const double duration = wheels == Wheels::kStalled ? step.sum.moving : step.duration;
    const OdometryFault odometry_fault = odometry_fault_of(statistics, wheels, 0.0);
    const bool senses_turn = member.odometry_record.senses_turn;
    Vector3 variances = odometry_fault.variances(duration, senses_turn);
    // A gyro misses a part of a violent turn, but it does not rest during one.
    if (senses_turn) variances.z() = odometry_fault.variances(step.sum.moving, senses_turn).z();
    noise.diagonal() += variances;
  }
  // On average, the error of a heading arises halfway through the step.
  const Matrix3 back = inverse_adjoint(Pose(0.5 * motion.x(), 0.5 * motion.y(), 0.5 * motion.z()));
  return back * noise * back.transpose() + step.sum.bridged;
}

// Returns the derivative of a step by an error that both turn scales of the wheels share.
Vector3 by_turn_scales(const CalibratedMotion& step) {
  return step.by_parameters.col(Calibration::kDriving) + step.by_parameters.col(Calibration::kInPlace);
}

void stop(CalibratedMotion& step, bool keeps_turn) {
  step.motion = in_stall(step.motion, keeps_turn);
  step.by_parameters.topRows(keeps_turn ? 2 : 3).setZero();
}

void add_drift(const Mixture& mixture, Hypothesis& h, int member, const OdometryStep& step) {
  const auto drift = [&](int parameter, double factor) {
    const int state = mixture.state_of(parameter);
    if (state == kNoState || !mixture.model->learns) return;
    const double rate = h.prior_of(mixture.model->parameters[parameter]).drift;
    h.gaussian.add_covariance(state, state, factor * step.duration * rate);
  };
  // Loads and floors change the scales only while a robot drives, and more so if its odometry is poor.
  // Little noise from step to step does not make them more stable.
  const Vector3 of_scales =
      step.delta.isZero(1e-9) ? Vector3(0.0, 0.0, 0.0) : h.level_factors().cwiseMax(1.0).cwiseAbs2();
  for (int k = 0; k < Calibration::kSize; ++k)
    drift(mixture.members[member].odometry[k], k >= Calibration::kGyroScale ? 1.0
                                               : k == Calibration::kForward ? of_scales.x()
                                                                            : of_scales.z());
  for (const int offset : mixture.members[member].offsets) {
    if (mixture.state_of(offset) == kNoState || !mixture.model->learns) continue;
    drift(offset, 1.0);
    // Drift widens the prior too. Otherwise `widen_offsets` would take back more of it than is left.
    const ParameterPrior& prior = h.prior_of(mixture.model->parameters[offset]);
    if (prior.drift > 0.0)
      h.widenings[offset] = h.widening_of(offset) + step.duration * prior.drift / prior.variance;
  }
}

// Returns the reported acceleration just before `to` [s], including the centripetal one.
Vector2 acceleration_before(const Segment& segment, double to) {
  const double middle = to - kVelocitySpan, first = middle - kVelocitySpan;
  const OdometrySum early = segment.sum(first, middle), late = segment.sum(middle, to);
  if (first < segment.begin || !early.bridged.isZero(0.0) || !late.bridged.isZero(0.0))
    return Vector2::Zero();
  const Vector2 moved = late.motion.head<2>();
  return (moved - early.motion.head<2>() + late.motion.z() * quarter_turn(moved)) / square(kVelocitySpan);
}

}  // namespace

OdometryStep read_step(const Segment& segment, double from, double to) {
  const Pose back = segment.earlier_pose(to, from);
  const Vector2 position = -back.unrotate(back.position());
  return {to - from,
          {position.x(), position.y(), wrap(-back.theta)},
          segment.turn_source(segment.uses_gyro(to), to),
          segment.sum(from, to),
          segment.sum(to - kMotionSpan, to),
          acceleration_before(segment, to)};
}

CalibratedMotion calibrate_motion(const OdometryStep& step, const Calibration& calibration) {
  CalibratedMotion out;
  Calibration::TurnDerivatives by;
  out.motion = calibration.with_turn_from(step.source).corrected_motion(step.delta, step.duration, &by);
  Eigen::Matrix<double, 1, Calibration::kLag> turn;
  if (step.source == TurnSource::kOdometry)
    turn << 0.0, by.driving, by.in_place, by.asymmetry, by.curvature, by.yaw_rate_bias, by.creep, 0.0, 0.0,
        0.0;
  else
    turn << 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, by.driving + by.in_place, by.yaw_rate_bias,
        step.source == TurnSource::kGyroBeforeRest ? by.yaw_rate_bias : 0.0;
  const Vector2 position = out.motion.head<2>();
  out.by_parameters << 0.5 * quarter_turn(position) * turn, turn;
  out.by_parameters.col(Calibration::kForward).head<2>() = position;
  return out;
}

std::vector<Vector3> predict(Mixture& mixture, const std::vector<OdometryStep>& steps) {
  const int n = mixture.size();
  for (int k = 0; k < n; ++k) {
    if (steps[k].duration == 0.0) continue;
    mixture.members[k].odometry_record.has_gyro = steps[k].source != TurnSource::kOdometry;
    const CalibratedMotion nominal = calibrate_motion(steps[k], {});
    for (int p = 0; p < Calibration::kLag; ++p)
      if (nominal.by_parameters.col(p).norm() > kLeastEffect)
        mixture.activate(mixture.members[k].odometry[p]);
    if (by_turn_scales(nominal).norm() > kLeastEffect) begin_probe(mixture, k);
  }
  std::vector<Vector3> of_best;
  std::vector<CalibratedMotion> motions(n);
  std::vector<Pose> poses(n);
  std::vector<Vector2> moves(n), recent(n);
  std::vector<double> significant_turns(n);
  std::vector<LinearForm> rows(count_states(n));
  for (Hypothesis& h : mixture.hypotheses) {
    for (int k = 0; k < n; ++k) {
      const Calibration calibration = mixture.calibration_of(h, k);
      motions[k] = calibrate_motion(steps[k], calibration);
      const bool turns = is_significant_turn(steps[k], h.noise_factors(mixture.members[k]).z());
      motions[k].motion.z() += rescale_turn_noise(mixture, h, steps, k, turns);
      if (!turns)
        for (const int scale : Calibration::kTurnScales) motions[k].by_parameters.col(scale).setZero();
      if (mixture.stands(h, k))
        stop(motions[k], !h.choices.is_stalled(k) || mixture.members[k].odometry_record.senses_turn);
      significant_turns[k] = turns ? motions[k].motion.z() : 0.0;
      poses[k] = h.pose(k);
      moves[k] = poses[k].rotate(motions[k].motion.head<2>());
      const Pose halfway(0.0, 0.0, poses[k].theta + 0.5 * motions[k].motion.z());
      recent[k] = std::exp(calibration.forward) * halfway.rotate(steps[k].recent.motion.head<2>());
      if (mixture.stands(h, k)) recent[k].setZero();
      h.set_pose(k, poses[k].position() + moves[k], poses[k].theta + motions[k].motion.z());
      if (&h == &mixture.best()) of_best.push_back(motions[k].motion);
    }
    find_formations(mixture, h, steps, recent);
    const std::vector<Vector2> denoised = denoise_moves(h, moves, significant_turns);
    for (int k = 0; k < n; ++k) {
      auto& by = motions[k].by_parameters;
      const Vector2 across = quarter_turn(denoised[k]);
      by.topRows<2>() = 0.5 * across * by.row(2);
      by.col(Calibration::kForward).head<2>() = denoised[k];
      if (!h.scaled.empty()) h.scaled[k] += denoised[k];
      for (int axis = 0; axis < 3; ++axis) {
        LinearForm& row = rows[pose_state(k, axis)];
        row.size = 0;
        row.add(pose_state(k, axis), 1.0).add(heading_state(k), axis < 2 ? across[axis] : 0.0);
        for (int p = 0; p < Calibration::kLag; ++p)
          row.add(mixture.state_of(mixture.members[k].odometry[p]), by(axis, p));
        row.add(mixture.members[k].turn_probe, by_turn_scales(motions[k])[axis]);
      }
    }
    h.gaussian.transform(rows);
    for (int k = 0; k < n; ++k) {
      if (steps[k].duration == 0.0) continue;
      add_pose_noise(h, k, step_noise(mixture, h, k, steps[k], motions[k].motion));
      if (!steps[k].sum.is_off) add_drift(mixture, h, k, steps[k]);
    }
    h.has_unknown_rotation =
        h.formation_size(0) == n &&
        h.gaussian.variance_of_sum(heading_state(0), kPoseStates, n) > square(n * kLinearRotation);
  }
  return of_best;
}

void add_pose_noise(Hypothesis& h, int pose, const Matrix3& noise) {
  const Matrix3 turned = rotate_covariance(h.gaussian[heading_state(pose)], noise);
  for (int i = 0; i < 3; ++i)
    for (int j = i; j < 3; ++j)
      h.gaussian.add_covariance(pose_state(pose, i), pose_state(pose, j), turned(i, j));
}

}  // namespace dgorl
