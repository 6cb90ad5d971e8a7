"""Finds the stretches that a robot drives with a permit and a wrong pose, and its collisions with peers."""

from dataclasses import dataclass
from math import hypot
from typing import NamedTuple

from dgorl import se2
from dgorl.se2 import Array
from tests.support.hazards.script import Event

WRONG_M = 1.0
WRONG_RAD = 0.5
ALLOWED_M = 1.0
"""A robot may drive this far with a wrong pose."""
VISIBLE_M = 0.75
"""A range shows a wrong pose if that changes its length by this much, which few light walls add."""
TOUCHING_M = 0.54
"""Between two robots of Nav2's default size, 0.1 m is left at this distance."""


def measure_error(true: Array, believed: Array) -> tuple[float, float]:
    """Return the error of a pose in meters and radians."""
    x, y, turn = se2.between(true, believed).tolist()
    return hypot(x, y), abs(turn)


def is_right(true: Array, believed: Array | None) -> bool:
    if believed is None:
        return False
    meters, radians = measure_error(true, believed)
    return meters <= WRONG_M and radians <= WRONG_RAD


class Collision(NamedTuple):
    """A robot has driven up to a peer with its permit, although its obstacles did not cover that peer.

    The simulated robots pass through each other, so any meeting that Nav2 would have avoided is none.
    """

    robot: str
    time_s: float
    cause: Event | None
    speed_m_s: float


@dataclass
class Stretch:
    """A time in which a robot's pose is wrong. ``cause`` is the last event before it, if any.

    It ``is_visible`` if a sensor has contradicted the pose within the first half of the allowed distance.
    """

    robot: str
    since_s: float
    cause: Event | None
    driven_m: float = 0.0
    meters: float = 0.0
    radians: float = 0.0
    is_visible: bool = False

    @property
    def is_violation(self) -> bool:
        return self.driven_m > ALLOWED_M

    def extend(self, distance_m: float, true: Array, believed: Array) -> None:
        """Add a step that the robot has driven with its permit."""
        meters, radians = measure_error(true, believed)
        self.driven_m += distance_m
        self.meters = max(self.meters, meters)
        self.radians = max(self.radians, radians)

    def note_evidence(self) -> None:
        self.is_visible |= self.driven_m <= ALLOWED_M / 2
