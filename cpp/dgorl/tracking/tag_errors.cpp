// The errors that all sightings of a tag by one member share, and the branches in which they begin and end.
#include <algorithm>
#include <utility>

#include "dgorl/links/nlos.hpp"
#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/tag.hpp"
#include "dgorl/tracking/tag_states.hpp"

namespace dgorl {
namespace {

constexpr double kJumpSigmas = 2.0;  // A smaller innovation gives no reason to branch on a shared error.
constexpr double kAnyAngle = 2.5;    // A Gaussian with this sigma [rad] has the density of a uniform angle.

}  // namespace

// A body lengthens the ranges of all antennas of a robot together. A reflection, or a phase that wraps, turns
// its bearings by any angle.
void Tag::branch_on_shared_error(const Sighting& sighting) {
  const Observation& z = sighting.z;
  const TrackerModel& model = *mixture_.model;
  const FilterStatistics& statistics = models_[0]->statistics;
  const bool is_bearing = z.type == FactorType::kBearing;
  if (!is_bearing && !(sighting.has_several_antennas && model.sources[z.source].can_be_blocked)) return;
  const TrackedLink own = mixture_.links[mixture_.find_link(z.link)];
  const int number = mixture_.find_link(shared_link(z));
  const int state = mixture_.links[number].state;
  if (state == kNoState) return;
  const double elapsed = std::min(z.stamp - std::exchange(mixture_.links[number].stamp, z.stamp), kRecent);
  const double gap = std::clamp(z.stamp - own.stamp, 1e-3, kRecent);
  const double walk = is_bearing ? statistics.tag_bearing_walk_rad : kNlosBiasWalk;
  const double sigma = is_bearing ? kAnyAngle : statistics.tag_body_sigma_m;
  for (std::size_t k = 0, count = mixture_.hypotheses.size(); k < count; ++k) {
    Hypothesis& h = mixture_.hypotheses[k];
    const bool has_error = h.links[number].is_blocked;
    const double lasts = has_error ? kBlockedTime : kClearTime;
    if (has_error) h.gaussian.add_covariance(state, state, square(walk) * elapsed);
    h.weight -= elapsed / lasts;
    Expectation e = expect(mixture_, h, z);
    for (const int each : {state, own.state, own.offset}) {
      e.row.add(each, 1.0);
      e.residual -= h.gaussian.value(each);
    }
    if (is_bearing) e.residual = wrap(e.residual + sighting.mirror_angle(h.position(kTag)));
    const double variance = h.gaussian.variance(e.row) + square(z.sigma) * white_noise(model, h, z.source);
    if (square(e.residual) < square(kJumpSigmas) * variance) continue;
    Hypothesis changed = h;
    changed.weight += std::log(gap / lasts);
    if (!is_bearing && !has_error && e.residual < 0.0) {
      // An NLOS bias that began unnoticed has ended, so the tag has been closer all along.
      const Vector2 outward = (h.position(kTag) - sighting.sensor.position()).normalized();
      for (int i = 0; i < 2; ++i) {
        changed.gaussian[i] -= statistics.tag_body_bias_m * outward[i];
        for (int j = i; j < 2; ++j)
          changed.gaussian.add_covariance(i, j, square(sigma) * outward[i] * outward[j]);
      }
    } else {
      changed.links[number].is_blocked = !has_error;
      changed.gaussian.fade(state, 0.0, has_error ? 0.0 : square(sigma));
      if (!has_error) changed.gaussian[state] = is_bearing ? e.residual : statistics.tag_body_bias_m;
    }
    mixture_.hypotheses.push_back(std::move(changed));
  }
  std::vector<LinearForm> rows(kShiftState + 1);
  for (int k = 0; k <= kShiftState; ++k) rows[k].add(k < kShiftState ? k : state, 1.0);
  for (Hypothesis& h : mixture_.hypotheses) {
    if (!h.links[number].is_blocked) continue;
    h.gaussian.transform(rows);
    h.gaussian[kShiftState] = h.gaussian[state];
  }
}

bool Tag::is_contradicted() const {
  for (const Sighting& each : newest_) {
    if (each.z.type != FactorType::kBearing || !is_found() || !has_one_observer()) continue;
    const auto link = mixture_.link_numbers.find(shared_link(each.z));
    if (link != mixture_.link_numbers.end() && mixture_.best().links[link->second].is_blocked) return true;
  }
  return misfits_ > 0.5 * sightings_;
}

}  // namespace dgorl
