"""Remembers in the team frame where a silent robot has stopped. That frame drifts far less than raw odometry.

A robot whose ranges have ended with its data has lost its power. One without ranges may only have lost its team, and
then drives on until it notices that.
"""

from cmath import rect
from dataclasses import dataclass
from math import hypot, inf
from typing import NamedTuple

import numpy as np

from dgorl.estimate import Estimate, TeamPose
from dgorl.geometry.ellipse import major_sigma
from dgorl.guard.drift import Drift
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.located import to_place
from dgorl.guard.obstacles import Brakes
from dgorl.guard.peer_list import Caution
from dgorl.guard.peer_record import PeerRecord, Sighting
from dgorl.guard.points import Points
from dgorl.guard.quorum import find_stopping_travel
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD


@dataclass
class _Place:
    """A peer's last ``sighting``, and the robot's pose in the team frame at that time."""

    sighting: Sighting
    own: TeamPose
    drift: Drift | None = None
    """That of the frame since the peer fell silent."""
    waited_s: float = 0.0
    held_s: float = 0.0
    """For how long the robot has been before that place, and has stood before the region that surrounds it."""
    open_s: float = 0.0
    """For how much longer it may creep through that region."""


class Resting(NamedTuple):
    """Where a silent peer may stand. The ``caution`` applies while a robot crosses the region around that place."""

    points: list[Points]
    caution: Caution | None = None


class RestingPlaces:
    """The places of the peers without ranges whose data has ended, and of those that have lost both within reach."""

    def __init__(self) -> None:
        self._places: dict[str, _Place] = {}
        self._farthest_m = 0.0
        """The longest range so far. A peer that falls silent near that distance may only have left."""

    def open_regions(self) -> None:
        """Let a robot creep through the regions of silent peers, because there may be no way around."""
        for place in self._places.values():
            place.open_s = TUNING.longest_wait_s

    def take(self, record: PeerRecord, estimate: Estimate, elapsed_s: float, brakes: Brakes) -> Resting | None:
        """Take a peer's newest record. Return where it rests, if it does so at a place that is still known."""
        if self._farthest_m < record.ranges.distance < inf:
            self._farthest_m = record.ranges.distance
        has_lost_team = record.has_lost_team
        sighting = record.sighting if has_lost_team else record.location
        if record.is_located or sighting is None or not (has_lost_team or self._rests(record)):
            return None
        own = estimate.team_pose
        if own is None or (own_then := sighting.estimate.team_pose) is None:
            return None
        place = self._places.get(record.name)
        if place is None or place.sighting is not sighting:
            place = self._places[record.name] = _Place(sighting, own_then)
        has_jumped = own.jumps != place.own.jumps and not (has_lost_team and own.frame == WORLD)
        if own.frame != place.own.frame or has_jumped:
            return None
        unaware_s = TUNING.silence_s + brakes.reaction_s if has_lost_team else 0.0
        if (found := _locate(place, record, estimate, own, unaware_s)) is None:
            return None
        if place.waited_s <= TUNING.longest_wait_s:
            is_near = np.abs(found.positions).min() < found.radius + TUNING.silent_gap_m
            place.waited_s = place.waited_s + elapsed_s if is_near else 0.0
        likely = [found] if place.waited_s <= TUNING.longest_wait_s else []
        if not has_lost_team:
            return Resting(likely) if likely else None
        radius = found.radius + find_stopping_travel(record, unaware_s)
        region = found._replace(positions=found.positions[:1], radius=radius)
        return _avoid_or_cross(region, likely, place, hypot(*estimate.twist[:2]), elapsed_s)

    def _rests(self, record: PeerRecord) -> bool:
        if record.location is None or record.is_tag:
            return False
        is_mute = record.evidence.is_silent and record.evidence.twist is None and not record.is_hanging
        has_ended_at_once = abs(record.ranges.heard_at - record.location.stamp) < TUNING.oldest_own_odometry_s
        reach_m = max(TUNING.out_of_reach_m, TUNING.reach_share * self._farthest_m)
        return is_mute and has_ended_at_once and record.ranges.distance < reach_m


def _avoid_or_cross(region: Points, likely: list[Points], place: _Place, speed: float, elapsed_s: float) -> Resting:
    """Keep a robot out of the region in which a peer has stopped. One that finds no way around creeps through it."""
    room = abs(complex(region.positions[0])) - region.radius
    is_held = room < TUNING.silent_gap_m and speed < TUNING.creep_speed
    place.held_s = place.held_s + elapsed_s if is_held else 0.0
    place.open_s = max(place.open_s - elapsed_s, 0.0)
    if room < 0 or place.held_s > TUNING.patience_s:
        place.open_s = max(place.open_s, TUNING.horizon_s)
    if not place.open_s:
        return Resting([region, *likely])
    reason = f"{region.name} has fallen silent, and may have stopped anywhere around here"
    return Resting(likely, Caution(room, Intervention(InterventionCause.SILENT_PEER, reason, region.name)))


def _locate(place: _Place, record: PeerRecord, estimate: Estimate, own: TeamPose, unaware_s: float) -> Points | None:
    """Return the places at which a peer has probably stopped, if it may have kept its velocity for this long."""
    sighting = place.sighting
    if (seen := to_place(sighting, sighting.position)) is None:
        return None
    coasted = seen.velocity * TUNING.coasting_s / 2
    x, y, heading = place.own.pose.tolist()
    axis = rect(1.0, heading) / sighting.heading
    position = complex(x, y) + (seen.position + coasted) * axis
    onward = seen.velocity * axis * (np.linspace(0.0, unaware_s, 5) if unaware_s else np.zeros(1))
    sigma = hypot(max(seen.sigmas), abs(coasted), _find_sigma(place.own), _find_sigma(own))
    if own.frame != WORLD and own.propagated_by is None:  # The σ of a propagated frame includes its drift.
        place.drift = place.drift or Drift()
        place.drift.follow(estimate, own)
        sigma = hypot(sigma, place.drift.find_sigma(position))
    if sigma > TUNING.forgotten_sigma_m:
        return None
    x, y, heading = own.pose.tolist()
    ahead = (position + onward - complex(x, y)) * rect(1.0, -heading)
    radius = record.contact + TUNING.silent_margin_m + TUNING.pose_sigmas * sigma
    return Points(InterventionCause.SILENT_PEER, ahead, radius, None, record.name)


def _find_sigma(own: TeamPose) -> float:
    (xx, xy, _), (_, yy, _), _ = own.covariance.tolist()
    return float(major_sigma(xx, xy, yy))
