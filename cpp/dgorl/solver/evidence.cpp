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
  const Eigen::LLT<Matrix> information(reduced.information);
  if (information.info() != Eigen::Success) throw Undetermined("the graph leaves a parameter undetermined");
  const Matrix root = information.matrixL().solve(selection.sensitivity(reduced.whitened).transpose());
  out.considered = root.transpose() * root;
  out.covariance += out.considered;
  out.log_determinant += 2.0 * information.matrixLLT().diagonal().array().log().sum();
  return out;
}

}  // namespace dgorl
