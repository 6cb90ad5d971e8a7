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

Steps steps_of(const Window& window, std::size_t member, std::int64_t initial_steps, std::int64_t since) {
  const Window::Span& span = window.spans[member];
  Steps out;
  std::vector<double> information(span.count - 1);
  for (std::int64_t k = 0; k + 1 < span.count; ++k) {
    const std::size_t step = span.offset - member + k;
    const double length = window.delta[step].head<2>().norm();
    if (k < initial_steps) out.initial_distance += length;
    out.longest = std::max(out.longest, length);
    // The position is marginalized, because a turn early in a step also moves the step's end sideways.
    const Matrix3& joint = window.information[step];
    information[k] = joint.determinant() / joint.topLeftCorner<2, 2>().determinant();
    if (span.first + k >= since && information[k] < out.min_information) {
      out.min_information = information[k];
      out.weakest_pose = span.offset + k + 1;
    }
  }
  std::sort(information.begin(), information.end());
  if (!information.empty())
    out.median_information =
        0.5 * (information[(information.size() - 1) / 2] + information[information.size() / 2]);
  return out;
}

}  // namespace dgorl
