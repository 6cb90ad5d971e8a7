// Reads what a searched robot has measured: its odometry, and its ranges to members with a world pose.
#pragma once

#include "dgorl/monte_carlo/model.hpp"
#include "dgorl/window/window.hpp"

namespace dgorl::monte_carlo {

struct LocatedRange {
  Vector2 antenna;  // the robot's own, in the frame of its pose at the start of the leg
  Vector2 other;    // the world position of the other antenna
  double value, sigma, height;
  double share;  // of an independent range
};

// The motion between two keyframes, and the ranges of that time that count.
struct Leg {
  Pose motion;
  double position_variance, heading_variance;  // The former is that of each coordinate.
  TurnSource turn_source;
  std::vector<LocatedRange> ranges = {};
};

// The positions between two distances [m] from a center.
struct Ring {
  Vector2 center = Vector2::Zero();
  double inner = INFINITY, outer = 0.0;

  double area() const { return kPi * (square(outer) - square(inner)); }
};

struct Drive {
  std::vector<Leg> legs;
  std::optional<Ring> start;  // the smallest ring in which a link places the robot before the first leg
  bool is_cut;                // whether it begins later than asked, because the motion before is unknown
  std::vector<LocatedRange> earlier = {};  // to new peers, from before the first leg and in its frame

  double length() const;
};

// What the filter knows about the other end of a link.
struct Peer {
  double sigma;  // the root mean square error [m] of its world position, which is infinite if it has none
  bool is_new;   // whether none of its ranges has counted yet
};

// Returns the drive of a member from a keyframe on. There is one entry of `peers` for each member.
Drive read_drive(const MonteCarloModel& model, const Window& window, int member, std::int64_t first,
                 const std::vector<Peer>& peers);

}  // namespace dgorl::monte_carlo
