"""Follows the peers of one robot from estimate to estimate, and turns them into obstacles."""

from cmath import rect
from dataclasses import dataclass, field
from functools import partial
from math import hypot, inf, isfinite, sqrt
from typing import NamedTuple

import numpy as np

from dgorl.estimate import Body, Estimate, FreshData, PeerEstimate, ReasonCode, Status, data_age
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.obstacles import Obstacle, Vectors
from dgorl.guard.particles import Evidence, Particles, Place, Summary
from dgorl.guard.points import Points
from dgorl.guard.range_history import SAME_TIME_S, RangeHistory
from dgorl.guard.trail import Trail
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD
from dgorl.se2 import Array

_NOTHING = FreshData()
_USUAL = Body()
_SILENCE = Evidence(None, None, 0.0, is_silent=True)


class _Step(NamedTuple):
    """One control cycle, in which the robot has traveled ``own_m`` along its ``trail``."""

    now: float
    elapsed_s: float
    own_m: float
    trail: Trail


class Caution(NamedTuple):
    """A peer that may be anywhere beyond ``room`` meters of travel. From there on, the speed is harmless."""

    room: float
    why: Intervention


@dataclass
class _Peer:
    """What the guard remembers of a peer. Places are relative to the origin of the robot's odometry."""

    ranges: RangeHistory = field(default_factory=RangeHistory)
    lever_arm: float = 0.0
    place: Place | None = None
    located_at: float = -inf
    was_located: bool = False
    misfit_m: float = 0.0
    """How much its last range differed from its pose, beyond the lever arm."""
    doubted_until: float = -inf
    followed_at: float = inf
    """When the particles last agreed with the ranges."""
    farthest: tuple[float, complex] = (0.0, 0j)
    """Its distance in meters before it last came closer, and where the robot was then."""
    evidence: Evidence = _SILENCE
    late_m: float = 0.0
    """How far both robots may have traveled while the newest range was on its way."""
    late_center: complex = 0j
    """Where the robot was at that range, relative to where it was at its arrival."""
    ring_center: complex = 0j
    unheard_m: float = 0.0
    """Where the robot was at that range, and how far the peer may have traveled since."""
    speed: float = inf
    """Its speed in m/s when its odometry was last known."""
    is_hanging: bool = False
    """Whether its link only repeats itself although the robots move. The estimator may still believe that link."""
    is_tag: bool = False

    @property
    def blockage_m(self) -> float:
        """By how much the body of the person who wears it may lengthen its ranges."""
        return self.ranges.blockage.excess_m if self.is_tag else 0.0

    def note_repeats(self, has_only_repeats: bool, step: _Step) -> None:
        """Note whether all of its newest ranges were left out as repeats."""
        moved_m = self.unheard_m + abs(step.trail.position - self.ring_center)
        self.is_hanging = has_only_repeats and self.evidence.is_silent and moved_m > TUNING.contradiction_m

    def take(self, fresh: FreshData, body: Body, step: _Step, contact: float) -> None:
        """Take the peer's newest measurements."""
        ranges = self.ranges
        now = step.now
        twist = fresh.twist if fresh.twist_age < TUNING.oldest_peer_odometry_s else None
        room = max(ranges.distance - self.late_m - contact - TUNING.least_gap_m, 0.0)
        speed_share = min(TUNING.near_speed_share + TUNING.near_speed_gain * room, 1.0)
        speed = speed_share * TUNING.peer_speed if twist is None else hypot(twist[0], twist[1])
        ranges.move(step.own_m + speed * step.elapsed_s, step.elapsed_s)
        measured = ranges.take(fresh, now)
        if fresh.twist is not None:
            self.speed = hypot(fresh.twist[0], fresh.twist[1])
        late_s = 0.0
        if measured is not None:
            self.lever_arm = fresh.lever_arm
            own_motion, own_m = step.trail.since(ranges.stamp)
            late_s = max(now - ranges.stamp - TUNING.cycle_s, 0.0)
            self.unheard_m = late_s * (speed_share * body.speed if twist is None else speed)
            self.late_m = own_m + self.unheard_m if late_s else 0.0
            self.late_center = -own_motion if late_s else 0j
            self.ring_center = step.trail.position - own_motion
        elif twist is not None:
            self.unheard_m += step.elapsed_s * max(speed - TUNING.unexplained_speed / 2, 0.0)
        elif now - ranges.heard_at < TUNING.oldest_own_odometry_s:  # By then, its own guard has stopped it.
            self.unheard_m += step.elapsed_s * min(self.speed, body.speed)
        is_silent = now - ranges.heard_at > (TUNING.oldest_peer_odometry_s if twist is None else TUNING.silence_s)
        sigma = TUNING.range_sigma_m + self.lever_arm / 2
        self.evidence = Evidence(twist, measured, sigma, is_silent, speed_share, late_s, -self.late_center)


class Surroundings:
    """The peers of one robot. Its center and that of a peer are ``contact`` meters apart when they touch."""

    def __init__(self, contact: float) -> None:
        self._contact = contact
        self._peers: dict[str, _Peer] = {}
        self._particles = Particles()
        self._stamp: float | None = None
        self._started_at = inf
        self.trail = Trail()
        self.cautions: list[Caution] = []
        """The peers of the last estimate that have only old evidence, or none."""
        self.regions: list[Points] = []
        """Where those may stand whose particles know more than that."""

    def observe(self, estimate: Estimate, stopping_m: float) -> list[Obstacle]:
        """Take the robot's next estimate, and return the peers that matter to a robot with this stopping distance."""
        now = estimate.stamp
        elapsed_s = 0.0 if self._stamp is None else max(now - self._stamp, 0.0)
        self._stamp = now if self._stamp is None else max(now, self._stamp)
        self._started_at = min(self._started_at, now)
        motion = self.trail.advance(self._stamp, estimate.twist, min(elapsed_s, TUNING.oldest_estimate_s))
        step = _Step(now, elapsed_s, abs(motion), self.trail)
        fresh = estimate.fresh
        obstacles = []
        unplaced = []
        self.regions = []
        for name in [*estimate.peers, *sorted(self._peers.keys() - estimate.peers.keys())]:
            peer = estimate.peers.get(name)
            if name == WORLD or (peer is not None and peer.reason_code is ReasonCode.BEACON):
                continue
            memory = self._peers.get(name) or self._peers.setdefault(name, _Peer())
            memory.take(fresh.get(name, _NOTHING), body_of(estimate, name), step, self._contact)
            memory.is_tag |= peer is not None and peer.measurement_age is not None
            reach_m = self._contact + stopping_m + TUNING.reach_m + memory.late_m + memory.blockage_m
            memory.note_repeats(fresh.get(name, _NOTHING).repeats, step)
            if memory.is_hanging and (estimate.stalled or (peer is not None and peer.stalled)):
                memory.unheard_m += elapsed_s * body_of(estimate, name).speed  # That radio may feign the stall.
            located = None if peer is None or memory.is_hanging else self._locate(name, peer, estimate, memory)
            if located is not None and located.distance < reach_m:
                obstacles.append(located)
            self._start_or_drop(name, memory, now, reach_m, is_located=located is not None)
            memory.was_located = located is not None
            if located is None and memory.evidence.is_silent and not _is_far(peer, reach_m):
                unplaced.append(name)
        if names := list(self._particles.names):
            evidence = [self._peers[name].evidence for name in names]
            summaries = self._particles.step(evidence, motion, min(elapsed_s, TUNING.oldest_estimate_s))
            for name, summary in zip(names, summaries, strict=True):
                if (obstacle := self._follow(name, summary, now)) is not None:
                    obstacles.append(obstacle)
                    if name in unplaced and not self._peers[name].is_hanging:
                        unplaced.remove(name)
                        self.regions.append(self._find_region(name, summary))
        cautions = (self._find_caution(name, now) for name in unplaced)
        self.cautions = list(filter(None, cautions))
        return obstacles

    def find_least_distance(self, name: str) -> float:
        """Return the least horizontal distance in meters that the ranges to a peer allow, or infinity without any."""
        memory = self._peers.get(name)
        return inf if memory is None else memory.ranges.present_distance - memory.late_m - memory.lever_arm

    def _find_region(self, name: str, summary: Summary) -> Points:
        """Return the places that a silent peer's particles leave possible. Its samples lack the tails."""
        positions, _ = self._sample(name, None)
        doubts = np.full(len(positions), self._contact + TUNING.tail_sigmas * summary.spread)
        return Points(InterventionCause.SILENT_PEER, positions, 0.0, doubts, name)

    def _find_caution(self, name: str, now: float) -> Caution | None:
        """Return how near a peer without a pose may be. Its last range leaves a ring, which its travel widens."""
        memory = self._peers[name]
        if memory.ranges.distance == inf:
            if now - self._started_at >= TUNING.first_ranges_s or memory.place is not None:
                return None
            reason = f"no range to {name} has arrived yet"
            return Caution(0.0, Intervention(InterventionCause.UNLOCATED_PEER, reason, name))
        if memory.unheard_m > TUNING.out_of_reach_m:
            return None
        width = self._contact + memory.lever_arm + TUNING.range_margin_m + memory.unheard_m
        room = abs(abs(self.trail.position - memory.ring_center) - memory.ranges.distance) - width
        reason = f"{name} has had no range for {now - memory.ranges.stamp:.0f} s, and may be anywhere around here"
        return Caution(room, Intervention(InterventionCause.SILENT_PEER, reason, name))

    def _locate(self, name: str, peer: PeerEstimate, estimate: Estimate, memory: _Peer) -> Obstacle | None:
        """Return a peer as an obstacle at its pose and remember that place, or return None if the pose is unusable."""
        age = data_age(peer)
        is_located = peer.status is Status.TRACKED or peer.status is Status.POSITION
        if not is_located or peer.pose is None or peer.covariance is None or not age < TUNING.oldest_peer_odometry_s:
            return None
        x, y, theta = peer.pose.tolist()
        (xx, xy, _), (_, yy, _), _ = peer.covariance.tolist()
        position = complex(x, y)
        sigma = sqrt(abs(xx + yy) / 2)
        if not isfinite(x + y + sigma):
            return None
        velocity = 0j if peer.velocity is None else find_ground_velocity(peer.velocity, position, estimate)
        now = estimate.stamp
        distance = hypot(x, y)
        ray = position / distance if distance else 1 + 0j
        along = abs(xx * ray.real**2 + 2 * xy * ray.real * ray.imag + yy * ray.imag**2)
        is_heard = not memory.evidence.is_silent
        if memory.evidence.distance is not None:
            late_s = memory.evidence.late_s
            then = abs(position - velocity * late_s - memory.late_center / self.trail.heading) if late_s else distance
            memory.misfit_m = abs(then - memory.ranges.distance) - memory.lever_arm
            # Very late ranges would contradict a wrong pose too late.
            if memory.misfit_m > TUNING.contradiction_m or late_s > TUNING.oldest_estimate_s:
                memory.doubted_until = now + TUNING.doubt_s
        if now - age > memory.located_at + SAME_TIME_S:
            heading = rect(1.0, theta) * self.trail.heading if peer.status is Status.TRACKED else None
            sigmas = hypot(sqrt(along), TUNING.range_sigma_m), hypot(sqrt(abs(xx + yy - along)), TUNING.range_sigma_m)
            known = self.trail.position + (position - velocity * age) * self.trail.heading
            memory.place = Place(known, sigmas, heading, velocity * self.trail.heading)
            memory.located_at = now - age
        largest_sigma = TUNING.largest_pose_sigma_m if peer.measurement_age is None else TUNING.largest_tag_sigma_m
        if is_heard and sigma > largest_sigma:
            return None
        has_direction = peer.status is Status.TRACKED or peer.measurement_age is not None
        approach = -(velocity / ray).real if has_direction else abs(velocity)
        margin = TUNING.pose_margin_m + TUNING.pose_sigmas * sqrt(along)
        if is_heard:
            margin = min(
                margin,
                max(distance - memory.ranges.distance + memory.late_m, 0.0)
                + TUNING.calibrated_margin_m
                + memory.lever_arm,
            )
        # The pose assumes that the peer has driven on since its last data, but it may have stopped.
        margin += max(-approach, 0.0) * age
        across = abs(xx + yy - along) / max(distance * distance, 1e-9)
        radius = self._contact + margin + memory.blockage_m
        velocity = velocity if has_direction else 0j
        return Obstacle.at(InterventionCause.PEER, name, distance, radius, ray, across, velocity, max(approach, 0.0))

    def _start_or_drop(self, name: str, memory: _Peer, now: float, reach_m: float, *, is_located: bool) -> None:
        """Give particles to a peer that needs them, and take them from one that does not."""
        particles = self._particles
        evidence = memory.evidence
        is_far = not evidence.is_silent and memory.ranges.distance > reach_m
        if is_far or (is_located and now >= memory.doubted_until):
            particles.drop(name)
            return
        unseen_s = now - memory.located_at
        place = memory.place
        is_recent = unseen_s < 2 * TUNING.oldest_peer_odometry_s and memory.misfit_m < TUNING.lost_m
        place = (
            place._replace(position=place.position - self.trail.position) if place is not None and is_recent else None
        )
        is_unheard = memory.ranges.heard_at < min(memory.located_at + TUNING.reaction_s, now - TUNING.silence_s / 2)
        # Particles that only backed up a pose know less than that pose, once the ranges have ended with it.
        if name in particles.names and not (memory.was_located and not is_located and is_unheard and place is not None):
            return
        if place is not None and not is_located and (evidence.twist is None or is_unheard):
            particles.start_at(name, place, min(unseen_s, TUNING.coasting_s) if is_unheard else unseen_s)
        elif not evidence.is_silent:
            particles.start_on_ring(name, memory.late_center, memory.ranges.distance, place)
        memory.followed_at = now

    def _follow(self, name: str, summary: Summary, now: float) -> Obstacle | None:
        """Return the obstacle that a peer's particles describe. Restart them if they have lost the ranges."""
        memory = self._peers[name]
        direction = summary.direction / self.trail.heading
        axis = summary.axis / self.trail.heading**2
        velocity = summary.velocity / self.trail.heading
        if memory.evidence.is_silent:
            is_behind = summary.distance - summary.sigma > self._contact + TUNING.forgotten_sigma_m
            if summary.sigma > TUNING.forgotten_sigma_m or (summary.spread > TUNING.forgotten_sigma_m and is_behind):
                self._particles.drop(name)
                return None
            radius = self._contact + TUNING.silent_margin_m + TUNING.silent_sigmas * summary.sigma
            silent = Obstacle(InterventionCause.SILENT_PEER, name, summary.distance, radius, direction, axis, velocity)
            samples = partial(self._sample, name, None)
            clearance = self._contact + TUNING.silent_gap_m
            return silent._replace(approach=summary.approach, samples=samples, clearance=clearance)
        excess = memory.ranges.distance - summary.distance
        lost_m = TUNING.lost_m + memory.lever_arm + memory.late_m
        if excess < lost_m:
            memory.followed_at = now
        if excess < -lost_m or now - memory.followed_at > TUNING.lost_after_s:
            self._particles.start_on_ring(name, memory.late_center, memory.ranges.distance)
            memory.followed_at = now
            direction = axis = 0j
        if (blamed := self._blame_own_motion(memory, summary.distance)) is not None:
            self._particles.start_on_ring(name, 0j, summary.distance, blamed)
        distance = min(summary.distance, memory.ranges.present_distance - memory.late_m)
        contact = self._contact + memory.lever_arm + memory.blockage_m
        top_speed = TUNING.passing_speed + TUNING.passing_gain * max(distance - contact - TUNING.least_gap_m, 0.0)
        radius = contact + (TUNING.range_margin_m if memory.place is None else TUNING.calibrated_margin_m)
        cause = InterventionCause.UNLOCATED_PEER
        samples = partial(self._sample, name, max(distance, self._contact + TUNING.range_sigma_m))
        unlocated = Obstacle(cause, name, distance, radius, direction, axis, velocity, summary.approach, top_speed)
        return unlocated._replace(samples=samples, clearance=radius + TUNING.passing_gap_m)

    def _sample(self, name: str, distance: float | None) -> tuple[Vectors, Vectors]:
        """Return samples of a peer's particles in the robot's frame, at the ``distance`` of its ranges if given."""
        positions, velocities = self._particles.sample(name)
        if distance is not None:
            positions = positions * (distance / (np.abs(positions) + 1e-9))
        return positions / self.trail.heading, velocities / self.trail.heading

    def _blame_own_motion(self, memory: _Peer, distance: float) -> Place | None:
        """Return a place in the direction of the robot's last motion, if that has led closer to a very near peer.

        Whatever the particles say, two robots that both undo their motion regain their distance.
        """
        farthest, position = memory.farthest
        gap = distance - self._contact - memory.lever_arm
        has_approached = distance < farthest - TUNING.approach_m
        if distance > farthest or has_approached:
            memory.farthest = distance, self.trail.position
        motion = self.trail.position - position
        if not has_approached or gap > TUNING.least_gap_m or abs(motion) < TUNING.approach_m / 2:
            return None
        return Place(motion / abs(motion) * distance, (0.0, distance / 2), None, 0j)


def find_ground_velocity(relative: Array, position: complex, estimate: Estimate) -> complex:
    """Return the velocity over the ground of a peer with this ``relative`` one, along the robot's axes."""
    vx, vy, _ = relative.tolist()
    own_vx, own_vy, omega = estimate.twist
    return complex(vx + own_vx, vy + own_vy) + 1j * omega * position


def body_of(estimate: Estimate, name: str) -> Body:
    """Return the limits of a robot or a tag."""
    return estimate.bodies.get(name) or estimate.bodies.get("default", _USUAL)


def _is_far(peer: PeerEstimate | None, reach_m: float) -> bool:
    """Return whether a peer that is not located is nevertheless known to be beyond a distance in meters."""
    if peer is None or peer.pose is None or peer.covariance is None or peer.hypotheses:
        return False
    (xx, _, _), (_, yy, _), _ = peer.covariance.tolist()
    return hypot(peer.pose[0], peer.pose[1]) - 3 * sqrt(abs(xx + yy)) > reach_m
