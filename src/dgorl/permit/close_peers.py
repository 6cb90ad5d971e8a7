"""Stops a robot at a short range that no located peer explains, because nothing else keeps it from that peer.

A range has no direction, and a standing robot learns none. So the robot stands only for a while, and then creeps.
A peer whose pose fits the range, and is only too rough for so short a distance, is among the robot's obstacles. The
robot creeps past it without a stop. It also creeps where a peer may be that fell silent before it had a pose.

Without ranges to its peers, a robot stops if it loses its team, and creeps where such a peer may have stopped.
"""

from cmath import phase, rect
from dataclasses import dataclass
from math import hypot, inf, pi

from dgorl import se2
from dgorl.body_settings import body_of
from dgorl.drive_permit import StopReason
from dgorl.estimate import Estimate, PeerEstimate, ReasonCode, Status
from dgorl.guard.obstacles import Brakes
from dgorl.guard.peer_list import PeerList
from dgorl.guard.peer_record import PeerRecord
from dgorl.guard.quorum import find_lost_peers, find_stopping_travel, find_unranged
from dgorl.guard.tuning import TUNING as GUARD
from dgorl.permit.settings import PermitSettings


@dataclass(frozen=True)
class ClosePeerTuning:
    """The distances and times of the stop."""

    gap_m: float = 0.1
    """This much is to be left between the two bodies."""
    range_delay_s: float = 0.35
    """The distance of a peer rests on several ranges, so it is about this old."""
    acceleration: float = 1.0
    """A base starts with about this many m/s²."""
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
    """The time for which one peer is close. It began at a ``speed`` in m/s, and at a distance in meters."""

    speed: float
    distance_m: float
    seen_at: float
    stands_until: float = -inf
    stops: int = 0


class ClosePeers:
    """Follows the ranges of one robot. Each peer stops it at most twice while it stays close."""

    def __init__(self, robot: str, settings: PermitSettings) -> None:
        self._robot = robot
        self._settings = settings
        configuration = settings.configuration
        reaction_s = configuration.period + _TUNING.range_delay_s  # Only the next update stops the robot.
        self._brakes = Brakes(body_of(configuration, robot).deceleration, reaction_s)
        self._peers = PeerList(settings.find_contact)
        self._encounters: dict[str, _Encounter] = {}
        self._unplaced: set[str] = set()
        self._has_lost_team = False

    @property
    def names(self) -> tuple[str, ...]:
        """The peers that may be close, so that the robot may at most creep."""
        return tuple(sorted({*self._encounters, *self._unplaced}))

    def forget_places(self) -> None:
        """Forget where the peers were, because the robot is carried. Any thread may call this."""
        self._peers = PeerList(self._settings.find_contact)

    def find_stop(self, now: float) -> StopReason:
        """Return why its peers make the robot stand at ``now`` seconds, if they do."""
        if self._has_lost_team:
            return StopReason.LOST_TEAM
        is_close = any(now < each.stands_until for each in self._encounters.values())
        return StopReason.CLOSE_PEER if is_close else StopReason.NONE

    def take(self, now: float, estimate: Estimate) -> None:
        """Take the estimate of an update at ``now`` seconds."""
        peers = self._peers
        peers.take(estimate)
        self._has_lost_team = bool(find_lost_peers(self._robot, peers.records.values()))
        recent = self._encounters.items()
        self._encounters = {name: each for name, each in recent if 0 <= now - each.seen_at <= _TUNING.hold_s}
        period = self._settings.configuration.period
        # The robot may set off at any time.
        speed = max(hypot(*estimate.twist[:2]), _TUNING.acceleration * period, self._settings.harmless_speed)
        self._unplaced = set()
        for name, record in peers.records.items():
            peer = estimate.peers.get(name)
            if self._may_meet_lost(record, estimate, self._brakes.distance(speed)):
                self._unplaced.add(name)
            if peer is None or name in self._settings.configuration.beacons or _is_explained(peer):
                continue
            if not record.evidence.is_silent:
                self._take_range(record, peer, _Encounter(speed, record.ranges.distance, now), estimate)
            elif record.sighting is None:  # Otherwise it is among the robot's obstacles.
                ring = peers.find_ring(record, peer, record.contact)
                if ring is not None and ring.room < self._brakes.distance(speed):
                    self._unplaced.add(name)

    def _may_meet_lost(self, record: PeerRecord, estimate: Estimate, braking_m: float) -> bool:
        """Return whether its braking distance reaches the region in which a peer without its team has stopped."""
        if not record.has_lost_team:
            return False
        sighting = record.sighting
        own = estimate.team_pose
        own_then = None if sighting is None else sighting.estimate.team_pose
        if own is None or own_then is None or sighting is None or sighting.peer.pose is None:
            return record.name in find_unranged(self._peers.records.values())
        place = complex(*se2.between(own.pose, se2.compose(own_then.pose, sighting.peer.pose))[:2])
        place *= rect(1.0, -phase(complex(*estimate.twist[:2])))  # The robot now drives along the real axis.
        nearest_m = min(max(place.real, 0.0), braking_m)
        travel_m = find_stopping_travel(record, GUARD.silence_s + self._settings.configuration.period)
        return abs(place - nearest_m) < record.contact + 2 * _TUNING.gap_m + travel_m

    def _take_range(self, record: PeerRecord, peer: PeerEstimate, first: _Encounter, estimate: Estimate) -> None:
        now = first.seen_at
        room = record.ranges.distance - record.late_m - record.contact - _TUNING.gap_m
        encounter = self._encounters.get(record.name, first)
        if room >= self._brakes.distance(encounter.speed):
            return
        self._encounters[record.name] = encounter
        encounter.seen_at = now
        if encounter.stops == 0:
            if not _has_rough_pose(peer, is_arriving=encounter is first):
                encounter.stops = 1
                encounter.stands_until = now + _TUNING.first_stop_s
            return
        is_creeping = now >= encounter.stands_until and hypot(*estimate.twist[:2]) > _TUNING.least_speed
        has_approached = record.ranges.distance < encounter.distance_m - _TUNING.approach_m
        is_about_to_touch = has_approached and room < self._brakes.distance(self._settings.harmless_speed)
        if is_creeping and is_about_to_touch and encounter.stops == 1:
            encounter.stops = 2
            encounter.stands_until = now + _TUNING.last_stop_s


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
    if peer.pose is None:
        return False
    return peer.range_bounds is None or hypot(peer.pose[0], peer.pose[1]) <= peer.range_bounds[1]
