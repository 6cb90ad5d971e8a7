#include "arguments.hpp"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <cstring>
#include <memory>

namespace dgorl::bindings {
namespace {

template <class T>
struct DType;
template <>
struct DType<double> {
  static constexpr const char *name = "float64", *kinds = "fiub", *formats = "d";
};
template <>
struct DType<std::int64_t> {
  static constexpr const char *name = "int64", *kinds = "iu", *formats = "lq";
};
template <>
struct DType<bool> {
  static constexpr const char *name = "bool", *kinds = "b", *formats = "?";
};

// Converts lists, other dtypes and strided arrays through NumPy. It rejects conversions that would silently
// truncate, such as 0.5 to an index.
template <class T>
nb::object convert(const std::string& name, nb::handle value) {
  const nb::module_ numpy = nb::module_::import_("numpy");
  try {
    nb::object array = numpy.attr("asarray")(value);
    const auto kind = nb::cast<std::string>(array.attr("dtype").attr("kind"));
    const bool empty = nb::cast<std::size_t>(array.attr("size")) == 0;
    if (!empty && std::strstr(DType<T>::kinds, kind.c_str()) == nullptr)
      throw std::invalid_argument(name + ": must be convertible to " + DType<T>::name);
    return array.attr("astype")(DType<T>::name, "C");
  } catch (nb::python_error&) {
    throw std::invalid_argument(name + ": must be an array of " + DType<T>::name);
  }
}

// Returns the value's buffer, or null unless it is a contiguous, aligned array of T. Python's buffer protocol
// is much faster for this than DLPack.
template <class T>
BorrowedBuffer memory_of(nb::handle value) {
  auto view = std::make_unique<Py_buffer>();
  if (PyObject_GetBuffer(value.ptr(), view.get(), PyBUF_RECORDS_RO) != 0) {
    PyErr_Clear();
    return nullptr;
  }
  BorrowedBuffer borrowed(view.release());
  const bool fits = borrowed->itemsize == sizeof(T) && std::strlen(borrowed->format) == 1 &&
                    std::strchr(DType<T>::formats, borrowed->format[0]) &&
                    PyBuffer_IsContiguous(borrowed.get(), 'C') &&
                    reinterpret_cast<std::uintptr_t>(borrowed->buf) % alignof(T) == 0;
  return fits ? std::move(borrowed) : nullptr;
}

std::string describe(const std::vector<nb::ssize_t>& shape) {
  std::string out = "(";
  for (std::size_t k = 0; k < shape.size(); ++k)
    out += (k ? ", " : "") + (shape[k] == kAny ? std::string("*") : std::to_string(shape[k]));
  return out + (shape.size() == 1 ? ",)" : ")");
}

// Most results are small, and copying them is faster than lending their memory to NumPy.
template <class T>
nb::object copy_of(const T* values, const std::vector<std::size_t>& shape) {
  static nb::handle empty, type;  // The GIL guards them. An initializer would hold a lock during the import.
  if (!type.is_valid()) {
    const nb::module_ numpy = nb::module_::import_("numpy");
    empty = nb::object(numpy.attr("empty")).release();
    type = numpy.attr("dtype")(DType<T>::name).release();
  }
  nb::object array = shape.size() == 1 ? empty(shape[0], type) : empty(shape, type);
  Py_buffer view;
  if (PyObject_GetBuffer(array.ptr(), &view, PyBUF_WRITABLE) != 0) throw nb::python_error();
  std::copy_n(values, view.len / sizeof(T), static_cast<T*>(view.buf));
  PyBuffer_Release(&view);
  return array;
}

}  // namespace

void Release::operator()(Py_buffer* view) const {
  PyBuffer_Release(view);
  delete view;
}

template <class T>
Argument<T>::Argument(const std::string& name, nb::handle value) : array_(memory_of<T>(value)) {
  if (!array_) array_ = memory_of<T>(convert<T>(name, value));
  if (!array_) throw std::invalid_argument(name + ": must be an array");
  shape_.assign(array_->shape, array_->shape + array_->ndim);
}

template <class T>
Argument<T>::Argument(const std::string& name, nb::handle value, const std::vector<nb::ssize_t>& shape)
    : Argument(name, value) {
  const std::vector<nb::ssize_t> got(shape_.begin(), shape_.end());
  if (std::equal(got.begin(), got.end(), shape.begin(), shape.end(),
                 [](nb::ssize_t is, nb::ssize_t requested) { return requested == kAny || is == requested; }))
    return;
  throw std::invalid_argument(name + ": must have shape " + describe(shape) + ", got " + describe(got));
}

template class Argument<double>;
template class Argument<std::int64_t>;
template class Argument<bool>;

nb::object to_numpy(const std::vector<double>& values, const std::vector<std::size_t>& shape) {
  return copy_of(values.data(), shape);
}

MotionModel motion_model(nb::handle values) {
  const Argument<double> v("motion", values, {15});
  const double* p = v.data();
  for (int k = 0; k < 15; ++k)
    if (!std::isfinite(p[k])) throw std::invalid_argument("motion: must be finite");
  return {p[0], p[1], p[2], p[3], p[4], p[5], p[6], p[7], p[8], p[9], p[10], p[11], p[12], p[13], p[14]};
}

OdometryFaults odometry_faults_of(nb::handle rows) {
  OdometryFaults out;
  if (nb::len(rows) == 0) return out;
  const RowArgument<6> given("odometry_faults", rows);
  for (const double* p = given.data(); p != given.data() + 6 * given.rows(); p += 6) {
    if (!std::isfinite(p[3] + p[4] + p[5]))
      throw std::invalid_argument("odometry_faults: the noise must be finite");
    out.push_back({p[0], p[1], p[2] != 0.0 ? Wheels::kStalled : Wheels::kLost, p[3], p[4], p[5]});
  }
  return out;
}

std::vector<Pose> to_poses(const RowArgument<3>& rows) {
  std::vector<Pose> poses;
  for (nb::ssize_t k = 0; k < rows.rows(); ++k) poses.emplace_back(rows.data() + 3 * k);
  return poses;
}

Eigen::MatrixXd joint_covariance(nb::handle covariance, nb::ssize_t n) {
  const Argument<double> joint("covariance", covariance, {3 * n, 3 * n});
  return Square(joint.data(), 3 * n, 3 * n);
}

nb::object to_numpy(const std::vector<Pose>& poses) {
  std::vector<double> out;
  out.reserve(3 * poses.size());
  for (const Pose& p : poses) out.insert(out.end(), {p.x, p.y, p.theta});
  return to_numpy(out, {poses.size(), 3});
}

nb::object to_numpy(const std::vector<double>& values) { return copy_of(values.data(), {values.size()}); }

nb::object to_numpy(const std::vector<std::int64_t>& values) {
  return copy_of(values.data(), {values.size()});
}

nb::object to_numpy(const std::vector<Vector3>& vectors) {
  return copy_of(rows<1>(vectors).data(), {vectors.size(), 3});
}

nb::object to_numpy(const std::vector<Matrix3>& symmetric) {
  return copy_of(rows<1>(symmetric).data(), {symmetric.size(), 3, 3});
}

nb::object to_numpy(const Eigen::MatrixXd& matrix) {
  const auto rows = static_cast<std::size_t>(matrix.rows()), cols = static_cast<std::size_t>(matrix.cols());
  return copy_of(Eigen::MatrixXd(matrix.transpose()).data(), {rows, cols});
}

nb::object to_numpy(const Eigen::VectorXd& vector) {
  return copy_of(vector.data(), {static_cast<std::size_t>(vector.size())});
}

std::string bytes_of(nb::handle name) {
  const auto bytes = nb::steal<nb::bytes>(PyUnicode_AsEncodedString(name.ptr(), "utf-8", "surrogatepass"));
  if (!bytes.is_valid()) throw nb::python_error();
  return {bytes.c_str(), bytes.size()};
}

nb::object name_of(const std::string& bytes) {
  PyObject* name =
      PyUnicode_DecodeUTF8(bytes.data(), static_cast<nb::ssize_t>(bytes.size()), "surrogatepass");
  if (name == nullptr) throw nb::python_error();
  return nb::steal(name);
}

}  // namespace dgorl::bindings
