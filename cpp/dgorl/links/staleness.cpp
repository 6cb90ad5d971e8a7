#include "dgorl/links/staleness.hpp"

#include <algorithm>
#include <cmath>

namespace dgorl {
namespace {

constexpr double kRateSpan = 1.0;  // The rate of a range is measured over one to two such spans [s].
constexpr double kMaxGap = 2.0;    // After a longer gap [s], that rate is not known.
// Identical values are legitimate while the distance is constant. This many are stale once it should have
// changed by this many standard deviations.
constexpr int kLeastRepeats = 3;
constexpr double kStaleSigmas = 3.0;

}  // namespace

void Staleness::follow_rate(const Sample& sample, double sigma) {
  if (!has_samples_ || sample.stamp - last_.stamp > kMaxGap) older_ = recent_ = sample;
  if (sample.stamp - recent_.stamp >= kRateSpan) {
    older_ = recent_;
    recent_ = sample;
  }
  const double change = std::abs(sample.range - older_.range) - std::sqrt(2.0) * sigma;
  rate_ = std::max(change, 0.0) / std::max(sample.stamp - older_.stamp, kRateSpan);
}

StaleLabels Staleness::update(double stamp, double range, double sigma, double speed) {
  labels_ <<= 1U;
  if (has_samples_ && range == last_.range) {
    ++repeats_;
    expected_ += std::min(rate_, speed) * (stamp - last_.stamp);
  } else {
    follow_rate({stamp, range}, sigma);
    repeats_ = 0;
    expected_ = 0.0;
  }
  last_ = {stamp, range};
  has_samples_ = true;
  if (repeats_ >= kLeastRepeats && expected_ > kStaleSigmas * sigma)
    labels_ |= repeats_ >= kLabeledRanges ? ~0U : (1U << repeats_) - 1U;
  return labels_;
}

}  // namespace dgorl
