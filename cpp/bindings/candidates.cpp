// The binding of dgorl._core.find_candidates.
#include "dgorl/candidates/candidates.hpp"

#include "arguments.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

// These two functions convert the rows of Python arrays to the core's structs.
std::vector<Ring> rings_of(const Rows<8>& rows) {
  std::vector<Ring> out;
  for (Eigen::Index k = 0; k < rows.rows(); ++k) {
    const auto r = rows.row(k);
    out.push_back({{r[0], r[1]}, {r[2], r[3]}, r[4], r[5], r[6], r[7]});
  }
  return out;
}

std::vector<Annulus> annuli_of(const Rows<7>& rows) {
  std::vector<Annulus> out;
  for (Eigen::Index k = 0; k < rows.rows(); ++k) {
    const auto r = rows.row(k);
    out.push_back({{r[0], r[1]}, {r[2], r[3]}, r[4] * r[4], r[5], r[6]});
  }
  return out;
}

void check_two(const Graph& graph, const char* name) {
  if (graph.layout().poses() != 2 || !graph.layout().fixed(0) || graph.layout().fixed(1))
    throw std::invalid_argument(std::string(name) +
                                ": must have two poses, of which only the first is fixed");
}

void check_finite(const char* name, const double* data, Eigen::Index size) {
  if (!Eigen::Map<const Eigen::VectorXd>(data, size).allFinite())
    throw std::invalid_argument(std::string(name) + ": must be finite");
}

nb::tuple candidates_of(const Graph& graph, const Graph& inflated, nb::handle rings, nb::handle annuli,
                        nb::handle guesses, nb::handle pi, nb::ssize_t limit) {
  check_two(graph, "graph");
  check_two(inflated, "inflated");
  if (limit < 1) throw std::invalid_argument("limit: must be at least 1");
  const RowArgument<8> ring_rows("rings", rings);
  const RowArgument<7> annulus_rows("annuli", annuli);
  const RowArgument<3> guess_rows("guesses", guesses);
  const Argument<double> information("pi", pi, {3});
  check_finite("rings", ring_rows.data(), 8 * ring_rows.rows());
  check_finite("annuli", annulus_rows.data(), 7 * annulus_rows.rows());
  check_finite("guesses", guess_rows.data(), 3 * guess_rows.rows());
  std::vector<double> poses, covariance;
  Candidates found;
  {
    const nb::gil_scoped_release unlocked;
    std::vector<Pose> starts;
    for (Eigen::Index k = 0; k < guess_rows.rows(); ++k) starts.emplace_back(guess_rows.data() + 3 * k);
    found = find_candidates(graph, inflated, rings_of(ring_rows), annuli_of(annulus_rows), starts,
                            Vector3(information.data()[0], information.data()[1], information.data()[2]),
                            static_cast<std::size_t>(limit));
    for (std::size_t k = 0; k < found.poses.size(); ++k) {
      poses.insert(poses.end(), {found.poses[k].x, found.poses[k].y, found.poses[k].theta});
      covariance.insert(covariance.end(), found.covariance[k].data(), found.covariance[k].data() + 9);
    }
  }
  const std::size_t count = found.poses.size();
  return nb::make_tuple(to_numpy(poses, {count, 3}), to_numpy(found.mass, {count}),
                        to_numpy(covariance, {count, 3, 3}));
}

}  // namespace

void bind_candidates(nb::module_& m) {
  m.def("find_candidates", &candidates_of, "graph"_a, "inflated"_a, "rings"_a, "annuli"_a, "guesses"_a,
        "pi"_a, "limit"_a);
}

}  // namespace dgorl::bindings
