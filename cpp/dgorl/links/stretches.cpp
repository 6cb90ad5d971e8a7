#include "dgorl/links/stretches.hpp"

#include <numeric>
#include <utility>

#include "dgorl/links/nlos.hpp"
#include "dgorl/se2.hpp"

namespace dgorl {
namespace {

constexpr double kBlock = 1.0;          // [s]
constexpr double kLastingError = 0.03;  // Multipath does not average out within a block [m].
// A graph has no states for the slow error and the offset of a link, which together are this large [m]. They
// must not pass for the least NLOS bias.
constexpr double kUnmodeledError = 0.1;
constexpr double kNlosBiasTime = 5.0;  // The NLOS bias is drawn toward the typical one within this time [s].
// The Hessian cannot link blocks, so a blocked link gives it this information instead [1/(m^2 s)].
constexpr double kBlockedInformation = 0.6;

// The distribution of the Cauchy kernel of width 2, for an error `x` with the scale `sigma`.
struct Student {
  double weight, slope;  // The slope is that of the negative log density.
  Student(double x, double sigma)
      : weight(1.0 / (1.0 + 0.25 * square(x / sigma))), slope(weight * x / square(sigma)) {}
  double shape() const { return weight * weight; }  // The density is this, divided by pi sigma.
  double stiffness(double sigma, Weighting weighting) const {
    const double curvature = weighting == Weighting::kIrls ? 1.0 : std::max(2.0 * weight - 1.0, 0.1);
    return curvature * weight / square(sigma);
  }
};

// The three explanations of a block: line of sight, a new NLOS bias, and that of the block before.
enum Cause { kClear, kNew, kKept, kCauses };

struct Judged {
  double excess, sigma, blocked_variance;
  double probability[kCauses], slope[kCauses];
  double step_slope, clear_stiffness, bound_stiffness;
  double cleared, entered;  // the shares of kClear and kNew that come from a blocked previous block
};

int trimmed(int count) { return (count + 1) / 4; }  // at each end

}  // namespace

Stretches::Stretches(const Rows<3>& rows) : order_(rows.rows()) {
  std::iota(order_.begin(), order_.end(), 0);
  std::stable_sort(order_.begin(), order_.end(), [&](int a, int b) { return rows(a, 0) < rows(b, 0); });
  const auto name = [&](int k) {
    return std::pair(rows(order_[k], 0), std::floor(rows(order_[k], 1) / kBlock));
  };
  for (int first = 0, end = 0, size = static_cast<int>(order_.size()); first < size; first = end) {
    double reported = 0.0;
    for (; end < size && name(end) == name(first); ++end) reported += radio_log_odds(rows(order_[end], 2));
    const bool continues = first > 0 && name(first - 1).first == name(first).first;
    const double dt =
        continues ? kBlock * std::max(name(first).second - name(first - 1).second, 1.0) : INFINITY;
    const double mixed = -std::expm1(-dt / kClearTime - dt / kStandingTime);
    blocks_.push_back({first, end - first, dt, kBlockedShare * mixed, (1.0 - kBlockedShare) * mixed,
                       -std::expm1(-dt / kNlosBiasJumpTime), std::exp(reported / (end - first))});
  }
}

double Stretches::cost(const std::vector<RangeError>& errors, std::vector<Pull>* pulls,
                       Weighting weighting) const {
  std::vector<int> order = order_;
  std::vector<Judged> all(blocks_.size());
  const auto excess = [&](int k) { return -errors[k].residual * errors[k].sigma; };
  // Forward pass: the probability of each cause, given the blocks so far.
  double product = 1.0, sum = 0.0, last = 0.0;
  for (std::size_t b = 0; b < blocks_.size(); ++b) {
    const Block& block = blocks_[b];
    Judged& own = all[b];
    int* const ranges = order.data() + block.first;
    const int cut = trimmed(block.count);
    if (cut > 0) std::sort(ranges, ranges + block.count, [&](int i, int j) { return excess(i) < excess(j); });
    double variance = 0.0;
    for (int k = 0; k < block.count; ++k) variance += square(errors[ranges[k]].sigma / block.count);
    for (int k = cut; k < block.count - cut; ++k) own.excess += excess(ranges[k]) / (block.count - 2 * cut);
    own.sigma = std::sqrt(variance + square(kLastingError));
    own.blocked_variance = square(own.sigma) + square(kBlockedScatter) / block.count;

    const Student clear(own.excess, own.sigma), size(own.excess - kTypicalNlosBias, kNlosBiasSigma);
    const double least = std::max(kLeastNlosBias + kUnmodeledError, kLeastNlosBiasSigmas * own.sigma);
    const Student bound(std::min(own.excess - least, 0.0), own.sigma);
    // The bound cuts off about a quarter of the distribution of sizes.
    const double blocked = block.reported * bound.shape(),
                 fresh = size.shape() / (0.75 * kPi * kNlosBiasSigma);
    const double stays = last * (1.0 - block.ends),
                 enters = (1.0 - last) * block.begins + stays * block.jumps;
    own.probability[kClear] = (last * block.ends + (1.0 - last) * (1.0 - block.begins)) / (kPi * own.sigma);
    own.cleared = last * block.ends / (kPi * own.sigma) / own.probability[kClear];
    own.probability[kClear] *= clear.shape(), own.slope[kClear] = clear.slope;
    own.probability[kNew] = enters * blocked * fresh, own.slope[kNew] = bound.slope + size.slope;
    own.entered = stays * block.jumps / enters;
    if (std::isfinite(block.elapsed)) {
      const double walked = square(kNlosBiasWalk) * block.elapsed, power = kBlock / kNlosBiasTime;
      const double sigma = std::sqrt(own.blocked_variance + all[b - 1].blocked_variance + walked);
      const Student step(own.excess - all[b - 1].excess, sigma);
      const double drawn = 1.0 / (1.0 + 2.0 * power * (1.0 / size.weight - 1.0));
      own.probability[kKept] = stays * (1.0 - block.jumps) * blocked * drawn * step.shape() / (kPi * sigma);
      own.slope[kKept] = bound.slope + step.slope + power * drawn * size.slope / size.weight;
      own.step_slope = step.slope;
    } else {
      own.cleared = own.entered = 0.0;
    }
    own.clear_stiffness = clear.stiffness(own.sigma, weighting);
    own.bound_stiffness = own.excess < least ? bound.stiffness(own.sigma, weighting) : 0.0;
    const double total = own.probability[kClear] + own.probability[kNew] + own.probability[kKept];
    for (double& each : own.probability) each /= total;
    last = own.probability[kNew] + own.probability[kKept];
    product *= total * kPi * own.sigma;  // The factor makes the cost of a perfect fit nearly zero.
    if (product < 1e-100 || product > 1e100) sum -= std::log(std::exchange(product, 1.0));
  }
  if (pulls == nullptr) return sum - std::log(product);

  // Backward pass: the probabilities given all blocks.
  pulls->resize(errors.size());
  double nlos = 0.0, from_next = 0.0;
  for (std::size_t b = blocks_.size(); b-- > 0;) {
    const Block& block = blocks_[b];
    const Judged& own = all[b];
    const double filtered = own.probability[kNew] + own.probability[kKept];
    if (b + 1 == blocks_.size() || !std::isfinite(blocks_[b + 1].elapsed)) nlos = filtered;
    const double kept = filtered > 0.0 ? nlos * own.probability[kKept] / filtered : 0.0;
    const double slope = (1.0 - nlos) * own.slope[kClear] + (nlos - kept) * own.slope[kNew] +
                         kept * own.slope[kKept] + from_next;
    const double stiffness =
        (1.0 - nlos) * own.clear_stiffness + nlos * (own.bound_stiffness + kBlockedInformation * kBlock);
    const int cut = trimmed(block.count);
    for (int k = 0; k < block.count; ++k) {
      const int range = order[block.first + k];
      const double sigma = errors[range].sigma, share = k < cut || k >= block.count - cut ? 0.0 : 1.0;
      (*pulls)[range] = {-share * sigma * slope / (block.count - 2 * cut),
                         square(sigma) * stiffness / block.count, nlos};
    }
    from_next = -kept * own.step_slope;
    nlos = (1.0 - nlos) * own.cleared + (nlos - kept) * own.entered + kept;
  }
  return sum - std::log(product);
}

}  // namespace dgorl
