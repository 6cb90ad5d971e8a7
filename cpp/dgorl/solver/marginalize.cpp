#include "dgorl/solver/marginalize.hpp"

#include "dgorl/solver/covariance.hpp"

namespace dgorl {

Marginal marginalize(const Graph& graph, const Pose* poses, std::int64_t slot) {
  const Layout& layout = graph.layout();

  // Linearize only the factors that involve an eliminated pose. A partial Cholesky factorization then leaves
  // the Schur complement in the next block.
  NormalEquations normal(layout);
  graph.linearize(poses, Weighting::kIrls, normal, slot);
  BlockCholesky cholesky(layout);
  const int failed = cholesky.factorize(normal.hessian, 0.0, slot);
  if (failed >= 0) throw_undetermined(failed);
  RightHandSides gradient(1, layout.variables());
  gradient.matrix() = normal.gradient.transpose();
  cholesky.forward(gradient, slot);

  Marginal out;
  out.kept = graph.touched(slot);
  const Eigen::Index k = static_cast<Eigen::Index>(out.kept.size());
  out.information.resize(3 * k, 3 * k), out.gradient.resize(3 * k);
  // Copy the reduced information and gradient of the kept poses.
  for (Eigen::Index a = 0; a < k; ++a) {
    const int start = layout.start(out.kept[a]);
    out.gradient.segment<3>(3 * a) = gradient.matrix().middleCols<3>(start).transpose();
    for (Eigen::Index b = 0; b <= a; ++b) {
      int row = out.kept[a];
      Matrix3 m = cholesky.rest(layout.locate(out.kept[a], out.kept[b], &row));
      if (a == b) m = m.selfadjointView<Eigen::Lower>();
      if (row != out.kept[a]) m.transposeInPlace();
      out.information.block<3, 3>(3 * a, 3 * b) = m;
      out.information.block<3, 3>(3 * b, 3 * a) = m.transpose();
    }
  }
  return out;
}

}  // namespace dgorl
