#include "dgorl/tracking/trials.hpp"

#include <algorithm>

#include "dgorl/tracking/first_turn.hpp"

namespace dgorl {
namespace {

// Commands are evident once this share of a robot's motion, and this time [s], consists of exact repeats.
// Recorded commands have at least 28 %, and measured twists at most 4 %.
constexpr double kRepeatedShare = 0.15, kRepeatedTime = 1.0;
constexpr double kLeastWidening = 1.1;  // A smaller factor on a prior variance is not worth an update.
// An offset's prior is widened only once the measurements have removed this share of its variance. Merged
// hypotheses shift its mean too, which every widening would otherwise amplify, and the next one would follow.
constexpr double kLeastShown = 0.1;

// Returns the evidence for some choices that the members' repeated twists have given so far.
double command_evidence(const Mixture& mixture, const Choices& choices) {
  double sum = 0.0;
  for (const TrackedMember& member : mixture.members)
    if (member.odometry_record.is_commanded && !member.odometry_models.empty())
      sum += member.odometry_models[choices.model_of(member.robot)].command_log_odds;
  return sum;
}

// Lets the parameters of a trial jump from the best hypothesis's odometry models to its own, by the
// difference of their priors. Exchanging the priors for the past too would amplify the errors of all
// linearizations so far.
void change_priors(const Mixture& mixture, Hypothesis& trial) {
  const std::vector<ParameterModel>& parameters = mixture.model->parameters;
  std::map<int, std::vector<double>> shared;  // by parent, the standard deviation that it adds to each state
  for (std::size_t k = 0; k < parameters.size(); ++k) {
    const int state = mixture.parameter_states[k];
    if (state == kNoState) continue;
    const ParameterPrior &before = mixture.best().prior_of(parameters[k]),
                         &after = trial.prior_of(parameters[k]);
    trial.gaussian[state] += after.mean - before.mean;
    trial.gaussian.add_covariance(state, state, std::max(after.variance - before.variance, 0.0));
    if (after.weight <= before.weight) continue;
    std::vector<double>& added =
        shared.try_emplace(parameters[k].parent, trial.gaussian.size()).first->second;
    added[state] = std::sqrt(square(after.weight) - square(before.weight));
  }
  for (const auto& [parent, added] : shared) trial.gaussian.add_rank_one(added.data(), 0.0, 1.0);
}

// Returns whether the budget has room for a hypothesis that is `cost` behind the best one [nats], and that
// does not count as variety. A copy is costly, and a large team would make one for each robot.
bool has_room(const Mixture& mixture, double cost) {
  const auto is_ahead = [&](const Hypothesis& h) { return h.weight >= mixture.best().weight - cost; };
  const auto ahead = std::count_if(mixture.hypotheses.begin(), mixture.hypotheses.end(), is_ahead);
  return static_cast<std::size_t>(ahead) < mixture.budget();
}

// The part of a parameter that its parent does not explain.
struct OwnPart {
  LinearForm form;
  double mean, variance, prior_variance;
  double widening;  // the factor on the prior variance that its size calls for
};

OwnPart own_part(const Mixture& mixture, const Hypothesis& h, int parameter) {
  const ParameterModel& model = mixture.model->parameters[parameter];
  const ParameterPrior& prior = h.prior_of(model);
  LinearForm form;
  form.add(mixture.state_of(parameter), 1.0).add(mixture.state_of(model.parent), -prior.weight);
  const double mean = h.gaussian.value(mixture.state_of(parameter)) - prior.mean -
                      prior.weight * h.gaussian.value(mixture.state_of(model.parent));
  const double variance = h.gaussian.variance(form);
  const double surplus = (square(mean) + variance) / prior.variance - 1.0;
  return {form, mean, variance, prior.variance,
          1.0 + surplus / (mixture.model->statistics.offset_freedom + 1.0)};
}

void widen_prior(Mixture& mixture, int parameter) {
  if (mixture.state_of(parameter) == kNoState) return;
  for (Hypothesis& h : mixture.hypotheses) {
    const OwnPart own = own_part(mixture, h, parameter);
    const double before = h.widening_of(parameter);
    const bool is_shown = own.variance < (1.0 - kLeastShown) * before * own.prior_variance;
    if (!(own.widening > kLeastWidening * before && is_shown)) continue;
    // A measurement of zero with a negative variance takes back a part of the prior.
    const double negative = own.prior_variance / (1.0 / own.widening - 1.0 / before);
    std::vector<double> gain(h.gaussian.size());
    h.gaussian.times(own.form, gain.data());
    h.gaussian.update(gain.data(), -own.mean, own.variance + negative);
    h.widenings[parameter] = own.widening;
  }
}

}  // namespace

void widen_offsets(Mixture& mixture, std::size_t source) {
  for (const TrackedMember& member : mixture.members) {
    const int own = member.offsets[source];
    if (own == kNoParameter) continue;
    if (&member == &mixture.members.front()) widen_prior(mixture, mixture.model->parameters[own].parent);
    widen_prior(mixture, own);
  }
}

void mark_offsets_widened(Mixture& mixture) {
  const auto mark = [&](int parameter) {
    if (mixture.state_of(parameter) == kNoState) return;
    for (Hypothesis& h : mixture.hypotheses)
      h.widenings[parameter] = std::max(h.widening_of(parameter), own_part(mixture, h, parameter).widening);
  };
  for (const TrackedMember& member : mixture.members)
    for (const int own : member.offsets) {
      if (own == kNoParameter) continue;
      mark(mixture.model->parameters[own].parent);
      mark(own);
    }
}

Hypothesis* begin_trial(Mixture& mixture, const Choices& choices, double cost) {
  if (mixture.is_replica) return nullptr;
  // Commands stay commands, so a trial that leaves their odometry model must also overcome that evidence.
  cost +=
      std::max(command_evidence(mixture, mixture.best().choices) - command_evidence(mixture, choices), 0.0);
  const double weight = mixture.best().weight - cost;
  const auto is_under_way = [&](const Hypothesis& h) {
    return h.choices == choices && h.weight >= weight - 1e-9;
  };
  if (cost >= mixture.pruning ||
      std::any_of(mixture.hypotheses.begin(), mixture.hypotheses.end(), is_under_way))
    return nullptr;
  Hypothesis& trial = mixture.hypotheses.emplace_back(Hypothesis(mixture.best()));
  trial.choices = choices;
  trial.weight = weight;
  return &trial;
}

void split_by_odometry_model(Mixture& mixture) {
  const Hypothesis first = mixture.best();
  const std::vector<double>& probabilities = mixture.model->odometry_probabilities;
  mixture.hypotheses.clear();
  for (std::size_t k = 0; k < probabilities.size(); ++k) {
    if (probabilities[k] <= 0.0) continue;
    Hypothesis& h = mixture.hypotheses.emplace_back(first);
    h.choices.team_model = static_cast<int>(k);
    h.weight += std::log(probabilities[k]);
  }
  mixture.reduce();
}

void weigh_repeats(Mixture& mixture, int number, const OdometryStep& step) {
  const TrackedMember& member = mixture.members[number];
  OdometryRecord& record = mixture.members[number].odometry_record;
  record.moving += step.sum.moving;
  record.repeating += step.sum.repeating;
  if (record.is_commanded || member.odometry_models.empty() ||
      record.repeating < std::max(kRepeatedShare * record.moving, kRepeatedTime))
    return;
  record.is_commanded = true;
  for (Hypothesis& h : mixture.hypotheses)
    h.weight += member.odometry_models[h.choices.model_of(member.robot)].command_log_odds;
  mixture.reduce();
}

void try_other_levels(Mixture& mixture, int kind) {
  const TrackerModel& model = *mixture.model;
  const FilterStatistics& statistics = model.statistics;
  const double raising = model.lowest_level == 0 ? statistics.supplied_noise_cost : statistics.raising_cost;
  for (const int change : {1, -1}) {
    Choices choices = mixture.best().choices;
    const int level = choices.levels[kind] += change;
    if (level >= model.lowest_level && level <= model.highest_level)
      begin_trial(mixture, choices, change > 0 ? raising : statistics.lowering_cost);
  }
}

void try_other_odometry_model(Mixture& mixture, int number) {
  const TrackedMember& member = mixture.members[number];
  const TrackerModel& model = *mixture.model;
  Choices choices = mixture.best().choices;
  if (member.odometry_models.size() <= kWideModel || model.odometry_probabilities[kWideModel] == 0.0 ||
      choices.team_model == kWideModel || member.robot >= kMaxOddRobots)
    return;
  const bool returns = choices.is_odd(member.robot);
  const double cost = returns ? model.statistics.lowering_cost : model.statistics.odd_robot_cost;
  if (!returns && !has_room(mixture, cost)) return;
  choices.odd.flip(member.robot);
  Hypothesis* trial = begin_trial(mixture, choices, cost);
  if (trial != nullptr && !returns) change_priors(mixture, *trial);
}

void try_other_team_models(Mixture& mixture) {
  const TrackerModel& model = *mixture.model;
  Choices choices = mixture.best().choices;
  const int present = choices.team_model;
  for (int k = 1; k < static_cast<int>(model.odometry_probabilities.size()); ++k) {
    if (k == present || model.odometry_probabilities[k] == 0.0) continue;
    choices.team_model = k;
    const double cost = model.statistics.team_change_cost + cost_of_shown_turns(mixture, k);
    if (Hypothesis* trial = begin_trial(mixture, choices, cost)) change_priors(mixture, *trial);
  }
}

void try_other_shadowing(Mixture& mixture) {
  Choices choices = mixture.best().choices;
  choices.has_long_shadows = !choices.has_long_shadows;
  begin_trial(mixture, choices, mixture.model->statistics.shadowing_cost);
}

}  // namespace dgorl
