#include "dgorl/tracking/reader.hpp"

#include <algorithm>

#include "dgorl/links/nlos.hpp"

namespace dgorl {
namespace {

constexpr double kTwistSpan = 0.2;     // A twist is the mean over this time [s].
constexpr double kLongestShift = 2.0;  // A longer lag [s] is linearized here.
// While a pair has had a range within this time [s], its RSSI is not used. An obstacle that lengthens the
// range also weakens the RSSI, which would then confirm the wrong distance.
constexpr double kRangedWithin = 5.0;
constexpr int kNewestRanges =
    3;  // This many ranges of a link correct a robot without odometry, and outvote an outlier.

bool is_ranged(const Mixture& mixture, const Component& component, const Observation& z) {
  for (std::size_t source = 0; source < component.sources.size(); ++source) {
    if (component.sources[source].type != FactorType::kRange) continue;
    const LinkKey first{static_cast<std::int64_t>(source), z.link[1], z.link[2], 0};
    for (auto each = mixture.link_numbers.lower_bound(first);
         each != mixture.link_numbers.end() &&
         std::equal(first.begin(), first.end() - 1, each->first.begin());
         ++each)
      if (z.stamp - mixture.links[each->second].stamp < kRangedWithin) return true;
  }
  return false;
}

}  // namespace

Reader::Reader(const Component& component, const Mixture& start) : component_(component) {
  for (int k = 0; k < start.size(); ++k) {
    lags_.push_back(start.calibration_of(start.best(), k).lag);
    const std::int64_t number = component.members[k].segment->number;
    if (number < 0) continue;
    members_.resize(std::max<std::size_t>(members_.size(), number + 1), -1);
    members_[number] = k;
  }
  for (const SourceModel& source : start.model->sources)
    delays_.push_back(start.best().gaussian.value(start.state_of(source.delay)));
}

int Reader::member_at(const End& end) const {
  return static_cast<std::size_t>(end.segment) < members_.size() ? members_[end.segment] : -1;
}

template <class Visit>
void Reader::for_each_row(double from, double to, const Visit& visit) const {
  for (std::size_t source = 0; source < component_.sources.size(); ++source) {
    const auto [first, last] = component_.sources[source].table->between(std::nextafter(from, INFINITY), to);
    for (auto row = first; row != last; ++row)
      if (const int a = member_at(row->a), b = member_at(row->b);
          a >= 0 && b >= 0 && !(row->result.labels.stale & 1U))
        visit(static_cast<int>(source), *row, a, b);
  }
}

std::vector<double> Reader::inputs(double from, double to) const {
  std::vector<double> out{to};
  const auto add = [&](auto... numbers) { (out.push_back(static_cast<double>(numbers)), ...); };
  const auto add_all = [&](const auto&... arrays) {
    (out.insert(out.end(), arrays.data(), arrays.data() + arrays.size()), ...);
  };
  for (const Member& member : component_.members) {
    const Segment& segment = *member.segment;
    const double until = std::max(segment.covered_until(to), segment.begin);
    const OdometrySum sum = segment.sum(std::min(segment.covered_until(from), from), until);
    add(until, segment.turn_source(segment.uses_gyro(until), until), std::min(segment.rested_at, to));
    add_all(sum.motion, sum.measured, sum.bridged);
    for (const Height& height : member.heights)
      if (height.stamp > from && height.stamp <= to) add(height.stamp, height.z, height.sigma);
  }
  for_each_row(from, to, [&](int source, const Measurement& row, int a, int b) {
    add(source, a, b, row.a.antenna, row.b.antenna, row.stamp, row.value, row.sigma, row.nlos,
        row.result.asymmetry, row.result.labels.nlos & 1U);
  });
  for (const PoseLink& link : component_.links)
    if (link.stamp_b > from && link.stamp_b <= to)
      add(link.a, link.b, link.stamp_a, link.stamp_b, link.is_measured),
          add_all(link.delta, link.information);
  return out;
}

SensorPlace Reader::place(const Mixture& mixture, int member, double stamp, int source) const {
  if (member < 0) return {mixture.size()};
  if (mixture.members[member].is_beacon) return {member};
  const Segment& segment = *component_.members[member].segment;
  const double reached = mixture.members[member].stamp;
  SensorPlace out{member};
  if (stamp < reached) out.noise = segment.sum(stamp, reached).measured.diagonal().head<2>().maxCoeff();
  out.detour = segment.detour_at(stamp);
  out.shift = std::clamp(lags_[member] + (source < 0 ? 0.0 : delays_[source]), 0.0, kLongestShift);
  stamp -= out.shift;
  const Pose offset = segment.earlier_pose(reached, stamp);
  out.offset = {offset.x, offset.y, wrap(offset.theta)};
  out.twist = segment.recent_twist(std::min(stamp + 0.5 * kTwistSpan, reached), kTwistSpan);
  out.turn_scale = OdometryCalibration::turn_scale_of(out.twist, segment.uses_gyro(stamp));
  return out;
}

Observation Reader::observe(int number, const Measurement& row, SensorPlace a, SensorPlace b,
                            double to) const {
  const Source& source = component_.sources[number];
  const bool is_swapped = source.type != FactorType::kBearing && a.member > b.member;
  const LinkKey link = is_swapped ? LinkKey{number, b.member, a.member, 256 * row.b.antenna + row.a.antenna}
                                  : LinkKey{number, a.member, b.member, 256 * row.a.antenna + row.b.antenna};
  Observation z{number,
                source.type,
                link,
                a,
                b,
                row.stamp,
                source.unit * (row.value - row.result.asymmetry),
                source.unit * row.sigma};
  z.has_outliers = source.kernel.type != KernelType::kNone;
  z.radio_log_odds = radio_log_odds(row.nlos), z.is_burst = (row.result.labels.nlos & 1U) != 0;
  z.key = key_of(row, number);
  if (source.type == FactorType::kBearing) return z;
  double height_variance = 0.0;
  const auto mount = [&](SensorPlace& end, int antenna) {
    const Member& member = component_.members[end.member];
    const Vector3 position = member.antennas.empty() ? Vector3(0.0, 0.0, 0.0) : member.antennas.at(antenna);
    const Height height = height_at(member.heights, row.stamp, to);
    end.antenna = position.head<2>(), height_variance += square(height.sigma);
    return position.z() + height.z;
  };
  z.height = mount(z.a, row.a.antenna);
  z.height -= mount(z.b, row.b.antenna);
  if (height_variance > 0.0)
    z.added_variance =
        square(source.unit * height_slope(component_, source, row.value, z.height)) * height_variance;
  return z;
}

std::vector<Observation> Reader::observations(const Mixture& mixture, double from, double to) const {
  std::vector<Observation> out;
  // Radios often measure all peers at the same time, so each member's last place is kept.
  std::vector<std::pair<std::pair<double, int>, SensorPlace>> last(mixture.size(), {{NAN, 0}, {0}});
  const auto cached = [&](int member, double stamp, int source) {
    if (last[member].first != std::pair(stamp, source))
      last[member] = {{stamp, source}, place(mixture, member, stamp, source)};
    return last[member].second;
  };
  for_each_row(from, to, [&](int source, const Measurement& row, int a, int b) {
    if (row.stamp > std::min(mixture.members[a].stamp, mixture.members[b].stamp)) return;
    const Observation z =
        observe(source, row, cached(a, row.stamp, source), cached(b, row.stamp, source), to);
    if (z.type != FactorType::kRssi || !is_ranged(mixture, component_, z)) out.push_back(z);
  });
  return out;
}

std::vector<PoseObservation> Reader::poses(const Mixture& mixture, double from, double to) const {
  std::vector<PoseObservation> out;
  for (const PoseLink& link : component_.links)
    if (link.stamp_b > from && link.stamp_b <= std::min(to, mixture.members[link.b].stamp) &&
        (link.a < 0 || link.stamp_a <= mixture.members[link.a].stamp))
      out.push_back({place(mixture, link.a, link.stamp_a, -1), place(mixture, link.b, link.stamp_b, -1), link,
                     component_.key_of(link)});
  return out;
}

std::vector<Observation> Reader::without_odometry(const Mixture& mixture,
                                                  const std::vector<std::string>& robots,
                                                  const std::vector<char>& is_missing, double from,
                                                  double now) const {
  std::map<LinkKey, std::vector<Observation>> by_link;
  for (std::size_t number = 0; number < component_.sources.size(); ++number) {
    const Source& source = component_.sources[number];
    if (source.type != FactorType::kRange) continue;
    // Without odometry, a measurement has no segment, so its members are found by name.
    std::vector<int> of_robot;
    for (const std::string& name : source.table->names()) {
      const auto found = std::find(robots.begin(), robots.end(), name);
      of_robot.push_back(found == robots.end() ? -1 : static_cast<int>(found - robots.begin()));
    }
    const auto [first, last] = source.table->between(std::nextafter(from, INFINITY), now);
    for (auto row = first; row != last; ++row) {
      const int a = of_robot[row->a.robot], b = of_robot[row->b.robot];
      if (a < 0 || b < 0 || !(is_missing[a] || is_missing[b])) continue;
      double unknown = 0.0;
      const auto locate = [&](int member) {
        const double reached = mixture.members[member].stamp;
        if (!is_missing[member] && row->stamp <= reached) return place(mixture, member, row->stamp, number);
        // The robot may have moved in any way between the measurement and its pose.
        const double speed = component_.members[member].segment->twist_at(reached).head<2>().norm();
        const double time = is_missing[member] ? now - row->stamp : row->stamp - reached;
        unknown += square(0.5 * std::max(speed, component_.motion.maximum_speed) * time);
        return SensorPlace{member};
      };
      const SensorPlace at_a = locate(a), at_b = locate(b);
      Measurement unfiltered = *row;  // The link's filter may have seen odometry from after `now`.
      unfiltered.result = {};
      Observation z = observe(static_cast<int>(number), unfiltered, at_a, at_b, now);
      z.added_variance += unknown;
      by_link[z.link].push_back(z);
    }
  }
  std::vector<Observation> out;
  for (const auto& [link, all] : by_link)
    out.insert(out.end(), all.end() - std::min<std::ptrdiff_t>(all.end() - all.begin(), kNewestRanges),
               all.end());
  std::stable_sort(out.begin(), out.end(), [](const auto& a, const auto& b) { return a.stamp < b.stamp; });
  return out;
}

}  // namespace dgorl
