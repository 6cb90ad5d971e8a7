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
  // Returns the ranges and bearings between members and the other radios of the component, in time order,
  // each with the index of that radio. The member is the end `a`.
  std::vector<std::pair<int, Observation>> sightings(const Mixture& mixture, double from, double to) const;

 private:
  template <class Visit>
  void for_each_row(double from, double to, const Visit& visit) const;
  template <class Visit>
  void for_each_sighting(double from, double to, const Visit& visit) const;
  int member_at(const End& end) const;
  SensorPlace place(const Mixture& mixture, int member, double stamp, int source) const;
  // `a` and `b` are members or radios, whose antennas and heights are read.
  template <class A, class B>
  Observation observe(int source, const Measurement& row, const A& a, const B& b, double to) const;

  const Component& component_;
  std::vector<int> members_;              // by the number of a segment
  std::vector<std::vector<int>> radios_;  // for each source, by the number of a robot in its table
  std::vector<double> lags_, delays_;
};

}  // namespace dgorl
