// Propagates a team's joint covariance in time, and expresses its poses relative to one robot, the ego.
//
// A peer at p whose bearing has the variance s lies on an arc, so its covariance adds the second-order term
// 3.5 (3/2 - 2 exp(-s/2) + exp(-2s)/2) p p'. The bracket is the mean square of 1 - cos d for a bearing error
// d, and the factor allows for its long tail.
#pragma once

#include <Eigen/Core>
#include <vector>

#include "dgorl/motion/motion.hpp"

namespace dgorl {

// Returns the joint covariance of the right perturbations after each pose X_j has moved to X_j d_j.
Eigen::MatrixXd propagate_covariance(const Eigen::MatrixXd& covariance,
                                     const std::vector<UncertainMotion>& motions);

struct Relative {
  Pose pose;
  Matrix3 covariance;  // of (x, y, theta), in the ego's frame
};

// Rotates a covariance of (x, y, theta) by an angle.
Matrix3 rotate_covariance(double angle, const Matrix3& covariance);

// Adds `factor` times the second-order term to a peer's first-order covariance in the ego's frame.
//
// With precise ranges and an uncertain bearing, the peer lies on an arc around the ego. At distance d, a
// bearing error delta puts it d (1 - cos delta) inside the tangent, which a first-order ellipse does not
// cover. The term is the second moment of that offset along the line of sight. It is based on the bearing's
// variance, which does not depend on the gauge. A factor above 1 allows for the offset's tail, which is
// longer than a Gaussian's.
Matrix3 with_second_order(const Vector2& position, const Matrix3& covariance, double factor);

// Returns T_ego_j = X_ego^-1 X_j and its covariance for every member, including the ego itself.
std::vector<Relative> relative_to(const std::vector<Pose>& poses, const Eigen::MatrixXd& covariance,
                                  std::size_t ego);

}  // namespace dgorl
