// The mean and covariance of a mixture, which the tracker publishes.
//
// Hypotheses whose poses agree within three standard deviations form a mode. The model is not exact, so
// unlikely modes get more weight than it gives them.
#pragma once

#include "dgorl/tracking/mixture.hpp"
#include "dgorl/window/update.hpp"

namespace dgorl {

// The hypotheses that enter the published poses: all of one mixture, followed by any of its replicas.
struct Pool {
  struct Entry {
    const Mixture* mixture;
    const Hypothesis* hypothesis;
    double share;
  };

  // Starts with the published shares of a mixture.
  explicit Pool(const Mixture& mixture);
  const Mixture& leader() const { return *entries.front().mixture; }
  std::vector<double> shares() const;

  std::vector<Entry> entries;
};

// Returns the mean pose of each member in the common frame, followed by that of the world if it is known.
std::vector<Pose> mean_poses(const Pool& pool);

// Returns each hypothesis's poses at the time `now` [s] in the mixture's frame, predicted where odometry is
// late. Unless the result `is_published`, it is that of a factor graph: without the lag, and in the scale of
// the ranges. A replica's hypotheses get the covariance of the track's best one, because their own only
// shows that they have half of the data.
struct Poses {
  Eigen::VectorXd mean;  // x, y and heading of each member, and then of the world
  Matrix covariance;
};
std::vector<Poses> poses_at(const Pool& pool, const Component& component, double now, bool is_published);

// Returns the moments of some poses with these shares.
Poses mix(const Poses* parts, const std::vector<double>& shares);

// Returns the published moments of a pool. Each replica has the spread of its own hypotheses on top of the
// track's covariance, so it never dilutes the track's own doubts.
Poses pool_moments(const std::vector<Poses>& parts, const Pool& pool);

// Groups the poses of a pool's hypotheses into distinct modes, each with its share. Returns none if all
// agree.
std::vector<std::pair<double, Poses>> find_modes(const std::vector<Poses>& parts, const Pool& pool);

// Expresses poses in the world frame if that is known, with the covariance of their right perturbations.
Team to_team(const Poses& poses, const Mixture& mixture);

// Returns the mean of some states that are no angles, and their second moment around it. The mean is that of
// the best hypothesis's odometry model, because a value between those of two models would fit neither. For
// the same reason, the height offsets are those of the best hypothesis.
std::pair<Eigen::VectorXd, Matrix> moments_of(const Mixture& mixture, const std::vector<int>& states);

}  // namespace dgorl
