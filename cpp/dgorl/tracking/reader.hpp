// Reads the measurements of a component for the tracker.
#pragma once

#include "dgorl/tracking/medians.hpp"
#include "dgorl/tracking/observation.hpp"

namespace dgorl {

// A range or a bearing between a member and a radio without odometry.
struct Sighting {
  Observation z;                      // Its end `a` is the member.
  int radio, member;                  // An anchor that is no member has -1 minus the index of its own radio.
  bool has_several_antennas = false;  // whether the member measures ranges from several places
  double boresight = NAN;        // the direction in the body frame [rad] that a mirrored bearing sensor faces
  bool starts_in_front = false;  // see Radio
  // SensorLocator adds the pose of the sensor, and the variance of the tag's own range offset if the members
  // know anything about offsets.
  Pose sensor = {};
  double offset_variance = NAN;

  bool is_mirrored() const { return !std::isnan(boresight); }
  // Returns the direction in the members' frame in which a mirrored sensor faces.
  Vector2 ahead() const { return sensor.rotate({std::cos(boresight), std::sin(boresight)}); }
  // Returns the true minus the reported bearing of a position, which is zero unless that is mirrored.
  double mirror_angle(const Vector2& position) const {
    const bool is_behind = is_mirrored() && (position - sensor.position()).dot(ahead()) < 0.0;
    return is_behind ? wrap(kPi + 2.0 * (boresight - z.value)) : 0.0;
  }
};

// Each method covers the times after `from` up to and including `to` [s], and uses only what was known at
// `to`.
class Reader {
 public:
  // The lags of the best hypothesis of `start` are the points at which those of all hypotheses are
  // linearized.
  Reader(const Component& component, const Mixture& start);

  // Returns every number that the tracker reads for these times, so that equal inputs give equal results.
  std::vector<double> inputs(double from, double to) const;
  // Returns the median of each link's scalar measurements that odometry covers, ordered by source and time. A
  // bearing changes too fast for that, and is its own median.
  std::vector<Median> medians(const Mixture& mixture, double from, double to) const;
  // Removes and returns the medians that the poses of the mixture's members have reached.
  std::vector<Observation> take_reached(const Mixture& mixture, std::vector<Median>& medians,
                                        double to) const;
  std::vector<PoseObservation> poses(const Mixture& mixture, double from, double to) const;
  // Returns the fixes and the known initial poses.
  std::vector<FixObservation> fixes(const Mixture& mixture, double from, double to) const;
  // Returns the sightings in time order.
  std::vector<Sighting> sightings(const Mixture& mixture, double from, double to) const;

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
  // Adapts a measurement between the members `a` and `b` to a mixture with height offsets.
  void consider_offsets(const Mixture& mixture, const Measurement& row, int a, int b, double to,
                        Observation& z) const;

  const Component& component_;
  std::vector<int> members_;              // by the number of a segment
  std::vector<std::vector<int>> radios_;  // for each source, by the number of a robot in its table
  std::vector<double> lags_, delays_;
};

}  // namespace dgorl
