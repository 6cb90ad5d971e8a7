#include "dgorl/tracking/linearized.hpp"

#include "dgorl/tracking/prediction.hpp"
#include "dgorl/tracking/reader.hpp"

namespace dgorl {
namespace {

Mixture shift_best(Mixture mixture, Eigen::VectorXd shift) {
  mixture.hypotheses.resize(1);
  Gaussian& gaussian = mixture.hypotheses.front().gaussian;
  for (int k = 0; k < gaussian.size(); ++k) shift[k] += gaussian[k];
  gaussian = Gaussian(shift);
  return mixture;
}

}  // namespace

LinearizedModel linearize_motion(const Track& track, const Component& component, double to,
                                 const Eigen::VectorXd& shift) {
  Mixture mixture = shift_best(track.mixture, shift);
  Gaussian& gaussian = mixture.hypotheses.front().gaussian;
  const int size = gaussian.size();
  // The prediction multiplies the unit covariance between the states and these copies by its Jacobian.
  for (int k = 0; k < size; ++k) gaussian.add_covariance(k, gaussian.append(kNoState, 0.0, 0.0), 1.0);
  std::vector<OdometryStep> steps(mixture.size());
  for (int k = 0; k < mixture.size(); ++k) {
    const Segment& segment = *component.members[k].segment;
    const TrackedMember& member = mixture.members[k];
    const double until = segment.covered_until(to);
    if (!member.is_beacon && member.stamp < until) steps[k] = read_step(segment, member.stamp, until);
  }
  predict(mixture, steps);
  const int count = count_states(mixture.size());
  LinearizedModel out{Eigen::VectorXd(count), Matrix(count, size)};
  for (int row = 0; row < count; ++row) {
    out.values[row] = gaussian[row];
    for (int k = 0; k < size; ++k) out.jacobian(row, k) = gaussian.covariance(row, size + k);
  }
  return out;
}

LinearizedModel linearize_measurements(const Track& track, const Component& component, double from,
                                       const Eigen::VectorXd& shift) {
  const Reader reader(component, track.mixture);
  const Mixture mixture = shift_best(track.mixture, shift);
  const Hypothesis& h = mixture.best();
  std::vector<Expectation> rows;
  std::vector<Median> medians = reader.medians(mixture, from, track.stamp);
  for (const Observation& z : reader.take_reached(mixture, medians, track.stamp))
    rows.push_back(expect(mixture, h, z));
  for (const PoseObservation& z : reader.poses(mixture, from, track.stamp))
    for (const Expectation& axis : expect(mixture, h, z)) rows.push_back(axis);
  for (const FixObservation& z : reader.fixes(mixture, from, track.stamp)) {
    const FixSource& source = mixture.members[z.fix.member].fix_sources[z.fix.has_heading];
    for (const Expectation& axis : expect(mixture, h, z, source, Matrix3::Identity())) rows.push_back(axis);
  }
  const int count = static_cast<int>(rows.size());
  LinearizedModel out{Eigen::VectorXd(count), Matrix::Zero(count, h.gaussian.size())};
  for (int row = 0; row < count; ++row) {
    const LinearForm& form = rows[row].row;
    out.values[row] = -rows[row].residual;
    for (int k = 0; k < form.size; ++k) out.jacobian(row, form.index[k]) += form.factor[k];
  }
  return out;
}

}  // namespace dgorl
