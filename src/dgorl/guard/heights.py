"""The vertical speed that a peer above or below allows."""

from math import inf

from dgorl.estimate import PeerEstimate, ReasonCode
from dgorl.guard.obstacles import Brakes
from dgorl.guard.tuning import TUNING


def find_climb_limit(peer: PeerEstimate, aside_m: float, direction: float, contact: float, brakes: Brakes) -> float:
    """Return the speed in m/s upward, or with a ``direction`` of -1 downward, from which the robot stops in time.

    ``aside_m`` is the least horizontal distance that the ranges allow. Without heights, it is the whole distance.
    """
    if peer.reason_code is ReasonCode.BEACON:
        return inf
    # Predictions keep the heights of their update, and the peer may be coming as fast.
    brakes = Brakes(brakes.deceleration, 2 * brakes.reaction_s + TUNING.oldest_estimate_s / 2)
    if peer.z is None or peer.z_sigma is None:
        return max(brakes.speed(aside_m - contact - TUNING.range_margin_m), TUNING.creep_speed)
    rise = direction * peer.z
    doubt = TUNING.pose_sigmas * peer.z_sigma
    if rise + doubt < 0:
        return inf
    # The horizontal distance was derived with that height, so together they give the range again.
    slant = (max(aside_m, 0.0) ** 2 + peer.z**2) ** 0.5
    room = slant - contact - TUNING.range_margin_m
    return brakes.speed(room) if rise > contact else max(brakes.speed(room), TUNING.creep_speed)
