// Reads the measurements of a component for the tracker.
#pragma once

#include "dgorl/tracking/observation.hpp"

namespace dgorl {

// Each method covers the times after `from` up to and including `to` [s], and uses only what was known at
// `to`.
class Reader {
 public:
  // The lags of the best hypothesis of `start` are the points at which those of all hypotheses are
  // linearized.
  Reader(const Component& component, const Mixture& start);

  // Returns every number that the tracker reads for these times, so that equal inputs give equal results.
  std::vector<double> inputs(double from, double to) const;
  // Returns the scalar measurements that the poses of the mixture's members have reached.
  std::vector<Observation> observations(const Mixture& mixture, double from, double to) const;
  std::vector<PoseObservation> poses(const Mixture& mixture, double from, double to) const;
  // Returns the newest range of each link with a member whose odometry `is_missing` at the time `now`. The
  // poses of these members must have been predicted to that time. `robots` is as in Tracker::publish.
  std::vector<Observation> without_odometry(const Mixture& mixture, const std::vector<std::string>& robots,
                                            const std::vector<char>& is_missing, double from,
                                            double now) const;

 private:
  template <class Visit>
  void for_each_row(double from, double to, const Visit& visit) const;
  int member_at(const End& end) const;
  SensorPlace place(const Mixture& mixture, int member, double stamp, int source) const;
  Observation observe(int source, const Measurement& row, SensorPlace a, SensorPlace b, double to) const;

  const Component& component_;
  std::vector<int> members_;  // by the number of a segment
  std::vector<double> lags_, delays_;
};

}  // namespace dgorl
