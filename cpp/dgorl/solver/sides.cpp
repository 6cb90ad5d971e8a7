#include "dgorl/solver/sides.hpp"

#include <algorithm>

#include "dgorl/solver/covariance.hpp"

namespace dgorl {

Vector side_log_odds(const Graph& graph, const std::vector<Pose>& poses, const Indices& owner,
                     const std::vector<int>& first, const std::vector<int>& second) {
  const Layout& layout = graph.layout();
  const auto passes = [&](int i, int j) {
    for (std::size_t k = 0; k < first.size(); ++k)
      if (std::minmax(owner[i], owner[j]) == std::minmax(owner[first[k]], owner[second[k]])) return true;
    return false;
  };
  NormalEquations normal(layout);
  graph.linearize_without_distances(poses.data(), passes, normal);
  BlockCholesky cholesky(layout);
  if (const int failed = cholesky.factorize(normal.hessian, 0.0); failed >= 0) throw_undetermined(failed);

  Vector out = Vector::Zero(first.size());
  for (std::size_t k = 0; k < first.size(); ++k) {
    const Vector2 offset = poses[second[k]].position() - poses[first[k]].position();
    const double distance = offset.norm();
    Vector jacobian = Vector::Zero(layout.variables());
    for (const auto& [pose, sign] : {std::pair(first[k], -1.0), std::pair(second[k], 1.0)})
      if (!layout.fixed(pose))
        jacobian.segment<2>(layout.start(pose)) += poses[pose].unrotate(sign * offset.normalized());
    Vector gain = jacobian;
    cholesky.solve(gain);
    // The Gauss-Newton step is -H^-1 g, and the variance of the distance is J H^-1 J'.
    const double predicted = distance - gain.dot(normal.gradient), variance = gain.dot(jacobian);
    if (variance > 0.0) out[k] = 2.0 * predicted * distance / variance;
  }
  return out;
}

}  // namespace dgorl
