// The particles of one robot's world pose, and their modes.
#pragma once

#include <cstdint>
#include <vector>

#include "dgorl/monte_carlo/model.hpp"

namespace dgorl::monte_carlo {

// A particle has the errors of its sensors, and one that chooses the size of the obstacles' NLOS bias.
constexpr int kNlosBiasSize = kSensorErrors, kErrors = kSensorErrors + 1;

struct Particle {
  float x, y;  // from the origin of its cloud [m]
  float c, s;  // the cosine and the sine of its heading
  float log_weight;
  std::array<float, kErrors> errors;  // in their standard deviations
};

// A group of particles with similar poses. The covariance has the axes of the world.
struct Mode {
  double share;
  Vector3 pose;
  Matrix3 covariance;
};

// What a filter has shown apart from its particles.
struct FilterRecord {
  Vector2 origin;       // a world position near the particles, which have too few digits for a distant map
  double travel = 0.0;  // of the robot since the filter began [m]
  // By how much [nats] the particles have recently predicted the walls and the ranges worse than chance.
  double misfit = 0.0;
};

// Every checkpoint keeps a cloud for each searched robot, so it stores its particles in 16 bytes each.
class Cloud {
 public:
  Cloud(const std::vector<Particle>& particles, const FilterRecord& record, const MonteCarloTuning& tuning);

  std::vector<Particle> particles() const;
  const FilterRecord& record() const { return record_; }
  // Returns the largest modes, the likeliest first.
  const std::vector<Mode>& modes() const { return modes_; }
  // Returns the probability of the poses within a `distance` [m] and an `angle` [rad] of a world pose.
  double share_near(const Pose& pose, double distance, double angle) const;

 private:
  struct Stored {
    float x, y;
    std::int16_t heading;
    std::uint8_t cost;  // the log weight behind the best
    std::array<std::int8_t, kErrors> errors;
  };

  std::vector<Stored> stored_;
  FilterRecord record_;
  std::vector<Mode> modes_;
};

// Returns the weights of some particles, which sum to one.
std::vector<float> normalize_weights(const std::vector<Particle>& particles);

// Returns the moments of all particles, relative to their origin.
Mode find_moments(const std::vector<Particle>& particles, const std::vector<float>& weights);

// Returns a number below kBins that particles share if they lie in the same cell of a grid of poses. Few
// other cells have that number too.
constexpr std::uint32_t kBins = 1U << 16U;
std::uint32_t bin_of(const Particle& particle, double side, double angle);

}  // namespace dgorl::monte_carlo
