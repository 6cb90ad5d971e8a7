// The Python module dgorl._core. It only converts arguments, results and exceptions, and is documented in
// src/dgorl/_core.pyi.
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "arguments.hpp"
#include "dgorl/graph/inspect.hpp"
#include "dgorl/motion/motion.hpp"
#include "dgorl/solver/covariance.hpp"
#include "dgorl/solver/evidence.hpp"
#include "dgorl/solver/marginalize.hpp"
#include "dgorl/solver/optimize.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

void append(const std::vector<Pose>& poses, std::vector<double>& out) {
  for (const Pose& p : poses) out.insert(out.end(), {p.x, p.y, p.theta});
}

// Optimization results with a leading batch axis. The covariance is None unless it was requested.
struct Solution {
  nb::object poses, cost, iterations, reason, covariance;
};

std::vector<Pose> poses_of(const Graph& graph, nb::handle poses, const char* name = "poses") {
  return graph.poses(RowArgument<3>(name, poses, graph.layout().poses()), name);
}

// Returns the b-th set of poses of a batch (B, N, 3).
std::vector<Pose> start(const Graph& graph, const Argument<double>& starts, std::size_t b, const char* name) {
  const std::size_t n = starts.extent(1);
  return graph.poses({starts.data() + 3 * n * b, static_cast<Eigen::Index>(n), 3}, name);
}

Solution optimize(const Graph& graph, nb::handle initial, int max_iterations, double step_tolerance,
                  double initial_damping) {
  const Options options{max_iterations, step_tolerance, initial_damping};
  check(options);
  const auto n = static_cast<std::size_t>(graph.layout().poses());
  const Argument<double> starts("initial", initial, {kAny, static_cast<nb::ssize_t>(n), 3});
  const std::size_t batch = starts.extent(0);
  std::vector<double> poses, cost;
  std::vector<std::int64_t> iterations;
  std::vector<std::string> reason;
  {
    const nb::gil_scoped_release unlocked;
    Optimizer optimizer(graph);
    poses.reserve(3 * n * batch);
    for (std::size_t b = 0; b < batch; ++b) {
      std::vector<Pose> x = start(graph, starts, b, "initial");
      const Result result = optimizer.run(x, options);
      append(x, poses);
      cost.push_back(result.cost);
      iterations.push_back(result.iterations);
      reason.emplace_back(name(result.reason));
    }
  }
  return {to_numpy(poses, {batch, n, 3}), to_numpy(cost, {batch}), to_numpy(iterations), nb::cast(reason),
          nb::none()};
}

Solution solve(const Graph& graph, nb::handle initial, nb::handle select, int max_iterations,
               double step_tolerance, double initial_damping) {
  const Options options{max_iterations, step_tolerance, initial_damping};
  check(options);
  const RowArgument<3> start("initial", initial, graph.layout().poses());
  const std::vector<int> selected = checked_selection(graph.layout(), IndexArgument("select", select));
  std::vector<double> poses;
  Result result;
  Matrix covariance;
  {
    const nb::gil_scoped_release unlocked;
    Optimizer optimizer(graph);
    std::vector<Pose> x = graph.poses(start, "initial");
    result = optimizer.run(x, options);
    covariance = optimizer.covariance(x, selected);
    append(x, poses);
  }
  const auto n = static_cast<std::size_t>(graph.layout().poses());
  return {to_numpy(poses, {1, n, 3}), to_numpy(std::vector<double>{result.cost}, {1}),
          to_numpy(std::vector<std::int64_t>{result.iterations}),
          nb::cast(std::vector<std::string>{name(result.reason)}), to_numpy(covariance)};
}

nb::object covariance(const Graph& graph, nb::handle poses, nb::handle select) {
  const std::vector<Pose> x = poses_of(graph, poses);
  const std::vector<int> selected = checked_selection(graph.layout(), IndexArgument("select", select));
  return to_numpy(without_gil([&] { return Optimizer(graph).covariance(x, selected); }));
}

nb::object pair_covariances(const Graph& graph, nb::handle poses, nb::handle first, nb::handle second) {
  const std::vector<Pose> x = poses_of(graph, poses);
  const std::vector<int> one = checked_selection(graph.layout(), IndexArgument("first", first), "first");
  const std::vector<int> two = checked_selection(graph.layout(), IndexArgument("second", second), "second");
  if (one.size() != two.size()) throw std::invalid_argument("second: must have one entry per entry of first");
  const Matrix found = without_gil([&] { return Optimizer(graph).pair_covariances(x, one, two); });
  return to_numpy(found).attr("reshape")(one.size(), 6, 6);
}

nb::object sum_variances(const Graph& graph, nb::handle poses, nb::handle ends, nb::handle jacobians,
                         nb::handle sums, int count) {
  const Layout& layout = graph.layout();
  const std::vector<Pose> x = poses_of(graph, poses);
  const RowArgument<6> rows("jacobians", jacobians);
  const Argument<std::int64_t> pairs("ends", ends, {rows.rows(), 2}), sum("sums", sums, {rows.rows()});
  const std::vector<int> both = checked_selection(layout, {pairs.data(), 2 * rows.rows()}, "ends");
  if (count < 0 ||
      std::any_of(sum.data(), sum.data() + sum.rows(), [&](auto k) { return k < 0 || k >= count; }))
    throw std::invalid_argument("sums: index out of range");
  RightHandSides combinations(count, layout.variables());
  for (std::size_t k = 0; k < both.size(); ++k)
    if (!layout.fixed(both[k]))
      combinations.matrix().block<1, 3>(sum.data()[k / 2], layout.start(both[k])) +=
          Eigen::RowVector3d(rows.data() + 3 * k);
  return to_numpy(
      without_gil([&] { return combination_variances(graph, x.data(), std::move(combinations)); }));
}

nb::object gauss_newton_step(const Graph& graph, nb::handle poses) {
  const std::vector<Pose> x = poses_of(graph, poses);
  return to_numpy(undamped_step(graph, x.data()));
}

nb::tuple hessian(const Graph& graph, nb::handle poses, bool exact) {
  const std::vector<Pose> x = poses_of(graph, poses);
  const DenseNormalEquations out =
      dense_normal_equations(graph, x.data(), exact ? Weighting::kNewton : Weighting::kIrls);
  return nb::make_tuple(to_numpy(out.hessian), to_numpy(out.gradient));
}

double cost(const Graph& graph, nb::handle poses) { return graph.cost(poses_of(graph, poses).data()); }

nb::tuple evidence_of(const Graph& graph, nb::handle poses, nb::handle select, nb::handle soft,
                      nb::handle information) {
  const Argument<double> starts("poses", poses, {kAny, graph.layout().poses(), 3});
  const std::vector<int> selected = checked_selection(graph.layout(), IndexArgument("select", select));
  const std::vector<int> weak = checked_selection(graph.layout(), IndexArgument("soft", soft), "soft");
  const RowArgument<3> pi("information", information, static_cast<nb::ssize_t>(weak.size()));
  const std::size_t batch = starts.extent(0), m = 3 * selected.size();
  std::vector<double> determinants, covariances;
  {
    const nb::gil_scoped_release unlocked;
    for (std::size_t b = 0; b < batch; ++b) {
      const Evidence found = evidence(graph, start(graph, starts, b, "poses").data(), selected, weak, pi);
      determinants.push_back(found.log_determinant);
      covariances.insert(covariances.end(), found.covariance.data(), found.covariance.data() + m * m);
    }
  }
  return nb::make_tuple(to_numpy(determinants, {batch}), to_numpy(covariances, {batch, m, m}));
}

nb::tuple marginal_of(const Graph& graph, nb::handle poses, std::int64_t slot) {
  const std::vector<Pose> x = poses_of(graph, poses);
  const Marginal found = without_gil(
      [&] { return marginalize(graph, x.data(), std::min(slot, kNoSlot - 1)); });  // Beacons stay.
  return nb::make_tuple(to_numpy(std::vector<std::int64_t>(found.kept.begin(), found.kept.end())),
                        to_numpy(found.information), to_numpy(found.gradient));
}

nb::tuple derivatives(const Graph& graph, nb::handle poses, std::size_t group) {
  const std::vector<Pose> x = poses_of(graph, poses);
  std::vector<double> values, jacobians;
  const std::size_t each = graph.derivatives(group, x.data(), values, jacobians);
  const std::size_t count = values.size() / each;
  return nb::make_tuple(to_numpy(values, {count, each}), to_numpy(jacobians, {count, each, 6}));
}

nb::object chain_poses(nb::handle start, nb::handle deltas) {
  const Argument<double> first("start", start, {3});
  return to_numpy(chain(Pose(first.data()), RowArgument<3>("deltas", deltas)));
}

}  // namespace

void bind_adders(nb::class_<Graph>& graph);
void bind_obstacles(nb::module_& m);
void bind_monte_carlo(nb::module_& m);
void bind_store(nb::module_& m);
void bind_window(nb::module_& m);
void bind_tracking(nb::module_& m);
void bind_candidates(nb::module_& m);
void bind_poses(nb::module_& m);
void bind_segments(nb::module_& m);
void bind_border(nb::module_& m);

// Raises dgorl.errors.Undetermined, so that callers can distinguish it from an invalid argument.
void translate(const std::exception_ptr& error, void*) {
  try {
    std::rethrow_exception(error);
  } catch (const Undetermined& undetermined) {
    PyErr_SetString(nb::module_::import_("dgorl.errors").attr("Undetermined").ptr(), undetermined.what());
  }
}

void bind(nb::module_& m) {
  nb::register_exception_translator(&translate);
  m.attr("NONE") = static_cast<int>(KernelType::kNone);
  m.attr("HUBER") = static_cast<int>(KernelType::kHuber);
  m.attr("CAUCHY") = static_cast<int>(KernelType::kCauchy);
  m.attr("HUBER_NEGATIVE") = static_cast<int>(KernelType::kHuberNegative);
  m.attr("CAUCHY_NEGATIVE") = static_cast<int>(KernelType::kCauchyNegative);

  nb::class_<Solution>(m, "Solution")
      .def_ro("poses", &Solution::poses)
      .def_ro("cost", &Solution::cost)
      .def_ro("iterations", &Solution::iterations)
      .def_ro("reason", &Solution::reason)
      .def_ro("covariance", &Solution::covariance);

  nb::class_<Graph> graph(m, "Graph");
  graph.def(
      "__init__",
      [](Graph* self, nb::handle slots, nb::handle fixed, nb::handle first_beacon_pose, nb::handle linked) {
        const auto given = [](nb::handle some) {
          return some.is_none() ? nb::object(nb::list()) : nb::borrow(some);
        };
        new (self) Graph(IndexArgument("slots", slots), FlagArgument("fixed", fixed),
                         IndexArgument("first_beacon_pose", given(first_beacon_pose)),
                         IndexArgument("linked", given(linked)));
      },
      "slots"_a, "fixed"_a, "first_beacon_pose"_a = nb::none(), "linked"_a = nb::none());
  bind_adders(graph);
  graph
      .def("optimize", &optimize, "initial"_a, "max_iterations"_a = 50, "step_tolerance"_a = 1e-9,
           "initial_damping"_a = 1e-6)
      .def("solve", &solve, "initial"_a, "select"_a, "max_iterations"_a = 50, "step_tolerance"_a = 1e-9,
           "initial_damping"_a = 1e-6)
      .def("cost", &cost, "poses"_a)
      .def("evidence", &evidence_of, "poses"_a, "select"_a, "soft"_a, "information"_a)
      .def("marginalize", &marginal_of, "poses"_a, "slot"_a)
      .def("derivatives", &derivatives, "poses"_a, "group"_a)
      .def("covariance", &covariance, "poses"_a, "select"_a)
      .def("pair_covariances", &pair_covariances, "poses"_a, "first"_a, "second"_a)
      .def("sum_variances", &sum_variances, "poses"_a, "ends"_a, "jacobians"_a, "sums"_a, "count"_a)
      .def("gauss_newton_step", &gauss_newton_step, "poses"_a)
      .def("hessian", &hessian, "poses"_a, "exact"_a = false);
  bind_candidates(m);
  bind_poses(m);
  bind_segments(m);
  bind_obstacles(m);
  bind_store(m);
  bind_window(m);
  bind_monte_carlo(m);
  bind_border(m);
  bind_tracking(m);
  m.def("chain", &chain_poses, "start"_a, "deltas"_a);
}

}  // namespace dgorl::bindings

NB_MODULE(_core, m) {
  nb::set_leak_warnings(false);  // A graph that is still referenced at interpreter exit is not a leak.
  dgorl::bindings::bind(m);
}
