// Makes the world pose of a group of members less certain, without changing what is known about its shape.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// A member, and those that recent measurements connect to it.
class LinkedGroup {
 public:
  LinkedGroup(Mixture& mixture, int member, double now);

  // Returns whether a surveyed beacon, or a current source other than `own`, confirms its world pose.
  bool is_held_without(const FixSource& own) const;
  // Adds the variance of a random multiple of a rigid motion about the member, which is in the world's axes.
  void loosen(const Vector3& motion) const;

 private:
  Mixture& mixture_;
  const int member_;
  const double now_;
  std::vector<int> members_;
};

}  // namespace dgorl
