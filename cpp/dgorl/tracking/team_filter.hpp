// An invariant extended Kalman filter of a team's poses, which considers the uncertainty of the calibration
// without estimating it.
//
// Errors are left perturbations in a frame near the team. A rigid motion of the whole team then has the same
// error vector at every estimate, so relinearizing creates no false information about it. A member
// with an unknown heading can also turn on its own, so that direction is moved along with its estimate.
#pragma once

#include <array>
#include <vector>

#include "dgorl/elimination/block_cholesky.hpp"
#include "dgorl/graph/factors.hpp"

namespace dgorl {

// The sensitivities take most of the filter's time and memory. They enter only variances, those of the
// innovations and of the result, so single precision suffices.
using RowMatrix = Eigen::Matrix<float, Eigen::Dynamic, Eigen::Dynamic, Eigen::RowMajor>;
using RowVector = Eigen::RowVectorXf;

// Converts a matrix, and appends zero columns until each row fills whole vector registers.
RowMatrix padded(const Square& matrix);

// A short weighted sum of arrays. Adding it in one pass touches the target once instead of once per term.
template <class T>
class Combination {
 public:
  static constexpr int kMaxTerms = 16;
  void append(const T* values, double factor) {
    if (factor != 0.0) values_.at(size_) = values, factors_[size_++] = static_cast<T>(factor);
  }
  void add_to(T* to, Eigen::Index count) const;

 private:
  std::array<const T*, kMaxTerms> values_;
  std::array<T, kMaxTerms> factors_;
  int size_ = 0;
};

class TeamFilter {
 public:
  // `covariance` (3n x 3n) is that of the poses' right perturbations given the calibration. `sensitivity`
  // (3n x p) is their derivative by p independent errors of the calibration, each of unit variance.
  TeamFilter(std::vector<Pose> poses, const Matrix& covariance, const RowMatrix& sensitivity);

  // Member -1 is the world.
  const Pose& pose(int member) const { return member < 0 ? world_ : poses_[member]; }

  // Moves a member by an odometry step. `noise` and `sensitivity` (3 x p) refer to its right perturbation.
  void move(int member, const Pose& delta, const Matrix3& noise, const RowMatrix& sensitivity);

  // The variances of a predicted whitened residual, due to the poses and due to the calibration.
  struct Prediction {
    double of_poses, of_calibration;
  };
  // Predicts a residual with the Jacobian `row` by the poses of members a and b, and the derivative `direct`
  // (p) by the calibration errors.
  Prediction predict(int a, int b, const Row& row, const RowVector& direct);
  // Corrects the poses with the residual that was predicted last, whose noise has the variance `noise`.
  void correct(double residual, double noise);

  // Returns the variances [m^2] across the line between two members: of b's position as a sees it, and of a's
  // position as b sees it.
  Vector2 transverse_variances(int a, int b) const;

  // Applies the deferred corrections of the sensitivity, which is faster for several at once.
  void flush();

  // These return the quantities of the constructor for the current poses. They need a flush() first.
  Matrix covariance() const;
  RowMatrix sensitivity() const;

 private:
  // Returns the matrix that maps a right perturbation of a member's pose to the filter's error.
  Matrix3 to_error(int member) const;
  Matrix3 from_error(int member) const;

  void find_unknown_headings();
  // Keeps the rotation of a member about its own position unobservable, after that has moved by `shift`.
  void transport(int member, const Vector2& shift);

  std::vector<Pose> poses_;
  int reference_ = 0;              // the member that knows the directions to the others best
  std::vector<char> is_turnable_;  // whether a member's heading relative to that one is unknown
  Pose world_;
  Vector2 origin_;
  Matrix covariance_;
  RowMatrix sensitivity_;
  // Results of the last prediction: P H' and H P H'.
  Vector cross_;
  double of_poses_ = 0.0;
  // The sensitivity still lacks -gains_.col(k) * responses_.row(k) for each k below `deferred_`. The next row
  // belongs to the last prediction.
  static constexpr int kMaxDeferred = 8;
  Matrix gains_;
  RowMatrix responses_;
  int deferred_ = 0;
};

}  // namespace dgorl
