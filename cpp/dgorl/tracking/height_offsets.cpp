#include "dgorl/tracking/height_offsets.hpp"

#include <algorithm>
#include <numeric>

namespace dgorl {
namespace {

// A climb is a height that differs from its mean over this time [s] by this many standard deviations.
constexpr double kClimbTime = 10.0, kSignificantClimb = 2.0;
// The heights have another arrangement if the offsets have left their mean over this time [s] by this share
// of the heights. A shorter time or a larger share lets the first seconds of a track settle the wrong side.
constexpr double kArrangementTime = 60.0, kRearranged = 0.3;
constexpr double kTrendTime = 2.0;      // A line is fitted to the reported heights of this time [s].
constexpr double kDecisivePrior = 3.0;  // With these log odds, the priors choose between two images.
constexpr double kSameLevel = 0.3;      // Antennas whose heights differ by less [m] lie in one plane.

int offset_state(const Mixture& mixture, int member) {
  return mixture.state_of(mixture.members[member].height_offset);
}

Eigen::VectorXd offsets_in(const Mixture& mixture, const Hypothesis& h) {
  Eigen::VectorXd out(mixture.size());
  for (int k = 0; k < mixture.size(); ++k) out[k] = h.gaussian.value(offset_state(mixture, k));
  return out;
}

// Returns the prior variance of a member's offset around zero. A mean comes from the search, which knows the
// size of a level better than its sign.
double variance_of_level(const Mixture& mixture, const Hypothesis& h, int member, double widening) {
  const ParameterPrior& prior = h.prior_of(mixture.model->parameters[mixture.members[member].height_offset]);
  return widening * prior.variance + square(prior.mean);
}

// Returns the height of each member's antenna above the mirror plane. That plane passes through the members
// without an offset, or else through the middle of the team, in which uncertain levels count less.
Eigen::VectorXd heights_above_plane(const Mixture& mixture, const Hypothesis& h) {
  Eigen::VectorXd heights = offsets_in(mixture, h);
  Eigen::VectorXd is_exempt(mixture.size());
  Eigen::VectorXd precision(mixture.size());
  for (int k = 0; k < mixture.size(); ++k) {
    heights[k] += mixture.members[k].height.reported + mixture.members[k].height.antenna;
    is_exempt[k] = offset_state(mixture, k) == kNoState;
    precision[k] = is_exempt[k] ? 0.0 : 1.0 / variance_of_level(mixture, h, k, 1.0);
  }
  const Eigen::VectorXd& weights = is_exempt.any() ? is_exempt : precision;
  return heights.array() - heights.dot(weights) / weights.sum();
}

Eigen::VectorXd mirrored_offsets(const Mixture& mixture, const Hypothesis& h) {
  Eigen::VectorXd out = offsets_in(mixture, h) - 2.0 * heights_above_plane(mixture, h);
  for (int k = 0; k < mixture.size(); ++k)
    if (offset_state(mixture, k) == kNoState) out[k] = 0.0;
  return out;
}

// Returns the log odds that the priors of the offsets give the mirror image of a hypothesis.
double prior_of_mirror(const Mixture& mixture, const Hypothesis& h) {
  const Eigen::VectorXd own = offsets_in(mixture, h);
  const Eigen::VectorXd mirrored = mirrored_offsets(mixture, h);
  double log_odds = 0.0;
  for (int k = 0; k < mixture.size(); ++k) {
    if (!owns_height_offset(mixture, k)) continue;
    const double variance = variance_of_level(mixture, h, k, h.widening_of(mixture.members[k].height_offset));
    log_odds += 0.5 * (square(own[k]) - square(mirrored[k])) / variance;
  }
  return log_odds;
}

// Turns a hypothesis into its mirror image, which has the same likelihood and another prior.
void reflect(const Mixture& mixture, Hypothesis& h) {
  const Eigen::VectorXd mirrored = mirrored_offsets(mixture, h);
  h.weight += prior_of_mirror(mixture, h);
  for (int k = 0; k < mixture.size(); ++k) {
    if (!owns_height_offset(mixture, k)) continue;
    h.gaussian.fade(offset_state(mixture, k), -1.0, 0.0);
    h.gaussian[offset_state(mixture, k)] = mirrored[k];
  }
}

// Marks the hypotheses that resemble the mirror image of the best more than the best itself.
std::vector<char> find_other_side(const Mixture& mixture) {
  const Eigen::VectorXd of_best = heights_above_plane(mixture, mixture.best());
  std::vector<char> out;
  for (const Hypothesis& h : mixture.hypotheses)
    out.push_back(heights_above_plane(mixture, h).dot(of_best) < 0.0);
  return out;
}

// Returns by how many nats the measurements favor the side of the best hypothesis.
double weigh_sides(const Mixture& mixture) {
  const std::vector<char> is_other = find_other_side(mixture);
  double weights[2] = {};
  for (std::size_t k = 0; k < is_other.size(); ++k)
    weights[is_other[k] != 0] += std::exp(mixture.hypotheses[k].weight - mixture.best().weight);
  return std::log(weights[0] / weights[1]) + prior_of_mirror(mixture, mixture.best());
}

void fold(Mixture& mixture) {
  if (!std::exchange(mixture.mirror.is_folded, true)) mixture.mirror.evidence = weigh_sides(mixture);
  const std::vector<char> is_other = find_other_side(mixture);
  for (std::size_t k = 0; k < is_other.size(); ++k) {
    // Known levels can rule out one of two images. That one must not stand for both, or both would be pruned.
    const double log_odds = prior_of_mirror(mixture, mixture.hypotheses[k]);
    const bool is_decided = std::abs(log_odds) > kDecisivePrior;
    if (is_decided ? log_odds > 0.0 : is_other[k]) reflect(mixture, mixture.hypotheses[k]);
  }
  mixture.reduce();
}

void unfold(Mixture& mixture) {
  if (!std::exchange(mixture.mirror.is_folded, false)) return;
  for (std::size_t k = 0, count = mixture.hypotheses.size(); k < count; ++k) {
    Hypothesis image = mixture.hypotheses[k];
    reflect(mixture, image);
    image.weight -= mixture.mirror.evidence;
    mixture.hypotheses.push_back(std::move(image));
  }
  mixture.reduce();
}

// Returns whether the reported heights have changed relative to each other by more than their errors.
bool has_climb(const Mixture& mixture, const std::vector<Height>& heights) {
  const double drift = square(mixture.model->statistics.height_walk) * kClimbTime;
  const auto climb = [&](int k) { return heights[k].z - mixture.members[k].height.usual; };
  for (int a = 0; a < mixture.size(); ++a)
    for (int b = 0; b < a; ++b) {
      const double variance = square(heights[a].sigma) + square(heights[b].sigma) + 2.0 * drift;
      if (square(climb(a) - climb(b)) > square(kSignificantClimb) * variance) return true;
    }
  return false;
}

// Returns whether the members without an offset have no common plane, and thus no mirror image.
bool has_known_levels(const Mixture& mixture) {
  const Eigen::VectorXd heights = heights_above_plane(mixture, mixture.best());
  for (int k = 0; k < mixture.size(); ++k)
    if (offset_state(mixture, k) == kNoState && std::abs(heights[k]) > kSameLevel) return true;
  return false;
}

// Evidence against a mirror image concerns one arrangement of the heights. This drops it once the best
// hypothesis has another one, as happens while the offsets converge and when members join.
void drop_outdated_evidence(Mixture& mixture) {
  const Eigen::VectorXd offsets = offsets_in(mixture, mixture.best());
  Eigen::VectorXd change(mixture.size());
  for (int k = 0; k < mixture.size(); ++k) change[k] = offsets[k] - mixture.members[k].height.usual_offset;
  const double rearranged = (change.array() - change.mean()).matrix().norm();
  const bool is_outdated = rearranged > kRearranged * heights_above_plane(mixture, mixture.best()).norm();
  if (is_outdated) mixture.mirror = {true, 0.0, mixture.mirror.climbs};
  const double share = is_outdated ? 1.0 : 1.0 / (kArrangementTime * kKeyframesPerSecond);
  for (int k = 0; k < mixture.size(); ++k) mixture.members[k].height.usual_offset += share * change[k];
}

// Sums the weighted moments of some Gaussians.
struct Moments {
  explicit Moments(int size) : first(Eigen::VectorXd::Zero(size)), second(Matrix::Zero(size, size)) {}

  void add(double share, const Eigen::VectorXd& mean, const Matrix& covariance) {
    first += share * mean;
    second += share * (covariance + mean.lazyProduct(mean.transpose()));
  }
  Matrix covariance() const { return second - first.lazyProduct(first.transpose()); }

  Eigen::VectorXd first;
  Matrix second;
};

Matrix covariance_of_offsets(const Mixture& mixture, const Hypothesis& h) {
  Matrix out = Matrix::Zero(mixture.size(), mixture.size());
  for (int a = 0; a < mixture.size(); ++a)
    for (int b = 0; b <= a; ++b)
      if (offset_state(mixture, a) != kNoState && offset_state(mixture, b) != kNoState)
        out(a, b) = out(b, a) = h.gaussian.covariance(offset_state(mixture, a), offset_state(mixture, b));
  return out;
}

// Returns the share of a hypothesis that its mirror image has. The odds are tempered, as between all modes.
double share_of_mirror(const Mixture& mixture, const Hypothesis& h) {
  if (!mixture.mirror.is_folded) return 0.0;
  const double log_odds = prior_of_mirror(mixture, h) - mixture.mirror.evidence;
  return 1.0 / (1.0 + std::exp(-mixture.model->statistics.tempering * log_odds));
}

}  // namespace

void activate_height_offsets(Mixture& mixture) {
  for (const TrackedMember& member : mixture.members) mixture.activate(member.height_offset);
  mixture.list_height_states();
}

bool owns_height_offset(const Mixture& mixture, int member) {
  const int state = offset_state(mixture, member);
  for (int k = 0; k < member; ++k)
    if (offset_state(mixture, k) == state) return false;
  return state != kNoState;
}

std::optional<Mixture> with_mirror_images(const Mixture& mixture) {
  if (mixture.height_states.empty() || !mixture.mirror.is_folded) return std::nullopt;
  Mixture out = mixture;
  unfold(out);
  return out;
}

void follow_heights(Mixture& mixture, const Component& component, double now) {
  if (mixture.height_states.empty()) return;
  std::vector<Height> heights;
  for (int k = 0; k < mixture.size(); ++k) {
    const Member& member = component.members[k];
    HeightRecord& record = mixture.members[k].height;
    heights.push_back(height_at(member.heights, now, now));
    record.antenna = member.antennas.empty() ? 0.0 : member.antennas.front().z();
    if (std::isnan(record.usual)) record.usual = record.reported = heights[k].z;
  }
  drop_outdated_evidence(mixture);
  // Noise can pass for a climb at one keyframe. The mirror images must be those from before the climb.
  const bool climbs = has_climb(mixture, heights);
  const bool has_climbed = std::exchange(mixture.mirror.climbs, climbs);
  const bool shows_side = (climbs && has_climbed) || has_known_levels(mixture);
  if (shows_side) unfold(mixture);
  for (int k = 0; k < mixture.size(); ++k) {
    HeightRecord& record = mixture.members[k].height;
    record.usual += (heights[k].z - record.usual) / (kClimbTime * kKeyframesPerSecond);
    record.reported = denoise_height(component.members[k].heights, now, now);
  }
  if (!shows_side) fold(mixture);
}

// This is a Wiener filter. The residuals of a line are noise and curvature, and second differences show the
// noise alone. Smooth heights, such as those of odometry, therefore stay as they are.
double denoise_height(const std::vector<Height>& rows, double stamp, double until) {
  const double reported = height_at(rows, stamp, until).z;
  const auto first_after = [&](double time) {
    return std::partition_point(rows.begin(), rows.end(), [=](const Height& h) { return h.stamp <= time; });
  };
  const auto first = first_after(stamp - kTrendTime);
  const auto last = first_after(stamp);
  if (last - first < 4) return reported;  // Fewer rows cannot tell noise from curvature.
  const double count = static_cast<double>(last - first);
  Vector2 mean = Vector2::Zero();
  Matrix2 covariance = Matrix2::Zero();
  for (auto row = first; row != last; ++row) {
    const Vector2 point(row->stamp - stamp, row->z - reported);
    mean += point / count;
    covariance += point * point.transpose() / count;
  }
  covariance -= mean * mean.transpose();
  const double rate = covariance(0, 1) / covariance(0, 0);
  const double residual_variance = covariance(1, 1) - rate * covariance(0, 1);
  double noise_variance = 0.0;
  for (auto row = first + 2; row != last; ++row)
    noise_variance += square(row[0].z - 2.0 * row[-1].z + row[-2].z) / (6.0 * (count - 2.0));
  if (!(residual_variance > 0.0)) return reported;
  // Only a rate that stands out from the noise counts, so level flight gets the plain mean.
  const double rate_variance = square(kSignificantClimb) * noise_variance / (count * covariance(0, 0));
  const double trend = square(rate) > rate_variance ? rate - rate_variance / rate : 0.0;
  const double to_line = mean.y() - trend * mean.x();
  return reported + std::min(noise_variance / residual_variance, 1.0) * to_line;
}

LinearForm offset_above(const Mixture& mixture, int a, int b) {
  return LinearForm().add(offset_state(mixture, a), 1.0).add(offset_state(mixture, b), -1.0);
}

HeightOffsets moments_of_height_offsets(const Mixture& mixture) {
  if (mixture.height_states.empty()) return {};
  const std::vector<double> shares = mixture.shares();
  const std::vector<char> is_other = find_other_side(mixture);
  Moments both_sides(mixture.size());
  Moments one_side(mixture.size());
  for (std::size_t k = 0; k < shares.size(); ++k) {
    const Hypothesis& h = mixture.hypotheses[k];
    const Eigen::VectorXd own = offsets_in(mixture, h);
    const Eigen::VectorXd mirrored = mirrored_offsets(mixture, h);
    const Matrix covariance = covariance_of_offsets(mixture, h);
    const double of_mirror = share_of_mirror(mixture, h);
    both_sides.add(shares[k] * (1.0 - of_mirror), own, covariance);
    both_sides.add(shares[k] * of_mirror, mirrored, covariance);
    one_side.add(shares[k], is_other[k] ? mirrored : own, covariance);
  }
  return {both_sides.first, both_sides.covariance(), one_side.covariance()};
}

}  // namespace dgorl
