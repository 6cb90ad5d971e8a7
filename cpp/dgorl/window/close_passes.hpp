// Detects events that can give a sliding window a second optimum: close passes, robots that start moving, and
// odometry gaps.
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

// Statistics of one member's odometry steps.
struct Steps {
  double initial_distance = 0.0,
         longest = 0.0;  // distance of the first few steps, and of the longest step [m]
  // Heading information [1/rad^2]: the minimum over the steps since a given keyframe, and the median over all
  // steps.
  double min_information = std::numeric_limits<double>::infinity(), median_information = 0.0;
  std::int64_t weakest_pose = 0;  // index of the pose at which the step with that minimum ends
};

// Computes these statistics. `initial_steps` is the number of steps in `initial_distance`, and `since` is the
// keyframe from which the minimum information is taken.
Steps steps_of(const Window& window, std::size_t member, std::int64_t initial_steps, std::int64_t since);

}  // namespace dgorl
