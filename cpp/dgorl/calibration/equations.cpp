#include "dgorl/calibration/equations.hpp"

#include "dgorl/solver/covariance.hpp"

namespace dgorl {
namespace {

[[noreturn]] void reject_graph() { throw std::invalid_argument("parameters: must be those of this graph"); }

// Adds each kind of factor to the equations.
struct Accumulator {
  ParameterEquations& sums;
  const Layout& layout;
  const Pose* poses;
  const WindowParameters& of;
  std::int64_t begin, end;

  bool is_due(std::int64_t slot) const { return slot >= begin && (slot < end || end == kNoSlot); }

  void add_row(const Edge& edge, const Row& by_poses, const ParameterRow& row, double residual,
               double weight) {
    auto coupling = sums.coupling.matrix();
    for (const auto& [parameter, value] : row) {
      const double weighted = weight * value;
      sums.gradient[parameter] += weighted * residual;
      for (int k = 0; k < 3; ++k) {
        if (edge.start_i >= 0) coupling(parameter, edge.start_i + k) += weighted * by_poses.i[k];
        if (edge.start_j >= 0) coupling(parameter, edge.start_j + k) += weighted * by_poses.j[k];
      }
      for (const auto& [other, by_other] : row) sums.information(other, parameter) += weighted * by_other;
    }
  }

  void add_odometry(const Group<RelativePose>& group) {
    const Window& window = of.window;
    // Odometry noise scales with the ranges. Otherwise a smaller team would always fit better.
    std::int64_t scale = of.roles.count;
    for (std::size_t source = 0; of.has_scale && source < of.roles.sources.size(); ++source)
      if (window.component->sources[source].type == FactorType::kRange &&
          !window.measurements[source].stamp.empty())
        scale = std::min(scale, of.roles.sources[source].gain);
    for (std::size_t k = 0; k < group.factors.size(); ++k) {
      const Edge& edge = group.edges[k];
      if (!is_due(edge.first_slot)) continue;
      const int member = window.member_of(edge.i);
      if (member < 0) reject_graph();
      const RelativePose& factor = group.factors[k];
      const Pose &a = poses[edge.i], &b = poses[edge.j], step(0.0, 0.0, factor.angle);
      Row by_poses[3];
      const Vector3 residual = factor(a, b, by_poses, nullptr);
      const Vector2 shift = a.unrotate(b.position() - a.position()) - factor.target,
                    error = step.unrotate(shift);
      Matrix3 root = factor.root;
      root.leftCols<2>() *= step.rotation();
      const MotionDerivatives by_motion =
          root.lazyProduct(denoised_motion_derivatives(window, edge.i, {error.x(), error.y(), 0.0}));
      for (int axis = 0; axis < 3; ++axis) {
        ParameterRow row;
        for (int each = 0; each < by_motion.cols(); ++each)
          row.append(of.roles, of.roles.of_odometry(member, each), by_motion(axis, each));
        row.append(of.roles, scale, -factor.root.row(axis).head<2>().dot(shift));
        add_row(edge, by_poses[axis], row, residual[axis], 1.0);
      }
    }
  }

  template <class Factor>
  void add_measurements(const Group<Factor>& group, std::size_t source) {
    if (group.factors.size() != of.window.measurements[source].stamp.size()) reject_graph();
    for (std::size_t k = 0; k < group.factors.size(); ++k) {
      const Edge& edge = group.edges[k];
      if (!is_due(edge.first_slot)) continue;
      ScalarResidual e = evaluate(group.factors[k], poses[edge.i], poses[edge.j], *of.window.component);
      // The noise of a range scales with it.
      if (std::is_same_v<Factor, Range>) e.by_gain = of.has_scale ? e.by_gain - e.value : 0.0;
      add_row(edge, e.by_poses, measurement_derivatives(of.window, of.roles, source, k, e), e.value,
              KernelSum(group.kernel).add(e.value, square(e.value)).weight);
    }
  }
  void add_measurements(const Group<RelativePose>&, std::size_t) { reject_graph(); }
  void add_measurements(const Prior&, std::size_t) { reject_graph(); }

  void add_prior(const Prior& prior, const ParameterPrior& rows) {
    const auto q = static_cast<Eigen::Index>(rows.parameters.size());
    if (q == 0 || !is_due(prior.first_slot())) return;
    const Matrix delta = prior.residual(poses);
    if (rows.information.cols() != delta.size() + q) reject_graph();
    auto coupling = sums.coupling.matrix();
    const std::vector<Prior::Derivatives> derivatives = prior.derivatives(poses);
    for (Eigen::Index member = 0; member < delta.rows(); ++member)
      for (Eigen::Index k = 0; k < q; ++k) {
        const Eigen::RowVector3d cross = rows.information.block<1, 3>(k, 3 * member);
        sums.gradient[rows.parameters[k]] += cross.dot(delta.row(member));
        for (const auto& [pose, by_pose] : derivatives[member])
          if (pose >= 0 && !layout.fixed(pose))
            coupling.block<1, 3>(rows.parameters[k], layout.start(pose)) += cross * by_pose;
      }
    for (Eigen::Index column = 0; column < q; ++column) {
      sums.gradient[rows.parameters[column]] += rows.gradient[column];
      for (Eigen::Index k = 0; k < q; ++k)
        sums.information(rows.parameters[k], rows.parameters[column]) +=
            rows.information(k, delta.size() + column);
    }
  }
};

}  // namespace

ParameterEquations::ParameterEquations(int parameters, const Layout& layout)
    : coupling(parameters, layout.variables()),
      information(Matrix::Zero(parameters, parameters)),
      gradient(Vector::Zero(parameters)) {}

void ParameterEquations::add(const Graph& graph, const Pose* poses, const WindowParameters& of,
                             std::int64_t begin, std::int64_t end) {
  of.roles.expect_match(of.window);
  const std::vector<AnyGroup>& groups = graph.groups();
  const auto* odometry = groups.empty() ? nullptr : std::get_if<Group<RelativePose>>(&groups[0]);
  if (odometry == nullptr || graph.layout().poses() != static_cast<int>(of.window.slots.size()))
    reject_graph();
  Accumulator accumulator{*this, graph.layout(), poses, of, begin, end};
  accumulator.add_odometry(*odometry);
  std::size_t next = 1, priors = 0;
  for (std::size_t source = 0; source < of.window.measurements.size(); ++source) {
    if (of.window.measurements[source].stamp.empty()) continue;
    if (next == groups.size()) reject_graph();
    std::visit([&](const auto& group) { accumulator.add_measurements(group, source); }, groups[next++]);
  }
  for (; next < groups.size(); ++next)
    if (const auto* prior = std::get_if<Prior>(&groups[next])) {
      if (priors == of.priors.size()) reject_graph();
      accumulator.add_prior(*prior, of.priors[priors++]);
    }
}

Matrix pose_sensitivities(const Graph& graph, const Pose* poses, const WindowParameters& of) {
  const Layout& layout = graph.layout();
  ParameterEquations equations(static_cast<int>(of.roles.count), layout);
  equations.add(graph, poses, of, kAllSlots, kNoSlot);
  NormalEquations normal(layout);
  graph.linearize(poses, Weighting::kIrls, normal);
  BlockCholesky cholesky(layout);
  if (const int failed = cholesky.factorize(normal.hessian, 0.0); failed >= 0) throw_undetermined(failed);
  Matrix out = -equations.coupling.matrix().transpose();
  for (Eigen::Index k = 0; k < out.cols(); ++k) {
    Vector column = out.col(k);
    cholesky.solve(column);
    out.col(k) = column;
  }
  return out;
}

}  // namespace dgorl
