// The tracker, which follows a component from one checkpoint to any later time.
#pragma once

#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/height_offsets.hpp"
#include "dgorl/tracking/replicas.hpp"
#include "dgorl/tracking/tag.hpp"

namespace dgorl {

// The time for which a member is set aside as faulty. Its measurements are then tested, but not used.
struct Aside {
  double since = INFINITY, detected = INFINITY, until = INFINITY;  // It cannot end before it was detected.
  double evidence = 0.0;  // the log likelihood ratio of the fault when it was detected
  bool holds_at(double stamp) const { return since <= stamp && stamp < until; }
};

// The innovation of one scalar measurement between the members `a` and `b`, in the unit of its source.
struct TracedMeasurement {
  // These sources measure `a` against the world. Their innovation is a distance [m].
  static constexpr int kFix = -1, kMapMatch = -2;
  double stamp;
  int source, a, b;
  double innovation, sigma;
  LinkUse use;
};

// Everything that the tracker knows at the time `stamp` [s].
struct Track {
  Mixture mixture;
  double stamp;
  std::vector<Aside> aside;
  // How often the pose of each pair has jumped since the last checkpoint. The diagonal is for the world
  // poses.
  Eigen::MatrixXi jumps;
  std::vector<Tag> tags = {};
  Replicas replicas = {};
  std::optional<std::vector<TracedMeasurement>> trace = {};  // Only Tracker::trace keeps one.

  // Applies a change to the mixture and to those of the replicas.
  template <class Change>
  void for_each_mixture(const Change& change) {
    change(mixture);
    for (Replica& replica : replicas) change(replica.mixture);
  }
  // Returns whether a measurement between two members at a time [s] is used, because neither is set aside.
  bool uses(int a, int b, double at) const { return !aside[a].holds_at(at) && !aside[b].holds_at(at); }
  // Returns the sum over the links of their squared, normalized sums of innovations since the last
  // checkpoint, and the number of these links. Weights cannot show that all hypotheses are wrong, but this
  // statistic can.
  std::pair<double, double> misfit() const;
  // Returns the sliding window of a component from `low` [s] on, with the poses and labels of the best
  // hypothesis appended to its own.
  Window window(Component component, double low) const;
  // Returns the track with which the marked members and parameters continue after a checkpoint.
  Track restarted(const std::vector<char>& members, const std::vector<char>& parameters,
                  bool keeps_world = true) const;
  // Returns the track that continues by odometry alone, with one Gaussian for each mixture.
  Track coasting() const;
};

// How the members and parameters of a new track continue those of an earlier one.
struct Continuation {
  std::vector<int> poses, parameters;  // the index of each in the earlier track, or -1 if it is new
  int anchor;                          // the continued pose relative to which the new ones are placed
};

// Returns a track that starts at `stamp` [s] with one hypothesis for each odometry model. `poses` holds
// the members' poses, and then one with the axes of the world if that is known. `covariance` refers to their
// right perturbations.
Track start_track(Mixture empty, const Eigen::VectorXd& poses, const Matrix& covariance, double stamp);

// Returns a track in which new members join every hypothesis of an `earlier` one. `poses` is as in
// `start_track`. `covariance` covers only the new poses, relative to the anchor.
Track join_track(const Track& earlier, const Continuation& continuation, const Mixture& empty,
                 const Eigen::VectorXd& poses, const Matrix& covariance);

// What an earlier track has estimated for a calibration parameter, `age` seconds ago.
struct Recalled {
  int parameter;
  double mean, variance, age;
};

// Applies such estimates to the parameters that have no state in a mixture yet.
void recall(Mixture& mixture, const std::vector<Recalled>& estimates);

// Poses whose errors are independent, each with the covariance of its right perturbation.
struct SeparatePoses {
  std::vector<Pose> poses;
  std::vector<Matrix3> covariances;
};

// The poses of a component at one time.
struct Published {
  Team team;
  // The share and the poses of each distinct mode, the likeliest first. There are none if all hypotheses
  // agree.
  std::vector<std::pair<double, Team>> modes;
  // The members, the world if it is known, and the modes of each of the track's tags, in a frame in which the
  // errors of the tags are independent. It is empty without tags.
  SeparatePoses with_tags;
  std::vector<std::vector<TagMode>> tags;
};

// Returns the pooled poses of a track and its replicas. A member whose odometry is missing has the position
// of its tag.
Published publish(const Track& track, const Component& component);

// How well the tracker has predicted one scalar measurement between the members `a` and `b`.
struct Score {
  int a, b;
  double log_density;  // given all earlier measurements, in the unit of its factor
  bool is_clear;       // whether it was most likely neither blocked nor an outlier
  double level;  // the log2 of the best hypothesis's largest factor on the odometry noise of both members
};

class Tracker {
 public:
  explicit Tracker(Track start) : start_(std::make_shared<const Track>(std::move(start))) {}

  std::shared_ptr<const Track> start() const;
  // Returns the track at the time `now` [s].
  //
  // A member whose links suggest a fault is set aside from the fault's onset on, and the tracker runs again.
  // Members that cannot be told apart are all set aside.
  std::shared_ptr<const Track> run(const Component& component, double now);
  // Returns the track at the time `now` [s] without its paths and labels, and the score of each measurement.
  // No member is set aside, so that the scores of different data can be compared.
  std::pair<Track, std::vector<Score>> score(const Component& component, double now) const;
  // Repeats a run, and returns the innovations of its scalar measurements, its fixes and its map matches.
  std::vector<TracedMeasurement> trace(const Component& component, double now) const;
  // Frees the cache, and packs the start until the next run. Old checkpoints take most of an agent's memory.
  void forget();

 private:
  // The track after a keyframe, with the inputs that led to it. A run resumes from the last one whose inputs
  // are unchanged, so the cache never affects a result.
  struct Entry {
    std::vector<double> inputs;
    std::shared_ptr<const Track> after;
  };

  std::shared_ptr<const Track> start_;
  bool is_packed_ = false;
  std::vector<Entry> cache_;
};

}  // namespace dgorl
