// Bindings of trajectory segments. The functions handle all robots in one call, to limit Python overhead.
#include <nanobind/stl/array.h>
#include <nanobind/stl/shared_ptr.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <cmath>
#include <stdexcept>

#include "arguments.hpp"
#include "dgorl/motion/calibration.hpp"
#include "dgorl/motion/relative.hpp"
#include "dgorl/motion/segment.hpp"
#include "dgorl/motion/unknown_motion.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

using SegmentPtr = std::shared_ptr<Segment>;

// Returns the odometry calibration of n segments, which is all zero if `calibration` is None.
std::vector<OdometryCalibration> calibrations_of(nb::handle calibration, std::size_t n) {
  const double exact[OdometryCalibration::kSize] = {};
  std::vector<OdometryCalibration> out(n, OdometryCalibration(exact));
  if (calibration.is_none()) return out;
  const RowArgument<OdometryCalibration::kSize> rows("calibration", calibration, static_cast<nb::ssize_t>(n));
  for (std::size_t k = 0; k < n; ++k)
    out[k] = OdometryCalibration(rows.data() + OdometryCalibration::kSize * k);
  return out;
}

// Returns the motion and information of the intervals from keyframe first[k] to last[k] of each segment k,
// concatenated over all segments.
nb::object odometry(const std::vector<SegmentPtr>& segments, const std::vector<std::int64_t>& first,
                    const std::vector<std::int64_t>& last, nb::handle calibration, nb::handle noise,
                    const std::vector<nb::handle>& odometry_faults) {
  if (first.size() != segments.size() || last.size() != segments.size())
    throw std::invalid_argument("first, last: must have one entry per segment");
  if (!odometry_faults.empty() && odometry_faults.size() != segments.size())
    throw std::invalid_argument("odometry_faults: must have one entry per segment");
  const std::vector<OdometryCalibration> calibrations = calibrations_of(calibration, segments.size());
  std::vector<Vector3> factors;
  if (!noise.is_none()) {
    const RowArgument<3> variances("noise", noise, static_cast<nb::ssize_t>(segments.size()));
    for (std::size_t k = 0; k < segments.size(); ++k)
      factors.push_back(Vector3(variances.data() + 3 * k).cwiseSqrt());
  }
  std::vector<double> delta, information;
  for (std::size_t k = 0; k < segments.size(); ++k) {
    if (first[k] < segments[k]->first() || first[k] > last[k] || last[k] > segments[k]->last())
      throw std::invalid_argument("first, last: must be keyframes of the segment");
    const OdometryFaults own =
        odometry_faults.empty() ? OdometryFaults() : odometry_faults_of(odometry_faults[k]);
    for (std::int64_t at = first[k]; at < last[k]; ++at) {
      const KeyframeInterval& interval = segments[k]->interval(at);
      Vector3 motion =
          calibration.is_none() ? interval.delta : segments[k]->corrected_motion(at, calibrations[k]);
      Matrix3 known = factors.empty() ? interval.information : interval.information_with(factors[k]);
      apply_odometry_faults(own, at, interval.gyro || segments[k]->is_gyro_aided, motion, known);
      delta.insert(delta.end(), motion.data(), motion.data() + 3);
      information.insert(information.end(), known.data(), known.data() + 9);
    }
  }
  const std::size_t rows = delta.size() / 3;
  return nb::make_tuple(to_numpy(delta, {rows, 3}), to_numpy(information, {rows, 3, 3}));
}

// Propagates poses and their joint covariance from the newest keyframes to `stamp`.
nb::object propagate_team(const std::vector<SegmentPtr>& segments, double stamp, nb::handle motion,
                          nb::handle poses, nb::handle covariance, nb::handle calibration) {
  const std::vector<OdometryCalibration> calibrations = calibrations_of(calibration, segments.size());
  const MotionModel model = motion_model(motion);
  const auto n = static_cast<nb::ssize_t>(segments.size());
  std::vector<Pose> moved = to_poses(RowArgument<3>("poses", poses, n));
  std::vector<UncertainMotion> motions;
  for (std::size_t k = 0; k < segments.size(); ++k) {
    motions.push_back(segments[k]->propagate(stamp, model, calibrations[k]));
    moved[k] = moved[k] * motions[k].delta;
  }
  return nb::make_tuple(to_numpy(moved),
                        to_numpy(propagate_covariance(joint_covariance(covariance, n), motions)));
}

nb::object predict(const std::array<double, 3>& twist, double duration, nb::handle motion,
                   const std::array<double, 2>& sigmas) {
  const Vector3 rates(twist.data());
  if (!rates.allFinite() || !std::isfinite(duration) || duration < 0.0)
    throw std::invalid_argument("twist, duration: must be finite, and the duration must not be negative");
  MotionModel model = motion_model(motion);
  model.predicted_speed_sigma = std::max(model.predicted_speed_sigma, sigmas[0]);
  model.predicted_turn_rate_sigma = std::max(model.predicted_turn_rate_sigma, sigmas[1]);
  const UncertainMotion out = unknown_motion(rates, duration, model);
  return nb::make_tuple(
      to_numpy(Eigen::VectorXd(out.delta.vec())),
      to_numpy(std::vector<double>(out.covariance.data(), out.covariance.data() + 9), {3, 3}));
}

nb::object relative(nb::handle poses, nb::handle covariance, std::int64_t ego, double second_order) {
  const RowArgument<3> rows("poses", poses);
  if (ego < 0 || ego >= rows.rows()) throw std::invalid_argument("ego: index out of range");
  const std::vector<Relative> relatives =
      relative_to(to_poses(rows), joint_covariance(covariance, rows.rows()), static_cast<std::size_t>(ego));
  std::vector<Pose> found;
  std::vector<Matrix3> covariances, tangents;
  for (const Relative& r : relatives) {
    found.push_back(r.pose);
    covariances.push_back(with_second_order(r.pose.position(), r.covariance, second_order));
    tangents.push_back(rotate_covariance(-r.pose.theta, r.covariance));
  }
  return nb::make_tuple(to_numpy(found), to_numpy(covariances), to_numpy(tangents));
}

std::vector<double> restarts_of(const Segment& segment) {
  std::vector<double> out;
  for (const OffPeriod& off : segment.off_periods())
    if (std::isfinite(off.until)) out.push_back(off.until);
  return out;
}

nb::object parked_steps(nb::handle delta) {
  std::vector<double> out;
  for (const Pose& step : to_poses(RowArgument<3>("delta", delta)))
    out.push_back(is_parked(step.vec(), 1.0 / kKeyframesPerSecond));
  return to_numpy(out);
}

}  // namespace

void bind_segments(nb::module_& m) {
  nb::class_<Segment>(m, "Segment")
      .def_ro("begin", &Segment::begin)
      .def_ro("epoch", &Segment::epoch)
      .def_rw("number", &Segment::number)
      .def_rw("rested_at", &Segment::rested_at)
      .def_rw("is_gyro_aided", &Segment::is_gyro_aided)
      .def("senses_turn", &Segment::senses_turn, "stamp"_a)
      .def_prop_ro("first", &Segment::first)
      .def_prop_ro("last", &Segment::last)
      .def_prop_ro("end", &Segment::end)
      .def("covered_until", &Segment::covered_until, "stamp"_a)
      .def("reported_until", &Segment::reported_until, "stamp"_a)
      .def("is_off", &Segment::is_off, "stamp"_a)
      .def_prop_ro("restarts", &restarts_of)
      .def("uses_gyro", &Segment::uses_gyro, "stamp"_a)
      .def("next_odometry", &Segment::next_odometry, "stamp"_a)
      .def("tail", &Segment::tail, "stamp"_a)
      .def("newest", &Segment::newest, "stamp"_a)
      .def(
          "twist",
          [](const Segment& segment, double stamp) {
            const Vector3 twist = segment.recent_twist(std::max(segment.covered_until(stamp), segment.begin));
            return nb::make_tuple(twist.x(), twist.y(), twist.z());
          },
          "stamp"_a)
      .def(
          "last_twist",
          [](const Segment& segment, double stamp) {
            const Vector3 twist = segment.twist_at(std::max(segment.covered_until(stamp), segment.begin));
            return nb::make_tuple(twist.x(), twist.y(), twist.z());
          },
          "stamp"_a)
      .def(
          "predicted_sigmas",
          [](const Segment& segment, double stamp, nb::handle motion) {
            const MotionModel model = segment.with_recent_changes(stamp, motion_model(motion));
            return nb::make_tuple(model.predicted_speed_sigma, model.predicted_turn_rate_sigma);
          },
          "stamp"_a, "motion"_a)
      .def(
          "prediction_covariance",
          [](const Segment& segment, double stamp, nb::handle motion) {
            const Matrix3 covariance = segment.predict(stamp, motion_model(motion)).covariance;
            return to_numpy(std::vector<double>(covariance.data(), covariance.data() + 9), {3, 3});
          },
          "stamp"_a, "motion"_a)
      .def(
          "locate",
          [](const Segment& segment, double stamp) {
            const Location at = segment.locate(stamp);
            return nb::make_tuple(at.keyframe, to_numpy(Eigen::VectorXd(at.offset.vec())));
          },
          "stamp"_a);
  m.def("odometry", &odometry, "segments"_a, "first"_a, "last"_a, "calibration"_a = nb::none(),
        "noise"_a = nb::none(), "odometry_faults"_a = nb::tuple());
  m.attr("OUTAGE_S") = kOutage;
  m.attr("PARKED_SPEED") = kParkedSpeed;
  m.attr("TURN_RADIUS_M") = kTurnRadius;
  m.def("parked_steps", &parked_steps, "delta"_a);
  m.def("propagate", &propagate_team, "segments"_a, "stamp"_a, "motion"_a, "poses"_a, "covariance"_a,
        "calibration"_a = nb::none());
  m.def("unknown_motion", &predict, "twist"_a, "duration"_a, "motion"_a,
        "sigmas"_a = std::array<double, 2>{});
  m.def("relative", &relative, "poses"_a, "covariance"_a, "ego"_a, "second_order"_a = 0.0);
}

}  // namespace dgorl::bindings
