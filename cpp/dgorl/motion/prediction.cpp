#include "dgorl/motion/prediction.hpp"

#include <Eigen/Core>
#include <algorithm>
#include <cmath>
#include <complex>
#include <vector>

namespace dgorl {
namespace {

using Complex = std::complex<double>;
using Matrix = Eigen::MatrixXd;
using Vector = Eigen::VectorXd;
using Index = Eigen::Index;

constexpr double kMinVariance = 1e-12;  // minimum variance of a prediction [m^2, rad^2]

// Gaussian velocities for n consecutive steps, and Gaussian headings at the middle of each step and at the
// end.
struct Steps {
  Vector length;              // (n), durations [s]
  Matrix twist;               // (n, 3), means
  Matrix vx, vy;              // (n, n), covariances
  Vector heading;             // (n + 1), means
  Matrix heading_covariance;  // (n + 1, n + 1)
};

Steps forecast_twists(const TwistModel& twists, const Vector3& twist, double duration) {
  const Index n = std::max<Index>(1, static_cast<Index>(std::ceil(duration / twists.length - 1e-9)));
  Steps out{Vector::Constant(n, twists.length), Matrix(n, 3), {}, {}, {}, {}};
  out.length[n - 1] = duration - static_cast<double>(n - 1) * twists.length;
  Matrix time = Matrix::Zero(n + 1, n);  // integrates turn rates to headings
  for (Index j = 0; j <= n; ++j) {
    time.row(j).head(j) = out.length.head(j).transpose();
    if (j < n) time(j, j) = 0.5 * out.length[j];
  }
  // The mean reverts to the robot's average twist, and each noise impulse decays from sample to sample.
  Matrix from_impulses[3];
  for (int c = 0; c < 3; ++c) {
    Matrix& impulses = from_impulses[c] = Matrix::Identity(n, n);
    double deviation = twist[c] - twists.mean[c];
    for (Index j = 0; j < n; ++j) {
      deviation *= twists.persistence[c];
      out.twist(j, c) = twists.mean[c] + deviation;
      if (j > 0) impulses.row(j).head(j) = twists.persistence[c] * impulses.row(j - 1).head(j);
    }
  }
  // The noise impulses are independent between samples, while the drift is common to all.
  const auto velocity = [&](int c) {
    const Matrix same = Matrix::Constant(n, n, twists.drift[c]);
    return Matrix(twists.noise[c] * (from_impulses[c] * from_impulses[c].transpose()) + same);
  };
  out.vx = velocity(0);
  out.vy = velocity(1);
  out.heading = time * out.twist.col(2);
  const Matrix impulses = time * from_impulses[2];
  const Vector elapsed = time.rowwise().sum();
  out.heading_covariance =
      twists.noise[2] * (impulses * impulses.transpose()) + twists.drift[2] * (elapsed * elapsed.transpose());
  for (Index j = 0; j <= n; ++j)
    for (Index k = 0; k <= n; ++k)
      out.heading_covariance(j, k) += twists.heading * std::min(elapsed[j], elapsed[k]);
  return out;
}

// Returns E[exp(i theta)] for a Gaussian theta.
Complex unit(double mean, double variance) { return std::polar(std::exp(-0.5 * variance), mean); }

// Returns the mean and covariance of the end pose. Its position is the complex number p = sum_j
// displacement_j exp(i heading_j), whose moments are exact for any heading variance.
UncertainMotion moments(const Steps& steps) {
  const Index n = steps.length.size();
  const Matrix& spread = steps.heading_covariance;
  std::vector<Complex> displacement(static_cast<std::size_t>(n));
  Complex mean = 0.0, with_heading = 0.0, squared = 0.0;
  double modulus = 0.0;
  for (Index j = 0; j < n; ++j) {
    const double half = 0.5 * steps.twist(j, 2) * steps.length[j];
    const double chord = std::abs(half) < 1e-4 ? 1.0 - half * half / 6.0 : std::sin(half) / half;
    displacement[j] = steps.length[j] * chord * Complex(steps.twist(j, 0), steps.twist(j, 1));
    const Complex expected = displacement[j] * unit(steps.heading[j], spread(j, j));
    mean += expected;
    with_heading += Complex(0.0, spread(j, n)) * expected;
    // Accumulate E[|p|^2] and E[p^2]. The terms (j, k) and (k, j) are handled together.
    for (Index k = 0; k <= j; ++k) {
      const double times = j == k ? 1.0 : 2.0, area = steps.length[j] * steps.length[k];
      const double both = spread(j, j) + spread(k, k), shared = 2.0 * spread(j, k);
      const double vx = steps.vx(j, k), vy = steps.vy(j, k);
      const Complex apart = displacement[j] * std::conj(displacement[k]) + area * (vx + vy);
      const Complex along = displacement[j] * displacement[k] + area * (vx - vy);
      modulus += times * (apart * unit(steps.heading[j] - steps.heading[k], both - shared)).real();
      squared += times * along * unit(steps.heading[j] + steps.heading[k], both + shared);
    }
  }
  // The covariance of x and y follows from E[|p|^2] and E[p^2] by subtracting the products of the means.
  const double xx = 0.5 * (modulus + squared.real()) - mean.real() * mean.real();
  const double yy = 0.5 * (modulus - squared.real()) - mean.imag() * mean.imag();
  const double xy = 0.5 * squared.imag() - mean.real() * mean.imag();
  const double xt = with_heading.real(), yt = with_heading.imag();
  Matrix3 covariance, turn = Matrix3::Identity();
  covariance << xx, xy, xt, xy, yy, yt, xt, yt, spread(n, n);
  const Pose delta(mean.real(), mean.imag(), wrap(steps.heading[n]));
  // Rotate the covariance from the starting frame into the right tangent space of the end pose.
  turn.topLeftCorner<2, 2>() = delta.rotation();
  return {delta, turn.transpose() * covariance * turn};
}

}  // namespace

UncertainMotion prediction(const TwistModel& twists, const Vector3& twist, double duration,
                           const MotionModel& model) {
  const double horizon = std::min(duration, kPredictionHorizon);
  UncertainMotion out = moments(forecast_twists(twists, twist, horizon));
  out.covariance += Vector3(twists.position * horizon + kMinVariance,
                            twists.position * horizon + kMinVariance, kMinVariance)
                        .asDiagonal();
  if (duration > horizon) out.append(Pose(), limit_noise(duration - horizon, model));
  return out;
}

}  // namespace dgorl
