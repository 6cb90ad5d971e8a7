"""A stand-in for Nav2: a robot plans a path from the pose that it believes to have, and follows it by pure pursuit."""

from math import atan2, hypot, inf, sqrt

import numpy as np

from dgorl import se2
from dgorl.se2 import Array
from dgorl.simulation.floors.planner import RoutePlanner

TURN_RATE = 1.0
"""The fastest turn, in rad/s."""
ACCELERATIONS = np.array([1.0, 3.0])
"""The limits of a base, in m/s² and rad/s²."""
PURSUIT_GAIN = 2.4
"""The path's curvature is this times the target's bearing, divided by the lookahead. An arc to it would have 2."""
LARGEST_BEARING = 0.6
"""A robot turns on the spot toward a target that lies farther to the side, in radians."""
CORNERING_SPEED = 0.5
STRAIGHT_M = 0.15
"""A robot exceeds the cornering speed, in m/s, only where its path keeps this close to the line ahead of it."""
OFF_PATH_M = 0.2
"""A robot plans again if it seems this much farther from its path than it looks ahead."""


class PathFollower:
    """Steers one robot to its ``goal`` (2,), by aiming at the point of the path that is ``lookahead_m`` away."""

    def __init__(self, planner: RoutePlanner, goal: Array, lookahead_m: float) -> None:
        self.goal = goal
        self._planner = planner
        self._lookahead_m = lookahead_m
        self._path = np.zeros((0, 2))

    def head_for(self, goal: Array) -> None:
        """Take another goal (2,)."""
        self.goal = goal
        self._path = self._path[:0]

    def distance_to_goal(self, believed: Array) -> float:
        """Return the straight distance in meters from a pose (3,) to the goal."""
        return hypot(*(self.goal - believed[:2]))

    def find_on_path(self, believed: Array) -> Array:
        """Return the point (2,) of the path that is nearest to a pose (3,)."""
        self._advance(believed[:2])
        return np.array(self._path[0])

    def steer(self, believed: Array, speed: float) -> Array:
        """Return the wanted speed and turn rate (2,) at a world pose (3,), for a top ``speed`` in m/s."""
        is_far = self._advance(believed[:2]) > self._lookahead_m
        target = self._path[is_far.argmax() if is_far.any() else -1]
        x, y = se2.transform(se2.inverse(believed), target)
        bearing = atan2(y, x)
        if abs(bearing) >= LARGEST_BEARING:
            return np.array([0.0, np.sign(bearing) * TURN_RATE])
        turn_rate = PURSUIT_GAIN * min(speed, CORNERING_SPEED) / self._lookahead_m * bearing
        if speed > CORNERING_SPEED:
            speed = min(speed, self._find_braking_speed(believed))
        return np.array([speed, np.clip(turn_rate, -TURN_RATE, TURN_RATE)])

    def _find_braking_speed(self, believed: Array) -> float:
        """Return the speed from which the robot can still brake for the next bend, or for its goal."""
        ahead, aside = se2.transform(se2.inverse(believed), self._path).T
        is_bend = np.abs(aside) > STRAIGHT_M
        is_bend[-1] = True
        free_m = max(ahead[is_bend.argmax()] - 2 * self._lookahead_m, 0.0)
        return sqrt(CORNERING_SPEED**2 + 2 * ACCELERATIONS[0] * free_m)

    def _advance(self, position: Array) -> Array:
        """Drop the part of the path that lies behind, and return the distances (N,) to its remaining points."""
        distances = np.hypot(*(self._path - position).T)
        if distances.min(initial=inf) > self._lookahead_m + OFF_PATH_M:
            self._path = self._planner.plan(self._planner.find_nearest(position), self.goal)
            distances = np.hypot(*(self._path - position).T)
        nearest = int(distances.argmin())
        self._path = self._path[nearest:]
        return np.asarray(distances[nearest:])


def accelerate(twist: Array, wanted: Array, seconds: float) -> Array:
    """Return the speed and turn rate (2,) that a base reaches within some seconds."""
    most = seconds * ACCELERATIONS
    return np.asarray(twist + (wanted - twist).clip(-most, most))
