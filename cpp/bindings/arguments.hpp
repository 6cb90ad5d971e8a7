// Converts Python arguments. An array-like of the right shape becomes a view of contiguous data, and anything
// else is rejected.
#pragma once

#include <nanobind/nanobind.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "dgorl/motion/odometry_fault.hpp"

namespace nb = nanobind;

namespace dgorl::bindings {

constexpr nb::ssize_t kAny = -1;

// `BorrowedBuffer` borrows the memory of a Python array, and releases it on destruction.
struct Release {
  void operator()(Py_buffer* view) const;
};
using BorrowedBuffer = std::unique_ptr<Py_buffer, Release>;

// An array argument that is kept alive while in use. A shape entry of kAny accepts any extent. Without a
// shape, any array is accepted.
template <class T>
class Argument {
 public:
  Argument(const std::string& name, nb::handle value);
  Argument(const std::string& name, nb::handle value, const std::vector<nb::ssize_t>& shape);

  const T* data() const { return static_cast<const T*>(array_->buf); }
  nb::ssize_t rows() const { return static_cast<nb::ssize_t>(shape_[0]); }
  std::size_t extent(std::size_t axis) const { return shape_[axis]; }
  const std::vector<std::size_t>& shape() const { return shape_; }

 private:
  BorrowedBuffer array_;
  std::vector<std::size_t> shape_;
};

extern template class Argument<double>;
extern template class Argument<std::int64_t>;
extern template class Argument<bool>;

struct IndexArgument : Argument<std::int64_t> {
  IndexArgument(const std::string& name, nb::handle value) : Argument(name, value, {kAny}) {}
  operator Indices() const { return {data(), rows()}; }
};

struct FlagArgument : Argument<bool> {
  FlagArgument(const std::string& name, nb::handle value) : Argument(name, value, {kAny}) {}
  operator Flags() const { return {data(), rows()}; }
};

template <int Columns>
struct RowArgument : Argument<double> {
  RowArgument(const std::string& name, nb::handle value, nb::ssize_t rows = kAny)
      : Argument(name, value, shape(rows)) {}
  operator Rows<Columns>() const { return {data(), this->rows(), Columns}; }

 private:
  static std::vector<nb::ssize_t> shape(nb::ssize_t rows) {
    if constexpr (Columns == 1) return {rows};
    if constexpr (Columns == 9) return {rows, 3, 3};
    return {rows, Columns};
  }
};

MotionModel motion_model(nb::handle values);
OdometryFaults odometry_faults_of(nb::handle rows);
std::vector<Pose> to_poses(const RowArgument<3>& rows);
Eigen::MatrixXd joint_covariance(nb::handle covariance, nb::ssize_t poses);

// These functions convert results to NumPy arrays.
nb::object to_numpy(const std::vector<double>& values);
nb::object to_numpy(const std::vector<Pose>& poses);
nb::object to_numpy(const std::vector<Vector3>& vectors);
nb::object to_numpy(const std::vector<Matrix3>& symmetric);
nb::object to_numpy(const std::vector<double>& values, const std::vector<std::size_t>& shape);
nb::object to_numpy(const Eigen::MatrixXd& matrix);
nb::object to_numpy(const Eigen::VectorXd& vector);
nb::object to_numpy(const std::vector<std::int64_t>& values);

template <std::size_t Columns>
nb::object to_numpy(const std::vector<std::array<double, Columns>>& rows) {
  std::vector<double> values;
  for (const auto& row : rows) values.insert(values.end(), row.begin(), row.end());
  return to_numpy(values, {rows.size(), Columns});
}

// Encodes a robot name, which may be any Python string, even one with unpaired surrogates. The bytes sort in
// the same order as the strings.
std::string bytes_of(nb::handle name);
nb::object name_of(const std::string& bytes);

// Returns the result of a long computation, during which other Python threads may run. They must not change
// its inputs, which the lock of a team ensures.
template <class Work>
auto without_gil(const Work& work) {
  const nb::gil_scoped_release unlocked;
  return work();
}

}  // namespace dgorl::bindings
