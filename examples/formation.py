"""Three simulated robots find each other, form a triangle, and hold it along a straight line.

    python examples/formation.py [METERS] [SEED]

No robot knows where the others start. Each one runs `Formation.command` on its own estimate.
"""

from __future__ import annotations

import sys
from cmath import phase, rect
from collections.abc import Iterator
from itertools import pairwise

import numpy as np

from dgorl import ClosedLoop, Configuration, Estimate, LoopStep, PeerEstimate, Status, se2

LEADER = "r1"
SLOTS = {"r2": -2 + 3j, "r3": -2 - 3j}
"""The slot (assigned position) of each follower in the leader's frame, in meters, as a complex number x + iy."""

CRUISE_M_S, FASTEST_M_S, FASTEST_TURN_RAD_S = 0.5, 0.9, 1.5
POSITION_GAIN, HEADING_GAIN = 0.6, 2.5
AVOIDANCE_M = 2.0
"""A follower steers away from robots that are closer than this."""
LANE_M = 0.7
"""A robot that drives straight waits for those that are closer than this to its path."""

ASSEMBLED_M = 0.5
"""The formation is assembled when every follower is within this many meters of its assigned position."""

LOCATED = (Status.POSITION, Status.TRACKED)


class Formation:
    """The controller of all three robots. It remembers only which robots have started to drive."""

    def __init__(self) -> None:
        self._started: set[str] = set()

    def command(self, estimate: Estimate) -> tuple[float, float]:
        """Return the speed in m/s and the turn rate in rad/s for the robot that made the estimate."""
        if (maneuver := estimate.maneuvers.get(estimate.robot)) is not None:
            return maneuver.v, maneuver.omega
        if all(peer.status is Status.TRACKED for peer in estimate.values()):
            self._started.add(estimate.robot)
        if estimate.robot not in self._started:
            return 0.0, 0.0
        if estimate.robot == LEADER or estimate[LEADER].status is not Status.TRACKED:
            return 0.0 if is_blocked(estimate) else CRUISE_M_S, 0.0
        return follow(estimate)


def is_blocked(estimate: Estimate) -> bool:
    """Return whether a located peer is in the way of a robot that drives straight, such as a follower that waits."""
    positions = (peer.pose[:2] for peer in estimate.values() if peer.status in LOCATED)
    return any(0 < x < AVOIDANCE_M and abs(y) < LANE_M for x, y in positions)


def follow(estimate: Estimate) -> tuple[float, float]:
    """Return the speed and turn rate that steer a follower to its slot. All vectors are in the follower's own frame."""
    x, y, theta = estimate[LEADER].pose
    to_slot = complex(x, y) + rect(1.0, theta) * SLOTS[estimate.robot]
    correction = POSITION_GAIN * to_slot / max(abs(to_slot), 1.0)
    wanted = ground_velocity(estimate, estimate[LEADER]) + correction
    for peer in estimate.values():
        if peer.status in LOCATED and 0 < abs(position := complex(*peer.pose[:2])) < AVOIDANCE_M:
            # Steer away from the peer, and around it.
            wanted -= rect(1.5 * (AVOIDANCE_M - abs(position)), phase(position) + 0.4)
    turn_rate = HEADING_GAIN * phase(wanted) * min(abs(wanted) / CRUISE_M_S, 1.0)
    return min(max(wanted.real, 0.0), FASTEST_M_S), min(max(turn_rate, -FASTEST_TURN_RAD_S), FASTEST_TURN_RAD_S)


def ground_velocity(estimate: Estimate, peer: PeerEstimate) -> complex:
    """Return a peer's velocity over the ground: its relative velocity plus the effect of this robot's own motion."""
    vx, vy, omega = estimate.twist
    return complex(*peer.velocity[:2]) + complex(vx, vy) + 1j * omega * complex(*peer.pose[:2])


def scattered(robots: int, seed: int, side: float = 8.0) -> dict[str, tuple[float, ...]]:
    """Return random initial poses in a square with this side in meters, at least 1.5 m apart."""
    random = np.random.default_rng([seed, robots])
    while True:
        poses = random.uniform(-1.0, 1.0, (robots, 3)) * [side / 2, side / 2, np.pi]
        if all(np.hypot(*(poses[k] - other)[:2]) >= 1.5 for k in range(robots) for other in poses[:k]):
            return {f"r{k + 1}": tuple(pose) for k, pose in enumerate(poses.tolist())}


def slot_error(step: LoopStep) -> float:
    """Return the largest true distance of a follower from its slot, in meters. No controller can see this."""
    return max(abs(complex(*se2.between(step.truth[LEADER], step.truth[name])[:2]) - at) for name, at in SLOTS.items())


def drive(loop: ClosedLoop, meters: float, controller: Formation) -> Iterator[tuple[LoopStep, float | None]]:
    """Run the simulation until the formation has driven ``meters``.

    Yields each step with the leader's distance since the formation was assembled, or with None before that.
    """
    driven = None
    for before, step in pairwise(loop.run(controller.command, seconds=120.0 + 2 * meters / CRUISE_M_S)):
        if driven is not None:
            driven += float(np.hypot(*(step.truth[LEADER] - before.truth[LEADER])[:2]))
        elif slot_error(step) < ASSEMBLED_M:
            driven = 0.0
        yield step, driven
        if driven is not None and driven >= meters:
            return


def main(meters: float = 30.0, seed: int = 0) -> None:
    """Run the simulation, and print the state of r2 every five seconds."""
    loop = ClosedLoop(scattered(3, seed), Configuration(odometry={"default": "differential"}), seed)
    for step, _ in drive(loop, meters, Formation()):
        if step.stamp % 5 == 1.5:
            estimate = step.estimates["r2"]
            print(
                f"{step.stamp:5.1f} s  r2 sees r1: {estimate[LEADER].status:10}  slot error {slot_error(step):5.2f} m  "
                f"maneuvers: {', '.join(estimate.maneuvers) or 'none'}"
            )


if __name__ == "__main__":
    main(*(convert(text) for convert, text in zip((float, int), sys.argv[1:], strict=False)))
