#include "dgorl/window/window.hpp"

#include <algorithm>
#include <stdexcept>

namespace dgorl {
namespace {

// Computes a member's sensor poses at its measurement times. The last body pose is cached, because radios
// often measure all peers at the same time.
class Sensors {
 public:
  Sensors(const Member& member, const Window::Span& span, double limit)
      : member_(member), span_(span), until_(member.segment->covered_until(limit)) {}

  bool covers(const End& end, double stamp) const {
    return stamp <= until_ && end.keyframe >= span_.first && end.keyframe < span_.first + span_.count;
  }

  // Appends one end of a measurement, and returns the antenna height. Bearings use no antenna and return 0.
  double append(const End& end, double stamp, bool antenna, Ends& out) {
    if (stamp != stamp_) {
      const double since = stamp - static_cast<double>(end.keyframe) / kKeyframesPerSecond;
      body_ = member_.calibration
                  ? member_.calibration->with_turn_from(end.gyro).sensor_pose(end.offset, since, end.twist)
                  : end.offset;
      stamp_ = stamp;
    }
    out.pose.push_back(span_.offset + end.keyframe - span_.first);
    out.body.push_back(body_);
    out.twist.push_back(end.twist);
    out.at.push_back(body_);
    if (!antenna || member_.antennas.empty()) return 0.0;
    const Vector3& position = member_.antennas.at(end.antenna);
    out.at.back().head<2>() = Pose(body_.data()).transform(position.head<2>());
    return position.z();
  }

 private:
  const Member& member_;
  Window::Span span_;
  double until_, stamp_ = std::numeric_limits<double>::quiet_NaN();
  Vector3 body_ = Vector3::Zero();
};

template <class... Vectors>
void reserve(std::size_t size, Vectors&... vectors) {
  (vectors.reserve(size), ...);
}

// Returns the NLOS and stale label of each measurement. A link filter revises its recent labels, so each
// label is read from the newest measurement of the same link whose label history still includes it. Only the
// window's own rows are used, so later measurements cannot change the result.
std::vector<LinkLabels> labels_of(const std::vector<const Measurement*>& rows, const Table& table) {
  std::vector<LinkLabels> labels(rows.size());
  if (table.model() != LinkModel::kBursts) return labels;
  constexpr int kLength = LinkLabels::kLength;
  std::vector<int> dense(table.link_count(), -1);
  std::vector<std::vector<LinkLabels>> later;  // for each link, newest first
  for (std::size_t k = rows.size(); k-- > 0;) {
    int& link = dense[rows[k]->link];
    if (link < 0) link = static_cast<int>(later.size()), later.emplace_back();
    std::vector<LinkLabels>& own = later[link];
    own.push_back(rows[k]->result.labels);
    const std::size_t lag = std::min<std::size_t>(own.size(), kLength) - 1;
    const LinkLabels& known = own[own.size() - 1 - lag];
    labels[k] = {known.nlos >> lag & 1U, known.stale >> lag & 1U};
  }
  return labels;
}

void add_measurements(Graph& graph, const Component& component, const Source& source, const Measurements& r) {
  const std::size_t count = r.stamp.size();
  std::vector<Vector2> a(count), b(count);
  std::vector<double> value(count), sigma(count);
  for (std::size_t k = 0; k < count; ++k) {
    a[k] = r.a.at[k].head<2>();
    b[k] = r.b.at[k].head<2>();
    value[k] = source.unit * r.value[k];
    sigma[k] = source.unit * r.sigma[k];
  }
  const Indices i = indices(r.a.pose), j = indices(r.b.pose);
  if (source.type == FactorType::kBearing) {
    graph.add_bearings(i, j, rows<3>(r.a.at), rows<2>(b), rows<1>(value), rows<1>(sigma), source.kernel);
  } else if (source.type == FactorType::kRange) {
    graph.add_ranges(i, j, rows<2>(a), rows<2>(b), rows<1>(r.height), rows<1>(value), rows<1>(sigma),
                     source.kernel);
  } else {
    const std::vector<double> at_1m(count, component.rssi_at_1m), exponent(count, component.exponent);
    graph.add_rssi(i, j, rows<2>(a), rows<2>(b), rows<1>(r.height), rows<1>(value), rows<1>(at_1m),
                   rows<1>(exponent), rows<1>(sigma), source.kernel);
  }
}

}  // namespace

Window::Window(std::shared_ptr<const Component> of, double low, double limit, bool grow)
    : component(std::move(of)) {
  const std::vector<Member>& members = component->members;
  std::vector<std::int64_t> last;
  std::size_t size = 1;
  base = std::numeric_limits<std::int64_t>::max();
  for (const Member& member : members) {
    const std::int64_t known = member.first + static_cast<std::int64_t>(member.poses.size()) - 1;
    last.push_back(grow ? std::max(known, member.segment->newest(limit)) : known);
    if (member.first < member.segment->first() || known < member.first ||
        last.back() > member.segment->last())
      throw std::invalid_argument("poses: must be at keyframes of the segment");
    base = std::min(base, member.first);
    size += last.back() - member.first + 1;
  }
  reserve(size, slots, first_beacon_pose, initial, from, to, delta, information);
  for (std::size_t k = 0; k < members.size(); ++k) add_member(members[k], last[k]);
  if (component->world) {
    slots.push_back(-1);
    first_beacon_pose.push_back(-1);
    initial.push_back(Vector3::Zero());
  }
  for (const Source& source : component->sources) measurements.push_back(read(source, low, limit));
}

void Window::add_member(const Member& member, std::int64_t last) {
  const Span span{static_cast<std::int64_t>(initial.size()), member.first, last - member.first + 1};
  spans.push_back(span);
  initial.insert(initial.end(), member.poses.begin(), member.poses.end());
  first_beacon_pose.insert(first_beacon_pose.end(), span.count, member.is_beacon ? span.offset : -1);
  for (std::int64_t keyframe = span.first; keyframe <= last; ++keyframe) slots.push_back(keyframe - base);
  for (std::int64_t k = 1; k < span.count; ++k) {
    const KeyframeInterval& step = member.segment->interval(span.first + k - 1);
    from.push_back(span.offset + k - 1);
    to.push_back(span.offset + k);
    delta.push_back(member.calibration ? member.calibration->with_turn_from(step.gyro).corrected_motion(
                                             step.delta, 1.0 / kKeyframesPerSecond)
                                       : step.delta);
    information.push_back(member.noise ? step.information_with(*member.noise) : step.information);
    if (k >= static_cast<std::int64_t>(member.poses.size()))
      initial.push_back((Pose(initial.back().data()) * Pose(delta.back().data())).vec());
  }
}

// Collects the measurements between members at times that the odometry of both covers.
Measurements Window::read(const Source& source, double low, double limit) const {
  Measurements out;
  const auto [first, last] =
      source.table->between(std::max(low, static_cast<double>(base) / kKeyframesPerSecond), limit);
  if (first == last) return out;
  std::vector<Sensors> sensors;
  std::vector<int> members;  // maps a segment's number to its member index
  for (std::size_t k = 0; k < spans.size(); ++k) {
    const Member& member = component->members[k];
    sensors.emplace_back(member, spans[k], limit);
    if (member.segment->number < 0) continue;
    members.resize(std::max<std::size_t>(members.size(), member.segment->number + 1), -1);
    members[member.segment->number] = static_cast<int>(k);
  }
  const auto member_at = [&](const End& end) {
    return static_cast<std::size_t>(end.segment) < members.size() ? members[end.segment] : -1;
  };
  std::vector<const Measurement*> inside;
  inside.reserve(last - first);
  for (auto row = first; row != last; ++row) {
    const int a = member_at(row->a), b = a < 0 ? -1 : member_at(row->b);
    if (b >= 0 && sensors[a].covers(row->a, row->stamp) && sensors[b].covers(row->b, row->stamp))
      inside.push_back(&*row);
  }
  reserve(inside.size(), out.stamp, out.value, out.sigma, out.height, out.antennas);
  for (Ends* ends : {&out.a, &out.b}) reserve(inside.size(), ends->pose, ends->at, ends->body, ends->twist);
  const bool antennas = source.type != FactorType::kBearing;
  const std::vector<LinkLabels> labels = labels_of(inside, *source.table);
  for (std::size_t k = 0; k < inside.size(); ++k) {
    const Measurement* row = inside[k];
    const int a = member_at(row->a), b = member_at(row->b);
    if (labels[k].nlos || labels[k].stale) {
      out.discarded.push_back({a, b, row->stamp, labels[k].stale != 0});
      continue;
    }
    const double inflation = std::sqrt(1.0 + source.correlated_share * (row->result.correlated - 1.0));
    out.stamp.push_back(row->stamp);
    out.value.push_back(source.scale * (row->value - source.offset(a, b)));
    out.sigma.push_back(row->sigma * source.noise(a, b) * inflation);
    out.height.push_back(sensors[a].append(row->a, row->stamp, antennas, out.a) -
                         sensors[b].append(row->b, row->stamp, antennas, out.b));
    out.antennas.push_back(std::int64_t{256} * row->a.antenna + row->b.antenna);
  }
  return out;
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

std::unique_ptr<Graph> Window::graph() const {
  const auto size = static_cast<Eigen::Index>(initial.size());
  Eigen::Matrix<bool, Eigen::Dynamic, 1> fixed = Eigen::Matrix<bool, Eigen::Dynamic, 1>::Zero(size);
  fixed[component->world ? size - 1 : 0] = true;
  // List the pose pairs that share a factor. A prior connects all of its poses except the fixed one.
  std::vector<std::int64_t> linked;
  const auto link = [&](const std::vector<std::int64_t>& i, const std::vector<std::int64_t>& j) {
    const std::size_t known = linked.size();
    linked.resize(known + 2 * i.size());
    for (std::size_t k = 0; k < i.size(); ++k) linked[known + 2 * k] = i[k], linked[known + 2 * k + 1] = j[k];
  };
  link(from, to);
  for (const Measurements& each : measurements) link(each.a.pose, each.b.pose);
  std::vector<std::vector<std::int64_t>> prior_poses;
  for (const MarginalPrior& prior : component->priors) {
    std::int64_t last = index(prior.reference, prior.keyframe);
    prior_poses.emplace_back();
    for (const std::int64_t member : prior.members) {
      const std::int64_t pose = prior_poses.back().emplace_back(index(member, prior.keyframe));
      if (!fixed[pose]) linked.insert(linked.end(), {std::exchange(last, pose), pose});
    }
  }
  auto graph = std::make_unique<Graph>(indices(slots), Flags(fixed.data(), size), indices(first_beacon_pose),
                                       indices(linked));
  graph->add_odometry(indices(from), indices(to), rows<3>(delta), rows<9>(information));
  for (std::size_t k = 0; k < measurements.size(); ++k)
    add_measurements(*graph, *component, component->sources[k], measurements[k]);
  for (std::size_t k = 0; k < prior_poses.size(); ++k) {
    const MarginalPrior& prior = component->priors[k];
    const auto m = static_cast<Eigen::Index>(prior.gradient.size());
    graph->add_prior(index(prior.reference, prior.keyframe), indices(prior_poses[k]), rows<3>(prior.relative),
                     Square(prior.information.data(), m, m), rows<1>(prior.gradient));
  }
  return graph;
}

}  // namespace dgorl
