"""Converts measurements from each robot's own clock to team time before the estimator receives them.

Measurements wait until their clock is synchronized. If a late clock sample changes a map that has already been used,
the estimator is rewound and receives the affected measurements again.
"""

import bisect
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from math import ceil, floor, inf

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.estimate import ClockState, Estimate
from dgorl.estimator.output.prediction import Predictor
from dgorl.estimator.output.team_frame import TeamFrame
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.pipeline.saved.state import SavedState
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL, DELAY, checkpoint_due
from dgorl.live.clocks.clocks import Clocks, Piece
from dgorl.localizer import Team
from dgorl.measurements import LARGEST, ClockKey, ClockReading, Displacement, FramePose, Measurement, Odometry, known_at
from dgorl.sensing.corrections import Corrector, with_corrections

EXTRA_RETENTION_S = 30.0
"""The original measurements are kept this many seconds longer than the history."""

MEASUREMENTS_WAITING = 20_000
"""The largest number of measurements that wait for one clock to be synchronized."""


class ClockedTeam:
    """Wraps the estimator ``Team`` for robots with unsynchronized clocks.

    ``update`` takes team time, the common time base, and ``team_now`` converts to it. ``home`` is this robot's clock.
    In a large team, only the neighborhood of the robot ``around`` is estimated. ``rewinds`` counts the recomputations
    after a clock's conversion to team time changed, and ``restarts`` those after the reference clock changed.
    """

    def __init__(self, configuration: Configuration, home: ClockKey, around: str | None = None) -> None:
        self.configuration = configuration
        self._corrector = Corrector(configuration)
        self._around = around or home[0]
        self.clocks = Clocks(home, configuration.history)
        self.frame = TeamFrame()
        self._team = self._new_team()
        self.rewinds = self.restarts = 0
        self._known: defaultdict[ClockKey, set[Measurement]] = defaultdict(set)
        self._waiting: defaultdict[ClockKey, list[Measurement]] = defaultdict(list)
        self._converted: defaultdict[ClockKey, list[tuple[Measurement, Measurement | None]]] = defaultdict(list)
        self._pieces: Mapping[ClockKey, list[Piece]] = {}
        self._updated = -inf
        self._saved: SavedState | None = None
        self._unrestored: SavedState | None = None
        self._old_world_until = -inf
        """Until this team time, peers may announce poses in a world frame that was discarded."""

    @property
    def history(self) -> MeasurementStore:
        """The store of accepted measurements, with timestamps converted to the time base that all robots share."""
        return self._team.history

    def add(self, measurement: Measurement, clock: ClockKey | None = None) -> None:
        """Add a measurement whose timestamps are on ``clock``, or in team time if ``clock`` is None.

        Order and duplicates do not matter.
        """
        if (corrected := self._corrector.apply(measurement)) is None:
            return
        if clock is None:
            self._team.add(corrected)
        elif corrected not in self._known[clock]:
            self._known[clock].add(corrected)
            bisect.insort(self._waiting[clock], corrected, key=known_at)

    def add_reading(self, reading: ClockReading) -> None:
        """Add the send and receive time of one message between robots. Order and duplicates do not matter."""
        self.clocks.add(reading)

    def add_birth(self, clock: ClockKey, stamp: float) -> None:
        """Record when a clock began, in its own time.

        The oldest clock is the reference, so this lets a robot that joins late choose the same one as its peers.
        """
        self.clocks.add_birth(clock, stamp)

    def add_bundle(self, announced: FramePose | None) -> None:
        """Note a bundle of a live robot, with the pose that it announces, if any."""
        is_outdated = announced and announced.covariance and self._updated < self._old_world_until
        self.frame.add_bundle(None if is_outdated else announced)

    def add_stop(self, robot: str, stamp: float | None) -> None:
        """Ignore when a robot last moved, because that time may precede every conversion of its clock."""

    def save(self) -> SavedState | None:
        """Return only the calibration. The next run may have another team time, in which no pose could be placed."""
        state = self._team.save()
        return state and _keep_sensors(state)

    def restore(self, state: SavedState, now: float) -> None:
        """Continue from a saved calibration, as soon as the team time is known."""
        self._saved = self._unrestored = _keep_sensors(state)
        if state.outdated is not None and state.outdated.until is None:
            self._old_world_until = inf

    def team_now(self, robot: str, epoch: int, local_now: float) -> float | None:
        """Convert the current time of a robot's clock to team time, or return None if it is not synchronized."""
        key = robot, epoch
        if key == self.clocks.home:
            self._advance(local_now)
        else:
            home = self._home(self.clocks.chain.team(key, local_now))
            if home is not None:
                self._advance(home)
        return self.clocks.chain.team(key, local_now)

    def prepare(self, now: float) -> bool:
        """Compute one checkpoint for ``now``, and return whether more remain."""
        return self._team.prepare(self._bring_up_to(now))

    def anticipate(self, now: float) -> None:
        """Compute the checkpoint for ``update(now)`` in advance, with data that just missed the last update."""
        if now - self._updated <= DELAY and checkpoint_due(now) > checkpoint_due(self._updated):
            self._convert_waiting(self._updated, not_before=checkpoint_due(self._updated))
            self._team.receive(self._updated)
        self._team.anticipate(now)

    def takes_late(self, now: float) -> bool:
        """Return whether ``update(now)`` would accept data that is more than 10 s late."""
        return self._team.takes_late(now)

    def estimate_time(self, robot: str, now: float) -> float:
        """Return the team time that a robot's estimate should describe at team time ``now``, as ``Team`` does."""
        converted = self._bring_up_to(now)
        return now - (converted - self._team.estimate_time(robot, converted))

    def update(self, now: float) -> TeamNow:
        """Return the team's state at team time ``now`` in seconds. Raises ValueError if ``now`` is not a valid time."""
        now = self._updated = self._bring_up_to(now)
        return replace(self._team.update(now), clocks=self._states(now), unsynchronized=self._unsynchronized())

    def view(self, robot: str, state: TeamNow, now: float) -> Estimate:
        """Return the estimate in the frame of one robot."""
        return self._team.view(robot, state, now)

    def predictor(self, estimate: Estimate, recent: RecentOdometry) -> Predictor:
        """Return the predictor for an estimate of the latest update. ``recent`` is on each robot's own clock."""
        return self._team.predictor(estimate, recent)

    def _new_team(self) -> Team:
        """Return an empty estimator that continues the counts of rejected data."""
        team = Team(with_corrections(self.configuration, ()), self._around)
        team.frame = self.frame
        team.history.rejected.update(self.clocks.rejected)
        self.clocks.rejected = team.history.rejected
        return team

    def _bring_up_to(self, now: float) -> float:
        """Update the clock conversions and pass the measurements up to team time ``now`` to the estimator.

        Returns ``now``, converted to the new team time if the reference clock has changed.
        """
        home = self._home(now) if now == now else None
        if home is not None:
            reference = self.clocks.chain.reference
            self._advance(home)
            team = self.clocks.chain.team(self.clocks.home, home)
            if self.clocks.chain.reference != reference and team is not None:
                now = team
            if self._unrestored is not None:
                self._team.restore(self._unrestored, now)
                self._unrestored = None
                if self._old_world_until > -inf:
                    self._old_world_until = now + self.configuration.history
            self._convert_waiting(now)
        return now

    def _home(self, team: float | None) -> float | None:
        """Convert a team time to this robot's clock. Before any clock is synchronized, the two are equal."""
        if team is None or not self.clocks.chain.pieces:
            return team
        return self.clocks.chain.local(self.clocks.home, team)

    def _advance(self, home: float) -> None:
        """Extend the clock conversions to the time ``home`` on this robot's clock, and undo any that have changed."""
        chain = self.clocks.chain
        if not self.clocks.advance(home):
            return
        now = self.clocks.chain.team(self.clocks.home, home)
        if self.clocks.chain is not chain:
            self._restart()
        elif now is not None:
            self._rewind_changed(now)
        self._pieces = self.clocks.chain.pieces
        if now is not None:
            self._forget(now - self.configuration.history - EXTRA_RETENTION_S)

    def _restart(self) -> None:
        """Restart the estimator, because a new reference clock changes every timestamp."""
        self._team = self._new_team()
        self._unrestored = self._saved
        self.restarts += any(self._converted.values())
        self._requeue(-inf)

    def _rewind_changed(self, now: float) -> None:
        """Rewind the estimator to before the first measurement whose team time has changed."""
        earliest = inf
        for clock, given in self._converted.items():
            if _changed(self._pieces.get(clock, []), self.clocks.chain.pieces.get(clock, [])):
                for raw, before in given:
                    mapped = self._map(clock, raw)
                    if mapped != before:
                        earliest = min(earliest, *(_begin(m) for m in (mapped, before) if m is not None))
        if earliest < inf:
            since = (
                max(
                    floor(earliest / CHECKPOINT_INTERVAL),
                    ceil((now - self.configuration.history) / CHECKPOINT_INTERVAL),
                )
                * CHECKPOINT_INTERVAL
            )
            self._team.rewind(since)
            self._requeue(since)
            self.rewinds += 1

    def _requeue(self, since: float) -> None:
        """Queue the measurements after team time ``since`` again, so that their timestamps are converted again."""
        for clock, given in self._converted.items():
            back = [raw for raw, mapped in given if mapped is None or known_at(mapped) > since]
            self._converted[clock] = [item for item in given if item[1] is not None and known_at(item[1]) <= since]
            self._waiting[clock] = sorted([*back, *self._waiting[clock]], key=known_at)

    def _convert_waiting(self, now: float, not_before: float | None = None) -> None:
        """Convert the measurements up to team time ``now`` and pass them to the estimator.

        A clock is skipped if its first waiting measurement is earlier than the team time ``not_before``.
        """
        for clock, waiting in self._waiting.items():
            local = self.clocks.chain.local(clock, now)
            if local is None:
                for dropped in waiting[:-MEASUREMENTS_WAITING]:
                    self._known[clock].discard(dropped)
                del waiting[:-MEASUREMENTS_WAITING]
                continue
            if not_before is not None and waiting and local - known_at(waiting[0]) > now - not_before:
                continue
            ready = bisect.bisect_right(waiting, local, key=known_at)
            for raw in waiting[:ready]:
                mapped = self._map(clock, raw)
                self._converted[clock].append((raw, mapped))
                if mapped is None:
                    self.history.rejected["the clock jumped"] += 1
                else:
                    self._team.add(mapped)
            del waiting[:ready]

    def _map(self, clock: ClockKey, m: Measurement) -> Measurement | None:
        """Return a measurement with its timestamps in team time, or None if they cannot be converted."""
        chain = self.clocks.chain
        try:
            if not isinstance(m, Odometry | Displacement):
                stamp = chain.team(clock, m.stamp)
                return None if stamp is None else m if stamp == m.stamp else replace(m, stamp=stamp)
            start, end = chain.team(clock, m.start), chain.team(clock, m.end)
            if start is None or end is None or not end > start:
                return None
            if (start, end) == (m.start, m.end):
                return m
            if isinstance(m, Displacement):
                return replace(m, start=start, end=end)
            rate = (m.end - m.start) / (end - start)  # This preserves the distance traveled.
            return replace(m, start=start, end=end, v=m.v * rate, omega=m.omega * rate)
        except MeasurementError:
            return None

    def _forget(self, before: float) -> None:
        """Drop the converted measurements that are older than team time ``before``."""
        for clock, given in self._converted.items():
            local = self.clocks.chain.local(clock, before)
            if local is not None and given and known_at(given[0][0]) < local:
                self._known[clock].difference_update(raw for raw, _ in given if known_at(raw) < local)
                self._converted[clock] = [item for item in given if known_at(item[0]) >= local]

    def _states(self, now: float) -> dict[str, ClockState]:
        newest: dict[str, ClockKey] = {}
        pieces = self.clocks.chain.pieces
        for key in sorted(pieces, key=lambda key: (pieces[key][-1][1].entered, key)):
            newest[key[0]] = key
        states = {}
        for robot, key in sorted(newest.items()):
            local, clock_map = self.clocks.chain.local(key, now), pieces[key][-1][1]
            if local is not None:
                states[robot] = ClockState(key[1], now - local, clock_map.drift, clock_map.sigma)
        return states

    def _unsynchronized(self) -> frozenset[str]:
        """Return the robots that have waiting measurements and no synchronized clock."""
        pieces = self.clocks.chain.pieces
        clock_map = {robot for robot, _ in pieces} or {self.clocks.home[0]}
        return frozenset(robot for (robot, _), waiting in self._waiting.items() if waiting) - clock_map


def _changed(before: list[Piece], after: list[Piece]) -> bool:
    """Return whether a clock's conversion to team time has changed for times that were already converted."""
    old = dict(before)
    jumped = any(clock_map.since > -inf and g not in old for g, clock_map in after)
    return (
        jumped
        or any(old.get(g) not in (None, clock_map) for g, clock_map in after)
        or not {g for g, _ in after} & set(old)
    )


def _begin(m: Measurement) -> float:
    return m.start if isinstance(m, Odometry | Displacement) else m.stamp


def _keep_sensors(state: SavedState) -> SavedState:
    """Return the part of a state that does not depend on the team time."""
    outdated = state.outdated
    if outdated is not None and outdated.until is not None:
        outdated = replace(outdated, until=-LARGEST)
    return SavedState(-LARGEST, -LARGEST, (), state.calibration, (), noise=state.noise, outdated=outdated)
