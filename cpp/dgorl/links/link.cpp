#include "dgorl/links/link.hpp"

#include <algorithm>
#include <cmath>

namespace dgorl {
namespace {

constexpr double kSnapshotInterval = 5.0;  // [s]
constexpr double kAveraged = 6.0;  // number of measurements over which the distance traveled is averaged

}  // namespace

void Link::invalidate(double since) { invalid_from_ = std::min(invalid_from_, since); }

double Link::rewind() {
  if (invalid_from_ > state_.stamp) return invalid_from_;
  while (snapshots_.size() > 1 && snapshots_.back().state.stamp >= invalid_from_) snapshots_.pop_back();
  if (snapshots_.empty()) {
    state_ = State();
    return invalid_from_ = -kNever;
  }
  state_ = snapshots_.back().state;
  const double first = std::min(snapshots_.back().next, invalid_from_);
  snapshots_.pop_back();
  return invalid_from_ = std::max(first, std::nextafter(state_.stamp, kNever));
}

LinkResult Link::feed(LinkModel model, double stamp, double value, double sigma, bool is_reversed,
                      double speed) {
  if (std::floor(stamp / kSnapshotInterval) > std::floor(state_.stamp / kSnapshotInterval))
    snapshots_.push_back({state_, stamp});
  const double dt = state_.count > 0.0 ? stamp - state_.stamp : 0.0;
  state_.stamp = stamp;
  state_.count += 1.0;
  LinkResult result;
  if (model == LinkModel::kRanges) {
    result.asymmetry = static_cast<float>(state_.asymmetry.update(stamp, value, sigma, is_reversed, speed));
    result.stale = state_.staleness.update(stamp, value - result.asymmetry, sigma, speed);
    return result;
  }
  // Whitening a series with correlation rho leaves each value (1 - rho) / (1 + rho) of its information on the
  // mean. A new link also provides one fully independent value. It is spread over the first measurements as
  // 0.6 / n^2, which sums to about 1.
  const double step = dt * (speed + kShadowingDistance / kShadowingTime);
  state_.step += (step - state_.step) / std::clamp(state_.count - 1.0, 1.0, kAveraged);
  const double share =
      std::tanh(state_.step / (2.0 * kShadowingDistance)) + 0.6 / (state_.count * state_.count);
  result.correlated = static_cast<float>(1.0 / std::min(share, 1.0));
  return result;
}

void Link::forget(double before) {
  while (!snapshots_.empty() && snapshots_.front().next < before) snapshots_.pop_front();
}

}  // namespace dgorl
