"""Formation control: the team crosses the hall as a diamond. If a robot fails, the others close ranks."""

from dgorl import Estimate, Guard, Status

GOAL = (20.0, 0.0)  # in the team frame, which begins where r1 was switched on
SLOTS = [0j, -2 + 2j, -2 - 2j, -4 + 0j]  # in the leader's frame, as x + iy in meters
CRUISE, FASTEST = 0.4, 0.8  # m/s
SILENCE_S = 5.0  # A robot without odometry for this long has failed.


class Formation:
    """The controller of one robot. The first living robot by name leads."""

    def __init__(self) -> None:
        self.guard = Guard()

    def __call__(self, estimate: Estimate) -> tuple[float, float]:
        failed = [name for name, peer in estimate.items() if SILENCE_S < peer.age < float("inf")]
        leader, *followers = sorted({estimate.robot, *estimate} - {"world", *failed})
        slots = dict(zip(followers, SLOTS[1:], strict=False))
        if slot := slots.get(estimate.robot):
            return self.guard.go_to(estimate, slot.real, slot.imag, FASTEST, frame=leader)
        if maneuver := estimate.maneuvers.get(leader):  # The team needs this motion to locate itself.
            return self.guard.filter(estimate, maneuver.v, maneuver.omega)
        # The leader slows down as a follower falls behind, and stops when that is 2 m from its slot.
        gap = max((find_gap(estimate, name, slot) for name, slot in slots.items()), default=0.0)
        least = 0.3 if failed else 0.0  # A failed robot may lie on a slot, so the leader then goes on slowly.
        return self.guard.go_to(estimate, *GOAL, CRUISE * min(max(2.0 - gap, least), 1.0), frame="team")


def find_gap(estimate: Estimate, name: str, slot: complex) -> float:
    """Return how far a follower is from its slot, in meters."""
    peer = estimate[name]
    if peer.status is not Status.TRACKED or peer.pose is None:
        return float("inf")
    return abs(complex(*peer.pose[:2]) - slot)
