#include "dgorl/solver/evidence.hpp"

#include <cmath>

#include "dgorl/solver/covariance.hpp"

namespace dgorl {

Evidence evidence(const Graph& graph, const Pose* poses, const std::vector<int>& select,
                  const std::vector<int>& soft, const Rows<3>& pi, const Border* border) {
  const Layout& layout = graph.layout();
  NormalEquations normal(layout);
  graph.linearize(poses, Weighting::kIrls, normal);
  for (std::size_t k = 0; k < soft.size(); ++k)
    if (!layout.fixed(soft[k]))
      normal.add(layout.entry(soft[k], soft[k], nullptr),
                 Matrix3(pi.row(static_cast<Eigen::Index>(k)).asDiagonal()));
  BlockCholesky cholesky(layout);
  if (const int failed = cholesky.factorize(normal.hessian, 0.0); failed >= 0) throw_undetermined(failed);
  const Selection selection(layout, cholesky, select);
  Evidence out{0.0, selection.covariance(), {}};
  for (int b = 0; b < layout.blocks(); ++b)
    out.log_determinant += 2.0 * cholesky.diagonal(b).diagonal().array().log().sum();
  if (border == nullptr) return out;
  const Border::Reduced reduced = border->reduce(poses, Weighting::kIrls, cholesky, 0.0);
  if (reduced.information.info() != Eigen::Success)
    throw Undetermined("the graph leaves a parameter undetermined");
  const Matrix root =
      reduced.information.matrixL().solve(selection.sensitivity(reduced.whitened).transpose());
  out.considered = root.transpose() * root;
  out.covariance += out.considered;
  out.log_determinant += 2.0 * reduced.information.matrixLLT().diagonal().array().log().sum();
  return out;
}

std::array<double, 2> log_determinants(const Graph& graph, const Pose* poses, std::int64_t slot) {
  const Layout& layout = graph.layout();
  NormalEquations normal(layout);
  graph.linearize(poses, Weighting::kIrls, normal);
  BlockCholesky cholesky(layout);
  if (const int failed = cholesky.factorize(normal.hessian, 0.0); failed >= 0) throw_undetermined(failed);
  std::array<double, 2> out{};
  // The Cholesky factor of the oldest slots is the leading part of the whole factor.
  for (int b = 0; b < layout.blocks(); ++b) {
    const double part = 2.0 * cholesky.diagonal(b).diagonal().array().log().sum();
    out[0] += part;
    if (layout.panel(b).slot < slot) out[1] += part;
  }
  return out;
}

}  // namespace dgorl
