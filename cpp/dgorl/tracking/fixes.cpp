#include "dgorl/tracking/fixes.hpp"

#include <Eigen/Cholesky>
#include <Eigen/LU>

#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/fix_errors.hpp"
#include "dgorl/tracking/loosening.hpp"

namespace dgorl {
namespace {

// Returns the matrix that gives a fix's error unit variance. Its first row depends only on the heading, which
// is linear in the states. Once that is corrected, the position can be linearized too.
Matrix3 whitening_of(const Fix& fix) {
  Matrix3 order;
  order << 0.0, 0.0, 1.0, 1.0, 0.0, 0.0, 0.0, 1.0, 0.0;
  const Matrix3 root = Matrix3(order * fix.covariance * order.transpose()).llt().matrixL();
  Matrix3 out = root.inverse() * order;
  if (!fix.has_heading) out.row(0).setZero();
  return out;
}

class FixCorrection {
 public:
  FixCorrection(Mixture& mixture, const FixObservation& z, FixSource& source)
      : mixture_(mixture),
        z_(z),
        statistics_(mixture.model->statistics),
        source_(source),
        whiten_(whitening_of(z.fix)),
        first_axis_(z.fix.has_heading ? 0 : 1) {}

  // A wrong source keeps its error, so it must come back. It is not enough that the team grows uncertain.
  void judge_source() {
    const auto axes = expect(mixture_, mixture_.best(), z_, source_, Matrix3::Identity());
    const Vector3 error(axes[0].residual, axes[1].residual, z_.fix.has_heading ? axes[2].residual : 0.0);
    const bool persists = source_.is_wrong() && size_of(error) > 0.5 * size_of(source_.error);
    // No GNSS error lasts this long, so the odometry is wrong or the receiver is broken.
    const bool is_overdue = z_.fix.stamp - source_.degraded_since > statistics_.longest_error_s;
    if (size_of(error) < 1.0 || (!persists && !is_overdue && fits_any_hypothesis())) {
      source_.wrong_since = INFINITY;
    } else if (!source_.is_wrong()) {
      source_.wrong_since = z_.fix.stamp;
      source_.error = error;
    } else if (z_.fix.has_heading ? follow_step(error) : !is_overdue && begin_large_error()) {
      source_.wrong_since = INFINITY;
    }
    if (size_of(error) < 1.0 && is_overdue) source_.degraded_since = INFINITY;
    source_.has_agreed |= !source_.is_wrong();
  }

  LinkInnovation innovation_as(LinkUse use) const {
    const auto axes = expect(mixture_, mixture_.best(), z_, source_, Matrix3::Identity());
    double variance = z_.fix.covariance.topLeftCorner<2, 2>().trace();
    for (const int axis : {0, 1}) variance += mixture_.best().gaussian.variance(axes[axis].row);
    return {std::hypot(axes[0].residual, axes[1].residual), variance, use};
  }

  void update() const {
    std::vector<double> gain(mixture_.best().gaussian.size());
    const double freedom = statistics_.freedom;
    for (Hypothesis& h : mixture_.hypotheses)
      for (int axis = first_axis_; axis < 3; ++axis) {
        const Expectation e = innovations(h)[axis];
        h.gaussian.times(e.row, gain.data());
        const double noise = 1.0 + e.second_order;
        const double variance = std::max(e.row.dot(gain.data()), 0.0) + noise;
        h.weight += log_student(e.residual, variance, freedom);
        const double widening = (freedom + square(e.residual) / variance) / (freedom + 1.0);
        apply(mixture_, h, gain.data(), e.residual, variance + std::max(widening - 1.0, 0.0) * noise);
      }
    mixture_.reduce();
  }

 private:
  // Lets the world follow a small step of its only map, as at a loop closure. Returns whether this is one.
  bool follow_step(const Vector3& error) {
    const bool is_small = error.head<2>().norm() <= mixture_.model->routine_step &&
                          std::abs(error.z()) <= statistics_.wrong_fix_rad;
    const LinkedGroup group(mixture_, z_.fix.member, z_.fix.stamp);
    if (!is_small || !source_.has_agreed || group.is_held_without(source_)) return false;
    group.loosen(error);
    return true;
  }

  // Lets a position's lasting error take up its jump, if GNSS can be that wrong. Returns whether it has.
  bool begin_large_error() {
    const auto axes = expect(mixture_, mixture_.best(), z_, source_, whiten_);
    const double size = square(axes[1].residual) + square(axes[2].residual);
    if (size > square(statistics_.wrong_fix_sigmas * statistics_.large_error_sigmas)) return false;
    enlarge_error(mixture_, z_.fix, source_, size / 2.0);
    return true;
  }

  // Returns an error in units of the smallest one that can make a fix wrong.
  double size_of(const Vector3& error) const {
    return std::max(error.head<2>().norm() / statistics_.wrong_fix_m,
                    std::abs(error.z()) / statistics_.wrong_fix_rad);
  }

  std::array<Expectation, 3> innovations(const Hypothesis& h) const {
    std::array<Expectation, 3> axes = expect(mixture_, h, z_, source_, whiten_);
    for (int axis = first_axis_; axis < 3; ++axis) {
      axes[axis].residual -= h.gaussian.value(source_.states[axis]);
      axes[axis].row.add(source_.states[axis], 1.0);
    }
    return axes;
  }

  bool fits_any_hypothesis() const {
    return std::any_of(mixture_.hypotheses.begin(), mixture_.hypotheses.end(), [&](const Hypothesis& h) {
      const std::array<Expectation, 3> axes = innovations(h);
      const Vector3 residual(axes[0].residual, axes[1].residual, axes[2].residual);
      const double distance = residual.dot(innovation_covariance(h, axes).llt().solve(residual));
      return distance + 2.0 * (mixture_.best().weight - h.weight) < square(statistics_.wrong_fix_sigmas);
    });
  }

  Mixture& mixture_;
  const FixObservation& z_;
  const FilterStatistics& statistics_;
  FixSource& source_;
  const Matrix3 whiten_;
  const int first_axis_;
};

}  // namespace

LinkInnovation correct(Mixture& mixture, const FixObservation& z, bool is_used) {
  TrackedMember& member = mixture.members[z.fix.member];
  FixSource once;
  FixSource& source = z.key ? once : member.fix_sources[z.fix.has_heading];
  FixCorrection correction(mixture, z, source);
  if (!z.key) {
    mixture.activate(member.odometry[OdometryCalibration::kLag]);
    age_source(mixture, z.fix, source);
  }
  correction.judge_source();
  const LinkUse use = !is_used ? LinkUse::kUnused : source.is_wrong() ? LinkUse::kOutlier : LinkUse::kClear;
  const LinkInnovation innovation = correction.innovation_as(use);
  if (is_used && !source.is_wrong()) {
    correction.update();
    if (!z.fix.has_heading) review_error(mixture, z.fix, source);
  } else if (z.key) {
    for (Hypothesis& h : mixture.hypotheses) h.left_out.push_back(*z.key);
  }
  return innovation;
}

// A turn of one radian changes the view of a map about as much as one meter of travel.
void add_travel(TrackedMember& member, const Vector3& step) {
  for (FixSource& source : member.fix_sources) source.travel += step.norm();
}

}  // namespace dgorl
