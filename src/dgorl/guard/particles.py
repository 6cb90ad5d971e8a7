"""A particle filter for the bearings of peers that have ranges but no usable pose.

A range gives no bearing, but its change does, once the motion of both robots is known. A particle is a peer's position
and heading along the axes of the robot's odometry, relative to the robot. The slow error of the ranges is a random
walk, so each range also moves the particles radially, as in a Kalman filter. Each peer has one row of every array.
"""

from cmath import phase, rect
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from math import hypot, sqrt, tau
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from dgorl.guard.obstacles import SHARES, Vectors
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

_N = TUNING.particles
_STEPS = (np.arange(_N) + 0.5) / _N
_RING: Vectors = np.exp(1j * tau * _STEPS)
_TWIST, _TURN, _OWN_MOTION, _PEER_MOTION, _DISTANCE, _GAIN, _PRECISION = range(7)
"""The inputs of each row in one step."""
_TABLE_LENGTH = 4093
_STANDING = 1e-6
"""The speed in m/s of a particle that stands. It keeps its heading that way."""


class _Noise(NamedTuple):
    """Random numbers that were drawn once, because drawing takes longer than the filter."""

    normal: Array
    planar: Vectors
    uniform: Array
    headings: Vectors
    speeds: Array


@cache
def _draw_noise() -> _Noise:
    random = np.random.default_rng(0)
    normal, x, y = random.normal(size=(3, _TABLE_LENGTH + _N))
    uniform, turns, shares = random.uniform(size=(3, _TABLE_LENGTH + _N))
    speeds = np.maximum(2 * shares - 1, 0.0) * TUNING.peer_speed + _STANDING  # Half of the peers stand.
    return _Noise(normal, x + 1j * y, uniform, np.exp(1j * tau * turns), speeds)


class Place(NamedTuple):
    """Where a peer was last located. Its ``heading`` may be unknown."""

    position: complex
    sigmas: tuple[float, float]
    """Along and across the line of sight, in meters."""
    heading: complex | None
    velocity: complex


class Evidence(Struct, frozen=True):
    """What is known about a peer in one step."""

    twist: tuple[float, float, float] | None
    """Its velocity in its own frame. Without one, it may move in any way."""
    distance: float | None
    """A new range in meters."""
    sigma: float
    is_silent: bool
    speed_share: float = 1.0
    """The share of its usual speeds that it may have without odometry."""
    late_s: float = 0.0
    own_motion: complex = 0j
    """The age of the new range, and how the robot has moved since."""
    peer_motion: complex = 0j
    """The peer's motion since, in its own frame. Without odometry, it is a factor on its velocity."""


class Summary(Struct, frozen=True):
    """The moments of a peer's particles. ``direction`` and ``axis`` are as in ``Obstacle``."""

    distance: float
    sigma: float
    direction: complex
    axis: complex
    velocity: complex
    approach: float

    @property
    def spread(self) -> float:
        """The standard deviation of the position along and across the line of sight together, in meters."""
        return hypot(self.sigma, self.distance * sqrt(abs(1 - abs(self.direction) ** 2)))


def _to_polar(positions: Vectors) -> tuple[Array, Vectors]:
    """Return the lengths and the unit vectors of some positions."""
    radii = np.abs(positions) + 1e-9
    return radii, positions * (1.0 / radii)


def _summarize(weights: Array, radii: Array, rays: Vectors, velocities: Vectors) -> list[Summary]:
    """Return the moments of each row. The ``rays`` are the unit vectors toward the particles."""
    retreats = (velocities * rays.conj()).real
    scalar_means = np.vecdot(weights, np.array([radii, radii * radii, retreats, retreats * retreats])).T.tolist()
    vector_means = np.vecdot(weights.astype(complex), np.array([rays, rays * rays, velocities])).T.tolist()
    return [
        Summary(r, sqrt(abs(rr - r * r)), direction, axis, velocity, max(sqrt(abs(aa - a * a)) - a, 0.0))
        for (r, rr, a, aa), (direction, axis, velocity) in zip(scalar_means, vector_means, strict=True)
    ]


@dataclass
class _Row:
    """What all particles of a peer share."""

    variance: float = TUNING.range_sigma_m**2
    """Of their radii, in m²."""
    has_odometry: bool = True
    """If so, their headings are unit vectors, and otherwise velocities."""
    twist: complex = 0j
    """The factor from their headings to their velocities."""
    elapsed_s: float = 0.0
    travel_m: float = 0.0
    """The time and the travel of both robots since their last renewal."""
    turn_rad: float = 0.0
    """The robot's net turn since then."""


class Particles:
    """The particles of the peers in ``names``."""

    def __init__(self) -> None:
        self.names: list[str] = []
        self._rows: list[_Row] = []
        self._positions: Vectors = np.empty((0, _N), complex)
        self._headings: Vectors = np.empty((0, _N), complex)
        self._weights: Array = np.empty((0, _N))
        self._noise = _draw_noise()
        self._drawn = 0

    def start_on_ring(self, name: str, center: complex, distance: float, place: Place | None = None) -> None:
        """Start a peer's particles at a distance in meters. Half of them keep the bearing of an earlier ``place``."""
        positions = distance * _RING
        headings = self._noise.headings[self._draw()].copy()
        if place is not None:
            near, turned = self._scatter(place)
            positions[::2] = (distance * near / np.abs(near))[::2]
            headings[::2] = turned[::2]
        self._start(name, center + positions, headings, _Row())

    def start_at(self, name: str, place: Place, coasting_s: float, speed_share: float) -> None:
        """Start the particles of a peer whose odometry has ended. It may have kept its velocity for this long."""
        positions, headings = self._scatter(place)
        share = self._noise.uniform[self._draw()]
        speeds = np.where(share > 0.5, abs(place.velocity) / max(speed_share, 1.0), 0.0) + _STANDING
        row = _Row(place.sigmas[0] ** 2, has_odometry=False)
        self._start(name, positions + place.velocity * coasting_s * share, headings * speeds, row)

    def drop(self, name: str) -> None:
        """Forget a peer, if it has particles."""
        if name in self.names:
            index = self.names.index(name)
            del self.names[index], self._rows[index]
            self._positions = np.delete(self._positions, index, 0)
            self._headings = np.delete(self._headings, index, 0)
            self._weights = np.delete(self._weights, index, 0)

    def sample(self, name: str) -> tuple[Vectors, Vectors]:
        """Return some equally probable positions and velocities of a peer, spread evenly over its bearings."""
        index = self.names.index(name)
        order = np.angle(self._positions[index]).argsort()
        chosen = order[np.minimum(self._weights[index][order].cumsum().searchsorted(SHARES), _N - 1)]
        return self._positions[index][chosen], self._headings[index][chosen] * self._rows[index].twist

    def swing(self, sigma_rad: float) -> None:
        """Turn the particles around the robot at random, because its own turn is uncertain by this much."""
        turns = np.exp(1j * sigma_rad * self._noise.normal[self._draw()])
        self._positions *= turns
        self._headings *= turns

    def step(self, evidence: Sequence[Evidence], motion: complex, turn_rad: float, elapsed_s: float) -> list[Summary]:
        """Follow the robot's ``motion`` in meters, its turn and each peer's evidence. Return where these are."""
        for row in self._rows:
            row.turn_rad += turn_rad
        inputs = [self._prepare(index, each, abs(motion), elapsed_s) for index, each in enumerate(evidence)]
        table = np.array(inputs, complex).T[:, :, None]
        self._headings *= table[_TURN]
        velocities = self._headings * table[_TWIST]
        self._positions += velocities * elapsed_s - motion
        ranged = [each for each in evidence if each.distance is not None]
        is_late = any(each.late_s for each in ranged)
        since_range = self._headings * table[_PEER_MOTION] - table[_OWN_MOTION] if is_late else None
        if since_range is not None:
            self._positions -= since_range
        radii, rays = _to_polar(self._positions)
        if ranged:
            radii += self._weigh(table[_DISTANCE].real - radii, table[_PRECISION].real) * table[_GAIN].real
            self._positions = rays * radii
        if since_range is not None:
            self._positions += since_range
            radii, rays = _to_polar(self._positions)
        summaries = _summarize(self._weights, radii, rays, velocities)
        self._renew_oldest(evidence, elapsed_s)
        return summaries

    def _weigh(self, errors: Array, precisions: Array) -> Array:
        """Weigh the particles by how much longer the ranges are, and return the part of that which moves them."""
        misfits = np.minimum(errors, TUNING.long_tolerance * errors)
        spread = 1.0 + precisions * misfits * misfits
        weights = self._weights / (spread * spread)  # This is Student's t with 3 degrees of freedom.
        self._weights = weights / weights.sum(axis=1, keepdims=True)
        return np.minimum(errors, TUNING.largest_growth_m)

    def _prepare(self, index: int, evidence: Evidence, own_m: float, elapsed_s: float) -> tuple[complex, ...]:
        """Advance what a row shares. Return its factor from headings to velocities, its turn and its range update."""
        row = self._rows[index]
        self._switch_model(index, has_odometry=evidence.twist is not None)
        if evidence.twist is None:
            twist = 0j if evidence.is_silent else complex(evidence.speed_share)
            turn = 1 + 0j
            travel_m = own_m + abs(twist) * TUNING.peer_speed / 2 * elapsed_s
        else:
            vx, vy, omega = evidence.twist
            turn = rect(1.0, omega * elapsed_s)
            twist = complex(vx, vy) * rect(1.0, -omega * elapsed_s / 2)
            travel_m = own_m + abs(twist) * elapsed_s
        row.twist = twist
        row.elapsed_s += elapsed_s
        row.travel_m += travel_m
        row.variance += TUNING.range_drift**2 * travel_m + TUNING.range_drift_at_rest**2 * elapsed_s
        if evidence.distance is None:
            return twist, turn, 0j, 0j, 0.0, 0.0, 0.0
        total = row.variance + evidence.sigma**2
        gain = row.variance / total
        row.variance *= 1.0 - gain
        motions = evidence.own_motion, evidence.peer_motion
        return twist, turn, *motions, evidence.distance, gain, 1.0 / (3.0 * total)

    def _switch_model(self, index: int, *, has_odometry: bool) -> None:
        row = self._rows[index]
        if row.has_odometry != has_odometry:
            row.has_odometry = has_odometry
            headings = self._headings[index]
            headings *= 1.0 / np.abs(headings) if has_odometry else self._noise.speeds[self._draw()]

    def _renew_oldest(self, evidence: Sequence[Evidence], elapsed_s: float) -> None:
        """Renew the rows that are due, but only a fair share of them in one step."""
        due = [(-row.elapsed_s, k) for k, row in enumerate(self._rows) if row.elapsed_s >= TUNING.renewal_s - 1e-6]
        for _, index in sorted(due)[: 1 + int(len(self._rows) * elapsed_s / TUNING.renewal_s)]:
            self._renew(index, is_silent=evidence[index].is_silent)

    def _renew(self, index: int, *, is_silent: bool) -> None:
        """Resample a row, and add the noise of the motion since its last renewal."""
        row = self._rows[index]
        noise = self._noise
        chosen = self._weights[index].cumsum().searchsorted(_STEPS)
        positions = self._positions[index].take(chosen)
        headings = self._headings[index].take(chosen)
        spread = sqrt(row.travel_m)
        positions += (TUNING.silent_drift if is_silent else TUNING.position_drift) * spread * noise.planar[self._draw()]
        if is_silent:  # An error of the robot's heading swings the peer around it, and no range corrects that.
            errors = noise.planar[:_N]  # Each particle keeps its own errors of the turn scale and of the curvature.
            swing = (
                TUNING.turn_scale_sigma * row.turn_rad * errors.real + TUNING.veer_sigma * row.travel_m * errors.imag
            )
            positions *= np.exp(1j * swing)
        if row.has_odometry or not is_silent:
            turn = TUNING.heading_drift * spread if row.has_odometry else TUNING.wander * sqrt(row.elapsed_s)
            headings *= np.exp(1j * turn * noise.normal[self._draw()])
        if not is_silent:
            if not row.has_odometry:
                speeds = np.abs(headings)
                rates = np.where(speeds > 2 * _STANDING, TUNING.speed_change_rate, 2 * TUNING.start_rate)
                changes = noise.uniform[self._draw()] < rates * row.elapsed_s
                headings *= np.where(changes, noise.speeds[self._draw()] / speeds, 1.0)
            stride = 1 + int(1.0 / (TUNING.fresh_share * row.travel_m + 1e-4))
            some = slice(self._drawn % stride, None, stride)
            positions[some] *= noise.headings[self._draw()][some]
            headings[some] *= noise.headings[self._draw()][some]
        self._positions[index] = positions
        self._headings[index] = headings
        self._weights[index] = 1.0 / _N
        row.elapsed_s = 0.0
        row.travel_m = 0.0
        row.turn_rad = 0.0

    def _start(self, name: str, positions: Vectors, headings: Vectors, row: _Row) -> None:
        self.drop(name)
        self.names.append(name)
        self._rows.append(row)
        self._positions = np.vstack([self._positions, positions])
        self._headings = np.vstack([self._headings, headings])
        self._weights = np.vstack([self._weights, np.full(_N, 1.0 / _N)])

    def _scatter(self, place: Place) -> tuple[Vectors, Vectors]:
        """Return positions and unit headings around a place."""
        along, across = place.sigmas
        noise = self._noise.planar[self._draw()]
        positions = place.position + rect(1.0, phase(place.position)) * (along * noise.real + 1j * across * noise.imag)
        if place.heading is None:
            return positions, self._noise.headings[self._draw()]
        return positions, place.heading * np.exp(1j * TUNING.heading_drift * self._noise.normal[self._draw()])

    def _draw(self) -> slice:
        """Return the next part of the noise. The table's length is prime, so the parts repeat only after long."""
        self._drawn = (self._drawn + _N + 1) % _TABLE_LENGTH
        return slice(self._drawn, self._drawn + _N)
