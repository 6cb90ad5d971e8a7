"""Remembers in the team frame where a robot has lost its power. That frame drifts far less than raw odometry."""

from cmath import rect
from dataclasses import dataclass
from math import hypot, inf

import numpy as np

from dgorl.estimate import Estimate, TeamPose
from dgorl.geometry.ellipse import major_sigma
from dgorl.guard.drift import Drift
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.located import to_place
from dgorl.guard.peer_record import PeerRecord, Sighting
from dgorl.guard.points import Points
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


class RestingPlaces:
    """The places of the located peers whose data and ranges have ended at once, and within reach."""

    def __init__(self) -> None:
        self._places: dict[str, _Place] = {}
        self._farthest_m = 0.0
        """The longest range so far. A peer that falls silent near that distance may only have left."""

    def take(self, record: PeerRecord, estimate: Estimate, elapsed_s: float) -> Points | None:
        """Take a peer's newest record. Return its place as an obstacle, if it rests at one that is still known."""
        if self._farthest_m < record.ranges.distance < inf:
            self._farthest_m = record.ranges.distance
        if record.is_located or record.location is None or record.is_tag or not self._rests(record):
            return None
        own = estimate.team_pose
        if own is None or (own_then := record.location.estimate.team_pose) is None:
            return None
        place = self._places.get(record.name)
        if place is None or place.sighting is not record.location:
            place = self._places[record.name] = _Place(record.location, own_then)
        if (own.frame, own.jumps) != (place.own.frame, place.own.jumps) or place.waited_s > TUNING.longest_wait_s:
            return None
        found = _locate(place, record, estimate, own)
        if found is not None:
            is_near = abs(found.positions[0]) < found.radius + TUNING.silent_gap_m
            place.waited_s = place.waited_s + elapsed_s if is_near else 0.0
        return found

    def _rests(self, record: PeerRecord) -> bool:
        assert record.location is not None
        is_mute = record.evidence.is_silent and record.evidence.twist is None and not record.is_hanging
        has_ended_at_once = abs(record.ranges.heard_at - record.location.stamp) < TUNING.oldest_own_odometry_s
        reach_m = max(TUNING.out_of_reach_m, TUNING.reach_share * self._farthest_m)
        return is_mute and has_ended_at_once and record.ranges.distance < reach_m


def _locate(place: _Place, record: PeerRecord, estimate: Estimate, own: TeamPose) -> Points | None:
    sighting = place.sighting
    if (seen := to_place(sighting, sighting.position)) is None:
        return None
    coasted = seen.velocity * TUNING.coasting_s / 2
    x, y, heading = place.own.pose.tolist()
    position = complex(x, y) + (seen.position + coasted) / sighting.heading * rect(1.0, heading)
    sigma = hypot(max(seen.sigmas), abs(coasted), _find_sigma(place.own), _find_sigma(own))
    if own.frame != WORLD and own.propagated_by is None:  # The σ of a propagated frame includes its drift.
        place.drift = place.drift or Drift()
        place.drift.follow(estimate, own)
        sigma = hypot(sigma, place.drift.find_sigma(position))
    if sigma > TUNING.forgotten_sigma_m:
        return None
    x, y, heading = own.pose.tolist()
    ahead = np.array([(position - complex(x, y)) * rect(1.0, -heading)])
    radius = record.contact + TUNING.silent_margin_m + TUNING.pose_sigmas * sigma
    return Points(InterventionCause.SILENT_PEER, ahead, radius, None, record.name)


def _find_sigma(own: TeamPose) -> float:
    (xx, xy, _), (_, yy, _), _ = own.covariance.tolist()
    return float(major_sigma(xx, xy, yy))
