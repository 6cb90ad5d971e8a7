// Bindings of components (sets of robots that are localized together), their sliding windows and their
// updates.
#include <nanobind/stl/array.h>
#include <nanobind/stl/shared_ptr.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/unique_ptr.h>
#include <nanobind/stl/vector.h>

#include "arguments.hpp"
#include "dgorl/solver/optimize.hpp"
#include "dgorl/window/calibration_derivatives.hpp"
#include "dgorl/window/close_passes.hpp"
#include "dgorl/window/directions.hpp"
#include "dgorl/window/update.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

using Triple = std::array<double, 3>;

// Builds a component (see window.hpp). Windows share ownership of it, so it must be complete before the first
// window is made.
class Builder {
 public:
  Builder(bool world, nb::handle motion, std::array<double, 2> radio)
      : component_(new Component{{}, world, motion_model(motion), radio[0], radio[1]}) {}

  Component& open() {
    if (component_.use_count() > 1)
      throw std::invalid_argument("component: must not be changed while a window of it exists");
    return *component_;
  }
  Window window(double low, double limit, bool grow) const {
    if (component_->members.empty()) throw std::invalid_argument("component: must have at least one member");
    return {component_, low, limit, grow};
  }

 private:
  std::shared_ptr<Component> component_;
};

void add_member(Builder& builder, std::shared_ptr<Segment> segment, std::int64_t first, nb::handle poses,
                bool is_beacon, nb::handle calibration, const Triple& noise,
                const std::vector<Triple>& antennas) {
  if (!builder.open().sources.empty())
    throw std::invalid_argument("segment: members must be added before measurements");
  Member member{std::move(segment), first, {}, is_beacon, {}, {}, {}};
  const RowArgument<3> given("poses", poses);
  for (nb::ssize_t k = 0; k < given.rows(); ++k) member.poses.emplace_back(given.data() + 3 * k);
  if (!calibration.is_none())
    member.calibration.emplace(RowArgument<1>("calibration", calibration, OdometryCalibration::kSize).data());
  if (noise != Triple{1.0, 1.0, 1.0}) member.noise = Vector3(noise.data()).cwiseSqrt();
  for (const Triple& position : antennas) member.antennas.emplace_back(position.data());
  builder.open().members.push_back(std::move(member));
}

void add_measurements(Builder& builder, std::shared_ptr<Table> table, const std::string& factor, double unit,
                      int kernel, double width, double scale, nb::handle corrections,
                      double correlated_share) {
  if (factor != "range" && factor != "rssi" && factor != "bearing")
    throw std::invalid_argument("factor: must be range, rssi or bearing");
  const FactorType type = factor == "range"  ? FactorType::kRange
                          : factor == "rssi" ? FactorType::kRssi
                                             : FactorType::kBearing;
  const auto n = static_cast<nb::ssize_t>(builder.open().members.size()) + 1;
  const Argument<double> both("corrections", corrections, {2, n, n});
  builder.open().sources.push_back({std::move(table),
                                    type,
                                    unit,
                                    {static_cast<KernelType>(kernel), width},
                                    scale,
                                    Square(both.data(), n, n),
                                    Square(both.data() + n * n, n, n),
                                    correlated_share});
}

void add_prior(Builder& builder, std::int64_t keyframe, std::int64_t reference,
               std::vector<std::int64_t> members, nb::handle relative, nb::handle information,
               nb::handle gradient) {
  const auto m = static_cast<nb::ssize_t>(3 * members.size());
  const Argument<double> z("relative", relative, {m / 3, 3}), h("information", information, {m, m}),
      g("gradient", gradient, {m});
  builder.open().priors.push_back({keyframe,
                                   reference,
                                   std::move(members),
                                   {z.data(), z.data() + m},
                                   {h.data(), h.data() + m * m},
                                   {g.data(), g.data() + m}});
}

nb::list spans(const Window& window) {
  nb::list out;
  for (const Window::Span& span : window.spans)
    out.append(nb::make_tuple(span.offset, span.first, span.count));
  return out;
}

nb::tuple measurements(const Window& window, std::size_t source) {
  const Measurements& r = window.measurements.at(source);
  if (r.stamp.empty()) return nb::make_tuple();
  return nb::make_tuple(to_numpy(r.stamp), to_numpy(r.antennas), to_numpy(r.a.pose), to_numpy(r.b.pose),
                        to_numpy(r.a.at), to_numpy(r.b.at), to_numpy(r.height), to_numpy(r.value),
                        to_numpy(r.sigma));
}

nb::list discarded(const Window& window, std::size_t source, double since) {
  nb::list out;
  for (const Discarded& row : window.measurements.at(source).discarded)
    if (row.stamp > since) out.append(nb::make_tuple(row.a, row.b, row.stamp, row.stale));
  return out;
}

nb::tuple bodies(const Window& window, std::size_t source) {
  const Measurements& r = window.measurements.at(source);
  return nb::make_tuple(nb::make_tuple(to_numpy(r.a.body), to_numpy(r.a.twist)),
                        nb::make_tuple(to_numpy(r.b.body), to_numpy(r.b.twist)));
}

nb::object odometry_derivatives_of(const Window& window, nb::handle errors, nb::handle calibration, int count,
                                   double step) {
  const RowArgument<3> rows("errors", errors);
  const RowArgument<OdometryCalibration::kSize> values("calibration", calibration,
                                                       static_cast<nb::ssize_t>(window.spans.size()));
  return to_numpy(odometry_derivatives(window, rows, values, count, step),
                  {rows.extent(0), 3, static_cast<std::size_t>(count)});
}

nb::object mounting_derivatives_of(const Window& window, std::size_t source, nb::handle jacobians) {
  const Measurements& measurements = window.measurements.at(source);
  const RowArgument<6> rows("jacobians", jacobians, static_cast<nb::ssize_t>(measurements.stamp.size()));
  return to_numpy(mounting_derivatives(window, measurements, rows), {rows.extent(0), 6});
}

nb::list steps(const Window& window, std::int64_t initial_steps, std::int64_t since) {
  nb::list out;
  for (std::size_t k = 0; k < window.spans.size(); ++k) {
    const Steps s = steps_of(window, k, initial_steps, since);
    out.append(nb::make_tuple(s.initial_distance, s.longest, s.min_information, s.median_information,
                              s.weakest_pose));
  }
  return out;
}

// Adds calibration uncertainty to `covariance`. `considered` is None, or a pair of keyframes and their
// covariance.
void add_considered(const Window& window, const std::vector<Pose>& poses, nb::handle considered, double now,
                    Matrix& covariance) {
  if (considered.is_none()) return;
  const auto n = static_cast<nb::ssize_t>(window.spans.size());
  const Argument<std::int64_t> keyframes("considered.keyframes", considered[0], {n});
  const Argument<double> given("considered.covariance", considered[1], {4 * n, 4 * n});
  covariance += consider_covariance(window, poses, {keyframes.data(), n}, {given.data(), 4 * n, 4 * n}, now);
}

nb::tuple propagate_window(const Window& window, nb::handle optimum, nb::handle newest, nb::handle considered,
                           nb::handle external, double now) {
  const std::vector<Pose> poses =
      to_poses(RowArgument<3>("poses", optimum, static_cast<nb::ssize_t>(window.initial.size())));
  Matrix covariance = joint_covariance(newest, static_cast<nb::ssize_t>(window.spans.size()));
  add_considered(window, poses, considered, now, covariance);
  if (!external.is_none())
    subtract_absorbed_noise(window, poses, IndexArgument("external", external), covariance);
  const Team team = propagate_team(window, poses, covariance, now);
  return nb::make_tuple(to_numpy(team.poses), to_numpy(team.covariance));
}

nb::tuple update(const Builder& builder, double low, double now, nb::handle considered, double tolerance,
                 int iterations, double since, double sigmas) {
  const Options options{iterations, tolerance};
  check(options);
  Window window = builder.window(low, now, true);
  std::vector<Pose> poses;
  Result result;
  Matrix newest;
  int outliers;
  std::unique_ptr<Graph> graph;
  {
    const nb::gil_scoped_release unlocked;
    graph = window.graph();
    Optimizer optimizer(*graph);
    poses = graph->poses(rows<3>(window.initial), "poses");
    result = optimizer.run(poses, options);
    std::vector<int> select;
    for (const Window::Span& span : window.spans) select.push_back(static_cast<int>(span.newest()));
    newest = optimizer.covariance(poses, select);
    outliers = count_outliers(window, *graph, poses, since, sigmas);
  }
  Matrix covariance = newest;
  add_considered(window, poses, considered, now, covariance);
  subtract_absorbed_noise(window, poses, {nullptr, 0}, covariance);
  const Team team = propagate_team(window, poses, covariance, now);
  return nb::make_tuple(
      to_numpy(team.poses), to_numpy(team.covariance), std::move(window),
      nb::make_tuple(to_numpy(poses), result.cost, result.iterations, name(result.reason), to_numpy(newest)),
      outliers, std::move(graph));
}

nb::list close_passes_of(const std::vector<std::array<std::int64_t, 3>>& layout, nb::handle poses,
                         std::int64_t oldest, double close) {
  const RowArgument<3> at("poses", poses);
  std::vector<Window::Span> spans;
  for (const auto& [offset, first, count] : layout) {
    if (offset < 0 || count < 0 || count > at.rows() - offset)
      throw std::invalid_argument("spans: index out of range");
    spans.push_back({offset, first, count});
  }
  nb::list out;
  for (const ClosePass& p : find_close_passes(spans, at, oldest, close))
    out.append(nb::make_tuple(p.distance, p.a, p.b, p.keyframe));
  return out;
}

std::vector<Triple> weak_axes_of(nb::handle pose, nb::handle covariance, double position, double heading) {
  return weak_axes(Vector2(RowArgument<1>("pose", pose, 3).data()), joint_covariance(covariance, 1), position,
                   heading);
}

}  // namespace

void bind_window(nb::module_& m) {
  nb::class_<Window>(m, "Window")
      .def_ro("base", &Window::base)
      .def_prop_ro("spans", &spans)
      .def("poses",
           [](const Window& w) {
             return nb::make_tuple(to_numpy(w.slots), to_numpy(w.first_beacon_pose), to_numpy(w.initial));
           })
      .def("odometry",
           [](const Window& w) {
             return nb::make_tuple(to_numpy(w.from), to_numpy(w.to), to_numpy(w.delta),
                                   to_numpy(w.information));
           })
      .def("measurements", &measurements, "source"_a)
      .def("discarded", &discarded, "source"_a, "since"_a)
      .def("bodies", &bodies, "source"_a)
      .def("odometry_derivatives", &odometry_derivatives_of, "errors"_a, "calibration"_a, "count"_a, "step"_a)
      .def("mounting_derivatives", &mounting_derivatives_of, "source"_a, "jacobians"_a)
      .def("steps", &steps, "initial_steps"_a, "since"_a)
      .def("propagate", &propagate_window, "poses"_a, "covariance"_a, "considered"_a.none(),
           "external"_a.none(), "now"_a);
  nb::class_<Builder>(m, "Component")
      .def(nb::init<bool, nb::handle, std::array<double, 2>>(), "world"_a, "motion"_a, "radio"_a)
      .def("add_member", &add_member, "segment"_a, "first"_a, "poses"_a, "is_beacon"_a,
           "calibration"_a.none(), "noise"_a, "antennas"_a)
      .def("add_measurements", &add_measurements, "table"_a, "factor"_a, "unit"_a, "kernel"_a, "width"_a,
           "scale"_a, "corrections"_a, "correlated_share"_a = 0.0)
      .def("add_prior", &add_prior, "keyframe"_a, "reference"_a, "members"_a, "relative"_a, "information"_a,
           "gradient"_a)
      .def(
          "window",
          [](const Builder& self, double low, double limit) { return self.window(low, limit, false); },
          "low"_a, "limit"_a)
      .def("update", &update, "low"_a, "now"_a, "considered"_a.none(), "tolerance"_a, "iterations"_a,
           "since"_a, "sigmas"_a);
  m.def("find_close_passes", &close_passes_of, "spans"_a, "poses"_a, "oldest"_a, "close"_a);
  m.def("weak_axes", &weak_axes_of, "pose"_a, "covariance"_a, "position"_a, "heading"_a);
}

}  // namespace dgorl::bindings
