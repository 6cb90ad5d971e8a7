#include "dgorl/motion/segment.hpp"

#include <Eigen/LU>
#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>

#include "dgorl/motion/unknown_motion.hpp"

namespace dgorl {
namespace {

// This fraction of the trace is added to the diagonal, so that any supplied covariance can be inverted and
// factorized.
constexpr double kRelativeJitter = 1e-13;
constexpr double kMinVariance = 1e-12;   // [m^2, rad^2] keeps the information of noise-free odometry finite
constexpr double kRecentChanges = 20.0;  // A prediction looks back this long [s], which is always retained.
// A slower twist [m/s, rad/s] is a standstill, and twists that differ by less than the second are equal.
constexpr double kLeastTwist = 1e-3, kSameTwist = 2e-5;
constexpr double kLongestCatchUp = 0.5;  // Frozen odometry catches up within this time [s].
// A robot that is switched off stays for at most this long [s], which covers a long weekend. Its pose drifts
// by this variance per second [m^2, rad^2], which is 7 mm in a night.
constexpr double kLongestOff = 4.0 * 86400.0, kOffVariance = 1e-9;
constexpr double kInfinity = std::numeric_limits<double>::infinity();

// Returns the first piece that is not early. Nearly all queries are recent, so the search widens from the
// end.
template <class Pieces, class Test>
auto partition(const Pieces& pieces, const Test& is_early) {
  std::size_t count = 1;
  while (count < pieces.size() && !is_early(pieces[pieces.size() - count])) count *= 8;
  return std::partition_point(pieces.end() - std::min(count, pieces.size()), pieces.end(), is_early);
}

double share_at(const Step& step, double stamp) {
  return std::clamp((stamp - step.start) / (step.end - step.start), 0.0, 1.0);
}

// Returns whether a step makes up for a pose that froze so gently that it passed for a standstill.
bool is_catching_up(const Step& step, const Segment& before, const MotionModel& model) {
  if (!outruns_limits(step, Vector3::Zero(), model)) return false;
  for (double end = step.start; end > std::max(step.start - kLongestCatchUp, before.begin);
       end -= kMinRowDuration)
    if (before.sum(end - kMinRowDuration + kRounding, end - kRounding).motion.head<2>().isZero(0.0))
      return true;
  return false;
}

constexpr double kSharingDetour = 20.0;  // About this many measurements share the detour in an outage.

// Returns the standard deviation [m] of a robot's distance from the arc of a step, in a part of its time.
double detour_within(const Step& step, double start, double end) {
  if (step.end - step.start > kOutage + kRounding) {
    // Its speed is not even. It may drive on at full speed until it misses its localizer, and then stand.
    const double top_speed = kLimitSigmas * step.detour_speed;
    return std::sqrt(kSharingDetour) * top_speed * std::min(end - step.start, step.end - end);
  }
  const double inside = std::min(start - step.start, step.end - end);
  return inside < kOnArc ? 0.0 : step.detour_speed * inside;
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

const Segment::Piece* Segment::piece_before(double stamp) const {
  const auto next = partition(pieces_, [=](const Piece& p) { return p.step.start < stamp; });
  return next == pieces_.begin() ? nullptr : &*std::prev(next);
}

std::deque<Segment::Piece>::const_iterator Segment::piece_after(double stamp) const {
  return partition(pieces_, [=](const Piece& p) { return p.step.end <= stamp; });
}

std::deque<Segment::Piece>::const_iterator Segment::first_piece_of(std::int64_t keyframe) const {
  return partition(pieces_, [=](const Piece& p) { return p.keyframe < keyframe; });
}

Vector3 Segment::twist_at(double stamp) const {
  const Piece* piece = piece_before(stamp);
  if (piece == nullptr || piece->step.kind == StepKind::kJump) return Vector3::Zero();
  return log(piece->step.delta) / (piece->step.end - piece->step.start);
}

double Segment::detour_at(double stamp) const {
  const Piece* piece = piece_before(stamp);
  return piece == nullptr ? 0.0 : piece->detour;
}

bool Segment::uses_gyro(double stamp) const {
  const Piece* piece = piece_before(stamp);
  return piece != nullptr && piece->step.gyro;
}

Vector3 Segment::corrected_motion(std::int64_t keyframe, const OdometryCalibration& calibration) const {
  return calibration.with_turn_from(turn_source_of(keyframe))
      .corrected_motion(interval(keyframe).delta, 1.0 / kKeyframesPerSecond);
}

double Segment::covered_until(double stamp) const {
  const auto next = partition(pieces_, [=](const Piece& p) { return p.step.origin < stamp; });
  return next == pieces_.begin() ? -kInfinity : std::min(std::prev(next)->step.end, stamp);
}

double Segment::reported_until(double stamp) const {
  for (const OffPeriod& off : off_periods_)
    if (off.since < stamp && stamp <= off.until) return off.since;
  return covered_until(stamp);
}

bool Segment::is_off(double stamp) const {
  return std::any_of(off_periods_.begin(), off_periods_.end(),
                     [=](const OffPeriod& off) { return off.since < stamp && stamp <= off.until; });
}

void Segment::stay_until(double stamp) {
  double start = empty() ? static_cast<double>(first_) / kKeyframesPerSecond : end();
  if (!ends_off()) {
    if (empty() || stamp - start <= kMaxBridgedGap) return;
    if (pieces_.back().step.kind != StepKind::kMeasured || !is_parked(twist_at(start), 1.0)) return;
    off_periods_.push_back({start, kInfinity});
  }
  const double since = off_periods_.back().since;
  stamp = std::min(stamp, since + kLongestOff);
  while (start < stamp) {
    const double next =
        std::min(static_cast<double>(keyframe_before(start) + 1) / kKeyframesPerSecond, stamp);
    // Until the gap is too long to be bridged, nobody knows that the robot is off.
    const double origin = std::max(start, since + kMaxBridgedGap);
    append({start, next, origin, Vector3::Zero(), kOffVariance * (next - start) * Matrix3::Identity(), false,
            StepKind::kOff});
    start = next;
  }
}

double Segment::next_odometry(double stamp) const {
  const auto piece = piece_after(stamp);
  return piece == pieces_.end() ? kInfinity : std::max(piece->step.origin, stamp);
}

std::int64_t Segment::newest(double stamp) const {
  const double until = covered_until(stamp);
  return std::isfinite(until) ? std::max(keyframe_before(until), first_) : first_;
}

void Segment::append(const Step& step) {
  const bool measured = step.kind == StepKind::kMeasured;
  if (step.kind == StepKind::kJump) jumps_until_ = step.end;
  if (step.kind != StepKind::kOff && ends_off()) off_periods_.back().until = step.start;
  const Vector3 twist = log(step.delta) / (step.end - step.start);
  const bool is_moving = measured && !twist.isZero(kLeastTwist);
  const bool repeats = is_moving && (twist - twist_at(step.start)).isZero(kSameTwist);
  double start = step.start;
  for (std::int64_t k = keyframe_before(start); start < step.end; ++k) {
    const double border = static_cast<double>(k + 1) / kKeyframesPerSecond;
    const double end = std::min(step.end, border);
    const double share = (end - start) / (step.end - step.start);
    const Step piece{
        start,     end,      step.origin, fraction_of(step.delta, share), step.covariance * share,
        step.gyro, step.kind};
    if (measured) open_gyro_ += step.gyro ? end - start : start - end;
    pieces_.push_back({piece, k, open_.delta, detour_within(step, start, end), is_moving, repeats});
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
}

Location Segment::locate(double stamp) const {
  const std::int64_t keyframe = std::max(keyframe_before(stamp), first_);
  auto next = partition(pieces_, [=](const Piece& p) { return p.step.start <= stamp; });
  if (next == pieces_.begin()) return {keyframe, Pose()};
  const Piece& piece = *std::prev(next);
  if (piece.keyframe != keyframe) return {keyframe, Pose()};
  return {keyframe, piece.offset * Pose(fraction_of(piece.step.delta, share_at(piece.step, stamp)).data())};
}

bool Segment::has_jump(double from, double to) const {
  auto piece = piece_after(from);
  for (; piece != pieces_.end() && piece->step.start < to; ++piece)
    if (piece->step.kind == StepKind::kJump) return true;
  return false;
}

Vector3 Segment::recent_twist(double stamp, double duration) const {
  if (stamp - duration < jumps_until_ && has_jump(stamp - duration, stamp)) return twist_at(stamp);
  const Location from = locate(stamp - duration), to = locate(stamp);
  const bool same = from.keyframe == to.keyframe || from.keyframe >= last();
  const Pose end = same ? to.offset : Pose(interval(from.keyframe).delta.data()) * to.offset;
  const Vector2 shift = from.offset.unrotate(end.position() - from.offset.position());
  return log({shift.x(), shift.y(), end.theta - from.offset.theta}) / duration;
}

OdometrySum Segment::sum(double from, double to) const {
  OdometrySum out;
  auto piece = piece_after(from);
  for (; from < to && piece != pieces_.end() && piece->step.start < to; ++piece) {
    const Step& step = piece->step;
    const double share = share_at(step, to) - share_at(step, from);
    out.is_off |= step.kind == StepKind::kOff;
    out.motion += share * step.delta;
    out.moving += piece->is_moving * share * (step.end - step.start);
    out.repeating += piece->repeats * share * (step.end - step.start);
    out.sideways += share * std::abs(step.delta.y() - 0.5 * step.delta.z() * step.delta.x());
    (step.kind == StepKind::kMeasured ? out.measured : out.bridged) += share * step.covariance;
  }
  return out;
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
  auto piece = first_piece_of(keyframe);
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

MotionModel Segment::with_recent_changes(double stamp, MotionModel model) const {
  const std::int64_t end = std::min(newest(stamp), last());
  // The intervals count from `stamp`, so that discarding old odometry never changes the result.
  const std::int64_t start = std::max(keyframe_before(stamp - kRecentChanges), first_);
  Vector3 squares = Vector3::Zero();
  double count = 0.0;
  for (std::int64_t k = start; k + 1 < end; ++k) {
    if (!interval(k).bridged.isZero(0.0) || !interval(k + 1).bridged.isZero(0.0)) continue;
    squares += (interval(k + 1).delta - interval(k).delta).cwiseAbs2();
    ++count;
  }
  const Vector3 rates = (squares / std::max(count, 1.0)).cwiseSqrt() * kKeyframesPerSecond;
  model.predicted_speed_sigma = std::max(model.predicted_speed_sigma, rates.head<2>().maxCoeff());
  model.predicted_turn_rate_sigma = std::max(model.predicted_turn_rate_sigma, rates.z());
  return model;
}

UncertainMotion Segment::predict(double stamp, const MotionModel& model) const {
  const double until = std::max(covered_until(stamp), begin);
  if (stamp <= until) return {};
  UncertainMotion out = unknown_motion(twist_at(until), stamp - until, with_recent_changes(stamp, model));
  if (last_jump_ && last_jump_->origin < stamp) out.covariance += last_jump_->covariance;
  return out;
}

void Segment::forget(std::int64_t before) {
  before = std::min(before, last());
  // The retained part must start with measured odometry, because a gap, freeze or jump cannot be rebuilt
  // without the row before it.
  const auto needs_past = [](const Step& step) {
    return step.origin > step.start || step.kind == StepKind::kGap || step.kind == StepKind::kJump;
  };
  while (before > first_ && first_piece_of(before) != pieces_.end() &&
         needs_past(first_piece_of(before)->step))
    --before;
  if (before <= first_) return;
  const auto keep = first_piece_of(before);
  pieces_.erase(pieces_.begin(), keep == pieces_.end() ? std::prev(keep) : keep);
  intervals_.erase(intervals_.begin(), intervals_.begin() + (before - first_));
  first_ = before;
  const auto has_ended = [&](const OffPeriod& off) {
    return off.until * kKeyframesPerSecond <= static_cast<double>(before);
  };
  off_periods_.erase(std::remove_if(off_periods_.begin(), off_periods_.end(), has_ended), off_periods_.end());
}

std::shared_ptr<Segment> Segment::tail(double stamp) const {
  const std::shared_ptr<Segment> out = restarted();
  const std::int64_t recent = newest(stamp) - 2;
  out->first_ = std::max(std::min(keyframe_before(stamp - kRecentChanges), recent), first_);
  out->intervals_.assign(intervals_.begin() + (out->first_ - first_), intervals_.end());
  out->pieces_.assign(first_piece_of(recent), pieces_.end());
  out->rested_at = rested_at;
  out->jumps_until_ = jumps_until_;
  out->last_jump_ = last_jump_;
  out->off_periods_ = off_periods_;
  return out;
}

std::shared_ptr<Segment> Segment::excerpt(double from, double to) const {
  const auto keyframe_near = [&](double stamp) { return keyframe_before(std::clamp(stamp, begin, end())); };
  const std::shared_ptr<Segment> out = restarted();
  // A twist looks back by at most one keyframe interval, and needs the piece before that.
  out->first_ = std::clamp(keyframe_near(from) - 2, first_, last());
  const std::int64_t stop = std::max(keyframe_near(to), out->first_) + 1;
  out->intervals_.assign(intervals_.begin() + (out->first_ - first_),
                         intervals_.begin() + (std::min(stop, last()) - first_));
  out->pieces_.assign(out->first_ > first_ ? first_piece_of(out->first_) : pieces_.begin(),
                      first_piece_of(stop));
  out->rested_at = rested_at;
  out->jumps_until_ = jumps_until_;
  return out;
}

std::shared_ptr<Segment> Segment::restarted() const {
  auto segment = std::make_shared<Segment>(begin, epoch);
  segment->first_ = first_;
  segment->number = number;
  if (!off_periods_.empty() && off_periods_.front().since * kKeyframesPerSecond < static_cast<double>(first_))
    segment->off_periods_ = {{off_periods_.front().since, kInfinity}};
  segment->is_gyro_aided = is_gyro_aided;
  return segment;
}

void Trajectory::extend(const std::vector<OdometryRow>& rows) {
  for (const OdometryRow& row : rows) add(row);
}

void Trajectory::stay_until(double stamp) {
  if (stays_when_off_ && !segments_.empty() && !jumped_ && !freeze_) segments_.back()->stay_until(stamp);
}

MotionModel Trajectory::model_for(const OdometryRow& row, double speed_before) const {
  constexpr double kFastestDrone = 50.0;  // Odometry that is faster [m/s] has a wrong unit.
  MotionModel out = model_;
  if (row.end >= flies_since)
    out.maximum_speed =
        std::max(out.maximum_speed, std::min(speed_before, kFastestDrone / kDiscontinuityFactor));
  return out;
}

void Trajectory::add(const OdometryRow& row) {
  Step step = to_step(row, model_);
  const double speed = step.delta.head<2>().norm() / (step.end - step.start);
  const MotionModel limits = model_for(row, std::exchange(speed_, speed));
  stay_until(step.start);
  const bool returns_moving = ends_off() && !is_parked(step.delta, step.end - step.start);
  const Segment* segment = segments_.empty() ? nullptr : segments_.back().get();
  const bool begun = segment != nullptr && !segment->empty();
  const double floor = freeze_   ? freeze_->end()
                       : begun   ? segment->end()
                       : segment ? static_cast<double>(segment->first()) / kKeyframesPerSecond
                                 : -kInfinity;
  if (step.end <= floor + kRounding) return;
  if (step.start < floor - kRounding) step = part_after(step, floor);
  const bool continues = segment && row.epoch == segment->epoch && step.start - floor <= kMaxBridgedGap &&
                         !jumped_ && !returns_moving;
  if (continues && begun && !freeze_ && repeats_pose(row) && Freeze::is_abrupt(row, segment->twist_at(floor)))
    freeze_.emplace(floor, segment->twist_at(floor));
  if (continues && freeze_) {
    if (freeze_->hold(row, step, limits)) return;
    for (const Step& held : freeze_->resolve(row, step, limits)) append(held, step.start);
  }
  freeze_.reset();
  if (is_heading_jump(row, limits)) {
    step = heading_jump(step, continues ? segment->twist_at(floor) : Vector3::Zero(), model_);
  } else if (is_discontinuity(row, limits)) {
    if (continues)
      segments_.back()->end_with(uncertain_jump(step.delta, step.start, step.end, step.origin, model_));
    jumped_ = true;
    return;
  } else if (continues && !row.twist && is_catching_up(step, *segment, model_)) {
    // The motion is real but late, so it shows no twist, and the ranges may have revealed it already.
    step.kind = StepKind::kJump;
    step.covariance.topLeftCorner<2, 2>() += step.delta.head<2>() * step.delta.head<2>().transpose();
  }
  if (!continues) segments_.push_back(std::make_shared<Segment>(step.start, row.epoch));
  append(step, step.start);
  jumped_ = false;
}

void Trajectory::append(Step step, double origin) {
  Segment& segment = *segments_.back();
  const double floor = segment.end();
  if (!segment.empty() && step.start - floor > kRounding)
    segment.append(bridge(segment.twist_at(floor), floor, step.start, origin, model_));
  else if (!segment.empty())
    step.start = floor;
  segment.append(step);
}

void Trajectory::restart() {
  segments_.clear();
  jumped_ = false;
  freeze_.reset();
  speed_ = kInfinity;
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
