// Operations on arrays (..., 3) of poses and motions, with NumPy's broadcasting. They are implemented here
// because NumPy has a large overhead for a few poses, and its sine depends on the processor.
#include <Eigen/LU>
#include <algorithm>

#include "arguments.hpp"
#include "dgorl/motion/calibration.hpp"
#include "dgorl/motion/relative.hpp"
#include "dgorl/se2.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

// Gives access to the rows of an array (..., 3).
class Triples : public Argument<double> {
 public:
  Triples(const std::string& name, nb::handle value) : Argument(name, value) {
    if (shape().empty() || shape().back() != 3)
      throw std::invalid_argument(name + ": must have three entries in its last axis");
    count_ = 1;
    for (std::size_t k = 0; k + 1 < shape().size(); ++k) count_ *= shape()[k];
  }
  std::size_t count() const { return count_; }
  bool single() const { return shape().size() == 1; }
  const double* row(std::size_t k) const { return data() + (single() ? 0 : 3 * k); }

 private:
  std::size_t count_;
};

// Applies f to each pair of corresponding rows. If the shapes differ, one argument is usually a single row,
// so only other cases go through NumPy's broadcasting.
template <class F>
nb::object pairwise(const char* one, nb::handle first, const char* other, nb::handle second, F f) {
  const Triples a(one, first), b(other, second);
  if (a.shape() != b.shape() && !a.single() && !b.single()) {
    const nb::object both = nb::module_::import_("numpy").attr("broadcast_arrays")(first, second);
    return pairwise(one, both[0], other, both[1], f);
  }
  const std::vector<std::size_t>& shape = a.single() ? b.shape() : a.shape();
  const std::size_t count = a.single() ? b.count() : a.count();
  std::vector<double> out(3 * count);
  for (std::size_t k = 0; k < count; ++k) f(a.row(k), b.row(k), out.data() + 3 * k);
  return to_numpy(out, shape);
}

// Composes the pose (x, y, theta) with b, given the cosine c and the sine s of theta.
void multiply(double x, double y, double theta, double c, double s, const double* b, double* out) {
  out[0] = x + c * b[0] - s * b[1];
  out[1] = y + s * b[0] + c * b[1];
  out[2] = wrap(theta + b[2]);
}

nb::object compose(nb::handle T_a_b, nb::handle T_b_c) {
  return pairwise("T_a_b", T_a_b, "T_b_c", T_b_c, [](const double* a, const double* b, double* out) {
    multiply(a[0], a[1], a[2], std::cos(a[2]), std::sin(a[2]), b, out);
  });
}

nb::object between(nb::handle T_w_a, nb::handle T_w_b) {
  return pairwise("T_w_a", T_w_a, "T_w_b", T_w_b, [](const double* a, const double* b, double* out) {
    const double c = std::cos(a[2]), s = std::sin(a[2]);
    multiply(-c * a[0] - s * a[1], s * a[0] - c * a[1], -a[2], c, -s, b, out);
  });
}

nb::object inverse(nb::handle T_a_b) {
  const Triples a("T_a_b", T_a_b);
  std::vector<double> out(3 * a.count());
  for (std::size_t k = 0; k < a.count(); ++k) {
    const double *p = a.row(k), c = std::cos(p[2]), s = std::sin(p[2]);
    out[3 * k] = -c * p[0] - s * p[1];
    out[3 * k + 1] = s * p[0] - c * p[1];
    out[3 * k + 2] = wrap(-p[2]);
  }
  return to_numpy(out, a.shape());
}

nb::object adjoint(nb::handle T_a_b) {
  const Triples a("T_a_b", T_a_b);
  std::vector<double> out;
  out.reserve(9 * a.count());
  for (std::size_t k = 0; k < a.count(); ++k) {
    const Pose p(a.row(k));
    out.insert(out.end(), {p.c, -p.s, p.y, p.s, p.c, -p.x, 0.0, 0.0, 1.0});
  }
  std::vector<std::size_t> shape = a.shape();
  shape.push_back(3);
  return to_numpy(out, shape);
}

// Calibrates reported motions (M, 3). `robot` (M,) selects a row of `calibration` for each, where -1 is the
// last row.
nb::object apply_calibration(nb::handle motion, nb::handle duration, nb::handle twist, nb::handle robot,
                             nb::handle calibration) {
  const RowArgument<3> reported("motion", motion), twists("twist", twist, reported.rows());
  const RowArgument<1> durations("duration", duration, reported.rows());
  const Argument<std::int64_t> robots("robot", robot, {reported.rows()});
  const RowArgument<OdometryCalibration::kSize> all("calibration", calibration);
  std::vector<double> out(3 * reported.extent(0));
  for (std::size_t k = 0; k < reported.extent(0); ++k) {
    const std::int64_t row = robots.data()[k] == -1 ? all.rows() - 1 : robots.data()[k];
    if (row < 0 || row >= all.rows()) throw std::invalid_argument("robot: index out of range");
    Eigen::Map<Vector3>(out.data() + 3 * k) =
        OdometryCalibration(all.data() + OdometryCalibration::kSize * row)
            .sensor_pose(Vector3(reported.data() + 3 * k), durations.data()[k],
                         Vector3(twists.data() + 3 * k));
  }
  return to_numpy(out, {reported.extent(0), 3});
}

// Returns the number of matrices in an array (..., 3, 3).
std::size_t count_matrices(const char* name, const std::vector<std::size_t>& shape) {
  if (shape.size() < 2 || shape.back() != 3 || shape[shape.size() - 2] != 3)
    throw std::invalid_argument(std::string(name) + ": must be matrices (..., 3, 3)");
  std::size_t count = 1;
  for (std::size_t k = 0; k + 2 < shape.size(); ++k) count *= shape[k];
  return count;
}

// Pivoting keeps nearly singular matrices accurate, which the cofactor formula does not. Transposition
// commutes with inversion, so the storage order does not matter.
nb::object invert_3x3(nb::handle matrices) {
  const Argument<double> given("matrices", matrices);
  std::vector<double> out(9 * count_matrices("matrices", given.shape()));
  for (std::size_t k = 0; k < out.size(); k += 9) {
    const Eigen::PartialPivLU<Matrix3> factors(Eigen::Map<const Matrix3>(given.data() + k));
    for (int c = 0; c < 3; ++c) Vector3::Map(&out[k + 3 * c]) = factors.solve(Vector3::Unit(c));
  }
  return to_numpy(out, given.shape());
}

// Applies f(row, matrix) to each covariance (..., 3, 3) and its corresponding row of `width` numbers.
template <class F>
nb::object with_each(const char* name, nb::handle rows, std::size_t width, nb::handle covariance, F f) {
  const Argument<double> given(name, rows), matrices("covariance", covariance);
  const std::size_t count = count_matrices("covariance", matrices.shape());
  std::size_t numbers = 1;
  for (const std::size_t extent : given.shape()) numbers *= extent;
  if (numbers != width * count)
    throw std::invalid_argument(std::string(name) + ": must have one entry per covariance");
  std::vector<double> out(9 * count);
  for (std::size_t k = 0; k < count; ++k)
    // The matrices are symmetric, so their storage order does not matter.
    Eigen::Map<Matrix3>(out.data() + 9 * k) =
        f(given.data() + width * k, Matrix3(Eigen::Map<const Matrix3>(matrices.data() + 9 * k)));
  return to_numpy(out, matrices.shape());
}

nb::object rotate_covariances(nb::handle angle, nb::handle covariance) {
  return with_each("angle", angle, 1, covariance,
                   [](const double* by, const Matrix3& each) { return rotate_covariance(*by, each); });
}

nb::object add_second_order(nb::handle poses, nb::handle covariance, double factor) {
  return with_each("poses", poses, 3, covariance, [=](const double* pose, const Matrix3& each) {
    return with_second_order({pose[0], pose[1]}, each, factor);
  });
}

}  // namespace

void bind_poses(nb::module_& m) {
  m.def("compose", &compose, "T_a_b"_a, "T_b_c"_a);
  m.def("inverse", &inverse, "T_a_b"_a);
  m.def("adjoint", &adjoint, "T_a_b"_a);
  m.def("between", &between, "T_w_a"_a, "T_w_b"_a);
  m.def("invert_3x3", &invert_3x3, "matrices"_a);
  m.def("rotate_covariance", &rotate_covariances, "angle"_a, "covariance"_a);
  m.def("with_second_order", &add_second_order, "poses"_a, "covariance"_a, "factor"_a);
  m.def("apply_calibration", &apply_calibration, "motion"_a, "duration"_a, "twist"_a, "robot"_a,
        "calibration"_a);
}

}  // namespace dgorl::bindings
