// Starts a track, and lets new members join one. Both append poses to the state of every hypothesis.
#include "dgorl/tracking/first_turn.hpp"
#include "dgorl/tracking/height_offsets.hpp"
#include "dgorl/tracking/obstacles.hpp"
#include "dgorl/tracking/tracker.hpp"
#include "dgorl/tracking/trials.hpp"

namespace dgorl {
namespace {

// Adds the covariance of the right perturbations of some poses.
void add_pose_covariance(Hypothesis& h, const std::vector<int>& poses, const Matrix& covariance) {
  const auto axes = [&](int k) {
    Matrix3 out = Matrix3::Identity();
    out.topLeftCorner<2, 2>() = h.pose(poses[k]).rotation();
    return out;
  };
  const int count = static_cast<int>(poses.size());
  for (int a = 0; a < count; ++a)
    for (int b = a; b < count; ++b) {
      const Matrix3 block = axes(a) * covariance.block<3, 3>(x_state(a), x_state(b)) * axes(b).transpose();
      for (int i = 0; i < 3; ++i)
        for (int j = a == b ? i : 0; j < 3; ++j)
          h.gaussian.add_covariance(pose_state(poses[a], i), pose_state(poses[b], j), block(i, j));
    }
}

Mixture join(const Mixture& earlier, const Continuation& continuation, Mixture mixture,
             const Eigen::VectorXd& poses, const Matrix& covariance) {
  const int n = mixture.size(), anchor = continuation.anchor;
  const std::optional<Mixture> unfolded = with_mirror_images(earlier);
  const Mixture& before = unfolded ? *unfolded : earlier;
  std::vector<int> added;
  for (int k = 0; k < mixture.poses(); ++k) {
    const int there = continuation.poses[k];
    if (there < 0) added.push_back(k);
    if (there < 0 || k == n) continue;
    mixture.members[k].odometry_record = before.members[there].odometry_record;
    mixture.members[k].height = before.members[there].height;
    mixture.members[k].stamp = before.members[there].stamp;
  }
  if (mixture.has_world)
    mixture.anchor = before.has_world ? before.anchor : Vector2(poses.segment<2>(x_state(n)));
  mixture.inherit(before, continuation.poses, continuation.parameters,
                  std::vector<char>(before.links.size(), 1));
  mixture.mirror = before.mirror;
  mixture.is_replica = before.is_replica;
  activate_height_offsets(mixture);

  const Pose origin =
      anchor == n ? Pose(mixture.anchor.x(), mixture.anchor.y(), 0.0) : Pose(&poses[x_state(anchor)]);
  for (Hypothesis& h : mixture.hypotheses) {
    std::vector<LinearForm> rows(count_states(mixture.poses()));
    for (int x = 0; x < count_states(mixture.poses()); ++x) rows[x].add(x, 1.0);
    const Pose base = h.pose(anchor);
    for (const int k : added) {
      const Vector2 arm = base.rotate(origin.unrotate(poses.segment<2>(x_state(k)) - origin.position()));
      h.set_pose(k, base.position() + arm, base.theta + poses[heading_state(k)] - origin.theta);
      for (int axis = 0; axis < 3; ++axis)
        rows[pose_state(k, axis)]
            .add(pose_state(anchor, axis), 1.0)
            .add(heading_state(anchor), axis < 2 ? quarter_turn(arm)[axis] : 0.0);
    }
    h.gaussian.transform(rows);
    add_pose_covariance(h, added, covariance);
  }
  return mixture;
}

}  // namespace

Track start_track(Mixture mixture, const Eigen::VectorXd& poses, const Matrix& covariance, double stamp) {
  const int n = mixture.size();
  if (mixture.has_world) mixture.anchor = poses.segment<2>(x_state(n));
  mixture.parameter_states.assign(mixture.model->parameters.size(), kNoState);
  Hypothesis& h = mixture.hypotheses.emplace_back(Hypothesis{Gaussian(poses)});
  h.sources.resize(mixture.model->sources.size());
  for (const SourceModel& source : mixture.model->sources) h.choices.is_cluttered |= source.starts_cluttered;
  std::vector<int> all;
  for (int k = 0; k < mixture.poses(); ++k) all.push_back(k);
  add_pose_covariance(h, all, covariance);
  split_by_odometry_model(mixture);
  activate_height_offsets(mixture);
  Replicas replicas = replicate(mixture);
  return {std::move(mixture),          stamp, std::vector<Aside>(n),
          Eigen::MatrixXi::Zero(n, n), {},    std::move(replicas)};
}

Track join_track(const Track& earlier, const Continuation& continuation, const Mixture& empty,
                 const Eigen::VectorXd& poses, const Matrix& covariance) {
  const int n = empty.size();
  Track out{join(earlier.mixture, continuation, empty, poses, covariance), earlier.stamp,
            std::vector<Aside>(n), Eigen::MatrixXi::Zero(n, n), earlier.tags};
  for (int k = 0; k < n; ++k)
    if (continuation.poses[k] >= 0) out.aside[k] = earlier.aside[continuation.poses[k]];
  for (const Replica& replica : earlier.replicas)
    out.replicas.push_back({join(replica.mixture, continuation, empty, poses, covariance), replica.misfit});
  if (out.replicas.empty()) out.replicas = replicate(out.mixture);
  return out;
}

void recall(Mixture& mixture, const std::vector<Recalled>& estimates) {
  for (const Recalled& each : estimates) {
    if (mixture.state_of(each.parameter) != kNoState) continue;
    const std::vector<SourceModel>& sources = mixture.model->sources;
    const auto has_it = [&](const SourceModel& source) { return source.obstacle_bias == each.parameter; };
    if (const auto source = std::find_if(sources.begin(), sources.end(), has_it); source != sources.end()) {
      recall_nlos_bias(mixture, *source, each.mean, each.variance);
      continue;
    }
    const int state = mixture.activate(each.parameter);
    recall_turn_scale(mixture, each.parameter, each.variance);
    std::vector<double> gain(mixture.best().gaussian.size());
    for (Hypothesis& h : mixture.hypotheses) {
      const double drift = h.prior_of(mixture.model->parameters[each.parameter]).drift;
      const double variance = each.variance + drift * each.age;
      h.gaussian.times(LinearForm().add(state, 1.0), gain.data());
      // The estimate includes the prior, so it replaces the marginal instead of counting as a measurement.
      const double prior = gain[state];
      if (variance < prior)
        h.gaussian.add_rank_one(gain.data(), (each.mean - h.gaussian[state]) / prior,
                                (variance / prior - 1.0) / prior);
    }
  }
  mark_offsets_widened(mixture);
}

}  // namespace dgorl
