#include "dgorl/candidates/candidates.hpp"

#include <Eigen/LU>
#include <algorithm>
#include <cmath>
#include <numeric>

#include "dgorl/solver/evidence.hpp"
#include "dgorl/solver/optimize.hpp"

namespace dgorl {
namespace {

constexpr int kBearings = 32, kHeadings = 24;
// The quantiles of N(0, 1) at the probabilities (k + 1/2) / 7.
constexpr double kQuantiles[] = {0.0, -0.792, 0.792, -1.465, 1.465, -0.366, 0.366};
// At most kFits particles are optimized. They are chosen from the kCompared best.
constexpr std::size_t kFits = 24, kCompared = 8 * kFits;
// Two particles are duplicates if their positions differ by less than kDuplicateRadius times the last ring's
// radius, and their headings by less than kDuplicateHeading [rad].
constexpr double kDuplicateRadius = 0.3, kDuplicateHeading = 0.4;
// A mode is dropped if it is within kMergeSigmas of a better one, or kNegligibleLogMass below the best.
constexpr double kMergeSigmas = 3.0, kNegligibleLogMass = 40.0;
const Options kCoarse{15, 1e-2, 1e-6};

std::vector<std::size_t> order_by(const std::vector<double>& key, bool descending) {
  std::vector<std::size_t> order(key.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
    return descending ? key[a] > key[b] : key[a] < key[b];
  });
  return order;
}

}  // namespace

std::vector<Pose> ring_particles(const std::vector<Ring>& rings) {
  std::vector<Pose> out;
  out.reserve(rings.size() * kBearings * kHeadings);
  for (const Ring& ring : rings)
    for (int b = 0; b < kBearings; ++b) {
      const double beta = 2.0 * kPi * (b + ring.jitter_bearing) / kBearings;
      const Vector2 direction(std::cos(beta), std::sin(beta));
      for (int h = 0; h < kHeadings; ++h) {
        // Neighboring grid cells get different quantiles, which spreads the distances evenly.
        const double d = ring.distance * std::exp(ring.relative * kQuantiles[(b + 3 * h) % 7]);
        Pose pose(0.0, 0.0, wrap(2.0 * kPi * (h + ring.jitter_heading) / kHeadings));
        const Vector2 position = ring.a + d * direction - pose.rotate(ring.b);
        pose.x = position.x();
        pose.y = position.y();
        out.push_back(pose);
      }
    }
  return out;
}

std::vector<Pose> region_of_interest(const std::vector<Pose>& particles, const std::vector<Annulus>& annuli) {
  std::vector<double> hits;
  for (const Pose& pose : particles) {
    int count = 0;
    for (const Annulus& annulus : annuli) {
      const double d =
          std::sqrt((pose.transform(annulus.b) - annulus.a).squaredNorm() + annulus.height_squared);
      count += d >= annulus.low && d <= annulus.high;
    }
    hits.push_back(count);
  }
  const std::vector<std::size_t> order = order_by(hits, true);
  // Keep the particles that lie in the most annuli, but at least an eighth of all.
  std::size_t keep = 0;
  while (keep < order.size() && hits[order[keep]] == hits[order[0]]) ++keep;
  keep = std::max(keep, particles.size() / 8);
  std::vector<Pose> out;
  for (std::size_t k = 0; k < keep; ++k) out.push_back(particles[order[k]]);
  return out;
}

std::vector<Pose> diverse(const std::vector<Pose>& particles, const std::vector<double>& cost, double radius,
                          std::size_t limit) {
  std::vector<Pose> out;
  std::vector<std::size_t> order = order_by(cost, false);
  order.resize(std::min(order.size(), kCompared));
  for (std::size_t index : order) {
    if (out.size() == limit) break;
    const Pose& pose = particles[index];
    const bool is_duplicate = std::any_of(out.begin(), out.end(), [&](const Pose& other) {
      return (other.position() - pose.position()).squaredNorm() < radius * radius &&
             std::abs(wrap(other.theta - pose.theta)) < kDuplicateHeading;
    });
    if (!is_duplicate) out.push_back(pose);
  }
  return out;
}

Candidates distinct(const Candidates& modes, std::size_t limit) {
  Candidates out;
  std::vector<Matrix3> information;
  for (std::size_t index : order_by(modes.mass, true)) {
    if (out.poses.size() == limit || !std::isfinite(modes.mass[index])) break;
    if (!out.mass.empty() && modes.mass[index] < out.mass[0] - kNegligibleLogMass) break;
    const Pose& pose = modes.poses[index];
    bool same = false;
    for (std::size_t k = 0; k < out.poses.size() && !same; ++k) {
      // Use the Mahalanobis distance under the better mode's covariance.
      const Vector2 p = out.poses[k].unrotate(pose.position() - out.poses[k].position());
      const Vector3 difference(p.x(), p.y(), wrap(pose.theta - out.poses[k].theta));
      same = difference.dot(information[k] * difference) <= kMergeSigmas * kMergeSigmas;
    }
    if (same) continue;
    out.poses.push_back(pose);
    out.mass.push_back(modes.mass[index]);
    out.covariance.push_back(modes.covariance[index]);
    information.push_back(modes.covariance[index].inverse());
  }
  return out;
}

Candidates find_candidates(const Graph& graph, const Graph& inflated, const std::vector<Ring>& rings,
                           const std::vector<Annulus>& annuli, const std::vector<Pose>& guesses,
                           const Vector3& pi, std::size_t limit) {
  std::vector<Pose> initial = guesses;
  if (!rings.empty()) {
    const std::vector<Pose> particles = region_of_interest(ring_particles(rings), annuli);
    // Score the particles with half a grid cell added to the measurement noise.
    std::vector<double> cost;
    for (const Pose& particle : particles) {
      const Pose both[] = {Pose(), particle};
      cost.push_back(inflated.cost(both));
    }
    for (const Pose& pose : diverse(particles, cost, kDuplicateRadius * rings.back().distance, kFits))
      initial.push_back(pose);
  }
  // Optimize each initial guess against all measurements of the pair. The Laplace approximation then gives
  // its log mass and covariance.
  Candidates modes;
  Optimizer optimizer(graph);
  const Rows<3> weak(pi.data(), 1, 3);
  for (const Pose& start : initial) {
    std::vector<Pose> both{Pose(), start};
    const Result result = optimizer.run(both, kCoarse);
    const Evidence found = evidence(graph, both.data(), {1}, {1}, weak);
    modes.poses.push_back(both[1]);
    modes.mass.push_back(-result.cost - 0.5 * found.log_determinant);
    modes.covariance.push_back(found.covariance);
  }
  return distinct(modes, limit);
}

}  // namespace dgorl
