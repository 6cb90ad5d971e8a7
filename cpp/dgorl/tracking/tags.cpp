#include "dgorl/tracking/tags.hpp"

#include <algorithm>

#include "dgorl/motion/relative.hpp"

namespace dgorl {
namespace {

template <class Named>
auto find_named(Named& all, const std::string& name) -> decltype(&all.front()) {
  const auto found =
      std::find_if(all.begin(), all.end(), [&](const auto& each) { return each.name == name; });
  return found == all.end() ? nullptr : &*found;
}

// A longer gap is never bridged, so the member's segment has ended unless its odometry is merely delayed.
bool lacks_odometry(const Track& track, const Radio& radio) {
  return radio.member < 0 || track.stamp - track.mixture.members[radio.member].stamp > kMaxBridgedGap;
}

// Returns the last position and velocity of a member.
TagMode last_state(const Track& track, const Component& component, int member) {
  const Mixture& mixture = track.mixture;
  const double reached = mixture.members[member].stamp;
  const Poses poses = mix(poses_at(mixture, component, -INFINITY, true), mixture.shares());
  const Pose pose(&poses.mean[3 * member]);
  const Vector2 velocity = pose.rotate(component.members[member].segment->twist_at(reached).head<2>());
  return {1.0, pose.position(), velocity, poses.covariance.block<2, 2>(3 * member, 3 * member)};
}

}  // namespace

void follow_tags(Track& track, const Component& component, const Reader& reader, double from) {
  const Mixture& mixture = track.mixture;
  const auto has_ended = [&](const Tag& tag) {
    const Radio* radio = find_named(component.radios, tag.name);
    return !radio || !lacks_odometry(track, *radio);
  };
  track.tags.erase(std::remove_if(track.tags.begin(), track.tags.end(), has_ended), track.tags.end());
  // The sightings since a member's last odometry have waited until now.
  const std::size_t old = track.tags.size();
  double first = from;
  bool is_needed = false;
  for (const Radio& radio : component.radios) {
    if (!lacks_odometry(track, radio)) continue;
    is_needed = true;
    const double reached = radio.member < 0 ? -INFINITY : mixture.members[radio.member].stamp;
    if (from - reached > kMaxBridgedGap || track.aside[radio.member].holds_at(track.stamp)) continue;
    if (find_named(track.tags, radio.name)) continue;
    track.tags.emplace_back(*mixture.model, radio.name, radio.top_speed, reached)
        .start_from(last_state(track, component, radio.member));
    first = std::min(first, reached);
  }
  if (!is_needed) return;
  const Tag* const first_new = track.tags.data() + old;
  std::vector<double> used_after(component.radios.size(), from);
  for (const Tag* tag = first_new; tag != track.tags.data() + track.tags.size(); ++tag)
    used_after[find_named(component.radios, tag->name) - component.radios.data()] = tag->since;

  SensorLocator locator(mixture);
  for (const auto& [index, z] : reader.sightings(mixture, first, track.stamp)) {
    const Radio& radio = component.radios[index];
    if (z.stamp <= used_after[index] || !lacks_odometry(track, radio) ||
        track.aside[z.a.member].holds_at(z.stamp))
      continue;
    Tag* tag = find_named(track.tags, radio.name);
    if (!tag) tag = &track.tags.emplace_back(*mixture.model, radio.name, radio.top_speed, from);
    tag->observe(locator.locate(z, component.members[z.a.member].antennas.size() > 1));
  }
}

bool add_tags(const Track& track, const Component& component, const std::vector<std::vector<TagMode>>& modes,
              Poses& members, Team& team) {
  if (modes.empty()) return false;
  const int n = track.mixture.size();
  std::vector<TagMode> all;
  bool has_replaced = false;
  for (std::size_t k = 0; k < modes.size(); ++k) {
    const Radio* radio = find_named(component.radios, track.tags[k].name);
    if (!radio || modes[k].empty()) {
      all.insert(all.end(), modes[k].begin(), modes[k].end());
      continue;
    }
    // Without a heading, an antenna may lie in any direction from the center.
    double arm = 0.0;
    for (const Vector3& antenna : radio->antennas) arm = std::max(arm, antenna.head<2>().squaredNorm());
    const std::size_t whole = all.size();
    for (const TagMode& mode : modes[k]) all.emplace_back(mode).covariance += 0.5 * arm * Matrix2::Identity();
    if (radio->member < 0) continue;
    const int x = 3 * radio->member;
    members.mean.segment<2>(x) = all[whole].position;
    members.covariance.middleRows<2>(x).setZero();
    members.covariance.middleCols<2>(x).setZero();
    members.covariance.block<2, 2>(x, x) = all[whole].covariance;
    has_replaced = true;
  }
  const auto size = static_cast<Eigen::Index>(3 * (n + all.size()));
  team.covariance = Matrix::Zero(size, size);
  for (int k = 0, x = 0; k < n; ++k, x += 3) {
    team.poses.emplace_back(&members.mean[x]);
    team.covariance.block<3, 3>(x, x) =
        rotate_covariance(-members.mean[x + 2], members.covariance.block<3, 3>(x, x));
  }
  for (const TagMode& mode : all) {
    const auto x = static_cast<Eigen::Index>(3 * team.poses.size());
    team.poses.emplace_back(mode.position.x(), mode.position.y(), 0.0);
    team.covariance.block<2, 2>(x, x) = mode.covariance;
  }
  return has_replaced;
}

}  // namespace dgorl
