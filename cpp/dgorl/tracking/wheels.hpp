// The branches that change the state of a robot's wheels, which roll, are stalled, or have lost track.
// The wheels of the first kMaxOddRobots members have a state, and robots come before beacons.
//
// Once per second, the tracker branches into new odometry faults and into the end of likely ones. All factor
// graphs correct the odometry by the faults of the best hypothesis, and the fault test blames nobody for what
// a likely odometry fault explains.
#pragma once

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {

// Adds a copy of the best hypothesis for each odometry fault that a rolling member may have from now on.
// `twist` is the one that its odometry reports.
void try_odometry_faults(Mixture& mixture, int member, const Vector3& twist);

// Adds copies of the likely hypotheses in which a member's odometry fault ends, or becomes one of another
// kind.
void try_recoveries(Mixture& mixture, int member, const Vector3& twist);

// Adds a copy of the best hypothesis in which a member stands although its odometry reports a tiny speed, or
// ends that choice once its heading is known. The heading of a robot follows only from its travel, so an
// offset of the speed would otherwise seem to show an unknown one.
void try_creep(Mixture& mixture, int member, const Vector3& twist);

// Returns the odometry fault that a member has from `start` [s] on, with the noise of its kind.
OdometryFault odometry_fault_of(const FilterStatistics& statistics, Wheels wheels, double start);

// Returns the probability that a member is stalled.
double stall_probability(const Mixture& mixture, int member);

}  // namespace dgorl
