"""Keeps a peer whose data has stopped as an obstacle at its last place, because a robot without its node stops too."""

from collections.abc import Iterator, Mapping
from math import dist, hypot, inf
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimate import PeerEstimate, ReasonCode, Status, data_age
from dgorl.geometry.ellipse import major_sigma
from dgorl.live.ros2.messages import LOCATED
from dgorl.live.ros2.obstacles import REACH_M
from dgorl.se2 import Array

SILENT_S = 1.2
"""A peer is lost once its odometry, or the ranges of a tag, have not advanced for this many seconds."""
BRAKING_SIGMA_M, DRIFT_SHARE, LARGEST_SIGMA_M = 0.2, 0.02, 0.4
"""The σ of a last place allows for braking and grows with the distance that the ego drives, up to a limit.

At that limit, the 95 % region has a radius of 1 m.
"""
_ROUNDING_S = 0.01

Pose = tuple[float, float, float]


class _Sighting(NamedTuple):
    """A peer's possible ``poses`` (K, 3) in the ego's dead-reckoning frame, with their σ (K,) in meters."""

    poses: Array
    sigmas: Array
    driven_m: float


class LostPeers:
    """Remembers where each peer was at the end of its odometry. Any thread may call :meth:`clear`."""

    def __init__(self) -> None:
        self.names: list[str] = []
        """The peers that the last call of :meth:`obstacles` kept at their last place."""
        self._sightings: dict[str, _Sighting] = {}
        self._data_ends: dict[str, float] = {}
        self._advanced_at: dict[str, float] = {}
        self._position, self._driven_m = (0.0, 0.0), 0.0

    def clear(self) -> None:
        """Forget all last places."""
        self._sightings.clear()

    def obstacles(self, stamp: float, T_odom_ego: Pose, peers: Mapping[str, PeerEstimate]) -> list[PeerEstimate]:
        """Take the estimates at ``stamp`` seconds, and return them with each lost peer at its last place."""
        self._driven_m += dist(self._position, T_odom_ego[:2])
        self._position, self.names, found = T_odom_ego[:2], [], list[PeerEstimate]()
        for name, peer in peers.items():
            self._note(name, peer, stamp, T_odom_ego)
        for name, sighting in sorted(self._sightings.copy().items()):
            if name not in peers or peers[name].pose is None or self._is_silent(name, stamp):
                self.names.append(name)
                found += self._place(sighting, T_odom_ego)
        # The prediction of a silent peer soon covers everything, unless ranges keep it located.
        current = (p for name, p in peers.items() if p.status in LOCATED or not self._is_silent(name, stamp))
        return found + [peer for peer in current if not _is_gone(peer)]

    def _is_silent(self, name: str, stamp: float) -> bool:
        return stamp - self._advanced_at.get(name, -inf) > SILENT_S

    def _note(self, name: str, peer: PeerEstimate, stamp: float, T_odom_ego: Pose) -> None:
        if peer.reason_code is ReasonCode.OUTSIDE_NEIGHBORHOOD:  # It is not silent, but only not estimated.
            self._sightings.pop(name, None)
        if not (end := stamp - data_age(peer)) > self._data_ends.get(name, -inf) + _ROUNDING_S:
            return
        self._data_ends[name], self._advanced_at[name] = end, stamp
        if peer.reason_code is ReasonCode.NOT_LINKED or _is_gone(peer):
            self._sightings.pop(name, None)
        elif peer.pose is not None:
            poses, covariances = zip(
                *((each.pose, each.covariance) for each in peer.hypotheses or (peer,)), strict=True
            )
            sigmas = np.array([major_sigma(each[0, 0], each[0, 1], each[1, 1]) for each in covariances])
            self._sightings[name] = _Sighting(se2.compose(T_odom_ego, np.array(poses)), sigmas, self._driven_m)

    def _place(self, sighting: _Sighting, T_odom_ego: Pose) -> Iterator[PeerEstimate]:
        drift = DRIFT_SHARE * (self._driven_m - sighting.driven_m)
        for pose, sigma in zip(se2.between(T_odom_ego, sighting.poses), sighting.sigmas, strict=True):
            variance = min(hypot(sigma, BRAKING_SIGMA_M, drift), LARGEST_SIGMA_M) ** 2
            yield PeerEstimate(pose, variance * np.eye(3), Status.POSITION, 1.0, inf)


def _is_gone(peer: PeerEstimate) -> bool:
    """Return whether a peer is out of reach, with a pose so coarse that its region would fill the whole costmap."""
    if peer.reason_code is not ReasonCode.OUT_OF_REACH or peer.covariance is None:
        return False
    return bool(major_sigma(peer.covariance[0, 0], peer.covariance[0, 1], peer.covariance[1, 1]) > REACH_M)
