#include "dgorl/window/window.hpp"

#include <algorithm>
#include <map>
#include <stdexcept>
#include <utility>

#include "dgorl/links/strays.hpp"

namespace dgorl {
namespace {

// Within this delay [s] of a measurement, a robot's twist counts as constant.
constexpr double kShortDelay = 0.1;

// Computes a member's sensor poses at its measurement times. The last body pose is cached, because radios
// often measure all peers at the same time.
class Sensors {
 public:
  Sensors(const Member& member, const Segment& segment, const Window::Span& span, double delay)
      : member_(member),
        segment_(segment),
        span_(span),
        calibration_(member.calibration),
        delay_(delay > kShortDelay ? delay : 0.0) {
    if (delay == delay_) return;
    if (!calibration_) calibration_.emplace();
    calibration_->lag += delay;
  }

  // Appends one end of a measurement, and returns the antenna height. Bearings use no antenna and return 0.
  double append(const End& end, double stamp, bool antenna, Ends& out) {
    if (stamp != stamp_) move_to(stamp);
    out.pose.push_back(span_.offset + keyframe_ - span_.first);
    out.body.push_back(body_);
    out.twist.push_back(twist_);
    out.at.push_back(body_);
    if (!antenna || member_.antennas.empty()) return 0.0;
    const Vector3& position = member_.antennas.at(end.antenna);
    out.at.back().head<2>() = Pose(body_.data()).transform(position.head<2>());
    return position.z();
  }

 private:
  // Finds the keyframe before a timestamp, and the body's pose and twist relative to it.
  void move_to(double stamp) {
    const Location at = segment_.locate(stamp);
    const double since = stamp - static_cast<double>(at.keyframe) / kKeyframesPerSecond;
    const bool gyro = segment_.uses_gyro(stamp);
    const TurnSource source = segment_.turn_source(gyro, stamp);
    twist_ = segment_.recent_twist(stamp - delay_);
    const bool stands = is_stalled(member_.odometry_faults, at.keyframe);
    const bool senses_turn = gyro || segment_.is_gyro_aided;
    const Vector3 offset = stands ? in_stall(at.offset.vec(), senses_turn) : at.offset.vec();
    if (stands) twist_ = in_stall(twist_, senses_turn);
    body_ = calibration_ ? calibration_->with_turn_from(source).sensor_pose(offset, since, twist_) : offset;
    if (delay_ > 0.0 && !stands)
      body_ = (Pose(body_.data()) * segment_.earlier_pose(stamp, stamp - delay_)).vec();
    keyframe_ = at.keyframe;
    stamp_ = stamp;
  }

  const Member& member_;
  const Segment& segment_;
  Window::Span span_;
  std::int64_t keyframe_ = 0;
  double stamp_ = std::numeric_limits<double>::quiet_NaN();
  std::optional<OdometryCalibration> calibration_;
  double delay_;
  Vector3 body_ = Vector3::Zero(), twist_ = Vector3::Zero();
};

template <class... Vectors>
void reserve(std::size_t size, Vectors&... vectors) {
  (vectors.reserve(size), ...);
}

// Returns whether each measurement is stale. A link filter revises its recent labels, so the later
// measurements of the same link are read too. Only the window's own rows are used, so newer ones cannot
// change the result.
std::vector<char> find_stale(const std::vector<const Measurement*>& rows, const Table& table) {
  std::vector<char> is_stale(rows.size());
  if (table.model() != LinkModel::kRanges) return is_stale;
  std::vector<StaleLabels> labels(table.link_count());
  for (std::size_t k = rows.size(); k-- > 0;) {
    StaleLabels& own = labels[rows[k]->link];
    own = own >> 1U | rows[k]->result.stale;
    is_stale[k] = static_cast<char>(own & 1U);
  }
  return is_stale;
}

}  // namespace

RowKey key_of(const Measurement& row, std::size_t source) {
  return {row.stamp,
          row.value,
          static_cast<double>(row.a.segment),
          static_cast<double>(row.b.segment),
          256.0 * row.a.antenna + row.b.antenna,
          static_cast<double>(source)};
}

double height_slope(const Component& component, const Source& source, double value, double height) {
  const bool is_rssi = source.type == FactorType::kRssi;
  const double scaled = source.unit * value;
  const double distance =
      is_rssi ? std::pow(10.0, (component.rssi_at_1m - scaled) / (10.0 * component.exponent)) : scaled;
  const double slope = is_rssi ? 10.0 * component.exponent / std::log(10.0) /
                                     std::max(distance, std::sqrt(Rssi::kNearestSquared))
                               : 1.0;
  // A slant distance cannot be less than the height difference.
  return slope / source.unit * std::min(std::abs(height) / std::max(distance, Range::kNearest), 1.0);
}

Window::Window(std::shared_ptr<const Component> of, double low, double limit)
    : component(std::move(of)), limit_(limit) {
  const std::vector<Member>& members = component->members;
  std::size_t size = 1;
  base = std::numeric_limits<std::int64_t>::max();
  for (const Member& member : members) {
    const auto count = static_cast<std::int64_t>(member.poses.size());
    if (member.first < member.segment->first() || count == 0 ||
        member.first + count - 1 > member.segment->last())
      throw std::invalid_argument("poses: must be at keyframes of the segment");
    base = std::min(base, member.first);
    size += count;
  }
  reserve(size, slots, first_beacon_pose, initial, from, to, delta, information);
  for (const Member& member : members) add_member(member);
  if (component->world) {
    slots.push_back(-1);
    owners_.push_back(-1);
    first_beacon_pose.push_back(-1);
    initial.push_back(Vector3::Zero());
  }
  copy_unread(low);
  for (std::size_t k = 0; k < component->links.size(); ++k) add_link(k, limit);
}

void Window::add_member(const Member& member) {
  const Span span{static_cast<std::int64_t>(initial.size()), member.first,
                  static_cast<std::int64_t>(member.poses.size())};
  owners_.insert(owners_.end(), span.count, static_cast<int>(spans.size()));
  spans.push_back(span);
  initial.insert(initial.end(), member.poses.begin(), member.poses.end());
  first_beacon_pose.insert(first_beacon_pose.end(), span.count, member.is_beacon ? span.offset : -1);
  for (std::int64_t keyframe = span.first; keyframe < span.first + span.count; ++keyframe)
    slots.push_back(keyframe - base);
  for (std::int64_t k = 1; k < span.count; ++k) {
    const KeyframeInterval& step = member.segment->interval(span.first + k - 1);
    from.push_back(span.offset + k - 1);
    to.push_back(span.offset + k);
    delta.push_back(member.calibration
                        ? member.segment->corrected_motion(span.first + k - 1, *member.calibration)
                        : step.delta);
    information.push_back(member.noise ? step.information_with(*member.noise) : step.information);
    apply_odometry_faults(member.odometry_faults, span.first + k - 1,
                          step.gyro || member.segment->is_gyro_aided, delta.back(), information.back());
  }
}

// Attaches a relative pose to the keyframes of its members, unless the window does not reach its time.
void Window::add_link(std::size_t number, double limit) {
  const PoseLink& link = component->links[number];
  if (component->is_left_out(component->key_of(link))) return;
  const auto locate = [&](int k, double stamp) -> std::pair<std::int64_t, Vector3> {
    if (k < 0) return {index(k, 0), Vector3::Zero()};
    const Member& member = component->members.at(k);
    const Segment& segment = *member.segment;
    auto [keyframe, offset] = segment.locate(stamp);
    const bool stands = is_stalled(member.odometry_faults, keyframe);
    if (stands) offset = Pose(in_stall(offset.vec(), segment.senses_turn(stamp)).data());
    if (stamp > limit || keyframe < spans[k].first || keyframe >= spans[k].first + spans[k].count)
      return {-1, offset.vec()};
    if (!member.calibration || stands) return {index(k, keyframe), offset.vec()};
    OdometryCalibration calibration =
        member.calibration->with_turn_from(segment.turn_source(segment.uses_gyro(stamp), stamp));
    calibration.lever_arm.setZero();  // A relative pose refers to the body frame.
    const double since = stamp - static_cast<double>(keyframe) / kKeyframesPerSecond;
    return {index(k, keyframe), calibration.sensor_pose(offset.vec(), since, segment.twist_at(stamp))};
  };
  const auto [i, at_i] = locate(link.a, link.stamp_a);
  const auto [j, at_j] = locate(link.b, link.stamp_b);
  if (i < 0 || j < 0) return;
  relative_poses.link.push_back(static_cast<std::int64_t>(number));
  relative_poses.i.push_back(i), relative_poses.at_i.push_back(at_i);
  relative_poses.j.push_back(j), relative_poses.at_j.push_back(at_j);
}

void Window::copy_unread(double low) {
  double delay = 0.0;
  for (const Source& source : component->sources) {
    unread_.rows.push_back(select(source, low));
    delay = std::max(delay, source.delay);
  }
  for (const Member& member : component->members) {
    const double first = static_cast<double>(member.first) / kKeyframesPerSecond;
    unread_.segments.push_back(member.segment->excerpt(std::max(first, low) - delay, limit_));
  }
}

// Collects the measurements between members at times that the odometry of both covers.
std::vector<Window::Row> Window::select(const Source& source, double low) const {
  const auto [first, last] =
      source.table->between(std::max(low, static_cast<double>(base) / kKeyframesPerSecond), limit_);
  if (first == last) return {};
  std::vector<double> covered_until;
  std::vector<int> members;  // maps a segment's number to its member index
  for (std::size_t k = 0; k < spans.size(); ++k) {
    const Segment& segment = *component->members[k].segment;
    covered_until.push_back(segment.covered_until(limit_));
    if (segment.number < 0) continue;
    members.resize(std::max<std::size_t>(members.size(), segment.number + 1), -1);
    members[segment.number] = static_cast<int>(k);
  }
  const auto member_at = [&](const End& end) {
    return static_cast<std::size_t>(end.segment) < members.size() ? members[end.segment] : -1;
  };
  const auto covers = [&](int member, double stamp) {
    if (member < 0 || stamp > covered_until[member]) return false;
    const std::int64_t pose = keyframe_before(stamp) - spans[member].first;
    return pose >= 0 && pose < spans[member].count;
  };
  std::vector<const Measurement*> inside;
  inside.reserve(last - first);
  for (auto row = first; row != last; ++row)
    if (covers(member_at(row->a), row->stamp) && covers(member_at(row->b), row->stamp))
      inside.push_back(&*row);
  const std::vector<char> is_stale = find_stale(inside, *source.table);
  const std::vector<char> is_stray = find_strays(inside, *source.table);
  std::vector<Row> out;
  out.reserve(inside.size());
  for (std::size_t k = 0; k < inside.size(); ++k)
    out.push_back(
        {*inside[k], member_at(inside[k]->a), member_at(inside[k]->b), is_stale[k] != 0, is_stray[k] != 0});
  return out;
}

const Measurements& Window::measurements(std::size_t source) const {
  if (measurements_.empty()) {
    std::vector<Measurements> all;
    for (std::size_t k = 0; k < unread_.rows.size(); ++k) all.push_back(read(k));
    measurements_ = std::move(all);
    unread_ = {};
  }
  return measurements_.at(source);
}

namespace {

// Adds the heights of its ends to the last of some measurements, as they were known at `until` [s].
void add_heights(const Component& component, const Source& source, const Member& a, const Member& b,
                 double until, Measurements& out) {
  out.height.back() += a.height_offset - b.height_offset;
  const double unknown = a.unknown_offset + b.unknown_offset;
  if (unknown == 0.0 && a.heights.empty() && b.heights.empty()) return;
  const Height first = height_at(a.heights, out.stamp.back(), until);
  const Height second = height_at(b.heights, out.stamp.back(), until);
  out.height.back() += first.z - second.z;
  const double slope = height_slope(component, source, out.value.back(), out.height.back());
  double variance = square(out.sigma.back()) + square(slope) * (square(first.sigma) + square(second.sigma));
  if (unknown > 0.0 && source.type == FactorType::kRange) {
    // An offset of either sign lengthens a level link. No range is shorter than the offsets.
    const double distance = std::max(out.value.back(), std::sqrt(unknown));
    const double lengthening = (1.0 - square(slope)) * unknown / (2.0 * distance);
    variance += square(slope) * unknown + 2.0 * square(lengthening);
  }
  out.sigma.back() = std::sqrt(variance);
}

}  // namespace

Measurements Window::read(std::size_t number) const {
  const Source& source = component->sources[number];
  const std::vector<Row>& rows = unread_.rows[number];
  std::vector<Sensors> sensors;
  for (std::size_t k = 0; k < spans.size(); ++k)
    sensors.emplace_back(component->members[k], *unread_.segments[k], spans[k], source.delay);
  Measurements out;
  reserve(rows.size(), out.stamp, out.value, out.sigma, out.height, out.antennas, out.nlos, out.key);
  for (Ends* ends : {&out.a, &out.b}) reserve(rows.size(), ends->pose, ends->at, ends->body, ends->twist);
  for (const auto& [row, a, b, is_stale, is_stray] : rows) {
    const RowKey key = key_of(row, number);
    if (is_stale || is_stray || component->is_left_out(key)) {
      out.discarded.push_back({a, b, row.stamp, is_stale});
      continue;
    }
    const double inflation = std::sqrt(1.0 + source.correlated_share * (row.result.correlated - 1.0));
    const bool antennas = source.type != FactorType::kBearing && row.a.antenna != kOrigin;
    out.stamp.push_back(row.stamp);
    out.value.push_back(source.scale * (row.value - row.result.asymmetry - source.offset(a, b)));
    out.sigma.push_back(row.sigma * source.noise(a, b) * inflation);
    out.height.push_back(sensors[a].append(row.a, row.stamp, antennas, out.a) -
                         sensors[b].append(row.b, row.stamp, antennas, out.b));
    out.antennas.push_back(static_cast<std::int64_t>(key[4]));
    out.nlos.push_back(row.nlos);
    out.key.push_back(key);
    if (antennas) add_heights(*component, source, component->members[a], component->members[b], limit_, out);
  }
  if (component->site && source.type == FactorType::kRange) discount_obstacles(source, out);
  return out;
}

// Subtracts the expected NLOS bias from each range. A graph has no states for the rest of the NLOS bias, so
// its variance counts once for each range that shares it.
void Window::discount_obstacles(const Source& source, Measurements& ranges) const {
  const KnownSite& site = *component->site;
  const auto locate = [&](const Ends& ends, std::size_t k) {
    return Pose(initial[ends.pose[k]].data()).transform(ends.at[k].head<2>());
  };
  const ObstacleStatistics& statistics = site.model.statistics;
  const double longest_run = site.is_located ? statistics.longest_run : statistics.longest_searched_run;
  std::map<std::pair<int, int>, double> last_stamps;
  for (std::size_t k = 0; k < ranges.stamp.size(); ++k) {
    const double planar =
        std::sqrt(std::max(square(source.unit * ranges.value[k]) - square(ranges.height[k]), 0.0));
    const Obstacles obstacles = site.is_located ? site.model.between(locate(ranges.a, k), locate(ranges.b, k))
                                                : site.model.along(planar);
    const std::pair<int, int> pair = std::minmax(owners_[ranges.a.pose[k]], owners_[ranges.b.pose[k]]);
    double& last_stamp = last_stamps.try_emplace(pair, ranges.stamp[k]).first->second;
    const double gap = ranges.stamp[k] - std::exchange(last_stamp, ranges.stamp[k]);
    const double speed = ranges.a.twist[k].head<2>().norm() + ranges.b.twist[k].head<2>().norm();
    const double run = std::min(count_sharing(obstacles, speed * gap), longest_run);
    const double sigma = std::sqrt(run * site.nlos_bias.variance_behind(obstacles));
    ranges.value[k] -= site.nlos_bias.mean * obstacles.count / source.unit;
    ranges.sigma[k] = std::hypot(ranges.sigma[k], sigma / source.unit);
  }
}

std::int64_t Window::index(std::int64_t member, std::int64_t keyframe) const {
  if (member == -1 && component->world) return static_cast<std::int64_t>(initial.size()) - 1;
  if (static_cast<std::size_t>(member) >= spans.size())
    throw std::invalid_argument("member: index out of range");
  const Span& span = spans[member];
  if (keyframe < span.first || keyframe >= span.first + span.count)
    throw std::invalid_argument("keyframe: must be inside the sliding window");
  return span.offset + keyframe - span.first;
}

}  // namespace dgorl
