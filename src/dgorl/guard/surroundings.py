"""Follows the peers of one robot from estimate to estimate, and turns them into obstacles."""

from cmath import rect
from dataclasses import dataclass, field
from math import hypot, inf, isfinite, sqrt

from dgorl.estimate import Estimate, FreshData, PeerEstimate, ReasonCode, Status, data_age
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.obstacles import Obstacle
from dgorl.guard.particles import Evidence, Particles, Place, Summary
from dgorl.guard.range_history import SAME_TIME_S, RangeHistory
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD

_NOTHING = FreshData()
_SILENCE = Evidence(None, None, 0.0, is_silent=True)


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

    def take(self, fresh: FreshData, now: float, elapsed_s: float, own_m: float, contact: float) -> None:
        """Take the peer's newest measurements at ``now`` seconds. The robot has traveled ``own_m`` since the last."""
        ranges = self.ranges
        twist = fresh.twist if fresh.twist_age < TUNING.oldest_peer_odometry_s else None
        room = max(ranges.distance - contact - TUNING.least_gap_m, 0.0)
        speed_share = min(TUNING.near_speed_share + TUNING.near_speed_gain * room, 1.0)
        speed = speed_share * TUNING.peer_speed if twist is None else hypot(twist[0], twist[1])
        ranges.move(own_m + speed * elapsed_s, elapsed_s)
        measured = ranges.take(fresh.ranges, now, fresh.lever_arm)
        if measured is not None:
            self.lever_arm = fresh.lever_arm
        is_silent = now - ranges.stamp > (TUNING.oldest_peer_odometry_s if twist is None else TUNING.silence_s)
        self.evidence = Evidence(twist, measured, TUNING.range_sigma_m + self.lever_arm / 2, is_silent, speed_share)


class Surroundings:
    """The peers of one robot. Its center and that of a peer are ``contact`` meters apart when they touch."""

    def __init__(self, contact: float) -> None:
        self._contact = contact
        self._peers: dict[str, _Peer] = {}
        self._particles = Particles()
        self._stamp: float | None = None
        self._position = 0j
        self._heading = 1 + 0j

    def observe(self, estimate: Estimate, stopping_m: float) -> list[Obstacle]:
        """Take the robot's next estimate, and return the peers that matter to a robot with this stopping distance."""
        now = estimate.stamp
        elapsed_s = 0.0 if self._stamp is None else max(now - self._stamp, 0.0)
        self._stamp = now if self._stamp is None else max(now, self._stamp)
        motion = self._advance(estimate.twist, min(elapsed_s, TUNING.oldest_estimate_s))
        reach_m = self._contact + stopping_m + TUNING.reach_m
        fresh = estimate.fresh
        obstacles = []
        for name in [*estimate.peers, *sorted(self._peers.keys() - estimate.peers.keys())]:
            peer = estimate.peers.get(name)
            if name == WORLD or (peer is not None and peer.reason_code is ReasonCode.BEACON):
                continue
            memory = self._peers.get(name) or self._peers.setdefault(name, _Peer())
            memory.take(fresh.get(name, _NOTHING), now, elapsed_s, abs(motion), self._contact)
            located = None if peer is None else self._locate(name, peer, estimate, memory)
            if located is not None and located.distance < reach_m:
                obstacles.append(located)
            self._start_or_drop(name, memory, now, reach_m, is_located=located is not None)
            memory.was_located = located is not None
        if names := list(self._particles.names):
            evidence = [self._peers[name].evidence for name in names]
            summaries = self._particles.step(evidence, motion, min(elapsed_s, TUNING.oldest_estimate_s))
            found = (self._follow(name, summary, now) for name, summary in zip(names, summaries, strict=True))
            obstacles += filter(None, found)
        return obstacles

    def _advance(self, twist: tuple[float, float, float], elapsed_s: float) -> complex:
        """Integrate the robot's own twist, and return its motion along the axes of its odometry."""
        vx, vy, omega = twist
        half_turn = rect(1.0, omega * elapsed_s / 2)
        motion = complex(vx, vy) * elapsed_s * self._heading * half_turn
        self._position += motion
        self._heading *= half_turn * half_turn
        return motion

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
        velocity = 0j
        if peer.velocity is not None:
            vx, vy, _ = peer.velocity.tolist()
            own_vx, own_vy, omega = estimate.twist
            velocity = complex(vx + own_vx, vy + own_vy) + 1j * omega * position
        now = estimate.stamp
        distance = hypot(x, y)
        ray = position / distance if distance else 1 + 0j
        along = abs(xx * ray.real**2 + 2 * xy * ray.real * ray.imag + yy * ray.imag**2)
        is_heard = not memory.evidence.is_silent
        if memory.evidence.distance is not None:
            memory.misfit_m = abs(distance - memory.ranges.distance) - memory.lever_arm
            if memory.misfit_m > TUNING.contradiction_m:
                memory.doubted_until = now + TUNING.doubt_s
        if now - age > memory.located_at + SAME_TIME_S:
            heading = rect(1.0, theta) * self._heading if peer.status is Status.TRACKED else None
            sigmas = hypot(sqrt(along), TUNING.range_sigma_m), hypot(sqrt(abs(xx + yy - along)), TUNING.range_sigma_m)
            known = self._position + (position - velocity * age) * self._heading
            memory.place = Place(known, sigmas, heading, velocity * self._heading)
            memory.located_at = now - age
        largest_sigma = TUNING.largest_pose_sigma_m if peer.measurement_age is None else TUNING.largest_tag_sigma_m
        if is_heard and sigma > largest_sigma:
            return None
        has_direction = peer.status is Status.TRACKED or peer.measurement_age is not None
        approach = -(velocity / ray).real if has_direction else abs(velocity)
        margin = TUNING.pose_margin_m + TUNING.pose_sigmas * sqrt(along)
        if is_heard:
            margin = min(
                margin, max(distance - memory.ranges.distance, 0.0) + TUNING.calibrated_margin_m + memory.lever_arm
            )
        # The pose assumes that the peer has driven on since its last data, but it may have stopped.
        margin += max(-approach, 0.0) * age
        across = abs(xx + yy - along) / max(distance * distance, 1e-9)
        radius = self._contact + margin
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
        place = place._replace(position=place.position - self._position) if place is not None and is_recent else None
        is_unheard = memory.ranges.stamp < min(memory.located_at + TUNING.reaction_s, now - TUNING.silence_s / 2)
        # Particles that only backed up a pose know less than that pose, once the ranges have ended with it.
        if name in particles.names and not (memory.was_located and not is_located and is_unheard and place is not None):
            return
        if place is not None and not is_located and (evidence.twist is None or is_unheard):
            particles.start_at(name, place, min(unseen_s, TUNING.coasting_s) if is_unheard else unseen_s)
        elif not evidence.is_silent:
            particles.start_on_ring(name, memory.ranges.distance, place)
        memory.followed_at = now

    def _follow(self, name: str, summary: Summary, now: float) -> Obstacle | None:
        """Return the obstacle that a peer's particles describe. Restart them if they have lost the ranges."""
        memory = self._peers[name]
        direction = summary.direction / self._heading
        axis = summary.axis / self._heading**2
        if memory.evidence.is_silent:
            sigma = hypot(summary.sigma, summary.distance * sqrt(abs(1 - abs(direction) ** 2)))
            is_behind = summary.distance - summary.sigma > self._contact + TUNING.forgotten_sigma_m
            if summary.sigma > TUNING.forgotten_sigma_m or (sigma > TUNING.forgotten_sigma_m and is_behind):
                self._particles.drop(name)
                return None
            radius = self._contact + TUNING.silent_margin_m + TUNING.silent_sigmas * summary.sigma
            return Obstacle(InterventionCause.SILENT_PEER, name, summary.distance, radius, direction, axis)
        excess = memory.ranges.distance - summary.distance
        lost_m = TUNING.lost_m + memory.lever_arm
        if excess < lost_m:
            memory.followed_at = now
        if excess < -lost_m or now - memory.followed_at > TUNING.lost_after_s:
            self._particles.start_on_ring(name, memory.ranges.distance)
            memory.followed_at = now
            direction = axis = 0j
        if (blamed := self._blame_own_motion(memory, summary.distance)) is not None:
            self._particles.start_on_ring(name, summary.distance, blamed)
        distance = min(summary.distance, memory.ranges.present_distance)
        contact = self._contact + memory.lever_arm
        top_speed = TUNING.passing_speed + TUNING.passing_gain * max(distance - contact - TUNING.least_gap_m, 0.0)
        radius = contact + (TUNING.range_margin_m if memory.place is None else TUNING.calibrated_margin_m)
        velocity = summary.velocity / self._heading
        cause = InterventionCause.UNLOCATED_PEER
        return Obstacle(cause, name, distance, radius, direction, axis, velocity, summary.approach, top_speed)

    def _blame_own_motion(self, memory: _Peer, distance: float) -> Place | None:
        """Return a place in the direction of the robot's last motion, if that has led closer to a very near peer.

        Whatever the particles say, two robots that both undo their motion regain their distance.
        """
        farthest, position = memory.farthest
        gap = distance - self._contact - memory.lever_arm
        has_approached = distance < farthest - TUNING.approach_m
        if distance > farthest or has_approached:
            memory.farthest = distance, self._position
        motion = self._position - position
        if not has_approached or gap > TUNING.least_gap_m or abs(motion) < TUNING.approach_m / 2:
            return None
        return Place(motion / abs(motion) * distance, (0.0, distance / 2), None, 0j)
