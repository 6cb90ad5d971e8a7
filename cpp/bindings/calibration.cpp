// Bindings of the calibration parameters of a window, and of the elimination that a checkpoint makes.
#include <nanobind/ndarray.h>
#include <nanobind/stl/optional.h>

#include "arguments.hpp"
#include "dgorl/calibration/elimination.hpp"
#include "dgorl/solver/optimize.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

std::vector<std::int64_t> checked_indices(const char* name, const Argument<std::int64_t>& given,
                                          std::int64_t end) {
  std::size_t size = 1;
  for (const std::size_t extent : given.shape()) size *= extent;
  if (std::any_of(given.data(), given.data() + size, [&](std::int64_t k) { return k < 0 || k >= end; }))
    throw std::invalid_argument(std::string(name) + ": index out of range");
  return {given.data(), given.data() + size};
}

void make_roles(ParameterRoles* self, int count, nb::handle odometry, nb::iterable sources) {
  const Argument<std::int64_t> own("odometry", odometry, {kAny, OdometryCalibration::kSize});
  if (count < 0) throw std::invalid_argument("count: must not be negative");
  ParameterRoles roles{count, own.rows(), checked_indices("odometry", own, roles.count + 1), {}};
  for (nb::handle each : sources) {
    const nb::object offsets = each[0], common = each[1];
    const auto shared = checked_indices("shared", {"shared", common, {3}}, roles.count + 1);
    roles.sources.push_back(
        {checked_indices("offsets", {"offsets", offsets, {own.rows(), own.rows()}}, roles.count + 1),
         shared[0], shared[1], shared[2]});
  }
  new (self) ParameterRoles(std::move(roles));
}

void make_parameters(WindowParameters* self, const Window& window, const ParameterRoles& roles,
                     nb::iterable priors, bool has_scale) {
  roles.expect_match(window);
  std::vector<ParameterPrior> all;
  for (nb::handle each : priors) {
    const nb::object parameters = each[0], rows = each[1], gradient = each[2];
    const IndexArgument indices("priors", parameters);
    const Argument<double> information("priors", rows, {indices.rows(), kAny});
    all.push_back(
        {checked_indices("priors", indices, roles.count),
         Square(information.data(), indices.rows(), static_cast<Eigen::Index>(information.extent(1))),
         Column(RowArgument<1>("priors", gradient, indices.rows()))});
  }
  new (self) WindowParameters{window, roles, std::move(all), has_scale};
}

struct Eliminated {
  nb::object poses, cost, prior, old, covariance, sensitivity, information, gradient, whitened;
};

// Hands the memory of Y over to NumPy, because it can take many megabytes.
nb::object transposed(RightHandSides sides) {
  auto owned = std::make_unique<RightHandSides>(std::move(sides));
  auto matrix = owned->matrix();
  const nb::capsule owner(owned.get(),
                          [](void* each) noexcept { delete static_cast<RightHandSides*>(each); });
  owned.release();
  return nb::cast(nb::ndarray<nb::numpy, double>(
      matrix.data(), {static_cast<std::size_t>(matrix.cols()), static_cast<std::size_t>(matrix.rows())},
      owner, {matrix.outerStride(), 1}));
}

// Returns the variables of the poses before a slot, as one slice for each chain.
nb::list old_variables(const Layout& layout, std::int64_t slot) {
  nb::list out;
  for (int b = 0; b < layout.blocks(); ++b) {
    const int begin = layout.panel(b).start;
    int end = begin;
    for (; b < layout.blocks() && layout.panel(b).slot < slot; ++b) end += layout.panel(b).size;
    if (end > begin) out.append(nb::slice(begin, end));
  }
  return out;
}

Eliminated eliminate_poses(const Graph& graph, nb::handle poses, std::optional<std::int64_t> slot,
                           nb::handle select, const WindowParameters* parameters,
                           std::optional<double> step_tolerance, int max_iterations) {
  const Options options{max_iterations, step_tolerance.value_or(1.0)};
  check(options);
  std::vector<Pose> x = graph.poses(RowArgument<3>("poses", poses, graph.layout().poses()), "poses");
  const std::vector<int> selected = checked_selection(graph.layout(), IndexArgument("select", select));
  std::optional<double> cost;
  Elimination found = [&] {
    const nb::gil_scoped_release unlocked;
    if (step_tolerance) cost = Optimizer(graph).run(x, options).cost;
    return eliminate(graph, x.data(), slot.value_or(kAllSlots), selected, parameters);
  }();
  const Marginal& marginal = found.marginal;
  const bool is_complete = !selected.empty() && found.undetermined < 0;
  return {to_numpy(x),
          nb::cast(cost),
          nb::make_tuple(to_numpy(std::vector<std::int64_t>(marginal.kept.begin(), marginal.kept.end())),
                         to_numpy(marginal.information), to_numpy(marginal.gradient)),
          old_variables(graph.layout(), slot.value_or(kAllSlots)),
          is_complete ? to_numpy(found.covariance) : nb::none(),
          to_numpy(found.sensitivity),
          to_numpy(found.equations.information),
          to_numpy(found.equations.gradient),
          transposed(std::move(found.equations.coupling))};
}

nb::object sensitivities(const Graph& graph, nb::handle poses, const WindowParameters& parameters) {
  const Layout& layout = graph.layout();
  const std::vector<Pose> x = graph.poses(RowArgument<3>("poses", poses, layout.poses()), "poses");
  const Matrix found = pose_sensitivities(graph, x.data(), parameters);
  const auto p = static_cast<std::size_t>(found.cols());
  std::vector<double> out(3 * x.size() * p);
  for (int k = 0; k < layout.poses(); ++k)
    if (!layout.fixed(k))
      Eigen::Map<Matrix>(out.data() + 3 * p * k, found.cols(), 3) =
          found.middleRows<3>(layout.start(k)).transpose();
  return to_numpy(std::move(out), {x.size(), 3, p});
}

}  // namespace

void bind_calibration(nb::module_& m, nb::class_<Graph>& graph) {
  nb::class_<ParameterRoles>(m, "ParameterRoles")
      .def("__init__", &make_roles, "count"_a, "odometry"_a, "sources"_a);
  nb::class_<WindowParameters>(m, "WindowParameters")
      .def("__init__", &make_parameters, "window"_a, "roles"_a, "priors"_a, "has_scale"_a,
           nb::keep_alive<1, 2>(), nb::keep_alive<1, 3>());
  nb::class_<Eliminated>(m, "Eliminated")
      .def_ro("poses", &Eliminated::poses)
      .def_ro("cost", &Eliminated::cost)
      .def_ro("prior", &Eliminated::prior)
      .def_ro("old", &Eliminated::old)
      .def_ro("covariance", &Eliminated::covariance)
      .def_ro("sensitivity", &Eliminated::sensitivity)
      .def_ro("information", &Eliminated::information)
      .def_ro("gradient", &Eliminated::gradient)
      .def_ro("whitened", &Eliminated::whitened);
  graph
      .def("eliminate", &eliminate_poses, "poses"_a, "slot"_a.none(), "select"_a = nb::tuple(),
           "parameters"_a.none() = nb::none(), "step_tolerance"_a = nb::none(), "max_iterations"_a = 50)
      .def("sensitivities", &sensitivities, "poses"_a, "parameters"_a);
}

}  // namespace dgorl::bindings
