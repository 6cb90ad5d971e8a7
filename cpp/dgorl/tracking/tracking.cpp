#include "dgorl/tracking/tracking.hpp"

#include <Eigen/Cholesky>
#include <Eigen/LU>

#include "dgorl/links/nlos.hpp"
#include "dgorl/tracking/blame.hpp"

namespace dgorl {
namespace {

constexpr double kNever = std::numeric_limits<double>::infinity();
// A larger innovation, in standard deviations, is left to the checkpoint's robust kernel.
constexpr double kGateSigmas = 4.0;
// After this many such innovations in a row, the filter may be the one that is wrong.
constexpr int kMaxGated = 3;
constexpr double kMaxLinkMisfit = 25.0;  // limits the influence of one link on the consistency statistic
constexpr double kNearest =
    0.3;  // Shorter distances [m] are raised to this value, because they are divided by.
constexpr double kAtRest = 0.05;        // Members that have traveled less [m] are at rest.
constexpr std::size_t kMaxCached = 16;  // keyframes, which is more than lie between two checkpoints
constexpr Kernel kPoseKernel{KernelType::kCauchy, 2.0};

// The period for which a member is set aside. It cannot end before the fault was detected.
struct Aside {
  double since = kNever, detected = kNever, until = kNever;
  bool holds_at(double stamp) const { return since <= stamp && stamp < until; }
};

// One scalar residual between members a and b, linearized at the filter's poses.
struct Observation {
  LinkKey link;
  int a, b;
  double residual;
  Row row;
  Kernel kernel;
  Innovation innovation;
  double inflation = 1.0;  // see SourceParameters
};

struct Sums {
  double innovations = 0.0, count = 0.0, of_calibration = 0.0;
  double bearing_variance[2] = {};  // the largest so far of each member's bearing to the other
  int gated = 0;
};

// The rows of a window that belong to one keyframe interval, for each source and then for the relative poses.
using Batch = std::vector<std::pair<std::size_t, std::size_t>>;

// Everything that a pass has computed. It holds no index into the window, so it stays valid in a longer one.
struct State {
  TeamFilter filter;
  std::vector<Aside> aside;
  LinkTests links;
  std::vector<std::vector<Pose>> paths;  // each member's poses from the start on
  std::vector<double> traveled;
  std::vector<std::vector<char>> is_left_out;  // for each source and measurement after the start
  std::map<LinkKey, Sums> sums = {};
  std::vector<RowKey> rejected = {};
  bool is_linear = true;
};

}  // namespace

struct TrackingCache::Entry {
  std::vector<double> inputs;  // see Pass::inputs
  State after;
};

TrackingCache::TrackingCache() = default;
TrackingCache::~TrackingCache() = default;

namespace {

// One run of the filter over a window.
class Pass {
 public:
  Pass(const Window& window, const TrackingStart& start, std::vector<Aside> aside);

  // Returns false if it has stopped because a further member must be set aside. It resumes from `cache`
  // and updates it, unless that is null.
  bool run(std::vector<TrackingCache::Entry>* cache);
  TrackingResult finish(double now);
  const State& state() const { return state_; }

 private:
  std::vector<Batch> batches() const;
  // Returns every number of the window that `step` reads for a keyframe.
  std::vector<double> inputs(std::int64_t keyframe, const Batch& batch) const;
  bool step(std::int64_t keyframe, const Batch& batch);
  void move_to(std::int64_t keyframe);
  void take_measurement(std::size_t source, std::size_t row);
  void take_relative_pose(std::size_t row);
  // Tests an observation, and uses it if it passes. Returns whether the checkpoint must leave it out.
  bool take(Observation observation);
  double second_order_sigma(int a, int b, Sums& sums) const;
  bool update_suspects(double now);
  // Adds the derivatives by the calibration's independent errors, given those by its parameters.
  void add_by_errors(const ParameterRow& row, float* to) const;
  // Returns the index in the window of the pose from which a member starts, and that of its current pose.
  std::int64_t first(int member) const {
    return window_.spans[member].offset + static_cast<std::int64_t>(component_.members[member].poses.size()) -
           1;
  }
  std::int64_t current(int member) const {
    return first(member) + static_cast<std::int64_t>(state_.paths[member].size()) - 1;
  }
  // Returns the index of the member's pose that is current at a keyframe.
  std::int64_t due(int member, std::int64_t keyframe) const {
    const Window::Span& span = window_.spans[member];
    return std::clamp(span.offset + keyframe - span.first, first(member), span.newest());
  }
  bool is_current(std::int64_t pose) const {
    return window_.member_of(pose) < 0 || current(window_.member_of(pose)) == pose;
  }

  const Window& window_;
  const Component& component_;
  const TrackingStart& start_;
  const int n_;
  const std::int64_t first_keyframe_;
  State state_;
  RowVector direct_;
};

std::vector<Pose> last_poses(const Component& component) {
  std::vector<Pose> poses;
  for (const Member& member : component.members) poses.emplace_back(member.poses.back().data());
  return poses;
}

Pass::Pass(const Window& window, const TrackingStart& start, std::vector<Aside> aside)
    : window_(window),
      component_(*window.component),
      start_(start),
      n_(static_cast<int>(window.spans.size())),
      first_keyframe_(keyframe_before(start.stamp)),
      state_{TeamFilter(last_poses(component_), start.covariance, start.sensitivity),
             std::move(aside),
             start.links,
             {},
             std::vector<double>(n_),
             std::vector<std::vector<char>>(window.measurements.size())} {
  for (int k = 0; k < n_; ++k) state_.paths.push_back({state_.filter.pose(k)});
}

std::vector<Batch> Pass::batches() const {
  std::int64_t last = first_keyframe_;
  for (const Window::Span& span : window_.spans) last = std::max(last, span.first + span.count - 1);
  std::vector<Batch> out(last - first_keyframe_ + 1);
  const auto split = [&](std::size_t count, const auto& stamp) {
    std::size_t row = 0;
    while (row < count && stamp(row) <= start_.stamp) ++row;
    for (std::size_t k = 0; k < out.size(); ++k) {
      const double end =
          static_cast<double>(first_keyframe_ + static_cast<std::int64_t>(k) + 1) / kKeyframesPerSecond;
      const std::size_t begin = row;
      while (row < count && stamp(row) < end) ++row;
      out[k].emplace_back(begin, row);
    }
  };
  for (const Measurements& r : window_.measurements)
    split(r.stamp.size(), [&](std::size_t k) { return r.stamp[k]; });
  const RelativePoses& poses = window_.relative_poses;
  split(poses.link.size(), [&](std::size_t k) { return component_.links[poses.link[k]].stamp_b; });
  return out;
}

std::vector<double> Pass::inputs(std::int64_t keyframe, const Batch& batch) const {
  std::vector<double> out;
  std::size_t rows = 0;
  for (const auto& [begin, end] : batch) rows += end - begin;
  out.reserve(32 * (rows + n_));
  const auto add = [&](auto... numbers) { (out.push_back(static_cast<double>(numbers)), ...); };
  const auto add_all = [&](const auto&... arrays) {
    (out.insert(out.end(), arrays.data(), arrays.data() + arrays.size()), ...);
  };
  const auto add_pose = [&](std::int64_t pose) {
    const int member = window_.member_of(pose);
    add(member, member < 0 ? 0 : pose - first(member));
  };
  for (int k = 0; k < n_; ++k) {
    const std::int64_t begin = keyframe == first_keyframe_ ? first(k) : due(k, keyframe - 1);
    add(due(k, keyframe) - begin);
    for (std::int64_t pose = begin; pose < due(k, keyframe); ++pose) {
      add_all(window_.delta[pose - k], window_.information[pose - k]);
      const Segment& segment = *component_.members[k].segment;
      const std::int64_t from = window_.base + window_.slots[pose];
      add_all(segment.interval(from).delta), add(segment.turn_source_of(from));
    }
  }
  for (std::size_t source = 0; source < window_.measurements.size(); ++source) {
    const Measurements& r = window_.measurements[source];
    add(batch[source].second - batch[source].first);
    for (std::size_t k = batch[source].first; k < batch[source].second; ++k) {
      add(r.stamp[k], r.key[k][1], r.value[k], r.sigma[k], r.height[k], r.antennas[k], r.nlos[k],
          r.was_burst[k]);
      for (const Ends* end : {&r.a, &r.b})
        add_pose(end->pose[k]), add_all(end->at[k], end->body[k], end->twist[k]);
    }
  }
  const RelativePoses& poses = window_.relative_poses;
  for (std::size_t k = batch.back().first; k < batch.back().second; ++k) {
    const PoseLink& link = component_.links[poses.link[k]];
    add(link.stamp_b, link.is_measured), add_pose(poses.i[k]), add_pose(poses.j[k]);
    add_all(poses.at_i[k], poses.at_j[k], link.delta, link.information);
  }
  return out;
}

bool Pass::run(std::vector<TrackingCache::Entry>* cache) {
  const std::vector<Batch> all = batches();
  const auto keyframe = [&](std::size_t k) { return first_keyframe_ + static_cast<std::int64_t>(k); };
  std::size_t k = 0;
  if (cache != nullptr) {
    while (k < std::min(all.size(), cache->size()) && (*cache)[k].inputs == inputs(keyframe(k), all[k])) ++k;
    if (k > 0) state_ = (*cache)[k - 1].after;
    if (all.size() < cache->size()) cache = nullptr;  // A look back must not evict the newer states.
  }
  if (cache != nullptr) cache->erase(cache->begin() + static_cast<std::ptrdiff_t>(k), cache->end());
  for (; k < all.size(); ++k) {
    if (!step(keyframe(k), all[k])) return false;
    if (cache != nullptr && k < kMaxCached) cache->push_back({inputs(keyframe(k), all[k]), state_});
  }
  return true;
}

bool Pass::step(std::int64_t keyframe, const Batch& batch) {
  move_to(keyframe);
  for (std::size_t row = batch.back().first; row < batch.back().second; ++row) take_relative_pose(row);
  for (std::size_t source = 0; source < window_.measurements.size(); ++source)
    for (std::size_t row = batch[source].first; row < batch[source].second; ++row)
      take_measurement(source, row);
  state_.filter.flush();
  for (int k = 0; k < n_; ++k) state_.paths[k].back() = state_.filter.pose(k);
  return update_suspects(static_cast<double>(keyframe + 1) / kKeyframesPerSecond);
}

void Pass::add_by_errors(const ParameterRow& row, float* to) const {
  Combination<float> sum;
  for (const auto& [parameter, value] : row) sum.append(start_.root.row(parameter).data(), value);
  sum.add_to(to, start_.root.cols());
}

void Pass::move_to(std::int64_t keyframe) {
  RowMatrix sensitivity;
  for (int k = 0; k < n_; ++k) {
    const Member& member = component_.members[k];
    for (std::int64_t pose = current(k); pose < due(k, keyframe); ++pose) {
      if (!member.is_beacon) {
        sensitivity.setZero(3, start_.root.cols());
        if (sensitivity.size() > 0) {
          const MotionDerivatives by =
              motion_derivatives(member, window_.base + window_.slots[pose], Vector3::Zero());
          for (int axis = 0; axis < 3; ++axis) {
            ParameterRow row;
            for (int each = 0; each < by.cols(); ++each)
              row.append(start_.roles, start_.roles.of_odometry(k, each), -by(axis, each));
            add_by_errors(row, sensitivity.row(axis).data());
          }
        }
        const Vector3& delta = window_.delta[pose - k];
        state_.filter.move(k, Pose(delta.data()), window_.information[pose - k].inverse(), sensitivity);
        state_.traveled[k] += delta.head<2>().norm();
      }
      state_.paths[k].push_back(state_.filter.pose(k));
    }
  }
}

void Pass::take_measurement(std::size_t number, std::size_t k) {
  const Source& source = component_.sources[number];
  const SourceParameters& parameters = start_.sources[number];
  const Measurements& r = window_.measurements[number];
  state_.is_left_out[number].push_back(0);
  if (!is_current(r.a.pose[k]) || !is_current(r.b.pose[k])) return;
  const int a = window_.member_of(r.a.pose[k]), b = window_.member_of(r.b.pose[k]);
  const double value = source.unit * r.value[k], sigma = source.unit * r.sigma[k];
  const Vector2 at_a = r.a.at[k].head<2>(), at_b = r.b.at[k].head<2>();
  const auto at_poses = [&](const auto& factor) {
    return evaluate(factor, state_.filter.pose(a), state_.filter.pose(b), component_);
  };
  const ScalarResidual e =
      source.type == FactorType::kRange ? at_poses(Range(at_a, at_b, r.height[k], value, sigma))
      : source.type == FactorType::kRssi
          ? at_poses(Rssi(at_a, at_b, r.height[k], value, sigma, component_.rssi_at_1m, component_.exponent))
          : at_poses(Bearing(r.a.at[k], at_b, value, sigma));
  direct_.setZero(start_.root.cols());
  add_by_errors(measurement_derivatives(window_, start_.roles, number, k, e), direct_.data());
  const auto id = static_cast<std::int64_t>(number);
  const bool is_swapped = source.type != FactorType::kBearing && a > b;
  const LinkKey link = is_swapped ? LinkKey{id, b, a, r.antennas[k] % 256 * 256 + r.antennas[k] / 256}
                                  : LinkKey{id, a, b, r.antennas[k]};
  const Innovation innovation{
      r.stamp[k], -e.value, 0.0, 0.0, parameters.nlos_share, radio_log_odds(r.nlos[k]), r.was_burst[k] != 0};
  if (!take({link, a, b, e.value, e.by_poses, source.kernel, innovation, parameters.inflation})) return;
  state_.is_left_out[number].back() = 1;
  state_.rejected.push_back(r.key[k]);
}

void Pass::take_relative_pose(std::size_t k) {
  const RelativePoses& poses = window_.relative_poses;
  const PoseLink& link = component_.links[poses.link[k]];
  if (!is_current(poses.i[k]) || !is_current(poses.j[k])) return;
  const RelativePose factor(Pose(poses.at_i[k].data()), Pose(poses.at_j[k].data()), Pose(link.delta.data()),
                            link.information.llt().matrixU());
  direct_.setZero(start_.root.cols());
  bool is_rejected = false;
  for (int axis = 0; axis < 3; ++axis) {
    Row rows[3];
    const double residual =
        factor(state_.filter.pose(link.a), state_.filter.pose(link.b), rows, nullptr)[axis];
    if (link.is_measured && link.a >= 0) {
      const LinkKey key{static_cast<std::int64_t>(component_.sources.size()), link.a, link.b, axis};
      is_rejected |= take({key,
                           link.a,
                           link.b,
                           residual,
                           rows[axis],
                           kPoseKernel,
                           {link.stamp_b, -residual, 0.0, 0.0, 0.0, 0.0, false}});
    } else {
      // Nothing tests a pose in the world frame, and one that is far from the estimate is not linear.
      const double variance = state_.filter.predict(link.a, link.b, rows[axis], direct_).of_poses;
      state_.is_linear &= square(residual) < square(kGateSigmas) * (variance + 1.0);
      state_.filter.correct(residual, 1.0);
    }
  }
  if (is_rejected) state_.rejected.push_back(component_.key_of(link));
}

// Returns the error [m] of a distance that the linearization ignores. An uncertain direction between two
// members puts them on a circle, and so does an uncertain heading once its member has moved.
double Pass::second_order_sigma(int a, int b, Sums& sums) const {
  const double distance =
      std::max((state_.filter.pose(a).position() - state_.filter.pose(b).position()).norm(), kNearest);
  const Vector2 across = state_.filter.transverse_variances(a, b);
  double variance = 0.5 * square(std::min(across.minCoeff() / distance, distance));
  for (int end = 0; end < 2; ++end) {
    double& largest = sums.bearing_variance[end];
    largest = std::max(largest, std::min(across[end] / square(distance), 2.0));
    variance += square(state_.traveled[end == 0 ? a : b] * largest / 2.0);
  }
  return std::sqrt(variance);
}

bool Pass::take(Observation o) {
  LinkTest& test = state_.links[o.link];
  Sums& sums = state_.sums[o.link];
  Innovation& v = o.innovation;
  const TeamFilter::Prediction prediction = state_.filter.predict(o.a, o.b, o.row, direct_);
  v.per_metre = std::sqrt(square(o.row.j[0]) + square(o.row.j[1]));
  const double second_order = square(
      v.per_metre * second_order_sigma(static_cast<int>(o.link[1]), static_cast<int>(o.link[2]), sums));
  v.predicted = prediction.of_poses + prediction.of_calibration + second_order;
  const double size = square(o.residual) / (1.0 + v.predicted);
  v.excess *= o.inflation, v.per_metre *= o.inflation, v.predicted *= square(o.inflation);
  test.observe(v);
  if (test.is_blocked() || state_.aside[o.a].holds_at(v.stamp) || state_.aside[o.b].holds_at(v.stamp))
    return true;
  if (v.is_burst) return false;

  const double per_sigma = 1.0 / std::sqrt(1.0 + prediction.of_poses + second_order);
  const double clipped = o.residual * std::min(kGateSigmas / std::sqrt(size + 1e-12), 1.0);
  // Outliers of random sign add their clipped variance, so that only a lasting error counts as a misfit.
  sums.innovations += clipped * per_sigma,
      sums.count += size > square(kGateSigmas) ? square(kGateSigmas) : 1.0;
  sums.of_calibration += std::sqrt(prediction.of_calibration) * per_sigma;
  sums.gated = size > square(kGateSigmas) ? sums.gated + 1 : 0;
  // Between two members at rest, the second-order term only reflects that neither knows its heading.
  const bool is_at_rest = state_.traveled[o.a] + state_.traveled[o.b] < kAtRest;
  state_.is_linear &= (second_order < 1.0 || is_at_rest) && sums.gated < kMaxGated;
  if (sums.gated > 0) return false;

  const double noise = 1.0 / KernelSum(o.kernel).add(o.residual, size).weight + second_order;
  state_.filter.correct(o.residual, noise);
  const double gain = prediction.of_poses / (prediction.of_poses + noise);
  const double remaining =
      (1.0 - gain) * prediction.of_poses + square(1.0 - gain) * prediction.of_calibration + second_order;
  test.absorb(gain * v.excess, square(o.inflation) * remaining);
  return false;
}

bool Pass::update_suspects(double now) {
  std::vector<char> is_aside(n_);
  for (int k = 0; k < n_; ++k) is_aside[k] = state_.aside[k].holds_at(now);
  const std::vector<Blame> blames = blame_members(state_.links, is_aside, now);
  for (int k = 0; k < n_; ++k)
    if (is_aside[k] && now > state_.aside[k].detected && blames[k].fits) state_.aside[k].until = now;
  bool is_unchanged = true;
  for (const int k : select_suspects(blames, is_aside)) {
    if (now <= state_.aside[k].detected && state_.aside[k].since < kNever)
      continue;  // An earlier pass has decided this.
    state_.aside[k] = {std::min(state_.aside[k].since, blames[k].onset), now, kNever};
    is_unchanged = false;
  }
  return is_unchanged;
}

TrackingResult Pass::finish(double now) {
  TrackingResult result;
  for (const Vector3& pose : window_.initial) result.poses.emplace_back(pose.data());
  for (int k = 0; k < n_; ++k)
    std::copy(state_.paths[k].begin(), state_.paths[k].end(), &result.poses[first(k)]);
  result.links = std::move(state_.links), result.rejected = std::move(state_.rejected);
  result.is_linear = state_.is_linear;
  result.covariance = state_.filter.covariance();
  RowMatrix sensitivity = state_.filter.sensitivity();
  for (int k = 0; k < n_; ++k) {
    // A longer lag moves the pose backward along its twist.
    const Segment& segment = *component_.members[k].segment;
    const Vector3 twist = segment.recent_twist(std::max(segment.covered_until(now), segment.begin));
    if (const std::int64_t lag = start_.roles.of_odometry(k, OdometryCalibration::kLag);
        lag < start_.roles.count)
      sensitivity.middleRows<3>(3 * k) -= twist.cast<float>() * start_.root.row(lag);
    result.aside_since.push_back(state_.aside[k].until < kNever ? kNever : state_.aside[k].since);
  }
  RightHandSides rows(3 * n_, static_cast<int>(sensitivity.cols()));
  rows.matrix() = sensitivity.cast<double>();
  result.considered = square(rows, static_cast<int>(sensitivity.cols()));
  for (const auto& [link, sums] : state_.sums) {
    if (sums.count == 0.0) continue;
    result.misfit +=
        std::min(square(sums.innovations) / (sums.count + square(sums.of_calibration)), kMaxLinkMisfit);
    result.freedom += 1.0;
  }
  return result;
}

}  // namespace

TrackingResult track(Window& window, const TrackingStart& start, double now, TrackingCache& cache) {
  std::vector<Aside> aside;
  for (const double since : start.aside_since)
    aside.push_back({since, since < kNever ? start.stamp : kNever});
  // Every repetition moves the detection of some member to a later keyframe, so this ends.
  for (auto* entries = &cache.entries;; entries = nullptr) {
    for (Aside& each : aside) each.until = kNever;
    Pass pass(window, start, aside);
    if (!pass.run(entries)) {
      aside = pass.state().aside;
      continue;
    }
    TrackingResult result = pass.finish(now);
    for (std::size_t source = 0; source < window.measurements.size(); ++source) {
      const std::vector<double>& stamps = window.measurements[source].stamp;
      const std::vector<char>& judged = pass.state().is_left_out[source];
      const auto before = std::upper_bound(stamps.begin(), stamps.end(), start.stamp) - stamps.begin();
      std::vector<char> is_left_out = window.measurements[source].is_burst;
      for (std::size_t k = 0; k < judged.size(); ++k) is_left_out[before + k] |= judged[k];
      window.discard(source, is_left_out);
    }
    return result;
  }
}

}  // namespace dgorl
