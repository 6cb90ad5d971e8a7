"""Where the members of a group are, as one of them sees it, and why they may not move."""

from cmath import rect
from itertools import combinations
from math import atan2, sqrt
from typing import NamedTuple

import numpy as np

from dgorl.estimate import Estimate, PeerEstimate, Status
from dgorl.geometry.ellipse import major_sigma
from dgorl.guard.groups.group import Group, find_slots
from dgorl.guard.groups.outline import Motion
from dgorl.guard.groups.tuning import TUNING
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.located import read_pose
from dgorl.guard.obstacles import Vectors
from dgorl.guard.tuning import TUNING as GUARD
from dgorl.se2 import Array

REMEDY = "let another robot drive nearby, or set the load down, dissolve the group and drive the maneuvers"


class Link(NamedTuple):
    """Two members, and by how many meters their distance may differ from that of their slots."""

    first: str
    second: str
    stretch_m: float


class Lineup(NamedTuple):
    """The members in the leader's frame."""

    positions: dict[str, complex]
    own_position: complex
    own_heading: complex
    """A unit vector."""
    motion: Motion
    """That of the leader, by its odometry."""
    links: list[Link]
    error_m: float
    """2σ of a follower's own position, or for the leader that of the least certain follower."""

    def place[P: (complex, Vectors)](self, points: P) -> P:
        """Return points of the robot's frame in that of the leader."""
        return self.own_position + points * self.own_heading


def read_lineup(group: Group, estimate: Estimate, *, has_formed: bool) -> Lineup | Intervention:
    """Return the lineup of the robot's group, or why the group must stop.

    Until it ``has_formed``, the slots must match closely, because a wrong one would stretch the load.
    """
    slots = find_slots(group)
    seen = {estimate.robot: 0j}
    sigmas = []
    errors = []
    origin = 0j
    heading = 1 + 0j
    motion = Motion(complex(*estimate.twist[:2]), estimate.twist[2])
    for name in slots.keys() - {estimate.robot}:
        peer = estimate.peers.get(name)
        state = None if peer is None else read_pose(peer, estimate.twist)
        if peer is None or peer.pose is None or peer.covariance is None or state is None:
            return _explain_loss(name, peer)
        if peer.status is not Status.TRACKED or peer.age > GUARD.oldest_peer_odometry_s:
            return _explain_loss(name, peer)
        seen[name] = state.position
        sigmas.append(_find_radial_sigma(peer.pose, peer.covariance, peer.tangent_covariance))
        if estimate.robot == group.leader:
            errors.append(_find_error(peer.covariance, 0j))
        if name == group.leader:
            errors.append(_find_error(peer.covariance, -state.position))
            origin = state.position
            heading = rect(1.0, float(peer.pose[2]))
            turn_rate = estimate.twist[2] + (0.0 if peer.velocity is None else float(peer.velocity[2]))
            motion = Motion(state.velocity / heading, turn_rate)
    positions = {name: (seen[name] - origin) / heading for name in slots}
    farthest_m = max(2 * group.slack, TUNING.farthest_m * has_formed)
    for name, slot in slots.items():
        if (away_m := abs(positions[name] - slot)) > farthest_m:
            remedy = "check that it has declared the group" if has_formed else "check the slots, or drive it there"
            return Intervention(InterventionCause.GROUP, f"{name} is {away_m:.1f} m from its slot; {remedy}", name)
    links = [
        Link(a, b, abs(abs(positions[a] - positions[b]) - abs(slots[a] - slots[b])) + max(sigmas))
        for a, b in combinations(slots, 2)
    ]
    return Lineup(positions, positions[estimate.robot], 1 / heading, motion, links, max(errors))


def _find_radial_sigma(pose: Array, covariance: Array, tangent: Array | None) -> float:
    """Return the σ of a peer's distance. Unlike its ``covariance``, that does not grow with the σ of its bearing."""
    x, y, heading = pose.tolist()
    ray = rect(1.0, atan2(y, x) - (0.0 if tangent is None else heading))
    (xx, xy, _), (_, yy, _), _ = (covariance if tangent is None else tangent).tolist()
    return sqrt(abs(xx * ray.real**2 + 2 * xy * ray.real * ray.imag + yy * ray.imag**2))


def _find_error(covariance: Array, lever: complex) -> float:
    """Return 2σ in meters of a point that is fixed to a peer, at a ``lever`` along the robot's axes."""
    jacobian = np.array([[1.0, 0.0, -lever.imag], [0.0, 1.0, lever.real]])
    (xx, xy), (_, yy) = (jacobian @ covariance @ jacobian.T).tolist()
    return GUARD.pose_sigmas * float(major_sigma(xx, xy, yy))


def _explain_loss(name: str, peer: PeerEstimate | None) -> Intervention:
    if peer is None or peer.age > GUARD.oldest_peer_odometry_s:
        reason = f"the group lacks recent data of {name}; check its power, and the network of both robots"
    else:
        reason = f"the group needs the pose of {name}, whose status is {peer.status}; {REMEDY}"
    return Intervention(InterventionCause.GROUP, reason, name)
