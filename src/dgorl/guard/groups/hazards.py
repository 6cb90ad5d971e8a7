"""The things around a group in its leader's frame, and how far the group can move among them."""

from math import inf

import numpy as np
from msgspec.structs import replace

from dgorl.guard.groups.lineup import Lineup
from dgorl.guard.groups.outline import Motion, Outline
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.lookout import Scene
from dgorl.guard.obstacles import SAMPLES, Brakes, Vectors
from dgorl.guard.tuning import TUNING as GUARD
from dgorl.se2 import Array

_SAMPLES = np.arange(1, SAMPLES, 3)
"""The samples of a peer that count. Any of them slows the group, and this many stop it:"""
_STOPPING_SAMPLES = 3
_STEPS = np.linspace(0.0, 1.0, 17)[1:]


class Hazards:
    """The peers and the points of a scene, as seen by an ``outline``. Each member minds the boundary by itself."""

    def __init__(self, scene: Scene, lineup: Lineup, outline: Outline) -> None:
        self._outline = outline
        self._peers = [each for each in scene.obstacles if each.cause is not InterventionCause.BOUNDARY]
        self._points = scene.points
        places = [each.sample()[0][_SAMPLES] for each in self._peers] + [each.positions for each in scene.points]
        radii = [each.radius + scene.brakes.distance(each.approach) for each in self._peers]
        radii += [each.radius for each in scene.points]
        counts = list(map(len, places))
        self._owners = np.repeat(np.arange(len(places)), counts)
        self._first_point = len(self._peers) * len(_SAMPLES)
        self._places: Vectors = lineup.place(np.concatenate([np.empty(0, complex), *places]))
        self._gaps = np.repeat(radii, counts) - scene.radius
        doubts = [np.zeros(len(each.positions)) if each.doubts is None else each.doubts for each in scene.points]
        self._doubts = np.concatenate([np.zeros(self._first_point), *doubts])
        # A group that is too close already may still move along a thing, or away from it.
        self._present_gaps = outline.find_gaps(self._places) - 1e-3

    def find_limit(self, motion: Motion, brakes: Brakes) -> tuple[float, Intervention | None]:
        """Return the safe speed in m/s of the fastest corner in such a motion, and what sets it."""
        speed = self._outline.find_speed(motion)
        if not speed or not len(self._places):
            return inf, None
        travels = _STEPS * (brakes.distance(speed) + GUARD.pose_margin_m)
        turns = motion.turn_rate / speed * travels
        chords = motion.velocity / speed * travels * np.exp(0.5j * turns) * np.sinc(turns / (2 * np.pi))
        gaps = self._outline.find_gaps((self._places - chords[:, None]) * np.exp(-1j * turns)[:, None])
        rooms = self._find_rooms(gaps, travels, 0.0)
        room = float(self._find_stopping_room(rooms))
        doubtful = self._find_rooms(gaps, travels, self._doubts)
        limit = min(brakes.speed(room), max(brakes.speed(float(doubtful.min())), GUARD.harmless_speed))
        if limit >= speed:
            return inf, None
        return limit, self._explain(int(np.where(rooms <= room, rooms, doubtful + travels[-1]).argmin()))

    def find_corridors(self, courses: Vectors, length_m: float, gap_m: float, *, turns: bool) -> Array:
        """Return how many meters are free along each course, a unit vector. A group that ``turns`` faces its course."""
        if not len(self._places):
            return np.full(len(courses), length_m)
        travels = _STEPS * length_m
        seen = self._places - courses[:, None, None] * travels[:, None]
        gaps = self._outline.find_gaps(seen / courses[:, None, None] if turns else seen)
        return np.minimum(self._find_stopping_room(self._find_rooms(gaps, travels, gap_m)), length_m)

    def _find_rooms(self, gaps: Array, travels: Array, extra_m: float | Array) -> Array:
        """Return the travel (..., N) that each place allows, given its gaps (..., S, N) after the ``travels`` (S,)."""
        is_near = gaps < np.minimum(self._gaps + extra_m, self._present_gaps)
        rooms: Array = np.where(is_near, travels[:, None] - travels[0], inf).min(axis=-2)
        return rooms

    def _find_stopping_room(self, rooms: Array) -> Array:
        sampled = rooms[..., : self._first_point].reshape(*rooms.shape[:-1], len(self._peers), len(_SAMPLES))
        peers = np.sort(sampled)[..., _STOPPING_SAMPLES - 1].min(axis=-1, initial=inf)
        least: Array = np.minimum(peers, rooms[..., self._first_point :].min(axis=-1, initial=inf))
        return least

    def _explain(self, index: int) -> Intervention:
        owner = int(self._owners[index])
        count = len(self._peers)
        obstacle = self._peers[owner] if owner < count else self._points[owner - count].find_nearest()
        found = replace(obstacle, distance=max(float(self._present_gaps[index]), 0.0)).explain()
        return Intervention(found.cause, f"{found.reason} from the group", found.peer)
