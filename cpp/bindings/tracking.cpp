// Bindings of the tracker, and of the fault test that the search shares with it.
#include <nanobind/stl/array.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include "builder.hpp"
#include "dgorl/faults/blame.hpp"
#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/tracker.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

using Prior = std::tuple<int, double, double, double, double, double, double>;
using Sensor = std::tuple<int, int, int, bool, bool, double, double, double, double, double>;
using Role = std::tuple<bool, std::array<int, OdometryCalibration::kSize>, std::vector<int>>;

struct Model {
  std::shared_ptr<const TrackerModel> model;
};

struct Run {
  std::shared_ptr<const Track> track;
};

void require(bool holds, const char* message) {
  if (!holds) throw std::invalid_argument(message);
}

bool is_parameter(int index, std::size_t count) {
  return index >= kNoParameter && index < static_cast<int>(count);
}

void make_model(Model* self, const std::vector<Prior>& priors, const std::vector<Sensor>& sources,
                std::array<double, 2> radio, bool learns, double calibrated, std::array<int, 2> levels,
                std::array<double, 3> jump, double wrong_scale, double tag_offset) {
  TrackerModel model{{},        {},      radio[0], radio[1], learns,      calibrated, levels[0],
                     levels[1], jump[0], jump[1],  jump[2],  wrong_scale, tag_offset};
  require(calibrated >= 0.0 && calibrated < 1.0, "calibrated: must be a probability below 1");
  for (const auto& [parent, weight, variance, drift, share, other_mean, other_odds] : priors) {
    require(is_parameter(parent, model.parameters.size()), "priors: a parent must come before its children");
    model.parameters.push_back({parent, weight, variance, drift, share, other_mean, other_odds});
  }
  for (const auto& [shift, gain, delay, has_pair_offsets, can_be_blocked, white, least, slow, least_slow,
                    offset] : sources) {
    for (const int index : {shift, gain, delay})
      require(is_parameter(index, priors.size()), "sources: index out of range");
    model.sources.push_back(
        {shift, gain, delay, has_pair_offsets, can_be_blocked, white, least, slow, least_slow, offset});
  }
  new (self) Model{std::make_shared<const TrackerModel>(std::move(model))};
}

const Component& matching(const Builder& builder, const Mixture& mixture) {
  const Component& component = builder.get();
  require(component.members.size() == mixture.members.size() && component.world == mixture.has_world &&
              component.sources.size() == mixture.model->sources.size(),
          "component: must have the members and sources of the tracker");
  for (const Member& member : component.members)
    require(!member.poses.empty(), "component: a member has no pose");
  return component;
}

void make_tracker(Tracker* self, const Model& given, const Builder& builder, const std::vector<Role>& roles,
                  const std::vector<int>& known, nb::handle mean, nb::handle covariance, double low,
                  double stamp) {
  const TrackerModel& model = *given.model;
  Mixture mixture{given.model, {}, builder.get().world};
  require(!roles.empty() && roles.size() == builder.get().members.size(),
          "roles: must have one entry for each member");
  for (const auto& [is_surveyed, odometry, offsets] : roles) {
    const auto is_valid = [&](int index) { return is_parameter(index, model.parameters.size()); };
    require(offsets.size() == model.sources.size() && std::all_of(offsets.begin(), offsets.end(), is_valid) &&
                std::all_of(odometry.begin(), odometry.end(), is_valid),
            "roles: index out of range");
    const Member& member = builder.get().members[mixture.members.size()];
    const auto newest =
        static_cast<double>(member.first + static_cast<std::int64_t>(member.poses.size()) - 1);
    mixture.members.push_back(
        {member.is_beacon, is_surveyed, odometry, offsets, newest / kKeyframesPerSecond});
  }
  for (const int index : known)
    require(index >= 0 && is_parameter(index, model.parameters.size()), "known: index out of range");
  const auto size = static_cast<nb::ssize_t>(3 * roles.size() + known.size());
  const RowArgument<1> values("mean", mean, size);
  const Argument<double> joint("covariance", covariance, {size, size});
  const Component& component = matching(builder, mixture);
  new (self) Tracker(start_track(std::move(mixture), Column(values), Square(joint.data(), size, size), known,
                                 component, low, stamp));
}

nb::tuple team_of(const Team& team) {
  return nb::make_tuple(to_numpy(team.poses), to_numpy(team.covariance));
}

nb::tuple publish_run(const Run& run, const Builder& builder) {
  const Published found = publish(*run.track, matching(builder, run.track->mixture));
  nb::list modes, tags;
  for (const auto& [share, team] : found.modes) modes.append(nb::make_tuple(share, team_of(team)));
  for (std::size_t k = 0; k < found.tags.size(); ++k) {
    const Tag& tag = run.track->tags[k];
    std::vector<std::array<double, 3>> modes_of_tag;
    for (const TagMode& mode : found.tags[k])
      modes_of_tag.push_back({mode.share, mode.velocity.x(), mode.velocity.y()});
    tags.append(nb::make_tuple(name_of(tag.name), tag.measured, tag.count_observers(), tag.is_confirmed(),
                               tag.is_contradicted(), modes_of_tag));
  }
  return nb::make_tuple(team_of(found.team), modes, team_of(found.with_tags), tags);
}

nb::dict tag_jumps(const Run& run) {
  nb::dict out;
  for (const Tag& tag : run.track->tags) out[name_of(tag.name)] = tag.jumps;
  return out;
}

nb::tuple score(const Tracker& tracker, const Builder& builder, double now) {
  require(std::isfinite(now), "now: must be finite");
  auto [track, scores] = tracker.score(matching(builder, tracker.start()->mixture), now);
  std::vector<std::tuple<int, int, double, bool, int>> rows;
  for (const Score& s : scores) rows.emplace_back(s.a, s.b, s.log_density, s.is_clear, s.level);
  return nb::make_tuple(Run{std::make_shared<const Track>(std::move(track))}, rows);
}

nb::tuple graph_state(const Run& run, const Builder& builder) {
  const Mixture& mixture = run.track->mixture;
  const std::vector<Poses> parts = poses_at(mixture, matching(builder, mixture), run.track->stamp, false);
  return team_of(to_team(mix(parts, mixture.shares()), mixture));
}

nb::tuple parameters_of(const Run& run) {
  const Mixture& mixture = run.track->mixture;
  std::vector<int> known, states;
  for (int k = 0; k < static_cast<int>(mixture.parameter_states.size()); ++k)
    if (mixture.state_of(k) != kNoState) known.push_back(k), states.push_back(mixture.state_of(k));
  const auto [mean, covariance] = moments_of(mixture, states);
  return nb::make_tuple(known, to_numpy(mean), to_numpy(covariance));
}

nb::list noise_of(const Run& run) {
  const Mixture& mixture = run.track->mixture;
  nb::list out;
  for (std::size_t k = 0; k < mixture.model->sources.size(); ++k) {
    const SourceModel& model = mixture.model->sources[k];
    const SourceBelief& belief = mixture.best().sources[k];
    out.append(nb::make_tuple(white_noise(model, belief), slow_variance(model, belief),
                              belief.count > 0.0 ? belief.variances / belief.count : 0.0,
                              belief.white[0].count));
  }
  return out;
}

std::vector<std::pair<double, std::array<int, 2>>> levels_of(const Run& run) {
  std::vector<std::pair<double, std::array<int, 2>>> out;
  for (const double share : run.track->mixture.shares())
    out.emplace_back(share, run.track->mixture.hypotheses[out.size()].levels);
  return out;
}

std::vector<double> aside_since(const Run& run) {
  std::vector<double> out;
  for (const Aside& each : run.track->aside)
    out.push_back(each.holds_at(run.track->stamp) ? each.since : INFINITY);
  return out;
}

std::vector<std::array<int, 3>> jumps_of(const Run& run) {
  std::vector<std::array<int, 3>> out;
  const Eigen::MatrixXi& jumps = run.track->jumps;
  for (int a = 0; a < jumps.rows(); ++a)
    for (int b = a + 1; b < jumps.cols(); ++b)
      if (jumps(a, b) > 0) out.push_back({a, b, jumps(a, b)});
  return out;
}

Tracker restart(const Run& run, const std::vector<bool>& members, const std::vector<bool>& parameters) {
  const Mixture& mixture = run.track->mixture;
  require(members.size() == mixture.members.size() && parameters.size() == mixture.parameter_states.size(),
          "members, parameters: must have one entry for each");
  require(std::count(members.begin(), members.end(), true) > 0, "members: must keep at least one");
  return Tracker(
      run.track->restarted({members.begin(), members.end()}, {parameters.begin(), parameters.end()}));
}

nb::object faults_of(nb::handle residuals, std::size_t members) {
  const Argument<double> rows("residuals", residuals, {kAny, 8});
  std::vector<std::pair<LinkKey, Innovation>> series;
  for (const double* row = rows.data(); row != rows.data() + 8 * rows.rows(); row += 8) {
    LinkKey key;
    for (std::size_t k = 0; k < key.size(); ++k) {
      require(row[k] >= 0.0 && row[k] < (k == 1 || k == 2 ? static_cast<double>(members) : 1e9),
              "residuals: index out of range");
      key[k] = static_cast<std::int64_t>(row[k]);
    }
    series.emplace_back(key, Innovation{row[4], row[5], 0.0, row[6], row[7], 0.0, false});
  }
  return to_numpy(find_faults(series, members));
}

}  // namespace

void bind_tracking(nb::module_& m) {
  m.def("find_faults", &faults_of, "residuals"_a, "members"_a);
  nb::class_<Model>(m, "TrackerModel")
      .def("__init__", &make_model, "priors"_a, "sources"_a, "radio"_a, "learns"_a, "calibrated"_a,
           "levels"_a, "jump"_a, "wrong_scale"_a = 0.0, "tag_offset"_a = 0.0);
  nb::class_<Run>(m, "TrackerRun")
      .def("publish", &publish_run, "component"_a)
      .def("tag_jumps", &tag_jumps)
      .def("graph_state", &graph_state, "component"_a)
      .def(
          "window",
          [](const Run& run, const Builder& builder, double low) {
            return run.track->window(matching(builder, run.track->mixture), low);
          },
          "component"_a, "low"_a)
      .def("left_out", [](const Run& run) { return to_numpy(run.track->mixture.best().left_out); })
      .def("misfit", [](const Run& run) { return run.track->misfit(); })
      .def("parameters", &parameters_of)
      .def("noise", &noise_of)
      .def("levels", &levels_of)
      .def("aside_since", &aside_since)
      .def("jumps", &jumps_of)
      .def("restart", &restart, "members"_a, "parameters"_a);
  nb::class_<Tracker>(m, "Tracker")
      .def("__init__", &make_tracker, "model"_a, "component"_a, "roles"_a, "known"_a, "mean"_a,
           "covariance"_a, "low"_a, "stamp"_a)
      .def(
          "run",
          [](Tracker& self, const Builder& builder, double now) {
            require(std::isfinite(now), "now: must be finite");
            return Run{self.run(matching(builder, self.start()->mixture), now)};
          },
          "component"_a, "now"_a)
      .def("score", &score, "component"_a, "now"_a)
      .def("start", [](const Tracker& self) { return Run{self.start()}; })
      .def("forget", &Tracker::forget);
}

}  // namespace dgorl::bindings
