// Calibration parameters as variables of a factor graph. Many factors share each of them, so they form a
// dense border of the Hessian, which a Schur complement eliminates.
#pragma once

#include <Eigen/Cholesky>

#include "dgorl/graph/graph.hpp"

namespace dgorl {

// The parameters change the factors linearly, and have a Gaussian prior. At zero they leave the graph as it
// is.
class Border {
 public:
  // A change of one factor. For odometry it is that of the motion (x, y, theta), followed by two zeros. For a
  // measurement it is that of the two points (x, y) and of the measured value.
  static constexpr int kChange = 5;
  using Change = Eigen::Matrix<double, kChange, 1>;

  // The border modifies the factors of `graph`, which nothing else may use meanwhile.
  Border(Graph& graph, Vector mean, Matrix information);

  // Lets each of a group's M factors depend on `width` parameters (M x width), with the given derivatives
  // (M x width x kChange). Throws std::invalid_argument if the group or an index does not fit.
  void add(std::size_t group, std::size_t factors, std::size_t width, const std::int64_t* parameters,
           const double* derivatives);

  const Graph& graph() const { return graph_; }
  int size() const { return static_cast<int>(mean_.size()); }
  // Applies these values to the graph's factors, and returns the cost of the prior.
  double set(const Vector& values);

  // With the Hessian blocks H = L L', S and K of the poses, of the poses and parameters, and of the
  // parameters.
  struct Reduced {
    RightHandSides coupling, whitened;  // S' and (L^-1 S)'
    Vector gradient;                    // by the parameters, with the poses held constant
    Matrix information;                 // K + damping diag(K) - S' H^-1 S
  };
  // Linearizes at `poses` and at the values that were set last. `cholesky` holds L.
  Reduced reduce(const Pose* poses, Weighting weighting, const BlockCholesky& cholesky, double damping) const;

  // The cost as a quadratic function of the parameters, which the poses follow to their optimum.
  struct Quadratic {
    Matrix information;
    Vector gradient;
    Matrix sensitivity;  // -H^-1 S (3m x p), the derivatives of the m selected poses
  };
  // Linearizes like `reduce`. Throws Undetermined if a pose is unconstrained.
  Quadratic eliminate(const Pose* poses, const std::vector<int>& select) const;

 private:
  struct Term {
    int parameter;
    Change derivative;
  };
  struct Effects {
    std::size_t group;
    std::vector<Change> nominal;
    std::vector<Term> terms;
    std::vector<std::size_t> starts;  // of each factor's terms, followed by their total number
  };
  template <class Factor>
  void accumulate(const Group<Factor>& group, const Effects& effects, const Pose* poses, Weighting weighting,
                  Reduced& out, Matrix& information) const;

  Graph& graph_;
  Vector mean_, values_;
  Matrix information_;
  std::vector<Effects> effects_;
};

}  // namespace dgorl
