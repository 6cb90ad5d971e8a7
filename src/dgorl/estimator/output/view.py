"""The team as one robot sees it. The frame of that robot, the ego, is applied only here."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import cached_property, partial
from math import hypot, inf, radians, sqrt

from dgorl.estimate import Estimate, PeerEstimate, PeerHypothesis, ReasonCode, Status, WorldStatus
from dgorl.estimator.expansion.guesses.reflections import find_close_passes
from dgorl.estimator.formation.contacts import recent_contacts
from dgorl.estimator.formation.formation import rpmg
from dgorl.estimator.integrity.witnesses import select_unsupported
from dgorl.estimator.optimization.graph.propagation import Relative, TeamState, first_order
from dgorl.estimator.output.beacons import without_heading
from dgorl.estimator.output.data_faults import clock_mismatch, last_discontinuity, rejected_odometry
from dgorl.estimator.output.dead_reckoning import Twist, actual_twist
from dgorl.estimator.output.fresh_data import collect_fresh_data
from dgorl.estimator.output.heights import Heights
from dgorl.estimator.output.maneuver_text import describe
from dgorl.estimator.output.modes import cover_antenna_delay, find_modes, limit_to_uniform_heading
from dgorl.estimator.output.prediction import relative_velocity, twist_of
from dgorl.estimator.output.range_bounds import RangeRows, RecentRanges
from dgorl.estimator.output.reasons import Reason, because
from dgorl.estimator.output.status import blame_own_odometry, classify, is_heading_outdated, is_tracked
from dgorl.estimator.output.tags import advise_on_tag, estimate_tag, explain_unfound_tags
from dgorl.estimator.output.team_now import HypothesisSetNow, TeamNow, optimized_graph
from dgorl.estimator.output.world_verdict import WITHHOLDINGS, hear_witnesses
from dgorl.estimator.sensors.odometry import top_speed
from dgorl.estimator.store.segments import WORLD_KEY, Segment, SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.initiation.tuning import INITIATION
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed, defer

Peers = Mapping[SegmentKey, Relative]
"""The pose of each other robot's trajectory segment relative to the observing robot, with its covariances."""

STATIONARY_SPAN_S = 30.0
"""A peer's reason text calls a robot stationary if it has not moved for this many seconds."""

KEEP_MOVING = "keep moving within range"
"""The remedy if no maneuver is planned for two robots, as when their problem arose after the last checkpoint."""

_RESOLVED_BY_MOTION = frozenset(
    {
        *(ReasonCode.TOO_FEW_MEASUREMENTS, ReasonCode.NO_MOTION, ReasonCode.COLLINEAR_ANTENNAS),
        *(ReasonCode.NO_RELATIVE_MOTION, ReasonCode.STRAIGHT_MOTION, ReasonCode.STATIONARY_ROBOT),
        *(ReasonCode.CLOSE_PASS, ReasonCode.SEVERAL_HYPOTHESES, ReasonCode.UNCONFIRMED),
        *(ReasonCode.POSITION_UNCERTAIN, ReasonCode.HEADING_UNCERTAIN, ReasonCode.HEADING_UNOBSERVABLE),
    }
)

_FAULTS = frozenset({ReasonCode.INCONSISTENT, ReasonCode.SUSPECTED, ReasonCode.CLOCK_UNKNOWN})

_AT_REST: Twist = (0.0, 0.0, 0.0)
_NO_REASON = Reason()


class RobotView:
    """Builds the estimate that ``robot`` has of its peers at the time ``now``."""

    def __init__(self, view: MeasurementView, team: TeamNow, robot: str, now: float) -> None:
        self._view = view
        self._team = team
        self._robot = robot
        self._now = now
        self._own = view.segment_at(robot, now)
        self._stalled = team.stalled
        self._unsupported = frozenset(select_unsupported(team.fix_tests))
        own = self._own.key if self._own is not None else None
        self.testimony = hear_witnesses(view, team, robot, own, now)
        """What speaks for and against the ego's world pose."""
        self._twist, self._is_stalled = self._motion_of(self._own)
        self._state = state = next((each for each in team.merged if own in each.members), None)
        self._contradicted: Collection[str] = state.contradicted if state else ()
        self._unverified = state.unverified if state else frozenset()
        relative = state.relative(own) if state and own else {}
        self._relative: Peers = {key: limit_to_uniform_heading(seen) for key, seen in relative.items()}
        sets = [each for each in team.hypothesis_sets if any(own in s.members for _, s in each.hypotheses)]
        self._hypothesis_set = sets[0] if sets else None
        hypotheses = sets[0].hypotheses if sets else ()
        self._possible = [(p, s.relative(own)) for p, s in hypotheses if own and own in s.members]

    def estimate(self) -> Estimate:
        """Return the estimate, with an entry for every peer that any measurement has named."""
        view = self._view
        team = self._team
        peers = {
            name: _isolated(because(ReasonCode.CLOCK_UNKNOWN, robot=name), 0.0)
            for name in sorted(team.unsynchronized - {self._robot})
        }
        for name in sorted(view.trajectories):
            if name != self._robot and (segment := view.segment_at(name, self._now)):
                peer = self._peer(segment)
                peers[name] = without_heading(peer) if segment.key.beacon else peer
        known = view.named.keys() | {name for name, trajectory in view.trajectories.items() if trajectory.jumps}
        if team.members is not None:
            known &= team.members
            peers = dict(sorted((self._outside(team.members) | peers).items()))
        for name in sorted(known - peers.keys() - {self._robot}):
            peers[name] = _isolated(rejected_odometry(view, name) or self._lacking_odometry(name), inf)
        if team.tags or view.configuration.tags:
            peers |= self._tags(peers)
        if (world := self._world()) is not None:
            peers[WORLD] = world
        if view.has_heights:
            heights = Heights(view, (each.height_offsets for each in team.merged), self._robot, self._now)
            peers = {name: heights.add_to(name, peer) for name, peer in peers.items()}
        rows: RangeRows = {}
        twists: dict[str, Twist | None] = {}
        if view.tables["range"].newest > -inf:
            ranges = RecentRanges(view, team.parameters, self._robot, self._now)
            rows = ranges.late_rows
            twists = {name: self._peer_twist(name, peer) for name, peer in peers.items() if name in rows}
            peers |= self._with_range_bounds(peers, ranges, twists)
        own = None if self._own is None else (self._twist, self._own.end - view.configuration.motion.lag)
        known_of_links = view.mounted, team.parameters, view.sensors
        fresh = partial(
            collect_fresh_data, view.given, known_of_links, self._robot, own, peers, rows, twists, self._now
        )
        graph = partial(optimized_graph, self._robot, self._own, self._state, self._relative)
        about_team = dict(view.rejected), graph, team.clocks, team.formation
        estimate = Estimate(self._robot, self._now, peers, *about_team, twist=self._twist, stalled=self._is_stalled)
        return defer(
            estimate, calibration=lambda: team.calibration, maneuvers=lambda: dict(team.maneuvers), fresh=fresh
        )

    def _world(self) -> PeerEstimate | None:
        """Return the estimate of the world frame. If it has gone with another part, odometry alone continues it."""
        state = self._state if WORLD_KEY in self._relative else self._coasting_with(WORLD_KEY)
        if state is None or self._own is None:
            return None
        seen = self._relative.get(WORLD_KEY) or _see(state, self._own.key, WORLD_KEY)
        unverified = state.unverified - self._team.fix_tests.vouched_for
        fault = self._explain_unverified(self._own, unverified)
        status = self.testimony.status
        if status in WITHHOLDINGS and (fault is None or status is not WorldStatus.UNCONFIRMED):
            fault = because(WITHHOLDINGS[status].reason_code, robot=self.testimony.culprit)
        if fault is not None:
            return self._with_pose(None, seen, Status.UNOBSERVABLE, fault, 0.0)
        return self._with_pose(None, seen, *self._classify(seen, is_world=True), 0.0)

    def _motion_of(self, segment: Segment | None) -> tuple[Twist, bool]:
        if segment is None:
            return _AT_REST, False
        return actual_twist(segment, self._team.parameters, self._now, is_stalled=segment.key in self._stalled)

    def _lacking_odometry(self, name: str) -> Reason:
        """Return why a peer has no trajectory. That of a beacon begins with the odometry of any robot."""
        if name in self._view.configuration.beacons:
            return because(ReasonCode.NO_OWN_ODOMETRY, robot=self._robot)
        return because(ReasonCode.NO_ODOMETRY, robot=name)

    def _tags(self, peers: Mapping[str, PeerEstimate]) -> dict[str, PeerEstimate]:
        """Return the estimates of the declared tags, and of the robots that only their radios locate."""
        view = self._view
        own = self._own
        now = self._now
        found = {}
        tags = next((each for each in self._team.tags if own is not None and own.key in each.members), None)
        seen = tags.relative(own.key) if tags is not None and own is not None else {}
        declared = view.configuration.tags - {self._robot}
        unfound_tags = explain_unfound_tags(view, declared - seen.keys(), self._robot, now)
        for name in sorted(declared | (seen.keys() - {self._robot})):
            if name not in seen:
                status, reason, age = unfound_tags[name]
                if own is None:
                    status = Status.ISOLATED
                    reason = because(ReasonCode.NO_OWN_ODOMETRY, robot=self._robot)
                elif own.key in self._team.failed:
                    status = Status.ISOLATED
                    reason = Reason(ReasonCode.INTERNAL_ERROR)
                unfound = self._without_pose(name, reason, age, status)
                found[name] = changed(unfound, measurement_age=age if age < inf else None)
                continue
            assert own is not None
            peer, reason = estimate_tag(*seen[name], self._robot, self._twist, view.configuration, now)
            fault = self._fault(own, self._team.suspects, ReasonCode.SUSPECTED)
            fault = fault or self._explain_unverified(own, self._unverified)
            if fault is None and self._robot in self._contradicted:
                fault = because(ReasonCode.PREDICTION_CONTRADICTED, robot=self._robot)
            if fault is not None:
                peer = changed(peer, status=Status.UNOBSERVABLE, reason_code=fault.code)
                reason = fault
            if name in declared or (peer.status is Status.POSITION and _yields_to_tag(peers.get(name))):
                robot = None if name in declared else peers.get(name)
                age = peer.age if name in declared else inf if robot is None else robot.age
                peer = changed(peer, age=age, jumps=self._jumps(name))
                found[name] = defer(
                    peer, reason=partial(_text_of, reason, robot), resolve_by=partial(_remedy_of, reason, robot)
                )
            elif peer.status is Status.POSITION and peers[name].reason_code is ReasonCode.HEADING_OUTDATED:
                found[name] = changed(peers[name], velocity=peer.velocity)  # Its last twist is outdated too.
        return found

    def _outside(self, members: frozenset[str]) -> dict[str, PeerEstimate]:
        """Return, by name, an estimate without a pose for each robot outside the nearby robots ``members``."""
        view = self._view
        configuration = self._view.configuration
        is_full = sum(not trajectory.beacon for trajectory in view.trajectories.values()) >= float(
            configuration.neighbourhood
        )
        since = self._now - configuration.status.age
        measured = {name for t in view.tables.values() for name in t.core.partners(self._robot, since, self._now)}
        found = {}
        for name in (view.driven.keys() | view.named.keys()) - members - {self._robot}:
            age = max(self._now - view.driven[name][1], 0.0) if name in view.driven else inf
            code = ReasonCode.OUTSIDE_NEIGHBORHOOD if is_full else ReasonCode.NOT_LINKED
            if name in measured and age == inf:
                code = ReasonCode.NO_ODOMETRY
            elif age > configuration.status.age and (name in measured or not is_full):
                code = ReasonCode.ODOMETRY_TIMEOUT
            found[name] = _isolated(because(code, robot=name, seconds=age), age)
        return found

    def _with_range_bounds(
        self, peers: Mapping[str, PeerEstimate], ranges: RecentRanges, twists: Mapping[str, Twist | None]
    ) -> dict[str, PeerEstimate]:
        """Return the peers that have fresh ranges, with the bounds on their distance."""
        own_speed = self._speed_of(self._robot, self._reported_twist(self._robot))
        found = {}
        for name, twist in twists.items():
            if name not in ranges:
                continue
            peer = peers[name]
            # The pose may be wrong, so only the speeds count, and not their directions.
            speed = own_speed + self._speed_of(name, twist)
            found[name] = changed(peer, range_bounds=ranges.bounds(name, speed, peer.z or 0.0))
        return found

    def _speed_of(self, name: str, twist: Twist | None) -> float:
        """Return a robot's speed in m/s, or its top speed if its twist is not known."""
        return top_speed(self._view.configuration, name) if twist is None else hypot(twist[0], twist[1])

    def _peer_twist(self, name: str, peer: PeerEstimate) -> Twist | None:
        if peer.pose is None or peer.velocity is None:
            return self._reported_twist(name)
        return twist_of(peer.pose, peer.velocity, self._twist)

    def _reported_twist(self, name: str) -> Twist | None:
        """Return a robot's twist according to its odometry, or None while that is missing."""
        if name in self._view.configuration.beacons:
            return _AT_REST
        segment = self._view.segment_at(name, self._now, STORE.missing_odometry_s)
        return None if segment is None else self._motion_of(segment)[0]

    def _peer(self, segment: Segment) -> PeerEstimate:
        view = self._view
        own = self._own
        name = segment.key.robot
        age = max(self._now - (segment.end - view.configuration.motion.lag), 0.0)
        if own is None:
            if self._robot in self._team.unsynchronized:
                return _isolated(because(ReasonCode.CLOCK_UNKNOWN, robot=self._robot), age)
            missing = because(ReasonCode.NO_OWN_ODOMETRY, robot=self._robot)
            return _isolated(rejected_odometry(view, self._robot) or missing, age)
        if age > view.configuration.status.age:
            fault = rejected_odometry(view, name, segment.end) or clock_mismatch(view, self._robot, name)
            return self._without_pose(name, fault or because(ReasonCode.ODOMETRY_TIMEOUT, robot=name, seconds=age), age)
        fault = self._fault(segment, self._team.excluded) or self._fault(
            segment, self._team.suspects, ReasonCode.SUSPECTED
        )
        if (seen := self._relative.get(segment.key)) is not None:
            if fault is None and name in self._contradicted:
                fault = because(ReasonCode.PREDICTION_CONTRADICTED, robot=name)
            fault = fault or self._explain_unverified(segment, self._unverified)
            fault = fault or self._fault(segment, self._unsupported, ReasonCode.FIX_DISPUTED)
            if fault is not None:
                return self._with_pose(segment, seen, Status.UNOBSERVABLE, fault, age)
            return self._from_tracker(own, segment, seen, age)
        if not self._team.failed.isdisjoint((own.key, segment.key)):
            return self._without_pose(name, Reason(ReasonCode.INTERNAL_ERROR), age)
        if self._hypothesis_set is not None and (modes := find_modes(segment.key, self._possible)):
            return self._from_hypotheses(self._hypothesis_set, own, segment, modes, age)
        return self._unlinked(own, segment, fault, age)

    def _from_tracker(self, own: Segment, segment: Segment, seen: Relative, age: float) -> PeerEstimate:
        """Return the estimate of a merged peer. It is ambiguous if distinct modes are why it is not located."""
        peer = self._located(own, segment, seen, age)
        state = self._state
        if peer.reason_code is ReasonCode.POSITION_UNCERTAIN and self._is_out_of_reach(own, segment):
            reason = because(ReasonCode.OUT_OF_REACH, robot=segment.key.robot)
            return self._with_pose(segment, seen, Status.UNOBSERVABLE, reason, age)
        if peer.reason_code is not ReasonCode.POSITION_UNCERTAIN or state is None or not state.modes:
            return peer
        modes = find_modes(segment.key, self._modes, is_tempered=True)
        if len(modes) < 2 or self._classify(_as_relative(modes[0]))[0] is Status.UNOBSERVABLE:
            return peer
        reason = Reason(ReasonCode.SEVERAL_HYPOTHESES)
        tracked = state.modes[0][1]
        layout = dict(zip(tracked.members, tracked.core.spans, strict=False))
        if passes := find_close_passes(layout, tracked.solution.poses, tracked.core.base):
            reason = because(ReasonCode.CLOSE_PASS, robot=passes[0].pair[0].robot, other=passes[0].pair[1].robot)
        return self._with_modes(segment, modes, reason, age)

    @cached_property
    def _modes(self) -> list[tuple[float, Peers]]:
        assert self._state is not None
        assert self._own is not None
        return [(probability, state.relative(self._own.key)) for probability, state in self._state.modes]

    def _with_modes(
        self, segment: Segment, modes: tuple[PeerHypothesis, ...], reason: Reason, age: float
    ) -> PeerEstimate:
        peer = self._with_pose(segment, _as_relative(modes[0]), Status.AMBIGUOUS, reason, age)
        return changed(peer, probability=modes[0].probability, hypotheses=modes)

    def _unlinked(self, own: Segment, segment: Segment, fault: Reason | None, age: float) -> PeerEstimate:
        """Return the estimate of a peer that is not merged and has no candidate pose, with the reason why."""
        name = segment.key.robot
        if self._is_in_contact(own, segment):
            after = last_discontinuity(self._view, (segment, own), self._now)
            reason = fault or Reason(ReasonCode.TOO_FEW_MEASUREMENTS, after=after)
            return self._without_pose(name, reason, age, Status.AMBIGUOUS)
        if state := self._coasting_with(segment.key):
            seen = _see(state, own.key, segment.key)
            reason = because(ReasonCode.OUT_OF_REACH, robot=name)
            return self._with_pose(segment, seen, Status.UNOBSERVABLE, reason, age)
        return self._without_pose(
            name, clock_mismatch(self._view, self._robot, name) or Reason(ReasonCode.NOT_LINKED), age
        )

    def _from_hypotheses(
        self,
        hypothesis_set: HypothesisSetNow,
        own: Segment,
        segment: Segment,
        modes: tuple[PeerHypothesis, ...],
        age: float,
    ) -> PeerEstimate:
        """Return the estimate of a peer with the candidate poses ``modes``, most probable first.

        The peer counts as located only if the hypotheses have confirmed its pose relative to the observing robot.
        """
        if any({own.key, segment.key} == set(pair) for pair in hypothesis_set.accepted_pairs):
            return self._located(own, segment, _widen_searched(modes[0]), age)
        reason = self._fault(segment, hypothesis_set.unfit | self._team.excluded) or self._ambiguity(
            hypothesis_set, own, segment, len(modes)
        )
        if not reason.remedy:
            reason = replace(reason, after=last_discontinuity(self._view, (segment, own), self._now))
        radios = own.key.robot, segment.key.robot
        covering = tuple([cover_antenna_delay(self._view, radios, mode) for mode in modes])
        return self._with_modes(segment, covering, reason, age)

    def _ambiguity(self, hypothesis_set: HypothesisSetNow, own: Segment, segment: Segment, modes: int) -> Reason:
        """Return why the hypotheses leave a peer's pose ambiguous.

        ``modes`` is its number of distinct candidate poses.
        """
        code = hypothesis_set.motion
        antennas = self._view.configuration.antennas.values()
        if code is ReasonCode.NO_MOTION and any(isinstance(each, Mapping) for each in antennas):
            return Reason(ReasonCode.COLLINEAR_ANTENNAS)
        if code is ReasonCode.NOISY_ODOMETRY and (robot := self._stationary(segment, own)) is not None:
            return because(ReasonCode.STATIONARY_ROBOT, robot=robot)
        if code is not ReasonCode.NONE:
            return because(code, robot=(own if segment.key.beacon else segment).key.robot)
        return Reason(ReasonCode.SEVERAL_HYPOTHESES if modes > 1 else ReasonCode.UNCONFIRMED)

    def _located(self, own: Segment, segment: Segment, seen: Relative, age: float) -> PeerEstimate:
        """Return the estimate of a peer with the unambiguous pose ``seen``. Its covariance decides the status."""
        status, reason = self._classify(seen, has_heading=not segment.key.beacon)
        if reason.code is ReasonCode.OWN_ODOMETRY_LATE and (status is Status.UNOBSERVABLE or not segment.key.beacon):
            return self._with_pose(segment, seen, status, reason, age)
        if self._state is not None and self._state.widening > TRACKING.reported_widening:
            status = Status.POSITION if segment.key.beacon and status is Status.TRACKED else status
            reason = because(ReasonCode.MODEL_MISMATCH, factor=sqrt(self._state.widening))
            return self._with_pose(segment, seen, status, reason, age)
        if segment.key.beacon and status is not Status.UNOBSERVABLE:
            return self._with_pose(segment, seen, Status.POSITION, Reason(ReasonCode.BEACON), age)
        if status is Status.TRACKED:
            return self._with_pose(segment, seen, status, reason, age)
        if status is Status.POSITION and is_heading_outdated(self._view, segment, seen.covariance, self._now):
            return self._with_pose(segment, seen, status, replace(reason, code=ReasonCode.HEADING_OUTDATED), age)
        robot = self._stationary(own if status is Status.UNOBSERVABLE else segment)
        if robot is not None and seen.covariance[2, 2] > radians(self._view.configuration.status.heading) ** 2:
            reason = because(ReasonCode.HEADING_UNOBSERVABLE, robot=robot)
        return self._with_pose(segment, seen, status, reason, age)

    def _with_pose(
        self, segment: Segment | None, seen: Relative, status: Status, reason: Reason, age: float
    ) -> PeerEstimate:
        twist, is_stalled = self._motion_of(segment)
        peer = PeerEstimate(
            pose=seen.pose,
            covariance=seen.covariance,
            status=status,
            probability=1.0,
            age=age,
            tangent_covariance=seen.tangent,
            velocity=relative_velocity(seen.pose, self._twist, twist),
            reason_code=reason.code,
            jumps=0 if segment is None else self._jumps(segment.key.robot),
            stalled=is_stalled,
        )
        return self._with_texts(peer, WORLD if segment is None else segment.key.robot, reason)

    def _without_pose(self, name: str, reason: Reason, age: float, status: Status = Status.ISOLATED) -> PeerEstimate:
        peer = PeerEstimate(None, None, status, 0.0, age, reason_code=reason.code, jumps=self._jumps(name))
        return self._with_texts(peer, name, reason)

    def _with_texts(self, peer: PeerEstimate, name: str, reason: Reason) -> PeerEstimate:
        if reason.code is ReasonCode.NONE:
            return peer
        advice = partial(_advise, self._team, name, self._robot, reason)
        return defer(peer, reason=lambda: reason.text, resolve_by=advice)

    def _jumps(self, name: str) -> int:
        return self._team.jumps.get((min(name, self._robot), max(name, self._robot)), 0)

    def _stationary(self, *segments: Segment) -> str | None:
        """Return the name of the first stationary robot among these trajectory segments, or None."""
        robots = (segment for segment in segments if not segment.key.beacon)
        return next((t.key.robot for t in robots if is_stationary(t, self._now - STATIONARY_SPAN_S, self._now)), None)

    def _classify(self, seen: Relative, *, has_heading: bool = True, is_world: bool = False) -> tuple[Status, Reason]:
        """Classify a peer by its covariance. The reason says if the ego's own late odometry is the cause."""
        view = self._view
        own = self._own
        now = self._now
        assert own is not None
        is_lost = self._robot in self._contradicted
        if not is_lost and is_tracked(seen.pose, seen.covariance, view.configuration.status, is_peer=not is_world):
            return Status.TRACKED, _NO_REASON
        linear = first_order(seen.pose, seen.tangent)
        if not has_heading:  # The reason must not name it as an uncertain direction.
            linear[2, :] = linear[:, 2] = 0.0
        status, reason = classify(
            self._robot, seen.pose, seen.covariance, view.configuration, linear, is_world=is_world
        )
        status = Status.UNOBSERVABLE if is_lost else status
        if (age := now - own.core.reported_until(now)) > 0.0:
            noise = own.core.prediction_covariance(now, view.motion)
            late = blame_own_odometry(self._robot, seen, status, noise, age, view.configuration, is_world=is_world)
            reason = late or reason
        return status, reason

    def _fault(
        self, segment: Segment, faulty: frozenset[SegmentKey], code: ReasonCode = ReasonCode.INCONSISTENT
    ) -> Reason | None:
        """Return the reason to report if the peer's or the observer's trajectory segment is in ``faulty``, or None."""
        if not faulty:
            return None
        robot = next((t.key.robot for t in (segment, self._own) if t is not None and t.key in faulty), None)
        return None if robot is None else because(code, robot=robot)

    def _explain_unverified(self, segment: Segment, unverified: frozenset[SegmentKey]) -> Reason | None:
        """Return the reason to report if the pose of the peer or the observer rests on a restart or a fix alone."""
        reason = self._fault(segment, unverified, ReasonCode.SWITCHED_OFF)
        if reason is None:
            return None
        fixes = self._view.fixes.get(reason.data["robot"])
        is_fixed = fixes is not None and fixes.between(self._now - self._view.given.status.age, self._now)
        is_restart = self._view.given.motion.stays_when_off and not is_fixed
        return reason if is_restart else replace(reason, code=ReasonCode.FIX_UNCONFIRMED)

    def _coasting_with(self, key: SegmentKey) -> TeamState | None:
        """Return the newest dead-reckoned poses that relate the ego to a member from which it has split."""
        own = self._own.key if self._own else None
        return next((each for each in self._team.coasting if own in each.members and key in each.members), None)

    def _is_out_of_reach(self, own: Segment, peer: Segment) -> bool:
        formation = self._team.formation
        # A team that is connected at its checkpoint needs no look at the measurements.
        return formation is not None and formation.components > 1 and not self._is_in_contact(own, peer)

    def _is_in_contact(self, own: Segment, peer: Segment) -> bool:
        return any(own.key in part and peer.key in part for part in self._in_contact)

    @cached_property
    def _in_contact(self) -> tuple[tuple[SegmentKey, ...], ...]:
        """The groups of robots that recent measurements connect, directly or through other robots."""
        return rpmg(recent_contacts(self._view, self._now)).components


def _see(state: TeamState, ego: SegmentKey, key: SegmentKey) -> Relative:
    return limit_to_uniform_heading(state.relative(ego)[key])


def _advise(team: TeamNow, peer: str, ego: str, reason: Reason) -> str:
    """Return the advice to the user on how to get a peer tracked. If motion helps, it says how both should move."""
    if reason.code not in _RESOLVED_BY_MOTION:
        return reason.remedy
    return describe(team.maneuvers, (reason.data.get("robot", peer), peer, ego)) or reason.remedy or KEEP_MOVING


def _yields_to_tag(peer: PeerEstimate | None) -> bool:
    """Return whether a robot's radio may locate it, because it is neither located otherwise nor faulty."""
    return peer is None or not (peer.status in (Status.POSITION, Status.TRACKED) or peer.reason_code in _FAULTS)


def _text_of(reason: Reason, robot: PeerEstimate | None) -> str:
    """Return the reason of a tag. If it is a ``robot``, add why its odometry does not locate it."""
    return reason.text if robot is None else f"{reason.text}; {robot.reason}"


def _remedy_of(reason: Reason, robot: PeerEstimate | None) -> str:
    return advise_on_tag(reason) if robot is None else robot.resolve_by


def _as_relative(mode: PeerHypothesis) -> Relative:
    assert mode.tangent_covariance is not None
    return Relative(mode.pose, mode.covariance, mode.tangent_covariance)


def _widen_searched(mode: PeerHypothesis) -> Relative:
    """Return a pose that only the search has. A graph's covariance is too small, so it is widened as for a replay."""
    pose, covariance, tangent = _as_relative(mode)
    factor = INITIATION.replay_variance_factor
    return limit_to_uniform_heading(Relative(pose, factor * covariance, factor * tangent))


def _isolated(reason: Reason, age: float) -> PeerEstimate:
    return PeerEstimate(None, None, Status.ISOLATED, 0.0, age, reason.text, reason.remedy, reason_code=reason.code)
