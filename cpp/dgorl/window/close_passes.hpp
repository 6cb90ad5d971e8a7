// Finds the close passes in a sliding window, each of which can give it a second optimum.
#pragma once

#include "dgorl/window/window.hpp"

namespace dgorl {

// A close pass: a keyframe at which the distance between members a < b has a local minimum. The newest
// keyframe counts if the distance is still decreasing.
struct ClosePass {
  double distance;
  std::size_t a, b;
  std::int64_t keyframe;
};

// Returns the close passes after keyframe `oldest` with a distance below `close` [m], closest first.
std::vector<ClosePass> find_close_passes(const std::vector<Window::Span>& spans, const Rows<3>& poses,
                                         std::int64_t oldest, double close);

}  // namespace dgorl
