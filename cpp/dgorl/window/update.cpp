#include "dgorl/window/update.hpp"

#include "dgorl/motion/relative.hpp"

namespace dgorl {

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

Team propagate_team(const Window& window, const std::vector<Pose>& poses, const Matrix& covariance,
                    double now) {
  const Component& component = *window.component;
  std::vector<UncertainMotion> motions;
  Team team;
  for (std::size_t k = 0; k < window.spans.size(); ++k) {
    const Member& member = component.members[k];
    motions.push_back(
        member.segment->propagate(now, component.motion, member.calibration.value_or(OdometryCalibration())));
    if (Pose& delta = motions.back().delta; is_stalled(member.odometry_faults, member.segment->newest(now)))
      delta = Pose(in_stall(delta.vec(), member.segment->senses_turn(now)).data());
    team.poses.push_back(poses[window.spans[k].newest()] * motions.back().delta);
  }
  if (component.world) team.poses.emplace_back();
  team.covariance.setZero(3 * team.poses.size(), 3 * team.poses.size());
  team.covariance.topLeftCorner(covariance.rows(), covariance.cols()) =
      propagate_covariance(covariance, motions);
  return team;
}

}  // namespace dgorl
