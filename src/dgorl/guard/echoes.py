"""The one entry of the points that a sonar, a lidar or a depth camera gives.

One more point never allows more speed. So each point limits the robot by itself, and a far echo never clears a near
one. Points are remembered in the cells of a grid along the robot's odometry, because every sensor has blind zones.
"""

from collections.abc import Collection, Iterable
from math import inf, sqrt, tau

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl.body import look_up
from dgorl.estimate import Estimate, ReasonCode, Status
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.located import read_pose
from dgorl.guard.obstacles import Vectors
from dgorl.guard.points import Points
from dgorl.guard.trail import Trail
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD
from dgorl.se2 import Array

_NONE: Vectors = np.empty(0, complex)
_LOCATED = Status.TRACKED, Status.POSITION
_FARTHEST_M = 1000.0
_RIM_M = 0.01
"""A sensor on the robot's rim that reports the range 0 gives a point this near to that rim."""
_CELL_M = 0.05
_SECTORS = 180
_RAYS: Vectors = np.exp(1j * tau * np.arange(_SECTORS) / _SECTORS)
_VIEW_SECTORS = 72
_NEIGHBORS = np.arange(-2, 3)
"""The center of a near cell may lie this many of those sectors from its echo."""
_STANDING = 0.005
"""A slower robot has an unchanged view, in m/s and rad/s."""
_CELL = np.dtype(
    [("place", complex), ("seen_s", float), ("stamp", float), ("travel_m", float), ("held_s", float), ("kept_s", float)]
)
"""A cell's center, for how long it has had echoes, and the robot's time and travel at the last one. From then on, the
cell stops the robot for ``held_s``, and slows it until ``kept_s``.
"""


def read_points(points: ArrayLike) -> Vectors:
    """Return the finite ones of the user's points (N, 2). Raises ValueError for another shape."""
    if (isinstance(points, tuple) and not points) or (values := np.asarray(points, float)).size == 0:
        return _NONE
    if values.ndim != 2 or values.shape[1] != 2:
        raise ValueError(
            f"points must be rows (x, y) in the robot's frame, as [(1.2, 0.3)]; got the shape {values.shape}"
        )
    values = values[(np.abs(values) < _FARTHEST_M).all(axis=1)]  # A beam without an echo may be infinite or NaN.
    positions: Vectors = values[:, 0] + 1j * values[:, 1]
    return positions


class Echoes:
    """The present and the remembered points of one robot."""

    def __init__(self) -> None:
        self._cells = np.empty(0, _CELL)
        self._view = np.full(_VIEW_SECTORS, inf)
        """The distance of the nearest steady echo in each direction since ``_moved_at``. The robot sees beyond that."""
        self._moved_at = -inf

    def take(
        self,
        given: Vectors,
        estimate: Estimate,
        trail: Trail,
        radius: float,
        members: Collection[str],
        elapsed_s: float,
    ) -> list[Points]:
        """Take the points of a robot with a radius and the ``members`` of its group. Return those that limit it."""
        if not len(given) and not len(self._cells):
            return []
        given = given[np.abs(given) > radius + _RIM_M]
        given = given[~_is_on_peers(given, estimate, members, radius)]
        near = given[np.abs(given) < radius + TUNING.reach_m]
        # The guard follows located peers by their poses, so their echoes leave no trail.
        followed = [name for name, peer in estimate.peers.items() if peer.status in _LOCATED]
        is_sharp = np.abs(near * estimate.twist[2]) * TUNING.cycle_s < TUNING.largest_smear_m
        self._remember(near[is_sharp & ~_is_on_peers(near, estimate, followed, radius)], trail, radius, elapsed_s)
        self._update_view(estimate, trail)
        held, fading = self._recall(trail)
        margin_m = radius + TUNING.pose_margin_m
        found = []
        if len(nearest := _keep_nearest(np.concatenate([given, held]))):
            lane = radius + TUNING.wall_gap_m
            found.append(Points(InterventionCause.POINT, nearest, margin_m, np.zeros(len(nearest)), lane=lane))
        if len(nearest := _keep_nearest(fading)):
            found.append(Points(InterventionCause.POINT, nearest, 0.0, np.full(len(nearest), margin_m)))
        return found

    def _remember(self, positions: Vectors, trail: Trail, radius: float, elapsed_s: float) -> None:
        if not len(positions):
            return
        places = np.sort(np.round((trail.position + positions * trail.heading) / _CELL_M) * _CELL_M)
        places = places[np.append(True, places[1:] != places[:-1])]
        old = self._cells
        indices = places.searchsorted(old["place"]).clip(max=len(places) - 1)
        is_seen = places[indices] == old["place"]
        new = np.empty(len(places), _CELL)
        new["place"] = places
        new["seen_s"] = elapsed_s
        goes_on = is_seen & (trail.now - old["stamp"] < TUNING.steady_echo_s)
        new["seen_s"][indices[goes_on]] += old["seen_s"][goes_on]
        new["stamp"] = trail.now
        new["travel_m"] = trail.travel_m
        # A thing that stood still and vanishes close by is probably in a blind zone.
        is_near = np.abs(places - trail.position) < radius + TUNING.blind_zone_m
        is_steady = new["seen_s"] >= TUNING.steady_echo_s
        new["held_s"] = np.where(is_near & is_steady, TUNING.longest_wait_s, TUNING.echo_memory_s)
        np.maximum.at(new["held_s"], indices[is_seen], old["held_s"][is_seen])
        new["kept_s"] = new["held_s"] + TUNING.patience_s
        self._cells = np.concatenate([old[~is_seen], new])

    def _update_view(self, estimate: Estimate, trail: Trail) -> None:
        if max(map(abs, estimate.twist)) > _STANDING:
            self._view[:] = inf
            self._moved_at = trail.now
            return
        cells = self._cells
        steady = cells["place"][(cells["stamp"] == trail.now) & (cells["seen_s"] >= TUNING.steady_echo_s)]
        positions = (steady - trail.position) / trail.heading
        np.minimum.at(self._view, _find_sectors(positions, _VIEW_SECTORS), np.abs(positions))

    def _recall(self, trail: Trail) -> tuple[Vectors, Vectors]:
        """Return the remembered points that stop the robot, and the fading ones that slow it. Forget the others."""
        cells = self._cells
        positions = (cells["place"] - trail.position) / trail.heading
        unseen_s = trail.now - cells["stamp"]
        held_s = cells["held_s"]
        sectors = (_find_sectors(positions, _VIEW_SECTORS)[:, None] + _NEIGHBORS) % _VIEW_SECTORS
        is_in_view = np.abs(positions) > self._view[sectors].min(axis=1) - 2 * _CELL_M
        has_passed = (cells["stamp"] > self._moved_at) & (held_s < TUNING.longest_wait_s)
        has_left = (is_in_view | has_passed) & (unseen_s > 0)
        cells["kept_s"][has_left] = TUNING.steady_echo_s
        positions[has_left] *= 1 - _CELL_M / (np.abs(positions[has_left]) + _CELL_M)  # The robot keeps its view.
        is_kept = unseen_s < cells["kept_s"]
        is_kept &= trail.travel_m - cells["travel_m"] < TUNING.reach_m
        self._cells = cells[is_kept]
        is_hidden = is_kept & (unseen_s > 0)
        return positions[is_hidden & (unseen_s < held_s)], positions[is_hidden & (unseen_s >= held_s)]


def _find_sectors(positions: Vectors, count: int) -> NDArray[np.intp]:
    return np.rint(np.angle(positions) * (count / tau)).astype(np.intp) % count


def _keep_nearest(positions: Vectors) -> Vectors:
    """Return one point in the middle of each sector, at the distance of its nearest one."""
    distances: Array = np.full(_SECTORS, inf)
    np.minimum.at(distances, _find_sectors(positions, _SECTORS), np.abs(positions))
    has_point = distances < inf
    nearest: Vectors = distances[has_point] * _RAYS[has_point]
    return nearest


def _is_on_peers(positions: Vectors, estimate: Estimate, names: Iterable[str], radius: float) -> NDArray[np.bool_]:
    """Return which points lie on one of these peers. One of unknown size has the robot's ``radius``."""
    found = np.zeros(len(positions), bool)
    for name in names:
        peer = estimate.peers.get(name)
        if peer is None or name == WORLD or peer.reason_code is ReasonCode.BEACON:
            continue
        if (state := read_pose(peer, estimate.twist)) is None or not state.position:
            continue
        size = (look_up(estimate.bodies, name).radius or radius) + TUNING.wall_gap_m
        offsets = (positions - state.position) * (abs(state.position) / state.position)
        along = size + TUNING.echo_sigmas * sqrt(state.along)
        across = size + TUNING.echo_sigmas * sqrt(state.across)
        found |= np.hypot(offsets.real / along, offsets.imag / across) < 1.0
    return found
