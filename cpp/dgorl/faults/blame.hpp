// Combines the tests of the links into the evidence that a member is faulty.
//
// A kidnapping makes a robot's innovations jump, and wrong odometry makes them drift. The fault test compares
// how well a fault, an obstacle and line of sight explain each link. It blames the robot whose links give the
// most evidence, or both if two robots measure only each other.
#pragma once

#include <vector>

#include "dgorl/faults/link_test.hpp"

namespace dgorl {

using LinkTests = std::vector<std::pair<LinkKey, const LinkTest*>>;

struct Blame {
  double evidence = 0.0;                                   // log likelihood ratio of a fault
  double onset = std::numeric_limits<double>::infinity();  // the time [s] at which the fault would have begun
  bool fits = false;  // whether its recent measurements speak against a fault
};

// Returns the evidence against each member at the time `now` [s]. A link to a member that is already set
// aside says nothing about a member that is not.
std::vector<Blame> blame_members(const LinkTests& links, const std::vector<char>& is_aside, double now);

// Returns the member that best explains the failing links, together with those that explain them equally
// well. The result is empty if no member that is still in use is probably faulty. `fault_cost` is the
// negative log prior of a fault.
std::vector<int> select_suspects(const std::vector<Blame>& blames, const std::vector<char>& is_aside,
                                 double fault_cost);

// Applies the same tests to a time-ordered series of residuals or innovations of n members. Returns for each
// member the onset [s] of its first fault, or infinity.
std::vector<double> find_faults(const std::vector<std::pair<LinkKey, Innovation>>& series, std::size_t n,
                                double fault_cost);

}  // namespace dgorl
