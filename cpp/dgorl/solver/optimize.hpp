// Levenberg-Marquardt optimization of a sliding-window factor graph.
#pragma once

#include <vector>

#include "dgorl/graph/graph.hpp"
#include "dgorl/solver/border.hpp"
#include "dgorl/solver/covariance.hpp"

namespace dgorl {

struct Options {
  int max_iterations = 50;
  // Bounds the largest component of the last step, or of the predicted next step [m, rad].
  double step_tolerance = 1e-9;
  double initial_damping = 1e-6;
};

void check(const Options& options);

// kConverged means that the last step was below the tolerance, or that the next one is predicted to be.
enum class Reason { kConverged, kStalled, kMaxIterations, kFailed };
const char* name(Reason reason);

struct Result {
  double cost = 0.0;
  int iterations = 0;  // number of linear systems solved
  Reason reason = Reason::kMaxIterations;
};

class Optimizer {
 public:
  explicit Optimizer(const Graph& graph);
  // The border's parameters are optimized with the poses, starting from `values`.
  Optimizer(Border& border, Vector values);
  const Vector& values() const { return values_; }

  // Optimizes `poses` in place. The result does not depend on earlier runs.
  Result run(std::vector<Pose>& poses, const Options& options);

  // Returns the joint covariance of the selected poses, linearized at `poses`.
  Matrix covariance(const std::vector<Pose>& poses, const std::vector<int>& select);
  // Returns the joint covariances of pose pairs in the same or adjacent slots. See covariance.hpp.
  Matrix pair_covariances(const std::vector<Pose>& poses, const std::vector<int>& first,
                          const std::vector<int>& second);

 private:
  enum class Outcome { kSingular, kShort, kAccepted, kRejected };

  void linearize(const std::vector<Pose>& poses, Weighting weighting);
  Outcome try_step(std::vector<Pose>& poses, double damping, double close, const Options& options);
  bool step_border(const std::vector<Pose>& poses, double damping);
  // Applies values to the border, if there is one, and returns the cost of their prior.
  double set(const Vector& values) { return border_ ? border_->set(values) : 0.0; }
  double apply(const std::vector<Pose>& from, std::vector<Pose>& to) const;

  const Graph& graph_;
  NormalEquations normal_, trial_normal_;
  BlockCholesky cholesky_;
  Border* border_ = nullptr;
  Vector step_, values_, trial_values_;
  std::vector<Pose> trial_;
  Weighting weighting_ = Weighting::kNewton;
  double scale_ = 0.0;      // magnitude of the initial cost
  double length_ = 0.0;     // largest component of the last step
  double predicted_ = 0.0;  // twice the cost decrease that the model predicted for that step
};

}  // namespace dgorl
