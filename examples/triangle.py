"""Holds a triangle behind the leader r1. Each robot runs one `Triangle` on its own estimates."""

from dgorl import Estimate, Guard, Status

LEADER = "r1"
SLOTS = {"r2": -2 + 3j, "r3": -2 - 3j}  # in the leader's frame, as x + iy in meters
CRUISE, FASTEST = 0.5, 0.9  # m/s


class Triangle:
    """The controller of one robot. Call it with each estimate, and it returns the speed and the turn rate."""

    def __init__(self) -> None:
        self.guard = Guard()
        self.has_started = False

    def __call__(self, estimate: Estimate) -> tuple[float, float]:
        if slot := SLOTS.get(estimate.robot):
            return self.guard.go_to(estimate, slot.real, slot.imag, FASTEST, frame=LEADER)
        if maneuver := estimate.maneuvers.get(LEADER):  # The team needs this motion to locate itself.
            return self.guard.filter(estimate, maneuver.v, maneuver.omega)
        self.has_started |= all(peer.status is Status.TRACKED for peer in estimate.values())
        return self.guard.filter(estimate, CRUISE if self.has_started else 0.0, 0.0)
