#include "dgorl/tracking/tags.hpp"

#include <algorithm>

#include "dgorl/motion/relative.hpp"

namespace dgorl {
namespace {

constexpr double kLeastCosine = 1.0 / 3.0;  // limits the noise of a mirrored bearing at the sensor's sides

// Returns where the members' sensors were, according to the best hypothesis.
class SensorLocator {
 public:
  explicit SensorLocator(Pool pool)
      : pool_(std::move(pool)), members_(pool_.leader()), doubts_(members_.size()) {}

  // Also removes the errors that the members' calibration explains. `sighted` is the member that is followed
  // as a tag, or -1.
  Sighting locate(Sighting sighting, int sighted);

 private:
  struct Doubt {
    double position = NAN, heading = NAN;  // variances, over all hypotheses
  };

  const Pool pool_;
  const Mixture& members_;
  std::vector<Doubt> doubts_;
};

Sighting SensorLocator::locate(Sighting out, int sighted) {
  const Observation& z = out.z;
  const Hypothesis& best = members_.best();
  const Gaussian& g = best.gaussian;
  const int member = z.a.member;
  const SourceModel& source = members_.model->sources[z.source];
  if (out.member < 0) {  // The antenna of an anchor that is no member is given in the world frame.
    const Vector2 place = best.pose(members_.size()).transform(z.a.antenna - members_.anchor);
    out.sensor = Pose(place.x(), place.y(), 0.0);
    out.z.value = (z.value - g.value(members_.state_of(source.shift))) *
                  std::exp(g.value(members_.state_of(source.gain)));
    return out;
  }
  const SensorPose sensor = locate_sensor(members_, best, z.a, source.delay, true);
  Doubt& doubt = doubts_[member];
  if (std::isnan(doubt.position)) {
    doubt = {0.5 * (g.variance(sensor.rows[0]) + g.variance(sensor.rows[1])), g.variance(sensor.rows[2])};
    for (const Pool::Entry& each : pool_.entries) {
      const Hypothesis& h = *each.hypothesis;
      doubt.position += 0.5 * each.share * (h.position(member) - best.position(member)).squaredNorm();
      doubt.heading +=
          each.share * square(wrap(h.gaussian[heading_state(member)] - g[heading_state(member)]));
    }
  }
  const int offset = members_.members[member].offsets[z.source];
  const double bias = g.value(members_.state_of(source.shift)) + g.value(members_.state_of(offset));
  out.sensor = sensor.pose;
  out.z.value -= bias;
  if (z.type == FactorType::kBearing) {
    out.boresight -= bias;
    // Two antennas measure the sine of the angle.
    if (out.is_mirrored()) out.z.sigma /= std::max(std::abs(std::cos(z.value - out.boresight)), kLeastCosine);
    out.z.added_slow_variance += doubt.heading;
    if (offset != kNoParameter)
      out.z.added_slow_variance += g.variance(LinearForm().add(members_.state_of(offset), 1.0));
    return out;
  }
  if (members_.state_of(offset) != kNoState) {
    // The tag's radio is taken to be like those of the members.
    const ParameterModel& parameter = members_.model->parameters[offset];
    const int common = members_.state_of(parameter.parent);
    out.z.value -= g.value(common);
    out.offset_variance = best.prior_of(parameter).variance +
                          g.variance(LinearForm().add(members_.state_of(offset), 1.0).add(common, 1.0));
  }
  out.z.value *= std::exp(g.value(members_.state_of(source.gain)));
  if (z.has_heights && !members_.height_states.empty()) {
    LinearForm rise;
    rise.add(members_.state_of(members_.members[member].height_offset), 1.0);
    if (sighted >= 0) rise.add(members_.state_of(members_.members[sighted].height_offset), -1.0);
    out.z.height += g.value(rise);
    const double slope = std::min(std::abs(out.z.height / out.z.value), 1.0);
    out.z.added_slow_variance += square(slope) * g.variance(rise);
  }
  // The antennas of one robot share the error of its position, so that does not blur their direction.
  out.z.added_slow_variance +=
      out.has_several_antennas ? z.a.antenna.squaredNorm() * doubt.heading : doubt.position;
  out.z.added_variance += sensor.rest;
  return out;
}

// Returns the end of a member's odometry [s]. One that seems switched off may only have lost its network.
double last_odometry(const Track& track, const Component& component, int member) {
  if (member < 0) return -INFINITY;
  const Segment& segment = *component.members[member].segment;
  return segment.is_off(track.stamp) ? segment.reported_until(track.stamp)
                                     : track.mixture.members[member].stamp;
}

// A longer gap is never bridged, so the member's segment has ended unless its odometry is merely delayed.
bool lacks_odometry(const Track& track, const Component& component, const Radio& radio) {
  return track.stamp - last_odometry(track, component, radio.member) > kMaxBridgedGap;
}

// Returns the last position and velocity of a member.
TagMode last_state(const Track& track, const Component& component, int member) {
  const Mixture& mixture = track.mixture;
  const double reached = mixture.members[member].stamp;
  const Poses poses = mix(poses_at(Pool(mixture), component, -INFINITY, true).data(), mixture.shares());
  const Pose pose(&poses.mean[x_state(member)]);
  const Vector2 velocity = pose.rotate(component.members[member].segment->twist_at(reached).head<2>());
  return {1.0, pose.position(), velocity, poses.covariance.block<2, 2>(x_state(member), x_state(member))};
}

}  // namespace

void follow_tags(Track& track, const Component& component, const Reader& reader, double from) {
  const Mixture& mixture = track.mixture;
  const std::vector<Radio>& radios = component.radios;
  const auto has_ended = [&](const Tag& tag) {
    const int radio = component.find_radio(tag.name);
    return radio < 0 || !lacks_odometry(track, component, radios[radio]);
  };
  track.tags.erase(std::remove_if(track.tags.begin(), track.tags.end(), has_ended), track.tags.end());
  std::vector<int> tag_of(radios.size(), -1);
  for (std::size_t k = 0; k < track.tags.size(); ++k)
    tag_of[component.find_radio(track.tags[k].name)] = static_cast<int>(k);
  const auto add_tag = [&](std::size_t radio, double since) -> Tag& {
    tag_of[radio] = static_cast<int>(track.tags.size());
    return track.tags.emplace_back(*mixture.model, radios[radio].name, radios[radio].top_speed, since);
  };
  // The sightings since a member's last odometry have waited until now.
  std::vector<double> used_after(radios.size(), INFINITY);
  double first = INFINITY;
  for (std::size_t k = 0; k < radios.size(); ++k) {
    if (radios[k].is_anchor() || !lacks_odometry(track, component, radios[k])) continue;
    const int member = radios[k].member;
    const double reached = last_odometry(track, component, member);
    const bool has_just_ended =
        tag_of[k] < 0 && from - reached <= kMaxBridgedGap && !track.aside[member].holds_at(track.stamp);
    if (has_just_ended) add_tag(k, reached).start_from(last_state(track, component, member));
    used_after[k] = has_just_ended ? reached : from;
    first = std::min(first, used_after[k]);
  }
  if (first == INFINITY) return;
  SensorLocator locator{Pool(mixture)};
  for (const Sighting& each : reader.sightings(mixture, first, track.stamp)) {
    const bool is_member = each.member >= 0;
    if (each.z.stamp <= used_after[each.radio]) continue;
    if (is_member && track.aside[each.member].holds_at(each.z.stamp)) continue;
    Tag& tag = tag_of[each.radio] < 0 ? add_tag(each.radio, from) : track.tags[tag_of[each.radio]];
    tag.observe(locator.locate(each, radios[each.radio].member),
                !is_member || mixture.members[each.member].is_beacon);
  }
}

bool add_tags(const Track& track, const Component& component, const std::vector<std::vector<TagMode>>& modes,
              Poses& members, SeparatePoses& all) {
  if (modes.empty()) return false;
  const int n = track.mixture.poses();
  all.poses.resize(n);
  all.covariances.resize(n);
  bool has_replaced = false;
  for (std::size_t k = 0; k < modes.size(); ++k) {
    const int radio = component.find_radio(track.tags[k].name);
    // Without a heading, an antenna may lie in any direction from the center.
    double arm = 0.0;
    if (radio >= 0)
      for (const Vector3& antenna : component.radios[radio].antennas)
        arm = std::max(arm, antenna.head<2>().squaredNorm());
    const std::size_t whole = all.poses.size();
    for (const TagMode& mode : modes[k]) {
      all.poses.emplace_back(mode.position.x(), mode.position.y(), 0.0);
      all.covariances.emplace_back(Matrix3::Zero()).topLeftCorner<2, 2>() =
          mode.covariance + 0.5 * arm * Matrix2::Identity();
    }
    if (radio < 0 || modes[k].empty() || component.radios[radio].member < 0) continue;
    const int x = x_state(component.radios[radio].member);
    members.mean.segment<2>(x) = all.poses[whole].position();
    members.covariance.middleRows<2>(x).setZero();
    members.covariance.middleCols<2>(x).setZero();
    members.covariance.block<2, 2>(x, x) = all.covariances[whole].topLeftCorner<2, 2>();
    has_replaced = true;
  }
  for (int k = 0; k < n; ++k) {
    const int x = x_state(k);
    all.poses[k] = Pose(&members.mean[x]);
    all.covariances[k] =
        rotate_covariance(-members.mean[heading_state(k)], members.covariance.block<3, 3>(x, x));
  }
  if (track.mixture.has_world) {
    const Pose to_origin(-track.mixture.anchor.x(), -track.mixture.anchor.y(), 0.0);
    const Matrix3 back = inverse_adjoint(to_origin);
    all.poses[n - 1] = all.poses[n - 1] * to_origin;
    all.covariances[n - 1] = back * all.covariances[n - 1] * back.transpose();
  }
  return has_replaced;
}

}  // namespace dgorl
