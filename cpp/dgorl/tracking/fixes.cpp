#include "dgorl/tracking/fixes.hpp"

#include <Eigen/Cholesky>
#include <Eigen/LU>

#include "dgorl/tracking/correction.hpp"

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

// A pose whose heading has drifted lies on an arc. Its ellipse lacks the bend of that arc, which a fix shows.
void add_bend(Hypothesis& h, int pose) {
  Gaussian& g = h.gaussian;
  const int x = 3 * pose;
  const double bend =
      std::min(g.covariance(x + 2, x + 2), 1.0) * (g.covariance(x, x) + g.covariance(x + 1, x + 1));
  for (const int state : {x, x + 1}) g.add_covariance(state, state, 0.5 * bend);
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

  // Moves the source's error to the time of the fix.
  void age_source() {
    const double gap = z_.fix.stamp - source_.stamp;
    const double times = z_.fix.has_heading ? source_.travel / statistics_.map_error_travel_m
                                            : gap / statistics_.gnss_error_time_s;
    const double kept = source_.is_wrong() ? 0.0 : std::exp(-times);
    source_.stamp = z_.fix.stamp;
    source_.travel = 0.0;
    const double variance = lasting_variance();
    for (int axis = first_axis_; axis < 3; ++axis) {
      const int state = source_.states[axis];
      for (Hypothesis& h : mixture_.hypotheses) {
        if (state == kNoState)
          source_.states[axis] = h.gaussian.append(kNoState, 0.0, variance);
        else
          h.gaussian.fade(state, kept, variance * (1.0 - square(kept)));
      }
    }
    if (gap <= statistics_.fix_pause_s) return;
    source_.wrong_since = INFINITY;
    for (Hypothesis& h : mixture_.hypotheses)
      for (const int pose : {z_.fix.member, mixture_.size()}) add_bend(h, pose);
  }

  // A wrong source keeps its error, so it must come back. It is not enough that the team grows uncertain.
  void judge_source() {
    const auto axes = expect(mixture_, mixture_.best(), z_, Matrix3::Identity());
    const Vector3 error(axes[0].residual, axes[1].residual, z_.fix.has_heading ? axes[2].residual : 0.0);
    const bool persists = source_.is_wrong() && size_of(error) > 0.5 * size_of(source_.error);
    if (size_of(error) < 1.0 || (!persists && fits_any_hypothesis())) {
      source_.wrong_since = INFINITY;
    } else if (!source_.is_wrong()) {
      source_.wrong_since = z_.fix.stamp;
      source_.error = error;
    }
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
  // The part of their error that GNSS receivers share does not average out, so each counts it for all.
  double lasting_variance() const {
    if (z_.fix.has_heading) return 1.0;
    const auto receivers =
        std::count_if(mixture_.members.begin(), mixture_.members.end(), [&](const auto& each) {
          return z_.fix.stamp - each.fix_sources[0].stamp <= statistics_.fix_pause_s;
        });
    return 1.0 + statistics_.gnss_shared_share * static_cast<double>(receivers - 1);
  }

  // Returns an error in units of the smallest one that can make a fix wrong.
  double size_of(const Vector3& error) const {
    return std::max(error.head<2>().norm() / statistics_.wrong_fix_m,
                    std::abs(error.z()) / statistics_.wrong_fix_rad);
  }

  std::array<Expectation, 3> innovations(const Hypothesis& h) const {
    std::array<Expectation, 3> axes = expect(mixture_, h, z_, whiten_);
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

void correct(Mixture& mixture, const FixObservation& z, bool is_used) {
  TrackedMember& member = mixture.members[z.fix.member];
  FixSource once;
  FixSource& source = z.key ? once : member.fix_sources[z.fix.has_heading];
  FixCorrection correction(mixture, z, source);
  if (!z.key) {
    mixture.activate(member.odometry[OdometryCalibration::kLag]);
    correction.age_source();
  }
  correction.judge_source();
  if (is_used && !source.is_wrong())
    correction.update();
  else if (z.key)
    for (Hypothesis& h : mixture.hypotheses) h.left_out.push_back(*z.key);
}

// A turn of one radian changes the view of a map about as much as one meter of travel.
void add_travel(TrackedMember& member, const Vector3& step) {
  for (FixSource& source : member.fix_sources) source.travel += step.norm();
}

}  // namespace dgorl
