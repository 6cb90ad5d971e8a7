// The part of a window's normal equations that involves the calibration parameters.
#pragma once

#include "dgorl/calibration/derivatives.hpp"

namespace dgorl {

// The rows of a prior that belong to q calibration parameters.
struct ParameterPrior {
  std::vector<std::int64_t> parameters;
  Matrix information;  // q x (3m + q), with the prior's m poses first
  Vector gradient;     // at the current values of the parameters
};

// The calibration parameters of a window. Its graph must begin with the window's odometry, followed by the
// measurements of each source that has any.
struct WindowParameters {
  const Window& window;
  const ParameterRoles& roles;
  std::vector<ParameterPrior> priors;  // one for each prior of the graph
  bool has_scale;                      // Without a known distance, nothing observes the scale of the ranges.
};

// The Hessian blocks S' (p x variables) and K (p x p), and the gradient of the p parameters.
struct ParameterEquations {
  RightHandSides coupling;
  Matrix information;
  Vector gradient;

  ParameterEquations(int parameters, const Layout& layout);

  // Adds the factors whose oldest pose is in a slot from `begin` to before `end`, or from `begin` on if `end`
  // is kNoSlot. Throws std::invalid_argument if the graph is not that of the window.
  void add(const Graph& graph, const Pose* poses, const WindowParameters& of, std::int64_t begin,
           std::int64_t end);
};

// Returns the derivatives -H^-1 S (variables x p) of all optimal poses by the parameters. Throws Undetermined
// if a pose is unconstrained.
Matrix pose_sensitivities(const Graph& graph, const Pose* poses, const WindowParameters& of);

}  // namespace dgorl
