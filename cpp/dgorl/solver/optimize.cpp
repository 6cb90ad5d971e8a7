#include "dgorl/solver/optimize.hpp"

#include <cmath>
#include <stdexcept>
#include <utility>

#include "dgorl/elimination/panel_cholesky.hpp"
#include "dgorl/solver/covariance.hpp"

namespace dgorl {
namespace {

constexpr double kCostRounding = 1e-13;  // A relative cost increase below this is rounding error.
constexpr double kNegligible = 1e-9;     // Smaller damping is dropped, so the last steps are undamped.
constexpr double kSmallestRaise = 1e-8;  // Damping restarts at this value after it was dropped.
constexpr double kGaugeDamping = 1e-8;   // This damping makes a graph with gauge freedom nonsingular.
constexpr double kLargestDamping = 1e12;
constexpr double kGainTolerance = 0.1;  // A gain ratio this close to 1 needs no damping.
constexpr double kSkipFraction = 1e-3;  // A step predicted below this fraction of the tolerance is skipped.
constexpr double kNewtonThreshold =
    0.3;  // A Gauss-Newton step below this [m, rad] switches to Newton's method.
constexpr double kThresholdShrink =
    0.5;  // That threshold shrinks by this factor whenever a Newton step fails.

// The paper's damping rule. Good steps lower lambda, and each consecutive rejected step raises it faster.
struct Damping {
  double value, growth = 4.0, floor = 0.0;

  // `gain` is the actual cost decrease divided by the predicted decrease.
  void accept(double gain) {
    value *= gain > 0.7 ? 0.1 : gain > 0.3 ? 0.5 : 2.0;
    if (value < kNegligible || std::abs(gain - 1.0) < kGainTolerance) value = floor;
    growth = 4.0;
  }
  void raise() {
    value = std::max(value * growth, kSmallestRaise);
    growth *= 2.0;
  }
};

}  // namespace

void check(const Options& options) {
  if (options.max_iterations < 0) throw std::invalid_argument("max_iterations: must not be negative");
  if (!(options.step_tolerance > 0.0) || !std::isfinite(options.step_tolerance))
    throw std::invalid_argument("step_tolerance: must be positive");
  if (!(options.initial_damping >= 0.0) || !std::isfinite(options.initial_damping))
    throw std::invalid_argument("initial_damping: must not be negative");
}

const char* name(Reason reason) {
  switch (reason) {
    case Reason::kConverged:
      return "converged";
    case Reason::kStalled:
      return "stalled";
    case Reason::kMaxIterations:
      return "max_iterations";
    case Reason::kFailed:
      break;
  }
  return "failed";
}

Optimizer::Optimizer(const Graph& graph)
    : graph_(graph),
      normal_(graph.layout()),
      trial_normal_(graph.layout()),
      cholesky_(graph.layout()),
      step_(graph.layout().variables()) {}

Optimizer::Optimizer(Border& border, Vector values) : Optimizer(border.graph()) {
  border_ = &border;
  values_ = trial_values_ = std::move(values);
}

// Solves for the step of the parameters, and removes its effect from the right-hand side `step_` of the
// poses. Returns false if the system is not positive definite.
bool Optimizer::step_border(const std::vector<Pose>& poses, double damping) {
  border_->set(values_);
  const Border::Reduced reduced = border_->reduce(poses.data(), weighting_, cholesky_, damping);
  const Eigen::LLT<Matrix> information(reduced.information);
  if (information.info() != Eigen::Success) return false;
  Vector alone = step_;
  cholesky_.solve(alone);
  const Vector step = information.solve(reduced.gradient - reduced.coupling.matrix() * alone);
  step_ -= reduced.coupling.matrix().transpose() * step;
  trial_values_ = values_ - step;
  predicted_ = reduced.gradient.dot(step);
  return true;
}

// Sets to = from * Exp(-step), and returns the largest component of the step.
double Optimizer::apply(const std::vector<Pose>& from, std::vector<Pose>& to) const {
  const Layout& layout = graph_.layout();
  for (int k = 0; k < layout.poses(); ++k) {
    const int at = layout.start(k);
    if (at >= 0) to[k] = from[k].exp(-step_[at], -step_[at + 1], -step_[at + 2]);
  }
  return step_.size() ? step_.cwiseAbs().maxCoeff() : 0.0;
}

void Optimizer::linearize(const std::vector<Pose>& poses, Weighting weighting) {
  weighting_ = weighting;
  const double prior = set(values_);
  graph_.linearize(poses.data(), weighting, normal_);
  normal_.cost += prior;
}

// Tries one step from `poses`, and replaces them if it is accepted. A step below the tolerance is left in
// trial_. After a step shorter than `close`, the graph is linearized with Newton's Hessian.
Optimizer::Outcome Optimizer::try_step(std::vector<Pose>& poses, double damping, double close,
                                       const Options& options) {
  // Solve (H + damping diag(H)) step = g. The sign is reversed, and apply() subtracts the step.
  if (cholesky_.factorize(normal_.hessian, damping) >= 0) return Outcome::kSingular;
  step_ = normal_.gradient;
  predicted_ = 0.0;
  if (border_ && !step_border(poses, damping)) return Outcome::kSingular;
  cholesky_.solve(step_);
  predicted_ += normal_.gradient.dot(step_);
  const double before = length_;
  length_ = apply(poses, trial_);
  if (length_ < options.step_tolerance) return Outcome::kShort;

  const double limit = normal_.cost + kCostRounding * (std::abs(normal_.cost) + scale_);
  // Newton's method converges quadratically, so the last two steps predict the next one. It is skipped if it
  // would be far below the tolerance.
  const double next = length_ * (length_ / before) * (length_ / before);
  const double prior = set(trial_values_);
  if (weighting_ == Weighting::kNewton && damping == 0.0 && next < kSkipFraction * options.step_tolerance) {
    trial_normal_.cost = graph_.cost(trial_.data()) + prior;
    if (trial_normal_.cost <= limit) return Outcome::kShort;
  } else {
    graph_.linearize(trial_.data(), length_ < close ? Weighting::kNewton : weighting_, trial_normal_);
    trial_normal_.cost += prior;
  }
  if (!(trial_normal_.cost <= limit)) return Outcome::kRejected;
  std::swap(poses, trial_);
  values_.swap(trial_values_);
  std::swap(normal_, trial_normal_);
  return Outcome::kAccepted;
}

// Gauss-Newton converges only linearly on RSSI, whose residuals are large and curved. Newton's method is
// faster near the optimum, but its Hessian is usually indefinite far from it. The optimizer therefore starts
// with Gauss-Newton, switches to Newton once the steps are short, and falls back if a Newton step fails.
// Gauss-Newton first uses only the robust weights, because the kernel's curvature overshoots far from the
// optimum. It adds that curvature once Newton's method has failed repeatedly.
Result Optimizer::run(std::vector<Pose>& poses, const Options& options) {
  Result result;
  Damping damping{options.initial_damping};
  Damping before_newton = damping;
  trial_ = poses;
  linearize(poses, Weighting::kIrls);
  scale_ = std::abs(normal_.cost);
  length_ = 0.0;
  bool solved = false;         // whether any linear system was solved
  bool full_rejected = false;  // whether the least damped step from the current poses was rejected
  double close = kNewtonThreshold;
  result.reason = Reason::kFailed;
  if (!std::isfinite(normal_.cost)) return result;
  while (result.iterations < options.max_iterations && damping.value <= kLargestDamping) {
    ++result.iterations;
    const double before = normal_.cost;
    const Outcome outcome = try_step(poses, damping.value, close, options);
    solved = solved || outcome != Outcome::kSingular;
    // Damping can make a step short far from the optimum. Stop only if the damping is minimal, if the least
    // damped step was already rejected, or if the step would be short even without damping. Damping shortens
    // a step by at most the factor 1 + damping / kSingular.
    const bool surely = length_ * (1.0 + damping.value / kSingular) < options.step_tolerance;
    if (outcome == Outcome::kShort && (surely || damping.value == damping.floor || full_rejected)) {
      std::swap(poses, trial_);
      values_.swap(trial_values_);
      const double prior = set(values_);
      result.cost = graph_.cost(poses.data()) + prior;
      result.reason = full_rejected ? Reason::kStalled : Reason::kConverged;
      return result;
    }
    if (outcome == Outcome::kShort) {  // The step may be short only because of the damping.
      damping.value = damping.floor;
    } else if (outcome == Outcome::kAccepted) {
      // The model predicted a cost decrease of g' step / 2.
      damping.accept((before - normal_.cost) / (0.5 * predicted_));
      before_newton = damping;
      full_rejected = false;
      if (weighting_ != Weighting::kNewton && length_ < close) {
        weighting_ = Weighting::kNewton;
        length_ = 0.0;
      }
    } else if (weighting_ == Weighting::kNewton) {
      // Restore the damping, because a failed Newton step is no reason to shorten Gauss-Newton steps.
      damping = before_newton;
      linearize(poses, close < kNewtonThreshold ? Weighting::kTriggs : Weighting::kIrls);
      close *= kThresholdShrink;
      length_ = 0.0;
    } else {
      full_rejected = full_rejected || (outcome == Outcome::kRejected && damping.value == damping.floor);
      // A graph with gauge freedom is always singular, so keep a minimum damping from now on.
      if (outcome == Outcome::kSingular && damping.value == 0.0) damping.floor = kGaugeDamping;
      damping.raise();
    }
  }
  result.cost = normal_.cost;
  if (damping.value <= kLargestDamping)
    result.reason = Reason::kMaxIterations;
  else if (solved)
    result.reason = Reason::kStalled;
  return result;
}

Matrix Optimizer::covariance(const std::vector<Pose>& poses, const std::vector<int>& select) {
  graph_.linearize(poses.data(), Weighting::kIrls, normal_);
  return joint_covariance(graph_.layout(), normal_, cholesky_, select);
}

Matrix Optimizer::pair_covariances(const std::vector<Pose>& poses, const std::vector<int>& first,
                                   const std::vector<int>& second) {
  graph_.linearize(poses.data(), Weighting::kIrls, normal_);
  return dgorl::pair_covariances(graph_.layout(), normal_, cholesky_, first, second);
}

}  // namespace dgorl
