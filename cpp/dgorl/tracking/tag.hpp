// The tracker of a tag, which is a radio without odometry. It is a mixture of its own in the frame of the
// members, with their link model. It reads the members' poses and never corrects them.
//
// A tag's velocity is a Gauss-Markov process whose standard deviation is half of its top speed. New
// hypotheses come from the circle of the shortest range, and from the mirror image of the best hypothesis.
#pragma once

#include <array>
#include <optional>

#include "dgorl/tracking/moments.hpp"
#include "dgorl/tracking/reader.hpp"
#include "dgorl/tracking/tag_checks.hpp"

namespace dgorl {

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
  // Applies a sighting. They must come in time order. An anchor is a sensor that never moves.
  void observe(Sighting sighting, bool is_of_anchor);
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
  // Whether most of the recent sightings were not steady, as Verdict defines it, or its only bearing is off.
  bool is_contradicted() const;
  // Whether a mirror image fits the newest sightings equally well.
  bool can_flip() const { return mirror_line().has_value(); }

  std::string name;
  double measured = -INFINITY;  // the time of the last sighting [s]
  int jumps = 0;  // how often it has been found or its position has jumped since the last checkpoint
  TagChecks checks;

 private:
  void add_hypothesis(const TagMode& at, double weight);
  // Whether all of the newest sightings come from one member.
  bool has_one_observer() const;
  // Returns a pose whose x axis is the line in which the newest sightings are symmetric, if there is one.
  std::optional<Pose> mirror_line() const;
  // Returns the cost [nats] of having moved from the best hypothesis to another position.
  double reach_cost(const Vector2& position) const;
  // Adds the branches in which an error begins or ends that the sighting shares with all others of its kind
  // and its member, and shifts the sighting by that error.
  void branch_on_shared_error(const Sighting& sighting);
  void predict(double stamp);
  void correct_with(const Sighting& sighting);
  void reflect();
  void split();
  void search();

  Mixture mixture_;
  std::array<std::shared_ptr<const TrackerModel>, 2>
      models_;  // for members with one antenna, and with several
  double speed_variance_, stamp_, found_at_ = -INFINITY;
  double offset_variance_ = NAN;
  std::vector<Sighting> newest_;            // of each link that has just been measured
  double sightings_ = 0.0, misfits_ = 0.0;  // fading counts
  double doubted_ = 0.0;                    // for how long [s] the best hypothesis may have been wrong
  bool is_doubted_ = false;  // whether a sighting since the last conclusion has given a reason for that
  bool is_agile_ = false;    // whether the prediction allows for larger accelerations
  Vector2 expected_ = Vector2::Zero();  // where the last conclusion's velocity has taken the tag
  Vector2 velocity_ = Vector2::Zero();
};

}  // namespace dgorl
