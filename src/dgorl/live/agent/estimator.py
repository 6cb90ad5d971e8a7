"""Runs the estimator inside an agent, and keeps its exceptions from stopping the agent.

The estimator receives only whole bundles, including the robot's own, so all robots compute the same result. Only an
overloaded agent thins them.

If the estimator raises an exception, the agent continues and retries within 5 s. The cause may lie in stored data,
where it would recur forever. After each further failure, the estimator is therefore restarted with less past data.
"""

import time
import traceback
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, replace
from math import inf
from typing import TYPE_CHECKING

from dgorl.configuration import Configuration
from dgorl.estimate import (
    Estimate,
    FreshData,
    LinkState,
    PeerEstimate,
    ReasonCode,
    Status,
    TeamCalibration,
    TeamFrameStatus,
    build_estimate,
)
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.pipeline.saved.state import SavedState
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.estimator.times import CHECKPOINT_INTERVAL, DELAY, LATE, checkpoint_due
from dgorl.live.agent.continuity import Continuity
from dgorl.live.agent.decision_log import DecisionLog
from dgorl.live.agent.feed import Feed, Pacing
from dgorl.live.agent.predictions import LatestEstimate
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.localizer import Team
from dgorl.measurements import WORLD, ClockKey, Measurement, Movement, Range, known_at, start_priors
from dgorl.protocol.bundles.bundle import Bundle, Moved, Sealed
from dgorl.protocol.bundles.retiming import Retimer
from dgorl.protocol.bundles.thinning import Thinner
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.schema import JournalError
from dgorl.runtime.deferred import changed
from dgorl.sensing.corrections import Corrector, split_corrections
from dgorl.sensing.faults import SensorFault

if TYPE_CHECKING:
    from dgorl.live.clocks.team_time import ClockedTeam

Override = Callable[[TeamNow], TeamNow]
"""A function that replaces the robot's own solution by the result of distributed optimization."""

Computing = Callable[[], AbstractContextManager[None]]
"""Returns a context for work that touches only the estimate, and neither the queue of bundles nor the journal."""

SAVING_INTERVAL_S = 45.0
"""The estimator's state is saved at least this often. After a crash, the journal's measurements bring it up to date."""


def _supersedes(new: SavedState, old: SavedState | None, history: float) -> bool:
    """Return whether a state should replace the saved one. Peers that it lacks may only be late, so that takes time."""
    if old is None:
        return bool(new.members or new.calibration)
    return new != old and (len(new.members) >= len(old.members) or new.stamp - old.stamp > history / 2)


def create_team(configuration: Configuration, home: ClockKey) -> Team | ClockedTeam:
    """Return an estimator for shared or for unsynchronized clocks. ``home`` is the robot's own name and epoch."""
    configuration = split_corrections(configuration)[1]  # Each agent corrects its own odometry.
    if configuration.clock != "estimated":
        team = Team(replace(configuration, distribution="gossip"), around=home[0])  # Rounds are not simulated.
        team.optimizes_updates = configuration.distribution != "gossip"  # The real rounds need the graph.
        return team
    from dgorl.live.clocks.team_time import ClockedTeam  # Agents with a shared clock never load this.

    return ClockedTeam(configuration, home)


class Estimator:
    """The estimator of a live robot during one epoch, with its queue of bundles that wait to be used.

    ``open_bundles`` verifies and decodes bundles from the journal. ``on_journal_error`` receives every journal error.
    """

    def __init__(
        self,
        clock: ClockKey,
        team: TeamFile,
        journal: Journal,
        open_bundles: Callable[[Iterable[bytes]], Iterable[Sealed]],
        on_journal_error: Callable[[JournalError], None],
        continuity: Continuity,
        computing: Computing,
    ) -> None:
        self._computing = computing
        self._decisions = DecisionLog()
        self._continuity = continuity
        self._team_stamp = 0.0
        """The time of the latest estimate, in seconds of team time."""
        self.latest: LatestEstimate | None = None
        """The latest estimate, or None before the first one and while the estimator is failing."""
        self.cpu_s = 0.0
        """The CPU time in seconds that the current estimate has taken so far, including work in idle time."""
        self.prepared_for = -inf
        """The time of the update whose data was accepted in advance, in idle time. It must not be skipped."""
        self.not_before = -inf
        """The earliest time in seconds for which an estimate may be requested.

        It is set when data that is over 10 s late was accepted in advance. A replay of the journal could not reproduce
        an earlier estimate.
        """
        self.should_thin = False
        """Whether the measurements of the following updates are to be thinned."""
        self._is_thinning = False
        self._anticipated, self._cpu_ahead_s = -inf, 0.0
        self._is_shared = team.configuration.clock != "estimated"
        self._clock, self._file, self._journal = clock, team, journal
        self._roster = team.roster
        self._ego = team.frame_of(clock[0])
        self._open_bundles, self._on_journal_error = open_bundles, on_journal_error
        self._guard = FailureGuard(team.configuration.history)
        self._refused: Counter[str] = Counter()
        self._calibration_stamp = -inf
        self._recent, self._kidnappings = RecentOdometry(), 0
        self._corrector = Corrector(split_corrections(team.configuration)[1])
        self._bundled = RecentOdometry()
        """The robot's own odometry, composed and with its gyro fused. Integrating the raw samples takes far longer."""
        self._begin(())
        self._unrestored = journal.state
        self._saved_at = inf

    @property
    def data(self) -> str:
        """The bundles in use, as ``robot:epoch.FIRST-LAST`` items for the ``data`` key of the output."""
        return self._feed.data

    @property
    def rejected(self) -> Counter[str]:
        """The counts of rejected measurements and bundles, by reason."""
        return self._refused + self._team.history.rejected + self._feed.rejected

    @property
    def own_faults(self) -> list[SensorFault]:
        """The faults that the measurement store has found in this robot's sensors."""
        return [fault for fault in self._team.history.sensor_faults() if fault.robot == self._clock[0]]

    @property
    def clock_faults(self) -> list[SensorFault]:
        """A fault for each peer whose timestamps are corrected."""
        return self._retimer.faults

    @property
    def failures(self) -> deque[Failure]:
        """Estimator exceptions that wait to be logged."""
        return self._guard.failures

    def extend_team(self, team: TeamFile) -> None:
        """Continue with a team file that only adds robots."""
        self._roster = team.roster

    def offer(self, sealed: Sealed, *, is_restored: bool = False) -> None:
        """Queue a signed bundle of measurements that this robot made or received. Duplicates have no effect."""
        for each in self._retime(sealed, is_restored=is_restored):
            self._feed.offer(each, is_restored=is_restored)
            self._offer_to_predictions(each)

    def _retime(self, sealed: Sealed, *, is_restored: bool) -> list[Sealed]:
        """Return the bundles that can be queued once this one has arrived, each on the clock of the estimate."""
        if self._file.configuration.clock != "auto":
            return [sealed]
        return self._retimer.take(sealed, is_restored=is_restored)

    def _offer_to_predictions(self, sealed: Sealed) -> None:
        recent = self._bundled if sealed.bundle.robot == self._clock[0] else self._recent
        for row in sealed.bundle.odometry:
            recent.add(row)
        if sealed.bundle.robot != self._clock[0]:
            for each in sealed.bundle.readings:
                if isinstance(each, Range) and each.peer == self._clock[0]:
                    self._offer_range(each)

    def offer_own(self, measured: Measurement | Moved) -> None:
        """Let predictions use the robot's own odometry, gyro samples and ranges before they are bundled."""
        if isinstance(measured, Moved):
            self._kidnappings += 1
        elif isinstance(measured, Movement) and measured.epoch != self._kidnappings:
            self._recent.add(replace(measured, epoch=self._kidnappings))
        elif isinstance(measured, Range):
            self._offer_range(measured)
        else:
            self._recent.add(measured)

    def _offer_range(self, measured: Range) -> None:
        if (corrected := self._corrector.apply(measured)) is not None:
            self._recent.add(corrected)

    def accept(self, now: float, *, final: bool = False, at_once: bool = False, delay: float = 0.0) -> None:
        """Pass the queued bundles that are due at ``now`` seconds to the estimator.

        The journal records them first, so that a replay reproduces any failure. With ``at_once``, bundles that force a
        recomputation of past results do not wait for idle time. ``final`` and ``delay`` are as in :meth:`Feed.due`.
        """
        began = time.process_time()
        if not self._guard.is_paused(now):
            if (past := self._guard.take_restart_span()) is not None:
                self._restart(now - past)
            takes_late = False
            with self._guarded(now):
                takes_late = self._team.takes_late(now)
            pacing = Pacing.IMMEDIATE if at_once else Pacing.DEFERRED if self._anticipated == now else Pacing.BATCHED
            accepted = self._feed.due(now, takes_late=takes_late, final=final, pacing=pacing, delay=delay)
            if not self._ahead:  # The journal has one flag for all bundles of an update.
                self._is_thinning = self.should_thin
            self._journal.tick(now, (*self._ahead, *accepted), is_thinned=self._is_thinning)
            self._ahead.clear()
            with self._guarded(now), self._computing():
                self._restore(now)
                for sealed in accepted:
                    self._add(sealed.bundle)
        self.cpu_s, self._cpu_ahead_s = self._cpu_ahead_s + time.process_time() - began, 0.0

    def _restore(self, now: float) -> None:
        """Give the estimator the state of the previous run, at its first update."""
        state = self._unrestored
        self._unrestored = None
        if state is not None:
            self._team.restore(state, now)

    def save(self, now: float, *, final: bool = False) -> None:
        """Write the estimator's state to the journal, if that is due at ``now`` seconds or the run ends."""
        history = self._file.configuration.history
        self._saved_at = min(self._saved_at, now)
        if self.latest is None or not (final or now - self._saved_at >= min(SAVING_INTERVAL_S, history / 4)):
            return
        self._saved_at = now
        state = None
        with self._guarded(now), self._computing():
            state = self._team.save()
        if state is not None and _supersedes(state, self._journal.state, history):
            try:
                self._journal.set_state(state)
            except JournalError as error:
                self._on_journal_error(error)

    def prepare(self, now: float) -> bool:
        """Compute one checkpoint for ``now``, and return whether more remain."""
        began, more = time.process_time(), False
        if not self._guard.is_paused(now):
            with self._guarded(now), self._computing():
                more = self._team.prepare(self._team_time(now))
        self.cpu_s += time.process_time() - began
        return more

    def work_on(self, now: float, work: Callable[[TeamNow], None]) -> None:
        """Call ``work`` with the estimate of the whole team at ``now`` seconds, and record exceptions instead of
        raising.

        This does not work with ``clock: estimated``.
        """
        began = time.process_time()
        if not self._guard.is_paused(now):
            with self._guarded(now):
                with self._computing():
                    team = self._team.update(now)
                work(team)
        self.cpu_s += time.process_time() - began

    def report(self, now: float, override: Override | None = None) -> Report:
        """Return the estimator's part of the report at ``now`` seconds.

        While the estimator is failing, all peers have the status ``isolated``.
        """
        began = time.process_time()
        report = None
        self._team_stamp = now
        latest = None
        if not self._guard.is_paused(now):
            with self._guarded(now), self._computing():
                self._team_stamp = self._team_time(now)
                # The rounds of a distributed optimization have already chosen their time.
                stamp = now if override else self._team.estimate_time(self._clock[0], self._team_stamp)
                stamp, own_stamp = self._continuity.timestamps.choose_on_own_clock(stamp, self._team_stamp, now)
                team = self._team.update(stamp)
                estimate = self._team.view(self._ego, override(team) if override else team, stamp)
                estimate = self._without_retired(estimate)
                own_motion = self._team.predictor(estimate, self._bundled).dead_reckoning
                predictor = self._continuity.follow(self._team.predictor(estimate, self._recent), own_motion)
                tag = None if self._ego == self._clock[0] else self._clock[0]
                self._decisions.write(team.events, predictor.estimate)
                segment = self._team.history.view.segment_at(self._ego, stamp)
                epoch = None if segment is None else segment.key.epoch
                found = LatestEstimate(predictor, own_stamp, tag, epoch)
                # This computes the deferred fields, such as the maneuvers, which must happen under the guard.
                calibration = self._new_calibration(estimate, own_stamp)
                report = found.publish(Report, found.estimate, stamp=own_stamp, calibration=calibration)
                latest = found
        self.latest = latest
        if self.latest is None:
            self._continuity.timestamps.choose(now, now)
        offsets = {robot: clock.offset for robot, clock in self.latest.estimate.clocks.items()} if self.latest else {}
        for recent in (self._recent, self._bundled):
            recent.keep(self._team_stamp - LATE, self._team_stamp + self._file.configuration.history, offsets)
        self.cpu_s += time.process_time() - began
        return report or self._report_failure(now)

    def _report_failure(self, now: float) -> Report:
        robot = self._clock[0]
        names = self._file.configuration.tags if self._ego == WORLD else self._file.robots
        return build_estimate(
            Report,
            TeamFrameStatus.INTERNAL_ERROR,
            robot=robot,
            stamp=now,
            peers={name: _FAILED for name in sorted(names) if name not in (self._ego, WORLD)},
            frame=WORLD if self._ego == WORLD else None,
            fresh={robot: FreshData()},
        )

    def _without_retired(self, estimate: Estimate) -> Estimate:
        """Leave out the peers that have left the team file. Stored bundles still name them."""
        peers = {name: peer for name, peer in estimate.items() if name == WORLD or self._roster.measurable(name)}
        return estimate if len(peers) == len(estimate) else changed(estimate, peers=peers)

    def link_states(self) -> dict[str, LinkState]:
        """Return for each peer whether the latest estimate finds its ranges normal, non-line-of-sight or stale."""
        states, robot = {}, self._clock[0]
        if self.latest is not None:
            with self._guarded(self.latest.stamp):
                links = self.latest.estimate.graph.links
                states = {b if a == robot else a: state for (a, b), state in links.items() if robot in (a, b)}
        return states

    def _new_calibration(self, estimate: Estimate, now: float) -> TeamCalibration | None:
        """Return the estimate's sensor calibration, or None if it was reported before.

        ``now`` is on the robot's clock.
        """
        known = estimate.calibration
        if known is None or known.stamp == self._calibration_stamp:
            return None
        self._calibration_stamp = known.stamp
        return replace(known, stamp=now - (estimate.stamp - known.stamp), covariance=None)

    def anticipate(self, previous: float, now: float) -> bool:
        """Do one part of the work for the update at ``now`` in advance, and return whether more parts remain.

        ``previous`` is the time of the last update. Both are in seconds on the robot's clock.
        """
        if self._guard.is_paused(previous):
            return False
        began, more = time.process_time(), False
        with self._guarded(now, is_ahead=True):
            if self._anticipated != now:
                self._anticipated = now
                self._revise(previous, now)
            with self._computing():
                more = self.prepared_for == now and self._is_shared and self._team.prepare(now)
                if not more:
                    self._team.anticipate(self._team_stamp + now - previous)
        self._cpu_ahead_s += time.process_time() - began
        return more

    def _revise(self, previous: float, now: float) -> None:
        """Accept the waiting data that changes past results, if it is time to recompute them for the update at ``now``.

        ``previous`` is the time of the last update in seconds.
        """
        bundles = self._feed.ahead(previous, now, takes_late=self._team.takes_late(now))
        if bundles is None:
            return
        self.prepared_for = now
        self._ahead += bundles
        for sealed in bundles:
            self._add(sealed.bundle)
            if self._is_shared and any(now - known_at(m) > LATE for m in sealed.bundle.measurements):
                self.not_before = now

    def _team_time(self, now: float) -> float:
        converted = self._team.team_now(*self._clock, now)
        return now if converted is None else converted

    def _add(self, bundle: Bundle) -> None:
        if self._is_thinning:
            bundle = self._thinner.thin(bundle)
        clock = bundle.robot, bundle.epoch
        self._team.add_bundle(bundle.frame_pose)
        self._team.add_stop(bundle.robot, bundle.moved_at)
        for reading in bundle.clocks:
            self._team.add_reading(reading)
        for measurement in bundle.measurements:
            self._team.add(measurement, clock)

    def _begin(self, known: Iterable[Sealed], since: float = -inf) -> None:
        """Create an estimator with the measurements in ``known`` and the initial poses from ``since`` seconds on."""
        configuration = self._file.configuration
        self._team = create_team(configuration, self._clock)
        self._continuity.note_new_estimator()
        self._feed = Feed(configuration, self._clock)
        self._retimer = Retimer(self._clock)
        self._thinner = Thinner()
        self._ahead: list[Sealed] = []
        """Bundles that were accepted between updates. The journal lists them with the next update."""
        for start in start_priors(self._file.starts):
            if start.stamp >= since:
                self._team.add(start)
        for sealed in known:
            for each in self._retime(sealed, is_restored=True):
                self._feed.offer(each)

    def _restart(self, since: float) -> None:
        """Restart a failing estimator with only the data that arrived after ``since`` seconds."""
        self._refused = self.rejected
        known: tuple[bytes, ...] = ()
        try:
            known = self._journal.record_restart(since)
        except JournalError as error:
            self._on_journal_error(error)
        self._begin(self._open_bundles(known), since)

    @contextmanager
    def _guarded(self, now: float, *, is_ahead: bool = False) -> Iterator[None]:
        """Catch and record any exception of the estimator during the update at ``now`` seconds.

        ``is_ahead`` says that the work is done in idle time before that update. A failure then writes the update to the
        journal at once, so that a replay reproduces it.
        """
        try:
            yield
        except Exception as error:
            if is_ahead:
                self._journal.tick(now, self._ahead, is_thinned=self._is_thinning)
                self._ahead.clear()
            try:
                self._journal.commit()
            except JournalError as refused:
                self._on_journal_error(refused)
            self._guard.note_failure(error, now, self._journal.newest)


REASON = "the estimator has failed and will retry"
RESOLVE_BY = "report the traceback in the agent's log, with its journal"
_FAILED = PeerEstimate(None, None, Status.ISOLATED, 0.0, inf, REASON, RESOLVE_BY, reason_code=ReasonCode.INTERNAL_ERROR)

LOG_INTERVAL_S = 60.0
"""An exception from the same line of code is logged at most once in this many seconds."""


@dataclass(frozen=True)
class Failure:
    """An exception that the estimator raised during the update at ``tick`` seconds.

    ``entry`` is the number of the newest journal entry at that time, up to which a replay reproduces it. ``repeated``
    counts how often the same exception occurred since it was last logged.
    """

    error: Exception
    tick: float
    entry: int
    repeated: int


class FailureGuard:
    """Decides when to retry a failed estimator, and which failures to log.

    ``history`` is the number of seconds of past data that the estimator normally keeps.
    """

    def __init__(self, history: float) -> None:
        self.failures: deque[Failure] = deque(maxlen=100)
        self._history = history
        self._stamps: list[float] = []
        self._past: float | None = None
        self._until = -inf
        self._logged_at: dict[str, float] = {}
        self._unlogged: dict[str, int] = {}

    def is_paused(self, now: float) -> bool:
        """Return whether the estimator must not run at ``now`` seconds. A failure pauses it for up to 5 s."""
        return now < self._until

    def note_failure(self, error: Exception, now: float, entry: int) -> None:
        """Record an exception at ``now`` seconds and pause the estimator.

        ``entry`` is the newest journal entry's number.
        """
        self._until = checkpoint_due(now) + CHECKPOINT_INTERVAL + DELAY
        self._stamps = [stamp for stamp in self._stamps if now - stamp <= 2 * self._history] + [now]
        again = len(self._stamps) - 2
        self._past = None if again < 0 else self._history / 4**again
        where = _where(error)
        count = self._unlogged[where] = self._unlogged.get(where, 0) + 1
        if now - self._logged_at.get(where, -inf) >= LOG_INTERVAL_S:
            self.failures.append(Failure(error, now, entry, count - 1))
            self._logged_at[where], self._unlogged[where] = now, 0

    def take_restart_span(self) -> float | None:
        """Return how many seconds of data a restart of the estimator should keep, or None if no restart is due.

        The first failure causes no restart, because more data may resolve it. The second keeps the whole history, and
        each further one a quarter as much.
        """
        past, self._past = self._past, None
        return past


def _where(error: Exception) -> str:
    """Return the type of an exception and the line that raised it."""
    frames = traceback.extract_tb(error.__traceback__)
    place = f"{frames[-1].filename}:{frames[-1].lineno}" if frames else ""
    return f"{type(error).__name__} {place}"
