// Bindings of the model of obstacles.
#include <nanobind/ndarray.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/shared_ptr.h>

#include "arguments.hpp"
#include "dgorl/obstacles/site.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

using GridCells = nb::ndarray<const std::uint8_t, nb::ndim<2>, nb::c_contig, nb::device::cpu>;

void make_grid(ObstacleGrid* self, const GridCells& cells, double resolution, std::array<double, 3> origin) {
  if (cells.size() == 0 || cells.size() > INT32_MAX)
    throw std::invalid_argument("cells: must be neither empty nor huge");
  if (!(resolution > 0.0)) throw std::invalid_argument("resolution: must be positive");
  const auto rows = static_cast<int>(cells.shape(0));
  const auto columns = static_cast<int>(cells.shape(1));
  new (self) ObstacleGrid(cells.data(), rows, columns, resolution, Pose(origin.data()));
}

nb::object count_on_lines(const ObstacleGrid& grid, nb::handle lines) {
  const RowArgument<4> given("lines", lines);
  std::vector<std::int64_t> counts;
  for (nb::ssize_t k = 0; k < given.rows(); ++k)
    counts.push_back(grid.count_between(Vector2(given.data() + 4 * k), Vector2(given.data() + 4 * k + 2)));
  return to_numpy(counts);
}

nb::object measure_clearances(const ObstacleGrid& grid, nb::handle positions) {
  const RowArgument<2> given("positions", positions);
  std::vector<double> clearances;
  for (nb::ssize_t k = 0; k < given.rows(); ++k)
    clearances.push_back(grid.clearance(Vector2(given.data() + 2 * k)));
  return to_numpy(clearances);
}

void make_site(Site* self, nb::handle statistics, std::shared_ptr<ObstacleGrid> map) {
  ObstacleStatistics values;
#define DGORL_READ(name) values.name = nb::cast<double>(statistics.attr(#name));
  DGORL_OBSTACLE_STATISTICS(DGORL_READ)
#undef DGORL_READ
  new (self) Site(values, std::move(map));
}

}  // namespace

void bind_obstacles(nb::module_& m) {
  nb::class_<ObstacleGrid>(m, "ObstacleGrid")
      .def("__init__", &make_grid, "cells"_a, "resolution"_a, "origin"_a)
      .def("count", &count_on_lines, "lines"_a)
      .def("clearances", &measure_clearances, "positions"_a);
  nb::class_<Site>(m, "Site")
      .def("__init__", &make_site, "statistics"_a, "map"_a)
      .def(
          "count_along", [](const Site& site, double length) { return site.along(std::abs(length)).count; },
          "length"_a);
}

}  // namespace dgorl::bindings
