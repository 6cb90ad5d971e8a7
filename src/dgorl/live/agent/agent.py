"""The logic of a live robot: it sends its measurements in signed batches (bundles), and reports an estimate per update.

This module has no sockets, threads or clocks. The caller supplies the time, the transport and the journal, which is the
file in which the agent records all bundles.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import nullcontext
from dataclasses import replace
from math import ceil, floor, inf

from dgorl.errors import MeasurementError
from dgorl.estimate import NO_DATA_ESTIMATE, LinkState, WorldStatus, WorldVerdict
from dgorl.estimator.output.world_verdict import verdict_without_pose
from dgorl.live.agent.announcer import Announcer
from dgorl.live.agent.continuity import Continuity
from dgorl.live.agent.downtime import Downtime
from dgorl.live.agent.estimator import Computing, Estimator, Failure, Override
from dgorl.live.agent.late_clock import find_parked_since
from dgorl.live.agent.overload import Backlog, OverloadCheck
from dgorl.live.agent.own_sensors import STARTUP_S, OwnSensors, late_odometry
from dgorl.live.agent.predictions import LatestEstimate
from dgorl.live.agent.sensor_lines import Carried, FirstPose, InvalidValue, read_line
from dgorl.live.gossip.gossip import Gossip
from dgorl.live.gossip.writer import Outgoing
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import ErrorLine, Report, TrafficTotals
from dgorl.live.telemetry.site_maps import identify_map
from dgorl.live.telemetry.telemetry import TelemetryWriter
from dgorl.live.transport.transport import TELEMETRY, Received, Transport, is_watched
from dgorl.measurements import WORLD, Fix, FramePose, Measurement, known_at
from dgorl.permit.issuer import PermitIssuer, stop_for_carrying
from dgorl.permit.settings import PermitSettings
from dgorl.protocol.bundles.bundle import Moved, Sealed, segment_epoch
from dgorl.protocol.bundles.bundler import Bundler, OdometryRow
from dgorl.protocol.bundles.envelope import Reason, Rejected, Rejection
from dgorl.protocol.bundles.keys import Signer
from dgorl.protocol.bundles.last_motion import LastMotion
from dgorl.protocol.bundles.wire import names_only_members, open_stored, seal
from dgorl.protocol.journal.file import OdometryMark
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.schema import JournalError
from dgorl.runtime.deferred import changed
from dgorl.sensing.corrections import describe_unknown_names
from dgorl.sensing.held_fix import HeldFix

BAD_LINE, DISK = "bad line", "journal"
"""The keys under which an estimate's ``rejected`` counts unreadable input lines and failed journal writes."""
OVERLAP_WARNING_S = 0.05
"""Odometry that overlaps earlier odometry by more than this many seconds causes a warning."""
QUOTED_BYTES = 80
"""The number of bytes of a bad line that the error line quotes."""
MOST_UNKNOWN_KEYS = 64
"""This many unknown keys of input lines are reported, so that keys that keep changing cannot fill the log."""
SENT_AT_ONCE = 8
"""When a full disk recovers, this many of the newest unsent bundles go out at once. Older ones follow gradually."""
ALONE_AFTER_S = 5.0
"""After this many seconds without a message, the robot's bundles do not wait for the disk, to spare the SD card."""
MESSAGES_AT_ONCE = 8
"""A queue of messages is processed in parts of this size, so that the robot's own bundles need not wait for it."""
_SILENT = replace(NO_DATA_ESTIMATE, resolve_by="start its agent, or come into its range")
"""The entry for a robot of the team file of which the estimator knows nothing."""


class Agent:
    """One robot's live localization: it takes measurements, exchanges them with peers, and reports estimates.

    Call :meth:`step` at 10 Hz or more. All times are in seconds on the robot's clock, which must not run backward.
    ``wire_bytes`` returns the number of bytes that the process has sent, including headers.

    The estimator enters ``computing`` for each long computation. Another thread may meanwhile call :meth:`take_line`,
    :meth:`exchange` and :meth:`publish_due`.
    """

    def __init__(
        self,
        robot: str,
        team: TeamFile,
        signer: Signer,
        transport: Transport,
        journal: Journal,
        now: float,
        wire_bytes: Callable[[], int | None] = lambda: None,
        computing: Computing = nullcontext,
    ) -> None:
        self.robot, self.team = robot, team
        self.transport, self.journal = transport, journal
        self.journal_errors: deque[str] = deque(maxlen=100)
        """Journal errors that wait to be logged."""
        self.warnings: deque[tuple[str, dict[str, object]]] = deque(maxlen=100)
        """Warnings that wait to be logged, each with further fields for its log line."""
        self.warnings.extend((what, {}) for what in describe_unknown_names(team.configuration, team.robots))
        self._unknown_keys: set[str] = set()
        self._odometry_end = -inf
        self._odometry_shift = 0.0
        """The seconds that the setting ``corrections`` adds to the timestamps of the odometry."""
        self._starts_until = now + STARTUP_S
        """Late odometry is no fault before this time, unless it has already been punctual."""
        self._signer, self._wire_bytes = signer, wire_bytes
        self._computing = computing
        self._overload = OverloadCheck()
        self._backlog = Backlog(team.configuration)
        self._messages: deque[Received] = deque()
        self.may_thin = team.configuration.distribution == "gossip"  # Rounds need the same graph on all robots.
        """Whether the estimator gets fewer measurements during an overload."""
        self._rejected: Counter[str] = Counter()
        self._continuity = Continuity(journal.jumps)
        self._last_message = now
        self._exchanged_at = now
        """The latest time that the agent has been given. It also advances during a long computation."""
        self._clock_step = -inf, 0.0
        self._bundles = 0
        self._update_index = self._published_index = floor(now / team.configuration.period)
        self._link_states: dict[str, LinkState] | None = None
        """The states of the ranging links for the next telemetry message. They are computed in idle time."""
        self.set_permit_settings(PermitSettings())
        self._begin_epoch(now, None)

    def _begin_epoch(self, now: float, before: Gossip | None) -> None:
        """Create the estimator and protocol state for an epoch.

        ``before`` is the protocol state of an epoch that has just ended, whose counters continue.
        """
        team, journal, key = self.team, self.journal, (self.robot, self.journal.epoch)
        self._estimator = Estimator(
            key, team, journal, self._open_bundles, self._note_journal_error, self._continuity, self._computing
        )
        self._gossip = Gossip(
            *key,
            team.roster,
            self._signer,
            team.configuration_hash,
            history=team.configuration.history,
            neighbourhood=team.configuration.neighbourhood,
            born=now if journal.born is None else journal.born,
            made=journal.next_sequence,
            began=now,
            before=before,
        )
        self._telemetry = TelemetryWriter(team.team, *key, team.configuration_hash, self._signer)
        self._unsent: deque[Sealed] = deque()
        self._update_stamp: float | None = None
        segment = self._restore(now)
        self._sensors = OwnSensors(self.robot, team.configuration, journal, self._rejected)
        self._handling = self._sensors.handling
        self._downtime = Downtime(self.robot, team.configuration, journal.odometry_mark)
        self._bundler = Bundler(
            team.team,
            *key,
            sequence=journal.next_sequence,
            track=segment,
            substep=team.substep,
            gyro=self._sensors.gyro,
            last_motion=self._last_motion if team.configuration.motion.stays_when_off else None,
        )

    def take_line(self, line: bytes, now: float, ahead: float = 0.0) -> ErrorLine | None:
        """Accept a JSON line with one of the robot's own measurements, and return None or an error to send back.

        ``ahead`` is the number of seconds by which the sensor's clock is ahead of the robot's.
        """
        history = self.team.configuration.history
        try:
            measured = read_line(
                line,
                self.robot,
                self.team.roster.members,
                now,
                history,
                ahead,
                self.team.configuration,
                self._warn_once,
            )
            for each in measured if isinstance(measured, tuple) else (measured,):
                if isinstance(each, FramePose):
                    self._take_pose(each)
                elif isinstance(each, HeldFix):
                    self._hold(each.fix)
                elif isinstance(each, Carried):
                    self._pick_up(each.stamp)
                else:
                    self.take(self._without_clock_step(each))
        except MeasurementError as error:
            self._rejected[error.reason if isinstance(error, InvalidValue) else BAD_LINE] += 1
            return ErrorLine(str(error), line[:QUOTED_BYTES].decode(errors="replace"))
        return None

    def _pick_up(self, stamp: float) -> None:
        """Leave out the odometry from ``stamp`` seconds on, and end the permit of the predictions at once."""
        self._handling.pick_up(stamp)
        self._forget_odometry_poses(stamp)
        self._save_segment()
        if (latest := self.latest) is not None and latest.permit is not None:
            self._estimator.latest = replace(latest, permit=stop_for_carrying(latest.permit, self.robot))

    def _warn_once(self, what: str) -> None:
        if what not in self._unknown_keys and len(self._unknown_keys) < MOST_UNKNOWN_KEYS:
            self._unknown_keys.add(what)
            self.warnings.append((what, {}))

    def set_permit_settings(self, settings: PermitSettings) -> None:
        """Choose the robot's size and limits for the permit in its lines. The team's settings stay the agent's."""
        self._issuer = PermitIssuer(self.robot, replace(settings, configuration=self.team.configuration))

    def note_clock_step(self, before: float, step: float) -> None:
        """Record that the clock jumped by ``step`` seconds, from about the time ``before``.

        Odometry that spans the jump is then shortened, so that it does not report motion that never happened.
        """
        self._clock_step = before, step

    def _without_clock_step(self, row: Measurement | Moved) -> Measurement | Moved:
        """Shorten odometry that spans a forward step of the clock, because the robot did not drive during the step."""
        before, step = self._clock_step
        if isinstance(row, OdometryRow) and row.start <= before < row.end and 0 < step < row.end - row.start:
            return replace(row, start=row.start + step)
        return row

    def retire(self, epochs: Iterable[int]) -> None:
        """Declare that this robot's earlier ``epochs`` have ended.

        This is needed after the clock was set back. Their later timestamps would otherwise suggest that a second
        machine runs under this robot's name.
        """
        self._gossip.own_epoch.retired.update(epochs)

    def extend_team(self, team: TeamFile) -> None:
        """Continue with a team file that only adds robots, and keep the estimate.

        Raises JournalError and changes nothing if the journal cannot be written.
        """
        self.journal.set_robots(team.roster)
        self.team = team
        self._estimator.extend_team(team)
        self._gossip.extend_team(team.roster, team.configuration_hash)
        key = self.robot, self.journal.epoch
        self._telemetry = TelemetryWriter(team.team, *key, team.configuration_hash, self._signer)

    def take(self, measured: Measurement | Moved) -> None:
        """Accept one of the robot's own measurements. Raises MeasurementError for another robot's measurement."""
        if isinstance(measured, OdometryRow) and measured.robot == self.robot:
            for each in self._downtime.add_odometry(measured):
                self._accept(each)
        else:
            self._accept(measured)

    def _take_pose(self, pose: FramePose) -> None:
        """Accept the robot's pose in its odometry frame."""
        if isinstance(pose, FirstPose):
            pose = FramePose(pose.robot, pose.stamp, pose.x, pose.y, pose.theta)
            if not self._handling.is_carried:
                self._downtime.note_restart()
        self._announcer.state(pose)
        for each in self._downtime.add_pose(pose):
            self._accept(each)

    def _forget_odometry_poses(self, stamp: float) -> None:
        self._downtime.note_kidnapping(stamp)
        self._store_odometry_mark(None)

    def _find_odometry_mark(self) -> OdometryMark | None:
        """Return the pose at which the odometry ends with the unsent bundles. The next run continues from there."""
        ends = [row.end for sealed in self._unsent for row in sealed.bundle.odometry]
        return self._downtime.mark_at(max(ends) - self._odometry_shift) if ends else self.journal.odometry_mark

    def _store_odometry_mark(self, mark: OdometryMark | None) -> None:
        try:
            self.journal.set_odometry_mark(mark)
        except JournalError as error:
            self._note_journal_error(error)

    def _save_segment(self) -> None:
        try:
            self._sensors.save_segment(self._bundler.newest_track)
        except JournalError as error:
            self._note_journal_error(error)

    def _accept(self, measured: Measurement | Moved) -> None:
        if isinstance(measured, Moved):
            self._handling.put_down(measured.stamp)
            self._forget_odometry_poses(measured.stamp)
            self._queue(measured)
        elif (corrected := self._sensors.correct(measured)) is not None:
            if isinstance(corrected, Fix) and corrected.by_operator:
                corrected = self._handling.repeater.supersede(corrected)
            self._queue(corrected)
            if isinstance(corrected, OdometryRow) and isinstance(measured, OdometryRow):
                self._odometry_shift = corrected.end - measured.end
                if repeated := self._handling.repeater.follow(corrected):
                    self._queue(repeated)

    def _hold(self, fix: Fix) -> None:
        """Accept a fix, and repeat it until the robot moves."""
        if isinstance(corrected := self._sensors.correct(fix), Fix):
            self._queue(corrected)
            self._handling.repeater.hold(corrected)

    def _queue(self, measured: Measurement | Moved) -> None:
        if isinstance(measured, Moved):
            self._bundler.note_kidnapping(measured.stamp)
            self._save_segment()
        else:
            self._bundler.add(measured)
            if isinstance(measured, OdometryRow):
                self._check_overlap(measured)
        self._estimator.offer_own(measured)

    def waiting(self) -> list[Measurement | Moved]:
        """Return the robot's own measurements that have not been sent, so that they can be sent after a restart.

        A ``Moved`` item marks a time at which the robot was kidnapped.
        """
        found: list[Measurement | Moved] = []
        segment = 0
        for sealed in self._unsent:
            rows = sealed.bundle.measurements
            if sealed.bundle.track > segment and rows:
                segment = sealed.bundle.track
                found.append(Moved(min(row.start if isinstance(row, OdometryRow) else known_at(row) for row in rows)))
            found.extend(rows)
        return [*found, *self._bundler.waiting]

    def take_all(self, measured: Iterable[Measurement | Moved]) -> None:
        """Accept the measurements that a previous agent could not send, which it has corrected already."""
        for one in measured:
            if isinstance(one, OdometryRow | Moved):
                self._downtime.cancel()
            self._queue(one)

    @property
    def rejections(self) -> deque[Rejection]:
        """Rejected messages that wait to be logged."""
        return self._gossip.rejected.unlogged

    @property
    def failures(self) -> deque[Failure]:
        """Estimator exceptions that wait to be logged."""
        return self._estimator.failures

    @property
    def latest(self) -> LatestEstimate | None:
        """The latest estimate, from which any thread may make predictions, or None if there is none."""
        return self._estimator.latest

    @property
    def due(self) -> float:
        """The time of the next update in seconds, or minus infinity while an update is partly computed."""
        return -inf if self._update_stamp is not None else (self._update_index + 1) * self.team.configuration.period

    def step(self, now: float, *, parts: bool = False, max_delay: float = 0.0) -> Report | None:
        """Process received messages. If an update is due, also publish a bundle and return the estimate.

        With ``parts``, a call processes only some of the messages and computes at most one checkpoint, and None is
        returned until all are done. This keeps the network responsive after a restart or a partition.

        If several updates are due, those more than ``max_delay`` seconds old are skipped, which loses no measurements.
        The others follow in order. A delay lets an overloaded agent recover: the peers' data for a delayed update has
        already arrived, so its checkpoint is computed only once. An estimator that is far behind catches up in steps.
        """
        self.poll(now, parts=parts)
        self.publish_due(now, now, max_delay=max_delay)
        if self.is_receiving:
            return None
        period = self.team.configuration.period
        index = floor(now / period)
        if self._update_stamp is None:
            if index <= self._update_index:
                return None
            following = self._update_index + 1
            oldest = min(ceil((now - max_delay) / period), index)
            wanted = following if self._is_prepared else max(following, oldest)
            self._update_index = self._backlog.limit_step(self._update_index, wanted)
            self._overload.note_update(skipped=self._update_index - following, is_behind=self._update_index < wanted)
            self._estimator.should_thin = self.may_thin and self._overload.is_overloaded
            self._update_stamp = self._update_index * period
            self._estimator.save(now)
            self._estimator.accept(self._update_stamp, delay=now - self._update_stamp)
        stamp = self._update_stamp
        if parts and self._estimator.prepare(stamp):
            return None
        report = self._report(stamp)
        self._send_telemetry(report, now)
        return report

    @property
    def _is_prepared(self) -> bool:
        """Whether data for the next update was accepted in idle time, so that it must not be skipped."""
        return self._estimator.prepared_for == self.due

    def publish_due(self, until: float, now: float, *, max_delay: float = 0.0) -> None:
        """Send the measurements of the periods that have ended by ``until`` seconds, unless that was done.

        An update can use only whole bundles, so a bundle ends with each period whose update may still come. The periods
        that ended more than ``max_delay`` seconds ago share one.
        """
        period = self.team.configuration.period
        newest = floor(until / period)
        if newest <= self._published_index:
            return
        following = self._published_index + 1
        oldest = max(following, min(ceil((now - max_delay) / period), newest))
        indices = list(range(oldest, newest + 1))
        if self._is_prepared and following <= self._update_index + 1 < oldest:
            indices.insert(0, self._update_index + 1)
        self._published_index = newest
        self._backlog.add(indices)
        self._send_bundles([index * period for index in indices], now)

    def use_idle_time(self) -> bool:
        """Do one part of the next update's work in advance, and return whether more parts remain.

        The work is the checkpoint. Call this between updates, once the peers' latest
        data has usually arrived. Data that arrives afterward and would change the checkpoint waits for a later call, so
        that the update does not compute it again.
        """
        if self._update_stamp is not None or self.latest is None:
            return False
        if self._link_states is None and is_watched(self.transport):
            self._link_states = self._estimator.link_states()
        return self._estimator.anticipate(self._update_index * self.team.configuration.period, self.due)

    def exchange(self, now: float, *, parts: bool = False) -> None:
        """Process the messages received from peers, and send the protocol messages that are due at ``now`` seconds.

        With ``parts``, only some messages are processed. Repeat the call while the agent :attr:`is_receiving`.
        """
        self._exchanged_at = now
        if not (parts and self.is_receiving):  # The parts must end even if messages keep arriving.
            self._messages.extend(self.transport.poll())
        count = len(self._messages)
        for _ in range(min(count, MESSAGES_AT_ONCE) if parts else count):
            self._receive(self._messages.popleft())
        if not self.is_receiving:
            self._send(self._gossip.tick(now))

    @property
    def is_receiving(self) -> bool:
        """Whether the last exchange has left messages unprocessed."""
        return bool(self._messages)

    def poll(self, now: float, *, parts: bool = False) -> None:
        """Exchange messages, and start a new epoch if they show that this one has ended."""
        self.exchange(now, parts=parts)
        if why := self._gossip.own_epoch.reason_to_renew(now):
            self._start_new_epoch(why, now)

    def _start_new_epoch(self, why: str, now: float) -> None:
        """Continue as if the robot had restarted, so that peers relocalize it. ``why`` is the reason for the log."""
        ended, waiting = self.journal.epoch, self.waiting()
        try:
            self.journal.renew()
        except JournalError as error:
            self._note_journal_error(error)
            return
        self._rejected += self._estimator.rejected + self._bundler.dropped
        self._begin_epoch(now, self._gossip)
        self.take_all(waiting)
        fields: dict[str, object] = {"why": why, "ended": f"{ended:016x}", "epoch": f"{self.journal.epoch:016x}"}
        self.warnings.append(("this robot's epoch has ended: a new one begins", fields))

    def publish(self, until: float, now: float, *, final: bool = False) -> None:
        """Pack the robot's measurements up to ``until`` seconds into signed bundles, journal them, and send them.

        Bundles that cannot be stored wait for the next call. With ``final``, odometry does not wait for gyro samples.
        The estimator's state is saved too, if that is due.
        """
        self._send_bundles([until], now, final=final)
        self._estimator.save(now, final=final)

    def _send_bundles(self, ends: Sequence[float], now: float, *, final: bool = False) -> None:
        try:
            self.journal.set_alone(not self.is_receiving and now - self._last_message > ALONE_AFTER_S)
        except JournalError as error:
            self._note_journal_error(error)
        for bundle in [bundle for end in ends for bundle in self._bundler.cut(end, final=final)]:
            self._unsent.append(seal(self._announcer.announce(bundle, self.team, self.latest), self._signer))
            self._sensors.note(self._unsent[-1], now)
        while self._unsent and self._unsent[0].bundle.cut < ends[-1] - self.team.configuration.history:
            self._unsent.popleft()
            self._rejected["not committed in time"] += 1
        if not self._unsent:
            return
        mark = self._find_odometry_mark()
        try:
            self.journal.prepare_odometry_mark(mark, self._unsent[-1].bundle.sequence + 1)
            self.journal.commit_own(*self._unsent)
        except JournalError as error:
            self._note_journal_error(error)
            return
        self._store_odometry_mark(mark)
        self._bundles += len(self._unsent)
        while self._unsent:
            sealed = self._unsent.popleft()
            self._estimator.offer(sealed)
            if len(self._unsent) < SENT_AT_ONCE:
                self._send(self._gossip.publish(sealed, now))
            else:
                self._gossip.hold(sealed, now)

    def estimate(self, now: float, *, final: bool = False) -> Report:
        """Return the estimate at ``now`` seconds from all received data, whether or not an update is due.

        ``final`` marks the last estimate before the agent exits, for which no data is held back.
        """
        now = max(now, self._estimator.not_before)
        self._estimator.accept(now, final=final, at_once=True)
        return self._report(now, final=final)

    def _report(self, now: float, *, final: bool = False, override: Override | None = None) -> Report:
        report = self._estimator.report(now, override)
        self._update_stamp = None
        faults = *self._sensors.faults, *self._estimator.own_faults
        try:
            self.journal.flush()
            self.journal.set_jumps(self._continuity.unused_jumps)
            self._sensors.save(faults)
            self._sensors.save_segment(self._bundler.newest_track)
        except JournalError as error:
            self._note_journal_error(error)
        traffic = self.transport.traffic
        late = () if self._handling.is_carried else late_odometry(self.robot, self._odometry_end, report.stamp)
        if not late and self._odometry_end > -inf:
            self._starts_until = -inf
        own_faults = *faults, *self._handling.notices(), *(late if now >= self._starts_until else ())
        report = changed(
            report,
            data=self._estimator.data,
            present=tuple(sorted(self.transport.present())),
            traffic=TrafficTotals(
                traffic.sent_messages,
                traffic.sent_bytes,
                traffic.received_messages,
                traffic.received_bytes,
                traffic.dropped,
                self._wire_bytes(),
                self._bundles,
            ),
            rejected=self._all_rejected(),
            tick_s=self._estimator.cpu_s,
            final=final,
            losses=self._gossip.losses(now),
            faults=(*own_faults, *self._estimator.clock_faults, *report.faults),
            delay=now - report.stamp,
            dead_reckoning=self._continuity.dead_reckoning,
            overloaded=self._overload.is_overloaded,
            world_verdict=self._check_verdict(report.world_verdict),
        )
        return self._complete(report).published_at(self._exchanged_at)

    def _complete(self, report: Report) -> Report:
        """Add the permit and the robots that have never been heard of to a robot's estimate and its predictions."""
        if report.frame == WORLD:
            return report
        roster = self.team.roster
        unheard = (name for name in roster.robots if name != self.robot and name not in report.peers)
        silent = {name: _SILENT for name in unheard if roster.is_robot(name)}
        permit = self._issuer.issue_for(report, report.updated, max(report.updated, self._exchanged_at))
        if self._handling.is_carried:
            permit = stop_for_carrying(permit, self.robot)
        if self.latest is not None:
            self._estimator.latest = replace(self.latest, permit=permit, silent_peers=silent)
        return changed(report, peers={**report.peers, **silent}, permit=permit)

    def _check_verdict(self, verdict: WorldVerdict | None) -> WorldVerdict | None:
        """Return the estimator's verdict, unless a kidnapping has been reported that no odometry has shown it yet."""
        if self.latest is None or verdict is None:
            return None
        is_outdated = self.latest.epoch not in (None, segment_epoch(self.journal.epoch, self._bundler.newest_track))
        if not (self._handling.is_carried or is_outdated):
            return verdict
        status = WorldStatus.CARRIED if self._handling.is_carried else WorldStatus.MOVED
        return changed(verdict_without_pose(status, self.robot, verdict.jumps), has_world_frame=verdict.has_world_frame)

    def close(self) -> None:
        """Leave the network and close the journal. Raises JournalError if writing fails."""
        self.transport.close()
        self.journal.close()

    def _restore(self, now: float) -> int:
        """Load the data of the previous run from the journal, and return the number of the trajectory segment.

        The number counts how often this robot has been kidnapped since its odometry last restarted.
        """
        known = list(self._open_bundles(self.journal.known))
        # Peers would reject a bundle that names a retired robot, so only the estimator gets those.
        shareable = [sealed for sealed in known if names_only_members(sealed.bundle, self.team.roster)]
        self._gossip.restore(shareable, self.journal.accepted, now)
        for sealed in known:
            self._estimator.offer(sealed, is_restored=True)
        own = [s.bundle for s in known if (s.bundle.robot, s.bundle.epoch) == (self.robot, self.journal.epoch)]
        self._last_motion = LastMotion(own, find_parked_since(self.journal))
        poses = (bundle.frame_pose for bundle in own if bundle.frame_pose is not None)
        self._announcer = Announcer(max(poses, key=lambda pose: pose.stamp, default=None))
        return max([self.journal.sensors.segment_in(self.journal.epoch), *(bundle.track for bundle in own)])

    def _open_bundles(self, known: Iterable[bytes]) -> Iterator[Sealed]:
        """Verify and decode signed bundles from the journal.

        Those whose author or key has left the team file are skipped.
        """
        for data in known:
            try:
                yield open_stored(data, self.team.roster)
            except Rejected as error:
                self._rejected[error.reason] += 1

    def _receive(self, message: Received) -> None:
        self._last_message = max(self._last_message, message.at)
        reaction = self._gossip.receive(message.channel, message.sender, message.payload, message.at)
        for sealed in reaction.new:
            self.journal.receive(sealed)
            self._sensors.note(sealed, message.at)
            self._estimator.offer(sealed)
        self._bundler.add_clock_samples(reaction.clocks)
        self._send(reaction.send)

    def _send(self, outgoing: tuple[Outgoing, ...]) -> None:
        for channel, payload in outgoing:
            self.transport.send(channel, payload)

    def _check_overlap(self, row: OdometryRow) -> None:
        """Warn about overlapping odometry, which indicates a clock step or two programs that feed one robot."""
        by = self._odometry_end - row.start
        if OVERLAP_WARNING_S < by < inf:
            what = "odometry overlaps earlier odometry; the row that starts first is used"
            self.warnings.append((what, {"by_s": round(by, 3), "start": row.start, "end": row.end}))
        self._odometry_end = max(self._odometry_end, row.end)

    def _send_telemetry(self, report: Report, now: float) -> None:
        if not self._telemetry.is_due(report, now):
            return
        links, self._link_states = self._link_states or {}, None
        if not is_watched(self.transport):
            return
        if self.latest is not None and self.latest.silent_peers:  # A large team has too many for one message.
            heard = {name: peer for name, peer in report.peers.items() if name not in self.latest.silent_peers}
            report = changed(report, peers=heard)
        site_map = identify_map(self.team.configuration)
        self.transport.send(TELEMETRY, self._telemetry.write(report, links, site_map, now))

    def _all_rejected(self) -> dict[str, int]:
        total = Counter(self._estimator.rejected)
        for counter in (self._rejected, self._bundler.dropped, self._gossip.rejected):
            total.update({str(reason): count for reason, count in counter.items()})
        if refused := self.transport.traffic.refused:
            total[str(Reason.RATE)] += refused
        return dict(sorted(total.items()))

    def _note_journal_error(self, error: JournalError) -> None:
        self._rejected[DISK] += 1
        self.journal_errors.append(str(error))
