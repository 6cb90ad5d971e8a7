#include "dgorl/links/stretches.hpp"

#include <map>
#include <utility>

#include "dgorl/links/nlos.hpp"

namespace dgorl {
namespace {

constexpr double kClearTime = 40.0, kBlockedTime = 15.0;  // mean durations of the two states [s]
// The excess of a blocked range varies freely, which costs this log likelihood per second, and it spreads
// around the typical excess with this information [1/(m^2 s)].
constexpr double kFreedom = 0.5, kExcessInformation = 0.6;
// The log likelihood that ordinary noise costs a range. A free excess does not absorb it.
constexpr double kNoiseCost = 0.39;
constexpr double kMaxDuration = 2.0;  // [s]
constexpr double kRadioTime = 1.0;    // The errors of a radio's own NLOS detection last this long [s].

double square(double x) { return x * x; }

// The robust weight of the Cauchy kernel of width 2. Its square is the kernel's likelihood.
double weight_of(double e) { return 1.0 / (1.0 + 0.25 * e * e); }

// Returns by how many standard deviations a range is too short to be blocked.
double shortfall(const RangeError& error) { return std::max(error.residual + kLeastExcessSigmas, 0.0); }

double deviation(const RangeError& error) { return error.residual * error.sigma + kTypicalExcess; }

}  // namespace

Stretches::Stretches(const Rows<3>& rows) {
  constexpr double kShare = kBlockedTime / (kClearTime + kBlockedTime);
  std::map<double, int> newest;
  for (int k = 0; k < rows.rows(); ++k) {
    const int previous = std::exchange(newest.try_emplace(rows(k, 0), -1).first->second, k);
    const double dt = previous < 0 ? INFINITY : std::max(rows(k, 1) - rows(previous, 1), 1e-3);
    const double mixed = -std::expm1(-dt / kClearTime - dt / kBlockedTime),
                 duration = std::min(dt, kMaxDuration);
    const double reported = radio_log_odds(rows(k, 2)) * std::min(duration / kRadioTime, 1.0);
    samples_.push_back({previous, duration, kShare * mixed, (1.0 - kShare) * mixed,
                        std::exp(reported - kNoiseCost - kFreedom * duration)});
  }
}

double Stretches::cost(const std::vector<RangeError>& errors, std::vector<double>* nlos) const {
  // Forward pass: the probability of NLOS given the earlier ranges, before and after each range.
  std::vector<double> before(samples_.size()), after(samples_.size());
  double product = 1.0, sum = 0.0;
  for (std::size_t k = 0; k < samples_.size(); ++k) {
    const Sample& s = samples_[k];
    const double last = s.previous < 0 ? 0.0 : after[s.previous];
    before[k] = last * (1.0 - s.ends) + (1.0 - last) * s.begins;
    const double clear = (1.0 - before[k]) * square(weight_of(errors[k].residual));
    const double blocked = before[k] * s.likelihood * square(weight_of(shortfall(errors[k]))) /
                           (1.0 + 0.5 * kExcessInformation * s.duration * square(deviation(errors[k])));
    after[k] = blocked / (clear + blocked);
    product *= clear + blocked;
    if (product < 1e-100 || product > 1e100) sum -= std::log(std::exchange(product, 1.0));
  }
  // Backward pass: the probability given all ranges.
  if (nlos != nullptr) {
    *nlos = after;
    for (std::size_t k = samples_.size(); k-- > 0;) {
      const Sample& s = samples_[k];
      if (s.previous < 0) continue;
      const double p = (*nlos)[k];
      (*nlos)[s.previous] =
          after[s.previous] * ((1.0 - s.ends) * p / before[k] + s.ends * (1.0 - p) / (1.0 - before[k]));
    }
  }
  return sum - std::log(product);
}

Stretches::Pull Stretches::pull(std::size_t range, const RangeError& error, double nlos,
                                Weighting weighting) const {
  const auto cauchy = [=](double e) {
    const double w = weight_of(e), curvature = (1.0 - 0.25 * e * e) * w * w;
    return Pull{w * e, weighting == Weighting::kIrls ? w : std::max(curvature, 0.1 * w)};
  };
  const double short_by = shortfall(error), off = deviation(error);
  const Pull clear = cauchy(error.residual), bound = short_by > 0.0 ? cauchy(short_by) : Pull{0.0, 0.0};
  const double information = kExcessInformation * samples_[range].duration;
  const double spread = information / (1.0 + 0.5 * information * off * off);
  return {(1.0 - nlos) * clear.slope + nlos * (bound.slope + spread * off * error.sigma),
          (1.0 - nlos) * clear.stiffness + nlos * (bound.stiffness + spread * square(error.sigma))};
}

}  // namespace dgorl
