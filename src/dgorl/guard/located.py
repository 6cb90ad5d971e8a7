"""Turns the pose of a located peer into an obstacle, or into the place at which its particles start."""

from cmath import rect
from math import hypot, inf, isfinite, sqrt

from msgspec import Struct

from dgorl.estimate import PeerEstimate, Status, data_age
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.obstacles import Obstacle, find_moments
from dgorl.guard.particles import Place
from dgorl.guard.peer_record import PeerRecord, Sighting
from dgorl.guard.tuning import TUNING


class Located(Struct, frozen=True):
    """A peer in the robot's frame, with its velocity over the ground.

    The variances of its position are ``along`` and ``across`` the line of sight, in m².
    """

    position: complex
    velocity: complex
    along: float
    across: float


def read_pose(peer: PeerEstimate, own_twist: tuple[float, float, float]) -> Located | None:
    """Return the state of a peer that has a finite pose, for a robot with this twist."""
    if peer.pose is None or peer.covariance is None:
        return None
    x, y, _ = peer.pose.tolist()
    (xx, xy, _), (_, yy, _), _ = peer.covariance.tolist()
    if not isfinite(x + y + xx + yy):
        return None
    position = complex(x, y)
    velocity = 0j
    if peer.velocity is not None:
        vx, vy, _ = peer.velocity.tolist()
        own_vx, own_vy, omega = own_twist
        velocity = complex(vx + own_vx, vy + own_vy) + 1j * omega * position
    ray = position / abs(position) if position else 1 + 0j
    along = abs(xx * ray.real**2 + 2 * xy * ray.real * ray.imag + yy * ray.imag**2)
    return Located(position, velocity, along, abs(xx + yy - along))


def is_precise(peer: PeerEstimate, state: Located) -> bool:
    """Return whether a pose says more about the next meter than the ranges do."""
    largest_sigma = TUNING.largest_pose_sigma_m if peer.measurement_age is None else TUNING.largest_tag_sigma_m
    return sqrt((state.along + state.across) / 2) <= largest_sigma


def to_obstacle(record: PeerRecord, peer: PeerEstimate, state: Located) -> Obstacle:
    """Return a located peer as an obstacle."""
    distance = abs(state.position)
    ray = state.position / distance if distance else 1 + 0j
    has_direction = peer.status is Status.TRACKED or peer.measurement_age is not None
    approach = -(state.velocity / ray).real if has_direction else abs(state.velocity)
    margin = TUNING.pose_margin_m + TUNING.pose_sigmas * sqrt(state.along)
    if not record.evidence.is_silent:
        surplus = max(distance - record.ranges.distance + record.late_m, 0.0)
        margin = min(margin, surplus + TUNING.calibrated_margin_m + record.lever_arm)
    # The pose assumes that the peer has driven on since its last data, but it may have stopped.
    margin += max(-approach, 0.0) * data_age(peer)
    radius = record.contact + margin + record.blockage_m
    variance = state.across / max(distance * distance, 1e-9)
    velocity = state.velocity if has_direction else 0j
    direction, axis = find_moments(ray, variance)
    clearance = max(radius, record.contact + TUNING.detour_gap_m)
    motion = velocity, max(approach, 0.0)
    return Obstacle(
        InterventionCause.PEER, record.name, distance, radius, direction, axis, *motion, inf, None, clearance
    )


def to_place(sighting: Sighting | None, origin: complex) -> Place | None:
    """Return where a peer was at the end of its data, along the axes of the robot's odometry and from an ``origin``."""
    if (
        sighting is None
        or sighting.peer.pose is None
        or (state := read_pose(sighting.peer, sighting.estimate.twist)) is None
    ):
        return None
    peer = sighting.peer
    heading = rect(1.0, float(sighting.peer.pose[2])) * sighting.heading if peer.status is Status.TRACKED else None
    along = hypot(sqrt(state.along), TUNING.range_sigma_m)
    across = hypot(TUNING.bearing_tail * sqrt(state.across), TUNING.range_sigma_m)
    position = sighting.position + (state.position - state.velocity * data_age(peer)) * sighting.heading
    return Place(position - origin, (along, across), heading, state.velocity * sighting.heading)
