"""Stops a robot at a short range that no located peer explains, because nothing else keeps it from that peer.

A range has no direction, and a standing robot learns none. So the robot stands only for a while, and then creeps.
A peer whose pose fits the range, and is only too rough for so short a distance, is among the robot's obstacles. The
robot creeps past it without a stop.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from math import hypot, inf, pi

from dgorl.estimate import PeerEstimate, ReasonCode, Status
from dgorl.measurements import WORLD
from dgorl.permit.settings import PermitSettings


@dataclass(frozen=True)
class ClosePeerTuning:
    """The distances and times of the stop."""

    gap_m: float = 0.1
    """This much is to be left between the two bodies."""
    range_delay_s: float = 0.35
    """The bounds on a distance rest on several ranges, so their middle is about this old."""
    acceleration: float = 1.0
    """A base starts and brakes with about this many m/s²."""
    first_stop_s: float = 4.0
    """A peer that only passes has left after this time."""
    last_stop_s: float = 12.0
    """A robot that creeps up to the peer stands once more. Nav2 tries another way after 10 s without progress."""
    approach_m: float = 0.1
    """A robot creeps up to a peer if the range has shrunk by this much."""
    least_speed: float = 0.03
    """A slower robot stands, in m/s."""
    hold_s: float = 2.0
    """A peer counts as close for this much longer, so that the noise of its ranges begins no new stop."""
    rough_bearing_rad: float = pi / 4
    """A rough pose has at most this σ of its bearing when the peer comes close, so that 2σ stay on one side."""


_TUNING = ClosePeerTuning()


@dataclass
class _Encounter:
    """The time for which one peer is close. It began at a ``speed`` in m/s, and at most ``farthest_m`` away."""

    speed: float
    farthest_m: float
    seen_at: float
    stands_until: float = -inf
    stops: int = 0


class ClosePeers:
    """Follows the ranges of one robot. Each peer stops it at most twice while it stays close."""

    def __init__(self, settings: PermitSettings) -> None:
        self._settings = settings
        self._ignored = {WORLD, *settings.configuration.beacons}
        self._encounters: dict[str, _Encounter] = {}

    @property
    def names(self) -> tuple[str, ...]:
        """The peers that are close, so that the robot may at most creep."""
        return tuple(sorted(self._encounters))

    def demand_stop(self, now: float) -> bool:
        """Return whether the robot must stand at ``now`` seconds."""
        return any(now < each.stands_until for each in self._encounters.values())

    def take(self, now: float, peers: Mapping[str, PeerEstimate], speed: float) -> None:
        """Take the peers of an estimate at ``now`` seconds, and the robot's own speed in m/s."""
        recent = self._encounters.items()
        self._encounters = {name: each for name, each in recent if 0 <= now - each.seen_at <= _TUNING.hold_s}
        for name, peer in peers.items():
            if name not in self._ignored and peer.range_bounds is not None and not _is_explained(peer):
                self._take_range(name, peer, peer.range_bounds, now, speed)

    def _take_range(self, name: str, peer: PeerEstimate, bounds: tuple[float, float], now: float, speed: float) -> None:
        harmless_speed = self._settings.harmless_speed
        _, farthest_m = bounds
        starting_speed = _TUNING.acceleration * self._settings.configuration.period  # It may set off at any time.
        first = _Encounter(max(speed, starting_speed, harmless_speed), farthest_m, now)
        encounter = self._encounters.get(name, first)
        if not self._is_within_reach(bounds, encounter.speed):
            return
        self._encounters[name] = encounter
        encounter.seen_at = now
        if encounter.stops == 0:
            if not _has_rough_pose(peer, is_arriving=encounter is first):
                encounter.stops = 1
                encounter.stands_until = now + _TUNING.first_stop_s
            return
        is_creeping = now >= encounter.stands_until and speed > _TUNING.least_speed
        has_approached = farthest_m < encounter.farthest_m - _TUNING.approach_m
        is_about_to_touch = has_approached and self._is_within_reach(bounds, harmless_speed)
        if is_creeping and is_about_to_touch and encounter.stops == 1:
            encounter.stops = 2
            encounter.stands_until = now + _TUNING.last_stop_s

    def _is_within_reach(self, bounds: tuple[float, float], speed: float) -> bool:
        """Return whether a robot at this speed in m/s must brake now for a peer straight ahead."""
        settings = self._settings
        reaction_m = speed * (settings.configuration.period + _TUNING.range_delay_s)
        braking_m = speed**2 / (2 * _TUNING.acceleration)
        reach_m = settings.robot_radius + settings.peer_radius + _TUNING.gap_m + reaction_m + braking_m
        nearest_m, farthest_m = bounds
        # The lower bound is cut off at zero, which moves the middle outward.
        return nearest_m <= 0 or (nearest_m + farthest_m) / 2 < reach_m


def _is_explained(peer: PeerEstimate) -> bool:
    """Return whether a peer is located where its ranges allow."""
    return peer.status in (Status.POSITION, Status.TRACKED) and _fits_ranges(peer)


def _has_rough_pose(peer: PeerEstimate, *, is_arriving: bool) -> bool:
    """Return whether nothing but its σ keeps a peer from being located where its ranges allow.

    The σ of the bearing grows while any peer passes closely, so it only counts on arrival.
    """
    if not _fits_ranges(peer) or peer.reason_code is not ReasonCode.POSITION_UNCERTAIN:
        return False
    return not is_arriving or (peer.bearing_sigma is not None and peer.bearing_sigma <= _TUNING.rough_bearing_rad)


def _fits_ranges(peer: PeerEstimate) -> bool:
    """Return whether a peer has a pose that is no farther away than its ranges allow. A wall only lengthens those."""
    if peer.pose is None or peer.range_bounds is None:
        return False
    return hypot(peer.pose[0], peer.pose[1]) <= peer.range_bounds[1]
