#include "dgorl/tracking/reader.hpp"

#include <Eigen/LU>
#include <algorithm>

#include "dgorl/links/nlos.hpp"
#include "dgorl/motion/relative.hpp"
#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/height_offsets.hpp"

namespace dgorl {
namespace {

constexpr double kTwistSpan = 0.2;     // A twist is the mean over this time [s].
constexpr double kLongestShift = 2.0;  // A longer lag [s] is linearized here.
// While a pair has had a range within this time [s], its RSSI is not used. An obstacle that lengthens the
// range also weakens the RSSI, which would then confirm the wrong distance.
constexpr double kRangedWithin = 5.0;

// A replay may know that the search has found a range blocked. That counts like this report of a radio.
constexpr double kLabelProbability = 0.9;

// Lags are linearized at multiples of this time [s], so that the restart of a track rarely moves that point.
constexpr double kShiftGrid = 0.05;
constexpr std::size_t kUsualInputs = 512;  // The inputs of five robots for one keyframe are fewer numbers.

double to_grid(double seconds) { return kShiftGrid * std::round(seconds / kShiftGrid); }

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

// Gives an end of a measurement its place, and keeps its antenna.
void move_to(SensorPlace& end, SensorPlace place) {
  place.antenna = end.antenna;
  end = place;
}

}  // namespace

Reader::Reader(const Component& component, const Mixture& start) : component_(component) {
  for (int k = 0; k < start.size(); ++k) {
    lags_.push_back(to_grid(start.calibration_of(start.best(), k).lag));
    const std::int64_t number = component.members[k].segment->number;
    if (number < 0) continue;
    members_.resize(std::max<std::size_t>(members_.size(), number + 1), -1);
    members_[number] = k;
  }
  for (const SourceModel& source : start.model->sources)
    delays_.push_back(to_grid(start.best().gaussian.value(start.state_of(source.delay))));
  for (const Source& source : component.sources) {
    std::vector<int>& radios = radios_.emplace_back();
    for (const std::string& name : source.table->names()) radios.push_back(component.find_radio(name));
  }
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
          a >= 0 && b >= 0 && !(row->result.stale & 1U))
        visit(static_cast<int>(source), *row, a, b);
  }
}

// Without odometry, an end has no segment, so its radio is found by name. The member becomes the end `a`.
template <class Visit>
void Reader::for_each_sighting(double from, double to, const Visit& visit) const {
  for (std::size_t number = 0; number < component_.sources.size(); ++number) {
    const Source& source = component_.sources[number];
    if (source.type == FactorType::kRssi) continue;
    const auto [first, last] = source.table->between(std::nextafter(from, INFINITY), to);
    for (auto each = first; each != last; ++each) {
      const auto is_anchor = [&](const End& end) {
        const int radio = radios_[number][end.robot];
        return radio >= 0 && component_.radios[radio].is_anchor();
      };
      const auto is_located = [&](const End& end) {
        return member_at(end) >= 0 || (source.type == FactorType::kRange && is_anchor(end));
      };
      const bool is_swapped = !is_located(each->a);
      if (is_swapped != is_located(each->b) || (is_swapped && source.type == FactorType::kBearing)) continue;
      const int radio = radios_[number][(is_swapped ? each->a : each->b).robot];
      if (radio < 0 || component_.radios[radio].is_anchor()) continue;
      Measurement row = *each;
      row.result = {};  // The link's filter may have seen later odometry.
      if (is_swapped) std::swap(row.a, row.b);
      const int member = member_at(row.a);
      visit(static_cast<int>(number), row, member >= 0 ? member : -1 - radios_[number][row.a.robot], radio);
    }
  }
}

std::vector<double> Reader::inputs(double from, double to) const {
  std::vector<double> out{to};
  out.reserve(kUsualInputs);
  const auto add = [&](auto... numbers) { out.insert(out.end(), {static_cast<double>(numbers)...}); };
  const auto add_all = [&](const auto&... arrays) {
    (out.insert(out.end(), arrays.data(), arrays.data() + arrays.size()), ...);
  };
  for (const Member& member : component_.members) {
    const Segment& segment = *member.segment;
    const double until = std::max(segment.covered_until(to), segment.begin);
    const OdometrySum sum = segment.sum(std::min(segment.covered_until(from), from), until);
    add(until, segment.turn_source(segment.uses_gyro(until), until), std::min(segment.rested_at, to));
    add(sum.moving, sum.repeating);
    add_all(sum.motion, sum.measured, sum.bridged);
    for (const Height& height : member.heights)
      if (height.stamp > from && height.stamp <= to) add(height.stamp, height.z, height.sigma);
  }
  const auto add_row = [&](int source, const Measurement& row, int a, int b) {
    add(source, a, b, row.a.antenna, row.b.antenna, row.stamp, row.value, row.sigma, row.nlos,
        row.result.asymmetry);
  };
  for_each_row(from, to, add_row);
  for_each_sighting(from, to, [&](int source, const Measurement& row, int member, int radio) {
    add_row(source, row, member, -1 - radio);
  });
  for (const Radio& radio : component_.radios)
    for (const Height& height : radio.heights)
      if (radio.member < 0 && height.stamp > from && height.stamp <= to)
        add(height.stamp, height.z, height.sigma);
  for (const PoseLink& link : component_.links)
    if (link.stamp_b > from && link.stamp_b <= to) {
      add(link.a, link.b, link.stamp_a, link.stamp_b, link.is_measured);
      add_all(link.delta, link.information);
    }
  for (const Fix& fix : component_.fixes)
    if (fix.stamp > from && fix.stamp <= to) {
      add(fix.member, fix.stamp, fix.has_heading, fix.mount_sigma);
      add_all(fix.pose, fix.covariance, fix.antenna);
    }
  return out;
}

SensorPlace Reader::place(const Mixture& mixture, int member, double stamp, int source) const {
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

template <class A, class B>
Observation Reader::observe(int number, const Measurement& row, const A& a, const B& b, double to) const {
  const Source& source = component_.sources[number];
  Observation z{number,
                source.type,
                {},
                {},
                {},
                row.stamp,
                source.unit * (row.value - row.result.asymmetry),
                source.unit * row.sigma};
  z.has_outliers = source.kernel.type != KernelType::kNone;
  z.radio_log_odds = radio_log_odds(row.nlos);
  if (source.type == FactorType::kBearing || row.a.antenna == kOrigin) return z;
  const auto mount = [&](SensorPlace& end, const auto& owner, int antenna, double sign) {
    const Vector3 position = owner.antennas.empty() ? Vector3(0.0, 0.0, 0.0) : owner.antennas.at(antenna);
    const Height height = height_at(owner.heights, row.stamp, to);
    end.antenna = position.head<2>();
    z.height += sign * (position.z() + height.z);
    z.reported_height += sign * height.z;
    z.height_variance += square(height.sigma);
  };
  mount(z.a, a, row.a.antenna, 1.0);
  mount(z.b, b, row.b.antenna, -1.0);
  z.has_heights = true;
  if (z.height_variance > 0.0)
    z.added_variance =
        square(source.unit * height_slope(component_, source, row.value, z.height)) * z.height_variance;
  return z;
}

// A hypothesis with level links would not feel the noise of the reported heights, and would win for that. So
// the heights are denoised, and all hypotheses get the same variance for them.
void Reader::consider_offsets(const Mixture& mixture, const Measurement& row, int a, int b, double to,
                              Observation& z) const {
  const double of_a = denoise_height(component_.members[a].heights, row.stamp, to);
  const double of_b = denoise_height(component_.members[b].heights, row.stamp, to);
  z.height += of_a - of_b - z.reported_height;
  const Source& source = component_.sources[z.source];
  const double height = z.height + mixture.best().gaussian.value(offset_above(mixture, a, b));
  z.added_variance =
      square(source.unit * height_slope(component_, source, row.value, height)) * z.height_variance;
}

std::vector<Median> Reader::medians(const Mixture& mixture, double from, double to) const {
  std::vector<Median> out;
  if (mixture.is_coasting) return out;
  std::vector<double> covered, speeds;
  for (int k = 0; k < mixture.size(); ++k) {
    const Segment& segment = *component_.members[k].segment;
    covered.push_back(std::max(segment.covered_until(to), mixture.members[k].stamp));
    const bool may_move = !mixture.members[k].is_beacon && covered[k] > from;
    speeds.push_back(may_move ? segment.recent_twist(covered[k], covered[k] - from).head<2>().norm() : 0.0);
  }
  std::vector<LinkRow> rows;
  for_each_row(from, to, [&](int source, const Measurement& row, int a, int b) {
    if (row.stamp > std::min(covered[a], covered[b])) return;
    const bool is_swapped = component_.sources[source].type != FactorType::kBearing && a > b;
    const LinkKey link = is_swapped ? LinkKey{source, b, a, 256 * row.b.antenna + row.a.antenna}
                                    : LinkKey{source, a, b, 256 * row.a.antenna + row.b.antenna};
    rows.push_back({link, &row, a, b});
  });
  std::stable_sort(rows.begin(), rows.end(),
                   [](const LinkRow& a, const LinkRow& b) { return a.link < b.link; });
  for (const LinkRow *first = rows.data(), *end = first + rows.size(); first != end;) {
    const auto number = static_cast<std::size_t>(first->link[0]);
    const Source& source = component_.sources[number];
    const auto is_other = [&](const LinkRow& each) { return each.link != first->link; };
    const LinkRow* last =
        source.type == FactorType::kBearing ? first + 1 : std::find_if(first, end, is_other);
    const double sigmas =
        source.kernel.type == KernelType::kNone ? kAbsurd : mixture.model->statistics.clipping_sigmas;
    const Agreement agreement{
        sigmas * std::sqrt(white_noise(*mixture.model, mixture.best(), number)),
        sigmas * std::sqrt(slow_variance(*mixture.model, mixture.best(), number)) / source.unit,
        source.type == FactorType::kRange ? speeds[first->a] + speeds[first->b] : 0.0};
    out.push_back(find_median(std::exchange(first, last), last, agreement));
  }
  std::stable_sort(out.begin(), out.end(), [](const Median& a, const Median& b) {
    return std::pair(a.link[0], a.row.stamp) < std::pair(b.link[0], b.row.stamp);
  });
  return out;
}

std::vector<Observation> Reader::take_reached(const Mixture& mixture, std::vector<Median>& medians,
                                              double to) const {
  std::vector<Observation> out;
  std::vector<Median> later;
  // Radios often measure all peers at the same time, so each member's last place is kept.
  std::vector<std::pair<std::pair<double, int>, SensorPlace>> last(mixture.size(), {{NAN, 0}, {0}});
  const auto cached = [&](int member, double stamp, int source) {
    if (last[member].first != std::pair(stamp, source))
      last[member] = {{stamp, source}, place(mixture, member, stamp, source)};
    return last[member].second;
  };
  for (Median& median : medians) {
    const auto& [link, row, a, b, averaged, strays, scatter] = median;
    if (row.stamp > std::min({mixture.members[a].stamp, mixture.members[b].stamp, to})) {
      later.push_back(std::move(median));
      continue;
    }
    const int source = static_cast<int>(link[0]);
    Observation z = observe(source, row, component_.members[a], component_.members[b], to);
    if (const Source& of = component_.sources[source]; of.link_offset.size() > 0)
      z.value -= of.unit * of.link_offset(a, b);
    if (z.has_heights && !mixture.height_states.empty()) consider_offsets(mixture, row, a, b, to, z);
    move_to(z.a, cached(a, row.stamp, source));
    move_to(z.b, cached(b, row.stamp, source));
    z.link = link;
    if (component_.is_left_out(averaged[averaged.size() / 2]))
      z.radio_log_odds += radio_log_odds(kLabelProbability);
    z.averaged = std::move(median.averaged);
    z.strays = std::move(median.strays);
    z.scatter = scatter;
    if (z.type != FactorType::kRssi || !is_ranged(mixture, component_, z)) out.push_back(std::move(z));
  }
  medians = std::move(later);
  return out;
}

std::vector<PoseObservation> Reader::poses(const Mixture& mixture, double from, double to) const {
  std::vector<PoseObservation> out;
  if (mixture.is_coasting) return out;
  for (const PoseLink& link : component_.links)
    if (link.stamp_b > from && link.stamp_b <= std::min(to, mixture.members[link.b].stamp) && link.a >= 0 &&
        link.stamp_a <= mixture.members[link.a].stamp)
      out.push_back({place(mixture, link.a, link.stamp_a, -1), place(mixture, link.b, link.stamp_b, -1), link,
                     component_.key_of(link)});
  return out;
}

std::vector<FixObservation> Reader::fixes(const Mixture& mixture, double from, double to) const {
  std::vector<FixObservation> out;
  if (mixture.is_coasting || !mixture.has_world) return out;
  const auto is_due = [&](int member, double stamp) {
    return stamp > from && stamp <= std::min(to, mixture.members[member].stamp);
  };
  for (const PoseLink& link : component_.links) {
    if (link.a >= 0 || !is_due(link.b, link.stamp_b)) continue;
    const Matrix3 covariance = rotate_covariance(link.delta.z(), link.information.inverse());
    const Fix fix{link.b, link.stamp_b, link.delta, covariance, true};
    out.push_back({place(mixture, fix.member, fix.stamp, -1), fix, component_.key_of(link)});
  }
  for (const Fix& fix : component_.fixes) {
    if (!is_due(fix.member, fix.stamp)) continue;
    out.push_back({place(mixture, fix.member, fix.stamp, -1), fix});
    out.back().place.antenna = fix.antenna;
  }
  return out;
}

std::vector<Sighting> Reader::sightings(const Mixture& mixture, double from, double to) const {
  std::vector<Sighting> out;
  for_each_sighting(from, to, [&](int source, const Measurement& row, int member, int radio) {
    const LinkKey link{source, 0, 0, 256 * (256 * std::int64_t{row.a.robot} + row.a.antenna) + row.b.antenna};
    if (member < 0) {
      const Radio& anchor = component_.radios[-1 - member];
      Sighting s{observe(source, row, anchor, component_.radios[radio], to), radio, member};
      s.has_several_antennas = anchor.antennas.size() > 2;
      s.z.a.antenna += anchor.place;
      s.z.added_slow_variance = s.has_several_antennas ? 0.0 : square(anchor.place_sigma);
      s.z.link = link;
      if (mixture.has_world) out.push_back(s);
      return;
    }
    if (row.stamp > mixture.members[member].stamp) return;
    const Member& observer = component_.members[member];
    Sighting s{observe(source, row, observer, component_.radios[radio], to), radio, member};
    if (s.z.type == FactorType::kRange) {
      s.has_several_antennas = observer.antennas.size() > 2 && row.a.antenna != kOrigin;
    } else if (const int own = radios_[source][row.a.robot]; own >= 0 && component_.radios[radio].is_tag) {
      // The store has given the bearing the antenna of the range with the same timestamp.
      if (!observer.antennas.empty() && row.a.antenna != kOrigin)
        s.z.a.antenna = observer.antennas.at(row.a.antenna).head<2>();
      s.boresight = component_.radios[own].boresight;
      s.starts_in_front = component_.radios[own].starts_in_front;
    }
    move_to(s.z.a, place(mixture, member, row.stamp, source));
    s.z.link = link;
    out.push_back(s);
  });
  std::stable_sort(out.begin(), out.end(),
                   [](const auto& a, const auto& b) { return a.z.stamp < b.z.stamp; });
  return out;
}

}  // namespace dgorl
