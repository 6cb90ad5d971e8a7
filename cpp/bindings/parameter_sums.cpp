// Bindings that accumulate the normal equations of calibration parameters.
#include "dgorl/graph/parameter_sums.hpp"

#include "arguments.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

void expect_below(const char* name, const Argument<std::int64_t>& indices, std::size_t limit) {
  for (std::size_t k = 0; k < indices.extent(0) * indices.extent(1); ++k)
    if (static_cast<std::size_t>(indices.data()[k]) >= limit)
      throw std::invalid_argument(std::string(name) + ": index out of range");
}

// Adds one batch of factors to `whole`. Those that involve a pose marked in `leaving` go to `old` as well.
void add_factors(nb::handle factors, const FlagArgument& leaving, ParameterSums& whole, ParameterSums& old) {
  const nb::object poses = factors[0], residual = factors[1], jacobian = factors[2], weight = factors[3],
                   derivative = factors[4], which = factors[5];
  const Argument<double> by("derivative", derivative, {kAny, kAny, kAny});
  const std::size_t d = by.extent(1), q = by.extent(2);
  const auto m = by.rows(), rows = static_cast<nb::ssize_t>(d);
  const Argument<std::int64_t> ends("poses", poses, {m, 2}),
      parameters("which", which, {m, static_cast<nb::ssize_t>(q)});
  const Argument<double> e("residual", residual, {m, rows}), j("jacobian", jacobian, {m, rows, 6}),
      w("weight", weight, {m});
  expect_below("poses", ends, leaving.extent(0));
  expect_below("which", parameters, old.gradient.size());
  const nb::gil_scoped_release unlocked;
  for (std::size_t k = 0; k < by.extent(0); ++k) {
    const bool is_old = leaving.data()[ends.data()[2 * k]] || leaving.data()[ends.data()[2 * k + 1]];
    for (std::size_t r = d * k; r < d * (k + 1) && w.data()[k] != 0.0; ++r) {
      const ParameterRow row{e.data()[r],      w.data()[k], ends.data() + 2 * k,
                             j.data() + 6 * r, q,           parameters.data() + q * k,
                             by.data() + q * r};
      whole.add(row);
      if (is_old) old.add(row);
    }
  }
}

nb::tuple parameter_sums(nb::iterable factors, nb::handle leaving, std::size_t count) {
  const FlagArgument leaves("leaving", leaving);
  const std::size_t size = leaves.extent(0);
  ParameterSums whole(size, count), old(size, count);
  for (nb::handle each : factors) add_factors(each, leaves, whole, old);
  const auto arrays = [&](ParameterSums& sums) {
    return nb::make_tuple(to_numpy(std::move(sums.coupling), {size, 3, count}),
                          to_numpy(std::move(sums.information), {count, count}),
                          to_numpy(std::move(sums.gradient)));
  };
  return nb::make_tuple(arrays(whole), arrays(old));
}

}  // namespace

void bind_parameter_sums(nb::module_& m) {
  m.def("parameter_sums", &parameter_sums, "factors"_a, "leaving"_a, "count"_a);
}

}  // namespace dgorl::bindings
