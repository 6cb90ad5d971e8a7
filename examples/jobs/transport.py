"""Cooperative transportation: three robots gather under a beam of 3 m, and carry it as one body."""

from dgorl import Estimate, Group, Guard, Status, se2

CARRIERS = Group("r1", {"r2": (0.0, 1.5), "r3": (0.0, -1.5)})
# The leader's way as x + iy, in the team frame, which begins where r1 was switched on
ROUTE = [0j, 1.5 + 0j, 3 + 0j, 14 + 0j, 19 - 4j]
PICKUP = 2  # The beam lies at this point of the route.
PARKING = (9.0, 1.5)  # A fourth robot parks in the lane of r2.
SPEED, LOADED_SPEED = 0.5, 0.3  # m/s


class Transport:
    """The controller of one robot. If a carrier fails, the others stop with it."""

    def __init__(self) -> None:
        self.guard = Guard()
        self.leg = 0
        self.is_loaded = False

    def __call__(self, estimate: Estimate) -> tuple[float, float]:
        robot = estimate.robot
        # The followers join a little sooner than the leader sets off, so that none of them misses that moment.
        if not self.is_loaded and is_gathered(estimate, 0.1 if robot == CARRIERS.leader else 0.4):
            self.is_loaded = True
            self.leg = PICKUP + 1
            self.guard.declare(CARRIERS)
        if robot != CARRIERS.leader and robot not in CARRIERS.slots:
            return self.guard.go_to(estimate, *PARKING, SPEED, frame="team")
        if robot in CARRIERS.slots and not self.is_loaded:
            return self.guard.go_to(estimate, *CARRIERS.slots[robot], SPEED, frame=CARRIERS.leader)
        if not self.is_loaded and (maneuver := estimate.maneuvers.get(robot)):  # The team needs it to locate itself.
            return self.guard.filter(estimate, maneuver.v, maneuver.omega)
        goal = ROUTE[self.leg]
        is_ready = self.is_loaded or all(estimate[name].status is Status.TRACKED for name in CARRIERS.slots)
        last_leg = len(ROUTE) - 1 if self.is_loaded else PICKUP
        if is_ready and self.leg < last_leg and find_distance(estimate, goal) < (2.0 if self.is_loaded else 0.4):
            self.leg += 1
        return self.guard.go_to(estimate, goal.real, goal.imag, LOADED_SPEED, frame="team")


def find_distance(estimate: Estimate, point: complex) -> float:
    """Return how far the leader is from a point of the team frame, in meters."""
    leader = estimate[CARRIERS.leader].pose
    if estimate.team_pose is None or leader is None:
        return float("inf")
    return abs(complex(*se2.compose(estimate.team_pose.pose, leader)[:2]) - point)


def is_gathered(estimate: Estimate, tolerance: float) -> bool:
    """Return whether the leader is under the beam, and each follower within so many meters of its slot."""
    leader = estimate[CARRIERS.leader].pose
    for name, slot in CARRIERS.slots.items():
        peer = estimate[name]
        if leader is None or peer.pose is None or peer.status is not Status.TRACKED:
            return False
        if abs(complex(*se2.between(leader, peer.pose)[:2]) - complex(*slot)) > tolerance:
            return False
    return find_distance(estimate, ROUTE[PICKUP]) < 0.2 + tolerance
