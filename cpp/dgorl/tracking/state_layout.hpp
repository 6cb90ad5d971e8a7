// The blocks of a hypothesis's state. docs/method/tracker.md gives their equations.
//
//   poses of the members      x_state, y_state and heading_state of the member's index
//   pose of the world frame   the same of the index after the last member, if that pose is known
//   calibration parameters    Mixture::state_of
//   errors of links           TrackedLink::state and TrackedLink::offset
//   errors of fixes           FixSource::states and FixSource::mount
//   probes of turn scales     TrackedMember::turn_probe
//
// The poses come first. Every other state is appended when it first has an effect. Stacked poses outside a
// hypothesis have the same layout.
#pragma once

namespace dgorl {

constexpr int kPoseStates = 3;

// The axes 0, 1 and 2 are x, y and the heading.
constexpr int pose_state(int pose, int axis) { return kPoseStates * pose + axis; }
constexpr int x_state(int pose) { return pose_state(pose, 0); }
constexpr int y_state(int pose) { return pose_state(pose, 1); }
constexpr int heading_state(int pose) { return pose_state(pose, 2); }
constexpr int count_states(int poses) { return kPoseStates * poses; }

}  // namespace dgorl
