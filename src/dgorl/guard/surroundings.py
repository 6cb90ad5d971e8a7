"""Turns the list of peers into obstacles: by their poses, or else by particles that follow their ranges."""

from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from math import inf, sqrt

import numpy as np
from msgspec.structs import replace

from dgorl.estimate import Estimate, PeerEstimate
from dgorl.guard.heights import find_passing_room
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.located import Located, is_precise, read_pose, to_obstacle, to_place
from dgorl.guard.obstacles import Brakes, Obstacle, Vectors
from dgorl.guard.particles import Particles, Place, Summary
from dgorl.guard.peer_list import Caution, Contact, PeerList, is_out_of_reach
from dgorl.guard.peer_record import PeerRecord
from dgorl.guard.points import Points
from dgorl.guard.quorum import find_unranged
from dgorl.guard.resting_places import RestingPlaces
from dgorl.guard.trail import Twist
from dgorl.guard.tuning import TUNING


@dataclass(slots=True)
class _Watch:
    """How a peer's pose and its particles agree with its ranges."""

    was_located: bool = False
    misfit_m: float = 0.0
    """How much its last range differed from its pose, beyond the lever arm."""
    doubted_until: float = -inf
    followed_at: float = inf
    """When the particles last agreed with the ranges."""
    farthest: tuple[float, complex] = (0.0, 0j)
    """Its distance in meters before it last came closer, and where the robot was then."""


class Surroundings:
    """The ``peers`` of one robot as obstacles."""

    def __init__(self, contact: Contact) -> None:
        self.peers = PeerList(contact)
        self._watches = defaultdict[str, _Watch](_Watch)
        self._particles = Particles()
        self.resting_places = RestingPlaces()
        self.started_at = inf
        """The time of the first estimate in seconds."""
        self.cautions: list[Caution] = []
        """The peers of the last estimate that limit the speed in every direction."""
        self.regions: list[Points] = []
        """Where silent peers may stand whose particles know more than the ring of their last range."""

    def observe(self, estimate: Estimate, twist: Twist, brakes: Brakes, room_m: float, radius: float) -> list[Obstacle]:
        """Take the next estimate of a robot with this twist and radius. Return the peers near the room it needs."""
        step = self.peers.take(estimate, twist=twist)
        now = estimate.stamp
        self.started_at = min(self.started_at, now)
        records = self.peers.records
        obstacles = []
        unplaced = {}
        crossed = []
        self.regions = []
        for name, record in records.items():
            peer = estimate.peers.get(name)
            reach_m = _find_reach(record, brakes, room_m)
            located = self._locate(record, peer, estimate) if peer is not None and _has_pose(record, peer) else None
            if peer is not None and located is not None and abs(located.position) < reach_m:
                obstacles.append(to_obstacle(record, peer, located))
            self._start_or_drop(record, now, reach_m, is_located=located is not None)
            if (resting := self.resting_places.take(record, estimate, step.elapsed_s, brakes)) is not None:
                self.regions += resting.points
                crossed.append(resting.caution)
                if record.has_lost_team:  # Its particles would only spread with the robot's travel.
                    self._particles.drop(name)
            elif located is None and record.evidence.is_silent and not is_out_of_reach(record, peer, reach_m):
                unplaced[name] = self.peers.find_ring(record, peer, reach_m) or self._await_ranges(record, now)
        for name in self._watches.keys() - records.keys():
            self._particles.drop(name)
        if names := list(self._particles.names):
            evidence = [records[name].evidence for name in names]
            elapsed_s = min(step.elapsed_s, TUNING.oldest_estimate_s)
            if twist != estimate.twist:  # A base follows the turns of its commands only roughly.
                self._particles.swing(TUNING.commanded_drift * sqrt(abs(twist[2]) * elapsed_s))
            summaries = self._particles.step(evidence, step.motion, twist[2] * elapsed_s, elapsed_s)
            for name, summary in zip(names, summaries, strict=True):
                if (obstacle := self._follow(records[name], summary, now)) is not None:
                    obstacles.append(obstacle)
                    if name in unplaced and not (records[name].is_hanging or records[name].is_garbled):
                        del unplaced[name]
                        self.regions.append(self._find_region(records[name], summary))
        self.cautions = list(filter(None, [*unplaced.values(), *crossed]))
        obstacles = [each for each in obstacles if not self._passes_over(each, estimate, brakes, radius)]
        return [_share_gap(each, records[each.name or ""]) for each in obstacles]

    def _passes_over(self, obstacle: Obstacle, estimate: Estimate, brakes: Brakes, radius: float) -> bool:
        """Return whether a peer is at another level. Its range then still limits the speed, in case it is not."""
        record = self.peers.records[obstacle.name or ""]
        if (room := find_passing_room(record, estimate, brakes, radius)) is None:
            return False
        why = Intervention(InterventionCause.PEER, f"{record.name} is close above or below", record.name)
        self.cautions.append(Caution(room, why))
        return True

    def _await_ranges(self, record: PeerRecord, now: float) -> Caution | None:
        """A member without any evidence may be far away or switched off, so it slows the robot only at first.

        One that was heard, and has lost its team before it was located, may stand anywhere.
        """
        if (
            record.has_lost_team
            and record.location is None
            and record.name in find_unranged(self.peers.records.values())
        ):
            reason = f"{record.name} fell silent before it was located; restore its data, or restart this controller"
            return Caution(0.0, Intervention(InterventionCause.SILENT_PEER, reason, record.name))
        has_evidence = record.ranges.distance < inf or record.location is not None
        if has_evidence or now - self.started_at >= TUNING.first_ranges_s:
            return None
        reason = f"no range to {record.name} has arrived yet"
        return Caution(0.0, Intervention(InterventionCause.UNLOCATED_PEER, reason, record.name))

    def _find_region(self, record: PeerRecord, summary: Summary) -> Points:
        """Return the places that a silent peer's particles leave possible. Its samples lack the tails."""
        positions, _ = self._sample(record.name, None)
        tail_m = max(TUNING.tail_sigmas * summary.spread, self.peers.find_drift(record))
        doubts = np.full(len(positions), record.contact + tail_m)
        return Points(InterventionCause.SILENT_PEER, positions, 0.0, doubts, record.name)

    def _locate(self, record: PeerRecord, peer: PeerEstimate, estimate: Estimate) -> Located | None:
        """Return the state of a peer, unless its pose is unusable. Note whether its ranges contradict it."""
        if (state := read_pose(peer, estimate.twist)) is None:
            return None
        evidence = record.evidence
        if evidence.distance is not None:
            watch = self._watches[record.name]
            then = state.position - state.velocity * evidence.late_s - record.late_center / self.peers.trail.heading
            watch.misfit_m = abs(abs(then) - record.ranges.distance) - record.lever_arm
            # Very late ranges would contradict a wrong pose too late.
            if watch.misfit_m > TUNING.contradiction_m or evidence.late_s > TUNING.oldest_estimate_s:
                watch.doubted_until = estimate.stamp + TUNING.doubt_s
        if not record.is_located and sqrt(state.along + state.across) > TUNING.forgotten_sigma_m:
            return None
        return state if evidence.is_silent or is_precise(peer, state) else None

    def _start_or_drop(self, record: PeerRecord, now: float, reach_m: float, *, is_located: bool) -> None:
        """Give particles to a peer that needs them, and take them from one that does not."""
        name = record.name
        particles = self._particles
        evidence = record.evidence
        watch = self._watches[name]
        was_located = watch.was_located
        watch.was_located = is_located
        is_beyond_reach = not evidence.is_silent and record.ranges.distance > reach_m
        if is_beyond_reach or (is_located and now >= watch.doubted_until):
            particles.drop(name)
            return
        located_at = -inf if record.location is None else record.location.stamp
        unseen_s = now - located_at
        is_recent = unseen_s < 2 * TUNING.oldest_peer_odometry_s and watch.misfit_m < TUNING.lost_m
        is_unheard = record.ranges.heard_at < min(located_at + TUNING.reaction_s, now - TUNING.silence_s / 2)
        # Particles that only backed up a pose know less than that pose, once the ranges have ended with it.
        if name in particles.names and not (was_located and not is_located and is_unheard and is_recent):
            return
        place = to_place(record.location, self.peers.trail.position) if is_recent else None
        if place is not None and not is_located and (evidence.twist is None or is_unheard):
            coasting_s = min(unseen_s, TUNING.coasting_s) if is_unheard else unseen_s
            particles.start_at(name, place, coasting_s, evidence.speed_share)
        elif not evidence.is_silent:
            particles.start_on_ring(name, record.late_center, record.ranges.distance, place)
        watch.followed_at = now

    def _follow(self, record: PeerRecord, summary: Summary, now: float) -> Obstacle | None:
        """Return the obstacle that a peer's particles describe. Restart them if they have lost the ranges."""
        name = record.name
        heading = self.peers.trail.heading
        direction = summary.direction / heading
        axis = summary.axis / heading**2
        velocity = summary.velocity / heading
        if record.evidence.is_silent:
            is_behind = summary.distance - summary.sigma > record.contact + TUNING.forgotten_sigma_m
            if summary.sigma > TUNING.forgotten_sigma_m or (summary.spread > TUNING.forgotten_sigma_m and is_behind):
                self._particles.drop(name)
                return None
            radius = record.contact + TUNING.silent_margin_m + TUNING.silent_sigmas * summary.sigma
            silent = Obstacle(InterventionCause.SILENT_PEER, name, summary.distance, radius, direction, axis, velocity)
            samples = partial(self._sample, name, None)
            clearance = record.contact + TUNING.silent_gap_m
            return replace(silent, approach=summary.approach, samples=samples, clearance=clearance)
        watch = self._watches[name]
        excess = record.ranges.distance - summary.distance
        lost_m = TUNING.lost_m + record.lever_arm + record.late_m
        if excess < lost_m:
            watch.followed_at = now
        if excess < -lost_m or now - watch.followed_at > TUNING.lost_after_s:
            self._particles.start_on_ring(name, record.late_center, record.ranges.distance)
            watch.followed_at = now
            direction = axis = 0j
        distance = min(summary.distance, record.ranges.present_distance - record.late_m)
        # With late ranges, particles at a wrong bearing would take the robot's approach since then for a retreat.
        trusted = min(summary.distance, record.ranges.distance - record.late_m) if record.late_m else summary.distance
        if (blamed := self._blame_own_motion(record, trusted)) is not None:
            self._particles.start_on_ring(name, 0j, summary.distance, blamed)
        contact = record.contact + record.lever_arm + record.blockage_m
        # Late ranges show a wrong step later, so a robot that lacks the bearing takes a smaller one.
        top_speed = TUNING.passing_speed / (1.0 + record.late_s * (1.0 - abs(direction)))
        top_speed += TUNING.passing_gain * max(distance - contact - TUNING.least_gap_m, 0.0)
        radius = contact + TUNING.range_margin_m
        cause = InterventionCause.UNLOCATED_PEER
        samples = partial(self._sample, name, max(distance, record.contact + TUNING.range_sigma_m))
        motion = velocity, summary.approach, top_speed
        return Obstacle(cause, name, distance, radius, direction, axis, *motion, samples, radius + TUNING.passing_gap_m)

    def _sample(self, name: str, distance: float | None) -> tuple[Vectors, Vectors]:
        """Return samples of a peer's particles in the robot's frame, at the ``distance`` of its ranges if given."""
        positions, velocities = self._particles.sample(name)
        if distance is not None:
            positions = positions * (distance / (np.abs(positions) + 1e-9))
        heading = self.peers.trail.heading
        return positions / heading, velocities / heading

    def _blame_own_motion(self, record: PeerRecord, distance: float) -> Place | None:
        """Return a place in the direction of the robot's last motion, if that has led closer to a very near peer.

        Whatever the particles say, two robots that both undo their motion regain their distance.
        """
        watch = self._watches[record.name]
        here = self.peers.trail.position
        farthest, position = watch.farthest
        gap = distance - record.contact - record.lever_arm
        has_approached = distance < farthest - TUNING.approach_m
        if distance > farthest or has_approached:
            watch.farthest = distance, here
        motion = here - position
        if not has_approached or gap > TUNING.least_gap_m or abs(motion) < TUNING.approach_m / 2:
            return None
        return Place(motion / abs(motion) * distance, (0.0, distance / 2), None, 0j)


def _has_pose(record: PeerRecord, peer: PeerEstimate) -> bool:
    """Return whether to follow a peer by its pose. Without ranges, a rough or late one is the best that is known."""
    is_sole_evidence = not record.is_ranged and record.silent_s <= TUNING.silence_s and not peer.hypotheses
    return record.is_located or (is_sole_evidence and record.location is not None)


def _is_unannounced(record: PeerRecord) -> bool:
    """Return whether a peer is a robot with ranges whose odometry is missing. It may lack this robot's too."""
    return record.evidence.twist is None and not record.evidence.is_silent and (record.is_member or not record.is_tag)


def _find_reach(record: PeerRecord, brakes: Brakes, room_m: float) -> float:
    """Return the distance beyond which a peer does not matter to a robot that needs this much room to stop."""
    gap_m = room_m + max(TUNING.reach_m, brakes.distance(min(record.speed, record.body.speed)) + TUNING.lost_m)
    if _is_unannounced(record):
        gap_m = max(gap_m, room_m / TUNING.gap_share + TUNING.reach_m / 2)
    return record.contact + gap_m + record.late_m + record.blockage_m


def _share_gap(obstacle: Obstacle, record: PeerRecord) -> Obstacle:
    return replace(obstacle, share=TUNING.gap_share) if _is_unannounced(record) else obstacle
