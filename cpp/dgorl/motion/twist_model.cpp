#include "dgorl/motion/twist_model.hpp"

#include <algorithm>
#include <cmath>

namespace dgorl {
namespace {

using Array = TwistModel::Array;

constexpr double kMinSampleDuration = 0.25;     // Shorter samples [s] are too noisy to use.
constexpr double kDefaultSampleDuration = 0.5;  // default sample duration [s]
constexpr double kDriftDuration = 4.0;          // An error that lasts this long [s] counts as drift.
constexpr double kPriorPairs = 4.0;   // The configured sigmas weigh as much as this many sample pairs.
constexpr std::size_t kMinPairs = 3;  // minimum number of sample pairs for a fit
constexpr double kTiny = 1e-12;       // [m^2/s^2, rad^2/s^2] gives a constant twist persistence 1
constexpr double kDecaySigma = 0.25;  // standard deviation of the fraction of an unusual twist that decays

struct Pair {
  Array last, next;  // twist of a sample's last row, and mean twist of the next sample
  int run;           // number of consecutive pairs that end with this one
};

// Returns the variance of the prediction error averaged over `count` samples, minus the part that the
// independent noise explains.
Array drift_variance(const std::vector<Pair>& pairs, const TwistModel& twists, int count) {
  Array gain = Array::Zero(), from_noise = Array::Zero();
  for (int j = 0; j < count; ++j) {
    gain = gain * twists.persistence + 1.0;
    from_noise += gain.square();
  }
  gain *= twists.persistence / count;
  from_noise *= twists.noise / (static_cast<double>(count) * count);
  // Sum the squared errors of the predicted mean over every run of `count` consecutive samples.
  Array sum = Array::Zero(), squares = Array::Zero();
  int windows = 0;
  for (std::size_t k = 0; k < pairs.size(); ++k) {
    if (pairs[k].run == 1) sum.setZero();
    sum += pairs[k].next;
    if (pairs[k].run > count) sum -= pairs[k - count].next;
    if (pairs[k].run < count) continue;
    const Array deviation = pairs[k + 1 - count].last - twists.mean;
    squares += (sum / count - twists.mean - gain * deviation).square();
    ++windows;
  }
  if (windows < count) return Array::Zero();
  return squares * (1.0 / windows + count / (static_cast<double>(windows) * windows)) - from_noise;
}

// Fits the mean, persistence, noise and drift to pairs of consecutive samples. `present` is the current
// twist.
void fit(TwistModel& twists, const std::vector<Pair>& pairs, const Array& present) {
  const double n = static_cast<double>(pairs.size());
  Array mean = Array::Zero(), from = Array::Constant(kTiny), both = from, rest = Array::Zero();
  for (const Pair& pair : pairs) mean += pair.next;
  mean /= n;
  for (const Pair& pair : pairs) {
    from += (pair.last - mean).square();
    both += (pair.last - mean) * (pair.next - mean);
  }
  // The data says nothing about a twist far from all samples. Add one virtual pair in which the current twist
  // persists, so that the prediction keeps such a twist.
  const Array novelty = (present - mean).square();
  from += novelty;
  both += novelty;
  // Fit each component by least squares.
  twists.mean = mean;
  twists.persistence = (both / from).max(0.0).min(1.0);
  for (const Pair& pair : pairs)
    rest += (pair.next - mean - twists.persistence * (pair.last - mean)).square();
  twists.noise = rest / (n - 2.0);
  // Estimate the drift from the errors that persist over 4 s. With few pairs, the configured sigmas dominate.
  const int count = std::max(2, static_cast<int>(std::lround(kDriftDuration / twists.length)));
  const double prior_share = kPriorPairs / (n + kPriorPairs);
  twists.drift = (twists.drift * prior_share * prior_share).max(drift_variance(pairs, twists, count));
  twists.drift += novelty * (kDecaySigma * novelty / from).square();
}

}  // namespace

void TwistHistory::append(const Step& step, bool measured) {
  if (!measured) {
    open_ = Sample();
    return;
  }
  if (open_.end <= open_.start) open_.start = step.start;
  open_.end = step.end;
  const Vector3 motion = log(step.delta);
  open_.mean += motion;
  open_.last = motion / (step.end - step.start);
  open_.position += 0.5 * (step.covariance(0, 0) + step.covariance(1, 1));
  open_.heading += step.covariance(2, 2);
  if (keyframe_before(step.end + kRounding) == keyframe_before(step.start + kRounding)) return;
  open_.mean /= open_.end - open_.start;
  samples_.push_back(open_);
  open_ = Sample();
}

void TwistHistory::forget(double stamp) {
  samples_.erase(samples_.begin(), std::find_if(samples_.begin(), samples_.end(),
                                                [stamp](const Sample& s) { return s.end > stamp; }));
}

TwistModel TwistHistory::twist_model(const Vector3& twist, double from, double stamp,
                                     const MotionModel& m) const {
  const Array prior(m.predicted_speed_sigma, m.predicted_speed_sigma, m.predicted_turn_rate_sigma);
  TwistModel twists{twist.array(),
                    Array::Ones(),
                    Array::Zero(),
                    prior.square(),
                    kDefaultSampleDuration,
                    square(m.position_per_second),
                    square(m.heading_per_second)};
  std::vector<Pair> pairs;
  double time = 0.0, position = 0.0, heading = 0.0;
  int used = 0, run = 0;
  const Sample* before = nullptr;
  const auto first = std::lower_bound(samples_.begin(), samples_.end(), stamp - kFitHistory,
                                      [](const Sample& s, double t) { return s.start < t; });
  for (auto sample = first; sample != samples_.end() && sample->end <= from; ++sample) {
    if (sample->end - sample->start < kMinSampleDuration) continue;
    run = before && sample->start <= before->end ? run + 1 : 0;
    if (run) pairs.push_back({before->last, sample->mean, run});
    before = &*sample;
    time += sample->end - sample->start;
    position += sample->position;
    heading += sample->heading;
    ++used;
  }
  if (pairs.size() < kMinPairs) return twists;
  twists.length = time / used;
  twists.position = position / time;
  twists.heading = heading / time;
  fit(twists, pairs, twist.array());
  return twists;
}

}  // namespace dgorl
