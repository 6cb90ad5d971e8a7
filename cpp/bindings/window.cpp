// Bindings of components (sets of robots that are localized together), and of their sliding windows.
#include <nanobind/stl/array.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/shared_ptr.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "arguments.hpp"
#include "builder.hpp"
#include "dgorl/window/motion_derivatives.hpp"
#include "dgorl/window/update.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

using Triple = std::array<double, 3>;

std::vector<Height> heights_of(nb::handle heights) {
  const RowArgument<3> given("heights", heights);
  const auto* first = reinterpret_cast<const Height*>(given.data());
  return {first, first + given.rows()};
}

nb::tuple heights_at(nb::handle heights, nb::handle stamps, double until) {
  const std::vector<Height> rows = heights_of(heights);
  const RowArgument<1> at("stamps", stamps);
  std::vector<double> z, variance;
  for (nb::ssize_t k = 0; k < at.rows(); ++k) {
    const Height height = height_at(rows, at.data()[k], until);
    z.push_back(height.z), variance.push_back(square(height.sigma));
  }
  return nb::make_tuple(to_numpy(z), to_numpy(variance));
}

void add_member(Builder& builder, std::shared_ptr<Segment> segment, std::int64_t first, nb::handle poses,
                bool is_beacon, nb::handle calibration, const Triple& noise,
                const std::vector<Triple>& antennas, nb::handle heights, nb::handle odometry_faults,
                double height_offset, double unknown_offset) {
  if (!builder.open().sources.empty())
    throw std::invalid_argument("segment: members must be added before measurements");
  Member member{std::move(segment), first, {}, is_beacon, {}, {}, {}, {}};
  if (!heights.is_none()) member.heights = heights_of(heights);
  member.height_offset = height_offset;
  member.unknown_offset = unknown_offset;
  member.odometry_faults = odometry_faults_of(odometry_faults);
  const RowArgument<3> given("poses", poses);
  for (nb::ssize_t k = 0; k < given.rows(); ++k) member.poses.emplace_back(given.data() + 3 * k);
  if (!calibration.is_none())
    member.calibration.emplace(RowArgument<1>("calibration", calibration, OdometryCalibration::kSize).data());
  if (noise != Triple{1.0, 1.0, 1.0}) member.noise = Vector3(noise.data()).cwiseSqrt();
  for (const Triple& position : antennas) member.antennas.emplace_back(position.data());
  builder.open().members.push_back(std::move(member));
}

void add_radio(Builder& builder, nb::handle name, int member, double top_speed,
               const std::vector<Triple>& antennas, nb::handle heights, bool is_tag, double boresight,
               bool starts_in_front) {
  if (member < -1 || member >= static_cast<int>(builder.open().members.size()))
    throw std::invalid_argument("member: index out of range");
  if (!(top_speed > 0.0)) throw std::invalid_argument("top_speed: must be positive");
  Radio radio{bytes_of(name), member, top_speed, {}, {}, is_tag, boresight, starts_in_front};
  if (!heights.is_none()) radio.heights = heights_of(heights);
  for (const Triple& position : antennas) radio.antennas.emplace_back(position.data());
  std::vector<Radio>& radios = builder.open().radios;
  const auto is_before = [&](const Radio& each) { return each.name < radio.name; };
  radios.insert(std::partition_point(radios.begin(), radios.end(), is_before), radio);
}

void add_anchor(Builder& builder, nb::handle name, const Triple& place, const std::vector<Triple>& antennas,
                nb::handle heights) {
  if (!std::isfinite(place[0] + place[1] + place[2])) throw std::invalid_argument("place: must be finite");
  add_radio(builder, name, -1, 1.0, antennas, heights, false, NAN, false);
  Radio& radio = builder.open().radios[builder.open().find_radio(bytes_of(name))];
  radio.place = {place[0], place[1]};
  radio.place_sigma = place[2];
}

void add_measurements(Builder& builder, std::shared_ptr<Table> table, const std::string& factor, double unit,
                      int kernel, double width, double scale, nb::handle corrections, double correlated_share,
                      double delay, nb::handle link_offsets) {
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
                                    correlated_share,
                                    delay});
  if (link_offsets.is_none()) return;
  const Argument<double> of_links("link_offsets", link_offsets, {n, n});
  builder.open().sources.back().link_offset = Square(of_links.data(), n, n);
}

void set_site(Builder& builder, const Site& site, double nlos_bias, double variance, bool is_located) {
  builder.open().site = {site, {nlos_bias, variance}, is_located};
}

void add_link(Builder& builder, std::array<int, 2> members, std::array<double, 2> stamps, const Triple& delta,
              nb::handle information, bool is_measured) {
  const auto n = static_cast<int>(builder.open().members.size());
  if (members[0] < -1 || members[1] < 0 || std::max(members[0], members[1]) >= n)
    throw std::invalid_argument("members: index out of range");
  builder.open().links.push_back({members[0], members[1], stamps[0], stamps[1], Vector3(delta.data()),
                                  Matrix3(Argument<double>("information", information, {3, 3}).data()),
                                  is_measured});
}

void add_fix(Builder& builder, int member, double stamp, std::array<double, 2> position,
             std::optional<double> heading, const std::array<double, 6>& upper, std::array<double, 2> antenna,
             double mount_sigma) {
  if (member < 0 || member >= static_cast<int>(builder.open().members.size()))
    throw std::invalid_argument("member: index out of range");
  const auto [xx, xy, xt, yy, yt, tt] = upper;
  Matrix3 covariance;
  covariance << xx, xy, xt, xy, yy, yt, xt, yt, tt;
  const Vector3 pose(position[0], position[1], heading.value_or(0.0));
  builder.open().fixes.push_back(
      {member, stamp, pose, covariance, heading.has_value(), Vector2(antenna.data()), mount_sigma});
}

void leave_out(Builder& builder, nb::handle keys) {
  const RowArgument<6> given("keys", keys);
  std::vector<RowKey>& all = builder.open().left_out;
  for (nb::ssize_t k = 0; k < given.rows(); ++k)
    std::copy_n(given.data() + 6 * k, 6, all.emplace_back().begin());
  if (!std::is_sorted(all.begin(), all.end())) std::sort(all.begin(), all.end());
}

nb::tuple relative_poses(const Window& window) {
  const RelativePoses& r = window.relative_poses;
  if (r.link.empty()) return nb::make_tuple();
  std::vector<Vector3> delta;
  std::vector<Matrix3> information;
  std::vector<std::int64_t> is_measured;
  for (const std::int64_t k : r.link) {
    const PoseLink& link = window.component->links[k];
    delta.push_back(link.delta), information.push_back(link.information),
        is_measured.push_back(link.is_measured);
  }
  return nb::make_tuple(to_numpy(r.i), to_numpy(r.j), to_numpy(r.at_i), to_numpy(r.at_j), to_numpy(delta),
                        to_numpy(information), to_numpy(is_measured));
}

nb::tuple reported(const Window& window, std::size_t source) {
  const Measurements& r = window.measurements(source);
  return nb::make_tuple(to_numpy(r.key), to_numpy(r.nlos));
}

nb::object motion_derivatives_of(const Window& window) {
  std::vector<double> out;
  for (std::size_t k = 0; k < window.from.size(); ++k) {
    const MotionDerivatives by = motion_derivatives(window, window.from[k]);
    out.insert(out.end(), by.data(), by.data() + by.size());
  }
  return to_numpy(out, {window.from.size(), OdometryCalibration::kLag, 3});
}

nb::list spans(const Window& window) {
  nb::list out;
  for (const Window::Span& span : window.spans)
    out.append(nb::make_tuple(span.offset, span.first, span.count));
  return out;
}

nb::tuple measurements(const Window& window, std::size_t source) {
  const Measurements& r = window.measurements(source);
  if (r.stamp.empty()) return nb::make_tuple();
  return nb::make_tuple(to_numpy(r.stamp), to_numpy(r.antennas), to_numpy(r.a.pose), to_numpy(r.b.pose),
                        to_numpy(r.a.at), to_numpy(r.b.at), to_numpy(r.height), to_numpy(r.value),
                        to_numpy(r.sigma));
}

nb::list discarded(const Window& window, std::size_t source, double since) {
  nb::list out;
  for (const Discarded& row : window.measurements(source).discarded)
    if (row.stamp > since) out.append(nb::make_tuple(row.a, row.b, row.stamp, row.stale));
  return out;
}

nb::tuple bodies(const Window& window, std::size_t source) {
  const Measurements& r = window.measurements(source);
  return nb::make_tuple(nb::make_tuple(to_numpy(r.a.body), to_numpy(r.a.twist)),
                        nb::make_tuple(to_numpy(r.b.body), to_numpy(r.b.twist)));
}

nb::tuple propagate_window(const Window& window, nb::handle optimum, nb::handle newest, nb::handle considered,
                           double now) {
  const std::vector<Pose> poses =
      to_poses(RowArgument<3>("poses", optimum, static_cast<nb::ssize_t>(window.initial.size())));
  Matrix covariance = joint_covariance(newest, static_cast<nb::ssize_t>(window.spans.size()));
  if (!considered.is_none()) {
    const auto n = static_cast<nb::ssize_t>(window.spans.size());
    const Argument<std::int64_t> keyframes("considered.keyframes", considered[0], {n});
    covariance += move_to_newest(window, poses, {keyframes.data(), n}, joint_covariance(considered[1], n));
  }
  const Team team = propagate_team(window, poses, covariance, now);
  return nb::make_tuple(to_numpy(team.poses), to_numpy(team.covariance));
}

}  // namespace

void bind_window(nb::module_& m) {
  nb::class_<Window>(m, "Window")
      .def_ro("base", &Window::base)
      .def_prop_ro("spans", &spans)
      .def("slots",
           [](const Window& w) { return nb::make_tuple(to_numpy(w.slots), to_numpy(w.first_beacon_pose)); })
      .def("poses", [](const Window& w) { return to_numpy(w.initial); })
      .def("odometry",
           [](const Window& w) {
             return nb::make_tuple(to_numpy(w.from), to_numpy(w.to), to_numpy(w.delta),
                                   to_numpy(w.information));
           })
      .def("measurements", &measurements, "source"_a)
      .def("relative_poses", &relative_poses)
      .def("motion_derivatives", &motion_derivatives_of)
      .def("reported", &reported, "source"_a)
      .def("discarded", &discarded, "source"_a, "since"_a)
      .def("bodies", &bodies, "source"_a)
      .def("propagate", &propagate_window, "poses"_a, "covariance"_a, "considered"_a.none(), "now"_a);
  nb::class_<Builder>(m, "Component")
      .def(nb::init<bool, nb::handle, std::array<double, 2>>(), "world"_a, "motion"_a, "radio"_a)
      .def("add_member", &add_member, "segment"_a, "first"_a, "poses"_a, "is_beacon"_a,
           "calibration"_a.none(), "noise"_a, "antennas"_a, "heights"_a.none() = nb::none(),
           "odometry_faults"_a = nb::tuple(), "height_offset"_a = 0.0, "unknown_offset"_a = 0.0)
      .def("add_measurements", &add_measurements, "table"_a, "factor"_a, "unit"_a, "kernel"_a, "width"_a,
           "scale"_a, "corrections"_a, "correlated_share"_a = 0.0, "delay"_a = 0.0,
           "link_offsets"_a.none() = nb::none())
      .def("add_radio", &add_radio, "name"_a, "member"_a, "top_speed"_a, "antennas"_a, "heights"_a.none(),
           "is_tag"_a, "boresight"_a, "starts_in_front"_a)
      .def("add_anchor", &add_anchor, "name"_a, "place"_a, "antennas"_a, "heights"_a.none())
      .def("add_link", &add_link, "members"_a, "stamps"_a, "delta"_a, "information"_a, "is_measured"_a)
      .def("add_fix", &add_fix, "member"_a, "stamp"_a, "position"_a, "heading"_a.none(), "covariance"_a,
           "antenna"_a, "mount_sigma"_a)
      .def("set_site", &set_site, "site"_a, "nlos_bias"_a, "variance"_a, "is_located"_a)
      .def("copy", &Builder::copy)
      .def("leave_out", &leave_out, "keys"_a)
      .def(
          "window",
          [](const Builder& self, double low, double limit) {
            return without_gil([&] { return self.window(low, limit); });
          },
          "low"_a, "limit"_a);
  m.attr("SHORTEST_HEIGHT_GAP_S") = kShortestHeightGap;
  m.attr("HEIGHT_GAP_FACTOR") = kHeightGapFactor;
  m.def("heights_at", &heights_at, "heights"_a, "stamps"_a, "until"_a);
}

}  // namespace dgorl::bindings
