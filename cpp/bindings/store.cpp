// Bindings of the measurement store: odometry rows and measurement tables.
#include <nanobind/stl/array.h>
#include <nanobind/stl/shared_ptr.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <map>
#include <optional>

#include "arguments.hpp"
#include "dgorl/store/odometry.hpp"
#include "dgorl/store/table.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

// Parses a tuple that begins with the timestamp, both robot names, the value, sigma, both antennas and the
// probability of NLOS.
Measurement measurement_of(Table& table, nb::handle row) {
  if (!nb::isinstance<nb::tuple>(row) || nb::len(row) < 8)
    throw std::invalid_argument("measurements: must be tuples of at least eight fields");
  const auto fields = nb::borrow<nb::tuple>(row);
  const auto end = [&](int k) {
    return End{table.number(bytes_of(fields[1 + k])), nb::cast<std::uint16_t>(fields[5 + k])};
  };
  const Measurement out{
      nb::cast<double>(fields[0]), nb::cast<double>(fields[3]), nb::cast<double>(fields[4]), end(0), end(1),
      nb::cast<double>(fields[7])};
  if (!std::isfinite(out.stamp + out.value + out.sigma + out.nlos))
    throw std::invalid_argument("measurements: must be finite");
  return out;
}

std::vector<Measurement> measurements_of(Table& table, nb::iterable tuples) {
  std::vector<Measurement> out;
  out.reserve(nb::len_hint(tuples));
  for (nb::handle row : tuples) out.push_back(measurement_of(table, row));
  return out;
}

nb::list tuples(const Table& table, double low, double high) {
  nb::list out;
  for (auto [r, last] = table.between(low, high); r != last; ++r)
    out.append(nb::make_tuple(r->stamp, name_of(table.names()[r->a.robot]),
                              name_of(table.names()[r->b.robot]), r->value, r->sigma, r->a.antenna,
                              r->b.antenna, r->nlos));
  return out;
}

// Returns the largest number of measurements that one ordered pair of robots has between two timestamps, and
// the largest numbers in which one robot is the first end and the second end.
nb::tuple max_counts(const Table& table, double low, double high) {
  std::vector<int> first(table.names().size()), second(first);
  std::unordered_map<std::size_t, int> pairs;
  int of_pair = 0, of_first = 0, of_second = 0;
  for (auto [r, last] = table.between(low, high); r != last; ++r) {
    of_pair = std::max(of_pair, ++pairs[r->a.robot * first.size() + r->b.robot]);
    of_first = std::max(of_first, ++first[r->a.robot]);
    of_second = std::max(of_second, ++second[r->b.robot]);
  }
  return nb::make_tuple(of_pair, of_first, of_second);
}

nb::set partners(const Table& table, nb::handle robot, double low, double high) {
  const std::vector<std::string>& names = table.names();
  const auto own = std::find(names.begin(), names.end(), bytes_of(robot)) - names.begin();
  std::vector<bool> is_partner(names.size());
  for (auto [r, last] = table.between(low, high); r != last; ++r)
    if (r->a.robot == own || r->b.robot == own) is_partner[r->a.robot + r->b.robot - own] = true;
  nb::set out;
  for (std::size_t k = 0; k < names.size(); ++k)
    if (is_partner[k]) out.add(name_of(names[k]));
  return out;
}

nb::dict newest(const Table& table, nb::handle robot, double low, double high, std::size_t count) {
  const std::vector<std::string>& names = table.names();
  const auto own = std::find(names.begin(), names.end(), bytes_of(robot)) - names.begin();
  std::map<int, nb::list> by_partner;
  for (auto [first, r] = table.between(low, high); r != first;) {
    const bool is_first = (--r)->a.robot == own;
    if (!is_first && r->b.robot != own) continue;
    const End &near = is_first ? r->a : r->b, &far = is_first ? r->b : r->a;
    if (nb::list& rows = by_partner[far.robot]; rows.size() < count)
      rows.append(nb::make_tuple(r->stamp, r->value, r->sigma, near.antenna, far.antenna));
  }
  nb::dict out;
  for (const auto& [partner, rows] : by_partner) out[name_of(names[partner])] = rows;
  return out;
}

nb::tuple rows_between(const Table& table, double low, double high, nb::handle numbers, bool ends) {
  std::optional<IndexArgument> among;
  if (!numbers.is_none()) among.emplace("numbers", numbers);
  const auto segment = [&](const End& end) -> std::int64_t {
    return !among                                            ? end.segment
           : end.segment >= 0 && end.segment < among->rows() ? among->data()[end.segment]
                                                             : -1;
  };
  std::vector<double> stamp, value, sigma;
  std::vector<std::int64_t> segments[2], keyframes[2], antennas[2];
  std::vector<Vector3> offsets[2], twists[2];
  const auto [first, last] = table.between(low, high);
  for (auto* column : {&stamp, &value, &sigma}) column->reserve(last - first);
  for (auto& column : segments) column.reserve(last - first);
  for (auto r = first; r != last; ++r) {
    if (among && (segment(r->a) < 0 || segment(r->b) < 0)) continue;
    stamp.push_back(r->stamp);
    value.push_back(r->value);
    sigma.push_back(r->sigma);
    for (int k = 0; k < 2; ++k) {
      const End& end = k ? r->b : r->a;
      segments[k].push_back(segment(end));
      if (!ends) continue;
      const Segment* on = end.segment < 0 ? nullptr : &table.segment_of(end);
      const Location at = on ? on->locate(r->stamp) : Location{0, Pose()};
      keyframes[k].push_back(at.keyframe);
      antennas[k].push_back(end.antenna);
      offsets[k].push_back(at.offset.vec());
      twists[k].push_back(on ? on->recent_twist(r->stamp) : Vector3::Zero());
    }
  }
  const auto of_ends = [&](const auto& column) { return ends ? to_numpy(column) : nb::none(); };
  return nb::make_tuple(to_numpy(stamp), to_numpy(value), to_numpy(sigma), to_numpy(segments[0]),
                        to_numpy(segments[1]), of_ends(keyframes[0]), of_ends(keyframes[1]),
                        of_ends(offsets[0]), of_ends(offsets[1]), of_ends(antennas[0]), of_ends(antennas[1]),
                        of_ends(twists[0]), of_ends(twists[1]));
}

nb::list summarize_pairs(nb::handle pairs, nb::handle stamps, nb::handle distances) {
  const IndexArgument pair("pairs", pairs);
  const RowArgument<1> stamp("stamps", stamps, pair.rows()), distance("distances", distances, pair.rows());
  std::map<std::int64_t, std::pair<std::vector<double>, std::vector<double>>> found;
  for (nb::ssize_t k = 0; k < pair.rows(); ++k) {
    if (pair.data()[k] < 0) continue;
    auto& [times, known] = found[pair.data()[k]];
    times.push_back(stamp.data()[k]);
    if (!std::isnan(distance.data()[k])) known.push_back(distance.data()[k]);
  }
  nb::list out;
  for (auto& [code, rows] : found) {
    auto& [times, known] = rows;
    const auto [first, last] = std::minmax_element(times.begin(), times.end());
    const auto upper = known.begin() + known.size() / 2;
    std::nth_element(known.begin(), upper, known.end());
    const auto lower = known.size() % 2 == 1 ? upper : std::max_element(known.begin(), upper);
    const nb::object median = known.empty() ? nb::none() : nb::cast((*lower + *upper) / 2);
    out.append(nb::make_tuple(code, nb::make_tuple(times.size(), *first, *last, median)));
  }
  return out;
}

void assign_segments(Table& table, nb::dict trajectories) {
  std::vector<const Trajectory*> known;
  for (const std::string& name : table.names()) {
    const nb::object key = name_of(name);
    known.push_back(trajectories.contains(key) ? &nb::cast<const Odometry&>(trajectories[key]).trajectory()
                                               : nullptr);
  }
  without_gil([&] { table.assign_segments(known); });
}

LinkModel link_model(int number) {
  if (number < 0 || number > 2) throw std::invalid_argument("link_model: must be 0, 1 or 2");
  return static_cast<LinkModel>(number);
}

std::vector<Odometry::Row> rows_of(const Odometry& odometry) {
  std::vector<Odometry::Row> rows;
  for (std::size_t k = 0; k < odometry.size(); ++k) rows.push_back(odometry[k]);
  return rows;
}

nb::object odometry_spans(const Odometry& odometry) {
  std::vector<double> out;
  for (std::size_t k = 0; k < odometry.size(); ++k) out.insert(out.end(), {odometry[k][0], odometry[k][1]});
  return to_numpy(out, {odometry.size(), 2});
}

}  // namespace

void bind_store(nb::module_& m) {
  nb::class_<Odometry>(m, "Trajectory")
      .def(
          "__init__",
          [](Odometry* self, nb::handle motion, bool stays) {
            new (self) Odometry(motion_model(motion), stays);
          },
          "motion"_a, "stays_when_off"_a = false)
      .def("fly_from", &Odometry::fly_from, "stamp"_a)
      .def("stay_until", &Odometry::stay_until, "stamp"_a)
      .def_prop_ro("segments", [](const Odometry& self) { return self.trajectory().segments(); })
      .def_prop_ro("jumps", &Odometry::jumps)
      .def_prop_ro("spans", &odometry_spans)
      .def_prop_ro("rows", &rows_of)
      .def("replace", &Odometry::replace, "since"_a, "rows"_a)
      .def("has", &Odometry::has, "row"_a)
      .def("add", &Odometry::add, "rows"_a)
      .def("forget", &Odometry::forget, "before"_a)
      .def("rewind", &Odometry::rewind, "since"_a);
  nb::class_<Table>(m, "Table")
      .def(
          "__init__", [](Table* self, int model) { new (self) Table(link_model(model)); }, "link_model"_a = 0)
      .def("__len__", [](const Table& self) { return self.rows().size(); })
      .def(
          "insert",
          [](Table& self, nb::iterable rows) {
            without_gil([&self, read = measurements_of(self, rows)] { self.insert(read); });
          },
          "measurements"_a)
      .def(
          "remove", [](Table& self, nb::iterable rows) { self.remove(measurements_of(self, rows)); },
          "measurements"_a)
      .def(
          "count", [](Table& self, nb::handle row) { return self.count(measurement_of(self, row)); },
          "measurement"_a)
      .def("keep", &Table::keep, "low"_a, "high"_a)
      .def("assign_segments", &assign_segments, "trajectories"_a)
      .def(
          "clear_segments",
          [](Table& self, nb::handle robot, double since) { self.clear_segments(bytes_of(robot), since); },
          "robot"_a, "since"_a)
      .def("tuples", &tuples, "low"_a, "high"_a)
      .def("max_counts", &max_counts, "low"_a, "high"_a)
      .def("partners", &partners, "robot"_a, "low"_a, "high"_a)
      .def("newest", &newest, "robot"_a, "low"_a, "high"_a, "count"_a)
      .def("between", &rows_between, "low"_a, "high"_a, "numbers"_a.none(), "ends"_a);
  m.def("summarize_pairs", &summarize_pairs, "pairs"_a, "stamps"_a, "distances"_a);
}

}  // namespace dgorl::bindings
