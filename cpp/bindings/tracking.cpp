// Bindings of the tracker, and of the fault test that the search shares with it.
#include <nanobind/stl/array.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include "builder.hpp"
#include "dgorl/faults/blame.hpp"
#include "dgorl/links/nlos.hpp"
#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/linearized.hpp"
#include "dgorl/tracking/obstacles.hpp"
#include "dgorl/tracking/restarts.hpp"
#include "dgorl/tracking/tracker.hpp"
#include "dgorl/tracking/wheels.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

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

// Reads the field of a Python object.
template <class T>
T field(nb::handle object, const char* name) {
  return nb::cast<T>(object.attr(name));
}

ParameterModel parameter_of(nb::handle given) {
  ParameterModel out{field<int>(given, "parent"), field<int>(given, "robot"), {}};
  for (const nb::handle prior : given.attr("priors"))
    out.priors.push_back({field<double>(prior, "mean"), field<double>(prior, "weight"),
                          field<double>(prior, "variance"), field<double>(prior, "drift")});
  return out;
}

SourceModel source_of(nb::handle given) {
  return {field<int>(given, "shift"),
          field<int>(given, "gain"),
          field<int>(given, "delay"),
          field<bool>(given, "has_pair_offsets"),
          field<bool>(given, "can_be_blocked"),
          field<double>(given, "white"),
          field<double>(given, "least_white"),
          field<double>(given, "slow"),
          field<double>(given, "least_slow"),
          field<double>(given, "link_offset"),
          field<bool>(given, "starts_cluttered"),
          field<double>(given, "usual_slow"),
          field<std::optional<Site>>(given, "site"),
          field<int>(given, "obstacle_bias")};
}

void make_model(Model* self, nb::handle statistics, nb::iterable parameters, nb::iterable sources,
                const std::vector<double>& odometry_models, std::array<double, 2> radio, bool learns,
                std::array<int, 2> levels, std::array<double, 3> jump, double wrong_scale, double tag_offset,
                double antenna_offset, double routine_step) {
  TrackerModel model{
      {},        {},      {},      odometry_models, radio[0],    radio[1],   learns,         levels[0],
      levels[1], jump[0], jump[1], jump[2],         wrong_scale, tag_offset, antenna_offset, routine_step};
#define DGORL_READ(name) model.statistics.name = field<double>(statistics, #name);
  DGORL_FILTER_STATISTICS(DGORL_READ)
#undef DGORL_READ
  require(!odometry_models.empty() && odometry_models.front() > 0.0,
          "odometry_models: the first must be possible");
  for (const nb::handle given : parameters) {
    ParameterModel parameter = parameter_of(given);
    require(is_parameter(parameter.parent, model.parameters.size()),
            "parameters: a parent must come before its children");
    require(parameter.priors.size() == odometry_models.size(),
            "parameters: must have a prior for each odometry model");
    model.parameters.push_back(std::move(parameter));
  }
  for (const nb::handle given : sources) {
    const SourceModel& source = model.sources.emplace_back(source_of(given));
    for (const int index : {source.shift, source.gain, source.delay, source.obstacle_bias})
      require(is_parameter(index, model.parameters.size()), "sources: index out of range");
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

// Returns a mixture without hypotheses, whose members are at the last keyframes of a component.
Mixture empty_mixture(const Model& given, const Builder& builder, nb::sequence roles) {
  const TrackerModel& model = *given.model;
  Mixture mixture{given.model, {}, builder.get().world};
  require(nb::len(roles) > 0 && nb::len(roles) == builder.get().members.size(),
          "roles: must have one entry for each member");
  for (const nb::handle role : roles) {
    const Member& source = builder.get().members[mixture.members.size()];
    const auto newest =
        static_cast<double>(source.first + static_cast<std::int64_t>(source.poses.size()) - 1);
    TrackedMember member{source.is_beacon,
                         field<bool>(role, "is_surveyed"),
                         field<std::array<int, OdometryCalibration::kSize>>(role, "odometry"),
                         field<std::vector<int>>(role, "offsets"),
                         newest / kKeyframesPerSecond,
                         field<int>(role, "robot")};
    member.height_offset = field<int>(role, "height_offset");
    for (const nb::handle each : role.attr("odometry_models"))
      member.odometry_models.push_back({Vector3(field<std::array<double, 3>>(each, "noise").data()),
                                        field<double>(each, "turning_noise"), field<double>(each, "slip"),
                                        field<double>(each, "command_log_odds")});
    const auto is_valid = [&](int index) { return is_parameter(index, model.parameters.size()); };
    require(member.offsets.size() == model.sources.size() && member.robot >= kNoRobot &&
                is_valid(member.height_offset) &&
                std::all_of(member.offsets.begin(), member.offsets.end(), is_valid) &&
                std::all_of(member.odometry.begin(), member.odometry.end(), is_valid),
            "roles: index out of range");
    require(member.odometry_models.empty() ||
                (member.odometry_models.size() == model.odometry_probabilities.size() &&
                 member.robot != kNoRobot),
            "roles: a robot must have each odometry model");
    mixture.members.push_back(std::move(member));
  }
  matching(builder, mixture);
  return mixture;
}

void make_tracker(Tracker* self, const Model& model, const Builder& builder, nb::sequence roles,
                  nb::handle poses, nb::handle covariance, double stamp) {
  Mixture mixture = empty_mixture(model, builder, roles);
  const nb::ssize_t size = count_states(mixture.poses());
  const RowArgument<1> values("poses", poses, size);
  const Argument<double> joint("covariance", covariance, {size, size});
  new (self)
      Tracker(start_track(std::move(mixture), Column(values), Square(joint.data(), size, size), stamp));
}

Tracker join(const Run& run, const Model& model, const Builder& builder, nb::sequence roles, nb::handle poses,
             nb::handle covariance, const std::vector<int>& continued, const std::vector<int>& parameters,
             int anchor) {
  Mixture mixture = empty_mixture(model, builder, roles);
  const Mixture& before = run.track->mixture;
  require(static_cast<int>(continued.size()) == mixture.poses() &&
              parameters.size() == model.model->parameters.size(),
          "continued, parameters: must have one entry for each");
  for (int k = 0; k < mixture.poses(); ++k)
    require(k < mixture.size() ? is_parameter(continued[k], before.members.size())
                               : continued[k] == (before.has_world ? before.size() : -1),
            "continued: index out of range");
  for (const int index : parameters)
    require(is_parameter(index, before.parameter_states.size()), "parameters: index out of range");
  require(anchor >= 0 && anchor < mixture.poses() && continued[anchor] >= 0,
          "anchor: must be a continued pose");
  require(model.model->odometry_probabilities.size() >= before.model->odometry_probabilities.size() &&
              model.model->sources.size() == before.model->sources.size(),
          "model: must have the odometry models and sources of the earlier one");
  const nb::ssize_t size = kPoseStates * std::count(continued.begin(), continued.end(), -1);
  const RowArgument<1> values("poses", poses, count_states(mixture.poses()));
  const Argument<double> joint("covariance", covariance, {size, size});
  return Tracker(join_track(*run.track, {continued, parameters, anchor}, mixture, Column(values),
                            Square(joint.data(), size, size)));
}

nb::tuple team_of(const Team& team) {
  return nb::make_tuple(to_numpy(team.poses), to_numpy(team.covariance));
}

nb::tuple publish_run(const Run& run, const Builder& builder) {
  const Published found =
      without_gil([&] { return publish(*run.track, matching(builder, run.track->mixture)); });
  nb::list modes, tags;
  for (const auto& [share, team] : found.modes) modes.append(nb::make_tuple(share, team_of(team)));
  for (std::size_t k = 0; k < found.tags.size(); ++k) {
    const Tag& tag = run.track->tags[k];
    std::vector<std::array<double, 3>> modes_of_tag;
    for (const TagMode& mode : found.tags[k])
      modes_of_tag.push_back({mode.share, mode.velocity.x(), mode.velocity.y()});
    tags.append(nb::make_tuple(name_of(tag.name), tag.measured, tag.count_observers(), tag.is_confirmed(),
                               tag.is_contradicted(), tag.can_flip(), modes_of_tag, tag.checks.is_too_fast(),
                               tag.checks.has_anchor_misfit()));
  }
  const auto& [poses, covariances] = found.with_tags;
  const auto with_tags = tags.empty() ? nb::tuple() : nb::make_tuple(to_numpy(poses), to_numpy(covariances));
  return nb::make_tuple(team_of(found.team), modes, with_tags, tags);
}

nb::tuple height_offsets_of(const Run& run) {
  const HeightOffsets found = moments_of_height_offsets(run.track->mixture);
  return nb::make_tuple(to_numpy(found.mean), to_numpy(found.covariance), to_numpy(found.of_one_side));
}

nb::dict tag_jumps(const Run& run) {
  nb::dict out;
  for (const Tag& tag : run.track->tags) out[name_of(tag.name)] = tag.jumps;
  return out;
}

nb::tuple score(const Tracker& tracker, const Builder& builder, double now) {
  require(std::isfinite(now), "now: must be finite");
  auto [track, scores] =
      without_gil([&] { return tracker.score(matching(builder, tracker.start()->mixture), now); });
  std::vector<std::tuple<int, int, double, bool, double>> rows;
  for (const Score& s : scores) rows.emplace_back(s.a, s.b, s.log_density, s.is_clear, s.level);
  return nb::make_tuple(Run{std::make_shared<const Track>(std::move(track))}, rows);
}

nb::list trace_run(const Tracker& tracker, const Builder& builder, double now) {
  require(std::isfinite(now), "now: must be finite");
  nb::list out;
  for (const TracedMeasurement& m : tracker.trace(matching(builder, tracker.start()->mixture), now))
    out.append(nb::make_tuple(m.stamp, m.source, m.a, m.b, m.innovation, m.sigma, static_cast<int>(m.use)));
  return out;
}

template <auto linearize>
nb::tuple linearize_run(const Run& run, const Builder& builder, double stamp, nb::handle shift) {
  require(std::isfinite(stamp), "stamp: must be finite");
  const Mixture& mixture = run.track->mixture;
  const RowArgument<1> values("shift", shift, mixture.best().gaussian.size());
  const LinearizedModel found = linearize(*run.track, matching(builder, mixture), stamp, Column(values));
  return nb::make_tuple(to_numpy(found.values), to_numpy(found.jacobian));
}

nb::tuple graph_state(const Run& run, const Builder& builder) {
  const Mixture& mixture = run.track->mixture;
  const std::vector<Poses> parts =
      poses_at(Pool(mixture), matching(builder, mixture), run.track->stamp, false);
  return team_of(to_team(mix(parts.data(), mixture.shares()), mixture));
}

nb::tuple parameters_of(const Run& run) {
  const Mixture& mixture = run.track->mixture;
  std::vector<int> known, states;
  for (int k = 0; k < static_cast<int>(mixture.parameter_states.size()); ++k)
    if (mixture.state_of(k) != kNoState) known.push_back(k), states.push_back(mixture.state_of(k));
  auto [mean, covariance] = moments_of(mixture, states);
  for (const SourceModel& source : mixture.model->sources) {
    const auto k = std::find(known.begin(), known.end(), source.obstacle_bias) - known.begin();
    if (k < mean.size()) covariance(k, k) += variance_of_classes(mixture, source.site->statistics);
  }
  return nb::make_tuple(known, to_numpy(mean), to_numpy(covariance));
}

nb::list noise_of(const Run& run) {
  const Mixture& mixture = run.track->mixture;
  nb::list out;
  for (std::size_t k = 0; k < mixture.model->sources.size(); ++k) {
    const SourceBelief& belief = mixture.best().sources[k];
    const SingleNoise single = single_noise(*mixture.model, mixture.best(), k);
    out.append(nb::make_tuple(single.white, slow_variance(*mixture.model, mixture.best(), k),
                              belief.count > 0.0 ? belief.variances / belief.count : 0.0, single.samples,
                              mean_clutter_variance(mixture, k)));
  }
  return out;
}

nb::tuple odometry_noise_of(const Run& run) {
  const Mixture& mixture = run.track->mixture;
  std::vector<Vector3> factors;
  for (const Hypothesis& h : mixture.hypotheses)
    for (const TrackedMember& member : mixture.members) factors.push_back(h.noise_factors(member));
  return nb::make_tuple(mixture.shares(), to_numpy(factors));
}

nb::list odometry_faults_in(const Run& run) {
  nb::list out;
  for (const auto& [member, a] : run.track->mixture.best().odometry_faults)
    out.append(nb::make_tuple(member, a.start, a.end, a.wheels == Wheels::kStalled, a.position_noise,
                              a.heading_noise, a.gyro_noise));
  return out;
}

std::vector<double> stall_probabilities(const Run& run) {
  std::vector<double> out;
  for (int k = 0; k < run.track->mixture.size(); ++k) out.push_back(stall_probability(run.track->mixture, k));
  return out;
}

std::vector<int> unverified_members(const Run& run) {
  std::vector<int> out;
  for (int k = 0; k < run.track->mixture.size(); ++k)
    if (run.track->mixture.members[k].odometry_record.unverified_keyframes > 0) out.push_back(k);
  return out;
}

nb::list link_support(const Run& run) {
  nb::list out;
  for (int k = 0; k < run.track->mixture.size(); ++k) {
    const LinkSupport found = find_link_support(run.track->mixture, k, run.track->stamp);
    out.append(nb::make_tuple(found.measured_at, found.anchor_at, found.peer_at, found.is_agreed));
  }
  return out;
}

std::vector<double> aside_since(const Run& run) {
  std::vector<double> out;
  for (const Aside& each : run.track->aside)
    out.push_back(each.holds_at(run.track->stamp) ? each.since : INFINITY);
  return out;
}

std::vector<double> fault_evidence(const Run& run) {
  std::vector<double> out;
  for (const Aside& each : run.track->aside) out.push_back(each.evidence);
  return out;
}

std::vector<std::array<int, 3>> jumps_of(const Run& run) {
  std::vector<std::array<int, 3>> out;
  const Eigen::MatrixXi& jumps = run.track->jumps;
  for (int a = 0; a < jumps.rows(); ++a)
    for (int b = a; b < jumps.cols(); ++b)
      if (jumps(a, b) > 0) out.push_back({a, a == b ? run.track->mixture.size() : b, jumps(a, b)});
  return out;
}

Tracker restart(const Run& run, const std::vector<bool>& members, const std::vector<bool>& parameters,
                bool keeps_world) {
  const Mixture& mixture = run.track->mixture;
  require(members.size() == mixture.members.size() && parameters.size() == mixture.parameter_states.size(),
          "members, parameters: must have one entry for each");
  require(std::count(members.begin(), members.end(), true) > 0, "members: must keep at least one");
  return Tracker(run.track->restarted({members.begin(), members.end()},
                                      {parameters.begin(), parameters.end()}, keeps_world));
}

Tracker with_recalled(const Run& run, const std::vector<std::tuple<int, double, double, double>>& rows) {
  Track track = *run.track;
  std::vector<Recalled> estimates;
  for (const auto& [parameter, mean, variance, age] : rows) {
    require(parameter != kNoParameter && is_parameter(parameter, track.mixture.parameter_states.size()),
            "estimates: index out of range");
    estimates.push_back({parameter, mean, variance, age});
  }
  track.for_each_mixture([&](Mixture& each) { recall(each, estimates); });
  return Tracker(std::move(track));
}

nb::list fix_sources(const Run& run) {
  const Mixture& mixture = run.track->mixture;
  nb::list out;
  for (int k = 0; k < mixture.size(); ++k) {
    double linked_at = -INFINITY;
    if (mixture.members[k].fixed_at() == -INFINITY) continue;
    for (const TrackedLink& link : mixture.links)
      if (link.key[1] == k || link.key[2] == k) linked_at = std::max(linked_at, link.stamp);
    for (const bool has_heading : {false, true}) {
      const FixSource& source = mixture.members[k].fix_sources[has_heading];
      if (source.stamp == -INFINITY) continue;
      const Gaussian& best = mixture.best().gaussian;
      nb::list mount;
      for (const int state : source.mount)
        mount.append(
            nb::make_tuple(best.value(state), state == kNoState ? 0.0 : best.covariance(state, state)));
      out.append(nb::make_tuple(k, has_heading, source.stamp, source.wrong_since, linked_at,
                                source.has_agreed, source.degraded_since, nb::tuple(mount)));
    }
  }
  return out;
}

nb::list pose_origins(const Run& run) {
  nb::list out;
  for (int k = 0; k < run.track->mixture.size(); ++k) {
    const TrackedMember& member = run.track->mixture.members[k];
    const double moved_at = member.odometry_record.moved_at;
    const bool has_moved = moved_at > member.pose_origin.stamp && moved_at < INFINITY;
    if (member.pose_origin.stamp < INFINITY)
      out.append(nb::make_tuple(k, member.pose_origin.by_operator, has_moved, member.pose_origin.was_off));
  }
  return out;
}

Track copy_for(const Run& run, int member) {
  require(member >= 0 && member < run.track->mixture.size(), "member: index out of range");
  return *run.track;
}

Tracker with_source(const Run& run, int member, bool has_heading) {
  Track track = copy_for(run, member);
  track.for_each_mixture([&](Mixture& each) { note_source(each, member, has_heading); });
  return Tracker(std::move(track));
}

Tracker with_pose_origin(const Run& run, int member, bool by_operator, bool is_unverified) {
  Track track = copy_for(run, member);
  track.for_each_mixture([&](Mixture& each) { note_pose_origin(each, member, by_operator, is_unverified); });
  return Tracker(std::move(track));
}

Tracker with_nlos_bias_classes(const Run& run, const NlosBiasClasses& classes) {
  Track track = *run.track;
  track.for_each_mixture([&](Mixture& each) { replace_nlos_bias_classes(each, classes); });
  return Tracker(std::move(track));
}

nb::object faults_of(nb::handle residuals, std::size_t members, double fault_cost) {
  const Argument<double> rows("residuals", residuals, {kAny, 8});
  std::vector<std::pair<LinkKey, Innovation>> series;
  for (const double* row = rows.data(); row != rows.data() + 8 * rows.rows(); row += 8) {
    LinkKey key;
    for (std::size_t k = 0; k < key.size(); ++k) {
      require(row[k] >= 0.0 && row[k] < (k == 1 || k == 2 ? static_cast<double>(members) : 1e9),
              "residuals: index out of range");
      key[k] = static_cast<std::int64_t>(row[k]);
    }
    series.emplace_back(key, Innovation{row[4], row[5], 0.0, row[6], row[7], 0.0});
  }
  return to_numpy(find_faults(series, members, fault_cost));
}

}  // namespace

void bind_tracking(nb::module_& m) {
  m.attr("NLOS_BIAS_SIGMA_M") = kNlosBiasSigma;
  m.attr("BLOCKED_SHARE") = kBlockedShare;
  m.def("find_faults", &faults_of, "residuals"_a, "members"_a, "fault_cost"_a);
  nb::class_<Model>(m, "TrackerModel")
      .def("__init__", &make_model, "statistics"_a, "parameters"_a, "sources"_a, "odometry_models"_a,
           "radio"_a, "learns"_a, "levels"_a, "jump"_a, "wrong_scale"_a = 0.0, "tag_offset"_a = 0.0,
           "antenna_offset"_a = 0.0, "routine_step"_a = 0.0);
  nb::class_<Run>(m, "TrackerRun")
      .def("publish", &publish_run, "component"_a)
      .def("weights",
           [](const Run& run) { return std::pair(run.track->mixture.shares(), run.track->mixture.modes()); })
      .def("count_states", [](const Run& run) { return run.track->mixture.best().gaussian.size(); })
      .def("linearize_motion", &linearize_run<linearize_motion>, "component"_a, "stamp"_a, "shift"_a)
      .def("linearize_measurements", &linearize_run<linearize_measurements>, "component"_a, "stamp"_a,
           "shift"_a)
      .def("height_offsets", &height_offsets_of)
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
      .def("odometry_noise", &odometry_noise_of)
      .def("odometry_faults", &odometry_faults_in)
      .def("stall_probabilities", &stall_probabilities)
      .def("unverified", &unverified_members)
      .def("link_support", &link_support)
      .def("fault_evidence", &fault_evidence)
      .def("aside_since", &aside_since)
      .def("jumps", &jumps_of)
      .def("join", &join, "model"_a, "component"_a, "roles"_a, "poses"_a, "covariance"_a, "continued"_a,
           "parameters"_a, "anchor"_a)
      .def("fix_sources", &fix_sources)
      .def("pose_origins", &pose_origins)
      .def("with_source", &with_source, "member"_a, "has_heading"_a)
      .def("with_pose_origin", &with_pose_origin, "member"_a, "by_operator"_a, "is_unverified"_a)
      .def("nlos_bias_classes", [](const Run& run) { return run.track->mixture.obstacle_size.classes; })
      .def("with_nlos_bias_classes", &with_nlos_bias_classes, "classes"_a)
      .def("recall", &with_recalled, "estimates"_a)
      .def("coast", [](const Run& run) { return Tracker(run.track->coasting()); })
      .def("restart", &restart, "members"_a, "parameters"_a, "keeps_world"_a = true);
  nb::class_<Tracker>(m, "Tracker")
      .def("__init__", &make_tracker, "model"_a, "component"_a, "roles"_a, "poses"_a, "covariance"_a,
           "stamp"_a)
      .def(
          "run",
          [](Tracker& self, const Builder& builder, double now) {
            require(std::isfinite(now), "now: must be finite");
            return without_gil([&] { return Run{self.run(matching(builder, self.start()->mixture), now)}; });
          },
          "component"_a, "now"_a)
      .def("score", &score, "component"_a, "now"_a)
      .def("trace", &trace_run, "component"_a, "now"_a)
      .def("start", [](const Tracker& self) { return Run{self.start()}; })
      .def("forget", &Tracker::forget);
}

}  // namespace dgorl::bindings
