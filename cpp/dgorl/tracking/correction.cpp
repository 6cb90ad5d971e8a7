#include "dgorl/tracking/correction.hpp"

#include <Eigen/Cholesky>
#include <algorithm>
#include <numeric>
#include <utility>

#include "dgorl/links/nlos.hpp"
#include "dgorl/tracking/obstacles.hpp"

namespace dgorl {
namespace {

// The guess of a slow variance counts as at most this times the estimate.
constexpr double kGuessFactor = 4.0;
// The first guess of the rates at which links become blocked and clear is worth this many changes.
constexpr double kFirstChanges = 0.5;
constexpr double kLongestCounted = 5.0;  // Of a longer gap [s], only this much counts toward these rates.
// A lasting error without a state of its own counts as white noise that at most this many measurements share.
constexpr double kLongestRun = 20.0;
// Errors of the odometry and changes of obstacles add to the scatter within a median. So only one of this
// many times the guessed variance raises the white noise of the medians.
constexpr double kTellingScatter = 2.0;
constexpr double kSettling = 0.5;  // A robot comes to rest within this time [s] after its odometry does.

double log_cauchy(double x, double scale) { return -std::log(kPi * scale * (1.0 + square(x / scale))); }

// Returns the probability that an NLOS bias with this mean and variance exceeds the least one. No obstacle
// shortens a range.
double nlos_bias_probability(double mean, double variance) {
  return std::max(
      0.5 * std::erfc((kLeastNlosBias - mean) / std::sqrt(2.0 * (std::max(variance, 0.0) + 1e-6))), 1e-300);
}

// Returns how often per second a link leaves the clear or the blocked state.
double change_rate(const TrackerModel& model, const SourceBelief& belief, bool is_blocked) {
  const double guess = is_blocked ? kBlockedTime : model.clear_time;
  const double rate =
      (belief.changes[is_blocked] + kFirstChanges) / (belief.seconds[is_blocked] + kFirstChanges * guess);
  return is_blocked ? std::max(rate, 1.0 / kLongestBlockedTime) : rate;
}

// Returns for how long [s] neither end of a range has moved. A change of height is motion too.
double parked_time(const Mixture& mixture, const Observation& z, const TrackedLink& link) {
  if (z.type != FactorType::kRange || z.height != link.height) return 0.0;
  const double moved_at = std::max(mixture.members[z.a.member].odometry_record.moved_at,
                                   mixture.members[z.b.member].odometry_record.moved_at);
  return std::max(z.stamp - moved_at - kSettling, 0.0);
}

double log_total_weight(const Mixture& mixture) {
  double sum = 0.0;
  for (const Hypothesis& h : mixture.hypotheses) sum += std::exp(h.weight - mixture.best().weight);
  return mixture.best().weight + std::log(sum);
}

// Notes the rows of a measurement that a factor graph must leave out: its strays, or else `all`.
void leave_out(Hypothesis& h, const Observation& z, bool all) {
  if (all) h.left_out.insert(h.left_out.end(), z.averaged.begin(), z.averaged.end());
  h.left_out.insert(h.left_out.end(), z.strays.begin(), z.strays.end());
}

// One meaning of a measurement under one hypothesis, its parent.
struct Branch {
  enum Kind { kContinues, kSteps, kBegins, kClutterSteps, kOutlier } kind;
  std::size_t parent;
  double weight;
  bool is_blocked = false;
  double error = 0.0, error_variance = 0.0;  // of the link before the measurement
  double noise = 0.0, innovation = 0.0, variance = 0.0;
};

// The mean gains `cross` * `innovation` / `variance`, where `cross` is P h'.
struct KalmanUpdate {
  const double* cross;
  double innovation, variance;
};

bool is_less_likely(const Branch& a, const Branch& b) { return a.weight < b.weight; }

// Returns for each hypothesis the first one with the same mode and the same lasting choices.
std::vector<std::size_t> find_rivals(const Mixture& mixture) {
  const std::vector<std::size_t> mode_of = mixture.modes();
  std::vector<std::size_t> out(mode_of.size());
  for (std::size_t k = 0; k < out.size(); ++k)
    while (mode_of[out[k]] != mode_of[k] ||
           !(mixture.hypotheses[out[k]].choices == mixture.hypotheses[k].choices))
      ++out[k];
  return out;
}

// Lets branches compete only with their rivals. A parked link repeats one error, so small differences
// between the noise models of two modes would otherwise add up to certainty.
void keep_odds_of_modes(const Mixture& mixture, Recycled<Branch>& branches) {
  const std::vector<std::size_t> mode_of = find_rivals(mixture);
  std::vector<double> before(mode_of.size()), after(mode_of.size());
  const double best = std::max_element(branches.begin(), branches.end(), is_less_likely)->weight;
  for (std::size_t k = 0; k < mode_of.size(); ++k)
    before[mode_of[k]] += std::exp(mixture.hypotheses[k].weight - mixture.best().weight);
  for (const Branch& b : branches) after[mode_of[b.parent]] += std::exp(b.weight - best);
  const double density =
      std::accumulate(after.begin(), after.end(), 0.0) / std::accumulate(before.begin(), before.end(), 0.0);
  for (Branch& b : branches) {
    const std::size_t mode = mode_of[b.parent];
    if (after[mode] > 0.0) b.weight += std::log(density * before[mode]) - std::log(after[mode]);
  }
}

// Replaces the hypotheses by their likely branches, which are listed by parent, and passes each to `follow`.
template <class Follow>
void branch_out(Mixture& mixture, Recycled<Branch> branches, const Follow& follow) {
  std::vector<double> best(mixture.hypotheses.size(), -INFINITY), weights;
  weights.reserve(branches.size());
  for (const Branch& b : branches) {
    best[b.parent] = std::max(best[b.parent], b.weight);
    weights.push_back(b.weight);
  }
  // A copy is costly, so a parent's lesser branches must have a chance to stay within the budget.
  const auto last =
      weights.begin() + static_cast<std::ptrdiff_t>(std::min(mixture.budget(), weights.size()) - 1);
  std::nth_element(weights.begin(), last, weights.end(), std::greater<>());
  const double least = *std::max_element(best.begin(), best.end()) - mixture.pruning;
  const auto is_unlikely = [&](const Branch& b) {
    return b.weight < least ||
           (b.weight < best[b.parent] && b.weight < std::max(best[b.parent] - kPruningAlike, *last));
  };
  branches.erase(std::remove_if(branches.begin(), branches.end(), is_unlikely), branches.end());
  std::size_t next = 0;
  const bool is_one_each =
      std::all_of(branches.begin(), branches.end(), [&](const Branch& b) { return b.parent == next++; });
  if (!is_one_each || next < mixture.hypotheses.size()) {
    std::vector<Hypothesis> parents = std::exchange(mixture.hypotheses, {});
    mixture.hypotheses.reserve(branches.size());
    for (auto b = branches.begin(); b != branches.end(); ++b) {
      if (b + 1 == branches.end() || b[1].parent != b->parent)
        mixture.hypotheses.push_back(std::move(parents[b->parent]));
      else
        mixture.hypotheses.push_back(parents[b->parent]);
    }
  }
  for (std::size_t k = 0; k < branches.size(); ++k) {
    mixture.hypotheses[k].weight = branches[k].weight;
    follow(mixture.hypotheses[k], branches[k]);
  }
  mixture.reduce();
}

// The correction with one scalar measurement.
class Correction {
 public:
  Correction(Mixture& mixture, const Observation& z)
      : mixture_(mixture),
        z_(z),
        statistics_(mixture.model->statistics),
        model_(mixture.model->sources[z.source]),
        number_(mixture.find_link(z.link)),
        state_(mixture.links[number_].state),
        length_((mixture.best().position(z.b.member) - mixture.best().position(z.a.member)).norm()),
        gap_(std::max(z.stamp - mixture.links[number_].stamp, 1e-3)),
        parked_(std::min(parked_time(mixture, z, mixture.links[number_]), gap_)),
        aged_(gap_ - (1.0 - statistics_.parked_aging) * parked_),
        decays_{decay_of(statistics_.short_shadowing_m), decay_of(statistics_.long_shadowing_m)},
        obstacles_(follow_obstacles(mixture, z, mixture.links[number_], is_late() ? 0.0 : gap_ - parked_)) {
    const std::size_t size = mixture.best().gaussian.size();
    parents_.reserve(mixture.hypotheses.size());
    gains_.resize((mixture.hypotheses.size() + 1) * size);
    for (Hypothesis& h : mixture.hypotheses) {
      age_link(h);
      Parent& parent = parents_.emplace_back(Parent{expect(mixture, h, z), &gains_[parents_.size() * size]});
      const int offset = mixture.links[number_].offset;
      parent.expected.residual -= h.gaussian.value(offset);
      parent.expected.row.add(offset, 1.0);
      if (model_.site) expect_nlos_bias(mixture, h, model_, obstacles_.present, parent.expected);
      h.gaussian.times(parent.expected.row, parent.gain);
      parent.of_poses = std::max(parent.expected.row.dot(parent.gain), 0.0);
      test_link(h, parent);
    }
    mixture.links[number_].length = length_;
    mixture.links[number_].obstacles = obstacles_.present;
    mixture.links[number_].obstacle_variance = obstacles_.variance;
  }

  // Returns whether a range is too short for a pose that awaits confirmation. Among parked robots, the
  // radios' offsets would otherwise absorb the error of that pose, and the next ranges would confirm it.
  bool refutes_unverified() const {
    const auto is_unverified = [&](int member) {
      return mixture_.members[member].odometry_record.unverified_keyframes > 0;
    };
    return (is_unverified(z_.a.member) || is_unverified(z_.b.member)) && is_too_short(parents_.front());
  }

  // Returns whether a range shows that a parked robot may have been carried. No hypothesis has that
  // choice, so a failure of the other robot's odometry would absorb the error and hide it from the fault
  // test. Without NLOS branches, the poses may only have followed a burst that has just ended.
  bool refutes_parked() const {
    if (!model_.can_be_blocked) return false;
    const auto is_parked_robot = [&](int k) {
      const TrackedMember& member = mixture_.members[k];
      return !member.is_beacon && member.odometry_record.moved_at < z_.stamp - kSettling;
    };
    if (!is_parked_robot(z_.a.member) && !is_parked_robot(z_.b.member)) return false;
    for (std::size_t k = 0; k < parents_.size(); ++k)
      if (mixture_.hypotheses[k].choices.lost.none() && !is_too_short(parents_[k])) return false;
    return mixture_.best().choices.lost.none();
  }

  // Returns what the best hypothesis has expected if the link's error continues. Call it before any update.
  LinkInnovation innovation_as(LinkUse use) const {
    const Parent& parent = parents_.front();
    const Branch b = continue_link(0);
    return {parent.expected.residual - b.error,
            innovation_variance(b, noise(mixture_.best(), b.is_blocked), shared_covariance(0)), use};
  }

  Verdict run() {
    if (obstacles_.novelty > 0.0) weigh_classes();
    Recycled<Branch> branches;
    branches.reserve(4 * parents_.size());
    for (std::size_t k = 0; k < parents_.size(); ++k) add_branches(k, branches);
    if (is_parked()) keep_odds_of_modes(mixture_, branches);
    const Branch likeliest = *std::max_element(branches.begin(), branches.end(), is_less_likely);
    const Verdict verdict{likeliest.kind != Branch::kOutlier && !likeliest.is_blocked,
                          likeliest.kind == Branch::kContinues && likeliest.error <= kLargestUsualNlosBias,
                          innovation_as(likeliest.kind == Branch::kOutlier ? LinkUse::kOutlier
                                        : likeliest.is_blocked             ? LinkUse::kBlocked
                                                                           : LinkUse::kClear)};
    TrackedLink& link = mixture_.links[number_];
    link.stamp = z_.stamp;
    link.height = z_.height;
    link.has_heights = z_.has_heights;
    link.sigma = z_.type == FactorType::kRange ? z_.sigma : 0.0;
    branch_out(mixture_, std::move(branches), [this](Hypothesis& h, const Branch& b) { follow(h, b); });
    return verdict;
  }

 private:
  struct Parent {
    Expectation expected;
    double* gain;                       // P h', without the link's error
    double of_poses = 0.0, unit = 1.0;  // h P h', and the standard deviation in which the fault test counts
  };
  // The gap in correlation times of the slow error, the share of that error that it keeps, and how many
  // measurements share it.
  struct Decay {
    double times, kept, run;
  };

  bool is_too_short(const Parent& parent) const {
    const double sigma = std::sqrt(parent.of_poses + parent.expected.second_order + square(parent.unit));
    return z_.type == FactorType::kRange && parent.expected.residual < -statistics_.clipping_sigmas * sigma;
  }

  // The classes get the error without anything that the link's own states have absorbed.
  void weigh_classes() const {
    const Hypothesis& h = mixture_.best();
    const double lasting = slow_variance(*mixture_.model, h, z_.source) + model_.link_offset;
    weigh_nlos_bias_classes(mixture_, model_, obstacles_, expect(mixture_, h, z_),
                            noise(h, false) + z_.added_variance + lasting);
  }

  bool is_parked() const { return parked_ == gap_; }
  bool is_late() const { return mixture_.links[number_].stamp > z_.stamp; }

  // The random part of the obstacles' NLOS bias belongs to the link's offset. A link without states counts it
  // as a slow error instead, with this variance.
  double stateless_nlos_bias() const { return state_ == kNoState ? obstacles_.variance : 0.0; }

  // Returns whether odometry carries the error across the link from one range to the next. The ranges then
  // cannot average out their linearization error. A tag's unknown motion renews that error instead.
  bool keeps_error_across() const {
    return mixture_.members[z_.a.member].robot != kNoRobot || mixture_.members[z_.b.member].robot != kNoRobot;
  }

  // Returns the variance of the white noise of a clear or a blocked measurement.
  double noise(const Hypothesis& h, bool is_blocked) const {
    const double own = square(z_.sigma) / z_.samples(),
                 clear = own * white_noise(*mixture_.model, h, z_.source);
    if (!is_blocked || is_parked()) return clear;  // Only motion makes the multipath of an obstacle scatter.
    const double guess = (clear + square(kBlockedScatter) / z_.samples()) / own;
    return std::max(clear,
                    own * h.sources[z_.source].white[1].variance(guess, statistics_.blocked_noise_samples));
  }

  double slow_error(const Hypothesis& h) const {
    return slow_variance(*mixture_.model, h, z_.source) + z_.added_slow_variance + stateless_nlos_bias();
  }

  Decay decay_of(double shadowing_m) const {
    const double speed = z_.a.twist.head<2>().norm() + z_.b.twist.head<2>().norm();
    const double times = z_.type != FactorType::kRssi ? aged_ / statistics_.slow_time_s
                                                      : gap_ * (speed / shadowing_m + 1.0 / kShadowingTime);
    return {times, std::exp(-times), std::min(1.0 / std::tanh(0.5 * times), kLongestRun)};
  }
  const Decay& decay(const Hypothesis& h) const { return decays_[h.choices.has_long_shadows]; }

  void set_error(Hypothesis& h, double kept, double added) const {
    LinkBelief& link = h.links[number_];
    if (state_ != kNoState) h.gaussian.fade(state_, kept, added);
    link.error *= kept;
    link.variance = square(kept) * link.variance + added;
  }

  void age_offset(Hypothesis& h, int offset) const {
    const double kept = std::exp(-aged_ / statistics_.link_offset_time_s);
    if (model_.site) {
      const auto [factor, added] = obstacles_.fade_with(model_.link_offset, kept);
      return h.gaussian.fade(offset, factor, added);
    }
    if (!h.choices.is_cluttered)
      return h.gaussian.fade(offset, kept, model_.link_offset * (1.0 - square(kept)));
    // The link's own part of the offset ages with time, and that of the clutter with travel.
    const double before = clutter_variance(*mixture_.model, h, mixture_.links[number_].length);
    const double now = clutter_variance(*mixture_.model, h, length_);
    const double of_clutter = kept_clutter(statistics_, z_, gap_ - parked_) * std::sqrt(before * now);
    const double shared = kept * model_.link_offset + of_clutter;
    const double factor = shared / (model_.link_offset + before);
    h.gaussian.fade(offset, factor, model_.link_offset + now - factor * shared);
  }

  // Moves the link's error to the time of the measurement.
  void age_link(Hypothesis& h) const {
    if (is_late()) return;
    if (const int offset = mixture_.links[number_].offset; offset != kNoState) age_offset(h, offset);
    if (h.links[number_].is_blocked) return set_error(h, 1.0, square(kNlosBiasWalk) * aged_);
    const double kept = decay(h).kept;
    if (model_.site && state_ == kNoState) {
      const auto [factor, added] = obstacles_.fade_with(slow_error(h) - stateless_nlos_bias(), kept);
      return set_error(h, factor, added);
    }
    set_error(h, kept, slow_error(h) * (1.0 - square(kept)));
  }

  // Passes the innovation without the link's error to the fault test, because an NLOS bias can absorb a
  // fault.
  void test_link(Hypothesis& h, Parent& parent) const {
    const SourceBelief& belief = h.sources[z_.source];
    const Expectation& e = parent.expected;
    const double unit = std::sqrt(noise(h, false) + slow_variance(*mixture_.model, h, z_.source) +
                                  z_.added_variance + stateless_nlos_bias());
    parent.unit = std::copysign(unit, e.per_metre);
    if (mixture_.is_replica) return;  // Only the track blames members.
    const double onsets = change_rate(*mixture_.model, belief, false);
    const double blocked = std::min(onsets / (onsets + change_rate(*mixture_.model, belief, true)), 0.5);
    h.links[number_].test.observe(
        {z_.stamp, e.residual / parent.unit, (parent.of_poses + e.second_order) / square(unit),
         e.per_metre / parent.unit, model_.can_be_blocked ? blocked : 0.0, z_.radio_log_odds,
         std::exp2(-2.0 * std::max(h.choices.levels[0] - h.usual_level, 0.0)), obstacles_.detour.share,
         obstacles_.detour.mean / unit, z_.samples()});
  }

  // Returns the unweighted branch in which the link's error continues under a hypothesis.
  Branch continue_link(std::size_t k) const {
    const Hypothesis& h = mixture_.hypotheses[k];
    const LinkBelief& link = h.links[number_];
    if (state_ == kNoState) return {Branch::kContinues, k, 0.0, link.is_blocked, link.error, link.variance};
    return {Branch::kContinues,
            k,
            0.0,
            link.is_blocked,
            h.gaussian[state_],
            h.gaussian.covariance(state_, state_)};
  }

  // Returns the covariance of the link's error with the rest of the prediction.
  double shared_covariance(std::size_t k) const {
    return state_ == kNoState ? 0.0 : parents_[k].gain[state_];
  }

  double innovation_variance(const Branch& b, double white, double shared) const {
    const Parent& parent = parents_[b.parent];
    return std::max(parent.of_poses + 2.0 * shared + b.error_variance, 0.0) + white + z_.added_variance +
           parent.expected.second_order;
  }

  Branch weigh(Branch b, double probability, double shared) const {
    const Parent& parent = parents_[b.parent];
    b.noise = noise(mixture_.hypotheses[b.parent], b.is_blocked);
    b.innovation = parent.expected.residual - b.error;
    b.variance = innovation_variance(b, b.noise, shared);
    b.weight +=
        std::log(std::max(probability, 1e-12)) + log_student(b.innovation, b.variance, statistics_.freedom);
    if (!b.is_blocked) return b;
    const double gain = (shared + b.error_variance) / b.variance;
    const double after =
        nlos_bias_probability(b.error + gain * b.innovation, b.error_variance - square(gain) * b.variance);
    b.weight += std::log(after / nlos_bias_probability(b.error, b.error_variance)) +
                z_.radio_log_odds * std::min(aged_ / statistics_.nlos_report_time_s, 1.0);
    return b;
  }

  void add_branches(std::size_t k, Recycled<Branch>& out) const {
    const Hypothesis& h = mixture_.hypotheses[k];
    const SourceBelief& belief = h.sources[z_.source];
    const LinkBelief& link = h.links[number_];
    const Expectation& e = parents_[k].expected;
    double weight = h.weight, stays = 1.0;
    if (z_.has_outliers || std::abs(e.residual) > kAbsurd * z_.sigma) {
      const double samples = statistics_.outlier_samples;
      const double share = (belief.outliers + statistics_.outlier_share * samples) / (belief.count + samples);
      const double density = z_.type == FactorType::kBearing
                                 ? -std::log(2.0 * kPi)
                                 : log_cauchy(e.residual, statistics_.outlier_scale_m *
                                                              std::max(std::abs(e.per_metre), z_.sigma));
      out.push_back({Branch::kOutlier, k, weight + std::log(share) + density, link.is_blocked});
      weight += std::log1p(-share);
    }
    Branch continues = continue_link(k);
    continues.weight = weight;
    const double shared = shared_covariance(k);
    if (model_.can_be_blocked) {
      const double rates =
          change_rate(*mixture_.model, belief, false) + change_rate(*mixture_.model, belief, true);
      const double switches =
          -std::expm1(-rates * gap_) * change_rate(*mixture_.model, belief, link.is_blocked) / rates;
      const double jumps =
          link.is_blocked ? (switches - 1.0) * std::expm1(-gap_ / kNlosBiasJumpTime) : switches;
      const auto begins = [&](double mean, double sigma, double share) {
        return weigh({Branch::kBegins, k, weight, true, mean, square(sigma)}, jumps * share, 0.0);
      };
      const double partial = link.is_blocked ? statistics_.partial_jump_share : 0.0;
      const double large = statistics_.large_nlos_bias_share;
      out.push_back(std::max(
          begins(kTypicalNlosBias, kNlosBiasSigma, (1.0 - partial) * (1.0 - large)),
          begins(statistics_.large_nlos_bias_m, statistics_.large_nlos_bias_sigma_m, (1.0 - partial) * large),
          is_less_likely));
      if (link.is_blocked) {
        // A step keeps the error of the old NLOS bias, so it says nothing about the true distance.
        Branch steps = continues;
        steps.kind = Branch::kSteps;
        steps.error_variance += square(statistics_.partial_jump_sigma_m);
        out.back() = std::max(out.back(), weigh(steps, jumps * partial, shared), is_less_likely);
        out.push_back(weigh({Branch::kBegins, k, weight, false, 0.0, slow_error(h)}, switches, 0.0));
      }
      // An obstacle between parked robots can stay for any time.
      if (!is_parked()) stays -= jumps + link.is_blocked * switches;
    }
    if (const double rate = clutter_step_rate(h); rate > 0.0) {
      Branch steps = continues;
      steps.kind = Branch::kClutterSteps;
      steps.error_variance += square(kNlosBiasSigma);
      const double probability = -stays * std::expm1(-std::min(gap_, kLongestCounted) * rate);
      out.push_back(weigh(steps, probability, shared));
      stays -= probability;
    }
    out.push_back(weigh(continues, stays, shared));
  }

  // In clutter, a link that counts as clear has an NLOS bias too. It may have grown too slowly to show, and
  // then end at once, as at a door. Steps go both ways, because drops alone would wear down the mean NLOS
  // bias. Returns how often per second that happens, which grows with the room for obstacles on the link.
  double clutter_step_rate(const Hypothesis& h) const {
    const bool has_states = state_ != kNoState && mixture_.links[number_].offset != kNoState;
    const bool is_clear = model_.can_be_blocked && !h.links[number_].is_blocked;
    if (!h.choices.is_cluttered || !has_states || !is_clear || is_parked()) return 0.0;
    return statistics_.clutter_steps_per_m_s * std::max(length_ - statistics_.uncluttered_length_m, 0.0);
  }

  // Wrong poses drift with time, so an innovation counts by the time that it covers. Measurements that a
  // driver delivers in one batch share the error of their timestamps, and count about as one.
  void count_innovation(LinkBelief& link, double normalized, double sigma) const {
    const double weight = std::min(gap_, 1.0 / kKeyframesPerSecond);
    link.innovations += weight * normalized;
    link.spread += square(weight * sigma);
  }

  void follow(Hypothesis& h, const Branch& b) const {
    SourceBelief& belief = h.sources[z_.source];
    LinkBelief& link = h.links[number_];
    if (link.is_blocked && !b.is_blocked) link.test.end_nlos_bias();
    if (std::isfinite(gap_) && !is_parked()) {
      belief.seconds[link.is_blocked] += std::min(gap_, kLongestCounted);
      belief.changes[link.is_blocked] += link.is_blocked != b.is_blocked;
    }
    link.is_blocked = b.is_blocked;
    const double clipping = statistics_.clipping_sigmas;
    belief.count += 1.0;
    belief.variances += square(z_.sigma);
    if (!mixture_.is_replica) leave_out(h, z_, b.is_blocked || b.kind == Branch::kOutlier);
    if (b.kind == Branch::kOutlier) {
      // Outliers of random sign add their variance, so that only a lasting error counts as a misfit.
      belief.outliers += 1.0;
      count_innovation(link, std::copysign(clipping, parents_[b.parent].expected.residual), clipping);
      return;
    }
    if (b.kind == Branch::kBegins) {
      set_error(h, 0.0, b.error_variance);
      (state_ == kNoState ? link.error : h.gaussian[state_]) = b.error;
    } else if (b.kind == Branch::kSteps) {
      set_error(h, 1.0, square(statistics_.partial_jump_sigma_m));
    } else if (b.kind == Branch::kClutterSteps) {
      const int offset = mixture_.links[number_].offset;
      h.gaussian.add_covariance(offset, offset, square(kNlosBiasSigma));
    } else {
      count_innovation(link, std::clamp(b.innovation / std::sqrt(b.variance), -clipping, clipping), 1.0);
    }
    update(h, b);
    learn(h, b);
  }

  // The Kalman update of one branch, with its adjustments. docs/method/tracker.md lists them.
  void update(Hypothesis& h, const Branch& b) const {
    if (state_ == kNoState) filter_stateless_error(h.links[number_], b);
    if (state_ == kNoState && b.is_blocked) return;
    KalmanUpdate u = state_ == kNoState ? prepare_stateless_update(h, b) : prepare_plain_update(h, b);
    u.variance += heavy_tail_variance(b, u);
    u.variance += shared_second_order(h, b);
    if (!mixture_.is_replica) inform_fault_test(h, b, u);
    apply(mixture_, h, u.cross, u.innovation, u.variance);
    if (obstacles_.may_pass_for_offset) hold_range_calibration(h, u);
    if (hides_rotation(h)) hold_rotation(h, u);
  }

  // The parent's P h' lacks the link's error, and what the branch has changed in P.
  KalmanUpdate prepare_plain_update(const Hypothesis& h, const Branch& b) const {
    double* cross = parents_.back().gain + h.gaussian.size();
    h.gaussian.times(LinearForm().add(state_, 1.0), cross);
    const double* of_parent = parents_[b.parent].gain;
    for (int k = 0; k < h.gaussian.size(); ++k)
      cross[k] += k == state_ && b.kind == Branch::kBegins ? 0.0 : of_parent[k];
    if (b.kind == Branch::kClutterSteps) cross[mixture_.links[number_].offset] += square(kNlosBiasSigma);
    return {cross, b.innovation, b.variance};
  }

  // A link without a state estimates its error apart from the poses.
  static void filter_stateless_error(LinkBelief& link, const Branch& b) {
    const double share = link.variance / b.variance;
    link.error += share * b.innovation;
    link.variance *= 1.0 - share;
  }

  // For the poses, that error is white noise which counts once for each measurement that shares it.
  KalmanUpdate prepare_stateless_update(const Hypothesis& h, const Branch& b) const {
    const Parent& parent = parents_[b.parent];
    double variance = b.variance;
    variance += decay(h).run * slow_variance(*mixture_.model, h, z_.source) - b.error_variance;
    variance += obstacles_.run * stateless_nlos_bias();
    return {parent.gain, parent.expected.residual, std::max(variance, parent.of_poses + b.noise)};
  }

  // With Student's distribution, a large innovation also shows a large noise (Agamennoni et al., IEEE TSP
  // 2012).
  double heavy_tail_variance(const Branch& b, const KalmanUpdate& u) const {
    const double freedom = statistics_.freedom;
    const double widening = (freedom + square(u.innovation) / u.variance) / (freedom + 1.0);
    return std::max(widening - 1.0, 0.0) * std::max(u.variance - parents_[b.parent].of_poses, b.noise);
  }

  // Successive ranges share their second-order term. The weights count it only once, because they would
  // otherwise punish a hypothesis for being wide.
  double shared_second_order(const Hypothesis& h, const Branch& b) const {
    return keeps_error_across() ? (decay(h).run - 1.0) * parents_[b.parent].expected.bend : 0.0;
  }

  // Passes on how much of the innovation the poses absorb, and the variance that they keep.
  void inform_fault_test(Hypothesis& h, const Branch& b, const KalmanUpdate& u) const {
    const Parent& parent = parents_[b.parent];
    const double moved = parent.expected.row.dot(u.cross);
    const double kept = std::max(parent.of_poses - square(moved) / u.variance, 0.0);
    h.links[number_].test.absorb(moved * u.innovation / u.variance / parent.unit,
                                 (kept + parent.expected.second_order) / square(parent.unit));
  }

  // Undoes the correction of the offsets and the scale of the ranges, unless `apply` has held them. The
  // NLOS bias is not exactly proportional to the count of obstacles, so they would absorb a part of it, and
  // spoil the clear links.
  void hold_range_calibration(Hypothesis& h, const KalmanUpdate& u) const {
    if (!mixture_.model->learns || mixture_.holds_offsets) return;
    std::vector<double> part(h.gaussian.size());
    const auto hold = [&](int parameter) {
      if (const int state = mixture_.state_of(parameter); state != kNoState) part[state] = u.cross[state];
    };
    hold(model_.gain);
    for (const TrackedMember& member : mixture_.members) {
      const int own = member.offsets[z_.source];
      hold(own);
      if (own != kNoParameter) hold(mixture_.model->parameters[own].parent);
    }
    h.gaussian.undo_update(part.data(), u.innovation, u.variance);
  }

  // Undoes the correction of the mean heading, which is the rotation of the formation in the shape frame.
  void hold_rotation(Hypothesis& h, const KalmanUpdate& u) const {
    const int n = mixture_.size();
    std::vector<double> part(h.gaussian.size());
    double mean = 0.0;
    for (int k = 0; k < n; ++k) mean += u.cross[heading_state(k)] / n;
    for (int k = 0; k < n; ++k) part[heading_state(k)] = mean;
    h.gaussian.undo_update(part.data(), u.innovation, u.variance);
  }

  // Returns whether the measurement is a distance within a driving formation of unknown rotation. At a wrong
  // estimate of that angle, a steady distance would seem to confirm the drift so far.
  bool hides_rotation(const Hypothesis& h) const {
    return h.has_unknown_rotation && z_.a.twist.head<2>().norm() > kParkedSpeed &&
           z_.type != FactorType::kBearing && z_.a.antenna.isZero() && z_.b.antenna.isZero();
  }

  // The two directions of an RSSI link have their own offsets, which would pass for scatter.
  bool shows_scatter(const Branch& b) const { return z_.type == FactorType::kRange && !b.is_blocked; }

  // Each sample counts with the share of its information that is about the variance in question.
  void learn(Hypothesis& h, const Branch& b) const {
    SourceBelief& belief = h.sources[z_.source];
    const double surplus =
        std::min(square(b.innovation), square(statistics_.clipping_sigmas) * b.variance) - b.variance;
    if (b.is_blocked && is_parked()) return;
    belief.white[b.is_blocked].add((b.noise + surplus) * z_.samples() / square(z_.sigma),
                                   square(b.noise / b.variance));
    if (const double differences = z_.samples() - 1.0; differences > 0.0 && shows_scatter(b))
      belief.scatter.add(z_.scatter.squares(parents_[b.parent].expected.rate) / differences, differences);
    if (b.is_blocked || model_.slow == 0.0 || stateless_nlos_bias() > 0.0 || !mixture_.model->learns) return;
    const LinkBelief& link = h.links[number_];
    const double error = state_ == kNoState ? link.error : h.gaussian[state_];
    const double variance = state_ == kNoState ? link.variance : h.gaussian.covariance(state_, state_);
    const double slow = slow_error(h), known = square(std::max(1.0 - variance / slow, 1e-3));
    belief.slow.add(slow - z_.added_slow_variance + (square(error) + variance - slow) / known,
                    known * std::min(decay(h).times, 1.0));
  }

  Mixture& mixture_;
  const Observation& z_;
  const FilterStatistics& statistics_;
  const SourceModel& model_;
  const int number_, state_;
  const double length_;    // of the link [m]
  const double gap_;       // since the link's last measurement [s]
  const double parked_;    // the part of that time in which both ends were parked
  const double aged_;      // the time by which the link's errors have aged meanwhile
  const Decay decays_[2];  // with short and with long shadows
  const LinkObstacles obstacles_;
  Recycled<Parent> parents_;
  Recycled<double> gains_;  // those of the parents, followed by room for that of one branch
};

}  // namespace

double log_student(double x, double variance, double freedom) {
  // This is the expansion of log Gamma((n + 1) / 2) - log Gamma(n / 2) - log(n pi) / 2.
  const double scale = -0.5 * std::log(2.0 * kPi) - (1.0 - 1.0 / (6.0 * square(freedom))) / (4.0 * freedom);
  return scale - 0.5 * (std::log(variance) + (freedom + 1.0) * std::log1p(x * x / variance / freedom));
}

void apply(const Mixture& mixture, Hypothesis& h, const double* gain, double innovation, double variance) {
  h.gaussian.update(gain, innovation, variance);
  if (mixture.model->learns && !mixture.holds_offsets) return;
  std::vector<double> part(h.gaussian.size());
  const auto hold = [&](int state) {
    if (state != kNoState) part[state] = gain[state];
  };
  if (mixture.holds_offsets) {
    for (const TrackedMember& member : mixture.members)
      for (const int parameter : member.offsets) hold(mixture.state_of(parameter));
  } else {
    std::for_each(mixture.parameter_states.begin(), mixture.parameter_states.end(), hold);
  }
  h.gaussian.undo_update(part.data(), innovation, variance);
}

double white_noise(const TrackerModel& model, const Hypothesis& h, std::size_t number) {
  const SourceModel& source = model.sources[number];
  const SourceBelief& belief = h.sources[number];
  const double worth = model.statistics.white_noise_samples;
  const double scatter = belief.scatter.variance(source.white, worth);
  const double least = scatter > kTellingScatter * source.white ? scatter : source.least_white;
  return std::max(belief.white[0].variance(source.white, worth), least);
}

SingleNoise single_noise(const TrackerModel& model, const Hypothesis& h, std::size_t number) {
  const SourceBelief& belief = h.sources[number];
  const double white = white_noise(model, h, number);
  const double scatter =
      belief.scatter.variance(model.sources[number].white, model.statistics.white_noise_samples);
  if (belief.scatter.count > 0.0 && scatter >= white) return {scatter, belief.scatter.count};
  return {white, belief.white[0].count};
}

double slow_variance(const TrackerModel& model, const Hypothesis& h, std::size_t number) {
  const SourceModel& source = model.sources[number];
  const auto estimate = [&](double guess) {
    return std::max(h.sources[number].slow.variance(guess, model.statistics.slow_error_samples),
                    source.least_slow);
  };
  // The guess is uncertain by a factor, so one that proves far too large must not keep adding its whole size.
  const double guess = std::min(source.slow, kGuessFactor * estimate(source.slow));
  // The poses absorb a part of a slow error, so samples that show less than the usual one are too small.
  Learned raised = h.sources[number].slow;
  raised.sum *= model.statistics.hidden_slow_factor;
  return std::max(estimate(guess),
                  std::min(raised.variance(guess, model.statistics.slow_error_samples), source.usual_slow));
}

Verdict correct(Mixture& mixture, const Observation& z, bool is_used) {
  activate_parameters(mixture, z);
  Correction correction(mixture, z);
  if (is_used && !correction.refutes_unverified() && !correction.refutes_parked()) {
    const double before = log_total_weight(mixture);
    Verdict verdict = correction.run();
    verdict.log_density = log_total_weight(mixture) - before;
    return verdict;
  }
  mixture.links[mixture.find_link(z.link)].stamp = z.stamp;
  for (Hypothesis& h : mixture.hypotheses) leave_out(h, z, true);
  return {true, true, correction.innovation_as(LinkUse::kUnused)};
}

void correct(Mixture& mixture, const PoseObservation& z, bool is_used) {
  const auto source = static_cast<std::int64_t>(mixture.model->sources.size());
  const FilterStatistics& statistics = mixture.model->statistics;
  std::vector<int> links;  // Only poses that robots measure of each other can show that one is faulty.
  for (int axis = 0; axis < 3 && z.link.is_measured; ++axis) {
    links.push_back(mixture.find_link({source, z.link.a, z.link.b, axis}));
    mixture.links[links.back()].stamp = z.link.stamp_b;
  }
  std::vector<std::array<Expectation, 3>> expected;
  Recycled<Branch> branches;
  for (Hypothesis& h : mixture.hypotheses) {
    const auto& axes = expected.emplace_back(expect(mixture, h, z));
    const Matrix3 covariance = innovation_covariance(h, axes);
    for (std::size_t k = 0; k < links.size(); ++k)
      h.links[links[k]].test.observe(
          {z.link.stamp_b, axes[k].residual, covariance(k, k) - 1.0, axes[k].per_metre, 0.0, 0.0});
    if (!is_used) h.left_out.push_back(z.key);
    const Matrix3 root = covariance.llt().matrixL();
    const Vector3 residual(axes[0].residual, axes[1].residual, axes[2].residual);
    const Vector3 whitened = root.triangularView<Eigen::Lower>().solve(residual);
    double right = h.weight + std::log1p(-statistics.outlier_share),
           wrong = h.weight + std::log(statistics.outlier_share);
    for (int k = 0; k < 3; ++k) {
      right += log_student(whitened[k], 1.0, statistics.freedom) - std::log(root(k, k));
      wrong += log_cauchy(residual[k], std::max(statistics.outlier_scale_m * axes[k].per_metre,
                                                statistics.clipping_sigmas * root(k, k)));
    }
    branches.push_back({Branch::kOutlier, expected.size() - 1, wrong});
    branches.push_back({Branch::kContinues, expected.size() - 1, right});
  }
  if (!is_used) return;
  branch_out(mixture, std::move(branches), [&](Hypothesis& h, const Branch& b) {
    if (b.kind == Branch::kOutlier) return h.left_out.push_back(z.key);
    const auto& axes = expected[b.parent];
    std::vector<double> gain(h.gaussian.size());
    Vector3 moved = Vector3::Zero();
    for (int k = 0; k < 3; ++k) {
      h.gaussian.times(axes[k].row, gain.data());
      const double innovation = axes[k].residual - moved[k], variance = axes[k].row.dot(gain.data()) + 1.0;
      for (int j = 0; j < 3; ++j) moved[j] += axes[j].row.dot(gain.data()) * innovation / variance;
      apply(mixture, h, gain.data(), innovation, variance);
    }
    for (std::size_t k = 0; k < links.size(); ++k)
      h.links[links[k]].test.absorb(moved[k], h.gaussian.variance(axes[k].row));
  });
}

void fade_statistics(Mixture& mixture, double seconds) {
  const double kept = std::exp(-seconds / mixture.model->statistics.noise_memory_s);
  for (Hypothesis& h : mixture.hypotheses)
    h.usual_level -= std::expm1(-seconds / mixture.model->statistics.level_memory_s) *
                     (h.choices.levels[0] - h.usual_level);
  for (Hypothesis& h : mixture.hypotheses)
    for (SourceBelief& b : h.sources)
      for (double* sum : {&b.white[0].sum, &b.white[0].count, &b.white[1].sum, &b.white[1].count, &b.slow.sum,
                          &b.slow.count, &b.scatter.sum, &b.scatter.count, &b.changes[0], &b.changes[1],
                          &b.seconds[0], &b.seconds[1], &b.outliers, &b.count, &b.variances})
        *sum *= kept;
}

}  // namespace dgorl
