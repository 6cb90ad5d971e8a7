#include "dgorl/tracking/moments.hpp"

#include <algorithm>
#include <numeric>

#include "dgorl/motion/relative.hpp"
#include "dgorl/tracking/first_turn.hpp"
#include "dgorl/tracking/observation.hpp"
#include "dgorl/tracking/obstacles.hpp"
#include "dgorl/tracking/pivots.hpp"

namespace dgorl {
namespace {

// No range shows the mean NLOS bias of a site's clutter. It is uncertain by this share of the typical one.
constexpr double kClutterSpread = 0.5;

// A smaller team with too long ranges gives the same measurements as wheels that all report too little. No
// weight would ever decide between such branches, so only the second moment of the other one is added.
// Measured relative poses give the scale.
void add_scale_ambiguity(const Mixture& mixture, const Hypothesis& h, Poses& poses) {
  const auto is_range = [](const TrackedLink& link) { return link.sigma > 0.0; };
  const auto is_pose = [&](const TrackedLink& link) {
    return link.key[0] == static_cast<std::int64_t>(mixture.model->sources.size());
  };
  if (std::none_of(mixture.links.begin(), mixture.links.end(), is_range) ||
      std::any_of(mixture.links.begin(), mixture.links.end(), is_pose))
    return;
  Vector2 center = Vector2::Zero();
  double scales = 0.0, count = 0.0;
  for (int k = 0; k < mixture.size(); ++k) {
    const int state = mixture.state_of(mixture.members[k].odometry[OdometryCalibration::kForward]);
    scales += h.gaussian.value(state);
    count += state != kNoState;
    center += poses.mean.segment<2>(x_state(k)) / mixture.size();
  }
  if (count == 0.0) return;
  Eigen::VectorXd change = Eigen::VectorXd::Zero(poses.mean.size());
  for (int k = 0; k < mixture.size(); ++k)
    change.segment<2>(x_state(k)) = poses.mean.segment<2>(x_state(k)) - center;
  const double of_wheels = mixture.model->wrong_scale_probability * square(scales / count);
  const double of_clutter = square(kClutterSpread * clutter_bias(*mixture.model, h));
  poses.covariance += (of_wheels + of_clutter) * change.lazyProduct(change.transpose());
}

// Returns for each hypothesis of a pool the index of the first one of its mode. A wide mode that covers the
// best hypothesis doubts the odometry, and offers no other pose to choose.
std::vector<std::size_t> label_modes(const Pool& pool) {
  const Mixture& leader = pool.leader();
  std::vector<std::size_t> out = leader.modes();
  for (std::size_t k = 1; k < out.size(); ++k) {
    const bool is_first = out[k] == k;
    if (is_first && leader.pose_distance(leader.hypotheses[k], leader.best()) <= kSameMode) out[k] = 0;
    if (!is_first) out[k] = out[out[k]];
  }
  const auto covers = [&](std::size_t one, std::size_t other) {
    return leader.planar_distance(*pool.entries[one].hypothesis, *pool.entries[other].hypothesis,
                                  leader.size()) <= kSameMode;
  };
  for (std::size_t k = out.size(); k < pool.entries.size(); ++k) {
    std::size_t first = 0;
    while (first < k && (out[first] != first || !covers(first, k))) ++first;
    out.push_back(first == k && covers(k, 0) ? 0 : first);
  }
  return out;
}

}  // namespace

Pool::Pool(const Mixture& mixture) {
  const std::vector<double> own = mixture.shares();
  for (std::size_t k = 0; k < own.size(); ++k) entries.push_back({&mixture, &mixture.hypotheses[k], own[k]});
}

std::vector<double> Pool::shares() const {
  std::vector<double> out;
  for (const Entry& entry : entries) out.push_back(entry.share);
  return out;
}

std::vector<Pose> mean_poses(const Pool& pool) {
  std::vector<Pose> out;
  for (int k = 0; k < pool.leader().poses(); ++k) {
    const double heading = pool.leader().best().gaussian[heading_state(k)];
    Vector3 mean(0.0, 0.0, heading);
    for (const Pool::Entry& entry : pool.entries) {
      const Gaussian& g = entry.hypothesis->gaussian;
      mean += entry.share * Vector3(g[x_state(k)], g[y_state(k)], wrap(g[heading_state(k)] - heading));
    }
    out.emplace_back(mean.data());
  }
  return out;
}

std::vector<Poses> poses_at(const Pool& pool, const Component& component, double now, bool is_published) {
  const Mixture& leader = pool.leader();
  const int count = leader.poses();
  std::vector<SensorPlace> places;
  std::vector<UncertainMotion> forecasts(count);
  std::vector<TurnSource> sources(count, TurnSource::kOdometry);
  for (int k = 0; k < count; ++k) {
    SensorPlace& place = places.emplace_back(SensorPlace{k});
    if (k == leader.size() || leader.members[k].is_beacon) continue;
    const Segment& segment = *component.members[k].segment;
    const double reached = leader.members[k].stamp, lag = leader.calibration_of(leader.best(), k).lag;
    if (reached < now) forecasts[k] = segment.predict(now, component.motion);
    sources[k] = segment.turn_source(segment.uses_gyro(reached), reached);
    if (!is_published) continue;
    place.twist = segment.recent_twist(reached, std::clamp(lag, 0.1, 1.0 / kKeyframesPerSecond));
    place.turn_scale = OdometryCalibration::turn_scale_of(place.twist, segment.uses_gyro(reached));
  }
  std::vector<Poses> out;
  Recycled<LinearForm> rows(count_states(count));
  std::vector<int> probed;
  Matrix with_probes(count_states(count), leader.size());
  std::vector<double> product;
  out.reserve(pool.entries.size());
  for (const Pool::Entry& entry : pool.entries) {
    const Mixture& mixture = *entry.mixture;
    const Hypothesis& h = *entry.hypothesis;
    probed.clear();
    for (int k = 0; k < mixture.size() && is_published; ++k)
      if (mixture.members[k].turn_probe != kNoState) probed.push_back(k);
    product.resize(h.gaussian.size());
    Poses poses{Eigen::VectorXd(count_states(count)), Matrix::Zero(count_states(count), count_states(count))};
    for (int k = 0; k < count; ++k) {
      SensorPose body = locate_sensor(mixture, h, places[k], kNoParameter, false);
      Vector3 ahead = forecasts[k].delta.vec();
      if (!ahead.isZero(0.0))
        ahead = mixture.calibration_of(h, k)
                    .with_turn_from(sources[k])
                    .corrected_motion(ahead, now - mixture.members[k].stamp);
      if (h.choices.is_stalled(k)) ahead = in_stall(ahead, mixture.members[k].odometry_record.senses_turn);
      const Vector2 move = body.pose.rotate(ahead.head<2>());
      poses.mean.segment<3>(x_state(k)) = body.pose.vec() + Vector3(move.x(), move.y(), ahead.z());
      for (int axis = 0; axis < 3; ++axis) {
        rows[pose_state(k, axis)].size = 0;
        const double by_heading = axis < 2 ? quarter_turn(move)[axis] : 0.0;
        for (int j = 0; j < body.rows[axis].size; ++j)
          rows[pose_state(k, axis)].add(body.rows[axis].index[j],
                                        body.rows[axis].factor[j] + by_heading * body.rows[2].factor[j]);
      }
      poses.covariance.block<3, 3>(x_state(k), x_state(k)) =
          rotate_covariance(poses.mean[heading_state(k)], forecasts[k].covariance);
      if (is_published && k < mixture.size())
        poses.covariance.block<2, 2>(x_state(k), x_state(k)) += spread_around_antenna(h, component, k);
    }
    if (mixture.is_replica) {
      out.push_back({std::move(poses.mean), out.front().covariance});
      continue;
    }
    for (int i = 0; i < count_states(count); ++i) {
      h.gaussian.times(rows[i], product.data());
      for (std::size_t j = 0; j < probed.size(); ++j)
        with_probes(i, j) = product[mixture.members[probed[j]].turn_probe];
      for (int j = 0; j <= i; ++j)
        poses.covariance(j, i) = poses.covariance(i, j) += rows[j].dot(product.data());
    }
    for (std::size_t j = 0; j < probed.size(); ++j)
      poses.covariance += weigh_other_turn_scales(mixture, h, probed[j]) *
                          with_probes.col(j).lazyProduct(with_probes.col(j).transpose());
    if (is_published) add_scale_ambiguity(mixture, h, poses);
    out.push_back(std::move(poses));
  }
  return out;
}

Poses mix(const Poses* parts, const std::vector<double>& shares) {
  const Eigen::VectorXd& first = parts->mean;
  Poses out{Eigen::VectorXd::Zero(first.size()), Matrix::Zero(first.size(), first.size())};
  Eigen::VectorXd offset(first.size());
  for (std::size_t k = 0; k < shares.size(); ++k) {
    offset = parts[k].mean - first;
    for (Eigen::Index heading = heading_state(0); heading < offset.size(); heading += kPoseStates)
      offset[heading] = wrap(offset[heading]);
    out.mean += shares[k] * offset;
    out.covariance += shares[k] * (parts[k].covariance + offset.lazyProduct(offset.transpose()));
  }
  out.covariance -= out.mean.lazyProduct(out.mean.transpose());
  out.mean += first;
  return out;
}

Poses pool_moments(const std::vector<Poses>& parts, const Pool& pool) {
  std::vector<Poses> mixtures;
  std::vector<double> totals;
  for (std::size_t first = 0, last = 0; first < parts.size(); first = last) {
    std::vector<double> shares;
    while (last < parts.size() && pool.entries[last].mixture == pool.entries[first].mixture)
      shares.push_back(pool.entries[last++].share);
    totals.push_back(std::accumulate(shares.begin(), shares.end(), 0.0));
    for (double& share : shares) share /= totals.back();
    mixtures.push_back(mix(&parts[first], shares));
    if (first > 0) mixtures.back().covariance += mixtures.front().covariance - parts[first].covariance;
  }
  return mix(mixtures.data(), totals);
}

std::vector<std::pair<double, Poses>> find_modes(const std::vector<Poses>& parts, const Pool& pool) {
  const std::vector<std::size_t> mode_of = label_modes(pool);
  std::vector<std::pair<double, Poses>> modes;
  if (*std::max_element(mode_of.begin(), mode_of.end()) == 0) return modes;
  const std::vector<double> shares = pool.shares();
  // Replicas only add modes. They lack the track's unlikely choices, so the odds of its modes stay its own.
  const std::size_t count = pool.leader().hypotheses.size();
  std::vector<double> of_track(parts.size());
  double known = 0.0;
  for (std::size_t k = 0; k < parts.size(); ++k) {
    if (k < count) of_track[mode_of[k]] += shares[k];
    if (mode_of[k] < count) known += shares[k];
  }
  const double factor = known / std::accumulate(of_track.begin(), of_track.end(), 0.0);
  for (std::size_t first = 0; first < parts.size(); ++first) {
    if (mode_of[first] != first) continue;
    std::vector<Poses> own;
    std::vector<double> weights;
    for (std::size_t k = first; k < parts.size(); ++k) {
      if (mode_of[k] != first) continue;
      own.push_back(parts[k]);
      weights.push_back(shares[k]);
    }
    const double total = std::accumulate(weights.begin(), weights.end(), 0.0);
    for (double& weight : weights) weight /= total;
    modes.emplace_back(first < count ? factor * of_track[first] : total, mix(own.data(), weights));
  }
  std::stable_sort(modes.begin(), modes.end(),
                   [](const auto& a, const auto& b) { return a.first > b.first; });
  return modes;
}

Team to_team(const Poses& poses, const Mixture& mixture) {
  const bool has_world = mixture.has_world;
  const int count = static_cast<int>(poses.mean.size()) / kPoseStates;
  const int world = x_state(count - 1);
  const Pose frame = has_world ? Pose(&poses.mean[world]) : Pose();
  Team team{{}, poses.covariance};
  Matrix& covariance = team.covariance;
  for (int k = 0; k < count; ++k) {
    const int x = x_state(k);
    const Pose pose(&poses.mean[x]);
    const Vector2 apart = pose.position() - frame.position(),
                  position = mixture.anchor + frame.unrotate(apart);
    team.poses.emplace_back(position.x(), position.y(), wrap(pose.theta - frame.theta));
    Matrix3 by_own = Matrix3::Identity(), by_world = -by_own;
    by_own.topLeftCorner<2, 2>() = pose.rotation().transpose();
    by_world.topRightCorner<2, 1>() = -quarter_turn(apart);
    if (has_world) {
      covariance.middleRows<3>(x) += by_world.lazyProduct(covariance.middleRows<3>(world)).eval();
      covariance.middleCols<3>(x) += covariance.middleCols<3>(world).lazyProduct(by_world.transpose()).eval();
    }
    covariance.middleRows<3>(x) = by_own.lazyProduct(covariance.middleRows<3>(x)).eval();
    covariance.middleCols<3>(x) = covariance.middleCols<3>(x).lazyProduct(by_own.transpose()).eval();
  }
  covariance = (0.5 * (covariance + covariance.transpose())).eval();
  if (has_world) team.poses.back() = Pose();
  return team;
}

std::pair<Eigen::VectorXd, Matrix> moments_of(const Mixture& mixture, const std::vector<int>& states) {
  const std::vector<double> shares = mixture.shares();
  const auto size = static_cast<Eigen::Index>(states.size());
  Eigen::VectorXd mean = Eigen::VectorXd::Zero(size), offset(size);
  Matrix covariance = Matrix::Zero(size, size);
  double total = 0.0;
  for (std::size_t k = 0; k < shares.size(); ++k) {
    const Hypothesis& h = mixture.hypotheses[k];
    if (h.choices.team_model != mixture.best().choices.team_model) continue;
    total += shares[k];
    for (Eigen::Index i = 0; i < size; ++i) mean[i] += shares[k] * h.gaussian[states[i]];
  }
  mean /= total;
  for (Eigen::Index i = 0; i < size; ++i)
    if (std::count(mixture.height_states.begin(), mixture.height_states.end(), states[i]) > 0)
      mean[i] = mixture.best().gaussian[states[i]];
  for (std::size_t k = 0; k < shares.size(); ++k) {
    const Gaussian& g = mixture.hypotheses[k].gaussian;
    for (Eigen::Index i = 0; i < size; ++i) offset[i] = g[states[i]] - mean[i];
    for (Eigen::Index i = 0; i < size; ++i)
      for (Eigen::Index j = 0; j < size; ++j)
        covariance(j, i) += shares[k] * (g.covariance(states[i], states[j]) + offset[i] * offset[j]);
  }
  return {mean, covariance};
}

}  // namespace dgorl
