// The height of a robot between its height measurements.
#pragma once

#include <algorithm>
#include <cmath>
#include <vector>

namespace dgorl {

struct Height {
  double stamp, z, sigma;
};

// A gap lasts longer than this time [s], and than this many times the interval before it.
constexpr double kShortestHeightGap = 1.5, kHeightGapFactor = 3.0;

inline bool has_reported(const std::vector<Height>& rows, double until) {
  return !rows.empty() && rows.front().stamp <= until;
}

// Interpolates the sorted measurements up to `until` [s] linearly. An altimeter's error persists, so several
// measurements do not reduce the standard deviation. A robot that has not reported a height is on the ground.
inline Height height_at(const std::vector<Height>& rows, double stamp, double until) {
  constexpr double kClimb = 0.3;  // random walk of a height between its measurements [m/sqrt(s)]
  const auto end =
      std::partition_point(rows.begin(), rows.end(), [=](const Height& h) { return h.stamp <= until; });
  if (end == rows.begin()) return {stamp, 0.0, 0.0};
  const auto after =
      std::partition_point(rows.begin(), end, [=](const Height& h) { return h.stamp < stamp; });
  const Height &first = after == rows.begin() ? *after : after[-1], &last = after == end ? after[-1] : *after;
  const double gap = last.stamp - first.stamp, since = stamp - first.stamp,
               share = gap > 0.0 ? since / gap : 0.0;
  const double sigma = first.sigma + share * (last.sigma - first.sigma);
  return {stamp, first.z + share * (last.z - first.z),
          std::sqrt(sigma * sigma + kClimb * kClimb * std::abs(since) * (1.0 - share))};
}

// Returns the variance [m^2] of what the gaps that end between two times [s] may hide. The source may have
// restarted during one, so the change across it may be no climb, and a climb may not have been counted.
inline double variance_of_gaps(const std::vector<Height>& rows, double from, double to) {
  constexpr double kUsualClimb = 0.5;    // [m/s]
  constexpr double kLargestSigma = 3.0;  // The tracker cannot follow a wider offset [m].
  const auto is_earlier = [=](const Height& h) { return h.stamp <= from; };
  double variance = 0.0;
  for (auto row = std::partition_point(rows.begin(), rows.end(), is_earlier);
       row != rows.end() && row->stamp <= to; ++row) {
    if (row - rows.begin() < 2) continue;
    const double silence = row->stamp - row[-1].stamp;
    if (silence <= std::max(kShortestHeightGap, kHeightGapFactor * (row[-1].stamp - row[-2].stamp))) continue;
    const double sigma = std::min(std::hypot(kUsualClimb * silence, row->z - row[-1].z), kLargestSigma);
    variance += sigma * sigma;
  }
  return variance;
}

}  // namespace dgorl
