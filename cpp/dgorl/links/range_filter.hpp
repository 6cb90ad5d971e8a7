// The state of one ranging link over time: line of sight, NLOS (non-line-of-sight) or stale (the radio
// repeats an old value).
//
// The distance between two robots changes smoothly, and their odometry bounds its acceleration. An obstacle
// adds a positive bias that starts abruptly and lasts for seconds. A switching Kalman filter therefore
// separates the two without knowing any pose, so all pose hypotheses can share its result.
#pragma once

#include <array>
#include <cstdint>

namespace dgorl {

// How the two ends of a link move when a measurement is taken. All values come from odometry.
struct LinkMotion {
  float speed = 0.0F;                  // sum of both speeds [m/s]
  float turning = 0.0F;                // sum of both centripetal accelerations [m/s^2]
  std::array<float, 4> velocity = {};  // (vx, vy) of each end in its own frame [m/s]

  bool operator==(const LinkMotion& other) const {
    return speed == other.speed && turning == other.turning && velocity == other.velocity;
  }
};

// Bit k describes the measurement that came k measurements before the newest one.
struct LinkLabels {
  static constexpr int kLength = 32;
  std::uint32_t nlos = 0, stale = 0;
};

class RangeFilter {
 public:
  // Takes the next range [m] with its standard deviation, dt seconds after the previous one. Returns the
  // labels of the latest measurements, which later measurements may still revise.
  LinkLabels update(double dt, double range, double sigma, const LinkMotion& motion);

 private:
  // One sequence of link states, with the Kalman filter that follows from it.
  struct Path {
    double distance, rate, bias;
    double dd, dr, db, rr, rb, bb;  // covariance of distance, rate and bias
    double score;                   // log probability, up to a constant
    double burst;                   // duration of the current NLOS burst [s]; negative in line of sight
    std::uint32_t nlos, age;        // labels, and the number of measurements since the last transition

    bool is_nlos() const { return burst >= 0.0; }
    void predict(double dt, double acceleration_density);
    void clear_bias();
    void start_burst();
    void restart(double range, double variance);
    void correct(double range, double variance);
  };

  static constexpr int kPaths = 6, kDifferences = 15;

  double noise_variance(double range, double sigma);
  double acceleration_density(double dt, const LinkMotion& motion) const;
  void branch(double dt, double range, double variance, double density);
  std::uint32_t nlos_labels() const;
  bool is_stale(double dt, double range, double sigma, const LinkMotion& motion);

  std::array<Path, kPaths> paths_ = {};
  int live_ = 0;
  std::int64_t count_ = 0;
  std::array<float, kDifferences> differences_ = {};  // latest second differences, in units of sigma
  std::array<double, 2> ranges_ = {};                 // the previous two, newest first
  LinkMotion motion_;
  int repeats_ = 0;                            // length of the current run of identical values
  double rate_before_ = 0.0, expected_ = 0.0;  // range rate before that run, and the change that it predicts
  std::uint32_t stale_ = 0;
};

}  // namespace dgorl
