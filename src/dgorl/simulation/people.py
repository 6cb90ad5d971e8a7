"""Walking people who wear a tag, and the range error that their bodies cause."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import atan2, ceil, cos, dist, exp, inf, isfinite, remainder, sin, tau

import numpy as np

from dgorl.errors import ConfigurationError
from dgorl.se2 import Array

TURN_RATE, RESPONSE_TIME_S, ARRIVED_M = 2.0, 0.5, 0.5
"""A person turns at up to this rate in rad/s, changes speed within this time, and passes a waypoint this closely."""
LONGEST_STEP_S, MOST_STEPS = 0.1, 100
BODY_COSINE = -0.8
"""The body covers the directions whose angle from straight ahead has a smaller cosine, which are 74° in all."""
BODY_BIAS_M, BODY_SCATTER_M = 0.6, 0.15
"""The mean and the standard deviation of the amount by which the body lengthens a range."""
ROAMING_M = 5.0
"""The standard deviation of a wandering person's waypoints around a robot."""


@dataclass(frozen=True)
class Person:
    """A person in a :class:`ClosedLoop`, who walks along a route and then stands still."""

    route: Sequence[Sequence[float]]
    """The start (x, y) and the further waypoints, in meters."""
    speed: float = 1.0
    """Walking speed, in m/s."""
    starts_after: float = 0.0
    """The time in seconds at which the person starts to walk."""
    on_helmet: bool = False
    """Whether the tag has a clear view all around. Otherwise it is on the chest, and the body blocks links behind."""
    silent_after: float = inf
    """The time in seconds at which the tag stops answering."""

    def __post_init__(self) -> None:
        if not len(self.route) or not all(np.shape(at) == (2,) and all(map(isfinite, at)) for at in self.route):
            raise ConfigurationError("a person's route must list finite positions (x, y)")
        if not 0 <= self.speed < inf:
            raise ConfigurationError("a person's speed must be at least 0")


class Walker:
    """The motion of a person through ``waypoints`` (x, y), of which the first is the start."""

    def __init__(self, waypoints: Iterable[Sequence[float]], speed: float) -> None:
        self._waypoints, self._top_speed, self._speed = iter(waypoints), speed, 0.0
        self._x, self._y = map(float, next(self._waypoints))
        self._goal = next(self._waypoints, None)
        self._heading = 0.0 if self._goal is None else atan2(self._goal[1] - self._y, self._goal[0] - self._x)

    @property
    def pose(self) -> Array:
        """The pose (3,) in the world frame."""
        return np.array([self._x, self._y, remainder(self._heading, tau)])

    def walk(self, seconds: float) -> None:
        """Walk on for some time."""
        count = min(ceil(seconds / LONGEST_STEP_S), MOST_STEPS)
        for _ in range(count):
            self._step(min(seconds / count, LONGEST_STEP_S))

    def _step(self, seconds: float) -> None:
        if self._goal is not None and dist(self._goal, (self._x, self._y)) < ARRIVED_M:
            self._goal = next(self._waypoints, None)
        wanted = 0.0
        if self._goal is not None:
            turn = remainder(atan2(self._goal[1] - self._y, self._goal[0] - self._x) - self._heading, tau)
            self._heading += min(max(turn, -TURN_RATE * seconds), TURN_RATE * seconds)
            wanted = self._top_speed * max(cos(turn), 0.0)
        self._speed += (1.0 - exp(-seconds / RESPONSE_TIME_S)) * (wanted - self._speed)
        self._x += self._speed * seconds * cos(self._heading)
        self._y += self._speed * seconds * sin(self._heading)


def wander(robots: Array, period: float, speed: float, random: np.random.Generator) -> Array:
    """Return the poses (T, 3) of a person who walks about among robots with the poses (T, N, 3), ``period`` s apart."""
    poses: list[Array] = []

    def waypoints() -> Iterator[Sequence[float]]:
        while True:
            yield random.normal(robots[len(poses), random.integers(robots.shape[1]), :2], ROAMING_M).tolist()

    walker = Walker(waypoints(), speed)
    for k in range(len(robots)):
        walker.walk(period if k else 0.0)
        poses.append(walker.pose)
    return np.array(poses)


def body_bias(person: Array, antenna: Array, random: np.random.Generator) -> Array:
    """Return by how many meters the body lengthens the ranges from poses (..., 3) to antennas at positions (..., 2)."""
    apart = antenna - person[..., :2]
    is_behind = np.cos(np.arctan2(apart[..., 1], apart[..., 0]) - person[..., 2]) < BODY_COSINE
    return np.asarray(is_behind * random.normal(BODY_BIAS_M, BODY_SCATTER_M, is_behind.shape))
