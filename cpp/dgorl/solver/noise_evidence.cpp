#include "dgorl/solver/noise_evidence.hpp"

#include "dgorl/solver/covariance.hpp"

namespace dgorl {

std::vector<double> odometry_noise_evidence(const Graph& graph, const Pose* poses, const std::vector<int>& i,
                                            const std::vector<int>& j, const Rows<3>& factors) {
  const Layout& layout = graph.layout();
  std::vector<double> residuals, jacobians, out;
  graph.derivatives(0, poses, residuals, jacobians);
  if (i.empty() || residuals.size() != 3 * i.size() || j.size() != i.size() || factors.rows() % i.size() != 0)
    throw std::invalid_argument("i, j, factors: must have one row per odometry factor");
  std::vector<Edge> edges;
  for (std::size_t k = 0; k < i.size(); ++k) {
    if (!layout.adjacent(i[k], j[k]))
      throw std::invalid_argument("i, j: must be the poses of the odometry factors");
    edges.emplace_back(layout, i[k], j[k]);
  }
  NormalEquations current(layout), changed(layout);
  graph.linearize(poses, Weighting::kIrls, current);
  BlockCholesky cholesky(layout);
  for (const double* factor = factors.data(); factor != factors.data() + factors.size();) {
    changed.set_zero();
    double twice_cost = 0.0;
    for (std::size_t row = 0; row < residuals.size(); ++row, ++factor) {
      if (*factor == 1.0) continue;
      const double* d = &jacobians[6 * row];
      const Row jacobian{triple(d[0], d[1], d[2]), triple(d[3], d[4], d[5])};
      const double more = 1.0 / *factor - 1.0;
      add_factor<1, false>(edges[row / 3], &jacobian, Curvature(), Scalar(residuals[row]), more, more,
                           changed.hessian.data());
      twice_cost += more * residuals[row] * residuals[row] + std::log(*factor);
    }
    changed.gather_gradient();
    const Vector gradient = current.gradient + changed.gradient;
    for (std::size_t k = 0; k < changed.hessian.size(); ++k)
      changed.hessian.data()[k] += current.hessian.data()[k];
    if (const int failed = cholesky.factorize(changed.hessian, 0.0); failed >= 0) throw_undetermined(failed);
    Vector step = gradient;
    cholesky.solve(step);
    twice_cost -= gradient.dot(step);
    for (int b = 0; b < layout.blocks(); ++b)
      twice_cost += 2.0 * cholesky.diagonal(b).diagonal().array().log().sum();
    out.push_back(-0.5 * twice_cost);
  }
  return out;
}

}  // namespace dgorl
