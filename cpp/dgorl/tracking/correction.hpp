// Corrects a mixture with a measurement. Every meaning that the measurement may have is a branch.
//
// An error e across a link of length d lengthens its range by e^2 / 2d. Successive ranges share that error,
// so a correction counts its variance up to 20 times. Otherwise the ranges in a column would average it out,
// and seem to show the bearing.
//
// Innovations have Student's distribution, so a large one has less influence.
#pragma once

#include "dgorl/tracking/observation.hpp"

namespace dgorl {

// Even without a robust kernel, this many standard deviations may be an outlier.
constexpr double kAbsurd = 1e4;

enum class LinkUse { kClear, kBlocked, kOutlier, kUnused };

// A measurement minus its prediction, in the unit of its factor, and how it was most likely used.
struct LinkInnovation {
  double value = 0.0, variance = 0.0;
  LinkUse use = LinkUse::kUnused;
};

// The likeliest meaning of a measurement.
struct Verdict {
  bool is_clear = true;   // whether it came over a clear link
  bool is_steady = true;  // whether it continued a slow error or an NLOS bias of the usual size
  LinkInnovation innovation = {};
  double log_density = 0.0;  // given all earlier measurements, or zero if it is not used
};

// A scalar measurement continues its link's error, begins a new one, or is an outlier. Unless it `is_used`,
// it only feeds the fault test.
Verdict correct(Mixture& mixture, const Observation& observation, bool is_used);

// A relative pose is right or an outlier.
void correct(Mixture& mixture, const PoseObservation& observation, bool is_used);

// Returns the log density of Student's distribution.
double log_student(double x, double variance, double freedom);

// Applies a Kalman update with the gain P h' / `variance`, except to the states that are held.
void apply(const Mixture& mixture, Hypothesis& hypothesis, const double* gain, double innovation,
           double variance);

// Lets the statistics of the noise fade for some seconds, because floors, loads and surroundings change.
void fade_statistics(Mixture& mixture, double seconds);

// A hypothesis's estimates for one source. The first is a factor on a measurement's own variance.
double white_noise(const TrackerModel& model, const Hypothesis& hypothesis, std::size_t source);
double slow_variance(const TrackerModel& model, const Hypothesis& hypothesis, std::size_t source);

// The white noise of single measurements, with the effective number of samples behind it. It is at least
// their scatter, and more if they share their noise.
struct SingleNoise {
  double white, samples;
};
SingleNoise single_noise(const TrackerModel& model, const Hypothesis& hypothesis, std::size_t source);

}  // namespace dgorl
