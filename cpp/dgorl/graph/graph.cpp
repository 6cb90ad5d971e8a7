#include "dgorl/graph/graph.hpp"

#include <algorithm>
#include <set>
#include <stdexcept>
#include <type_traits>

namespace dgorl {

Edge::Edge(const Layout& layout, int pose_i, int pose_j)
    : i(pose_i),
      j(pose_j),
      start_i(layout.start(pose_i)),
      start_j(layout.start(pose_j)),
      first_slot(std::min(layout.slot(pose_i), layout.slot(pose_j))) {
  int row = pose_i;
  ij = layout.entry(pose_i, pose_j, &row);
  j_is_row = row == pose_j;
}

namespace {

// A beacon's heading is usually unobservable. This weak information [1/rad^2], a standard deviation of pi,
// keeps the Hessian nonsingular.
constexpr double kBeaconHeadingInformation = 1.0 / (kPi * kPi);

DGORL_CLONES std::vector<RangeError> errors_of(const Group<Range>& group, const Pose* poses) {
  std::vector<RangeError> errors(group.factors.size());
  for (std::size_t k = 0; k < errors.size(); ++k)
    errors[k] = {group.factors[k](poses[group.edges[k].i], poses[group.edges[k].j], nullptr, nullptr)[0],
                 1.0 / group.factors[k].weight};
  return errors;
}

// Accumulates ranges into the normal equations, each weighted by the probability of its link's states, and
// returns their cost.
DGORL_CLONES double add_stretches(const Group<Range>& group, const Pose* poses, Weighting weighting,
                                  std::int64_t slot, double* hessian) {
  std::vector<Stretches::Pull> pulls;
  const double cost = group.stretches->cost(errors_of(group, poses), &pulls, weighting);
  for (std::size_t k = 0; k < pulls.size(); ++k) {
    const Edge& edge = group.edges[k];
    if (edge.first_slot >= slot && slot != kNoSlot) continue;
    Row jac[1];
    group.factors[k](poses[edge.i], poses[edge.j], jac, nullptr);
    add_factor<1, false>(edge, jac, Curvature(), Scalar(pulls[k].slope), 1.0, pulls[k].stiffness, hessian);
  }
  return cost;
}

template <class Factor>
DGORL_CLONES double group_cost(const Group<Factor>& group, const Pose* poses) {
  if constexpr (std::is_same_v<Factor, Range>)
    if (group.stretches) return group.stretches->cost(errors_of(group, poses));
  KernelSum sum(group.kernel);
  for (std::size_t k = 0; k < group.factors.size(); ++k) {
    const Edge& edge = group.edges[k];
    const auto e = group.factors[k](poses[edge.i], poses[edge.j], nullptr, nullptr);
    sum.add(e[0], e.squaredNorm());
  }
  return 0.5 * sum.total();
}

double group_cost(const Prior& prior, const Pose* poses) { return prior.cost(poses); }

// Accumulates a group's factors into the normal equations, and returns their cost.
template <bool Newton, class Factor>
DGORL_CLONES double add_factors(const Group<Factor>& group, const Pose* poses, Weighting weighting,
                                std::int64_t slot, double* hessian) {
  KernelSum sum(group.kernel);
  const Edge* next = group.edges.data();
  for (const Factor& factor : group.factors) {
    const Edge edge = *next++;
    if (edge.first_slot >= slot && slot != kNoSlot) continue;
    Row jac[Factor::kDim];
    Curvature curvature;
    const auto e = factor(poses[edge.i], poses[edge.j], jac, Newton ? &curvature : nullptr);
    const Kernel::Rho rho = sum.add(e[0], e.squaredNorm());
    add_factor<Factor::kDim, Newton>(edge, jac, curvature, e, rho.weight,
                                     Kernel::hessian_weight(rho, weighting), hessian);
  }
  return 0.5 * sum.total();
}

template <class Factor>
void linearize_group(const Group<Factor>& group, const Pose* poses, Weighting weighting, std::int64_t slot,
                     NormalEquations& normal) {
  double* hessian = normal.hessian.data();
  if constexpr (std::is_same_v<Factor, Range>) {
    if (group.stretches) {
      normal.cost += add_stretches(group, poses, weighting, slot, hessian);
      return;
    }
  }
  normal.cost += weighting == Weighting::kNewton ? add_factors<true>(group, poses, weighting, slot, hessian)
                                                 : add_factors<false>(group, poses, weighting, slot, hessian);
}

void linearize_group(const Prior& prior, const Pose* poses, Weighting weighting, std::int64_t slot,
                     NormalEquations& normal) {
  if (prior.first_slot() < slot || slot == kNoSlot)
    prior.linearize(poses, weighting == Weighting::kNewton, normal);
}

template <class Factor>
DGORL_CLONES int group_derivatives(const Group<Factor>& group, const Pose* poses,
                                   std::vector<double>& residuals, std::vector<double>& jacobians) {
  residuals.resize(Factor::kDim * group.factors.size());
  jacobians.resize(6 * residuals.size());
  double *residual = residuals.data(), *jacobian = jacobians.data();
  for (std::size_t k = 0; k < group.factors.size(); ++k) {
    Row jac[Factor::kDim];
    const auto e = group.factors[k](poses[group.edges[k].i], poses[group.edges[k].j], jac, nullptr);
    for (int d = 0; d < Factor::kDim; ++d, jacobian += 6) {
      *residual++ = e[d];
      for (int c = 0; c < 3; ++c) jacobian[c] = jac[d].i[c], jacobian[3 + c] = jac[d].j[c];
    }
  }
  return Factor::kDim;
}

int group_derivatives(const Prior&, const Pose*, std::vector<double>&, std::vector<double>&) {
  throw std::invalid_argument("group: must not be a prior");
}

template <class Factor>
void collect(const Group<Factor>& group, std::int64_t slot, std::vector<int>& out) {
  for (const Edge& edge : group.edges)
    if (edge.first_slot < slot) out.insert(out.end(), {edge.i, edge.j});
}

void collect(const Prior& prior, std::int64_t slot, std::vector<int>& out) {
  if (prior.first_slot() < slot) out.insert(out.end(), prior.variables().begin(), prior.variables().end());
}

}  // namespace

double Graph::cost(const Pose* poses) const {
  double sum = 0.0;
  for (const AnyGroup& any : groups_)
    sum += std::visit([&](const auto& group) { return group_cost(group, poses); }, any);
  return sum;
}

int Graph::derivatives(std::size_t group, const Pose* poses, std::vector<double>& residuals,
                       std::vector<double>& jacobians) const {
  if (group >= groups_.size())
    throw std::invalid_argument("group: must be below " + std::to_string(groups_.size()));
  return std::visit([&](const auto& each) { return group_derivatives(each, poses, residuals, jacobians); },
                    groups_[group]);
}

std::vector<Stretches::Pull> Graph::pulls(std::size_t group, const Pose* poses, Weighting weighting) const {
  const auto* ranges = group < groups_.size() ? std::get_if<Group<Range>>(&groups_[group]) : nullptr;
  if (ranges == nullptr || !ranges->stretches)
    throw std::invalid_argument("group: must be ranges with stretches");
  std::vector<Stretches::Pull> out;
  ranges->stretches->cost(errors_of(*ranges, poses), &out, weighting);
  return out;
}

void Graph::linearize(const Pose* poses, Weighting weighting, NormalEquations& normal,
                      std::int64_t slot) const {
  normal.set_zero();
  for (const AnyGroup& any : groups_)
    std::visit([&](const auto& group) { linearize_group(group, poses, weighting, slot, normal); }, any);
  normal.gather_gradient();
  if (slot == kNoSlot) add_beacon_headings(normal);
}

void Graph::add_beacon_headings(NormalEquations& normal) const {
  if (!layout_.has_border()) return;
  for (int pose : layout_.border().poses)
    normal.add(layout_.entry(pose, pose, nullptr), Vector3(0.0, 0.0, kBeaconHeadingInformation).asDiagonal());
}

std::vector<int> Graph::touched(std::int64_t slot) const {
  std::vector<int> all;
  for (const AnyGroup& any : groups_) std::visit([&](const auto& group) { collect(group, slot, all); }, any);
  std::set<int> kept;
  for (int pose : all) {
    if (layout_.fixed(pose)) continue;
    if (layout_.panel(layout_.block(pose)).slot == kNoSlot)
      kept.insert(layout_.in_slot(pose, slot));
    else if (layout_.slot(pose) >= slot)
      kept.insert(pose);
  }
  return {kept.begin(), kept.end()};
}

}  // namespace dgorl
