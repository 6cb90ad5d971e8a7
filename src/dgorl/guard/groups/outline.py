"""The shape of a group in its leader's frame, and how far it can move among the things around it."""

from collections.abc import Mapping
from itertools import combinations
from math import ceil
from typing import NamedTuple

import numpy as np

from dgorl.body import USUAL_RADIUS_M, Body, look_up
from dgorl.guard.groups.group import Group, find_slots
from dgorl.guard.groups.tuning import TUNING
from dgorl.guard.obstacles import Vectors
from dgorl.se2 import Array


class Motion(NamedTuple):
    """The velocity of a group's leader in its own frame, and its turn rate, in m/s and rad/s."""

    velocity: complex = 0j
    turn_rate: float = 0.0

    def at[P: (complex, Vectors)](self, place: P) -> P:
        """Return the velocity of a place in the leader's frame."""
        return self.velocity + 1j * self.turn_rate * place

    def scale(self, factor: float) -> Motion:
        """Return the same motion at another speed."""
        return Motion(self.velocity * factor, self.turn_rate * factor)

    def minus(self, other: Motion) -> Motion:
        """Return the difference of two motions."""
        return Motion(self.velocity - other.velocity, self.turn_rate - other.turn_rate)


class Outline:
    """The edges of the load, the lines between the members, and the circle of each member."""

    def __init__(self, group: Group, bodies: Mapping[str, Body]) -> None:
        slots = find_slots(group)
        corners = [complex(*each) for each in group.outline]
        lines = [*zip(corners, corners[1:] + corners[:1], strict=True), *combinations(slots.values(), 2)]
        self._starts, ends = np.array([*lines, *zip(slots.values(), slots.values(), strict=True)]).T
        self._spans = ends - self._starts
        radii = [look_up(bodies, name).radius or USUAL_RADIUS_M for name in slots]
        self._radii = np.array([0.0] * len(lines) + radii)
        self.corners: Vectors = np.array([*slots.values(), *corners])
        self.points: Vectors = np.concatenate(
            [np.linspace(a, b, ceil(abs(b - a) / TUNING.spacing_m) + 1) for a, b in lines]
        )
        """Points along all lines, so close together that no robot fits between two."""
        self.overhang_m = float(np.abs(self.points[:, None] - list(slots.values())).min(axis=1).max())
        """How far the load reaches from the nearest member."""

    def find_speed(self, motion: Motion) -> float:
        """Return the speed of the fastest corner in m/s."""
        return float(np.abs(motion.at(self.corners)).max())

    def find_reach(self, place: complex) -> float:
        """Return the distance from a place to the farthest corner."""
        return float(np.abs(self.corners - place).max())

    def find_gaps(self, points: Vectors) -> Array:
        """Return the distance in meters from each point to the outline."""
        offsets = points[..., None] - self._starts
        shares = (offsets * self._spans.conj()).real / (np.abs(self._spans) ** 2 + 1e-12)
        gaps: Array = (np.abs(offsets - shares.clip(0.0, 1.0) * self._spans) - self._radii).min(axis=-1)
        return gaps
