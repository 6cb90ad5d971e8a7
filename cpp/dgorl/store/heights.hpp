// The height of a robot between its height measurements.
#pragma once

#include <algorithm>
#include <cmath>
#include <vector>

namespace dgorl {

struct Height {
  double stamp, z, sigma;
};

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

}  // namespace dgorl
