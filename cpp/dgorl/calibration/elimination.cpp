#include "dgorl/calibration/elimination.hpp"

#include "dgorl/solver/covariance.hpp"

namespace dgorl {

Elimination eliminate(const Graph& graph, const Pose* poses, std::int64_t slot,
                      const std::vector<int>& select, const WindowParameters* parameters) {
  const Layout& layout = graph.layout();
  const int p = parameters ? static_cast<int>(parameters->roles.count) : 0;
  slot = std::min(slot, kNoSlot - 1);  // Beacons are never marginalized.
  Elimination out{{}, ParameterEquations(p, layout)};
  ParameterEquations& equations = out.equations;
  if (slot > kAllSlots) {
    if (parameters) equations.add(graph, poses, *parameters, kAllSlots, slot);
    out.marginal = marginalize(graph, poses, slot, equations.coupling);
    out.marginal.information.bottomRightCorner(p, p) = equations.information;
    out.marginal.gradient.tail(p) += equations.gradient;
  }
  if (select.empty()) return out;

  // The newer factors involve no old pose, so the forward substitution goes on where it has stopped.
  if (parameters) equations.add(graph, poses, *parameters, slot, kNoSlot);
  NormalEquations normal(layout);
  graph.linearize(poses, Weighting::kIrls, normal);
  BlockCholesky cholesky(layout);
  out.undetermined = cholesky.factorize(normal.hessian, 0.0);
  if (out.undetermined >= 0) return out;
  cholesky.forward(equations.coupling, kNoSlot, slot);
  const Selection selection(layout, cholesky, select);
  out.covariance = selection.covariance();
  out.sensitivity = selection.sensitivity(equations.coupling);
  if (p == 0) return out;
  RightHandSides gradient(1, layout.variables());
  gradient.matrix() = normal.gradient.transpose();
  cholesky.forward(gradient);
  equations.gradient -= inner(equations.coupling, 0, gradient, 0, layout.variables());
  return out;
}

}  // namespace dgorl
