// Bindings of the tracking filter.
#include "dgorl/tracking/tracking.hpp"

#include <nanobind/stl/array.h>

#include <cstring>

#include "builder.hpp"
#include "dgorl/tracking/blame.hpp"
#include "dgorl/window/update.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

// Python stores the test of a link as one row of numbers, which begins with its key.
constexpr std::size_t kLinkColumns = std::tuple_size_v<LinkKey> + sizeof(LinkTest) / sizeof(double);

struct Filter {
  TrackingStart start;
  TrackingCache cache = TrackingCache();
};

LinkKey link_key(const double* row, nb::ssize_t members) {
  LinkKey key;
  for (std::size_t k = 0; k < key.size(); ++k) {
    if (!(row[k] >= 0.0 && row[k] < (k == 1 || k == 2 ? static_cast<double>(members) : 1e9)))
      throw std::invalid_argument("links: index out of range");
    key[k] = static_cast<std::int64_t>(row[k]);
  }
  return key;
}

nb::object faults_of(nb::handle residuals, std::size_t members) {
  const Argument<double> rows("residuals", residuals, {kAny, 8});
  std::vector<std::pair<LinkKey, Innovation>> series;
  for (const double* row = rows.data(); row != rows.data() + 8 * rows.rows(); row += 8)
    series.emplace_back(link_key(row, static_cast<nb::ssize_t>(members)),
                        Innovation{row[4], row[5], 0.0, row[6], row[7], 0.0, false});
  return to_numpy(find_faults(series, members));
}

void make_start(Filter* self, double stamp, nb::handle covariance, nb::handle sensitivity, nb::handle root,
                const ParameterRoles& roles, nb::handle sources, nb::handle links, nb::handle aside_since) {
  const nb::ssize_t n = roles.members;
  const RowArgument<1> aside("aside_since", aside_since, n);
  const Argument<double> errors("root", root, {roles.count, kAny});
  const auto p = static_cast<nb::ssize_t>(errors.extent(1));
  const Argument<double> moved("sensitivity", sensitivity, {3 * n, p});
  const Argument<double> tests("links", links, {kAny, kLinkColumns});
  const RowArgument<2> given("sources", sources, static_cast<nb::ssize_t>(roles.sources.size()));
  TrackingStart start{stamp,
                      joint_covariance(covariance, n),
                      padded(Square(moved.data(), 3 * n, p)),
                      padded(Square(errors.data(), errors.rows(), p)),
                      roles,
                      {}};
  for (nb::ssize_t k = 0; k < given.rows(); ++k)
    start.sources.push_back({given.data()[2 * k], given.data()[2 * k + 1]});
  start.aside_since.assign(aside.data(), aside.data() + n);
  for (const double* row = tests.data(); row != tests.data() + tests.rows() * kLinkColumns;
       row += kLinkColumns) {
    const LinkKey key = link_key(row, n);
    std::memcpy(static_cast<void*>(&start.links[key]), row + key.size(), sizeof(LinkTest));
  }
  new (self) Filter{std::move(start)};
}

nb::object rows_of(const LinkTests& links) {
  std::vector<double> out;
  for (const auto& [key, test] : links) {
    out.insert(out.end(), key.begin(), key.end());
    const auto* values = reinterpret_cast<const double*>(&test);
    out.insert(out.end(), values, values + kLinkColumns - key.size());
  }
  return to_numpy(std::move(out), {links.size(), kLinkColumns});
}

nb::tuple run(Filter& filter, const Builder& builder, double low, double now, bool in_hindsight) {
  const TrackingStart& start = filter.start;
  Window window = builder.window(low, now, start.stamp);
  start.roles.expect_match(window);
  if (in_hindsight)
    for (Measurements& each : window.measurements) each.was_burst = each.is_burst;
  TrackingResult result = track(window, start, now, filter.cache);
  Matrix covariance = result.covariance + result.considered;
  std::vector<std::int64_t> first;  // The start constrains these poses, as a prior would.
  for (std::size_t k = 0; k < window.spans.size(); ++k)
    first.push_back(window.spans[k].offset +
                    static_cast<std::int64_t>(window.component->members[k].poses.size()) - 1);
  subtract_absorbed_noise(window, result.poses, indices(first), covariance);
  const Team team = propagate_team(window, result.poses, covariance, now);
  return nb::make_tuple(to_numpy(team.poses), to_numpy(team.covariance), std::move(window),
                        to_numpy(result.poses), to_numpy(result.covariance), rows_of(result.links),
                        to_numpy(std::move(result.aside_since)), to_numpy(result.rejected), result.misfit,
                        result.freedom, result.is_linear);
}

}  // namespace

void bind_tracking(nb::module_& m) {
  m.attr("LINK_COLUMNS") = kLinkColumns;
  m.def("find_faults", &faults_of, "residuals"_a, "members"_a);
  nb::class_<Filter>(m, "TrackingFilter")
      .def("__init__", &make_start, "stamp"_a, "covariance"_a, "sensitivity"_a, "root"_a, "roles"_a,
           "sources"_a, "links"_a, "aside_since"_a)
      .def("run", &run, "component"_a, "low"_a, "now"_a, "in_hindsight"_a = false);
}

}  // namespace dgorl::bindings
