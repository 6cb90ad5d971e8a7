#include "dgorl/window/update.hpp"

#include <Eigen/LU>
#include <algorithm>

#include "dgorl/motion/relative.hpp"

namespace dgorl {
namespace {

// Returns the matrix that maps a right perturbation of one pose to another pose rigidly attached to it.
Matrix3 transfer_matrix(const Pose& from, const Pose& to) {
  const Vector2 shift = from.unrotate(to.position() - from.position());
  return inverse_adjoint({shift.x(), shift.y(), to.theta - from.theta});
}

}  // namespace

Matrix move_to_newest(const Window& window, const std::vector<Pose>& poses, const Indices& keyframes,
                      const Matrix& covariance) {
  std::vector<UncertainMotion> motions(window.spans.size());
  for (std::size_t k = 0; k < motions.size(); ++k) {
    const Pose &from = poses[window.index(k, keyframes[k])], &to = poses[window.spans[k].newest()];
    const Vector2 shift = from.unrotate(to.position() - from.position());
    motions[k].delta = {shift.x(), shift.y(), to.theta - from.theta};
  }
  return propagate_covariance(covariance, motions);
}

void subtract_absorbed_noise(const Window& window, const std::vector<Pose>& poses, const Indices& external,
                             Matrix& covariance) {
  // For each pose, count its measurements and sum their times since the keyframe, in keyframe intervals.
  std::vector<double> count(poses.size()), elapsed(poses.size());
  for (const Measurements& each : window.measurements)
    for (const Ends* ends : {&each.a, &each.b})
      for (std::size_t k = 0; k < each.stamp.size(); ++k) {
        const std::int64_t pose = ends->pose[k];
        count[pose] += 1.0;
        elapsed[pose] +=
            each.stamp[k] * kKeyframesPerSecond - static_cast<double>(window.base + window.slots[pose]);
      }
  // The step's noise is an additive term of the covariance only if no other factor involves a later pose.
  std::vector<bool> touched(poses.size());
  for (Eigen::Index k = 0; k < external.size(); ++k) touched.at(external[k]) = true;
  for (const auto* ends : {&window.relative_poses.i, &window.relative_poses.j})
    for (const std::int64_t pose : *ends) touched[pose] = true;
  for (std::size_t k = 0; k < window.spans.size(); ++k) {
    const Window::Span& span = window.spans[k];
    std::int64_t last = span.newest();
    while (last > span.offset && count[last] == 0.0 && !touched[last]) --last;
    if (last == span.newest() || count[last] == 0.0 || window.component->members[k].is_beacon) continue;
    const Matrix3 on = transfer_matrix(poses[last + 1], poses[span.newest()]),
                  noise = window.information[last - k].inverse();
    covariance.block<3, 3>(3 * k, 3 * k) -= elapsed[last] / count[last] * on * noise * on.transpose();
  }
}

Team propagate_team(const Window& window, const std::vector<Pose>& poses, const Matrix& covariance,
                    double now) {
  const Component& component = *window.component;
  std::vector<UncertainMotion> motions;
  Team team;
  for (std::size_t k = 0; k < window.spans.size(); ++k) {
    const Member& member = component.members[k];
    motions.push_back(
        member.segment->propagate(now, component.motion, member.calibration.value_or(OdometryCalibration())));
    if (Pose& delta = motions.back().delta; is_stalled(member.accidents, member.segment->newest(now)))
      delta = Pose(in_stall(delta.vec(), member.segment->uses_gyro(now)).data());
    team.poses.push_back(poses[window.spans[k].newest()] * motions.back().delta);
  }
  if (component.world) team.poses.emplace_back();
  team.covariance.setZero(3 * team.poses.size(), 3 * team.poses.size());
  team.covariance.topLeftCorner(covariance.rows(), covariance.cols()) =
      propagate_covariance(covariance, motions);
  return team;
}

}  // namespace dgorl
