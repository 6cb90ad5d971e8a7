#include "dgorl/tracking/tracking.hpp"

#include <Eigen/Cholesky>
#include <Eigen/LU>

#include "dgorl/links/nlos.hpp"
#include "dgorl/tracking/blame.hpp"
#include "dgorl/window/calibration_derivatives.hpp"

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

// One run of the filter over a window.
class Pass {
 public:
  Pass(const Window& window, const TrackingStart& start, std::vector<Aside>& aside);

  // Returns false if it has stopped because a further member must be set aside.
  bool run();
  TrackingResult finish(double now);

  std::vector<std::vector<char>> is_left_out;  // for each source and measurement

 private:
  struct Sums {
    double innovations = 0.0, count = 0.0, of_calibration = 0.0;
    double bearing_variance[2] = {};  // the largest so far of each member's bearing to the other
    int gated = 0;
  };

  void move_to(std::int64_t keyframe);
  void take_measurement(std::size_t source, std::size_t row);
  void take_relative_pose(std::size_t row);
  // Tests an observation, and uses it if it passes. Returns whether the checkpoint must leave it out.
  bool take(Observation observation);
  double second_order_sigma(int a, int b, Sums& sums) const;
  bool update_suspects(double now);
  void add_root(std::int64_t parameter, double factor, double* to) const {
    if (factor != 0.0) add_scaled(to, start_.root.row(parameter).data(), factor, start_.root.cols());
  }
  std::int64_t odometry_parameter(int member, int k) const {
    return start_.odometry[member * OdometryCalibration::kSize + k];
  }
  bool is_current(std::int64_t pose) const {
    return window_.member_of(pose) < 0 || current_[window_.member_of(pose)] == pose;
  }

  const Window& window_;
  const Component& component_;
  const TrackingStart& start_;
  std::vector<Aside>& aside_;
  const int n_;
  TeamFilter filter_;
  std::vector<std::int64_t> current_;  // index of each member's current pose
  std::vector<double> traveled_;
  std::map<LinkKey, Sums> sums_;
  RowVector direct_;
  TrackingResult result_;
};

std::vector<Pose> last_poses(const Component& component) {
  std::vector<Pose> poses;
  for (const Member& member : component.members) poses.emplace_back(member.poses.back().data());
  return poses;
}

Pass::Pass(const Window& window, const TrackingStart& start, std::vector<Aside>& aside)
    : window_(window),
      component_(*window.component),
      start_(start),
      aside_(aside),
      n_(static_cast<int>(window.spans.size())),
      filter_(last_poses(component_), start.covariance, start.sensitivity),
      traveled_(n_) {
  for (int k = 0; k < n_; ++k)
    current_.push_back(window.spans[k].offset +
                       static_cast<std::int64_t>(component_.members[k].poses.size()) - 1);
  for (const Vector3& pose : window.initial) result_.poses.emplace_back(pose.data());
  for (const Measurements& each : window.measurements) is_left_out.emplace_back(each.stamp.size());
  result_.links = start.links;
}

bool Pass::run() {
  std::int64_t last = keyframe_before(start_.stamp);
  for (const Window::Span& span : window_.spans) last = std::max(last, span.first + span.count - 1);
  std::vector<std::size_t> next(window_.measurements.size());
  std::size_t next_pose = 0;
  const RelativePoses& poses = window_.relative_poses;
  for (std::int64_t keyframe = keyframe_before(start_.stamp); keyframe <= last; ++keyframe) {
    move_to(keyframe);
    const double end = static_cast<double>(keyframe + 1) / kKeyframesPerSecond;
    for (; next_pose < poses.link.size() && component_.links[poses.link[next_pose]].stamp_b < end;
         ++next_pose)
      take_relative_pose(next_pose);
    for (std::size_t source = 0; source < next.size(); ++source) {
      const std::vector<double>& stamps = window_.measurements[source].stamp;
      for (std::size_t& row = next[source]; row < stamps.size() && stamps[row] < end; ++row)
        if (stamps[row] > start_.stamp) take_measurement(source, row);
    }
    for (int k = 0; k < n_; ++k) result_.poses[current_[k]] = filter_.pose(k);
    if (!update_suspects(end)) return false;
  }
  return true;
}

void Pass::move_to(std::int64_t keyframe) {
  RowMatrix sensitivity;
  for (int k = 0; k < n_; ++k) {
    const Window::Span& span = window_.spans[k];
    const Member& member = component_.members[k];
    for (std::int64_t& pose = current_[k];
         pose < span.newest() && window_.base + window_.slots[pose] < keyframe; ++pose) {
      if (!member.is_beacon) {
        sensitivity.setZero(3, start_.root.cols());
        if (sensitivity.size() > 0) {
          const MotionDerivatives by =
              motion_derivatives(member, window_.base + window_.slots[pose], Vector3::Zero());
          for (int parameter = 0; parameter < by.cols(); ++parameter)
            for (int axis = 0; axis < 3; ++axis)
              add_root(odometry_parameter(k, parameter), -by(axis, parameter), sensitivity.row(axis).data());
        }
        const Vector3& delta = window_.delta[pose - k];
        filter_.move(k, Pose(delta.data()), window_.information[pose - k].inverse(), sensitivity);
        traveled_[k] += delta.head<2>().norm();
      }
      result_.poses[pose + 1] = filter_.pose(k);
    }
  }
}

void Pass::take_measurement(std::size_t number, std::size_t k) {
  const Source& source = component_.sources[number];
  const SourceParameters& parameters = start_.sources[number];
  const Measurements& r = window_.measurements[number];
  is_left_out[number][k] = r.is_burst[k];
  if (!is_current(r.a.pose[k]) || !is_current(r.b.pose[k])) return;
  const int a = window_.member_of(r.a.pose[k]), b = window_.member_of(r.b.pose[k]);
  const double value = source.unit * r.value[k], sigma = source.unit * r.sigma[k];
  const Vector2 at_a = r.a.at[k].head<2>(), at_b = r.b.at[k].head<2>();
  Row row;
  const auto evaluate = [&](const auto& factor) {
    return factor(filter_.pose(a), filter_.pose(b), &row, nullptr)[0];
  };
  double residual, by_offset = 1.0 / r.sigma[k], by_gain = 0.0;
  if (source.type == FactorType::kRange) {
    residual = evaluate(Range(at_a, at_b, r.height[k], value, sigma));
    by_gain = -value / sigma;
  } else if (source.type == FactorType::kRssi) {
    residual =
        evaluate(Rssi(at_a, at_b, r.height[k], value, sigma, component_.rssi_at_1m, component_.exponent));
    by_offset = -by_offset;
    by_gain = (component_.rssi_at_1m - value + residual * sigma) / (component_.exponent * sigma);
  } else {
    residual = evaluate(Bearing(r.a.at[k], at_b, value, sigma));
  }
  direct_.setZero(start_.root.cols());
  add_root(parameters.offsets[a * n_ + b], by_offset, direct_.data());
  add_root(parameters.shift, by_offset, direct_.data());
  add_root(parameters.gain, by_gain, direct_.data());
  const Vector3 mounting[2] = {mounting_derivatives(window_, r.a, k, {row.i[0], row.i[1], row.i[2]}),
                               mounting_derivatives(window_, r.b, k, {row.j[0], row.j[1], row.j[2]})};
  add_root(parameters.delay, mounting[0][0] + mounting[1][0], direct_.data());
  for (int each = 0; each < 3; ++each) {
    add_root(odometry_parameter(a, OdometryCalibration::kLag + each), mounting[0][each], direct_.data());
    add_root(odometry_parameter(b, OdometryCalibration::kLag + each), mounting[1][each], direct_.data());
  }
  const auto id = static_cast<std::int64_t>(number);
  const bool is_swapped = source.type != FactorType::kBearing && a > b;
  const LinkKey link = is_swapped ? LinkKey{id, b, a, r.antennas[k] % 256 * 256 + r.antennas[k] / 256}
                                  : LinkKey{id, a, b, r.antennas[k]};
  const Innovation innovation{
      r.stamp[k], -residual, 0.0, 0.0, parameters.nlos_share, radio_log_odds(r.nlos[k]), r.is_burst[k] != 0};
  if (!take({link, a, b, residual, row, source.kernel, innovation, parameters.inflation})) return;
  is_left_out[number][k] = 1;
  result_.rejected.push_back({r.key[k], a, b});
}

void Pass::take_relative_pose(std::size_t k) {
  const RelativePoses& poses = window_.relative_poses;
  const PoseLink& link = component_.links[poses.link[k]];
  if (link.stamp_b <= start_.stamp || !is_current(poses.i[k]) || !is_current(poses.j[k])) return;
  const RelativePose factor(Pose(poses.at_i[k].data()), Pose(poses.at_j[k].data()), Pose(link.delta.data()),
                            link.information.llt().matrixU());
  direct_.setZero(start_.root.cols());
  bool is_rejected = false;
  for (int axis = 0; axis < 3; ++axis) {
    Row rows[3];
    const double residual = factor(filter_.pose(link.a), filter_.pose(link.b), rows, nullptr)[axis];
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
      // Nothing tests a pose in the world frame, and one that is far from the estimate needs the graph.
      const double variance = filter_.predict(link.a, link.b, rows[axis], direct_).of_poses;
      result_.is_linear &= square(residual) < square(kGateSigmas) * (variance + 1.0);
      filter_.correct(residual, 1.0);
    }
  }
  if (is_rejected) result_.rejected.push_back({{link.stamp_b, link.delta.x()}, link.a, link.b});
}

// Returns the error [m] of a distance that the linearization ignores. An uncertain direction between two
// members puts them on a circle, and so does an uncertain heading once its member has moved.
double Pass::second_order_sigma(int a, int b, Sums& sums) const {
  const double distance =
      std::max((filter_.pose(a).position() - filter_.pose(b).position()).norm(), kNearest);
  const Vector2 across = filter_.transverse_variances(a, b);
  double variance = 0.5 * square(std::min(across.minCoeff() / distance, distance));
  for (int end = 0; end < 2; ++end) {
    double& largest = sums.bearing_variance[end];
    largest = std::max(largest, std::min(across[end] / square(distance), 2.0));
    variance += square(traveled_[end == 0 ? a : b] * largest / 2.0);
  }
  return std::sqrt(variance);
}

bool Pass::take(Observation o) {
  LinkTest& test = result_.links[o.link];
  Sums& sums = sums_[o.link];
  Innovation& v = o.innovation;
  const TeamFilter::Prediction prediction = filter_.predict(o.a, o.b, o.row, direct_);
  v.per_metre = std::sqrt(square(o.row.j[0]) + square(o.row.j[1]));
  const double second_order = square(
      v.per_metre * second_order_sigma(static_cast<int>(o.link[1]), static_cast<int>(o.link[2]), sums));
  v.predicted = prediction.of_poses + prediction.of_calibration + second_order;
  const double size = square(o.residual) / (1.0 + v.predicted);
  v.excess *= o.inflation, v.per_metre *= o.inflation, v.predicted *= square(o.inflation);
  test.observe(v);
  if (test.is_blocked() || aside_[o.a].holds_at(v.stamp) || aside_[o.b].holds_at(v.stamp)) return true;
  if (v.is_burst) return false;

  const double per_sigma = 1.0 / std::sqrt(1.0 + prediction.of_poses + second_order);
  const double clipped = o.residual * std::min(kGateSigmas / std::sqrt(size + 1e-12), 1.0);
  // Outliers of random sign add their clipped variance, so that only a lasting error counts as a misfit.
  sums.innovations += clipped * per_sigma,
      sums.count += size > square(kGateSigmas) ? square(kGateSigmas) : 1.0;
  sums.of_calibration += std::sqrt(prediction.of_calibration) * per_sigma;
  sums.gated = size > square(kGateSigmas) ? sums.gated + 1 : 0;
  result_.is_linear &= second_order < 1.0 && sums.gated < kMaxGated;
  if (sums.gated > 0) return false;

  const double noise = 1.0 / KernelSum(o.kernel).add(o.residual, size).weight + second_order;
  filter_.correct(o.residual, noise);
  const double gain = prediction.of_poses / (prediction.of_poses + noise);
  const double remaining =
      (1.0 - gain) * prediction.of_poses + square(1.0 - gain) * prediction.of_calibration + second_order;
  test.absorb(gain * v.excess, square(o.inflation) * remaining);
  return false;
}

bool Pass::update_suspects(double now) {
  std::vector<char> is_aside(n_);
  for (int k = 0; k < n_; ++k) is_aside[k] = aside_[k].holds_at(now);
  const std::vector<Blame> blames = blame_members(result_.links, is_aside, now);
  for (int k = 0; k < n_; ++k)
    if (is_aside[k] && now > aside_[k].detected && blames[k].fits) aside_[k].until = now;
  bool is_unchanged = true;
  for (const int k : select_suspects(blames, is_aside)) {
    if (now <= aside_[k].detected && aside_[k].since < kNever) continue;  // An earlier pass has decided this.
    aside_[k] = {std::min(aside_[k].since, blames[k].onset), now, kNever};
    is_unchanged = false;
  }
  return is_unchanged;
}

TrackingResult Pass::finish(double now) {
  result_.covariance = filter_.covariance();
  RowMatrix sensitivity = filter_.sensitivity();
  for (int k = 0; k < n_; ++k) {
    // A longer lag moves the pose backward along its twist.
    const Segment& segment = *component_.members[k].segment;
    const Vector3 twist = segment.recent_twist(std::max(segment.covered_until(now), segment.begin));
    for (int axis = 0; axis < 3; ++axis)
      add_root(odometry_parameter(k, OdometryCalibration::kLag), -twist[axis],
               sensitivity.row(3 * k + axis).data());
    result_.aside_since.push_back(aside_[k].until < kNever ? kNever : aside_[k].since);
  }
  result_.considered = sensitivity * sensitivity.transpose();
  for (const auto& [link, sums] : sums_) {
    if (sums.count == 0.0) continue;
    result_.misfit +=
        std::min(square(sums.innovations) / (sums.count + square(sums.of_calibration)), kMaxLinkMisfit);
    result_.freedom += 1.0;
  }
  return std::move(result_);
}

}  // namespace

TrackingResult track(Window& window, const TrackingStart& start, double now) {
  std::vector<Aside> aside;
  for (const double since : start.aside_since)
    aside.push_back({since, since < kNever ? start.stamp : kNever});
  while (true) {  // Every repetition moves the detection of some member to a later keyframe, so this ends.
    for (Aside& each : aside) each.until = kNever;
    Pass pass(window, start, aside);
    if (!pass.run()) continue;
    TrackingResult result = pass.finish(now);
    for (std::size_t source = 0; source < window.measurements.size(); ++source)
      window.discard(source, pass.is_left_out[source]);
    return result;
  }
}

}  // namespace dgorl
