"""The twists that lead from the true poses of one step to those of the next."""

from collections.abc import Mapping
from math import hypot

import numpy as np

from dgorl import se2
from dgorl.body_settings import body_of
from dgorl.se2 import Array
from dgorl.simulation.loop_world import World

CARRIED_FACTOR = 5.0
"""A robot that moves this many times faster than it can drive has been carried, which its wheels do not notice."""


class TrueMotion:
    """Follows the robots and the people of a ``world`` from its starts on."""

    def __init__(self, world: World) -> None:
        self._rate = world.rate
        members = world.declare_people()
        self._limits = {name: CARRIED_FACTOR * body_of(members, name).speed for name in (*world.starts, *world.people)}
        self._poses = {name: np.array(pose, float) for name, pose in world.starts.items()}

    def advance(self, truth: Mapping[str, Array]) -> dict[str, Array]:
        """Take the poses (3,) of the next step, and return the twist (3,) of each member."""
        twists = {}
        for name, pose in truth.items():
            twist = se2.log(se2.between(self._poses.get(name, pose), pose)) * self._rate
            twists[name] = twist if hypot(*twist[:2]) <= self._limits[name] else np.zeros(3)
        self._poses = dict(truth)
        return twists
