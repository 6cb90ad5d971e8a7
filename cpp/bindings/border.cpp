// Bindings of a factor graph whose variables include calibration parameters.
#include "arguments.hpp"
#include "dgorl/solver/evidence.hpp"
#include "dgorl/solver/optimize.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

void make_border(Border* self, Graph& graph, nb::handle mean, nb::handle information) {
  const RowArgument<1> center("mean", mean);
  const Argument<double> given("information", information, {center.rows(), center.rows()});
  new (self) Border(graph, Column(center), Square(given.data(), center.rows(), center.rows()));
}

void add(Border& border, std::size_t group, nb::handle parameters, nb::handle derivatives) {
  const Argument<std::int64_t> indices("parameters", parameters, {kAny, kAny});
  const auto width = static_cast<nb::ssize_t>(indices.extent(1));
  const Argument<double> slopes("derivatives", derivatives, {indices.rows(), width, Border::kChange});
  border.add(group, indices.extent(0), indices.extent(1), indices.data(), slopes.data());
}

// B sets of poses, each with the values of the parameters.
struct Batch {
  Batch(const Border& of, nb::handle given_poses, nb::handle given_values)
      : border(of),
        all_poses("poses", given_poses, {kAny, of.graph().layout().poses(), 3}),
        all_values("values", given_values, {all_poses.rows(), of.size()}) {}

  std::size_t size() const { return all_poses.extent(0); }
  std::vector<Pose> poses(std::size_t b) const {
    const std::size_t n = all_poses.extent(1);
    return border.graph().poses({all_poses.data() + 3 * n * b, static_cast<Eigen::Index>(n), 3}, "poses");
  }
  Vector values(std::size_t b) const { return Column(all_values.data() + b * border.size(), border.size()); }

  const Border& border;
  const Argument<double> all_poses, all_values;
};

void append(const Matrix& values, std::vector<double>& out) {
  out.insert(out.end(), values.data(), values.data() + values.size());
}

nb::tuple optimize_border(Border& border, nb::handle initial, nb::handle start, bool is_free,
                          int max_iterations, double step_tolerance) {
  const Options options{max_iterations, step_tolerance};
  check(options);
  const Batch batch(border, initial, start);
  std::vector<double> poses, values, costs;
  {
    const nb::gil_scoped_release unlocked;
    for (std::size_t b = 0; b < batch.size(); ++b) {
      std::vector<Pose> x = batch.poses(b);
      const Vector first = batch.values(b);
      const double held = is_free ? 0.0 : border.set(first);
      Optimizer optimizer = is_free ? Optimizer(border, first) : Optimizer(border.graph());
      costs.push_back(held + optimizer.run(x, options).cost);
      append(is_free ? optimizer.values() : first, values);
      for (const Pose& p : x) poses.insert(poses.end(), {p.x, p.y, p.theta});
    }
  }
  return nb::make_tuple(to_numpy(poses, batch.all_poses.shape()), to_numpy(values, batch.all_values.shape()),
                        to_numpy(costs));
}

nb::tuple border_evidence(Border& border, nb::handle poses, nb::handle values, nb::handle select,
                          nb::handle soft, nb::handle information) {
  const Batch batch(border, poses, values);
  const Layout& layout = border.graph().layout();
  const std::vector<int> selected = checked_selection(layout, IndexArgument("select", select));
  const std::vector<int> weak = checked_selection(layout, IndexArgument("soft", soft), "soft");
  const RowArgument<3> pi("information", information, static_cast<nb::ssize_t>(weak.size()));
  std::vector<double> determinants, covariances, considered;
  {
    const nb::gil_scoped_release unlocked;
    for (std::size_t b = 0; b < batch.size(); ++b) {
      border.set(batch.values(b));
      const Evidence found = evidence(border.graph(), batch.poses(b).data(), selected, weak, pi, &border);
      determinants.push_back(found.log_determinant);
      append(found.covariance, covariances), append(found.considered, considered);
    }
  }
  const std::vector<std::size_t> shape{batch.size(), 3 * selected.size(), 3 * selected.size()};
  return nb::make_tuple(to_numpy(determinants), to_numpy(covariances, shape), to_numpy(considered, shape));
}

nb::tuple eliminate(Border& border, nb::handle poses, nb::handle select) {
  const Layout& layout = border.graph().layout();
  const std::vector<Pose> x = border.graph().poses(RowArgument<3>("poses", poses, layout.poses()), "poses");
  border.set(Vector::Zero(border.size()));
  const std::vector<int> selected = checked_selection(layout, IndexArgument("select", select));
  const auto found = without_gil([&] { return border.eliminate(x.data(), selected); });
  return nb::make_tuple(to_numpy(found.information), to_numpy(found.gradient), to_numpy(found.sensitivity));
}

}  // namespace

void bind_border(nb::module_& m) {
  nb::class_<Border>(m, "Border")
      .def("__init__", &make_border, "graph"_a, "mean"_a, "information"_a, nb::keep_alive<1, 2>())
      .def("add", &add, "group"_a, "parameters"_a, "derivatives"_a)
      .def("optimize", &optimize_border, "initial"_a, "values"_a, "is_free"_a, "max_iterations"_a,
           "step_tolerance"_a)
      .def("eliminate", &eliminate, "poses"_a, "select"_a)
      .def("evidence", &border_evidence, "poses"_a, "values"_a, "select"_a, "soft"_a, "information"_a);
}

}  // namespace dgorl::bindings
