// The object that Python fills with the inputs of a component.
#pragma once

#include "arguments.hpp"
#include "dgorl/window/window.hpp"

namespace dgorl::bindings {

// Builds a component (see window.hpp). Windows share ownership of it, so it must be complete before the first
// window is made.
class Builder {
 public:
  Builder(bool world, nb::handle motion, std::array<double, 2> radio)
      : component_(new Component{{}, world, motion_model(motion), radio[0], radio[1]}) {}

  Component& open() {
    if (component_.use_count() > 1)
      throw std::invalid_argument("component: must not be changed while a window of it exists");
    return *component_;
  }
  Builder copy() const {
    Builder out = *this;
    out.component_ = std::make_shared<Component>(*component_);
    return out;
  }
  const Component& get() const { return *component_; }
  Window window(double low, double limit) const {
    if (component_->members.empty()) throw std::invalid_argument("component: must have at least one member");
    return {component_, low, limit};
  }

 private:
  std::shared_ptr<Component> component_;
};

}  // namespace dgorl::bindings
