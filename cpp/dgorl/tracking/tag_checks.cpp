#include "dgorl/tracking/tag_checks.hpp"

#include <algorithm>

namespace dgorl {
namespace {

constexpr double kCheckSigmas = 3.0;  // The noise of a range explains this many standard deviations.
constexpr double kSpeedStep = 0.35;   // The rate of a range is taken over at least this time [s].
// An obstacle makes a range jump once, whereas motion changes it in every step.
constexpr int kSpeedSteps = 3;
constexpr double kTooFastFor = 3.0;  // The filter needs this time [s] to catch up with a tag that slows down.

// Beyond its noise, a range may be too short by the offsets of both radios, and too long by a body [m].
constexpr double kShortTolerance = 0.3, kLongTolerance = 0.75;
constexpr double kOwnOffset = 0.15;  // The offsets of the anchors differ by this much [m].
// A misfit is lasting after this time [s]. It stops counting at the second, so that it can end.
constexpr double kLastingMisfit = 2.0, kLongestMisfit = 7.0;
// Until a survey has been tested for long, a misfit is also lasting in this share of that time.
constexpr double kLastingShare = 0.3;
// The time of a single range that is too long counts with this weight, because obstacles do that for a while.
constexpr double kObstacleWeight = 0.1;
// A wrong survey fits by chance in some places, so the time in which a range fits counts with this weight.
constexpr double kRecoveryWeight = 0.25;
constexpr double kLongestCheckedGap = 1.0;  // One range stands for at most this time [s].
constexpr double kCurrentLink = 2.0;        // A link that has been silent for longer [s] is no evidence.
// Three ranges that fit reveal an error of a fourth. It takes four to show that it is not their own.
constexpr int kDetectingLinks = 3, kExcludingLinks = 4;

}  // namespace

void TagChecks::add(const Sighting& range, double residual) {
  const Observation& z = range.z;
  auto link = std::find_if(links_.begin(), links_.end(), [&](const Link& l) { return l.key == z.link[3]; });
  if (link == links_.end())
    link = links_.insert(link, {z.link[3], z.stamp, z.stamp, z.value, z.height, range.sensor.position()});
  newest_ = std::max(newest_, z.stamp);
  test_speed(*link, range);
  test_fit(*link, range, residual);
  link->stamp = z.stamp;
}

// No range changes faster than its two ends move. This holds wherever the sensor and the tag are.
void TagChecks::test_speed(Link& link, const Sighting& range) {
  const Observation& z = range.z;
  const double time = z.stamp - link.step_stamp, step = z.value - link.step_range;
  if (time < kSpeedStep) return;
  const double excess = std::abs(step) - top_speed_ * time - std::abs(z.height - link.step_height) -
                        (range.sensor.position() - link.step_sensor).norm();
  link.step_stamp = z.stamp;
  link.step_range = z.value;
  link.step_height = z.height;
  link.step_sensor = range.sensor.position();
  Run& run = link.run;
  if (excess <= 0.0 || run.is_rising != (step > 0.0)) run = {};
  if (excess <= 0.0) return;
  run = {run.steps + 1, step > 0.0, run.excess + excess, std::max(run.largest_excess, excess)};
  if (run.steps >= kSpeedSteps && run.excess - run.largest_excess > kCheckSigmas * z.sigma)
    too_fast_until_ = z.stamp + kTooFastFor;
}

// An offset of the tag's radio changes all residuals alike, and is harmless. But the filter also uses that
// offset to hide a range that is too short, and then takes the others for blocked.
TagChecks::Fit TagChecks::classify(const Observation& z, double residual) const {
  if (std::isnan(residual)) return Fit::kUnknown;
  double least = residual, most = residual;
  for (const Link& each : links_) {
    if (!is_current(each)) continue;
    least = std::fmin(least, each.residual);
    most = std::fmax(most, each.residual);
  }
  const double sigma = std::sqrt(square(z.sigma) + z.added_variance + z.added_slow_variance);
  const double shortest = -kShortTolerance - sigma, noise = kCheckSigmas * sigma;
  if (residual < shortest && most - residual > kOwnOffset + noise) return Fit::kShort;
  return residual - std::max(least, shortest) > kLongTolerance + noise ? Fit::kLong : Fit::kFits;
}

void TagChecks::test_fit(Link& link, const Sighting& range, double residual) {
  const Observation& z = range.z;
  if (is_too_fast()) link.misfit_s = 0.0;  // The anchors are not to blame for a filter that lags.
  link.residual = is_too_fast() ? NAN : residual;
  link.fit = classify(z, link.residual);
  if (link.fit == Fit::kUnknown) return;
  first_tested_ = std::min(first_tested_, z.stamp);
  double weight = link.fit == Fit::kFits ? -kRecoveryWeight : 1.0;
  if (link.fit == Fit::kLong) {
    int fitting = 0, long_ones = 0;
    for (const Link& each : links_) {
      fitting += is_current(each) && each.fit == Fit::kFits;
      long_ones += is_current(each) && each.fit == Fit::kLong;
    }
    if (long_ones <= 1 || fitting >= kDetectingLinks) weight = kObstacleWeight;
  }
  const double time = std::clamp(z.stamp - link.stamp, 0.0, kLongestCheckedGap);
  link.misfit_s = std::clamp(link.misfit_s + weight * time, 0.0, kLongestMisfit);
}

bool TagChecks::is_current(const Link& link) const { return newest_ - link.stamp <= kCurrentLink; }

bool TagChecks::has_anchor_misfit() const {
  const double lasting = std::clamp(kLastingShare * (newest_ - first_tested_), 0.0, kLastingMisfit);
  int misfits = 0, confirming = 0;
  for (const Link& each : links_) {
    if (!is_current(each)) continue;
    misfits += each.misfit_s > lasting;
    confirming += each.misfit_s <= lasting && each.fit == Fit::kFits;
  }
  return misfits > 0 && confirming < kExcludingLinks;
}

void TagChecks::forget(double before) {
  const auto is_silent = [&](const Link& each) { return each.stamp < before; };
  links_.erase(std::remove_if(links_.begin(), links_.end(), is_silent), links_.end());
}

}  // namespace dgorl
