"""Estimates that are written by hand for a guard, and an ideal base that follows its commands."""

from cmath import rect
from collections import deque
from dataclasses import dataclass, field

import numpy as np

from dgorl import WORLD, Estimate, FreshData, PeerEstimate, Status, TeamPose

STEP_S = 0.1


def tracked(x: float, y: float, velocity: tuple[float, float, float] = (0.0, 0.0, 0.0)) -> PeerEstimate:
    covariance = 0.05**2 * np.eye(3)
    return PeerEstimate(np.array([x, y, 0.0]), covariance, Status.TRACKED, 1.0, 0.0, velocity=np.array(velocity))


def estimate_of(stamp: float = 0.0, peers: dict | None = None, **fields: object) -> Estimate:
    return Estimate("r1", stamp, peers or {}, {}, lambda: None, **fields)


def in_world(now: float, position: complex, heading: float, twist: tuple, **fields: object) -> Estimate:
    covariance = 0.02**2 * np.eye(3)
    own = TeamPose(WORLD, np.array([position.real, position.imag, heading]), covariance, covariance, 0)
    return estimate_of(now, twist=twist, team_pose=own, **fields)


@dataclass
class Base:
    """Follows commands after ``delay_steps``, with 1 m/s². It ignores those up to ``dead_band``, in m/s."""

    position: complex = 0j
    heading: float = 0.0
    delay_steps: int = 0
    dead_band: float = 0.0
    reverses: bool = True
    now: float = 0.0
    velocity: complex = 0j
    omega: float = 0.0
    _queue: deque = field(default_factory=deque)

    def see(self, place: complex) -> complex:
        return (place - self.position) * rect(1.0, -self.heading)

    def track(self, place: complex, velocity: complex = 0j, heading: float = 0.0) -> PeerEstimate:
        """Return the estimate of a peer with this true state, which does not turn."""
        seen = self.see(place)
        relative = velocity * rect(1.0, -self.heading) - self.velocity - 1j * self.omega * seen
        peer = tracked(seen.real, seen.imag, (relative.real, relative.imag, -self.omega))
        peer.pose[2] = heading - self.heading
        return peer

    def estimate(self, peers: dict | None = None, fresh: dict | None = None, **fields: object) -> Estimate:
        twist = self.velocity.real, self.velocity.imag, self.omega
        fresh = {"r1": FreshData(twist=twist), **(fresh or {})}
        return in_world(self.now, self.position, self.heading, twist, peers=peers, fresh=fresh, **fields)

    def step(self, v: complex, omega: float = 0.0) -> None:
        self._queue.append((v, omega))
        v, self.omega = self._queue.popleft() if len(self._queue) > self.delay_steps else (0.0, 0.0)
        if abs(v) <= self.dead_band or (v.real < 0 and not self.reverses):
            v = 0.0
        change = v - self.velocity
        self.velocity += change * STEP_S / max(abs(change), STEP_S)
        self.position += self.velocity * rect(STEP_S, self.heading + self.omega * STEP_S / 2)
        self.heading += self.omega * STEP_S
        self.now += STEP_S
