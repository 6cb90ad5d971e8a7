#include "dgorl/tracking/fix_errors.hpp"

#include <Eigen/Cholesky>

#include "dgorl/tracking/loosening.hpp"

namespace dgorl {
namespace {

// A source that has followed its robot over this distance [m] is no dock.
constexpr double kFollowedTravel = 0.1;

// A pose whose heading has drifted lies on an arc. Its ellipse lacks the bend of that arc, which a fix shows.
void add_bend(Hypothesis& h, int pose) {
  Gaussian& g = h.gaussian;
  const int x = x_state(pose);
  const int y = y_state(pose);
  const int heading = heading_state(pose);
  const double bend =
      std::min(g.covariance(heading, heading), 1.0) * (g.covariance(x, x) + g.covariance(y, y));
  for (const int state : {x, y}) g.add_covariance(state, state, 0.5 * bend);
}

int append_state(Mixture& mixture, double variance) {
  int state = kNoState;
  for (Hypothesis& h : mixture.hypotheses) state = h.gaussian.append(kNoState, 0.0, variance);
  return state;
}

// The part of their error that GNSS receivers share does not average out, so each counts it for all.
double usual_variance(const Mixture& mixture, const Fix& fix) {
  if (fix.has_heading) return 1.0;
  const FilterStatistics& statistics = mixture.model->statistics;
  const auto receivers = std::count_if(mixture.members.begin(), mixture.members.end(), [&](const auto& each) {
    return fix.stamp - each.fix_sources[0].stamp <= statistics.fix_pause_s;
  });
  return 1.0 + statistics.gnss_shared_share * static_cast<double>(receivers - 1);
}

void fade_error(Mixture& mixture, const Fix& fix, FixSource& source, double kept) {
  const double variance = source.scale * usual_variance(mixture, fix);
  for (int axis = fix.has_heading ? 0 : 1; axis < 3; ++axis) {
    int& state = source.states[axis];
    if (state == kNoState) {
      state = append_state(mixture, variance);
      continue;
    }
    for (Hypothesis& h : mixture.hypotheses) h.gaussian.fade(state, kept, variance * (1.0 - square(kept)));
  }
}

// The earlier fixes have put the group where it would be without any mount, so that becomes uncertain too.
void add_mount(Mixture& mixture, const Fix& fix, FixSource& source) {
  const FilterStatistics& statistics = mixture.model->statistics;
  const Vector3 sigmas(fix.mount_sigma, fix.mount_sigma, fix.has_heading ? statistics.fix_yaw_rad : 0.0);
  const LinkedGroup group(mixture, fix.member, fix.stamp);
  const bool rests_on_source = source.has_agreed && !group.is_held_without(source);
  for (int axis = 0; axis < (fix.has_heading ? 3 : 2); ++axis) {
    if (rests_on_source) group.loosen(sigmas[axis] * Vector3::Unit(axis));
    source.mount[axis] = append_state(mixture, square(sigmas[axis]));
  }
  source.mount[FixSource::kDelay] = append_state(mixture, square(statistics.fix_delay_s));
}

}  // namespace

void age_source(Mixture& mixture, const Fix& fix, FixSource& source) {
  const FilterStatistics& statistics = mixture.model->statistics;
  const double gap = fix.stamp - source.stamp;
  const bool has_paused = gap > statistics.fix_pause_s;
  const bool had_outage = has_paused && source.gap <= statistics.fix_pause_s;
  const double times =
      fix.has_heading ? source.travel / statistics.map_error_travel_m : gap / statistics.gnss_error_time_s;
  if (!has_paused) source.followed += source.travel;
  source.gap = gap;
  source.is_coarse = !fix.has_heading && fix.covariance(0, 0) > square(statistics.wrong_fix_m);
  source.stamp = fix.stamp;
  source.travel = 0.0;
  source.scale = 1.0 + (source.scale - 1.0) * std::exp(-gap / statistics.large_error_time_s);
  if (had_outage && !fix.has_heading) source.scale = square(statistics.large_error_sigmas);
  fade_error(mixture, fix, source,
             source.is_wrong() || (had_outage && !fix.has_heading) ? 0.0 : std::exp(-times));
  const bool may_have_mount =
      fix.mount_sigma > 0.0 && (!fix.has_heading || source.followed > kFollowedTravel);
  if (may_have_mount && source.mount[0] == kNoState) add_mount(mixture, fix, source);
  if (!has_paused) return;
  source.wrong_since = source.degraded_since = INFINITY;
  for (Hypothesis& h : mixture.hypotheses)
    for (const int pose : {fix.member, mixture.size()}) add_bend(h, pose);
}

void enlarge_error(Mixture& mixture, const Fix& fix, FixSource& source, double scale) {
  source.scale = std::max(source.scale, scale);
  fade_error(mixture, fix, source, 0.0);
}

void review_error(Mixture& mixture, const Fix& fix, FixSource& source) {
  const FilterStatistics& statistics = mixture.model->statistics;
  const Gaussian& best = mixture.best().gaussian;
  const Vector2 whitened(best[source.states[1]], best[source.states[2]]);
  const Vector2 error = fix.covariance.topLeftCorner<2, 2>().llt().matrixL() * whitened;
  const double size = whitened.squaredNorm() / usual_variance(mixture, fix);
  // This is the scale that Student's distribution gives an error of that size.
  source.scale = std::max(source.scale, (statistics.gnss_freedom + size) / (statistics.gnss_freedom + 2.0));
  if (size > square(statistics.wrong_fix_sigmas) && error.norm() > statistics.wrong_fix_m)
    source.degraded_since = std::min(source.degraded_since, fix.stamp);
  else if (source.scale < statistics.recovered_error_scale)
    source.degraded_since = INFINITY;
  const double excess = 1.0 - square(statistics.usual_error_sigmas) / size;
  const LinkedGroup group(mixture, fix.member, fix.stamp);
  if (!(excess > 0.0) || group.is_held_without(source)) return;
  const double share = excess * std::min(source.gap, statistics.fix_pause_s) / statistics.disagreement_time_s;
  group.loosen(std::sqrt(share) * Vector3(error.x(), error.y(), 0.0));
}

}  // namespace dgorl
