#include "dgorl/tracking/splitting.hpp"

#include <algorithm>

namespace dgorl {
namespace {

// A change to more or to less odometry noise costs this many nats. Too little noise does more harm.
constexpr double kRaisingCost = 1.5;
constexpr double kLoweringCost = 5.0;
// More noise than the user has supplied costs this much more. Such noise is the lowest level.
constexpr double kSuppliedCost = 3.0;
constexpr int kHeadings = 8;                // An unknown heading is split into this many, ...
constexpr double kHeadingSigma = 0.4;       // ... each with this standard deviation [rad].
constexpr double kLeastHeadingOdds = -3.0;  // No heading gets lower log odds, because the tails are heavy.
// The second-order term of a range, or of the path that a robot drives in kBendTime [s], may reach this
// length [m].
constexpr double kLargestBend = 0.05, kBendTime = 4.0;
constexpr std::size_t kLeastBudget = 4;  // With fewer hypotheses, most parts of a split would be dropped.

struct Part {
  double offset, probability;
};

// Replaces a hypothesis by parts that have the standard deviation `sigma` along a direction.
void divide(Mixture& mixture, std::size_t index, const LinearForm& direction, double sigma,
            const std::vector<Part>& parts) {
  Hypothesis narrow = mixture.hypotheses[index];
  std::vector<double> gain(narrow.gaussian.size());
  narrow.gaussian.times(direction, gain.data());
  const double variance = direction.dot(gain.data());
  narrow.gaussian.shift(gain.data(), 0.0, (square(sigma) / variance - 1.0) / variance);
  for (const Part& part : parts) {
    Hypothesis& h = &part == &parts.front() ? mixture.hypotheses[index] = narrow
                                            : mixture.hypotheses.emplace_back(narrow);
    h.gaussian.shift(gain.data(), part.offset / variance, 0.0);
    h.weight += std::log(part.probability);
  }
}

// Returns whether the measurements can choose between the parts of a member's heading. In a formation, their
// weights would only favor the direction in which odometry is most precise.
bool shows_heading(const Hypothesis& h, int member, const std::vector<double>& speeds) {
  return speeds[member] > 0.0 && h.formation_size(member) == 1;
}

bool split_heading(Mixture& mixture, std::size_t index, const std::vector<double>& speeds) {
  for (int k = 0; k < mixture.size(); ++k) {
    const double variance = mixture.hypotheses[index].gaussian.covariance(3 * k + 2, 3 * k + 2);
    if (!shows_heading(mixture.hypotheses[index], k, speeds) || variance <= kUnknownHeading) continue;
    std::vector<Part> parts;
    double total = 0.0;
    for (int step = 0; step < kHeadings; ++step) {
      const double offset = wrap(2.0 * kPi * step / kHeadings);
      parts.push_back({offset, std::exp(std::max(-0.5 * square(offset) / variance, kLeastHeadingOdds))});
      total += parts.back().probability;
    }
    for (Part& part : parts) part.probability /= total;
    divide(mixture, index, LinearForm().add(3 * k + 2, 1.0), kHeadingSigma, parts);
    return true;
  }
  return false;
}

void split_largest_bend(Mixture& mixture, std::size_t index, const std::vector<double>& speeds, double now) {
  const Hypothesis& h = mixture.hypotheses[index];
  Bend largest;
  for (const TrackedLink& link : mixture.links) {
    if (link.sigma == 0.0 || now - link.stamp > kMeasuredWithin) continue;
    const int a = static_cast<int>(link.key[1]), b = static_cast<int>(link.key[2]);
    const Vector2 apart = h.position(a) - h.position(b), side = quarter_turn(apart).normalized();
    LinearForm across;
    across.add(3 * a, side.x()).add(3 * a + 1, side.y()).add(3 * b, -side.x()).add(3 * b + 1, -side.y());
    largest.consider(h, across, std::hypot(apart.norm(), link.height));
  }
  // A heading error shortens the progress of a robot whatever its sign, which one Gaussian would have to
  // guess.
  for (int k = 0; k < mixture.size(); ++k)
    if (shows_heading(h, k, speeds))
      largest.consider(h, LinearForm().add(3 * k + 2, 1.0), 1.0 / (speeds[k] * kBendTime));
  largest.split(mixture, index);
}

// Multiplies the prior variance of a parameter, which has been `share` of the usual one, by `ratio`.
//
// A narrower prior is the old one times a measurement of zero. Its weight is how much the data have changed
// the likelihood of that measurement. With a negative variance, the same formulas widen a prior. That leaves
// the mean alone, because it would amplify the errors of all linearizations so far.
void scale_prior(const Mixture& mixture, Hypothesis& h, int parameter, double share, double ratio) {
  const ParameterModel& prior = mixture.model->parameters[parameter];
  LinearForm own;
  own.add(mixture.state_of(parameter), 1.0).add(mixture.state_of(prior.parent), -prior.weight);
  std::vector<double> gain(h.gaussian.size());
  h.gaussian.times(own, gain.data());
  const double known = std::max(own.dot(gain.data()), 0.0), before = share * prior.variance;
  if (ratio > 1.0 && known >= before)  // Drift has undone all that the data have shown.
    return h.gaussian.shift(gain.data(), 0.0, std::max(ratio * before - known, 0.0) / square(known));
  const double noise = before * ratio / (1.0 - ratio), variance = known + noise;
  const double value = ratio < 1.0 ? own.dot(&h.gaussian[0]) : 0.0;
  h.weight -= 0.5 * (square(value) / variance + std::log(variance / (std::max(before, known) + noise)));
  h.gaussian.shift(gain.data(), -value / variance, -1.0 / variance);
}

}  // namespace

Bend::Bend() : length_(kLargestBend) {}

void Bend::consider(const Hypothesis& h, const LinearForm& direction, double radius) {
  const double length = h.gaussian.variance(direction) / (2.0 * std::max(radius, Range::kNearest));
  if (length > length_) length_ = length, direction_ = direction;
}

void Bend::split(Mixture& mixture, std::size_t index) const {
  const Hypothesis& h = mixture.hypotheses[index];
  if (direction_.size == 0) return;
  // These parts keep the mean and the variance.
  const double sigma = std::sqrt(h.gaussian.variance(direction_)), offset = std::sqrt(1.6) * sigma;
  divide(mixture, index, direction_, 0.6 * sigma, {{0.0, 0.6}, {-offset, 0.2}, {offset, 0.2}});
}

void split_wide_hypotheses(Mixture& mixture, const std::vector<double>& speeds, double now) {
  if (mixture.budget() < kLeastBudget) return;
  const double least = mixture.best().weight - kSplitMargin;
  for (std::size_t k = 0, count = mixture.hypotheses.size(); k < count; ++k)
    if (mixture.hypotheses[k].weight >= least && !split_heading(mixture, k, speeds))
      split_largest_bend(mixture, k, speeds, now);
}

void try_other_calibration(Mixture& mixture) {
  const TrackerModel& model = *mixture.model;
  if (model.parameters.empty() || model.calibrated_probability <= 0.0) return;
  Hypothesis other = mixture.best();
  other.is_calibrated = !other.is_calibrated;
  const double log_odds = std::log(model.calibrated_probability / (1.0 - model.calibrated_probability));
  other.weight += other.is_calibrated ? log_odds : -log_odds;
  for (const bool widens : {true, false})
    for (int k = 0; k < static_cast<int>(model.parameters.size()); ++k) {
      const double share = mixture.best().share_of(model.parameters[k]);
      const double ratio = other.share_of(model.parameters[k]) / share;
      if (mixture.state_of(k) != kNoState && (widens ? ratio > 1.0 : ratio < 1.0))
        scale_prior(mixture, other, k, share, ratio);
    }
  // The new hypothesis stands for all of its kind.
  std::vector<Hypothesis>& all = mixture.hypotheses;
  const auto is_replaced = [&](const Hypothesis& h) {
    return h.is_calibrated == other.is_calibrated && h.weight < other.weight;
  };
  all.erase(std::remove_if(all.begin(), all.end(), is_replaced), all.end());
  if (std::none_of(all.begin(), all.end(),
                   [&](const Hypothesis& h) { return h.is_calibrated == other.is_calibrated; }))
    all.push_back(std::move(other));
  mixture.reduce();
}

void try_other_levels(Mixture& mixture, int kind) {
  const TrackerModel& model = *mixture.model;
  for (const int change : {1, -1}) {
    const int before = mixture.best().levels[kind], level = before + change;
    if (level < model.lowest_level || level > model.highest_level) continue;
    Hypothesis other = mixture.best();
    other.levels[kind] = level, other.weight -= change > 0 ? kRaisingCost : kLoweringCost;
    if (model.lowest_level == 0 && change > 0) other.weight -= kSuppliedCost;
    // Repeated trials must not add up, or the level would wander off while the measurements say nothing about
    // it.
    const auto is_under_way = [&](const Hypothesis& h) {
      return h.levels == other.levels && h.is_calibrated == other.is_calibrated &&
             h.weight >= other.weight - 1e-9;
    };
    if (std::none_of(mixture.hypotheses.begin(), mixture.hypotheses.end(), is_under_way))
      mixture.hypotheses.push_back(std::move(other));
  }
}

}  // namespace dgorl
