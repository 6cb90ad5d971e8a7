// Finds candidate poses of one rigid body relative to another. A body is a set of trajectory segments with
// known relative poses. Particles are placed on the range rings, restricted to the region where the rings
// intersect, and refined by local optimization.
#pragma once

#include <vector>

#include "dgorl/graph/graph.hpp"

namespace dgorl {

// A distance measurement between point a of the fixed body and point b of the free body, around which
// particles are placed. Their distances are distance * exp(relative * N(0, 1)). The jitter values in [0, 1)
// shift the grid of bearings and headings.
struct Ring {
  Vector2 a, b;
  double distance, relative, jitter_bearing, jitter_heading;
};

// A measurement's bounds on the distance between point a of the fixed body and point b of the free body.
struct Annulus {
  Vector2 a, b;
  double height_squared, low, high;
};

// Candidate poses, each with its log probability mass and the covariance of its right perturbation.
struct Candidates {
  std::vector<Pose> poses;  // T_a_b, best first
  std::vector<double> mass;
  std::vector<Matrix3> covariance;
};

// Returns particles on the given range rings, with uniform bearings and headings and stratified distances.
std::vector<Pose> ring_particles(const std::vector<Ring>& rings);

// Keeps the particles that lie in the most annuli, but at least an eighth of all. Ties keep their order.
std::vector<Pose> region_of_interest(const std::vector<Pose>& particles, const std::vector<Annulus>& annuli);

// Returns up to `limit` particles of lowest cost, skipping any that are close to a better one.
std::vector<Pose> diverse(const std::vector<Pose>& particles, const std::vector<double>& cost, double radius,
                          std::size_t limit);

// The paper's "k soft max": returns up to `limit` modes, best first. It drops modes within a Mahalanobis
// distance of 3 of a better one, under the better mode's covariance, and modes with negligible mass.
Candidates distinct(const Candidates& modes, std::size_t limit);

// Finds candidates for pose 1 of `graph` relative to the fixed pose 0. Particles are scored with `inflated`,
// the same graph with its noise inflated by the grid spacing. The best particles and the additional initial
// `guesses` are then optimized. `pi` is the diagonal information of a weak prior.
Candidates find_candidates(const Graph& graph, const Graph& inflated, const std::vector<Ring>& rings,
                           const std::vector<Annulus>& annuli, const std::vector<Pose>& guesses,
                           const Vector3& pi, std::size_t limit);

}  // namespace dgorl
