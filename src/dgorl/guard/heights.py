"""What the heights allow: to pass over or under a peer, and to climb or sink toward it."""

from math import hypot, inf, sqrt

from dgorl.body import look_up
from dgorl.estimate import Estimate, data_age
from dgorl.guard.located import read_pose
from dgorl.guard.obstacles import Brakes
from dgorl.guard.peer_record import PeerRecord
from dgorl.guard.tuning import TUNING


def find_passing_room(record: PeerRecord, estimate: Estimate, brakes: Brakes, radius: float) -> float | None:
    """Return how many meters a robot can travel before it may touch a peer at another level, or None for any other.

    That follows from the range alone, so it holds even if the heights are wrong.
    """
    peer = estimate.peers.get(record.name)
    if peer is None or peer.z is None or peer.z_sigma is None or record.evidence.is_silent:
        return None
    if (slant := _find_slant(record, estimate)) is None:
        return None
    own_climb = look_up(estimate.bodies, estimate.robot).climbs * brakes.reaction_s * TUNING.harmless_speed
    peer_climb = record.body.climbs * record.body.speed * min(data_age(peer), TUNING.horizon_s)
    rise = abs(peer.z) - TUNING.height_sigmas * peer.z_sigma - own_climb - peer_climb
    if not min(rise, slant) > _find_touching_rise(record, estimate, peer.z, radius) + TUNING.pose_margin_m:
        return None
    peer_m = brakes.distance(min(record.speed, record.body.speed))
    return slant - record.contact - TUNING.range_margin_m - peer_m


def find_climb_limit(record: PeerRecord, estimate: Estimate, direction: float, brakes: Brakes, radius: float) -> float:
    """Return the speed in m/s upward, or with a ``direction`` of -1 downward, from which the robot stops in time."""
    # Predictions keep the heights of their update, and the peer may be coming as fast.
    brakes = Brakes(brakes.deceleration, 2 * brakes.reaction_s + TUNING.oldest_estimate_s / 2)
    peer = estimate.peers.get(record.name)
    aside_m = record.least_distance
    if peer is not None and record.is_located and (state := read_pose(peer, estimate.twist)) is not None:
        # The team may locate a peer to which this robot has no range.
        aside_m = min(aside_m, abs(state.position) - TUNING.pose_sigmas * sqrt(state.along))
    reach_m = record.contact + TUNING.range_margin_m
    if peer is None or peer.z is None or peer.z_sigma is None:  # The distance then includes the height.
        return max(brakes.speed(aside_m - reach_m), TUNING.creep_speed)
    rise = direction * peer.z
    if rise + TUNING.pose_sigmas * peer.z_sigma < 0:
        return inf
    # The horizontal distance was derived with that height, so together they give the range again.
    room = min(hypot(max(aside_m, 0.0), peer.z), _find_slant(record, estimate) or inf) - reach_m
    if aside_m < reach_m:
        room = min(room, rise - _find_touching_rise(record, estimate, peer.z, radius) - TUNING.range_margin_m)
    return brakes.speed(room) if rise > record.contact else max(brakes.speed(room), TUNING.creep_speed)


def _find_touching_rise(record: PeerRecord, estimate: Estimate, z: float, radius: float) -> float:
    """Return the difference of the levels at which the robot touches a peer. A body reaches its radius downward."""
    if z < 0:
        return record.body.height + radius
    return look_up(estimate.bodies, estimate.robot).height + record.contact - radius


def _find_slant(record: PeerRecord, estimate: Estimate) -> float | None:
    """Return the least distance in space that a peer's ranges allow now."""
    fresh = estimate.fresh.get(record.name)
    if fresh is None or fresh.slant is None:
        return None
    return fresh.slant - record.late_m - record.lever_arm - record.ranges.travel_m
