#include "dgorl/motion/segment.hpp"

#include <Eigen/LU>
#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>

#include "dgorl/motion/prediction.hpp"

namespace dgorl {
namespace {

// This fraction of the trace is added to the diagonal, so that any supplied covariance can be inverted and
// factorized.
constexpr double kRelativeJitter = 1e-13;
constexpr double kMinVariance = 1e-12;  // [m^2, rad^2] keeps the information of noise-free odometry finite
constexpr double kInfinity = std::numeric_limits<double>::infinity();

double share_at(const Step& step, double stamp) {
  return std::clamp((stamp - step.start) / (step.end - step.start), 0.0, 1.0);
}

}  // namespace

Matrix3 KeyframeInterval::information_with(const Vector3& factors) const {
  const Matrix3 scale = factors * factors.transpose();
  if (bridged.isZero(0.0)) return information.cwiseQuotient(scale);
  // The scaling applies only to measured odometry, because its quality says nothing about a gap.
  const Matrix3 out = (measured.cwiseProduct(scale) + bridged).inverse();
  return 0.5 * (out + out.transpose());
}

Segment::Segment(double begin_, std::int64_t epoch_)
    : begin(begin_), epoch(epoch_), first_(keyframe_before(begin_)) {}

double Segment::end() const { return pieces_.empty() ? begin : pieces_.back().step.end; }

Vector3 Segment::twist_at(double stamp) const {
  const auto next = std::lower_bound(pieces_.begin(), pieces_.end(), stamp,
                                     [](const Piece& p, double t) { return p.step.start < t; });
  if (next == pieces_.begin()) return Vector3::Zero();
  const Step& step = std::prev(next)->step;
  return log(step.delta) / (step.end - step.start);
}

bool Segment::uses_gyro(double stamp) const {
  const auto next = std::lower_bound(pieces_.begin(), pieces_.end(), stamp,
                                     [](const Piece& p, double t) { return p.step.start < t; });
  return next != pieces_.begin() && std::prev(next)->step.gyro;
}

Vector3 Segment::corrected_motion(std::int64_t keyframe, const OdometryCalibration& calibration) const {
  return calibration.with_turn_from(turn_source_of(keyframe))
      .corrected_motion(interval(keyframe).delta, 1.0 / kKeyframesPerSecond);
}

double Segment::covered_until(double stamp) const {
  const auto next = std::lower_bound(pieces_.begin(), pieces_.end(), stamp,
                                     [](const Piece& p, double t) { return p.step.origin < t; });
  return next == pieces_.begin() ? -kInfinity : std::min(std::prev(next)->step.end, stamp);
}

double Segment::next_odometry(double stamp) const {
  const auto piece = std::upper_bound(pieces_.begin(), pieces_.end(), stamp,
                                      [](double t, const Piece& p) { return t < p.step.end; });
  return piece == pieces_.end() ? kInfinity : std::max(piece->step.origin, stamp);
}

std::int64_t Segment::newest(double stamp) const {
  const double until = covered_until(stamp);
  return std::isfinite(until) ? std::max(keyframe_before(until), first_) : first_;
}

void Segment::append(const Step& step) {
  const bool measured = step.origin <= step.start + kRounding;
  double start = step.start;
  for (std::int64_t k = keyframe_before(start); start < step.end; ++k) {
    const double border = static_cast<double>(k + 1) / kKeyframesPerSecond;
    const double end = std::min(step.end, border);
    const double share = (end - start) / (step.end - step.start);
    const Step piece{start,    end, step.origin, fraction_of(step.delta, share), step.covariance * share,
                     step.gyro};
    if (measured) open_gyro_ += step.gyro ? end - start : start - end;
    pieces_.push_back({piece, k, open_.delta});
    open_.append(Pose(piece.delta.data()), piece.covariance);
    if (!measured || !open_bridged_.covariance.isZero(0.0))
      open_bridged_.append(Pose(piece.delta.data()), measured ? Matrix3::Zero() : piece.covariance);
    if (end == border) {
      // A keyframe is reached, so the accumulated motion becomes one odometry factor.
      const double jitter = std::max(kMinVariance, kRelativeJitter * open_.covariance.trace());
      const Matrix3 covariance = open_.covariance + jitter * Matrix3::Identity();
      const Matrix3 information = covariance.inverse(), bridged = open_bridged_.covariance;
      intervals_.push_back({open_.delta.vec(), 0.5 * (information + information.transpose()),
                            covariance - bridged, bridged, open_gyro_ > 0.0});
      open_gyro_ = 0.0;
      open_ = open_bridged_ = UncertainMotion();
    }
    start = end;
  }
  twist_history_.append(step, measured);
}

Location Segment::locate(double stamp) const {
  const std::int64_t keyframe = std::max(keyframe_before(stamp), first_);
  auto next = std::upper_bound(pieces_.begin(), pieces_.end(), stamp,
                               [](double t, const Piece& p) { return t < p.step.start; });
  if (next == pieces_.begin()) return {keyframe, Pose()};
  const Piece& piece = *std::prev(next);
  if (piece.keyframe != keyframe) return {keyframe, Pose()};
  return {keyframe, piece.offset * Pose(fraction_of(piece.step.delta, share_at(piece.step, stamp)).data())};
}

Vector3 Segment::recent_twist(double stamp, double duration) const {
  const Location from = locate(stamp - duration), to = locate(stamp);
  const bool same = from.keyframe == to.keyframe || from.keyframe >= last();
  const Pose end = same ? to.offset : Pose(interval(from.keyframe).delta.data()) * to.offset;
  const Vector2 shift = from.offset.unrotate(end.position() - from.offset.position());
  return log({shift.x(), shift.y(), end.theta - from.offset.theta}) / duration;
}

Pose Segment::earlier_pose(double stamp, double earlier) const {
  const Location from = locate(earlier), to = locate(stamp);
  Pose end;
  for (std::int64_t k = from.keyframe; k < std::min(to.keyframe, last()); ++k)
    end = end * Pose(interval(k).delta.data());
  end = end * to.offset;
  const Vector2 shift = end.unrotate(from.offset.position() - end.position());
  return {shift.x(), shift.y(), from.offset.theta - end.theta};
}

UncertainMotion Segment::propagate(double stamp, const MotionModel& model) const {
  const double until = std::max(covered_until(stamp), begin);
  UncertainMotion sum;
  const std::int64_t keyframe = newest(stamp);
  auto piece = std::lower_bound(pieces_.begin(), pieces_.end(), keyframe,
                                [](const Piece& p, std::int64_t k) { return p.keyframe < k; });
  for (; piece != pieces_.end() && piece->step.start < until; ++piece) {
    const double share = share_at(piece->step, until);
    sum.append(Pose(fraction_of(piece->step.delta, share).data()), piece->step.covariance * share);
  }
  const UncertainMotion forecast = predict(stamp, model);
  sum.append(forecast.delta, forecast.covariance);
  return sum;
}

UncertainMotion Segment::propagate(double stamp, const MotionModel& model,
                                   OdometryCalibration calibration) const {
  UncertainMotion sum = propagate(stamp, model);
  // A delay shortens the time that must be predicted. Any remaining delay moves the robot back along its
  // odometry.
  const double until = std::max(covered_until(stamp), begin),
               end = std::min(std::max(stamp - calibration.lag, until), stamp);
  const Pose reported = end < stamp ? propagate(end, model).delta : sum.delta;
  calibration.lag -= stamp - end;
  calibration.lever_arm.setZero();
  const Vector3 twist = recent_twist(until, std::clamp(calibration.lag, 0.1, 1.0 / kKeyframesPerSecond));
  const double duration = end - static_cast<double>(newest(stamp)) / kKeyframesPerSecond;
  sum.delta = Pose(calibration.with_turn_from(turn_source(uses_gyro(until), until))
                       .sensor_pose(reported.vec(), duration, twist)
                       .data());
  return sum;
}

UncertainMotion Segment::predict(double stamp, const MotionModel& model) const {
  const double until = std::max(covered_until(stamp), begin);
  if (stamp <= until) return {};
  const Vector3 twist = twist_at(until);
  return prediction(twist_history_.twist_model(twist, until, stamp, model), twist, stamp - until, model);
}

void Segment::forget(std::int64_t before) {
  before = std::min(before, last());
  const auto from = [this](std::int64_t keyframe) {
    return std::lower_bound(pieces_.begin(), pieces_.end(), keyframe,
                            [](const Piece& p, std::int64_t k) { return p.keyframe < k; });
  };
  // The retained part must start with measured odometry, because a bridged gap cannot be rebuilt without the
  // row before it.
  while (before > first_ && from(before) != pieces_.end() &&
         from(before)->step.origin > from(before)->step.start)
    --before;
  if (before <= first_) return;
  const auto keep = from(before);
  pieces_.erase(pieces_.begin(), keep == pieces_.end() ? std::prev(keep) : keep);
  intervals_.erase(intervals_.begin(), intervals_.begin() + (before - first_));
  first_ = before;
  twist_history_.forget(static_cast<double>(before) / kKeyframesPerSecond);
}

std::shared_ptr<Segment> Segment::restarted() const {
  auto segment = std::make_shared<Segment>(begin, epoch);
  segment->first_ = first_;
  segment->number = number;
  return segment;
}

void Trajectory::extend(const std::vector<OdometryRow>& rows) {
  for (const OdometryRow& row : rows) {
    Step step = to_step(row, model_);
    Segment* segment = segments_.empty() ? nullptr : segments_.back().get();
    const bool begun = segment != nullptr && !segment->empty();
    const double floor = begun     ? segment->end()
                         : segment ? static_cast<double>(segment->first()) / kKeyframesPerSecond
                                   : -kInfinity;
    if (step.end <= floor + kRounding) continue;
    // An implausibly fast row is a discontinuity. Drop it, and start a new segment with the next row.
    if (is_discontinuity(row, model_)) {
      jumped_ = true;
      continue;
    }
    if (step.start < floor - kRounding) step = part_after(step, floor);
    const double gap = segment ? step.start - floor : 0.0;
    // A short gap is bridged with the last twist, and a long gap ends the segment.
    if (!segment || row.epoch != segment->epoch || gap > kMaxBridgedGap || jumped_) {
      segments_.push_back(std::make_shared<Segment>(step.start, row.epoch));
      segment = segments_.back().get();
    } else if (begun && gap > kRounding) {
      segment->append(bridge(segment->twist_at(floor), floor, step.start, step.start, model_));
    } else if (begun) {
      step.start = floor;
    }
    segment->append(step);
    jumped_ = false;
  }
}

void Trajectory::restart() {
  segments_.clear();
  jumped_ = false;
  if (root_) segments_.push_back(root_->restarted());
}

void Trajectory::forget(std::int64_t before) {
  const double stamp = static_cast<double>(before) / kKeyframesPerSecond;
  std::vector<std::shared_ptr<Segment>> kept;
  for (const auto& segment : segments_)
    if (segment->end() > stamp || segment == segments_.back()) kept.push_back(segment);
  for (const auto& segment : kept) segment->forget(before);
  segments_ = std::move(kept);
  // A segment that was not truncated may still start earlier if older odometry arrives late.
  const bool cut =
      !segments_.empty() && segments_.front()->first() > keyframe_before(segments_.front()->begin);
  root_ = cut ? segments_.front()->restarted() : nullptr;
}

}  // namespace dgorl
