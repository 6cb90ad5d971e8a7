// An invariant extended Kalman filter of a team's poses, which considers the uncertainty of the calibration
// without estimating it.
//
// Errors are left perturbations in a frame near the team. A rigid motion of the whole team then has the same
// error vector at every estimate, so relinearizing creates no false information about it.
#pragma once

#include <vector>

#include "dgorl/elimination/block_cholesky.hpp"
#include "dgorl/graph/factors.hpp"

namespace dgorl {

using RowMatrix = Eigen::Matrix<double, Eigen::Dynamic, Eigen::Dynamic, Eigen::RowMajor>;
using RowVector = Eigen::RowVectorXd;

// Adds `factor` times `count` numbers to `to`.
void add_scaled(double* to, const double* from, double factor, Eigen::Index count);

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

  // These return the quantities of the constructor for the current poses.
  Matrix covariance() const;
  RowMatrix sensitivity() const;

 private:
  // Returns the matrix that maps a right perturbation of a member's pose to the filter's error.
  Matrix3 to_error(int member) const;
  Matrix3 from_error(int member) const;

  std::vector<Pose> poses_;
  Pose world_;
  Vector2 origin_;
  Matrix covariance_;
  RowMatrix sensitivity_;
  // Results of the last prediction: P H', H P H', and the residual's derivative by the calibration errors.
  Vector cross_;
  double of_poses_ = 0.0;
  RowVector response_;
};

}  // namespace dgorl
