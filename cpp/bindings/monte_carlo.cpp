// Bindings of Monte Carlo localization.
#include <nanobind/stl/array.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/vector.h>

#include "builder.hpp"
#include "dgorl/monte_carlo/filter.hpp"

using namespace nb::literals;

namespace dgorl::bindings {
namespace {

using monte_carlo::Cloud;
using monte_carlo::ErrorSigmas;
using monte_carlo::Mode;
using monte_carlo::MonteCarloModel;

// The measurements of the searched robots and of the located members, with the raw ranges.
class ParticleFilter {
 public:
  ParticleFilter(nb::handle tuning, const Builder& builder, double low, double now)
      : window_(without_site(builder.get()), low, now) {
    model_.site = builder.get().site->model;
#define DGORL_READ(name) model_.tuning.name = nb::cast<double>(tuning.attr(#name));
    DGORL_MONTE_CARLO_TUNING(DGORL_READ)
#undef DGORL_READ
  }

  std::pair<std::optional<Cloud>, NlosBiasClasses> run(int member, const Cloud* earlier, double first_misfit,
                                                       std::int64_t first,
                                                       const std::vector<std::pair<double, bool>>& ends,
                                                       const ErrorSigmas& with_wheels,
                                                       const ErrorSigmas& with_gyro, double start_bias_sigma,
                                                       NlosBiasClasses nlos_bias, std::uint64_t seed) const {
    if (member < 0) throw std::invalid_argument("member: index out of range");
    window_.index(member, first);
    if (ends.size() != window_.spans.size()) throw std::invalid_argument("peers: must have one per member");
    std::vector<monte_carlo::Peer> peers;
    for (const auto& [sigma, is_new] : ends) peers.push_back({sigma, is_new});
    MonteCarloModel model = model_;
    model.with_wheels = with_wheels;
    model.with_gyro = with_gyro;
    model.start_bias_sigma = start_bias_sigma;
    const monte_carlo::Drive drive = read_drive(model, window_, member, first, peers);
    std::optional<Cloud> cloud =
        without_gil([&] { return localize_on_map(model, earlier, first_misfit, drive, nlos_bias, seed); });
    return {std::move(cloud), nlos_bias};
  }

 private:
  static std::shared_ptr<const Component> without_site(Component component) {
    if (!component.site || component.members.empty())
      throw std::invalid_argument("component: must have a site and a member");
    component.site.reset();
    return std::make_shared<const Component>(std::move(component));
  }

  Window window_;
  MonteCarloModel model_ = {};
};

nb::list list_modes(const Cloud& cloud) {
  nb::list out;
  for (const Mode& mode : cloud.modes())
    out.append(nb::make_tuple(mode.share, to_numpy(Eigen::VectorXd(mode.pose)),
                              to_numpy(Eigen::MatrixXd(mode.covariance))));
  return out;
}

}  // namespace

void bind_monte_carlo(nb::module_& m) {
  nb::class_<NlosBiasClasses>(m, "NlosBiasClasses");
  nb::class_<Cloud>(m, "Cloud")
      .def_prop_ro("travel", [](const Cloud& self) { return self.record().travel; })
      .def_prop_ro("misfit", [](const Cloud& self) { return self.record().misfit; })
      .def("modes", &list_modes)
      .def(
          "share_near",
          [](const Cloud& self, std::array<double, 3> pose, double distance, double angle) {
            return self.share_near(Pose(pose.data()), distance, angle);
          },
          "pose"_a, "distance"_a, "angle"_a);
  nb::class_<ParticleFilter>(m, "ParticleFilter")
      .def(nb::init<nb::handle, const Builder&, double, double>(), "tuning"_a, "component"_a, "low"_a,
           "now"_a)
      .def("run", &ParticleFilter::run, "member"_a, "earlier"_a.none(), "first_misfit"_a, "first"_a,
           "peers"_a, "with_wheels"_a, "with_gyro"_a, "start_bias_sigma"_a, "nlos_bias"_a, "seed"_a);
}

}  // namespace dgorl::bindings
