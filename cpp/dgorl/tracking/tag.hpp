// The tracker of a tag, which is a radio without odometry. It is a mixture of its own in the frame of the
// members, with their link model. It reads the members' poses and never corrects them.
#pragma once

#include "dgorl/tracking/moments.hpp"
#include "dgorl/tracking/observation.hpp"

namespace dgorl {

// A measurement of a tag by a member, without the errors that the members' calibration explains.
struct Sighting {
  Observation z;  // Its end `a` is the member.
  int member;
  Pose sensor;
  double offset_variance;  // of the tag's own range offset, or NaN if the members know nothing about offsets
};

// Returns where the members' sensors were, according to the best hypothesis.
class SensorLocator {
 public:
  explicit SensorLocator(const Mixture& members) : members_(members), doubts_(members.size()) {}

  Sighting locate(Observation z, bool has_several_antennas);

 private:
  struct Doubt {
    double position = NAN, heading = NAN;  // variances, over all hypotheses
  };

  const Mixture& members_;
  std::vector<Doubt> doubts_;
};

// One mode of the position and velocity of a tag.
struct TagMode {
  double share;
  Vector2 position, velocity;
  Matrix2 covariance;
};

class Tag {
 public:
  // Starts a tag that may be anywhere. `members` is the model of the members' tracker.
  Tag(const TrackerModel& members, std::string name, double top_speed, double stamp);

  // Starts the tag from a known state, as for a robot whose odometry has just ended.
  void start_from(const TagMode& known);
  // Applies a sighting. They must come in time order.
  void observe(Sighting sighting);
  // Moves the tag to a time [s], which ends a keyframe interval or an update.
  void conclude(double stamp);
  // Splits the hypotheses that are too wide, and adds the other positions that fit the newest sightings.
  void branch();
  // Drops the links that have been silent since before this time [s].
  void forget_links(double before);

  bool is_found() const { return !mixture_.hypotheses.empty(); }
  // Returns the moments of all hypotheses, followed by those of each distinct mode if there are several.
  std::vector<TagMode> modes() const;
  // Returns how many of the members' antennas and cameras have just measured the tag.
  int count_observers() const { return static_cast<int>(newest_.size()); }
  // Whether its position has predicted the sightings for long enough.
  bool is_confirmed() const;
  // Whether most of the recent sightings were not steady, as Verdict defines it.
  bool is_contradicted() const { return misfits_ > 0.5 * sightings_; }

  std::string name;
  double since;                 // Only later sightings [s] are used.
  double measured = -INFINITY;  // the time of the last sighting [s]
  int jumps = 0;  // how often it has been found or its position has jumped since the last checkpoint

 private:
  void add_hypothesis(const TagMode& at, double weight);
  // Whether all of the newest sightings come from one member.
  bool has_one_observer() const;
  void predict(double stamp);
  void reflect();
  void split();
  void search();

  Mixture mixture_;
  double speed_variance_, stamp_, found_at_ = -INFINITY;
  double offset_variance_ = NAN;
  std::vector<Sighting> newest_;            // of each link that has just been measured
  double sightings_ = 0.0, misfits_ = 0.0;  // fading counts
  Vector2 expected_ = Vector2::Zero();      // where the last conclusion's velocity has taken the tag
  Vector2 velocity_ = Vector2::Zero();
};

}  // namespace dgorl
