#include "dgorl/tracking/free_space.hpp"

#include <Eigen/Cholesky>
#include <Eigen/Eigenvalues>
#include <Eigen/LU>

namespace dgorl {
namespace {

constexpr double kCertainlyFree = 0.999;  // A path with this likelihood corrects nothing.
// A step with more unmeasured motion than this variance [m^2, rad^2] leaves the shape of a path unknown.
constexpr double kLargestBridged = 0.01;

const Site* find_site(const Mixture& mixture) {
  for (const SourceModel& source : mixture.model->sources)
    if (source.site) return &*source.site;
  return nullptr;
}

// Returns the error of a member's world pose along a direction (x, y, heading) in the world's axes.
LinearForm world_error_along(const Mixture& mixture, const Hypothesis& h, int member,
                             const Vector3& direction) {
  const Pose world = h.pose(mixture.size());
  const Vector2 along = world.rotate(direction.head<2>());
  const double lever = along.dot(quarter_turn(h.position(member) - world.position()));
  const int frame = mixture.size();
  LinearForm row;
  row.add(x_state(member), along.x())
      .add(y_state(member), along.y())
      .add(heading_state(member), direction.z());
  row.add(x_state(frame), -along.x()).add(y_state(frame), -along.y());
  row.add(heading_state(frame), -direction.z() - lever);
  return row;
}

// Returns the covariance of the pose of a member's path on the map.
Matrix3 path_covariance(const Mixture& mixture, const Hypothesis& h, int member,
                        const ObstacleStatistics& statistics) {
  std::array<LinearForm, 3> axes;
  for (int k = 0; k < 3; ++k) axes[k] = world_error_along(mixture, h, member, Vector3::Unit(k));
  const Vector3 blur(statistics.blur_m, statistics.blur_m, statistics.blur_m / statistics.matched_length_m);
  Matrix3 out = blur.cwiseAbs2().asDiagonal();
  for (int a = 0; a < 3; ++a)
    for (int b = 0; b < 3; ++b) out(a, b) += h.gaussian.covariance(axes[a], axes[b]);
  return out;
}

// The principal axes of a match are uncorrelated before and after it, so each is corrected by itself.
void adopt_moments(const Mixture& mixture, Hypothesis& h, int member, const Matrix3& root,
                   const PathMatch& match) {
  Eigen::SelfAdjointEigenSolver<Matrix3> axes(match.covariance);
  const Matrix3 directions = root.inverse().transpose() * axes.eigenvectors();
  const Vector3 shifts = axes.eigenvectors().transpose() * match.mean;
  Eigen::MatrixX3d gains(h.gaussian.size(), 3);
  for (int k = 0; k < 3; ++k)
    h.gaussian.times(world_error_along(mixture, h, member, directions.col(k)), gains.col(k).data());
  for (int k = 0; k < 3; ++k) {
    h.gaussian.add_rank_one(gains.col(k).data(), shifts[k], axes.eigenvalues()[k] - 1.0);
    if (mixture.model->learns) continue;
    std::vector<double> held(h.gaussian.size());
    for (const int state : mixture.parameter_states)
      if (state != kNoState) held[state] = gains(state, k);
    h.gaussian.add_rank_one(held.data(), -shifts[k], std::max(1.0 - axes.eigenvalues()[k], 0.0));
  }
}

double estimate_map_failure(const Mixture& mixture, const ObstacleStatistics& statistics) {
  double failures = statistics.map_failure_share * statistics.map_failure_samples;
  double matches = statistics.map_failure_samples;
  for (const TrackedMember& member : mixture.members) {
    failures += member.odometry_record.matching.failures;
    matches += member.odometry_record.matching.count;
  }
  return std::max(failures / matches, statistics.map_failure_share);
}

}  // namespace

void extend_recent_path(Mixture& mixture, int member, const OdometryStep& step, const Vector3& motion) {
  const Site* site = find_site(mixture);
  if (site == nullptr || step.duration == 0.0) return;
  MapMatching& matching = mixture.members[member].odometry_record.matching;
  const bool is_rolling = mixture.best().choices.wheels_of(member) == Wheels::kRolling;
  if (!is_rolling || step.sum.bridged.trace() > kLargestBridged) matching.path = {};
  matching.path.extend(Pose(motion.data()), site->statistics.matched_length_m);
  matching.travel += motion.head<2>().norm();
}

std::optional<LinkInnovation> keep_in_free_space(Mixture& mixture, int member) {
  const Site* site = find_site(mixture);
  if (site == nullptr || !mixture.has_world || mixture.is_coasting) return {};
  const ObstacleStatistics& statistics = site->statistics;
  MapMatching& matching = mixture.members[member].odometry_record.matching;
  if (matching.travel < statistics.matching_travel_m) return {};
  matching.travel = 0.0;
  const std::vector<Vector2> points = matching.path.points();
  const double map_failure = estimate_map_failure(mixture, statistics);
  const double best = mixture.best().weight;
  const Vector3 before = mixture.graph_pose(mixture.best(), member);
  const double variance =
      path_covariance(mixture, mixture.best(), member, statistics).topLeftCorner<2, 2>().trace();
  double total = 0.0;
  double failed = 0.0;
  for (Hypothesis& h : mixture.hypotheses) {
    const Matrix3 covariance = path_covariance(mixture, h, member, statistics);
    const Matrix3 root = covariance.llt().matrixL();
    const PathMatch match = match_path(*site, points, mixture.graph_pose(h, member), root, map_failure);
    h.weight += std::log(match.likelihood);
    total += std::exp(h.weight - best);
    failed += std::exp(h.weight - best) * match.map_failure;
    const bool is_narrow = covariance.topLeftCorner<2, 2>().trace() <= square(statistics.largest_sigma_m);
    if (is_narrow && match.likelihood < kCertainlyFree) adopt_moments(mixture, h, member, root, match);
  }
  const double kept = std::exp(-statistics.matching_travel_m / statistics.map_failure_memory_m);
  matching.count = kept * matching.count + 1.0;
  matching.failures = kept * matching.failures + failed / total;
  mixture.reduce();
  const double shift = (mixture.graph_pose(mixture.best(), member) - before).head<2>().norm();
  return LinkInnovation{shift, variance, failed > 0.5 * total ? LinkUse::kOutlier : LinkUse::kClear};
}

}  // namespace dgorl
