"""The one list of a robot's peers: where each can be, given its last evidence and the age of that evidence.

The guard, the drive permit and the obstacles for Nav2 all read it.
"""

from collections.abc import Callable, Mapping
from math import inf
from typing import NamedTuple

from dgorl.body import Body, look_up
from dgorl.estimate import Estimate, FreshData, PeerEstimate, ReasonCode
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.peer_record import PeerRecord, Step
from dgorl.guard.trail import Trail, Twist
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD

_NOTHING = FreshData()

Contact = Callable[[Estimate, str], float]
"""Returns the distance in meters between the centers of an estimate's robot and of a peer when they touch."""


class Caution(NamedTuple):
    """A peer that may be anywhere beyond ``room`` meters of travel. From there on, the speed is harmless."""

    room: float
    why: Intervention


class PeerList:
    """The ``records`` of one robot's peers by name. Only evidence removes a peer, and time lets its region grow."""

    def __init__(self, contact: Contact) -> None:
        self._contact = contact
        self.trail = Trail()
        self.records: dict[str, PeerRecord] = {}
        self._bodies: Mapping[str, Body] = {}

    def take(
        self, estimate: Estimate, T_odom_ego: tuple[float, float, float] | None = None, twist: Twist | None = None
    ) -> Step:
        """Take the robot's next estimate. Without its dead-reckoned pose, the list integrates its twist or this one."""
        now = estimate.stamp
        if now < self.trail.now - TUNING.oldest_estimate_s:  # The clock was set back.
            self.trail = Trail()
            self.records = {}
        elapsed_s = max(now - self.trail.now, 0.0) if self.trail.now > -inf else 0.0
        if T_odom_ego is None:
            motion = self.trail.integrate(now, twist or estimate.twist, min(elapsed_s, TUNING.oldest_estimate_s))
        else:
            motion = self.trail.move_to(now, T_odom_ego)
        step = Step(estimate, elapsed_s, motion, self.trail)
        for name, peer in estimate.peers.items():
            if peer.reason_code is ReasonCode.BEACON:
                self.records.pop(name, None)
            elif name not in self.records and name != WORLD:
                self.records[name] = PeerRecord(name, look_up(estimate.bodies, name), self._contact(estimate, name))
        if estimate.bodies != self._bodies:  # An agent has reloaded its team file.
            self._bodies = estimate.bodies
            for name, record in self.records.items():
                record.body = look_up(estimate.bodies, name)
                record.contact = self._contact(estimate, name)
        for name, record in self.records.items():
            record.take(estimate.peers.get(name), estimate.fresh.get(name, _NOTHING), step)
        return step

    def forget_places(self) -> None:
        """Forget where the peers were last seen. Any thread may call this."""
        for record in list(self.records.values()):
            record.sighting = None

    def find_drift(self, record: PeerRecord) -> float:
        """Return by how many meters the robot's odometry may have drifted since its last range to a peer."""
        return min(TUNING.ring_drift * (self.trail.travel_m - record.ring_travel_m), TUNING.forgotten_sigma_m)

    def find_ring(self, record: PeerRecord, peer: PeerEstimate | None, reach_m: float) -> Caution | None:
        """Return how near a silent peer may be. Its last range leaves a ring, which its travel widens."""
        has_left = record.unheard_m > TUNING.out_of_reach_m and not record.is_garbled
        if record.ranges.distance == inf or has_left or is_out_of_reach(record, peer, reach_m):
            return None
        width = record.contact + record.lever_arm + TUNING.range_margin_m + record.unheard_m + self.find_drift(record)
        room = abs(abs(self.trail.position - record.ring_center) - record.ranges.distance) - width
        silence_s = self.trail.now - record.ranges.stamp
        reason = f"{record.name} has had no range for {silence_s:.0f} s, and may be anywhere around here"
        return Caution(room, Intervention(InterventionCause.SILENT_PEER, reason, record.name))


def is_out_of_reach(record: PeerRecord, peer: PeerEstimate | None, reach_m: float) -> bool:
    """Return whether a peer that is not located is nevertheless known to be beyond a distance in meters."""
    if peer is None or peer.pose is None or peer.covariance is None or peer.hypotheses or record.is_garbled:
        return False
    (xx, _, _), (_, yy, _), _ = peer.covariance.tolist()
    return bool(abs(complex(*peer.pose[:2])) - 3 * abs(xx + yy) ** 0.5 > reach_m)
