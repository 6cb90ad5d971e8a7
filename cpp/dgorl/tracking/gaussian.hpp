// A Gaussian over a few hundred states, with the operations of a Kalman filter.
#pragma once

#include <Eigen/Core>
#include <array>
#include <vector>

#include "dgorl/tracking/recycled.hpp"

namespace dgorl {

// The index of a state that does not exist. Its value and its variance are zero.
constexpr int kNoState = -1;

// A linear function of a few states: one row of a sparse Jacobian.
struct LinearForm {
  static constexpr int kCapacity = 29;
  int size = 0;
  std::array<int, kCapacity> index;
  std::array<double, kCapacity> factor;

  LinearForm& add(int state, double by) {
    if (state != kNoState && by != 0.0) {
      index.at(size) = state;
      factor[size++] = by;
    }
    return *this;
  }
  double dot(const double* values) const {
    double sum = 0.0;
    for (int k = 0; k < size; ++k) sum += factor[k] * values[index[k]];
    return sum;
  }
};

// Every operation keeps the covariance P exactly symmetric.
//
// A correction changes P by an outer product, and a pass over the matrix for each would be bound by memory. P
// is therefore a stored matrix plus a few pending products, which are added as one block. Reading never adds
// them, so it cannot affect the rounding of later results.
class Gaussian {
 public:
  Gaussian() = default;
  // Starts with a covariance of zero.
  explicit Gaussian(const Eigen::VectorXd& mean);

  int size() const { return static_cast<int>(mean_.size()); }
  double& operator[](int state) { return mean_[state]; }
  double operator[](int state) const { return mean_[state]; }
  double value(int state) const { return state == kNoState ? 0.0 : mean_[state]; }
  double value(const LinearForm& form) const { return form.dot(mean_.data()); }
  double covariance(int a, int b) const {
    double sum = row(a)[b];
    for (int k = 0; k < pending_; ++k) sum += signs_[k] * root(k)[a] * root(k)[b];
    return sum;
  }
  double covariance(const LinearForm& a, const LinearForm& b) const;
  double variance(const LinearForm& form) const { return covariance(form, form); }
  // Returns the covariance of the two states from `a` on minus the two from `b` on.
  Eigen::Matrix2d covariance_of_difference(int a, int b) const;
  // Returns the variance of the sum of `count` states, which lie `step` apart.
  double variance_of_sum(int first, int step, int count) const;
  // Writes P h' to `out`, which has one entry for each state.
  void times(const LinearForm& h, double* out) const;

  // The Kalman update with the gain `cross` / `variance`, where `cross` is P h'.
  void update(const double* cross, double innovation, double variance) {
    add_rank_one(cross, innovation / variance, -1.0 / variance);
  }
  // Undoes an update for the states in which `cross` is not zero. This makes it a Schmidt-Kalman update.
  void undo_update(const double* cross, double innovation, double variance) {
    add_rank_one(cross, -innovation / variance, 1.0 / variance);
  }
  // Adds `by_mean` g to the mean and `by_covariance` g g' to the covariance.
  void add_rank_one(const double* g, double by_mean, double by_covariance);
  // Adds the pending products to the stored matrix, which makes reading faster.
  void settle();
  void add_covariance(int a, int b, double amount);
  // Multiplies a state by `kept`, and adds independent noise. With `kept` = 0, the state is drawn anew.
  void fade(int state, double kept, double variance);
  // Replaces P by F P F', where `rows` are the first rows of F, and the others are those of the identity.
  void transform(const std::vector<LinearForm>& rows);
  // Replaces P by the covariance of the errors plus `factors` times the error of one state.
  void shear(int state, const std::vector<double>& factors);
  // Replaces P by (I - N L) F P F' (I - N L)'. The first states are poses. F replaces the position of each by
  // its block of `turns` (2, 3n) times that pose. The columns of `motions` (N) and the rows of `fit` (L)
  // cover the same states.
  void change_frame(const Eigen::Matrix2Xd& turns, const Eigen::MatrixX3d& motions,
                    const Eigen::Matrix3Xd& fit);
  // Becomes the Gaussian with the moments of a mixture in which `other` has the given share. `offset` is the
  // mean of `other` minus this mean.
  void blend(const Gaussian& other, const double* offset, double share);

  // Appends the state `weight` * `parent` + noise, and returns its index.
  int append(int parent, double weight, double variance);
  // Returns the marginal of some states. kNoState gives a new one that is exactly zero.
  Gaussian marginal(const std::vector<int>& states) const;

  // Keeps only one triangle of the stored matrix, which halves the memory. Until `unpack`, nothing else may
  // be called.
  void pack();
  void unpack();

 private:
  static constexpr int kMaxPending = 16;

  const double* root(int k) const { return &roots_[static_cast<std::size_t>(k) * stride_]; }
  const double* row(int state) const { return &covariance_[static_cast<std::size_t>(state) * stride_]; }
  double* open_row(int state) { return &covariance_[static_cast<std::size_t>(state) * stride_]; }
  void allocate(int size);
  // Adds `factor` g g' to P.
  void add_product(const double* g, double factor);
  // Copies the first rows of P to its first columns. The rest must be symmetric.
  void mirror(int rows);

  int stride_ = 0;
  std::vector<double> mean_;
  Numbers covariance_;
  // Each pending product is a sign times the outer product of a row of `roots_`.
  int pending_ = 0;
  std::array<double, kMaxPending> signs_ = {};
  Numbers roots_;
};

}  // namespace dgorl
