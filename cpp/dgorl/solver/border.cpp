#include "dgorl/solver/border.hpp"

#include "dgorl/solver/covariance.hpp"

namespace dgorl {
namespace {

using Change = Border::Change;

Change get(const RelativePose& f) { return {f.target.x(), f.target.y(), f.angle, 0.0, 0.0}; }
Change get(const Range& f) { return {f.at_i.x(), f.at_i.y(), f.at_j.x(), f.at_j.y(), f.range}; }
Change get(const Rssi& f) { return {f.at_i.x(), f.at_i.y(), f.at_j.x(), f.at_j.y(), f.excess}; }
Change get(const Bearing& f) { return {f.at_i.x(), f.at_i.y(), f.at_j.x(), f.at_j.y(), f.angle}; }

void put(const Change& c, RelativePose& f) { f.target = c.head<2>(), f.angle = c[2]; }
void put(const Change& c, Range& f) { f.at_i = c.head<2>(), f.at_j = c.segment<2>(2), f.range = c[4]; }
void put(const Change& c, Rssi& f) { f.at_i = c.head<2>(), f.at_j = c.segment<2>(2), f.excess = c[4]; }
void put(const Change& c, Bearing& f) { f.at_i = c.head<2>(), f.at_j = c.segment<2>(2), f.angle = c[4]; }

// Returns by how much a change moves one residual of a factor, whose derivatives by the poses are `row`.
double effect(const RelativePose& f, int axis, const Row&, const Change& c) {
  return -f.root.row(axis).dot(c.head<3>());
}
template <class Factor>
double effect(const Factor& f, int, const Row& row, const Change& c) {
  const double by_value = std::is_same_v<Factor, Rssi> ? f.weight : -f.weight;
  return row.i[0] * c[0] + row.i[1] * c[1] + row.j[0] * c[2] + row.j[1] * c[3] + by_value * c[4];
}

template <class Action>
void visit(AnyGroup& any, const Action& action) {
  if (auto* odometry = std::get_if<Group<RelativePose>>(&any)) return action(*odometry);
  if (auto* ranges = std::get_if<Group<Range>>(&any)) return action(*ranges);
  if (auto* rssi = std::get_if<Group<Rssi>>(&any)) return action(*rssi);
  if (auto* bearings = std::get_if<Group<Bearing>>(&any)) return action(*bearings);
  throw std::invalid_argument("group: must not be a prior");
}

}  // namespace

Border::Border(Graph& graph, Vector mean, Matrix information)
    : graph_(graph),
      mean_(std::move(mean)),
      values_(Vector::Zero(size())),
      information_(std::move(information)) {}

void Border::add(std::size_t group, std::size_t factors, std::size_t width, const std::int64_t* parameters,
                 const double* derivatives) {
  if (group >= graph_.groups().size()) throw std::invalid_argument("group: index out of range");
  Effects effects{group, {}, {}, {0}};
  visit(graph_.groups()[group], [&](const auto& each) {
    for (const auto& factor : each.factors) effects.nominal.push_back(get(factor));
  });
  if (effects.nominal.size() != factors)
    throw std::invalid_argument("parameters: must have one row per factor");
  for (std::size_t k = 0; k < factors * width; ++k) {
    if (parameters[k] < 0 || parameters[k] > size())
      throw std::invalid_argument("parameters: index out of range");
    const Change derivative(derivatives + kChange * k);
    if (parameters[k] < size() && !derivative.isZero(0.0))
      effects.terms.push_back({static_cast<int>(parameters[k]), derivative});
    if ((k + 1) % width == 0) effects.starts.push_back(effects.terms.size());
  }
  if (!effects.terms.empty()) effects_.push_back(std::move(effects));
}

double Border::set(const Vector& values) {
  values_ = values;
  for (const Effects& effects : effects_)
    visit(graph_.groups()[effects.group], [&](auto& group) {
      for (std::size_t k = 0; k < group.factors.size(); ++k) {
        Change changed = effects.nominal[k];
        for (std::size_t t = effects.starts[k]; t < effects.starts[k + 1]; ++t)
          changed += values[effects.terms[t].parameter] * effects.terms[t].derivative;
        put(changed, group.factors[k]);
      }
    });
  const Vector deviation = values - mean_;
  return 0.5 * deviation.dot(information_ * deviation);
}

template <class Factor>
void Border::accumulate(const Group<Factor>& group, const Effects& effects, const Pose* poses,
                        Weighting weighting, Reduced& out, Matrix& information) const {
  std::vector<double> slopes;
  std::vector<Stretches::Pull> pulls;
  if (group.stretches) pulls = graph_.pulls(effects.group, poses, weighting);
  auto coupling = out.coupling.matrix();
  KernelSum kernel(group.kernel);
  for (std::size_t k = 0; k < group.factors.size(); ++k) {
    const Edge& edge = group.edges[k];
    const Term* terms = effects.terms.data() + effects.starts[k];
    slopes.resize(effects.starts[k + 1] - effects.starts[k]);
    if (slopes.empty()) continue;
    Row rows[Factor::kDim];
    const auto e = group.factors[k](poses[edge.i], poses[edge.j], rows, nullptr);
    const Kernel::Rho rho = kernel.add(e[0], e.squaredNorm());
    for (int axis = 0; axis < Factor::kDim; ++axis) {
      const Stretches::Pull pull =
          group.stretches
              ? pulls[k]
              : Stretches::Pull{rho.weight * e[axis], Kernel::hessian_weight(rho, weighting), 0.0};
      for (std::size_t t = 0; t < slopes.size(); ++t) {
        slopes[t] = effect(group.factors[k], axis, rows[axis], terms[t].derivative);
        const int parameter = terms[t].parameter;
        const double weighted = pull.stiffness * slopes[t];
        out.gradient[parameter] += pull.slope * slopes[t];
        for (int c = 0; c < 3; ++c) {
          if (edge.start_i >= 0) coupling(parameter, edge.start_i + c) += weighted * rows[axis].i[c];
          if (edge.start_j >= 0) coupling(parameter, edge.start_j + c) += weighted * rows[axis].j[c];
        }
        // Half of the matrix is collected, and its transpose is added at the end.
        for (std::size_t u = 0; u < t; ++u)
          information(terms[u].parameter, parameter) += weighted * slopes[u];
        information(parameter, parameter) += 0.5 * weighted * slopes[t];
      }
    }
  }
}

Border::Reduced Border::reduce(const Pose* poses, Weighting weighting, const BlockCholesky& cholesky,
                               double damping) const {
  const int variables = graph_.layout().variables();
  Reduced out{{size(), variables}, {0, 0}, information_ * (values_ - mean_), {}};
  Matrix half = Matrix::Zero(size(), size());
  for (const Effects& effects : effects_)
    visit(graph_.groups()[effects.group],
          [&](const auto& group) { accumulate(group, effects, poses, weighting, out, half); });
  out.information = information_ + half + half.transpose();
  out.information.diagonal() *= 1.0 + damping;
  out.whitened = out.coupling;
  cholesky.forward(out.whitened);
  out.information -= square(out.whitened, variables);
  return out;
}

Border::Quadratic Border::eliminate(const Pose* poses, const std::vector<int>& select) const {
  const Layout& layout = graph_.layout();
  NormalEquations normal(layout);
  graph_.linearize(poses, Weighting::kIrls, normal);
  BlockCholesky cholesky(layout);
  if (const int failed = cholesky.factorize(normal.hessian, 0.0); failed >= 0) throw_undetermined(failed);
  const Reduced reduced = reduce(poses, Weighting::kIrls, cholesky, 0.0);
  Quadratic out{reduced.information, reduced.gradient, Matrix::Zero(3 * select.size(), size())};
  for (int p = 0; p < size(); ++p) {
    Vector moved = -reduced.coupling.matrix().row(p).transpose();
    cholesky.solve(moved);
    out.gradient[p] += moved.dot(normal.gradient);
    for (std::size_t k = 0; k < select.size(); ++k)
      if (!layout.fixed(select[k]))
        out.sensitivity.block<3, 1>(3 * k, p) = moved.segment<3>(layout.start(select[k]));
  }
  return out;
}

}  // namespace dgorl
