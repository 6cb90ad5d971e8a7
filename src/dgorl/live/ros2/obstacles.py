"""The peers as point clouds for the obstacle layer of Nav2.

That layer marks the cell of each point, and frees a cell only if a ray from the robot to a point of a clearing cloud
crosses it. A peer that moves would leave a trail. A second cloud therefore holds a ring around the robot, whose rays
clear everything within it. The layer clears before it marks.

A region shrinks where it would cover the robot itself.
"""

from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from math import atan2, hypot, inf, sqrt, tau

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimate import PeerEstimate, ReasonCode, Status
from dgorl.estimator.optimization.graph.propagation import first_order
from dgorl.geometry.ellipse import major_sigma
from dgorl.guard.peer_list import PeerList
from dgorl.guard.tuning import TUNING
from dgorl.live.ros2.messages import LOCATED, SIGMAS_FOR_95_PERCENT, Message
from dgorl.se2 import Array

CLOUD = "sensor_msgs/msg/PointCloud2"
FLOAT32 = 7
"""The datatype of a sensor_msgs/PointField that the layer's iterators assume."""

REACH_M, SPACING_M = 7.0, 0.1
"""Obstacles are the points of a grid with this spacing, up to this distance from the robot."""
GRID_M = 8.0
"""The grid extends farther, so that the edge of a peer beyond that distance is included."""
RING_RADIUS_M, RING_POINTS = 100.0, 5000
"""These rays miss no 5 cm cell within 8 m. Rays to a near ring would, because their ends are rounded to cells."""
MOST_POINTS = RING_POINTS
"""No cloud has more points than this, which is 60 kB."""
BRAKING_SIGMA_M, DRIFT_SHARE, LARGEST_SIGMA_M = 0.2, 0.02, 0.4
"""The σ of a last place allows for braking and grows with the distance that the robot drives, up to a limit.

At that limit, the 95 % region has a radius of 1 m.
"""
HEIGHT_M = 0.2
"""By default, the layer drops points below a height of 0, so they are above the robot's body frame."""


def find_lost_peers(known: PeerList, peers: Mapping[str, PeerEstimate]) -> list[str]:
    """Return the peers that stay at their last place, because a robot without its node stops too."""
    sighted = (each for each in known.records.values() if each.sighting and not _is_gone(each.sighting.peer))
    return sorted(
        each.name
        for each in sighted
        if each.name not in peers or peers[each.name].pose is None or _has_ended(known, each.name)
    )


def place_peers(known: PeerList, peers: Mapping[str, PeerEstimate]) -> list[tuple[str, PeerEstimate]]:
    """Return the names and the estimates of all peers as obstacles, with each lost one at its last place."""
    lost = [(name, each) for name in find_lost_peers(known, peers) for each in _recall(known, name)]
    # The prediction of a silent peer soon covers everything, unless ranges keep it located.
    current = ((name, p) for name, p in peers.items() if p.status in LOCATED or not _has_ended(known, name))
    return lost + [(name, peer) for name, peer in current if not _is_gone(peer)]


def obstacle_points(peers: Iterable[PeerEstimate], radius: float) -> Array:
    """Return the grid points (N, 2) that are within ``radius`` meters of the 95 % region of any peer's hypothesis.

    The robot itself has that radius too. A region that would reach it shrinks, so that the robot can drive away.
    """
    points, ranges, bearings = _grid()
    centers, touching = np.zeros(ranges.shape, bool), ranges <= 2 * radius + SPACING_M
    for peer in peers:
        for pose, covariance, is_arc in _regions(peer):
            distance, bearing, spread = hypot(pose[0], pose[1]), atan2(pose[1], pose[0]), covariance[:2, :2]
            if distance - SIGMAS_FOR_95_PERCENT * sqrt(max(spread.trace(), 0.0)) > REACH_M + radius:
                continue
            if is_arc:
                spread = se2.rotation(-bearing) @ spread @ se2.rotation(bearing)
                u, v = ranges - distance, distance * ((bearings - bearing + np.pi) % tau - np.pi)
            else:
                u, v = points[0] - pose[0], points[1] - pose[1]
            # The floor makes even an exact position cover a grid point.
            (uu, uv), (_, vv) = np.linalg.inv(spread + (SPACING_M / 3) ** 2 * np.eye(2))
            squared = uu * u * u + 2 * uv * u * v + vv * v * v
            centers |= squared <= min(SIGMAS_FOR_95_PERCENT**2, squared[touching].min())
    marked = _dilate(centers, radius / SPACING_M) & (radius + SPACING_M / 2 < ranges) & (ranges <= REACH_M)
    if marked.sum() <= MOST_POINTS:
        return points[:, marked].T
    # Outlines are enough to keep a robot out. The nearest inner points fill the rest of the cloud.
    order = np.lexsort((ranges[marked], ~_dilate(~marked, 1.5)[marked]))
    return points[:, marked].T[order[:MOST_POINTS]]


@cache
def clearing_points() -> Array:
    """Return the points (N, 2) of the ring that clears the layer."""
    angles = np.linspace(0.0, tau, RING_POINTS, endpoint=False)
    return np.column_stack([RING_RADIUS_M * np.cos(angles), RING_RADIUS_M * np.sin(angles)])


def cloud(stamped: Message, points: Array) -> Message:
    """Return a sensor_msgs/PointCloud2 of planar points (N, 2), with the header ``stamped``."""
    data = np.column_stack([points, np.full(len(points), HEIGHT_M)]).astype("<f4").tobytes()
    fields = [{"name": name, "offset": 4 * k, "datatype": FLOAT32, "count": 1} for k, name in enumerate("xyz")]
    layout = {"height": 1, "width": len(points), "point_step": 12, "row_step": len(data), "is_dense": True}
    return {"header": stamped, "fields": fields, "data": data, **layout}


def _has_ended(known: PeerList, name: str) -> bool:
    """Return whether a peer's odometry, or the ranges of a tag, have stopped."""
    record = known.records.get(name)
    return record is None or known.trail.now - record.advanced_at > TUNING.silence_s


def _is_gone(peer: PeerEstimate) -> bool:
    """Return whether a peer is out of reach, with a pose so coarse that its region would fill the whole costmap."""
    return peer.reason_code is ReasonCode.OUT_OF_REACH and _find_sigma(peer.covariance) > REACH_M


def _find_sigma(covariance: Array | None) -> float:
    return 0.0 if covariance is None else float(major_sigma(covariance[0, 0], covariance[0, 1], covariance[1, 1]))


def _recall(known: PeerList, name: str) -> Iterator[PeerEstimate]:
    """Yield each possible last place of a peer, in the robot's present frame."""
    if (sighting := known.records[name].sighting) is None:
        return
    trail = known.trail
    drift = DRIFT_SHARE * (trail.travel_m - sighting.travel_m)
    for each in sighting.peer.hypotheses or (sighting.peer,):
        if each.pose is not None:
            place = (sighting.position + complex(*each.pose[:2]) * sighting.heading - trail.position) / trail.heading
            variance = min(hypot(_find_sigma(each.covariance), BRAKING_SIGMA_M, drift), LARGEST_SIGMA_M) ** 2
            yield PeerEstimate(np.array([place.real, place.imag, 0.0]), variance * np.eye(3), Status.POSITION, 1.0, inf)


def _regions(peer: PeerEstimate) -> Iterator[tuple[Array, Array, bool]]:
    """Yield each possible pose (3,) of a peer, its covariance (3, 3), and whether its region is an arc.

    Ranges confine a peer that is not located to an arc around the robot. An ellipse around that would cover the robot.
    """
    for each in peer.hypotheses or (peer,):
        if each.pose is not None and each.covariance is not None:
            if peer.status in LOCATED or each.tangent_covariance is None:
                yield each.pose, each.covariance, False
            else:
                yield each.pose, first_order(each.pose, each.tangent_covariance), True


@cache
def _grid() -> tuple[Array, Array, Array]:
    """Return the grid's x and y (2, K, K), and the distance and bearing (K, K) of each point."""
    count = round(GRID_M / SPACING_M)
    points = SPACING_M * np.mgrid[-count : count + 1, -count : count + 1].astype(float)
    return points, np.hypot(*points), np.arctan2(points[1], points[0])


def _dilate(cells: NDArray[np.bool_], radius: float) -> NDArray[np.bool_]:
    """Return the cells that are within ``radius`` cells of a given one."""
    reach, size = int(radius + 1e-9), len(cells)
    padded, grown = np.pad(cells, reach), np.zeros_like(cells)
    for i in range(2 * reach + 1):
        for j in range(2 * reach + 1):
            if hypot(i - reach, j - reach) <= radius + 1e-9:
                grown |= padded[i : i + size, j : j + size]
    return grown
