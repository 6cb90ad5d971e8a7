#include "dgorl/window/close_passes.hpp"

#include <Eigen/LU>
#include <algorithm>

namespace dgorl {

std::vector<ClosePass> find_close_passes(const std::vector<Window::Span>& spans, const Rows<3>& poses,
                                         std::int64_t oldest, double close) {
  std::vector<ClosePass> found;
  for (std::size_t a = 0; a < spans.size(); ++a)
    for (std::size_t b = a + 1; b < spans.size(); ++b) {
      const Window::Span &one = spans[a], &other = spans[b];
      const auto distance = [&](std::int64_t k) {
        return (poses.row(other.offset + k - other.first) - poses.row(one.offset + k - one.first))
            .head<2>()
            .norm();
      };
      const std::int64_t end = std::min(one.first + one.count, other.first + other.count);
      for (std::int64_t k = std::max({oldest, one.first, other.first}) + 1; k < end; ++k)
        if (const double d = distance(k);
            d < close && d <= distance(k - 1) && (k + 1 == end || d < distance(k + 1)))
          found.push_back({d, a, b, k});
    }
  std::stable_sort(found.begin(), found.end(),
                   [](const ClosePass& a, const ClosePass& b) { return a.distance < b.distance; });
  return found;
}

}  // namespace dgorl
