"""What the walls have shown about one robot's world pose."""

from __future__ import annotations

from math import inf
from typing import NamedTuple

import numpy as np

from dgorl.estimator.world.walls.fit import Points
from dgorl.estimator.world.walls.tuning import WALLS

_NO_POINTS = np.zeros(0, np.complex128)


class Contact(NamedTuple):
    """A ``place`` x + iy at which a path has crossed an obstacle at ``stamp`` seconds, after ``travel_m``."""

    place: complex
    stamp: float
    travel_m: float


class WallRecord(NamedTuple):
    """The tests of one world pose since it was last replaced. Times are in seconds."""

    path_since: float = -inf
    """The robot's odometry is unbroken from this time on. Before, it may have been carried or have slipped."""
    jumps: int | None = None
    """The counter of the pose's jumps to which the rest applies. It is None while the robot has no world pose."""
    travel_m: float = 0.0
    contacts: tuple[Contact, ...] = ()
    confirmed_at: float = -inf
    """When its path last fitted where few others would."""
    outside_since: float = inf
    """Since when the robot has been outside the map, which says nothing about its pose."""
    trail: Points = _NO_POINTS
    """Its recent world positions, newest first. Only a robot with fixes keeps them."""
    fitting_shift: complex | None = None
    """If there are contacts, the shift in meters with which that trail would have none."""

    @property
    def is_confirmed(self) -> bool:
        """Whether the walls support the pose. One contact may be an outdated place of the map."""
        return self.confirmed_at > -inf and not self.is_doubted

    @property
    def is_doubted(self) -> bool:
        """Whether the pose or the map is probably wrong."""
        return len(self.contacts) >= WALLS.doubting_contacts

    @property
    def is_refuted(self) -> bool:
        """Whether the path has met wall after wall."""
        return len(self.contacts) >= WALLS.refuting_contacts

    @property
    def is_withdrawn(self) -> bool:
        """Whether the robot has lost its pose to the walls, and has no new one."""
        return self.is_refuted and self.jumps is None

    def after_driving(self, distance_m: float, touching: Points, now: float) -> WallRecord:
        """Return the record after a further distance, at whose end some points of the path are ``touching``."""
        travel_m = self.travel_m + distance_m
        contacts = [each for each in self.contacts if travel_m - each.travel_m <= WALLS.memory_m]
        for place in touching[::-1].tolist():
            if all(abs(place - each.place) > WALLS.contact_size_m for each in contacts):
                contacts.append(Contact(place, now, travel_m))
        return self._replace(travel_m=travel_m, contacts=tuple(contacts))
