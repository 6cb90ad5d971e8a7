"""Holds a triangle behind the leader r1. Each robot runs one `Triangle` on its own estimates."""

from cmath import phase, rect

from dgorl import Estimate, Guard, Status

LEADER = "r1"
SLOTS = {"r2": -2 + 3j, "r3": -2 - 3j}  # in the leader's frame, as x + iy in meters
CRUISE, FASTEST, FASTEST_TURN = 0.5, 0.9, 1.5  # m/s, m/s and rad/s


class Triangle:
    """The controller of one robot. Call it with each estimate, and it returns the speed and the turn rate."""

    def __init__(self) -> None:
        self.guard = Guard(radius=0.2, deceleration=1.0)
        self.has_started = False

    def __call__(self, estimate: Estimate) -> tuple[float, float]:
        return self.guard.filter(estimate, *self.want(estimate))

    def want(self, estimate: Estimate) -> tuple[float, float]:
        """Return the command that the robot would like, whatever is in its way."""
        if maneuver := estimate.maneuvers.get(estimate.robot):  # The team needs this motion to locate itself.
            return maneuver.v, maneuver.omega
        self.has_started |= all(peer.status is Status.TRACKED for peer in estimate.values())
        leader = estimate[LEADER]
        if not self.has_started or leader.age > 1.5:  # The leader may have lost power.
            return 0.0, 0.0
        if estimate.robot == LEADER or leader.status is not Status.TRACKED:
            return CRUISE, 0.0
        position = complex(*leader.pose[:2])
        to_slot = position + rect(1.0, leader.pose[2]) * SLOTS[estimate.robot]
        # A peer's velocity is relative, so add this robot's own motion to get that over the ground.
        vx, vy, omega = estimate.twist
        velocity = complex(*leader.velocity[:2]) + complex(vx, vy) + 1j * omega * position
        wanted = velocity + 0.6 * to_slot / max(abs(to_slot), 1.0)
        turn_rate = 2.5 * phase(wanted) * min(abs(wanted) / CRUISE, 1.0)
        return min(max(wanted.real, 0.0), FASTEST), min(max(turn_rate, -FASTEST_TURN), FASTEST_TURN)
