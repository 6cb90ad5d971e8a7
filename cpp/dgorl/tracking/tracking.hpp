// The tracking filter, which tests each measurement after a checkpoint against its prediction before using
// it.
#pragma once

#include <map>

#include "dgorl/calibration/derivatives.hpp"
#include "dgorl/tracking/link_test.hpp"
#include "dgorl/tracking/team_filter.hpp"
#include "dgorl/window/window.hpp"

namespace dgorl {

// Identifies a link: its source, both members and its pair of antennas. Relative poses come after the last
// source, with one link for each axis.
using LinkKey = std::array<std::int64_t, 4>;
using LinkTests = std::map<LinkKey, LinkTest>;

// How the measurements of one source are tested.
struct SourceParameters {
  double nlos_share;  // see Innovation
  // The standard deviations are raised by this factor, because successive errors are correlated. A single
  // measurement is tested without it.
  double inflation;
};

// The state of a component at a checkpoint. Its members' last poses are those from which the filter starts.
struct TrackingStart {
  double stamp;
  Matrix covariance;      // see TeamFilter
  RowMatrix sensitivity;  // see TeamFilter
  RowMatrix root;         // the derivatives of the calibration parameters by the same independent errors
  ParameterRoles roles;   // the rows of `root`
  std::vector<SourceParameters> sources;
  LinkTests links = {};
  // For each member, the time [s] since which it is set aside, or infinity.
  std::vector<double> aside_since = {};
};

struct TrackingResult {
  std::vector<Pose>
      poses;          // for each pose of the window, the estimate from the measurements up to its interval
  Matrix covariance;  // of the newest poses, given the calibration
  Matrix considered;  // what the calibration's uncertainty adds at the current time
  LinkTests links;
  std::vector<double> aside_since;
  std::vector<RowKey> rejected;  // the measurements that the next checkpoint must not use
  // The sum over the links of the squared, normalized sum of their innovations, and the number of these
  // links.
  double misfit = 0.0, freedom = 0.0;
  bool is_linear = true;  // whether one linearization per measurement was accurate enough
};

// The filter's state after each keyframe, with the inputs that led to it. A run resumes from the last state
// whose inputs are unchanged, so the cache never affects a result. It serves one start and one calibration.
struct TrackingCache {
  TrackingCache();
  TrackingCache(const TrackingCache&) = delete;
  ~TrackingCache();
  struct Entry;
  std::vector<Entry> entries;
};

// Runs the filter over the measurements of a window after the start, and discards the rejected ones from it.
//
// A member whose links suggest a fault is set aside from the fault's onset on, and the filter runs again. Its
// measurements are then only tested, until they fit again. Members that cannot be told apart are all set
// aside.
TrackingResult track(Window& window, const TrackingStart& start, double now, TrackingCache& cache);

}  // namespace dgorl
