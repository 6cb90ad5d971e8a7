#include "dgorl/links/asymmetry.hpp"

#include <algorithm>
#include <cmath>

namespace dgorl {
namespace {

constexpr double kMaxPairGap = 1.0;  // Ranges that are further apart [s] are not compared.
constexpr int kLeastPairs = 3;       // With fewer pairs, one outlier would decide the median.

}  // namespace

double Asymmetry::update(double stamp, double range, double sigma, bool is_reversed, double speed) {
  const double sign = is_reversed ? -1.0 : 1.0;
  const Sample& opposite = newest_[!is_reversed];
  newest_[is_reversed] = {stamp, range};
  if (const double gap = stamp - opposite.stamp; gap <= kMaxPairGap) {
    halves_[count_++ % kKept] = static_cast<float>(sign * (range - opposite.range) / 2.0);
    auto sorted = halves_;
    const auto size = std::min<std::int64_t>(count_, kKept);
    std::nth_element(sorted.begin(), sorted.begin() + size / 2, sorted.begin() + size);
    // An error that noise or motion could explain averages out between the directions, and needs no
    // correction.
    const double median = sorted[size / 2], usual = 1.5 * sigma + speed * gap / 2.0;
    if (count_ <= kKept || std::abs(median - settled_) <= usual) settled_ = median;
    error_ = count_ >= kLeastPairs && std::abs(settled_) > usual ? settled_ : 0.0;
  }
  return sign * error_;
}

}  // namespace dgorl
