"""What a robot remembers of one peer: its ranges, its last pose, and how far it may have traveled since."""

from dataclasses import dataclass, field
from math import hypot, inf

from msgspec import Struct

from dgorl.body import Body
from dgorl.estimate import Estimate, FreshData, PeerEstimate, ReasonCode, Status, data_age
from dgorl.guard.blockage import Blockage
from dgorl.guard.particles import Evidence
from dgorl.guard.range_history import SAME_TIME_S, RangeHistory
from dgorl.guard.trail import Trail
from dgorl.guard.tuning import TUNING

_SILENCE = Evidence(None, None, 0.0, is_silent=True)


class Step(Struct, frozen=True):
    """One control cycle, in which the robot has made a ``motion`` in meters along its ``trail``."""

    estimate: Estimate
    elapsed_s: float
    motion: complex
    trail: Trail


class Sighting(Struct, frozen=True):
    """A peer's entry in an ``estimate``, whose data ends at ``stamp`` seconds, with the state of the trail then."""

    peer: PeerEstimate
    stamp: float
    position: complex
    heading: complex
    travel_m: float
    estimate: Estimate


@dataclass(slots=True)
class PeerRecord:
    """Its center is ``contact`` meters from the robot's when they touch. Places are along the robot's trail."""

    name: str
    body: Body
    contact: float
    ranges: RangeHistory = field(default_factory=RangeHistory)
    trail: Trail = field(default_factory=Trail)
    """Its own path by its odometry, which says how it has moved since a late range."""
    lever_arm: float = 0.0
    evidence: Evidence = _SILENCE
    sighting: Sighting | None = None
    """The last estimate with a pose and with new data."""
    data_end: float = -inf
    advanced_at: float = -inf
    """The end of the data that moves its pose, and when that last advanced."""
    is_located: bool = False
    """Whether it is located now, by recent data."""
    location: Sighting | None = None
    """The last sighting at which it was."""
    late_s: float = 0.0
    late_m: float = 0.0
    """For how long the newest range was on its way, and how far both robots may have traveled meanwhile."""
    late_center: complex = 0j
    """Where the robot was at that range, relative to where it was at its arrival."""
    ring_center: complex = 0j
    ring_travel_m: float = 0.0
    unheard_m: float = 0.0
    """Where the robot was at that range and how far it had traveled, and how far the peer may have traveled since."""
    speed: float = inf
    """Its speed in m/s when its odometry was last known."""
    is_hanging: bool = False
    """Whether its link only repeats itself although the robots move. The estimator may still believe that link."""
    is_garbled: bool = False
    """Whether its newest range is recent and absurd."""
    is_member: bool = False
    """Whether it is a robot whose odometry this robot has received."""
    silent_s: float = 0.0
    """The age of its newest data."""
    lacks_ranges: bool = False
    """Whether it has been close without any range since its last one, so that a range would not warn of it."""

    @property
    def is_ranged(self) -> bool:
        """Whether its radio and this robot's are known to measure each other."""
        return self.ranges.distance < inf and not self.lacks_ranges

    @property
    def has_lost_team(self) -> bool:
        """Whether it is a silent robot that no range has shown to be dead, so that it may only be cut off."""
        return self.is_member and not self.is_ranged and self.silent_s > TUNING.silence_s

    @property
    def is_tag(self) -> bool:
        """Whether it has ever been followed without odometry."""
        return self.ranges.blockage is not None

    @property
    def blockage_m(self) -> float:
        """By how much the body of the person who wears it may lengthen its ranges."""
        return 0.0 if self.ranges.blockage is None else self.ranges.blockage.excess_m

    @property
    def least_distance(self) -> float:
        """The least horizontal distance in meters that its ranges allow now, or infinity without any."""
        return self.ranges.present_distance - self.late_m - self.lever_arm

    def take(self, peer: PeerEstimate | None, fresh: FreshData, step: Step) -> None:
        """Take the peer's estimate and its newest measurements."""
        if peer is not None and peer.measurement_age is not None:
            self.ranges.blockage = self.ranges.blockage or Blockage()
        self._take_measurements(fresh, step)
        self.is_hanging = fresh.repeats and self.evidence.is_silent and self._has_moved(step.trail)
        if self.is_hanging and (step.estimate.stalled or (peer is not None and peer.stalled)):
            self.unheard_m += step.elapsed_s * self.body.speed  # That radio may feign the stall.
        self.is_located = False
        if peer is not None:
            self._take_pose(peer, step)
            self._take_membership(peer)
        self.silent_s = step.estimate.stamp - self.data_end

    def _take_membership(self, peer: PeerEstimate) -> None:
        if peer.reason_code is ReasonCode.OUTSIDE_NEIGHBORHOOD:
            self.is_member = False
        elif peer.measurement_age is None and peer.age < TUNING.same_split_s:
            self.is_member = True
        if self.evidence.distance is not None:
            self.lacks_ranges = False
        elif self.is_located and peer.pose is not None and self.data_end - self.ranges.heard_at > TUNING.patience_s:
            self.lacks_ranges |= hypot(*peer.pose[:2]) < TUNING.sure_reach_m

    def _has_moved(self, trail: Trail) -> bool:
        """Return whether the two robots have moved too far for their last range to hold."""
        return self.unheard_m + abs(trail.position - self.ring_center) > TUNING.contradiction_m

    def _take_pose(self, peer: PeerEstimate, step: Step) -> None:
        age = data_age(peer)
        has_status = peer.status is Status.TRACKED or peer.status is Status.POSITION
        is_recent = age < TUNING.oldest_peer_odometry_s
        self.is_located = has_status and is_recent and peer.pose is not None and not self.is_hanging
        if self.is_garbled and peer.pose is not None:  # The estimator may have come to believe that link.
            self.is_located &= not self.ranges.is_absurd(hypot(*peer.pose[:2]))
        trail = step.trail
        end = step.estimate.stamp - age
        seen = Sighting(peer, end, trail.position, trail.heading, trail.travel_m, step.estimate)
        if self.is_located and (self.location is None or end > self.location.stamp + SAME_TIME_S):
            self.location = seen
        if peer.reason_code is ReasonCode.OUTSIDE_NEIGHBORHOOD:  # It is not silent, but only not estimated.
            self.sighting = None
        if end > self.data_end + TUNING.cycle_s / 10:
            self.data_end = end
            self.advanced_at = step.estimate.stamp
            if peer.reason_code is ReasonCode.NOT_LINKED:
                self.sighting = None
            elif peer.pose is not None:
                self.sighting = seen

    def _take_measurements(self, fresh: FreshData, step: Step) -> None:
        ranges = self.ranges
        now = step.estimate.stamp
        twist = fresh.twist if fresh.twist_age < TUNING.oldest_peer_odometry_s else None
        room = max(ranges.distance - self.late_m - self.contact - TUNING.least_gap_m, 0.0)
        largest_share = max(self.body.speed, 1.0)
        speed_share = min(TUNING.near_speed_share + TUNING.near_speed_gain * room, largest_share)
        speed = speed_share * TUNING.peer_speed if twist is None else hypot(twist[0], twist[1])
        ranges.move(abs(step.motion) + speed * step.elapsed_s, step.elapsed_s)
        measured = ranges.take(fresh, now)
        if fresh.twist is not None:
            self.speed = hypot(fresh.twist[0], fresh.twist[1])
        self.trail.integrate(now, fresh.twist or (0.0, 0.0, 0.0), step.elapsed_s)
        late_s = 0.0
        late_motion = 0j
        if measured is not None:
            self.lever_arm = fresh.lever_arm
            own_motion, own_m = step.trail.since(ranges.stamp)
            self.late_s = late_s = max(now - ranges.stamp - TUNING.cycle_s, 0.0)
            if twist is None:
                late_motion = complex(late_s * speed_share)
                self.unheard_m = late_s * speed_share / largest_share * self.body.speed
            elif late_s:
                motion, self.unheard_m = self.trail.since(now - late_s)
                late_motion = motion / self.trail.heading
            else:
                self.unheard_m = 0.0
            self.late_m = own_m + self.unheard_m if late_s else 0.0
            self.late_center = -own_motion if late_s else 0j
            self.ring_center = step.trail.position - own_motion
            self.ring_travel_m = step.trail.travel_m - own_m
        elif twist is not None:
            self.unheard_m += step.elapsed_s * max(speed - TUNING.unexplained_speed / 2, 0.0)
        elif now - ranges.heard_at < TUNING.oldest_own_odometry_s:  # By then, its own guard has stopped it.
            self.unheard_m += step.elapsed_s * min(self.speed, self.body.speed)
        is_silent = now - ranges.heard_at > (TUNING.oldest_peer_odometry_s if twist is None else TUNING.silence_s)
        self.is_garbled = ranges.absurd_at > max(ranges.stamp, now - TUNING.horizon_s)
        sigma = TUNING.range_sigma_m + self.lever_arm / 2
        self.evidence = Evidence(twist, measured, sigma, is_silent, speed_share, late_s, -self.late_center, late_motion)
