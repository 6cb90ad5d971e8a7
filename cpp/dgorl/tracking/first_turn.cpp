#include "dgorl/tracking/first_turn.hpp"

#include <algorithm>

namespace dgorl {
namespace {

constexpr double kProbeVariance = 1e-10;

// An odometry model with another typical turn scale: its log odds so far, and the mean square of the probe
// under it.
struct OtherScale {
  double log_odds, mean_square;
};

bool has_shown_model_scale(const TrackedMember& member, const Hypothesis& h) {
  return member.odometry_record.has_shown_turns && !h.choices.is_odd(member.robot);
}

// Returns the log odds that a member lacks its team's turn scale. The other scales have some `probability`
// for a whole team. Either this member is an exception, or those that have shown the team's scale are.
double prior_log_odds(const Mixture& mixture, const Hypothesis& h, double probability) {
  const auto has_shown = [&](const TrackedMember& member) { return has_shown_model_scale(member, h); };
  const double shown = std::count_if(mixture.members.begin(), mixture.members.end(), has_shown);
  const double cost = mixture.model->statistics.other_turn_scale_cost;
  return std::max(-cost, std::log(probability / (1.0 - probability)) - std::max(shown, 1.0) * cost);
}

std::vector<OtherScale> find_other_scales(const Mixture& mixture, const Hypothesis& h, int member) {
  const int parameter = mixture.members[member].odometry[OdometryCalibration::kDriving];
  if (parameter == kNoParameter) return {};
  // The log likelihood of an error e is `information` e - `precision` e^2 / 2.
  const int probe = mixture.members[member].turn_probe;
  const double variance = probe == kNoState ? kProbeVariance : h.gaussian.covariance(probe, probe);
  const double precision = std::max(1.0 / variance - 1.0 / kProbeVariance, 0.0);
  const double information = h.gaussian.value(probe) / variance;

  const ParameterModel& scale = mixture.model->parameters[parameter];
  std::vector<OtherScale> found;
  double total = 0.0;
  for (std::size_t k = 0; k < scale.priors.size(); ++k) {
    const ParameterPrior& prior = scale.priors[k];
    const double probability = mixture.model->odometry_probabilities[k];
    const double error = prior.mean - h.prior_of(scale).mean;
    if (probability == 0.0 || error == 0.0) continue;
    const double before = prior.variance + square(prior.weight);
    const double after = 1.0 / (precision + 1.0 / before);
    const double mean = after * (information + error / before);
    const double evidence = 0.5 * (std::log(after / before) + square(mean) / after - square(error) / before);
    found.push_back({std::log(probability) + evidence, square(mean) + after});
    total += probability;
  }
  for (OtherScale& each : found) each.log_odds += prior_log_odds(mixture, h, total) - std::log(total);
  return found;
}

}  // namespace

void begin_probe(Mixture& mixture, int number) {
  TrackedMember& member = mixture.members[number];
  if (member.turn_probe != kNoState || member.odometry_record.has_shown_turns) return;
  if (find_other_scales(mixture, mixture.best(), number).empty()) return;
  for (Hypothesis& h : mixture.hypotheses)
    member.turn_probe = h.gaussian.append(kNoState, 0.0, kProbeVariance);
}

void conclude_probes(Mixture& mixture) {
  const auto is_ruled_out = [&](const OtherScale& each) { return each.log_odds < -mixture.pruning; };
  for (int k = 0; k < mixture.size(); ++k) {
    if (mixture.members[k].turn_probe == kNoState) continue;
    const std::vector<OtherScale> others = find_other_scales(mixture, mixture.best(), k);
    mixture.members[k].odometry_record.has_shown_turns =
        std::all_of(others.begin(), others.end(), is_ruled_out);
  }
}

void recall_turn_scale(Mixture& mixture, int parameter, double variance) {
  // The turns of other robots show only the shared part of a scale, and leave the variance of the own one.
  if (variance >= mixture.best().prior_of(mixture.model->parameters[parameter]).variance) return;
  for (TrackedMember& member : mixture.members)
    for (const int scale : {OdometryCalibration::kDriving, OdometryCalibration::kInPlace})
      member.odometry_record.has_shown_turns |= member.odometry[scale] == parameter;
}

double cost_of_shown_turns(const Mixture& mixture, int team_model) {
  const Hypothesis& best = mixture.best();
  double cost = 0.0;
  for (const TrackedMember& member : mixture.members) {
    const int parameter = member.odometry[OdometryCalibration::kDriving];
    if (parameter == kNoParameter || !has_shown_model_scale(member, best)) continue;
    const ParameterModel& scale = mixture.model->parameters[parameter];
    if (scale.priors[team_model].mean != best.prior_of(scale).mean)
      cost += mixture.model->statistics.other_turn_scale_cost;
  }
  return cost;
}

double weigh_other_turn_scales(const Mixture& mixture, const Hypothesis& h, int member) {
  std::vector<OtherScale> others = find_other_scales(mixture, h, member);
  // Each scale is a mode, whose published odds are tempered.
  for (OtherScale& each : others) each.log_odds *= mixture.model->statistics.tempering;
  double largest = 0.0;
  for (const OtherScale& each : others) largest = std::max(largest, each.log_odds);
  double total = std::exp(-largest), sum = 0.0;
  for (const OtherScale& each : others) {
    const double odds = std::exp(each.log_odds - largest);
    total += odds;
    sum += odds * each.mean_square;
  }
  return sum / total / square(kProbeVariance);
}

}  // namespace dgorl
