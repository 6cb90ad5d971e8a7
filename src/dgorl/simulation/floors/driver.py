"""One robot that runs errands by its estimate, as ``nav2.launch.py`` makes it, and the record of its drive."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from math import inf

import numpy as np

from dgorl import se2
from dgorl.estimate import Estimate
from dgorl.permit.issuer import PermitIssuer
from dgorl.se2 import Array
from dgorl.simulation.floors.errands import Errand
from dgorl.simulation.floors.planner import RoutePlanner
from dgorl.simulation.floors.steering import PathFollower, accelerate

LOOKAHEAD_M = 0.4
GOAL_TOLERANCE_M = 0.25
"""Nav2's default."""
SAME_CONTACT_M = 1.0
"""A robot that touches a wall again within this much travel is still scraping past the same obstacle."""


@dataclass(frozen=True)
class Contact:
    """A robot has touched a wall at ``stamp`` seconds, with its center at x and y in the world frame."""

    robot: str
    stamp: float
    x: float
    y: float
    speed_m_s: float


@dataclass
class Drive:
    """What one robot has done. The distance counts only while it has steered by its estimate."""

    driven_m: float = 0.0
    working_s: float = 0.0
    without_permit_s: float = 0.0
    slowed_s: float = 0.0
    limited_m: float = 0.0
    """The part of the distance with a speed limit, even if the robot is never faster than that."""
    contacts: list[Contact] = field(default_factory=list)


class Driver:
    """Commands one robot, whose top ``speed`` is in m/s.

    A robot that ``is_guided`` steers by the truth, as with a lidar or an operator, and its drive does not count.
    """

    def __init__(
        self, name: str, planner: RoutePlanner, issuer: PermitIssuer, errands: Iterator[Errand], speed: float
    ) -> None:
        self.name = name
        self.drive = Drive()
        self.is_guided = False
        self._issuer = issuer
        self._speed_limit = inf
        self._errands = errands
        self._errand = next(errands)
        self._follower = PathFollower(planner, self._errand.goal, LOOKAHEAD_M)
        self._speed = speed
        self._twist = np.zeros(2)
        self._believed: Array | None = None
        """The world pose by which the robot steers, or None while it has no permit."""
        self._waits_until = -inf
        self._touched_at_m = -inf

    def take(self, estimate: Estimate) -> None:
        """Get a new permit for an estimate. The first that allows driving ends the guidance."""
        verdict = estimate.world_verdict
        own = None if verdict is None else verdict.pose
        pose, covariance = (None, None) if own is None else (own.pose, own.covariance)
        self._issuer.take(estimate, estimate.stamp)
        permit = self._issuer.issue(estimate.stamp, pose, covariance)
        self._believed = pose if permit.may_drive else None
        self._speed_limit = inf if permit.speed_limit is None else permit.speed_limit
        self.is_guided &= not permit.may_drive

    def command(self, truth: Array, now: float, step_s: float) -> Array:
        """Return the speed and the turn rate (2,) for the step that begins at ``now``, and note that step."""
        pose = truth if self.is_guided else self._believed
        is_slowed = self._believed is not None and self._speed_limit < self._speed
        wanted = (
            np.zeros(2) if pose is None else self._steer(pose, now, self._speed_limit if is_slowed else self._speed)
        )
        self._twist = accelerate(self._twist, wanted, step_s)
        speed, turn_rate = self._twist.tolist()
        self.drive.working_s += step_s
        if self._believed is None:
            self.drive.without_permit_s += step_s
        else:
            self.drive.driven_m += speed * step_s
            if self._speed_limit < inf:
                self.drive.limited_m += speed * step_s
            self._believed = se2.compose(self._believed, se2.arc((speed, 0.0, turn_rate), step_s))
        if is_slowed and wanted[0]:
            self.drive.slowed_s += step_s
        return self._twist

    def recover(self, truth: Array, now: float) -> Array:
        """Count a contact at the true pose (3,), and return the pose on its path to which the robot is put back.

        That is where the robot believes to be, so the estimator is told nothing.
        """
        if not self.is_guided:
            if self.drive.driven_m - self._touched_at_m > SAME_CONTACT_M:
                x, y = truth[:2].round(2).tolist()
                self.drive.contacts.append(Contact(self.name, now, x, y, round(float(self._twist[0]), 3)))
            self._touched_at_m = self.drive.driven_m
        pose = truth if self._believed is None else self._believed
        return np.append(self._follower.find_on_path(pose), pose[2])

    def _steer(self, pose: Array, now: float, speed: float) -> Array:
        if now >= self._waits_until and self._follower.distance_to_goal(pose) < GOAL_TOLERANCE_M:
            self._waits_until = now + self._errand.wait_s
            self._errand = next(self._errands)
            self._follower.head_for(self._errand.goal)
        return np.zeros(2) if now < self._waits_until else self._follower.steer(pose, speed)
